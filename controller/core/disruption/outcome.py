"""Collects what a plan does with marked VMs, and what their records become."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.disruption import drain
from controller.core.model.disruptions import Disruption, Stage
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.tags import REPLACES
from controller.core.warm_pool import record as warm_pool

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
                successor=self.successors.get(name, ""),
                needs_person=is_stuck or (one.needs_person and waits is one.obstacle),
                is_kept=is_kept,
            )
        )

    @property
    def successors(self) -> dict[str | None, str]:
        """The VMs that were created in place of others, by the names of these."""
        active = self.context.by_phase.active
        return self.context.cached(
            "successors", lambda _: {vm.instance.tags.get(REPLACES): vm.name for vm in active}
        )

    def carry_out(self, state: DrainState) -> None:
        """Add the requests and the hook calls of a drain to the plan."""
        if state.step:
            self.draft.add_step(state.step)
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
            undone = record.undrained()
            self.add(one, undone, Stage.RESTORING if undone.restoring else stage, waits)
            return
        state = drain.restoring(self.context, one.member, one.reason)
        self.carry_out(state)
        if state.waits is None:
            self.add(one, replace(record, restoring=False), stage, waits)
        else:
            is_off = state.waits.reason is Prevented.SWITCHED_OFF
            self.add(one, record, Stage.RESTING if is_off else Stage.RESTORING, state.waits)
