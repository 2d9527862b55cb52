"""Checks the changes of a story's processes against the invariants of the simulation.

The invariants expect a simulated world. ``StoryChecks`` provides the parts that they need from the story.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING, cast

from controller.engine.lease.held_leases import LeaseTimes
from tests.harness.simulation.audit_evidence import Evidence
from tests.harness.simulation.change import Change as CheckedChange
from tests.harness.simulation.drawing import draw
from tests.harness.simulation.invariant_checks import InvariantChecker
from tests.harness.simulation.trace import Record

if TYPE_CHECKING:
    from pathlib import Path

    from controller.spec.values import Fleet
    from providers.base import ScaleSetRef, ScaleSetSnapshot
    from providers.middleware import Change
    from providers.simulated.leases import LeaseTable
    from providers.simulated.region import SimulatedRegion
    from providers.simulated.world.records import LockRecord
    from tests.harness.simulation.process import Process
    from tests.harness.simulation.world import World
    from tests.harness.stories.story_setup import Environment


class StoryChecks:
    """The invariant checker, and the data that it needs from a story."""

    def __init__(self, env: Environment, table: LeaseTable, terms: LeaseTimes) -> None:
        self.table = table
        self.terms = terms
        self.record = Record()
        # Options without pools: the checker counts each fleet as a whole.
        self.options = draw(0, plain=True)
        self.holders: dict[Process, str] = {}
        self.explicit_by_plan: dict[str, set[str]] = {}
        self._env = env
        self._known: dict[str, Fleet] = {}
        self._locked: dict[str, float] = {}
        self._revisions: dict[str, int] = {}
        self._checker = InvariantChecker(cast("World", self))

    @property
    def violations(self) -> list[str]:
        """The violations as text."""
        return [str(one) for one in self.record.violations]

    @property
    def refs(self) -> list[ScaleSetRef]:
        """The scale sets of the story."""
        return [one.ref for one in self._env.fleets.values()]

    def was_applied(self) -> bool:
        """Return False: here responses are lost after the checker has seen the change."""
        return False

    # ---- called by the processes

    def begins(self, process: Process, trail: Path) -> None:
        """A process starts. Forget the unused intents of the previous one."""
        self._forget(process, trail)

    def ends(self, process: Process, trail: Path) -> None:
        """A process has ended."""
        self.holders.pop(process, None)
        self._forget(process, trail)

    def observation_received(
        self,
        process: Process,
        ref: ScaleSetRef,
        names: Sequence[str] | None,
        found: ScaleSetSnapshot,
        at: float,
    ) -> None:
        """A process has received an observation."""
        self._note_locks()
        self._checker.observation_received(process, ref, names, found, at)

    def sending(self, process: Process, change: Change) -> CheckedChange:
        """A process sends a change."""
        self._note_locks()
        self._known.update({one.spec_digest: one for one in self._env.fleets.values()})
        checked = CheckedChange(
            change.call, change.ref, change.names, etag=change.etag, request=change.request
        )
        self._checker.fence_passed(process, checked)
        self._checker.sending(process, checked)
        return checked

    async def applying[T](
        self, process: Process, checked: CheckedChange, action: Callable[[], Awaitable[T]]
    ) -> T:
        """A change arrives in the region."""
        return await self._checker.applying(process, checked, action)

    # ---- used by the invariants

    @property
    def now(self) -> float:
        """Seconds since the start of the region."""
        return self.region.clock.elapsed

    @property
    def region(self) -> SimulatedRegion:
        """The simulated region."""
        return self._env.region

    def report(self, invariant: str, words: str) -> None:
        """Report a violation."""
        self.record.add_violation(invariant, self._env.seconds, words)

    @property
    def history(self) -> StoryChecks:
        """The history of the specs, which is the same for all hosts."""
        return self

    def specs_of(self, ref: ScaleSetRef) -> list[Fleet]:
        """Return the specs of a scale set for which changes were sent."""
        return [one for one in self._known.values() if one.ref == ref]

    def hold_is_over(self, _host: str, fleet: Fleet) -> bool:
        """Whether the spec has asked for the deletion of the fleet for its whole hold time."""
        hold_is_over = self.now - self._env.spec_changed_at[fleet.ref.id.lower()]
        return hold_is_over >= 60 * fleet.deletion_hold_minutes

    def valid(self, _process: Process, _moment: float) -> None:
        """Return None: the specs of a story come from files, not from commits."""

    def approved(self, fleet: Fleet) -> bool:
        """Whether the spec was approved."""
        return self._env.fleets[fleet.ref.id.lower()].approval is not None

    def overlaps(self, _revision: str) -> frozenset[str]:
        """Return no scale sets: specs of a story do not overlap."""
        return frozenset()

    def digests_of(self, _revision: str) -> None:
        """Return None: the specs of a story come from files, not from commits."""

    def follows(self, ref: ScaleSetRef, _host: str, revision: str) -> bool:
        """Whether no process has acted for a later revision yet."""
        number = int(revision.partition(":")[2], 16)
        before = self._revisions.setdefault(ref.id, number)
        self._revisions[ref.id] = max(before, number)
        return number >= before

    def locks_since(self, moment: float) -> list[LockRecord]:
        """Return the locks that already existed at this time."""
        self._note_locks()
        locks = self.region.world.own_locks
        return [one for one in locks if self._locked[one.name] <= moment]

    def _forget(self, process: Process, trail: Path) -> None:
        known = self._checker.evidence
        evidence = known.setdefault(process.host, Evidence(trail, process.host, self._known))
        evidence.path = trail
        evidence.forget()

    def _note_locks(self) -> None:
        for lock in self.region.world.own_locks:
            self._locked.setdefault(lock.name, self.now)
