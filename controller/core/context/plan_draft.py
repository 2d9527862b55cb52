"""The decisions made so far for one plan."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.core.context.planning_context import UNDECIDED

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence
    from datetime import datetime

    from controller.core.context.planning_context import Decisions
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.gate.proposal import Proposal
    from controller.core.model.disruptions import Disruption, MigrationProgress
    from controller.core.model.hooks import HookCall
    from controller.core.model.observed import Member
    from controller.core.model.reasons import Blocked
    from controller.core.model.steps import MemberDrift, Step
    from controller.core.placement.placement import PlacementResult
    from controller.core.warm_pool.draft import WarmPoolDraft
    from controller.spec.values import Pool


@dataclass(slots=True)
class PlanDraft:
    """Collects the parts of a plan during one call of ``plan``.

    Attributes:
        decisions: What later phases get in their context.
        active: VMs that have a place in their pools: those that are not leaving, and failed ones that are not replaced.
        blocked: Wanted changes that are not made.
        disruptions: VMs that are to be replaced, drained, restarted or changed in place.
        substituted: VMs that do not count towards their pools.
        giving_way: Spare VMs whose room creations need, and VMs whose deletion they wait for.
        grace_ends: When the failure or the recovery of a zone will have lasted long enough to act.
        hook_calls: Hooks to call.
        disruption_records: The new disruption record of each VM that was decided about, by name; None removes it.
        disruption_tag: New value of ``evenkeel-leaving``, which has these records; None if it stays as it is.
        records: New values of other tags of the scale set.
        admitted: The proposals that the gate has admitted, by VM name.
        deleted: Members that leave their pools in this pass.
        placed: New VMs of each pool.
        without_room: The pools whose creations wait for a quota, an address or a cap.
        reachable: VMs by domain after the most even plan with as many creations and deletions.
        installing: VMs on which an extension is being installed.
        preparing: Slots whose next VM waits for Azure.
        awaited_in: The domains of these VMs.
        unadmitted: VMs that wait for the ``admit`` hook.
        drift: VMs that differ from their template.
        warm_pool: The decisions about warm VMs; None if the fleet has and wants none.
        warming: VMs on their way into or out of a warm pool.
        started: Warm VMs that a scale-out takes.
        migration: The progress of the migration.
        notes: Notes that only the part which has decided can write.
    """

    decisions: Decisions = UNDECIDED
    active: Sequence[Member] = ()
    blocked: list[Blocked] = field(default_factory=list)
    disruptions: list[Disruption] = field(default_factory=list)
    substituted: tuple[str, ...] = ()
    giving_way: frozenset[str] = frozenset()
    grace_ends: tuple[datetime, ...] = ()
    hook_calls: list[HookCall] = field(default_factory=list)
    disruption_records: dict[str, DisruptionRecord | None] = field(default_factory=dict)
    disruption_tag: str | None = None
    records: dict[str, str] = field(default_factory=dict)
    admitted: dict[str, Proposal] = field(default_factory=dict)
    deleted: list[Member] = field(default_factory=list)
    placed: list[tuple[Pool, PlacementResult]] = field(default_factory=list)
    without_room: set[str] = field(default_factory=set)
    reachable: Counter[str] = field(default_factory=Counter)
    installing: list[str] = field(default_factory=list)
    preparing: list[str] = field(default_factory=list)
    awaited_in: set[str] = field(default_factory=set)
    unadmitted: list[Blocked] = field(default_factory=list)
    drift: tuple[MemberDrift, ...] = ()
    warm_pool: WarmPoolDraft | None = None
    warming: list[str] = field(default_factory=list)
    started: list[Member] = field(default_factory=list)
    migration: MigrationProgress | None = None
    notes: list[str] = field(default_factory=list)
    _steps: list[Step] = field(default_factory=list, init=False)
    _batches: list[tuple[int, Sequence[str]]] = field(default_factory=list, init=False)

    @property
    def steps(self) -> Sequence[Step]:
        """The steps so far. Only the methods below change them."""
        return self._steps

    def add_step(self, step: Step) -> None:
        """Add a step after all others."""
        self._steps.append(step)

    def add_steps(self, steps: Iterable[Step]) -> None:
        """Add steps after all others."""
        self._steps.extend(steps)

    def replace_step(self, index: int, step: Step) -> None:
        """Put a step in the place of ``steps[index]``."""
        self._steps[index] = step

    def withdraw_steps(self, kind: type[Step]) -> None:
        """Remove all steps of one kind."""
        self._steps = [step for step in self._steps if not isinstance(step, kind)]

    @property
    def remaining(self) -> list[Member]:
        """The active VMs that the gate has not admitted so far."""
        return [member for member in self.active if member.name not in self.admitted]

    def add_batch(self, names: Sequence[str]) -> None:
        """Keep the place after all other steps for the deletion of these VMs."""
        self._batches.append((len(self._steps), names))

    def fill_batches(self, build: Callable[[Sequence[str]], Iterable[Step]]) -> None:
        """Put the steps of each batch into its place."""
        while self._batches:
            # The last one first, so that the places of the others stay right.
            place, names = self._batches.pop()
            self._steps[place:place] = build(names)
