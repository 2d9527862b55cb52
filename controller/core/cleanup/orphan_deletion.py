"""Decides which orphaned resources are deleted, and when.

A resource that Azure should have deleted with its VM is first marked with the tag ``evenkeel-left-over-since``, which holds the
time and the VM. It is deleted 30 minutes later if it is still unused. The tag is the only lasting record: without it the resource
is kept. A hold or a lock keeps it, too, and one that is seen in use loses the tag. What may have been detached on purpose is only reported.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.cleanup.orphans import orphan_names
from controller.core.model import tags
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, Sweep
from controller.core.protection import limits, suspension
from controller.core.protection.locks import deletion_lock, read_only_lock
from controller.spec.values import Process
from providers.base import OrphanKind
from providers.documents import mapping_in, mappings_in

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from datetime import datetime

    from controller.core.cleanup.orphans import OrphanNames
    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Observed
    from controller.spec.values import Fleet, Template
    from providers.base import Document, Lock, OrphanedResource, ScaleSetSnapshot

DELETION_DELAY = timedelta(minutes=30)
"""Time between mark and deletion: ten times as long as Azure reserves the NIC of a deleted VM."""
MIN_AGE_DIFFERENCE = timedelta(minutes=1)
"""A disk that is older than the VM of its name by this much is from an earlier VM.

A VM's own disks are created after it; the minute allows for inexact clocks.
"""
MAX_MARKS_PER_PASS = 50
MAX_UNCERTAIN = 50
"""How many resources are read individually only to be reported."""

_PUBLIC_IP = "publicIPAddressConfiguration"


def to_confirm(
    observed: Observed, names_to_search: OrphanNames, now: datetime
) -> Mapping[str, str]:
    """Ids of orphaned resources that have to be read individually, with the VM of each."""
    free = [one for one in observed.orphans or () if not why_kept(observed.locks, one, now)]
    certain = [one for one in free if one.deleted_vm is not None]
    others = [one for one in free if one.deleted_vm is None]
    # A hold or a lock may end, so what it keeps must lose its mark when it is used, too.
    others += (
        one
        for one in observed.orphans or ()
        if tags.parse_orphan_mark(one.tags) and why_kept(observed.locks, one, now)
    )
    return {
        one.id: str(names_to_search.former_owner(one))
        for one in (*certain, *others[:MAX_UNCERTAIN])
    }


def with_confirmed(observed: Observed, confirmed: ScaleSetSnapshot) -> Observed:
    """``observed`` with the orphaned resources as they were when read individually.

    A resource that was not found then stays unconfirmed, so it is not touched.
    """
    fresh = {one.id.lower(): one for one in confirmed.orphans or ()}
    both = [
        _updated(one, fresh[one.id.lower()]) if one.id.lower() in fresh else one
        for one in observed.orphans or ()
    ]
    interfaces = {
        one.id.lower(): one.deleted_vm for one in both if one.kind is OrphanKind.INTERFACE
    }
    return replace(observed, orphans=tuple(_with_vm_of_nic(one, interfaces) for one in both))


def _updated(listed: OrphanedResource, fresh: OrphanedResource) -> OrphanedResource:
    """The resource as it was read individually. If its mark or owner tag changed since it was listed, it is kept."""
    was_marked, is_marked = (tags.parse_orphan_mark(one.tags) for one in (listed, fresh))
    has_same_owner = listed.tags.get(tags.OWNER) == fresh.tags.get(tags.OWNER)
    is_certain = has_same_owner and (is_marked or not was_marked) and not _was_used_again(fresh)
    return replace(fresh, deleted_vm=listed.deleted_vm if is_certain else None)


def _was_used_again(one: OrphanedResource) -> bool:
    """Whether a disk was attached or detached after it was marked, so that its data may be needed."""
    mark = tags.parse_orphan_mark(one.tags)
    return mark is not None and one.last_used_at is not None and one.last_used_at > mark.since


def _with_vm_of_nic(
    one: OrphanedResource, interfaces: Mapping[str, str | None]
) -> OrphanedResource:
    """An address that Azure deletes with the VM belongs to the same VM as the orphaned NIC that uses it."""
    if one.deleted_vm is not None or not one.deleted_with_nic or one.used_by is None:
        return one
    nic = one.used_by.lower().partition("/ipconfigurations/")[0]
    return replace(one, deleted_vm=interfaces.get(nic))


def is_from_earlier_vm(one: OrphanedResource) -> bool:
    """Whether a disk is older than the present VM of its name, and so never belonged to that VM."""
    if one.kind is not OrphanKind.DISK or one.created_at is None or one.owner_created_at is None:
        return False
    return one.owner_created_at - one.created_at >= MIN_AGE_DIFFERENCE


def plan_cleanup(context: PlanningContext, draft: PlanDraft) -> None:
    """Add steps that mark or delete orphaned resources."""
    if not context.observed.orphans:
        return
    names_to_search = orphan_names(context.fleet, context.observed)
    # Locks that could not be read may be on any resource.
    if names_to_search is None or context.observed.locks is None:
        return
    if suspension.active(context.fleet, Process.SWEEP, context.now):
        return
    room = _deletions_allowed(context, draft)
    marks = MAX_MARKS_PER_PASS
    draft.add_steps(_unmarked(context))
    for one in _deletable(context):
        owner, since = one.deleted_vm, marked_since(one, context.now)
        if owner is None or names_to_search.former_owner(one) is None:
            continue
        source = f"an earlier {owner}" if one.owner_exists else f"{owner}, which no longer exists"
        if since is None and marks > 0:
            marks -= 1
            why = f"left behind by {source}; marked now, deleted after 30 minutes"
            draft.add_step(Sweep(one.id, owner, True, Reason.LEFT_OVER, why))  # noqa: FBT003 -- a field of a value, not a switch
        elif since is not None and _is_due(one, since, context.now) and room > 0:
            room -= 1
            why = f"left behind by {source}; marked at {since:%H:%M} UTC"
            draft.add_step(Sweep(one.id, owner, False, Reason.LEFT_OVER, why))  # noqa: FBT003 -- as above


def _unmarked(context: PlanningContext) -> Iterator[Sweep]:
    """Somebody wants a resource that was used after its mark, so it is kept also when it is unused again."""
    observed = context.observed
    for resource in used_again(observed.orphans or ()):
        mark = tags.parse_orphan_mark(resource.tags)
        is_ours = tags.is_owned(context.fleet.ref, resource.tags)
        if mark and is_ours and read_only_lock(resource.id, observed.locks) is None:
            why = "it has been used since it was marked, so it is no longer deleted"
            yield Sweep(
                resource.id, mark.vm, marks=True, reason=Reason.LEFT_OVER, why=why, unmarks=True
            )


def used_again(orphans: Sequence[OrphanedResource]) -> list[OrphanedResource]:
    """Return the resources that are seen in use. An address is not, as long as only the unused NIC of its own VM has it."""
    used = {resource.id.lower() for resource in orphans if resource.used_by}

    def is_in_use(resource: OrphanedResource) -> bool:
        if resource.used_by is None:
            return _was_used_again(resource)
        user = resource.used_by.lower().partition("/ipconfigurations/")[0]
        mark = tags.parse_orphan_mark(resource.tags)
        is_own_nic = mark and user.rpartition("/")[2].startswith(f"{mark.vm.lower()}-")
        return not (resource.kind is OrphanKind.ADDRESS and is_own_nic and user not in used)

    marked = (resource for resource in orphans if tags.parse_orphan_mark(resource.tags))
    return [resource for resource in marked if resource.confirmed and is_in_use(resource)]


def marked_since(resource: OrphanedResource, now: datetime) -> datetime | None:
    """When an orphaned resource was marked, from its tag; None without a valid tag or if that is in the future."""
    mark = tags.parse_orphan_mark(resource.tags)
    return mark.since if mark is not None and mark.since <= now else None


def _is_due(one: OrphanedResource, since: datetime, now: datetime) -> bool:
    return now - since >= DELETION_DELAY and one.used_by is None


def recheck(fleet: Fleet, confirmed: ScaleSetSnapshot, step: Sweep, now: datetime) -> str:
    """Why a resource must not be deleted after all; empty if it may be.

    ``confirmed`` was read immediately before the deletion.
    """
    found = [one for one in confirmed.orphans or () if one.id.lower() == step.leftover.lower()]
    if not found:
        return "it no longer exists"
    (one,) = found
    since = marked_since(one, now) if tags.is_owned(fleet.ref, one.tags) else None
    if confirmed.locks is None:
        return "the locks could not be read"
    if not one.confirmed or (one.owner_exists and not is_from_earlier_vm(one)):
        return f"{step.instance} exists"
    if one.used_by is not None or _was_used_again(one):
        return f"{one.used_by} uses it" if one.used_by else "it was used after it was marked"
    if since is None or now - since < DELETION_DELAY:
        return "it has not been marked for 30 minutes"
    return why_kept(confirmed.locks, one, now)


def why_kept(locks: tuple[Lock, ...] | None, resource: OrphanedResource, now: datetime) -> str:
    """Why an unused resource is kept: a hold or a lock; empty if it may be deleted."""
    hold = tags.parse_hold(tags.lower_case(resource.tags).get(tags.HOLD))
    if hold is not None and (hold.until is None or hold.until > now):
        return f"held by {hold.owner}"
    lock = deletion_lock(resource.id, locks or ())
    if lock is not None:
        return f"locked ({lock.level})"
    return ""


def notes(context: PlanningContext) -> Iterator[str]:
    """Notes about orphaned resources: when they will be deleted, or why they are kept."""
    return _notes(context, context.observed.orphans) if context.observed.orphans else iter(())


def _notes(context: PlanningContext, orphans: Sequence[OrphanedResource]) -> Iterator[str]:
    waiting: dict[datetime, list[str]] = {}
    kept: dict[str, list[str]] = {}
    uncertain: list[str] = []
    names_to_search = orphan_names(context.fleet, context.observed)
    for one in orphans:
        if (
            names_to_search is not None
            and names_to_search.missing_owner(one) is None
            and not is_from_earlier_vm(one)
        ):
            # It may belong to the present VM and have been detached on purpose.
            continue
        why = why_kept(context.observed.locks, one, context.now)
        since = marked_since(one, context.now)
        if one.deleted_vm is None and not why:
            if one.confirmed and one.used_by is None and not is_retained(context.fleet, one):
                uncertain.append(one.name)
        elif why:
            kept.setdefault(why, []).append(one.name)
        elif since is not None and context.now - since < DELETION_DELAY and _is_unused(one):
            waiting.setdefault(since + DELETION_DELAY, []).append(one.name)
    for end, names in sorted(waiting.items()):
        what = "it is deleted" if len(names) == 1 else "they are deleted"
        yield f"{_left_behind(names)}; {what} after {end:%H:%M} UTC unless held or used"
    for why, names in sorted(kept.items()):
        yield f"{_left_behind(names)} and {'is' if len(names) == 1 else 'are'} kept: {why}"
    if uncertain:
        yield _uncertain_note(uncertain)


def _deletable(context: PlanningContext) -> list[OrphanedResource]:
    """Orphaned resources that are confirmed to be unused and that nothing protects; marked ones first, by time."""
    used = {resource.id for resource in used_again(context.observed.orphans or ())}
    found = [
        one
        for one in context.observed.orphans or ()
        if _is_unused(one) and not why_kept(context.observed.locks, one, context.now)
        if one.id not in used
    ]
    now = context.now
    return sorted(found, key=lambda one: (marked_since(one, now) or now, one.id.lower()))


def _is_unused(one: OrphanedResource) -> bool:
    """Whether no VM uses a resource. An address that an orphaned NIC uses is unused, too."""
    unowned = not one.owner_exists or is_from_earlier_vm(one)
    return one.confirmed and unowned and (one.used_by is None or one.deleted_with_nic)


def _deletions_allowed(context: PlanningContext, draft: PlanDraft) -> int:
    """How many orphaned resources may be deleted in this pass: they share the limit of inferred deletions."""
    guards, now = context.fleet.limits, context.now
    if suspension.active(context.fleet, Process.DELETE, now):
        return 0
    is_meltdown = limits.is_meltdown(context.fleet, context.by_phase)
    if is_meltdown and not limits.overridden(guards, "meltdown", now):
        return 0
    if limits.overridden(guards, "maxDelete", now):
        return len(context.observed.orphans or ())
    inferred = sum(
        len(step.victims) for step in draft.steps if isinstance(step, Delete) and step.inferred
    )
    return limits.inferred_cap(guards, context.size) - inferred


def _left_behind(names: Sequence[str]) -> str:
    """``web-000001-nic was left behind by a deleted VM``."""
    if len(names) == 1:
        return f"{names[0]} was left behind by a deleted VM"
    return f"{_some(names)} were left behind by deleted VMs"


def _uncertain_note(names: Sequence[str]) -> str:
    if len(names) == 1:
        return (
            f"{names[0]} is unused and has the name of a deleted VM; Evenkeel keeps it, because it may have been "
            "detached on purpose. Delete it yourself if you do not need it"
        )
    return (
        f"{_some(names)} are unused and have the names of deleted VMs; Evenkeel keeps them, because they may have been "
        "detached on purpose. Delete them yourself if you do not need them"
    )


def _some(names: Sequence[str]) -> str:
    """Three names at most, and the number of others."""
    more = f" and {len(names) - 3} more" if len(names) > 3 else ""
    return ", ".join(sorted(names)[:3]) + more


def is_retained(fleet: Fleet, resource: OrphanedResource) -> bool:
    """Whether the spec says that a resource is kept when its VM is deleted.

    A disk has the fingerprint of its template in a tag. If that template is no longer in the spec, the answer is False.
    Other resources have no such tag: one template that keeps them is enough.
    """
    if resource.kind is OrphanKind.DISK:
        template = _template_of(fleet, resource)
        return template is not None and _keeps(_disks(template, resource))
    return any(_keeps(_network_entries(pool.template, resource.kind)) for pool in fleet.pools)


def _keeps(entries: list[Document]) -> bool:
    return not entries or any(entry.get("deleteOption") != "Delete" for entry in entries)


def _template_of(fleet: Fleet, disk: OrphanedResource) -> Template | None:
    fingerprint = disk.tags.get(tags.TEMPLATE)
    found = (pool.template for pool in fleet.pools if tags.created_from(pool.template, fingerprint))
    return next(found, None)


def _disks(template: Template, disk: OrphanedResource) -> list[Document]:
    profile = mapping_in(template.document, "storageProfile")
    return [mapping_in(profile, "osDisk")] if disk.os_disk else mappings_in(profile, "dataDisks")


def _network_entries(template: Template, kind: OrphanKind) -> list[Document]:
    """The properties of the NICs or public IP addresses in a template."""
    profile = mapping_in(template.document, "networkProfile")
    nics = [
        mapping_in(nic, "properties")
        for nic in mappings_in(profile, "networkInterfaceConfigurations")
    ]
    if kind is OrphanKind.INTERFACE:
        return nics
    return [
        mapping_in(configuration, "properties")
        for nic in nics
        for entry in mappings_in(nic, "ipConfigurations")
        if (configuration := mapping_in(mapping_in(entry, "properties"), _PUBLIC_IP))
    ]
