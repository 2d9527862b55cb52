"""Whether the deletions of some minutes are a large removal, added up over all fleets that have something in common.

One wrong change can shrink many fleets a little. So the deletions that specs request without an approval are added up by
source, by resource group and by subscription. If one of these sums is large, each of its fleets waits for an approval.

Everything is computed from specs and existing VMs. What they cannot show is in a tag of the scale set, because another
process may continue: the number of VMs before the latest deletions, and whether a deletion is waiting.
"""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import (
    count_members,
    has_open_edit,
    only_for_overrides,
    read_counts,
    with_counts,
)
from controller.core.disruption.disruption_records import records_by_name
from controller.core.migration.record import key_of, read_record
from controller.core.migration.share import old_vms_in_place, whole
from controller.core.model.availability import LEAVING, Phase, classify
from controller.core.model.fleet_intent import is_deletion_requested
from controller.core.model.interventions import with_interventions
from controller.core.model.observed import Removal
from controller.core.model.pools import read_pools
from controller.core.model.reasons import REPLACEMENTS, Prevented
from controller.core.model.serials import read_open_serials
from controller.core.model.tags import REPLACES, SCALED_IN, SUBSTITUTE_FOR, parse_time
from controller.core.protection import approval_tokens
from controller.core.protection.deletion_blockers import find_deletion_blockers
from controller.core.protection.limits import is_large_deletion, is_observe_only
from controller.core.protection.locks import read_only_lock
from controller.core.protection.managed_locks import unwanted_locks
from controller.spec.values import Direction

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence
    from datetime import datetime

    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Approval, Plan
    from controller.core.protection.approval_tokens import UsedApprovals
    from controller.spec.values import Fleet

PERIOD = timedelta(minutes=30)
"""Deletions of this period are added up."""
_RENEWAL = timedelta(minutes=5)
"""While no VM is gone, a deletion begins the period again, but not in every pass."""
_UNRECORDED = 3
"""If there are no other fleets, a deletion of up to this many VMs is not recorded, which saves a request."""
_LASTING = frozenset({Prevented.LOCKED, Prevented.HELD, Prevented.PROTECTED, Prevented.SUSPENDED})
_OLD_SET = re.compile("([0-9a-f]{8})/([0-9]{1,6})")
_SUBSTITUTED = re.compile("s([0-9]{1,6})")
_OF_NUMBERS = (approval_tokens.Cause.REQUESTED, approval_tokens.Cause.AUTOSCALE)


@dataclass(frozen=True, slots=True)
class ScaleInRecord:
    """The tag ``evenkeel-scaled-in``: the number of VMs ``before`` the deletions that began at ``since``.

    ``waiting`` is the token of a deletion that has waited for approval since ``waiting_since``, or empty.
    ``with_scale_in``: that is the removal of a pool, and the scale-in of the others waits with it.
    ``with_old_vms`` is the number before the deletions together with the VMs of ``old_set``, the digest of a migration's source.
    ``substituted`` VMs counted once with their substitutes. They are added if their zone is given up.
    """

    before: int = 0
    since: datetime | None = None
    waiting: str = ""
    waiting_since: datetime | None = None
    with_scale_in: bool = False
    old_set: str = ""
    with_old_vms: int = 0
    substituted: int = 0

    def before_now(self, now: datetime, old_set: str = "") -> int:
        """The number of VMs before the deletions of the latest period; 0 if there were none.

        Old VMs count only for ``old_set``. Those of a migration that has stopped are missing from its size, but not gone.
        """
        if self.since is None or now - self.since > PERIOD:
            return 0
        return max(self.before, self.with_old_vms if old_set == self.old_set else 0)


def parse(value: str | None) -> ScaleInRecord:
    """Parse ``before;since;waiting;waiting_since``, then ``;+``, ``;old_set/with_old_vms`` and ``;s<substituted>``. Invalid parts count as missing."""
    before, since, waiting, waiting_since, *flags = [*(value or "").split(";"), "", "", ""]
    number = int(before[:6]) if before.isascii() and before.isdigit() else 0
    record = ScaleInRecord(
        number, parse_time(since), waiting, parse_time(waiting_since), "+" in flags
    )
    if pairs := next(filter(None, map(_SUBSTITUTED.fullmatch, flags)), None):
        record = replace(record, substituted=int(pairs[1]))
    old = next(filter(None, map(_OLD_SET.fullmatch, flags)), None)
    return replace(record, old_set=old[1], with_old_vms=int(old[2])) if old else record


def format_record(record: ScaleInRecord) -> str:
    """Return the value of the tag ``evenkeel-scaled-in``."""
    since, waiting_since = (
        one.isoformat(timespec="seconds") if one else ""
        for one in (record.since, record.waiting_since)
    )
    flag = ";+" if record.with_scale_in else ""
    old = f";{record.old_set}/{record.with_old_vms}" if record.old_set else ""
    pairs = f";s{record.substituted}" if record.substituted else ""
    return f"{record.before};{since};{record.waiting};{waiting_since}{flag}{old}{pairs}"


def is_requested(fleet: Fleet, observed: Observed, plan: Plan) -> bool:
    """Whether the spec asks for deletions now or after the hold time, so that the other fleets have to be known."""
    if is_deletion_requested(fleet):
        return bool(_vms(fleet, observed))
    is_scale_in = plan.requested_deletions > 0 or bool(plan.draining_for_scale_in)
    is_waiting = plan.approval is not None and plan.approval.holds_scale_in
    # A migration and an edit of autoscale go ahead without a deletion in the plan.
    now = observed.observed_at
    is_migration = bool(plan.migration) and _count(fleet, observed, now) > _left(fleet, observed)
    return is_scale_in or is_waiting or is_migration or has_open_edit(fleet, observed)


def removal_of(fleet: Fleet, observed: Observed, groups: frozenset[str], now: datetime) -> Removal:
    """Return how many VMs a fleet loses in this period without an approval. Others add it to their own.

    VMs that are kept do not count: those with a lock or a hold, and those of a removed pool, whose deletion a person has to
    approve. A deletion that is approved does not count either, because a person has decided about it. Neither does one that
    has waited for approval for the whole period: otherwise, one forgotten request would hold every small deletion in the
    subscription.
    """
    fleet = with_counts(with_interventions(fleet, observed.scale_set), observed)
    members, left = _count(fleet, observed, now), _left(fleet, observed)
    used = approval_tokens.read_approvals(fleet, observed)
    record = _read_scale_in(fleet, observed)
    is_old = (
        approval_tokens.is_still_awaited(fleet, record.waiting, used)
        and record.waiting_since is not None
        and now - record.waiting_since > PERIOD
    )
    if is_observe_only(fleet) or is_old or approval_tokens.is_given(fleet, used, now):
        return Removal(groups, members, 0)
    recorded = record.before_now(now, _old_set(fleet, observed))
    before = max(members - len(_doubled(fleet, observed, now)), recorded)
    outside, protected = _kept(fleet, observed, now)
    staying = outside + max(len(protected), left - _still_to_go(fleet, observed))
    # While VMs are replaced, there are additional ones. Deleting them is no scale-in.
    additional = 0 if fleet.absent else _count_replaced(fleet, observed, now, protected)
    places = members - min(max(0, members - left), additional)
    return Removal(groups, before, max(0, max(places, recorded) - staying))


def must_wait(
    fleet: Fleet,
    observed: Observed,
    requested: int,
    used: UsedApprovals,
    now: datetime,
    *,
    evicted: int = 0,
) -> bool:
    """Whether ``requested`` deletions are part of a large removal, now or when they were first planned.

    ``evicted`` of them are evicted VMs, which neither the members nor the record include.
    """
    if not requested:
        return False
    record = _read_scale_in(fleet, observed)
    # Approvals of other fleets and the loss of VMs make the sums smaller. That must not release this one.
    if approval_tokens.is_still_awaited(fleet, record.waiting, used, _OF_NUMBERS):
        return True
    members = _count(fleet, observed, now)
    recorded = record.before_now(now, _old_set(fleet, observed))
    before = max(members - len(_doubled(fleet, observed, now)), recorded) + evicted
    # Successors, needed or not, would hide as many of the VMs that are gone.
    hidden = _with_successor(fleet, observed, now) | _doubled(fleet, observed, now)
    gone = max(0, recorded - members + len(hidden)) if recorded else 0
    to_go = _still_to_go(fleet, observed)
    left = _left(fleet, observed) - to_go
    removed = min(gone + requested + to_go, max(requested, before - left))
    return _is_large_in_a_group(Removal(frozenset(), before, removed), observed.others)


def waits_with_removed_pool(fleet: Fleet, observed: Observed, used: UsedApprovals) -> bool:
    """Whether a scale-in was large together with a removed pool when it was first planned."""
    record, cause = parse(_tags(observed).get(SCALED_IN)), approval_tokens.Cause.POOL_REMOVED
    return record.with_scale_in and approval_tokens.is_still_awaited(
        fleet, record.waiting, used, (cause,)
    )


def new_tag_value(
    fleet: Fleet, observed: Observed, approval: Approval | None, now: datetime, *, deleted: int
) -> str:
    """Return the new value of the tag ``evenkeel-scaled-in``; empty if it stays as it is.

    ``deleted`` VMs are to be deleted on request.
    """
    waits = approval is not None and (approval.holds_scale_in or not deleted)
    # An exclusion can be undone until it deletes VMs.
    found = _read_scale_in(fleet, observed, with_given_up=bool(deleted) and not waits)
    if approval is not None and approval.given:
        new = ScaleInRecord()
    elif approval is not None and waits:
        is_locked = read_only_lock(fleet.ref.id, observed.locks) is not None
        awaited = _as_recorded(fleet, observed, approval)
        new = found if is_locked else _with_waiting(found, awaited, now)
    elif not waits and (deleted > _UNRECORDED or (deleted and observed.others)):
        members = _count(fleet, observed, now) - len(_doubled(fleet, observed, now))
        old = old_vms_in_place(fleet, observed, len(_active(fleet, observed, now)))
        new = _with_deletion(_without_waiting(found), members, old, _old_set(fleet, observed), now)
        pairs = len(with_substitute(fleet, _active(fleet, observed, now), is_given_up=False))
        new = replace(new, substituted=max(new.substituted, pairs))
    elif _is_wait_paused(fleet, observed, found):
        new = found
    else:
        new = _without_waiting(found)
    return format_record(new) if new != parse(_tags(observed).get(SCALED_IN)) else ""


def _as_recorded(fleet: Fleet, observed: Observed, approval: Approval) -> Approval:
    """A large removal waits with the token of its numbers, because that of an adoption would end with the adopted VMs."""
    used = approval_tokens.read_approvals(fleet, observed)
    is_of_numbers = approval_tokens.is_still_awaited(fleet, approval.token, used, _OF_NUMBERS)
    if is_of_numbers or not approval.in_large_removal:
        return approval
    return replace(approval, token=approval_tokens.deletion_token(fleet, used.count))


def _is_wait_paused(fleet: Fleet, observed: Observed, record: ScaleInRecord) -> bool:
    """Whether the recorded wait is that of a migration which is only paused."""
    used = approval_tokens.read_approvals(fleet, observed)
    is_paused = fleet.migration is not None and fleet.migration.direction is Direction.PAUSED
    return is_paused and approval_tokens.is_still_awaited(fleet, record.waiting, used)


def _with_waiting(found: ScaleInRecord, approval: Approval, now: datetime) -> ScaleInRecord:
    since = found.waiting_since if found.waiting == approval.token else None
    return replace(
        found,
        waiting=approval.token,
        waiting_since=since or now.replace(microsecond=0),
        with_scale_in=approval.removes_pool and approval.holds_scale_in,
    )


def _without_waiting(found: ScaleInRecord) -> ScaleInRecord:
    return replace(found, waiting="", waiting_since=None, with_scale_in=False)


def _with_deletion(
    found: ScaleInRecord, members: int, old: int, old_set: str, now: datetime
) -> ScaleInRecord:
    """Record a deletion from ``members`` VMs, of which ``old`` are of ``old_set``."""
    before = found.before_now(now, found.old_set)
    # An edit that was reverted must not shorten the period of the next one.
    is_unused = members >= before and now - (found.since or now) > _RENEWAL
    if not before or is_unused:
        found = ScaleInRecord(since=now.replace(microsecond=0))
    new = replace(found, before=max(found.before, members - old))
    with_old_vms = max(found.before_now(now, old_set), members)
    return replace(new, old_set=old_set, with_old_vms=with_old_vms) if old else new


def _is_large_in_a_group(own: Removal, others: Iterable[Removal]) -> bool:
    sums = {"": (own.before, own.removed)}
    for other in others:
        for group in other.groups:
            before, removed = sums.get(group, sums[""])
            sums[group] = (before + other.before, removed + other.removed)
    return any(is_large_deletion(removed, before) for before, removed in sums.values())


def _left(fleet: Fleet, observed: Observed) -> int:
    """Count the VMs that the spec leaves, without those of overrides."""
    if is_deletion_requested(fleet):
        return 0
    left = Counter({pool.name: pool.wanted.left for pool in fleet.pools})
    return left.total() - only_for_overrides(fleet, observed, left)


def _still_to_go(fleet: Fleet, observed: Observed) -> int:
    """Count the VMs that the autoscaler has yet to remove for edits that were too small for an approval."""
    entries = read_counts(fleet, observed)
    return sum(
        max(0, pool.wanted.left - entry.edit.left)
        for pool in fleet.pools
        if (entry := entries.get(pool.name)) and entry.edit
    )


def _vms(fleet: Fleet, observed: Observed) -> tuple[Member, ...]:
    """Warm VMs and those in quarantine are deleted with their fleet, and at night it may have no others."""
    return observed.managed if fleet.absent else observed.owned


def _count(fleet: Fleet, observed: Observed, now: datetime) -> int:
    own = len(_active(fleet, observed, now))
    added = only_for_overrides(fleet, observed, count_members(fleet, observed))
    return own + old_vms_in_place(fleet, observed, own) - added


def _with_successor(fleet: Fleet, observed: Observed, now: datetime) -> set[str]:
    """Return the VMs for which another one was created that exists too."""
    active = _active(fleet, observed, now)
    return {vm.name for vm in active} & {vm.instance.tags.get(REPLACES, "") for vm in active}


def _doubled(fleet: Fleet, observed: Observed, now: datetime) -> set[str]:
    """Return the VMs that count once with another one. Without the mark, a spec may have wanted a VM and its successor."""
    if fleet.absent:
        return set()
    substituted = with_substitute(fleet, _active(fleet, observed, now), is_given_up=False)
    return substituted | (_with_successor(fleet, observed, now) & _being_replaced(observed))


def with_substitute(fleet: Fleet, members: Sequence[Member], *, is_given_up: bool) -> set[str]:
    """Return the VMs that have a substitute: those in the zones that the spec gives up, or the others.

    To exclude a zone is an edit that deletes its VMs with their disks.
    """
    names = {vm.instance.tags.get(SUBSTITUTE_FOR, "") for vm in members}
    excluded = fleet.placement.excluded
    return names & {vm.name for vm in members if (vm.instance.zone in excluded) is is_given_up}


def _active(fleet: Fleet, observed: Observed, now: datetime) -> list[Member]:
    """A Spot VM that a scale-in has deallocated looks like an evicted one."""
    warm = {one.name for one in observed.warm}
    return [
        one
        for one in _vms(fleet, observed)
        if one.name in warm or classify(one.instance, now) not in LEAVING
    ]


def _being_replaced(observed: Observed) -> set[str]:
    """Return the VMs whose marks ask for a successor. Those of a scale-in and requests that wait for their turn do not."""
    records = records_by_name(observed).items()
    return {name for name, record in records if not record.waits and record.reason in REPLACEMENTS}


def _count_replaced(fleet: Fleet, observed: Observed, now: datetime, protected: set[str]) -> int:
    """Count the VMs that are being replaced, or that stay although their pool still has the additional VM for them."""
    replaced = _being_replaced(observed)
    replaced.update(one.instance.tags.get(SUBSTITUTE_FOR, "") for one in observed.owned)
    active = [one for one in observed.owned if classify(one.instance, now) not in LEAVING]
    unused = {one.instance.tags.get(REPLACES) for one in active} - replaced
    kept = Counter(one.pool or "" for one in active if one.name in unused)
    # Beyond the surplus of its pool, a tag is from an earlier replacement.
    surplus = Counter(one.pool or "" for one in active if one.name not in replaced)
    surplus -= Counter({pool.name: pool.wanted.left for pool in fleet.pools})
    # The VMs of an excluded zone go for that edit, unless they are ``protected`` or their substitutes are unhealthy.
    working = (one for one in active if classify(one.instance, now) is not Phase.UNHEALTHY)
    covered = {one.instance.tags.get(SUBSTITUTE_FOR) for one in working}
    replaced -= (with_substitute(fleet, active, is_given_up=True) & covered) - protected
    return sum(one.name in replaced for one in active) + (kept & surplus).total()


def _kept(fleet: Fleet, observed: Observed, now: datetime) -> tuple[int, set[str]]:
    """Return the number of VMs in removed pools, and the VMs of other pools that are protected until a person changes something."""
    active = _active(fleet, observed, now)
    pools = read_pools(fleet, observed, now=now)
    in_pools = [one.name for one in active if fleet.absent or one.name in pools]
    serials = read_open_serials(fleet, observed)
    unlocked = frozenset(map(str.lower, unwanted_locks(fleet, observed, now)))
    blockers = find_deletion_blockers(fleet, observed, serials, now, unlocked).by_name
    protected = {
        name for name in in_pools if name in blockers and blockers[name].reason in _LASTING
    }
    return len(active) - len(in_pools), protected


def _tags(observed: Observed) -> Mapping[str, str]:
    return observed.scale_set.tags if observed.scale_set else {}


def _read_scale_in(
    fleet: Fleet, observed: Observed, *, with_given_up: bool = True
) -> ScaleInRecord:
    """Return the record, with the VMs that have come to count since it was written.

    These are the substituted ones of a zone that the spec gives up, and the old ones of a complete migration once it names another set.
    """
    record, last = parse(_tags(observed).get(SCALED_IN)), read_record(observed)
    if record.substituted and with_given_up:
        active = _active(fleet, observed, observed.observed_at)
        if given_up := with_substitute(fleet, active, is_given_up=True):
            before = record.before + min(record.substituted, len(given_up))
            record = replace(record, before=before, substituted=0)
    is_complete = last is not None and last.is_done and last.source == record.old_set
    if is_complete and fleet.migration and key_of(fleet.migration.source) != record.old_set:
        before = max(record.before, record.with_old_vms)
        return replace(record, before=before, old_set="", with_old_vms=0)
    return record


def _old_set(fleet: Fleet, observed: Observed) -> str:
    """Return the digest of the old set whose VMs go or have gone; empty if they stay or return."""
    migration = fleet.migration
    direction = migration.direction if migration else None
    record = read_record(observed, migration)
    if record and record.is_done and direction is not Direction.BACK:
        return record.source
    goes_on = direction is Direction.FORWARD and not fleet.absent and whole(fleet).count
    return key_of(migration.source) if migration and goes_on else ""
