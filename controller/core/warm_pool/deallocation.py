"""``scaleIn.how: Deallocate``: the VMs of a scale-in go into the warm pool, where they are never deleted unless they are named."""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context.memory_updates import failure_of
from controller.core.lifecycle.availability import first_boot_ends
from controller.core.model import tags
from controller.core.model.availability import Phase, classify
from controller.core.model.reasons import Prevented
from controller.core.protection.deletion_blockers import DeletionBlocker
from controller.core.protection.disruption_blockers import is_off_on_purpose
from controller.core.warm_pool import record as warm_pool
from controller.spec.values import Action
from providers.base import PowerState

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member

_SOON = timedelta(minutes=1)


@dataclass(frozen=True, slots=True)
class OnlyDeallocated:
    """Keeps the VMs running that cannot be deallocated. ``room`` is how many more ``evenkeel-warm`` can list."""

    context: PlanningContext
    room: int

    @classmethod
    def of(cls, context: PlanningContext) -> OnlyDeallocated:
        """Return the rule before any VM is chosen."""
        observed = context.observed
        return cls(context, warm_pool.capacity(context.fleet, observed) - len(observed.warm))

    def blocker(self, member: Member) -> DeletionBlocker | None:
        """Why a VM is not chosen; None if it may be."""
        if warm_pool.is_named(self.context.fleet, member):
            return None
        if member.adopted or tags.SERIAL not in member.instance.tags:
            words = "a scale-in deallocates only VMs that Evenkeel has created"
            return DeletionBlocker(Prevented.CANNOT_DEALLOCATE, words)
        if self.room <= 0:
            words = "the tags of the scale set have no room for another deallocated VM"
            return DeletionBlocker(Prevented.CANNOT_DEALLOCATE, words)
        return _for_now(self.context, member)

    def without(self, member: Member) -> OnlyDeallocated:
        """Return the rule after a VM was chosen."""
        is_deleted = warm_pool.is_named(self.context.fleet, member)
        return self if is_deleted else replace(self, room=self.room - 1)


def scale_in_rule(context: PlanningContext) -> OnlyDeallocated | None:
    """Return the rule, if a scale-in of this fleet deallocates VMs."""
    return OnlyDeallocated.of(context) if context.fleet.scale_in.deallocates else None


def _for_now(context: PlanningContext, member: Member) -> DeletionBlocker | None:
    record = context.disruption_records.get(member.name)
    is_asked = record is not None and record.is_wanted_out
    if is_asked or is_off_on_purpose(context, member):
        words = "a person has taken it out of service, and a scale-out would put it back"
        return DeletionBlocker(Prevented.SWITCHED_OFF, words)
    failure = failure_of(context.memory, member.name, Action.DEALLOCATE)
    if failure and failure.is_refusal:
        words = f"Azure refused to deallocate it: {failure.detail}"
        return DeletionBlocker(Prevented.REFUSED, words, failure.until)
    if member.instance.power_state is PowerState.DEALLOCATING:
        words = "a person or an eviction is deallocating it"
        return DeletionBlocker(Prevented.IN_PROGRESS, words, context.now + _SOON)
    # Azure refuses that also for a creation that hangs, which is deleted as a failed one.
    if classify(member.instance, context.now) in {Phase.CREATING, Phase.HUNG}:
        words = "it is deallocated when it has been created"
        return DeletionBlocker(Prevented.IN_PROGRESS, words, context.now + _SOON)
    is_running = member.instance.power_state is PowerState.RUNNING
    if is_running and (end := first_boot_ends(context, context.pools[member.name], member)):
        words = "its first boot may not have ended, and would not be repeated"
        return DeletionBlocker(Prevented.IN_PROGRESS, words, end)
    return None
