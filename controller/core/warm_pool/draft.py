"""The VMs of the warm pools while one plan is made, and what the scale set records about them afterwards."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.core.autoscale import counts
from controller.core.disruption import disruption_records
from controller.core.disruption.pace import Pace, read_pace
from controller.core.gate import steps
from controller.core.gate.gate import Gate
from controller.core.gate.proposal import Kind, Proposal
from controller.core.lifecycle.adoption import is_created_with_role
from controller.core.model import roles, tag_values, tags
from controller.core.model.reasons import Reason
from controller.core.model.serials import serial_of
from controller.core.model.steps import Create
from controller.core.warm_pool import record as warm_pool
from controller.core.warm_pool.record import WarmEntry, WarmStage
from controller.spec.values import Action
from providers.base import PowerOperation

if TYPE_CHECKING:
    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Pool


@dataclass(slots=True)
class WarmPoolDraft:
    """The decisions about warm VMs in one plan.

    Attributes:
        context: Input of the plan.
        draft: The plan so far.
        entries: The entries after this plan, by serial number.
        members: Their VMs, as far as they exist, by serial number.
        joining: Names of VMs that a scale-out has taken.
        new_disruption_records: Records of VMs that become members.
        broken: Names of new VMs that have not served in time.
        standing_in: Names of VMs that stay in service, because a member does not serve.
    """

    context: PlanningContext
    draft: PlanDraft
    entries: dict[int, WarmEntry]
    members: dict[int, Member]
    joining: set[str] = field(default_factory=set)
    new_disruption_records: list[disruption_records.DisruptionRecord] = field(default_factory=list)
    broken: set[str] = field(default_factory=set)
    standing_in: set[str] = field(default_factory=set)

    def entry(self, member: Member) -> WarmEntry:
        """Return the entry of a listed VM."""
        return self.entries[number_of(member)]

    def of_pool(self, pool: Pool) -> list[Member]:
        """Return the listed VMs of a pool that no scale-out has taken, the oldest first."""
        found = (one for _, one in sorted(self.members.items()) if one.name not in self.joining)
        return [
            one for one in found if (own := self.context.pool_of(one)) and own.name == pool.name
        ]

    @property
    def room(self) -> int:
        """How many more VMs ``evenkeel-warm`` can list."""
        capacity = warm_pool.capacity(self.context.fleet, self.context.observed)
        return max(0, capacity - len(self.members))

    def set_stage(self, member: Member, stage: WarmStage) -> None:
        """Record the stage of a listed VM."""
        entry = self.entry(member)
        started_at = (entry.started_at or self.context.now) if stage is WarmStage.STARTING else None
        self.entries[number_of(member)] = replace(entry, stage=stage, started_at=started_at)

    def start(self, member: Member, why: str) -> None:
        """Record that a VM is starting, and request it."""
        self.set_stage(member, WarmStage.STARTING)
        proposal = Proposal(member, Kind.DECIDED, Reason.WARM_POOL, why, Action.START)
        steps.add_operation(self.draft, proposal, "start", PowerOperation.START)

    def deallocate(
        self, member: Member, why: str, *, was_drained: bool, is_kept: bool = False
    ) -> None:
        """List a VM and, unless it is off, request its deallocation, if the gate admits it or has admitted its deletion."""
        proposal = Proposal(member, Kind.CLEAN_UP, Reason.WARM_POOL, why, Action.DEALLOCATE)
        if member.name in self.draft.admitted:
            steps.instead_of_deletion(self.draft, member.name, Action.DEALLOCATE)
        elif not Gate.for_clean_up(self.context, self.draft).admit_or_report(
            proposal, optional=True
        ):
            return
        # One that is off already has had no drain. If somebody starts it, it must not look like one whose request was lost.
        is_off = warm_pool.is_deallocated(member)
        stage = WarmStage.WARM if is_off else WarmStage.DEALLOCATING
        self.entries[number_of(member)] = WarmEntry(stage, was_drained, is_kept=is_kept)
        self.members[number_of(member)] = member
        if not is_off:
            steps.add_operation(self.draft, proposal, "deallocate", PowerOperation.DEALLOCATE)

    def release(self, member: Member) -> None:
        """Make a VM an ordinary member. If its pool has enough, the next scale-in deletes or deallocates one."""
        del self.members[number_of(member)]
        if self.entries.pop(number_of(member)).was_drained:
            self.new_disruption_records.append(
                disruption_records.DisruptionRecord(
                    disruption_records.key_of(member), Reason.DRAIN_ENDED, restoring=True
                )
            )
        self.draft.warming.append(member.name)

    def record(self) -> None:
        """Add the new values of the tags to the plan."""
        context, draft = self.context, self.draft
        for step in draft.steps:
            # An open number that was meant for a warm VM may have gone to a member.
            if isinstance(step, Create) and step.reason is not Reason.WARM_POOL:
                self.entries.pop(serial_of(step.instance) or 0, None)
        is_wanted = any(map(counts.warm_members, context.fleet.pools))
        text = warm_pool.format_entries(self.entries) or warm_pool.EMPTY * is_wanted
        text = roles.list_value(context.observed, tags.WARM, text)
        if text != tag_values.read(context.observed, tags.WARM):
            draft.records[tags.WARM] = text
        draft.warming += (
            one.name
            for serial, one in self.members.items()
            if self.entries[serial].stage is not WarmStage.WARM
            if one.name not in self.broken and one.name not in self.standing_in
        )
        if self.new_disruption_records:
            before = (
                tag_values.read(context.observed, tags.LEAVING)
                if draft.disruption_tag is None
                else draft.disruption_tag
            )
            found = {
                one.key: one
                for one in (*disruption_records.parse_records(before), *self.new_disruption_records)
            }
            draft.disruption_tag = disruption_records.format_records(found.values())
            self._list_as_closed()

    def _list_as_closed(self) -> None:
        """A VM that leaves the warm pool may fail its probe until the hooks that have drained it get ``Cancel``."""
        observed, records = self.context.observed, self.draft.records
        released = tuple(
            (int(one.key), None) for one in self.new_disruption_records if one.restoring
        )
        if released and read_pace(observed).drain_hooks:
            others = records.get(tags.DISRUPTIONS, tag_values.read(observed, tags.DISRUPTIONS))
            records[tags.DISRUPTIONS] = f"{others} {Pace(closing=released).text}".strip()


def number_of(member: Member) -> int:
    """Return the serial number of a VM that Evenkeel has created."""
    return serial_of(member.name) or 0


def open_draft(context: PlanningContext, draft: PlanDraft) -> WarmPoolDraft | None:
    """Return the listed VMs that exist or may still be created; None if the fleet has and wants no warm pool."""
    observed = context.observed
    fleet = context.fleet
    is_wanted = fleet.scale_in.deallocates or any(map(counts.warm_members, fleet.pools))
    if not (roles.read_list(observed, tags.WARM) or is_wanted):
        return None
    stored, members = (
        warm_pool.read_entries(observed),
        {number_of(one): one for one in observed.warm},
    )
    recovered = WarmEntry(was_drained=fleet.drain is not None, is_kept=fleet.scale_in.deallocates)
    entries = {serial: stored.get(serial, recovered) for serial in members}
    # A VM that has lost its own tags has its role again when it is adopted.
    untagged = (
        number_of(member)
        for member in (*context.unclaimed, *context.adopting)
        if is_created_with_role(context, member)
    )
    awaited = (*context.open_serials.missing, *untagged)
    entries |= {serial: stored[serial] for serial in awaited if serial in stored}
    return WarmPoolDraft(context, draft, entries, members)
