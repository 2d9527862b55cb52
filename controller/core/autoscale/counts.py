"""The number of VMs in force for each pool: from its spec, the tag ``evenkeel-replicas`` and the VMs that exist.

Every process gets the same numbers from the same observation. Only the daemon follows metrics and schedules, and adds what it
has decided to the observation.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.autoscale import schedules
from controller.core.autoscale.off_hours import lowest_count
from controller.core.autoscale.replicas import (
    Basis,
    PoolCount,
    basis_of,
    format_counts,
    parse_counts,
)
from controller.core.disruption import disruption_records
from controller.core.migration import share
from controller.core.model import tag_values, tags
from controller.core.model.autoscale import Peak, State
from controller.core.model.availability import LEAVING, Phase, classify
from controller.core.model.pools import assign_with_role, read_pools
from controller.core.model.serials import read_open_serials, serial_of
from controller.core.model.unclaimed import find_unclaimed
from controller.core.protection.locks import scale_set_deletion_lock
from controller.core.rollout.progress import key_of_pool
from controller.spec.values import Action, WantedCount
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from controller.core.model.observed import Member, Observed
    from controller.spec.values import Autoscale, Fleet, Pool

_SPARE_TAGS = 20
"""Tags that Evenkeel may need on a scale set for other purposes."""
_STARTED = frozenset({PowerState.RUNNING, PowerState.STOPPING, PowerState.STOPPED})


def with_counts(fleet: Fleet, observed: Observed) -> Fleet:
    """Return the fleet with the wanted count of each pool. It may have earlier ones already.

    The last stage, what the cost limits allow, needs the prices and the whole context of a plan: see ``cost/affordable``.
    """
    fleet, entries = share.whole(fleet), read_counts(fleet, observed)
    wanted = {pool.name: _wanted(fleet, pool, entries.get(pool.name)) for pool in fleet.pools}
    if any(pool.in_force != wanted[pool.name] for pool in fleet.pools):
        pools = (replace(pool, in_force=wanted[pool.name]) for pool in fleet.pools)
        fleet = replace(fleet, pools=tuple(pools))
    if fleet.migration is None or fleet.absent:
        return fleet
    return share.with_share(fleet, fleet.migration, observed, new_vms(fleet, observed))


def new_vms(fleet: Fleet, observed: Observed) -> share.NewVms:
    """Count the VMs of a migrating fleet that has all its replicas."""
    members = _active(fleet, observed)
    doubled = _doubled(fleet, observed, members)
    if scale_set_deletion_lock(fleet.ref, observed.locks or ()):
        # Restarts then have no additional VM. A former one would lower the share, which ends their marks again.
        records = disruption_records.records_by_name(observed).items()
        doubled -= {name for name, record in records if record.action is not Action.REPLACE}
    stored = _entries(fleet, observed, members, stored_text(observed))
    pools = _pool_names(fleet, observed, members, stored)
    existing = Counter(pool for name, pool in pools.items() if name not in doubled)
    present = {vm.name for vm in members} - doubled
    return share.NewVms(
        kept={pool.name: min(pool.count, existing[pool.name]) for pool in fleet.pools},
        present=min(fleet.count, len(present)),
    )


def _wanted(fleet: Fleet, pool: Pool, entry: PoolCount | None) -> WantedCount | None:
    """Return the stages that the entry of a pool gives. Its numbers include the spare VMs."""
    if entry is None:
        return None
    rules, override = pool.autoscale, entry.state.override
    if rules is None:
        # Those of the fullest zone are spare, if any are in another one.
        fullest = -(-entry.count // max(1, len(set(fleet.placement.zones))))
        spare = fullest if pool.spare and fullest < entry.count else 0
        # The way back from an override needs no approval, but an edit that its author did not know may.
        before = (override.earlier or 0) if override and entry.is_unconfirmed else 0
        left = entry.highest - max(0, before - pool.replicas)
        return WantedCount(pool.replicas - pool.spare, left, entry.count - spare, spare)
    count = min(entry.count, rules.max_replicas)
    left = min(max(entry.highest, count + rules.warm_members), rules.max_replicas)
    if edit := entry.open_edit:
        left = min(left, edit.left)
    if override and override.replicas >= entry.count:
        return WantedCount(pool.replicas, left, override=count)
    return WantedCount(count, left)


def with_spare(fleet: Fleet, pool: Pool, replicas: int) -> int:
    """Return how many VMs a pool needs to have ``replicas`` after the loss that its spec provides for."""
    other_zones = len(set(fleet.placement.zones)) - 1
    return replicas + (-(-replicas // other_zones) if pool.spare and other_zones > 0 else 0)


def as_written(pool: Pool) -> Pool:
    """Return a pool as its spec has it."""
    return replace(pool, in_force=None) if pool.in_force else pool


def warm_members(pool: Pool) -> int:
    """Return how many VMs the spec wants in the warm pool of a pool."""
    return pool.autoscale.warm_members if pool.autoscale else 0


def read_counts(fleet: Fleet, observed: Observed) -> dict[str, PoolCount]:
    """Return the entries of the pools with ``autoscale`` or an override as they should be now, by pool name.

    A count may exceed ``maxReplicas``: it stays until the deletions may begin, so that the edit can be reverted.
    """
    text = stored_text(observed)
    if fleet.absent or not (text or any(pool.autoscale for pool in fleet.pools)):
        return {}
    # One pass asks a dozen times.
    key = (tuple(map(as_written, fleet.pools)), fleet.adopt, fleet.limits, fleet.update)
    known = observed.results.get(tags.REPLICAS)
    if known is None or known[0] != key:
        known = observed.results[tags.REPLICAS] = (key, _read(fleet, observed, text))
    return dict(known[1])


def only_for_overrides(fleet: Fleet, observed: Observed, present: Counter[str]) -> int:
    """Count those of the ``present`` VMs that pools have only for an override. They make no edit smaller."""
    entries, added = read_counts(fleet, observed), 0
    for pool in fleet.pools:
        usual = _before_override(entries.get(pool.name)) if pool.autoscale else pool.replicas
        if usual is not None:
            added += max(0, min(present[pool.name], pool.wanted.left) - usual)
    return added


def _before_override(entry: PoolCount | None) -> int | None:
    """Return the count before the override of an autoscaled pool; None if it has none, or demand has passed it."""
    override = entry.state.override if entry else None
    return override.earlier if entry and override and entry.count <= override.replicas else None


def has_open_edit(fleet: Fleet, observed: Observed) -> bool:
    """Whether the count of a pool does not follow an edit of its ``autoscale`` yet."""
    return any(entry.open_edit for entry in read_counts(fleet, observed).values())


def _read(fleet: Fleet, observed: Observed, text: str) -> dict[str, PoolCount]:
    members, now = _active(fleet, observed), observed.observed_at
    stored = _entries(fleet, observed, members, text)
    existing = _count(fleet, observed, members, stored)
    # No count has asked for a VM that a person adds, so it does not show that an entry is outdated.
    scaled = [vm for vm in members if vm.owned and tags.SURPLUS not in vm.instance.tags]
    asked_for = _count(fleet, observed, scaled, stored) if scaled != members else existing.copy()
    if created_at := _newer_than_tags(observed):
        # The list of warm VMs is as old. Once this pass has written the tags, nothing shows that.
        started = Counter(
            vm.pool or "" for vm in observed.warm if vm.instance.power_state is PowerState.RUNNING
        )
        existing, asked_for = existing + started, asked_for + started
    for pool in fleet.pools:
        entry, size = stored.get(pool.name), asked_for[pool.name]
        if entry and _is_outdated(fleet, pool, entry, size, members, created_at):
            state = replace(entry.state, count=size, since=None, override=None)
            stored[pool.name] = entry.with_state(state)
    # Without an entry, the pool has had ``replicas`` so far, or rules that are lost with the tags. Both may have wanted all its VMs.
    for pool in fleet.pools:
        if pool.autoscale and (size := existing[pool.name]):
            known = stored.get(pool.name)
            # The entry of an override for ``replicas`` says so itself.
            if known is None or known.state.spec_replicas is not None:
                known = known or PoolCount(State(size), size)
                stored[pool.name] = replace(known, basis=Basis.of_replicas(known.count))
    found = {
        pool.name: _in_force(fleet, pool, stored.get(pool.name), existing[pool.name], now)
        for pool in fleet.pools
    }
    # A scale-in is not over while evicted VMs, or those without their tags, may come back: these would look like growth.
    evicted = Counter(
        vm.pool or "" for vm in observed.abnormal if classify(vm.instance, now) is Phase.EVICTED
    )
    untagged = len(find_unclaimed(fleet, observed, read_open_serials(fleet, observed), now))
    entries = {name: entry for name, entry in found.items() if entry is not None}
    for name, entry in entries.items():
        if existing[name] <= entry.count:
            possible = min(entry.highest, existing[name] + evicted[name] + untagged)
            entries[name] = replace(entry, highest=max(entry.count, possible))
    # Kept VMs that still run, or that a person has started, would look like growth too, once they are members again.
    # If the spec no longer keeps disks, the higher number would let them be deleted without an approval.
    kept = observed.warm if fleet.scale_in.deallocates else ()
    started = Counter(vm.pool or "" for vm in kept if vm.instance.power_state in _STARTED)
    for name in (pool.name for pool in fleet.pools if pool.autoscale and started[pool.name]):
        highest = max(entries[name].highest, existing[name] + started[name])
        entries[name] = replace(entries[name], highest=highest)
    return entries


def _newer_than_tags(observed: Observed) -> datetime | None:
    """Return when the last VM was created whose serial number the tags have not reserved. A tool has restored earlier ones."""
    serials = observed.serials
    times = (
        one.instance.created_at
        for one in observed.members
        if serials and one.owned and not one.adopted and (serial_of(one.name) or 0) >= serials.next
    )
    return max(filter(None, times), default=None)


def _is_outdated(
    fleet: Fleet,
    pool: Pool,
    entry: PoolCount,
    size: int,
    members: Sequence[Member],
    created_at: datetime | None,
) -> bool:
    """Whether an autoscaled pool has grown since its entry: a tool has restored the tags, or a version without them has scaled it."""
    if pool.autoscale is None or size <= entry.count:
        return False
    # An earlier spec may have allowed a larger surge.
    originals = {vm.name for vm in members if (vm.pool or "") == pool.name}
    substitutes = sum(vm.instance.tags.get(tags.REPLACES) in originals for vm in members)
    surge = max(substitutes, fleet.update.max_surge.rounded_up(entry.highest))
    additional = fleet.limits.overshoot + surge
    since = entry.state.since
    has_newer_vm = created_at is not None and since is not None and since < created_at
    return has_newer_vm or size > entry.highest + warm_members(pool) + additional


def stored_text(observed: Observed) -> str:
    """Return the value of ``evenkeel-replicas``, or the one that the daemon has just decided."""
    if observed.decided_counts is not None:
        return observed.decided_counts
    return tag_values.read(observed, tags.REPLICAS)


def tag_value(fleet: Fleet, observed: Observed, counts: Mapping[str, PoolCount]) -> str:
    """Return the value of ``evenkeel-replicas`` for entries by pool name.

    A removed pool keeps its entry while it has VMs: it may come back.
    """
    entries = {key_of_pool(name): one for name, one in counts.items()}
    if text := stored_text(observed):
        names = {one.pool or "" for one in observed.managed} - {pool.name for pool in fleet.pools}
        removed = set(map(key_of_pool, names))
        entries |= {key: one for key, one in parse_counts(text).items() if key in removed}
    return formatted(fleet, observed, entries) if entries else ""


def formatted(fleet: Fleet, observed: Observed, entries: Mapping[str, PoolCount]) -> str:
    """Return the value of ``evenkeel-replicas`` for entries by the digest of the pool's name, in as many parts as there is room for."""
    return format_counts(entries, max(1, min(tag_values.MAX_PARTS, free_tags(fleet, observed))))


def free_tags(fleet: Fleet, observed: Observed) -> int:
    """Return how many tags the scale set has left for counts and warm pools."""
    found = observed.scale_set.tags if observed.scale_set else {}
    others = {one.lower() for one in (*found, *fleet.tags) if not one.startswith("evenkeel-")}
    return tags.TAG_LIMIT - len(others) - _SPARE_TAGS


def count_members(fleet: Fleet, observed: Observed) -> Counter[str]:
    """Count the VMs of each pool, without failed ones, warm ones and those that exist beside one that they replace."""
    members = _active(fleet, observed)
    stored = _entries(fleet, observed, members, stored_text(observed))
    return _count(fleet, observed, members, stored)


def _active(fleet: Fleet, observed: Observed) -> list[Member]:
    now, adopted = observed.observed_at, {name.lower() for name in fleet.adopt}
    joining = (one for one in observed.members if not one.owned and one.name.lower() in adopted)
    return [
        one for one in (*observed.owned, *joining) if classify(one.instance, now) not in LEAVING
    ]


def _entries(
    fleet: Fleet, observed: Observed, members: Sequence[Member], text: str
) -> dict[str, PoolCount]:
    """Return the stored entries by pool name. A new pool that gets the VMs of exactly one removed pool gets its entry, too."""
    stored, names = parse_counts(text), {pool.name for pool in fleet.pools}
    found = {name: stored[key_of_pool(name)] for name in names if key_of_pool(name) in stored}
    everyone = (*members, *observed.with_role)
    if {one.pool or "" for one in everyone} <= names:
        return found
    pools = _assigned(fleet, observed, members, found)
    pools |= assign_with_role(fleet, observed, pools)
    moves = {(one.pool or "", pools[one.name].name) for one in everyone if one.name in pools}
    sources, targets = (Counter(move[side] for move in moves) for side in (0, 1))
    for old, new in moves:
        if sources[old] == targets[new] == 1 and (entry := stored.get(key_of_pool(old))):
            found.setdefault(new, entry)
    return found


def _assigned(
    fleet: Fleet, observed: Observed, members: Sequence[Member], stored: Mapping[str, PoolCount]
) -> dict[str, Pool]:
    """Assign the VMs to pools. Only a new pool has room up to ``maxReplicas``: another one would take over a removed pool."""
    tagged = {one.pool or "" for one in members}

    def room(pool: Pool) -> int:
        if entry := stored.get(pool.name):
            return max(pool.replicas, entry.count)
        return pool.replicas if pool.name in tagged else most_replicas(pool)

    pools = tuple(pool.supposing(room(pool)) for pool in fleet.pools)
    return read_pools(replace(fleet, pools=pools), observed, members)


def _count(
    fleet: Fleet, observed: Observed, members: Sequence[Member], stored: Mapping[str, PoolCount]
) -> Counter[str]:
    pools = _pool_names(fleet, observed, members, stored)
    doubled = _doubled(fleet, observed, members)
    return Counter(pool for name, pool in pools.items() if name not in doubled)


def _pool_names(
    fleet: Fleet, observed: Observed, members: Sequence[Member], stored: Mapping[str, PoolCount]
) -> dict[str, str]:
    """Return the name of the pool of each VM that has one."""
    tagged = {one.name: one.pool or "" for one in members}
    if set(tagged.values()) <= {pool.name for pool in fleet.pools}:
        return tagged
    return {name: pool.name for name, pool in _assigned(fleet, observed, members, stored).items()}


def _doubled(fleet: Fleet, observed: Observed, members: Sequence[Member]) -> set[str]:
    """Return the VMs whose place another one has."""
    replaced = disruption_records.records_by_name(observed).keys() & {
        one.instance.tags.get(tags.REPLACES) for one in members
    }
    if fleet.grows_after_zone_loss:
        named = {one.name: one.instance.tags.get(tags.SUBSTITUTE_FOR, "") for one in members}
        # Of a VM and all its substitutes, one counts.
        last = {old: new for new, old in sorted(named.items())}
        replaced.update(last, (new for new, old in named.items() if old and last[old] != new))
    return replaced


def most_replicas(pool: Pool) -> int:
    """Return the number in the spec whose edit removes VMs: ``maxReplicas`` or ``replicas``."""
    return pool.autoscale.max_replicas if pool.autoscale else pool.replicas


def _in_force(
    fleet: Fleet, pool: Pool, stored: PoolCount | None, existing: int, now: datetime
) -> PoolCount | None:
    if fleet.quorum is not None:
        return (
            None  # Only its spec sets the size of a voting group, also after an earlier override.
        )
    stored = stored and _plausible(pool, stored, now)
    if pool.autoscale:
        return _autoscaled(pool.autoscale, stored, existing, now)
    return _fixed(pool, stored, existing, now)


def _plausible(pool: Pool, stored: PoolCount, now: datetime) -> PoolCount:
    """Return an entry without times that a wrong clock has written, and with the ``replicas`` that a command did not know."""
    state = stored.state
    window = pool.autoscale.stabilization if pool.autoscale else timedelta()
    kept_until = tag_values.not_later(state.kept_until, now + window)
    peaks = tuple(
        Peak(one.replicas, tag_values.not_later(one.until, now) or now) for one in state.peaks
    )
    state = replace(
        state, since=tag_values.not_later(state.since, now), kept_until=kept_until, peaks=peaks
    )
    # The return to the number before the override is no edit for its author.
    is_reverted = state.override is not None and state.override.earlier == pool.replicas
    if stored.is_unconfirmed and (state.spec_replicas is None or is_reverted):
        state = replace(state, spec_replicas=pool.replicas)
    return replace(stored, state=state, is_unconfirmed=stored.is_unconfirmed and not pool.autoscale)


def _autoscaled(
    rules: Autoscale, stored: PoolCount | None, existing: int, now: datetime
) -> PoolCount:
    basis = basis_of(rules)
    found = stored or PoolCount(State(existing), existing, basis=basis)
    state = replace(found.state, spec_replicas=None)
    # An edit that was reverted or changed again leaves another number.
    edit = found.edit if found.edit and found.edit.basis == basis else None
    found = replace(found, state=state, has_warm_pool=rules.warm_members > 0, edit=edit)
    found = _with_override(_after_higher_maximum(found, rules, existing, now), rules, existing, now)
    return found.changed_to(max(found.count, lowest_count(rules, now)), now)


def _after_higher_maximum(
    entry: PoolCount, rules: Autoscale, existing: int, now: datetime
) -> PoolCount:
    """Keep the VMs that only a lower ``maxReplicas`` was deleting. A metric may not be known in time to ask for them."""
    left = min(entry.uncapped, existing) if rules.metrics else 0
    raised = entry.changed_to(max(entry.count, min(left, rules.max_replicas)), now)
    return replace(raised, uncapped=entry.uncapped if left > raised.count else 0)


def _fixed(pool: Pool, stored: PoolCount | None, existing: int, now: datetime) -> PoolCount | None:
    """Return the entry of a pool with ``replicas`` while it has an override, or VMs that are left from one."""
    if stored is None or stored.state.spec_replicas != pool.replicas:
        return None
    found = _with_override(stored, None, existing, now)
    override = found.state.override
    if override is None:
        if found.is_unconfirmed:
            return None
        # Only the way back is slow. Nobody wants the VMs any more that the override has not got.
        found = found.changed_to(max(min(found.count, existing), pool.replicas), now)
    elif override.is_minimum:
        found = found.changed_to(max(found.count, pool.replicas), now)
    return found if override or max(found.count, existing) > pool.replicas else None


def without_override(
    one: PoolCount, rules: Autoscale | None, existing: int, now: datetime
) -> PoolCount:
    """End the override. The VMs that exist stay until the usual rules remove them, and none is created for it any more."""
    override, wanted = one.state.override, one.count
    if override is None:
        return one
    if override.earlier is not None and one.count <= override.replicas:
        coming = schedules.occurrences(
            rules.schedules if rules else (), now, one.state.startup.lead
        )
        schedule = schedules.in_force(coming, now)
        wanted = min(one.count, max(override.earlier, schedule.replicas if schedule else 0))
    kept = min(existing, one.count if override.is_minimum else one.highest)
    return one.with_state(replace(one.state, override=None)).changed_to(max(wanted, kept), now)


def _with_override(
    one: PoolCount, rules: Autoscale | None, existing: int, now: datetime
) -> PoolCount:
    """Apply the override within the limits of the spec, or remove it if it has ended."""
    override = one.state.override
    if override is None or override.until <= now:
        return without_override(one, rules, existing, now)
    wanted = override.replicas
    if rules:
        wanted = min(wanted, max(rules.max_replicas, one.count))
    if override.is_minimum:
        # It is not raised to ``minReplicas``, because a schedule may let fewer VMs run.
        return one.changed_to(max(wanted, one.count), now)
    return one.changed_to(max(wanted, rules.min_replicas if rules else 0), now)
