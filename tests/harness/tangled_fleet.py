"""Small fleets in which several kinds of work and several obstacles meet, drawn from a seed and run until they rest.

No request fails and there is one process, so a run is cheap, and whatever stops the work is a wait of the planner.
"""

from __future__ import annotations

import random
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from controller.core.model.reasons import Prevented
from controller.core.model.tags import LEAVING
from controller.spec.values import Action
from providers.base import Health, PowerOperation
from providers.simulated.world import events
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.records import Problem
from providers.simulated.world.scenario import BadTemplate, CapacityLimit, Cure, ForeignEdit
from tests.harness.running_fleet import SIZES, RunningFleet, pools, quick, template

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

_BAD = "6.6.6"
_PAUSES = (2, 3, 15, 50)
"""Minutes before each pass that follows a change. The fleet rests if none of these passes makes another."""
_MAX_PASSES = 150
_DISK = {"lun": 0, "sizeGiB": 32, "storageAccountType": "Premium_LRS"}


def set_health(web: RunningFleet, name: str, health: Health) -> None:
    """Set what the health extension of a VM reports. With ``UNKNOWN`` it is silent."""
    events.apply(web.region.world, ForeignEdit(0, name, health=health), web.region.clock.elapsed)


def degrade(web: RunningFleet, name: str) -> None:
    """Let Azure show a failed operation for a VM that goes on running."""
    now = web.region.clock.elapsed
    failed = replace(web.vms[name], problem=Problem("InternalError", "", now))
    web.region.world.begin(failed, Phase.DEGRADED, now)


class _Unchecked(RunningFleet):
    """VMs fail and counts change at any time, so the floor and the surge are left to the guard."""

    def floor(self, pool: str | None) -> int:
        del pool
        return 0

    def ceiling(self) -> int:
        return 99


class TangledFleet:
    """One run. ``story`` says what was drawn."""

    _COUNTS: tuple[tuple[int, ...], ...] = ((2,), (3,), (3,), (4,), (1, 1), (2, 1), (1, 2), (2, 2))

    def __init__(self, seed: int) -> None:
        self._rng = rng = random.Random(seed)
        self._has_slots = rng.random() < 0.15
        self._counts = rng.choice(self._COUNTS)
        self._images = ["1.0.0"] * len(self._counts)
        self._are_new_silent = False
        self._seen: set[str] = set()
        self._stopped: list[str] = []
        blocks = self._blocks()
        self.story = [f"seed {seed}: {self._counts} {blocks}"]
        self.web = _Unchecked(**blocks, **self._pools())
        self.web.skip(rng.choice([0, 70, 2000]))

    def faults(self) -> Iterator[str]:
        """Tangle the work, and yield what is wrong when it rests, before and after the obstacles are removed."""
        for event, passes in self._events():
            self._tell(event)
            for minutes in passes:
                self._pass(minutes)
        yield from self._rest()
        if self.web.last.converged:
            return
        self._tell(self._remove_obstacles)
        yield from self._rest()
        if self.web.plan.creates:
            # The delay after the last refusal has only just ended.
            yield from self._rest()
        if not (self.web.last.converged or self._is_too_small):
            yield f"without obstacles it is stalled: {self.web.stalled}"

    def _events(self) -> Iterator[tuple[Callable[[], object], list[int]]]:
        """Yield each event with the minutes before each pass that follows it."""
        rng = self._rng
        work = (
            self._edit_image,
            self._add_operation,
            self._ask,
            self._exclude_zone,
            self._scale,
            self._offer_maintenance,
        )
        obstacles = (
            self._sicken,
            self._sicken,
            self._silence,
            self._silence_new,
            self._stop,
            self._hold,
            self._fill_zone,
            self._take_quota,
            self._edit_badly,
        )
        drawn = rng.choices(work, k=rng.randint(2, 3)) + rng.choices(obstacles, k=rng.randint(1, 3))
        rng.shuffle(drawn)
        for event in drawn:
            yield event, [2] * rng.choice([0, 1, 2, 4])

    def _blocks(self) -> dict[str, Any]:
        rng = self._rng
        surge, missing = rng.choice(
            [(1, None), (1, None), (1, 0), (0, 1), (1, 1), (2, None), (2, 0), (0, 2)]
        )
        budget = {"maxSurge": surge} | ({} if missing is None else {"maxUnavailable": missing})
        if self._has_slots:
            budget = {"maxUnavailable": missing or 1}
        has_voters = sum(self._counts) in {3, 5} and rng.random() < 0.35
        return {
            "update": quick(rng.choice([0, 2]), **budget),
            "identity": {} if self._has_slots else None,
            "quorum": {"zoneLossSafe": "Warn"} if has_voters else None,
            "drain": rng.choice([None, None, {"timeoutMinutes": 1}]),
            "repair": rng.choice([None, None, {"graceMinutes": 2}]),
            "rebalance": rng.choice([None, {"cooldownMinutes": 1}])
            if budget.get("maxSurge")
            else None,
        }

    def _pools(self) -> dict[str, Any]:
        disks = [_DISK] if self._has_slots else None
        drawn = zip("ab", self._counts, self._images, strict=False)
        return pools() | {
            "pools": [
                {
                    "name": name,
                    "replicas": count,
                    "sizes": SIZES,
                    "template": template(image, dataDisks=disks),
                }
                for name, count, image in drawn
            ]
        }

    @property
    def _is_too_small(self) -> bool:
        """Whether the fleet is stalled because it cannot spare a VM: the only one of a pool, or one of two voters."""
        if self.web.stalled == Prevented.QUORUM:
            return sum(self._counts) < 3
        return self.web.stalled == Prevented.AVAILABILITY and 1 in self._counts

    # Passes.

    def _tell(self, event: Callable[[], object]) -> None:
        self.story.append(f"{self.web.minute:.0f} {event.__name__.strip('_')} {event() or ''}")

    def _pass(self, minutes: int) -> None:
        web = self.web
        web.skip(minutes)
        for name in web.vms.keys() - self._seen if self._are_new_silent else ():
            set_health(self.web, name, Health.UNKNOWN)
        web.one_pass()

    def _rest(self) -> Iterator[str]:
        web, quiet, seen = self.web, 0, set[object]()
        for _ in range(_MAX_PASSES):
            self._pass(_PAUSES[quiet])
            if web.last.converged and not web.plan.disruptions:
                return
            # Creations that Azure refuses are tried again for ever, and lead to no new state.
            requests = len(web.sent("install", "restart", "drain"))
            state = (frozenset(web.serving), web.tags.get(LEAVING), requests)
            quiet = quiet + 1 if state in seen else 0
            seen.add(state)
            if quiet == len(_PAUSES):
                break
        else:
            yield "the work does not end"
        is_trying = web.plan.creates or web.plan.creating or web.plan.deletes or web.plan.leaving
        is_excused = is_trying or web.last.converged or Prevented.HELD in web.waits
        if web.stalled == Prevented.DEADLOCK or not (web.stalled or is_excused):
            yield f"the work rests, and Stalled is {web.stalled}"

    # Work.

    def _some_vm(self) -> str:
        return self._rng.choice(sorted(self.web.vms))

    def _edit_image(self, image: str = "") -> object:
        for index in self._rng.choice([[0], [-1], [0, -1]]):
            self._images[index] = image or f"{len(self.story) + 1}.0.0"
        self.web.edit(**self._pools())
        return self._images

    def _add_operation(self) -> None:
        operation = {"id": f"op-{len(self.story)}", "do": "Restart", "members": "all"}
        self.web.edit(operations=[*self.web.spec.get("operations", ()), operation])

    def _ask(self) -> object:
        name, action = self._some_vm(), self._rng.choice([Action.REPLACE, Action.RESTART])
        self.web.ask(name, action=action)
        return name, action

    def _exclude_zone(self) -> object:
        zone = self._rng.choice("123")
        if not self._has_slots:
            self.web.edit(placement={"zones": ["1", "2", "3"], "exclude": [zone]})
        return zone

    def _scale(self) -> object:
        counts = list(self._counts)
        index = self._rng.randrange(len(counts))
        change = self._rng.choice([-2, 2] if self.web.fleet.quorum else [-1, 1, 2])
        counts[index] += change if counts[index] + change > 0 else -change
        self._counts = tuple(counts)
        self.web.edit(**self._pools())
        return counts

    def _offer_maintenance(self) -> object:
        name = self._rng.choice([None, self._some_vm()])
        self.web.region.offer_maintenance(name)
        return name

    # Obstacles.

    def _sicken(self) -> object:
        name, cure = self._some_vm(), self._rng.choice([None, Cure.RESTART])
        self.web.region.make_unhealthy(name, cured_by=cure)
        return name, cure

    def _silence(self) -> object:
        name = self._some_vm()
        set_health(self.web, name, Health.UNKNOWN)
        return name

    def _silence_new(self) -> None:
        self._are_new_silent, self._seen = True, set(self.web.vms)

    def _stop(self) -> object:
        name = self._rng.choice(sorted(self.web.serving or [""]))
        if name:
            self.web.by_hand(name, PowerOperation.DEALLOCATE)
            self._stopped.append(name)
        return name

    def _hold(self) -> object:
        name = self._some_vm()
        self.web.hold(name)
        return name

    def _fill_zone(self) -> object:
        zone = self._rng.choice("123")
        self.web.scenario(capacity=(CapacityLimit(0, zone=zone),))
        return zone

    def _take_quota(self) -> None:
        self.web.scenario(default_quota=2 * sum(self._counts))

    def _edit_badly(self) -> object:
        self.web.scenario(bad_templates=(BadTemplate(image=_BAD),))
        return self._edit_image(_BAD)

    def _remove_obstacles(self) -> None:
        web = self.web
        web.scenario(unhealthy=(), capacity=(), default_quota=1000)
        self._are_new_silent = False
        for name in self._stopped:
            if web.region.vm(name):
                web.by_hand(name, PowerOperation.START)
        for name in web.vms:
            set_health(self.web, name, Health.HEALTHY)
        web.hold(*web.vms, value=None)
        if _BAD in self._images or any(
            rollout.state in {"RolledBack", "Paused"} for rollout in web.plan.rollouts
        ):
            self._images = ["9.0.0"] * len(self._images)
            web.edit(**self._pools())


class DrainingFleet(TangledFleet):
    """A run with a scale-in, whose events follow each other within a drain and mostly hit marked VMs."""

    _COUNTS = ((3,), (4,), (5,), (5,), (6,), (2, 1), (2, 2), (3, 2), (2, 3))

    def _blocks(self) -> dict[str, Any]:
        return super()._blocks() | {"drain": {"timeoutMinutes": self._rng.choice([1, 3, 6])}}

    def _events(self) -> Iterator[tuple[Callable[[], object], list[int]]]:
        rng = self._rng
        work = (
            self._ask,
            self._ask,
            self._offer_maintenance,
            self._add_operation,
            self._edit_image,
            self._scale,
        )
        changes = (
            self._sicken,
            self._silence,
            self._stop,
            self._hold,
            self._cure,
            self.web.new_process,
        )
        drawn = [
            self._scale_in,
            *rng.choices(work, k=rng.randint(1, 3)),
            *rng.choices(changes, k=rng.randint(1, 3)),
        ]
        rng.shuffle(drawn)
        for event in drawn:
            yield event, [1] * rng.choice([0, 1, 2, 3, 4, 6])

    def _pass(self, minutes: int) -> None:
        super()._pass(minutes)
        if self.web.plan.awaits_approval:
            self.web.approve()

    def _some_vm(self) -> str:
        marked = sorted(self.web.disruption_records)
        return (
            self._rng.choice(marked) if marked and self._rng.random() < 0.6 else super()._some_vm()
        )

    def _scale_in(self) -> object:
        counts, fewer = (
            list(self._counts),
            2 if self.web.fleet.quorum else self._rng.choice([1, 1, 2]),
        )
        index = self._rng.randrange(len(counts))
        counts[index] -= fewer if counts[index] > fewer else 0
        self._counts = tuple(counts)
        self.web.edit(**self._pools())
        return counts

    def _cure(self) -> object:
        name = self._some_vm()
        self.web.scenario(unhealthy=())
        set_health(self.web, name, Health.HEALTHY)
        return name
