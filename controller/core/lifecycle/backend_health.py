"""Whether load balancers and gateways show the new VMs of a rollout or replacement as healthy.

A new VM that they do not show so is treated like one whose health is not known yet: it does not count as available, and fails
after the progress deadline. VMs with a proven template are judged as without a load balancer, so that no probe makes one easier
to delete.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from datetime import timedelta
from enum import Enum, auto
from typing import TYPE_CHECKING

from controller.core.disruption import disruption_records
from controller.core.migration.record import read_record
from controller.core.model import tags
from controller.core.model.availability import Answer, Phase, serves
from controller.core.model.pools import read_pools
from controller.core.model.reasons import Reason
from controller.core.model.serials import serial_of
from controller.core.protection.limits import is_observe_only
from controller.core.rollout import versions
from controller.core.rollout.progress import State, key_of_pool, read_progress
from controller.spec.values import Action, Direction
from providers.companions import BALANCER_POOLS, GATEWAY_POOLS, is_id_of
from providers.documents import mapping_in, mappings_in

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.companions import CompanionMemory, PoolHealth
    from controller.core.model.observed import Member, Memory, Observed
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Fleet, Pool, Template

_KINDS = {
    "loadBalancerBackendAddressPools": BALANCER_POOLS,
    "applicationGatewayBackendAddressPools": GATEWAY_POOLS,
}
_NO_SERIES = frozenset({Reason.DRIFTED, Reason.FAILED, Reason.SCALE_IN})
_YOUNG = timedelta(days=1)
_OUTAGE_PERCENT = 20
_STILL_UP = timedelta(minutes=3)
"""How long a passed probe counts while the pool does not answer. A slow gateway answers only in every second pass."""


class _Role(Enum):
    NEW = auto()
    ABANDONED = auto()
    ABANDONED_DRAINED = auto()
    OLD = auto()
    DRAINED = auto()


def backend_pools_of(template: Template) -> list[str]:
    """Return the backend pools of load balancers and gateways in a template."""
    profile = mapping_in(template.document, "networkProfile")
    return [
        str(pool["id"])
        for nic in mappings_in(profile, "networkInterfaceConfigurations")
        for entry in mappings_in(mapping_in(nic, "properties"), "ipConfigurations")
        for name, kind in _KINDS.items()
        for pool in mappings_in(mapping_in(entry, "properties"), name)
        if is_id_of(kind, str(pool.get("id")))
    ]


def to_prove(fleet: Fleet, observed: Observed) -> dict[str, list[str]]:
    """Return the new VMs of rollouts, replacements and migrations that seem to serve, each with the pools that must show it."""
    migrating = _undrained(observed, _migrating(fleet, observed, Direction.FORWARD))
    return _serving(observed, migrating | _by_role(fleet, observed)[_Role.NEW])


def _undrained(observed: Observed, vms: Mapping[str, list[str]]) -> dict[str, list[str]]:
    """Return the VMs whose probe no drain hides."""
    marked = disruption_records.records_by_name(observed) if vms else {}
    drained = {name for name, record in marked.items() if record.has_no_traffic}
    return {name: ids for name, ids in vms.items() if name not in drained}


def _migrating(fleet: Fleet, observed: Observed, direction: Direction) -> dict[str, list[str]]:
    """Return the backend pools of each VM while a migration in this direction has not ended."""
    migration = fleet.migration
    if migration is None or migration.direction is not direction:
        return {}
    if fleet.update.backend_health == "Ignore" or fleet.absent or is_observe_only(fleet):
        return {}
    record = read_record(observed, migration)
    if record and (record.is_undone if direction is Direction.BACK else record.is_done):
        return {}
    pools = read_pools(fleet, observed)
    return {
        one.name: ids
        for one in observed.owned
        if one.name in pools and not one.adopted
        if (ids := backend_pools_of(_template_of(observed, one, pools[one.name])))
    }


def to_read(fleet: Fleet, observed: Observed) -> dict[str, str]:
    """Return the backend pools of all new VMs, by id in lower case. One that is starting may serve when the pass reads it again."""
    roles = _by_role(fleet, observed)
    read = (_Role.NEW, _Role.ABANDONED, _Role.ABANDONED_DRAINED)
    migrating = (_migrating(fleet, observed, one) for one in (Direction.FORWARD, Direction.BACK))
    groups = (*(roles[one] for one in read), *migrating)
    every = (ids for group in groups for ids in group.values())
    return {one.lower(): one for ids in every for one in ids}


def _serving(observed: Observed, vms: Mapping[str, list[str]]) -> dict[str, list[str]]:
    """Return those that serve as far as Azure shows. Their availability cannot be used: it depends on the result."""
    members = (one for one in observed.owned if one.name in vms) if vms else ()
    now = observed.observed_at
    return {one.name: vms[one.name] for one in members if serves(one.instance, now) is Answer.YES}


def _by_role(fleet: Fleet, observed: Observed) -> dict[_Role, dict[str, list[str]]]:
    """Return the backend pools of each VM, by its role; nothing while no VM is changed."""
    found: dict[_Role, dict[str, list[str]]] = {one: {} for one in _Role}
    if not fleet.update.is_given or fleet.update.backend_health == "Ignore":
        return found
    if fleet.absent or is_observe_only(fleet):
        return found
    progress = read_progress(observed)
    marked = disruption_records.records_by_name(observed)
    if not marked and all(one.state in {State.IDLE, State.DONE} for one in progress.values()):
        return found
    pools = read_pools(fleet, observed)
    successors = _successors(observed, marked, pools)
    for member in observed.owned:
        pool, record = pools.get(member.name), marked.get(member.name)
        if pool is None or member.adopted:
            continue
        own = progress.get(key_of_pool(pool.name))
        if _is_in_rollout(observed, member, pool, own):
            role = _Role.NEW
        elif _is_abandoned(observed, member, own):
            role = _Role.ABANDONED
        else:
            role = _Role.NEW if member.name in successors else _Role.OLD
        if record and record.has_no_traffic:
            role = _Role.ABANDONED_DRAINED if role is _Role.ABANDONED else _Role.DRAINED
        if ids := backend_pools_of(_template_of(observed, member, pool)):
            found[role][member.name] = ids
    return found


def _successors(
    observed: Observed, marked: Mapping[str, DisruptionRecord], pools: Mapping[str, Pool]
) -> set[str]:
    """Return the VMs that replace others.

    No tag shows that once the other VM is deleted. So outside of rollouts, all young VMs count that came after one that is
    still to be replaced. Otherwise a series of replacements could end with no VM that gets traffic.
    """
    first: dict[str, int] = {}
    for name, record in marked.items():
        if record.action is Action.REPLACE and record.reason not in _NO_SERIES and name in pools:
            serial, pool = serial_of(name) or 0, pools[name].name
            first[pool] = min(serial, first.get(pool, serial))

    def is_later(member: Member) -> bool:
        pool, created = pools.get(member.name), member.instance.created_at
        if pool is None or pool.name not in first or member.name in marked:
            return False
        is_young = created is not None and observed.observed_at - created < _YOUNG
        return is_young and (serial_of(member.name) or 0) > first[pool.name]

    return {
        one.name
        for one in observed.owned
        if one.instance.tags.get(tags.REPLACES) in marked or is_later(one)
    }


def after_read(
    fleet: Fleet,
    observed: Observed,
    memory: Memory,
    before: CompanionMemory,
    pools: Mapping[str, PoolHealth],
) -> Memory:
    """Remember the health of backend pools, when new VMs have last passed their probes, and since when they have failed them."""
    now, roles = observed.observed_at, _by_role(fleet, observed)
    working = _working(observed, _serving(observed, roles[_Role.OLD]), pools)
    down, up, failing = {}, {}, []
    for name, ids in to_prove(fleet, observed).items():
        is_unread = _is_unread(ids, pools)
        failed = _failed(name, ids, pools)
        if failed or (is_unread and name in before.down_since):
            # Time counts against a VM only while its probe is seen to fail and others pass.
            is_its_fault = name in roles[_Role.NEW] and bool(failed & working)
            down[name] = min(now, before.down_since.get(name, now)) if is_its_fault else now
            failing += [(name, Phase.RUNNING, down[name])] * is_its_fault
        elif not is_unread:
            up[name] = now
        elif name in before.up_at and timedelta() <= now - before.up_at[name] <= _STILL_UP:
            up[name] = before.up_at[name]
    unreached = _unreached(_serving(observed, roles[_Role.ABANDONED]), before, pools, working)
    # A drain hides the probe, so such a VM is judged as before, or like the others with its template. One that passes it still
    # has its connections.
    drained = {
        name
        for name, ids in roles[_Role.ABANDONED_DRAINED].items()
        if not _passes(name, ids, pools)
    }
    unreached |= drained & (before.unreached | _with_template_of(observed, unreached))
    unreached |= _unreached_on_way_back(fleet, observed, before, pools)
    unread = (key for key, one in pools.items() if one.healthy is None)
    known = replace(
        before,
        pools=pools,
        down_since=down,
        up_at=up,
        unreached=unreached,
        at_fault=frozenset(name for name, *_ in failing),
        unread_since={key: min(now, before.unread_since.get(key, now)) for key in unread},
    )
    return replace(
        memory, companions=known, not_serving_since=(*memory.not_serving_since, *failing)
    )


def _with_template_of(observed: Observed, names: frozenset[str]) -> set[str]:
    """Return the VMs that have the template of one of these. Several edits leave several abandoned templates."""
    found = {one.fingerprint for one in observed.owned if one.name in names} if names else ()
    return {one.name for one in observed.owned if one.fingerprint in found} if found else set()


def _failed(name: str, ids: list[str], pools: Mapping[str, PoolHealth]) -> set[str]:
    """Return the pools that were read and do not show a VM as healthy."""
    answers = {key: pools[key].healthy for key in map(str.lower, ids) if key in pools}
    return {key for key, healthy in answers.items() if healthy is not None and name not in healthy}


def _passes(name: str, ids: list[str], pools: Mapping[str, PoolHealth]) -> bool:
    return not (_failed(name, ids, pools) or _is_unread(ids, pools))


def _unreached(
    abandoned: Mapping[str, list[str]],
    before: CompanionMemory,
    pools: Mapping[str, PoolHealth],
    working: set[str],
) -> frozenset[str]:
    """Return the VMs that fail a probe which another template passes, or that failed one before its pool stopped answering."""
    working = {key for key in working if set(pools[key].healthy or ()) - abandoned.keys()}
    known = {*before.unreached, *before.down_since}
    return frozenset(
        name
        for name, ids in abandoned.items()
        if _failed(name, ids, pools) & working or (name in known and _is_unread(ids, pools))
    )


def _unreached_on_way_back(
    fleet: Fleet, observed: Observed, before: CompanionMemory, pools: Mapping[str, PoolHealth]
) -> set[str]:
    """Return the VMs that fail a probe which others pass. The way back deletes them first, but no more VMs than otherwise."""
    every = _serving(observed, _migrating(fleet, observed, Direction.BACK))
    undrained, known = _undrained(observed, every), {*before.unreached, *before.down_since}

    def is_hidden(name: str, ids: list[str]) -> bool:
        return _is_unread(ids, pools) if name in undrained else not _passes(name, ids, pools)

    return {
        name
        for name, ids in every.items()
        if (name in undrained and any(pools[key].healthy for key in _failed(name, ids, pools)))
        or (name in known and is_hidden(name, ids))
    }


def _is_unread(ids: list[str], pools: Mapping[str, PoolHealth]) -> bool:
    return any(pools[one.lower()].healthy is None for one in ids)


def _working(
    observed: Observed, old: Mapping[str, list[str]], pools: Mapping[str, PoolHealth]
) -> set[str]:
    """Return the pools in which a failed probe says something about a VM.

    It does not if older VMs fail it too: in an outage, or if only the leader of a cluster passes it.
    """
    inside = Counter(key for ids in old.values() for key in {one.lower() for one in ids})
    down = Counter(key for name, ids in old.items() for key in _failed(name, ids, pools))
    return {
        key
        for key, pool in pools.items()
        if (pool.healthy or len(observed.owned) == 1)
        and 100 * down[key] <= _OUTAGE_PERCENT * inside[key]
    }


def unproven(context: PlanningContext) -> list[str]:
    """Return the new VMs that do not count as available because of a backend pool."""
    memory = context.memory.companions
    if memory is None or not memory.pools:
        return []
    is_required = context.fleet.update.backend_health == "Required"

    def is_open(pool: PoolHealth | None, name: str) -> bool:
        if pool is None or pool.healthy is None:
            is_needed = is_required or pool is None or not pool.is_lasting
            return is_needed and name not in memory.up_at
        return name not in pool.healthy

    return [
        name
        for name, ids in to_prove(context.fleet, context.observed).items()
        if name in memory.down_since
        or any(is_open(memory.pools.get(one.lower()), name) for one in ids)
    ]


def failing_probe(context: PlanningContext) -> set[str]:
    """Return the new VMs that were seen to fail a probe, and have not passed it since."""
    return set(context.memory.companions.down_since) if context.memory.companions else set()


def at_fault(context: PlanningContext) -> frozenset[str]:
    """Return the new VMs that fail a probe which the older ones pass."""
    return context.memory.companions.at_fault if context.memory.companions else frozenset()


def unreached(context: PlanningContext) -> frozenset[str]:
    """Return the VMs of an abandoned template or migration that get no traffic, so that they cannot stand in for others."""
    memory = context.memory.companions
    names = memory.unreached if memory else frozenset()
    return names and names.intersection(one.name for one in context.by_phase.active)


def _is_abandoned(observed: Observed, member: Member, progress: Progress | None) -> bool:
    """Whether a VM has a template that was never proven, and that a later edit or a rollback has given up."""
    if progress is None or progress.state not in {State.ROLLING, State.ROLLED_BACK}:
        return False
    good = versions.find_version(observed.versions, progress.good)
    if good is None or (serial_of(member.name) or 0) < progress.before:
        return False
    return not tags.created_from(good.template, member.fingerprint)


def _is_in_rollout(
    observed: Observed, member: Member, pool: Pool, progress: Progress | None
) -> bool:
    if progress is None or progress.state not in {State.ROLLING, State.ROLLED_BACK}:
        return False
    is_created = (serial_of(member.name) or 0) >= progress.first
    if progress.state is State.ROLLED_BACK:
        # A rollback has no state for its end.
        return is_created and any(_has_template(pool, one) for one in observed.owned)
    return is_created or (progress.doubts_older_vms and _has_template(pool, member))


def _has_template(pool: Pool, member: Member) -> bool:
    has_size = member.instance.size.lower() in {one.name.lower() for one in pool.sizes}
    return has_size and tags.created_from(pool.template, member.fingerprint)


def _template_of(observed: Observed, member: Member, pool: Pool) -> Template:
    """Return the template of a VM, which is an earlier one during a rollback."""
    known = (pool.template, *(one.template for one in observed.versions))
    return next((one for one in known if tags.created_from(one, member.fingerprint)), pool.template)
