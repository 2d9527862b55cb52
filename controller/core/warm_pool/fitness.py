"""Which VMs may be in a warm pool, and how many."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context.memory_updates import failure_of
from controller.core.lifecycle.availability import availability_of
from controller.core.lifecycle.extensions import ExtensionState, extension_progress
from controller.core.model.availability import CREATION_TIMEOUT, is_provisioned
from controller.core.model.serials import serial_of
from controller.core.protection.deletion_blockers import hold_of
from controller.core.protection.locks import read_only_lock
from controller.core.rollout import advance, members, sources
from controller.core.rollout.failures import progress_deadline
from controller.core.rollout.progress import State
from controller.core.warm_pool import record
from controller.spec.values import Action
from providers.base import ProvisioningState

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Pool

_FAILED = frozenset({ProvisioningState.FAILED, ProvisioningState.CANCELED})
_NEXT_START = timedelta(hours=1)
"""A kept VM whose start has failed is left to a later scale-out."""


def wanted(pool: Pool) -> int:
    """Return how many warm VMs a pool should have. Beyond ``maxReplicas`` none could ever be started."""
    rules = pool.autoscale
    return max(0, min(rules.warm_members, rules.max_replicas - pool.count)) if rules else 0


def defect(context: PlanningContext, pool: Pool | None, member: Member) -> str | None:
    """Return why a VM cannot take the place of a new one."""
    return misfit(context, pool, member) or _failure(context, member)


def has_failed(member: Member) -> bool:
    """Whether the last operation on a VM has failed, and not just for an extension of others."""
    return member.instance.provisioning_state in _FAILED and not is_provisioned(member.instance)


def _failure(context: PlanningContext, member: Member) -> str | None:
    kept, failure = is_kept(context, member), member.instance.failure
    is_retried = kept and failure and failure.at and context.now >= failure.at + _NEXT_START
    if has_failed(member) and not is_retried:
        return (
            f"its last operation failed: {failure.code}" if failure else "its last operation failed"
        )
    return None


def misfit(context: PlanningContext, pool: Pool | None, member: Member) -> str | None:
    """Return why the spec does not want a VM as it is, even if it works."""
    if pool is None:
        return "its pool is no longer in the spec"
    if record.is_named(context.fleet, member):
        return "scaleIn.remove names it"
    if context.topology.domain_of(member) not in context.topology.eligible:
        return "new VMs are no longer placed where it is"
    # A kept VM gets a new template as members do: by a rollout, when it runs again.
    is_usable = is_kept(context, member) or _is_current(context, pool, member)
    return None if is_usable else "its template or size is outdated"


def is_kept(context: PlanningContext, member: Member) -> bool:
    """Whether a VM was deallocated to keep its disks."""
    entries = context.cached(is_kept, lambda facts: record.read_entries(facts.observed))
    entry = entries.get(serial_of(member.name) or 0)
    return entry is not None and entry.is_kept


def _is_current(context: PlanningContext, pool: Pool, member: Member) -> bool:
    """Whether a new VM could get the template of this one: that of the spec, or during a rollout the last proven one."""
    source, progress = (
        context.decisions.sources.get(pool.name),
        advance.advance(context).get(pool.name),
    )
    if progress and _fits_without_rollout(context, pool, progress, member):
        return True
    if source is None or source.allowed is None:
        return not members.is_outdated(pool, member, progress.oldest if progress else 0)
    if source.earlier is None:
        # The proven template is unknown, so only one that has failed or waits is ruled out.
        return not (sources.missing_template(context, pool) and members.is_updated(pool, member))
    return not members.is_outdated(source.earlier, member)


def _fits_without_rollout(
    context: PlanningContext, pool: Pool, progress: Progress, member: Member
) -> bool:
    """Whether no rollout changes the outdated VMs of a pool, and this one is like these or like the spec.

    A process that knows the earlier template creates VMs from it, and any other from the spec. Neither may discard those of the other.
    """
    if progress.state is not State.IDLE or not progress.has_earlier:
        return False
    staying = {
        (vm.fingerprint, vm.instance.size) for vm in members.outdated(context, pool, progress)
    }
    is_alike = (member.fingerprint, member.instance.size) in staying
    return is_alike or (bool(staying) and members.is_updated(pool, member))


def broken_since(context: PlanningContext, pool: Pool, member: Member) -> datetime | None:
    """Return since when a new VM should have served and does not. One that waits for an extension has not had its chance."""
    deadline = max(CREATION_TIMEOUT, progress_deadline(context.fleet))
    due_at = (member.instance.created_at or context.now) + deadline
    if context.now <= due_at or availability_of(context, pool, member).is_available:
        return None
    return None if extension_progress(pool, member).state is ExtensionState.DUE else due_at


def is_rolling(context: PlanningContext, pool: Pool) -> bool:
    """Whether a rollout or rollback still changes the VMs of a pool, so that a warm VM could soon be outdated."""
    return any(
        one.name == pool.name
        and not _is_empty(context, pool, progress)
        and (progress.state is State.ROLLING or members.outdated(context, one, progress))
        for one, progress in advance.running(context)
    )


def waits_for_rollout(context: PlanningContext) -> bool:
    """Whether no warm VM is created yet: it could soon be outdated, or have to give way to a replacement in any pool."""
    return any(is_rolling(context, pool) for pool in context.fleet.pools)


def _is_empty(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether a pool has no VMs to roll out to, and the template of new ones will not change soon.

    Its rollout lasts until a scale-out, the end of its pause, or the end of a wait for fleets that have stopped or bake.
    """
    source = context.decisions.sources.get(pool.name)
    has_place = pool.count and not members.has_no_place(context, pool, progress)
    is_held = progress.pause or (progress.waits and not progress.waits.passes)
    if has_place or source is None or (source.allowed is not None and not is_held):
        return False
    warm = (one for one in context.observed.warm if context.pool_of(one) is pool)
    return not any(is_kept(context, one) for one in warm)


def is_locked(context: PlanningContext, member: Member) -> bool:
    """Whether a ReadOnly lock forbids starting and deallocating a VM."""
    resource = context.fleet.ref.instance_id(member.name)
    return read_only_lock(resource, context.observed.locks) is not None


def must_keep_running(context: PlanningContext, member: Member) -> bool:
    """Whether a person has protected a VM, or Azure has refused its deallocation."""
    failure = failure_of(context.memory, member.name, Action.DEALLOCATE)
    is_held = hold_of(context.fleet, context.observed, member, context.now) is not None
    is_refused = failure is not None and failure.is_refusal
    return is_held or is_refused or member.instance.protected or is_locked(context, member)
