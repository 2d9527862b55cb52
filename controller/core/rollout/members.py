"""Which VMs of a pool a rollout has to change, and which it has changed."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.disruption import disruption_records
from controller.core.model.availability import Answer
from controller.core.model.reasons import Reason
from controller.core.model.serials import serial_of
from controller.core.model.tags import REPLACES, created_from
from controller.core.rollout import adopted, image_history, versions
from controller.core.rollout.progress import State
from controller.spec.values import Direction
from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Pool, PoolVersion


def is_outdated(version: Pool | PoolVersion, member: Member, oldest: int = 0) -> bool:
    """Whether a VM has another template or size, or a serial number below ``oldest``.

    A template from a newer version of Evenkeel is unknown and counts as current. ``adopted`` judges adopted VMs.
    """
    is_old = oldest > 0 and (serial_of(member.name) or 0) < oldest
    if member.adopted or member.fingerprint is None or is_old:
        return is_old and not member.adopted
    if not has_size(version, member):
        return True
    template = version.template
    if created_from(template, member.fingerprint):
        return False
    if member.template and member.template.fingerprint == template.fingerprint:
        return False  # An earlier version of Evenkeel created it from another spelling.
    known = {
        one.partition(":")[0] for one in (template.fingerprint, *template.earlier_fingerprints)
    }
    return member.fingerprint.partition(":")[0] in known


def has_size(version: Pool | PoolVersion, member: Member) -> bool:
    """Whether the size of a VM is listed."""
    size = member.instance.size.lower()
    return any(one.name.lower() == size for one in version.sizes)


def is_updated(version: Pool | PoolVersion, member: Member, oldest: int = 0) -> bool:
    """Whether a VM surely has a template and one of its sizes. Adopted VMs prove nothing about a template."""
    is_known = not member.adopted and created_from(version.template, member.fingerprint)
    return is_known and not is_outdated(version, member, oldest)


def good_version(context: PlanningContext, progress: Progress) -> PoolVersion | None:
    """Return the template and sizes that were proven before those of the spec; None if they are unknown."""
    known = context.observed.versions
    return context.cached(
        (good_version, progress.good), lambda _: versions.find_version(known, progress.good)
    )


def proven_version(context: PlanningContext, pool: Pool, progress: Progress) -> PoolVersion | None:
    """Return the last proven template and sizes to compare VMs with. If they are not stored, the tags of the VMs tell them."""
    if stored := good_version(context, progress):
        return stored
    present = active(context, pool)
    if tagged := versions.find_in_tags(present, pool.sizes, progress.good):
        return tagged
    # The digest includes sizes that no VM has. Most VMs that the rollout has not reached have the proven template.
    unreached = [member for member in present if is_outdated(pool, member)]
    return next(versions.in_tags(unreached, pool.sizes), None)


def wanted_version(context: PlanningContext, pool: Pool, progress: Progress) -> PoolVersion | None:
    """Return the template and sizes that all VMs of a pool should have; None if a rollback does not know them."""
    if progress.state is State.ROLLED_BACK:
        return good_version(context, progress)
    return versions.version_of(pool)


def active(context: PlanningContext, pool: Pool) -> Sequence[Member]:
    """Return the VMs of a pool that are neither being deleted nor have failed or been evicted."""
    return context.cached(
        (active, pool.name), lambda facts: facts.members_of(pool, facts.by_phase.active)
    )


def with_untagged(context: PlanningContext, pool: Pool) -> Sequence[Member]:
    """Return the ``active`` VMs of a pool, and those that have lost their tags: they come back as they are."""
    return [*active(context, pool), *context.members_of(pool, context.unclaimed)]


def are_all_adopted(context: PlanningContext, pool: Pool) -> bool:
    """Whether a pool has VMs, and none of them was created from a template."""
    present = with_untagged(context, pool)
    return bool(present) and all(member.adopted for member in present)


def has_no_place(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether a rollout has to wait for its first VM: the pool wants none, or is full of adopted VMs that stay.

    It is shown as done and holds nothing up, but its template stays unproven. VMs that a cost limit withholds, or that a
    migration has yet to create, are wanted.
    """
    migration = context.fleet.migration
    is_growing = migration is not None and migration.direction is Direction.FORWARD
    wanted = pool.wanted.total if is_growing else pool.wanted.desired
    return _needs_no_vm(context, pool, progress, wanted)


def waits_for_migration(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether a pool has no place for a VM only because its migration is paused or goes back."""
    if context.fleet.migration is None or not has_no_place(context, pool, progress):
        return False
    return not _needs_no_vm(context, pool, progress, pool.wanted.total)


def _needs_no_vm(context: PlanningContext, pool: Pool, progress: Progress, wanted: int) -> bool:
    is_full = is_full_of_adopted(context, pool, wanted)
    return not wanted or (is_full and not outdated(context, pool, progress))


def is_full_of_adopted(context: PlanningContext, pool: Pool, places: int) -> bool:
    """Whether a pool has only adopted VMs, and at least this many."""
    return are_all_adopted(context, pool) and len(active(context, pool)) >= places


def outdated(context: PlanningContext, pool: Pool, progress: Progress) -> Sequence[Member]:
    """Return the VMs of a pool that the rollout, or the rollback, changes."""

    def find(facts: PlanningContext) -> Sequence[Member]:
        wanted, members = wanted_version(facts, pool, progress), active(facts, pool)
        if wanted is None:
            return _lacking_unknown_template(facts, pool, progress)
        differing = (
            member
            for member in members
            if member.owned
            and (
                is_outdated(wanted, member, progress.oldest)
                or _has_other_image(facts, pool, progress, member)
            )
        )
        return [
            *adopted.judge(facts.fleet, pool, progress, members).outdated,
            *(vm for vm in differing if not _is_only_reported(facts, pool, progress, vm)),
        ]

    return context.cached((outdated, *identity(pool, progress)), find)


def _lacking_unknown_template(
    context: PlanningContext, pool: Pool, progress: Progress
) -> Sequence[Member]:
    """Return the VMs that a rollback changes, as far as a process can tell that does not have the earlier template.

    For a VM from an edit in between, the tags of other VMs show it, or the mark of a process that has the template.
    """
    present = active(context, pool)
    proven = versions.find_in_tags(present, pool.sizes, progress.good)
    # A VM with such a successor was marked by the rollout, not by its rollback. `undo` removes the marks that have none.
    earlier = (vm for vm in present if is_updated(pool, vm) or not was_created(vm, progress))
    succeeded = {vm.instance.tags.get(REPLACES) for vm in earlier}

    def is_from_between(member: Member) -> bool:
        record = context.disruption_records.get(member.name)
        is_marked = record is not None and record.reason is Reason.DRIFTED
        if proven is None:
            return is_marked and not member.adopted and member.name not in succeeded
        if not (member.owned and is_outdated(proven, member)):
            return False
        may_be_resized = created_from(proven.template, member.fingerprint)
        return is_marked or not (
            may_be_resized or _is_only_reported(context, pool, progress, member)
        )

    return [
        vm for vm in present if is_updated(pool, vm) or is_half_changed(vm) or is_from_between(vm)
    ]


def is_half_changed(member: Member) -> bool:
    """Whether a change in place, or its rollback, has begun on a VM and has not ended."""
    return versions.CHANGING in (member.fingerprint or "")


def _has_other_image(
    context: PlanningContext, pool: Pool, progress: Progress, member: Member
) -> bool:
    """Whether a VM has a version of its image that this rollout or rollback leaves, or that an earlier one had to leave it."""
    version = member.instance.image_version or ""
    unwanted = progress.image if progress.state is State.ROLLED_BACK else progress.good_image
    if progress.changes_image and not member.adopted and version == unwanted:
        return not _is_from_after_rollout(context, pool, progress, member)
    if _has_superseded_image(context, progress, member):
        return _has_missed_rollout(context, pool, progress, member)
    is_abandoned = _has_abandoned_image(context, progress, member)
    return is_abandoned and image_history.has_failed(_history(context, pool), version)


def _is_from_after_rollout(
    context: PlanningContext, pool: Pool, progress: Progress, member: Member
) -> bool:
    """Whether a VM is newer than a finished rollout. Then the new version has been deleted, and no successor would get it."""
    if progress.state is not State.DONE:
        return False
    proven = image_history.proven_at(_history(context, pool), progress.image)
    return proven is not None and not _predates(member, proven)


def _has_missed_rollout(
    context: PlanningContext, pool: Pool, progress: Progress, member: Member
) -> bool:
    """Whether a VM with a superseded version existed when the last proven one was rolled out."""
    entries = _history(context, pool)
    # A version that is not on record is from before the fleet followed its image.
    was_followed = any(entry.version == member.instance.image_version for entry in entries)
    # The proven version may be one of another image, or have been deleted before the VM was created.
    proven = image_history.proven_at(entries, progress.good_image)
    return was_followed and proven is not None and _predates(member, proven)


def _history(context: PlanningContext, pool: Pool) -> list[image_history.Entry]:
    history = image_history.read_history(context)
    return image_history.of_image(history, image_history.image_id(pool.template))


def _predates(member: Member, moment: datetime) -> bool:
    """Whether a VM was created before a time. One without a creation time counts as older."""
    created = member.instance.created_at
    return created is None or created < moment


def _has_superseded_image(context: PlanningContext, progress: Progress, member: Member) -> bool:
    """Whether a VM has an earlier version of a followed image than the one that was proven before this rollout."""
    # A rollback waits for no window, so it changes only what has failed.
    is_due = progress.good_image and progress.state is not State.ROLLED_BACK
    if not (context.fleet.update.image and is_due) or member.adopted:
        return False
    version = image_history.order(member.instance.image_version or "")
    return version < image_history.order(progress.good_image) and not was_created(member, progress)


def _has_abandoned_image(context: PlanningContext, progress: Progress, member: Member) -> bool:
    """Whether a VM has a later version of a followed image than new VMs get, from a rollout that another one has ended."""
    wanted = progress.good_image if progress.state is State.ROLLED_BACK else progress.image
    if not (context.fleet.update.image and wanted) or member.adopted:
        return False
    is_later = image_history.order(member.instance.image_version or "") > image_history.order(
        wanted
    )
    return is_later and not was_created(member, progress)


def has_bad_image(context: PlanningContext, pool: Pool, progress: Progress, member: Member) -> bool:
    """Whether a change in place would leave a VM with a version that it must not keep, or that may be why it does not serve."""
    is_suspect = (
        _has_abandoned_image(context, progress, member)
        and context.health[member.name] is not Answer.YES
        and may_have_broken_template(member, context.now)
        and not is_half_changed(member)
    )
    return is_suspect or _has_other_image(context, pool, progress, member)


def _is_only_reported(
    context: PlanningContext, pool: Pool, progress: Progress, member: Member
) -> bool:
    """Whether no edit has caused the difference of a VM: a person has resized it, or it is from before the rollout that is undone."""
    serial = serial_of(member.name) or 0
    is_due = serial < progress.oldest or progress.has_skipped(serial)
    if is_due or _has_other_image(context, pool, progress, member):
        return False
    is_rollback = progress.state is State.ROLLED_BACK
    wanted = wanted_version(context, pool, progress)
    if wanted and created_from(wanted.template, member.fingerprint):
        # Only its size differs. The rollout of an edit changes that, but not what happens afterwards.
        if progress.state is State.ROLLING:
            is_revert = progress.good == progress.target and not progress.oldest
            return is_revert and not was_created(member, progress)
        before = pool if is_rollback else good_version(context, progress)
        return before is None or was_created(member, progress) or not has_size(before, member)
    is_return = is_rollback or progress.good == progress.target
    is_older = serial < progress.before and not is_half_changed(member)
    return is_return and is_older and member.template is None


def updated(context: PlanningContext, pool: Pool, progress: Progress) -> Sequence[Member]:
    """Return the VMs of a pool that surely have the template and sizes that they should have."""

    def find(facts: PlanningContext) -> Sequence[Member]:
        wanted = wanted_version(facts, pool, progress) or proven_version(facts, pool, progress)
        return [
            member
            for member in active(facts, pool)
            if wanted
            and is_updated(wanted, member, progress.oldest)
            and not _has_other_image(facts, pool, progress, member)
        ]

    return context.cached((updated, *identity(pool, progress)), find)


def is_healthy(context: PlanningContext, member: Member) -> bool:
    """Whether a VM shows that its template works. While Azure or a drain hook hides its health, or it lacks its tags, it does not."""
    is_hidden = member.is_closed or disruption_records.hides_health(member.instance)
    return context.health.get(member.name) is Answer.YES and not is_hidden


def has_served(
    context: PlanningContext, pool: Pool, version: Pool | PoolVersion, image: str = ""
) -> bool:
    """Whether a VM of a pool shows that a template works with one of its sizes, and with the version ``image`` if that is given."""
    with_image = (vm for vm in active(context, pool) if image in {"", vm.instance.image_version})
    return any(is_updated(version, vm) and is_healthy(context, vm) for vm in with_image)


def is_good_still_untried(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether the template to return to is recorded as untried, and no VM serves with it now."""
    if not progress.was_good_untried:
        return False
    good = good_version(context, progress)
    return not (good and has_served(context, pool, good, progress.good_image))


def is_good_a_stand_in(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether the template and sizes to return to only stand in for proven ones: older VMs remain, and none serves with them."""
    good = good_version(context, progress) if progress.before else None
    if good is None:
        return False
    older = (vm for vm in active(context, pool) if (serial_of(vm.name) or 0) < progress.before)
    predates = any(
        is_outdated(good, vm) for vm in older if vm.template is None or not has_size(good, vm)
    )
    return predates and not has_served(context, pool, good)


def is_new(member: Member, progress: Progress) -> bool:
    """Whether an up-to-date VM got its template in this rollout or rollback, so that it can show that this has failed."""
    return progress.doubts_older_vms or was_created(member, progress)


def was_created(member: Member, progress: Progress) -> bool:
    """Whether a VM was created after this rollout or rollback began."""
    return (serial_of(member.name) or 0) >= progress.first


def may_have_broken_template(member: Member, now: datetime) -> bool:
    """Whether a VM is so young that its template may be why it does not serve. Other work then waits for it."""
    created = member.instance.created_at
    return created is None or now - created < timedelta(days=1)


def identity(pool: Pool, progress: Progress) -> tuple[object, ...]:
    """Return what decides which VMs are outdated, as a key for cached results."""
    images = progress.image, progress.good_image, progress.changes_image
    serials = progress.oldest, progress.skipped
    return pool.name, progress.state, progress.good, progress.baseline, *serials, *images


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
