"""Random lives of a fleet whose rollouts are paused, restarted and suspended, and whose scale set loses its tags."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace

from controller.core.model import tags
from controller.core.model.observed import Memory
from controller.core.plan import observe_context
from controller.core.rollout.control import Command, after_command
from controller.spec.values import Pool, Process, Share, SizeChoice, Suspension, UpdateStep
from tests.harness.builders import D2AS, D2S
from tests.harness.fleet_life import PASS, PASSES, FleetLife

_STEPS = (
    (),
    (UpdateStep(Share(1), 2),),
    (UpdateStep(Share(1), 1), UpdateStep(Share(50, is_percentage=True), 1)),
)
_SURGES = (Share(1), Share(3), Share(30, is_percentage=True), Share(100, is_percentage=True))


class RolloutLife(FleetLife):
    """A life with more events, in which most edits are rolled out."""

    def __init__(self, seed: int, largest: int = 9) -> None:
        super().__init__(seed, largest)
        self._was_paused = False
        self._first_after_restart = 0
        happens = {
            self._suspend: 0.04,
            self._lose_progress: 0.03,
            self._control: 0.05,
            self._edit_update: 0.02,
            self._edit_size: 0.03,
        }
        self._events |= {one: rate for one, rate in happens.items() if self._rng.random() < 0.5}
        update = replace(
            self.fleet.update,
            steps=self._rng.choice(_STEPS),
            rolling=self._rng.random() < 0.8,
            max_surge=self._rng.choice(_SURGES),
        )
        self.fleet = replace(self.fleet, update=update)

    def _suspend(self) -> None:
        """A user suspends one process for a while."""
        process = self._rng.choice([Process.CREATE, Process.DELETE, Process.DRIFT])
        until = self._now + PASS * self._rng.randint(1, 15)
        pause = Suspension(process, "ana", "audit", until)
        self.fleet = replace(self.fleet, suspensions=(pause,))

    def _lose_progress(self) -> None:
        """A nightly job removes tags of the scale set."""
        for name in (tags.LEAVING, tags.ROLLOUT):
            if self._rng.random() < 0.6:
                self._tags.pop(name, None)

    def _control(self) -> None:
        """A user pauses, resumes or restarts the rollout."""
        commands = [Command.PAUSE, Command.RESUME, Command.RESTART, Command.PROMOTE]
        if self.fleet.update.rolling:
            self._command(self._rng.choice(commands))

    def _command(self, command: Command) -> None:
        context = observe_context(self.fleet, self._observe(), Memory(), self._now)
        self._tags[tags.ROLLOUT] = after_command(context, command)
        if command in {Command.PAUSE, Command.RESUME}:
            self._was_paused = command is Command.PAUSE
        elif command is Command.RESTART:
            self._first_after_restart = self._next

    def _edit_update(self) -> None:
        """A user adds or removes ``update``."""
        update = replace(self.fleet.update, rolling=not self.fleet.update.rolling)
        self.fleet = replace(self.fleet, update=update)

    def _edit_size(self) -> None:
        """A pool gets another size."""
        pools = list(self.fleet.pools)
        index = self._rng.randrange(len(pools))
        size = SizeChoice(self._rng.choice([D2S, D2AS]), 0)
        pools[index] = replace(pools[index], sizes=(size,))
        self.fleet = replace(self.fleet, pools=tuple(pools))

    def _calm_down(self) -> None:
        super()._calm_down()
        self.fleet = replace(self.fleet, suspensions=())

    def _check_end(self) -> None:
        """A pause may keep the last old VM of a pool beside its successor, but only until the rollout is resumed."""
        serving = Counter(one.pool for one in self.machines if one.serves(self._now))
        wanted = Counter({pool.name: pool.replicas for pool in self.fleet.pools})
        kept = Counter(pool.name for pool in self.fleet.pools if self._keeps_last_old(pool))
        if self._was_paused and kept and serving == wanted + kept:
            self._command(Command.RESUME)
            for _ in range(PASSES // 2):
                self._now += PASS
                self._settle()
                self._reconcile(calm=True)
        super()._check_end()

    def _keeps_last_old(self, pool: Pool) -> bool:
        """Whether exactly one old VM serves in a pool, and so does its successor."""
        serving = [one for one in self.machines if one.pool == pool.name and one.serves(self._now)]
        version = (pool.template.fingerprint, pool.sizes[0].name)
        old = [
            one.name
            for one in serving
            if not one.adopted
            and (one.number < self._first_after_restart or (one.fingerprint, one.size) != version)
        ]
        return len(old) == 1 and any(one.replaces == old[0] for one in serving)
