"""Collects what a plan does with marked VMs, and what their records become."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.disruption import drain
from controller.core.disruption.work import awaits_drain, successors
from controller.core.gate import steps
from controller.core.gate.gate import Gate
from controller.core.gate.proposal import Kind
from controller.core.model.disruptions import Disruption, Stage
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.warm_pool import record as warm_pool
from controller.spec.values import Action

if TYPE_CHECKING:
    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.candidate import Candidate
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.disruption.drain import DrainState


@dataclass(slots=True)
class Outcomes:
    """The decisions about marked VMs in one plan. All of them are kept in the draft."""

    context: PlanningContext
    draft: PlanDraft

    @property
    def disruption_records(self) -> dict[str, DisruptionRecord | None]:
        """The new record of each VM that was decided about; None removes it."""
        return self.draft.disruption_records

    def add(
        self,
        one: Candidate,
        record: DisruptionRecord | None,
        stage: Stage,
        waits: Blocked | None = None,
    ) -> None:
        """Note the stage of a VM and its new record."""
        context, name = self.context, one.member.name
        self.disruption_records[name] = record
        pool = context.pools.get(name)
        is_stuck = waits is not None and waits.reason is Prevented.DRAIN_STUCK
        is_kept = (
            one.reason is Reason.SCALE_IN
            and context.fleet.scale_in.deallocates
            and not warm_pool.is_named(context.fleet, one.member)
        )
        self.draft.disruptions.append(
            Disruption(
                instance=name,
                pool=pool.name if pool else one.member.pool or "",
                reason=one.reason,
                action=one.action,
                why=one.why,
                stage=stage,
                waits=waits,
                successor=successors(context).get(name, ""),
                needs_person=is_stuck or (one.needs_person and waits is one.obstacle),
                is_kept=is_kept,
            )
        )

    def count_as_drained(self, one: Candidate, gate: Gate | None = None) -> None:
        """Tell the gate about a drain that it cannot refuse: a person has begun it, or it is not undone yet."""
        gate = gate or Gate.for_clean_up(self.context, self.draft)
        gate.admit(replace(one.proposal(Kind.DECIDED), action=Action.DRAIN))

    def carry_out(self, one: Candidate, state: DrainState) -> None:
        """Add the requests and the hook calls of a drain to the plan."""
        if state.stops:
            steps.stop_traffic(self.draft, one.member.name, state.stops)
        if state.allows:
            steps.allow_traffic(self.draft, one.member.name, state.allows, one.reason)
        self.draft.hook_calls += state.calls
        refusal = Blocked(
            Prevented.REFUSED, f"new connections are not stopped: {state.refused}", optional=True
        )
        if state.refused and refusal not in self.draft.blocked:
            self.draft.blocked.append(refusal)

    def restore(
        self, one: Candidate, record: DisruptionRecord, stage: Stage, waits: Blocked | None
    ) -> None:
        """Keep a VM in service, or put it back. Afterwards it is in ``stage``."""
        if not record.restoring:
            has_traffic = awaits_drain(self.context, one.member, record)
            is_sure = has_traffic and drain.is_traffic_known(self.context, one.member)
            undone = record.undrained(also_of_person=is_sure)
            self.add(one, undone, Stage.RESTORING if undone.restoring else stage, waits)
            return
        state = drain.restoring(self.context, one.member)
        self.carry_out(one, state)
        if state.waits is None:
            self.add(one, replace(record, restoring=False), stage, waits)
        elif waits and state.calls and one.is_given_up:
            # The hook of a dead VM may never be done, which must not hide what its replacement waits for.
            self.add(one, record, stage, waits)
        else:
            is_off = state.waits.reason is Prevented.SWITCHED_OFF
            self.add(one, record, Stage.RESTING if is_off else Stage.RESTORING, state.waits)
