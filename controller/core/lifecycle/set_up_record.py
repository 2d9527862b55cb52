"""Records on the scale set which VMs have had all extensions of their template."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.lifecycle.extensions import (
    ExtensionState,
    built_from,
    extension_progress,
    extensions_in,
)
from controller.core.model import tag_values
from controller.core.model.availability import has_failed_extension
from controller.core.model.serials import serial_of
from controller.core.model.set_up import format_set_up, is_set_up, parse_set_up
from controller.core.model.steps import Create, Install
from controller.core.model.tags import ADOPTED, SET_UP
from controller.core.rollout.versions import known_templates

if TYPE_CHECKING:
    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member, Memory, Observed


def with_remembered(observed: Observed, memory: Memory) -> Observed:
    """Keep VMs set up when the scale set loses its tags. Only their age would show it otherwise."""
    if not (memory.set_up and _is_missing(observed)):
        return observed
    members = tuple(
        replace(vm, set_up=True) if (vm.name, vm.instance.created_at) in memory.set_up else vm
        for vm in observed.members
    )
    return replace(observed, members=members)


def new_tag_value(context: PlanningContext, draft: PlanDraft) -> str:
    """Return the new value of the tag ``evenkeel-set-up``; empty if it stays as it is.

    To save writes, it changes only when no installation is in progress. It must exist before the first VM is created.
    """
    has_extensions = any(map(extensions_in, known_templates(context.fleet, context.observed)))
    if not has_extensions and _is_missing(context.observed):
        return ""
    created = [vm for vm in context.observed.managed if not vm.adopted and serial_of(vm.name)]
    done = {vm.name for vm in created if vm.set_up or _has_all(context, vm)}

    has_news = any(vm.name in done and not vm.set_up for vm in created)
    is_installing = draft.installing or any(isinstance(step, Install) for step in draft.steps)
    known = parse_set_up(tag_values.read(context.observed, SET_UP))
    # A VM that the tag takes for an earlier one of its name is judged by its age. Record the result before that changes.
    is_mistaken = known is not None and any(known.mistakes(vm.instance) for vm in created)
    needs_update = is_mistaken or (has_news and not is_installing)

    is_creating = draft.placed or any(isinstance(step, Create) for step in draft.steps)
    # Without ``evenkeel-set-up``, nothing would show after its removal that an extension had failed.
    has_failure = any(has_failed_extension(vm.instance) for vm in created)
    is_remembered = any(_is_only_remembered(context, vm) for vm in created)
    # Once the other tags are back, its lack would mean that these VMs were created without extensions.
    is_lost = context.observed.serials is None and len(done) < len(created)
    needs_first_value = _is_missing(context.observed) and (
        is_creating or has_failure or is_remembered or is_lost
    )

    if not (needs_update or needs_first_value):
        return ""
    below = context.open_serials.serials.floor
    # A VM that has lost its tags gets no extensions, and needs them when it has the tags back.
    untagged = (vm for vm in context.unclaimed if not (vm.set_up or ADOPTED in vm.instance.tags))
    pending = {serial_of(vm.name) or 0 for vm in (*created, *untagged) if vm.name not in done}
    closed = {serial for serial in pending if serial < below}
    # The time never goes back, because a list may lack a VM.
    times = (
        known.newest if known else None,
        *(vm.instance.created_at for vm in context.observed.members),
    )
    return format_set_up(below, closed, max(filter(None, times), default=None))


def _is_only_remembered(context: PlanningContext, member: Member) -> bool:
    return member.set_up and not is_set_up(member.instance, None, context.now)


def _is_missing(observed: Observed) -> bool:
    scale_set = observed.scale_set
    return scale_set is None or SET_UP not in scale_set.tags


def _has_all(context: PlanningContext, member: Member) -> bool:
    pool = context.pool_of(member)
    if pool is None:
        return False
    # The tag precedes the first VM with extensions, so the template of this one had none.
    is_first = _is_missing(context.observed) and context.observed.serials is not None
    if is_first and built_from(pool, member) is None:
        return True
    progress = extension_progress(pool, member)
    return progress.state is ExtensionState.COMPLETE
