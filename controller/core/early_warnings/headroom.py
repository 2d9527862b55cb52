"""Whether quota, subnets and capacity reservations have room for the surge of an update, and for all coming schedules.

Each pool is checked alone, against what is free now. ``controller.core.autoscale.forecast`` checks the next day for all fleets
together. Whatever is unknown limits nothing.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.autoscale.schedules import occurrences
from controller.core.disruption import budget
from controller.core.early_warnings.findings import HEADROOM_LOW, Finding, unknown
from controller.core.model.phrases import counted, of_pool
from controller.core.model.pools import read_pools
from controller.core.model.reasons import Prevented
from controller.core.placement import subnet_choice
from controller.core.placement.offerings import QuotaBudget
from controller.core.protection.limits import is_observe_only
from providers.base import Priority
from providers.documents import mapping_in

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from controller.core.model.observed import Forecast, Observed
    from controller.spec.values import Fleet, Pool
    from providers.base import Catalog, NetworkFacts, SizeFacts
    from providers.early_warnings import CapacityReservation


@dataclass(frozen=True, slots=True)
class Need:
    """A pool will need ``total`` VMs for ``cause``, of which ``more`` do not exist yet."""

    pool: Pool
    cause: str
    total: int
    more: int


def needs(fleet: Fleet, observed: Observed, forecast: Forecast | None) -> list[Need]:
    """Return what the pools will need beyond their counts, without the schedules that ``forecast`` warns of."""
    has_surge = fleet.update.is_given and not fleet.identity
    has_schedules = any(one.autoscale and one.autoscale.schedules for one in fleet.pools)
    if fleet.absent or not (has_surge or has_schedules) or is_observe_only(fleet):
        return []
    # VMs that are being deleted still use what they will give back.
    present = Counter(_pool_names(fleet, observed).values())
    warm = Counter(one.pool or "" for one in observed.warm)
    warned = {one.message for one in forecast.shortages} if forecast else set()
    found = []
    for pool in fleet.pools:
        surge = min(budget.budget_of(fleet, pool).surge, budget.fleet_budget(fleet).surge)
        if has_surge and (surge := min(surge, pool.count)):
            total = pool.count + surge
            found.append(Need(pool, "the surge of an update", total, total - present[pool.name]))
        if pool.autoscale is None:
            continue
        coming = occurrences(pool.autoscale.schedules, observed.observed_at, timedelta(0))
        peak = max(coming, key=lambda one: one.replicas, default=None)
        if peak is None or peak.replicas <= pool.count:
            continue
        cause = f'schedule "{peak.name}"'
        if not any(one.startswith(cause) for one in warned):
            more = peak.replicas - present[pool.name] - warm[pool.name]
            found.append(Need(pool, cause, peak.replicas, more))
    return [one for one in found if one.more > 0]


def _pool_names(fleet: Fleet, observed: Observed) -> dict[str, str]:
    """Return the pool of each VM. Adopted ones have no tag for it."""
    if len(fleet.pools) == 1:
        return dict.fromkeys((one.name for one in observed.owned), fleet.pools[0].name)
    assigned = read_pools(fleet, observed)
    return {name: pool.name for name, pool in assigned.items()}


def forecast_findings(fleet: Fleet, forecast: Forecast | None, now: datetime) -> Iterator[Finding]:
    """Yield the shortages of schedules that begin within a day."""
    for one in forecast.shortages if forecast and forecast.spec_digest == fleet.spec_digest else ():
        if one.starts_at > now:
            yield Finding(HEADROOM_LOW, one.reason.value, one.message)


def reservation_group(pool: Pool) -> str:
    """Return the ARM id of the capacity reservation group of a pool; empty if it has none."""
    reservation = mapping_in(pool.template.document, "capacityReservation")
    return str(mapping_in(reservation, "capacityReservationGroup").get("id") or "")


def quota_findings(
    need: Need, catalog: Catalog | None, zones: Sequence[str], shared: QuotaBudget | None = None
) -> Iterator[Finding]:
    """Warn if no mix of the pool's sizes and priorities is within the quota. The VMs that fit are added to ``shared``."""
    pool = need.pool
    if reservation_group(pool):
        return
    if catalog is None or catalog.unread:
        yield unknown(HEADROOM_LOW, "the quota")
        return
    sizes = [one for choice in pool.sizes if (one := catalog.sizes.get(choice.name))]
    # A named size is tried even if the catalog lacks it, and its quota is unknown.
    if len(sizes) < len(pool.sizes) and not pool.has_selected_sizes:
        return
    sizes = [one for one in sizes if not one.unavailable and _is_in(one, zones)]
    if not sizes:
        return
    left, room, lacking = shared or QuotaBudget(catalog), 0, {}
    for priority in _priorities(pool):
        for size in sorted(sizes, key=lambda one: one.vcpus):
            while room < need.more and not left.lacking(size, priority):
                left.take(size, priority)
                room += 1
            if name := left.lacking(size, priority):
                lacking[name] = catalog.quotas[name]
    if room < need.more:
        limits = ", ".join(
            f"quota {name} has {max(0, one.limit - one.used)} of {one.limit} vCPUs left"
            for name, one in lacking.items()
        )
        yield from _short(need, room, Prevented.QUOTA, f"{limits}; request more")


def _is_in(size: SizeFacts, zones: Sequence[str]) -> bool:
    return not zones or not (size.zones - size.restricted_zones).isdisjoint(zones)


def _priorities(pool: Pool) -> tuple[Priority, ...]:
    spot = pool.spot
    if spot is None:
        return (Priority.REGULAR,)
    is_mixed = spot.fallback_to_regular or spot.base_regular or spot.regular_percentage_above_base
    return (Priority.SPOT, Priority.REGULAR) if is_mixed else (Priority.SPOT,)


def address_findings(need: Need, network: NetworkFacts) -> Iterator[Finding]:
    """Warn if the subnets have too few free addresses."""
    room, words = subnet_choice.room(network, need.pool, need.more)
    if room < need.more:
        yield from _short(need, room, Prevented.SUBNET_FULL, words)


def reservation_findings(
    need: Need, fleet: Fleet, observed: Observed, reserved: Sequence[CapacityReservation]
) -> Iterator[Finding]:
    """Warn if the reservations for the pool's sizes and zones, without what others use, are too small."""
    sizes = {one.name.lower() for one in need.pool.sizes}
    zones = fleet.placement.zones or (None,)
    pools = _pool_names(fleet, observed) | {one.name: one.pool or "" for one in observed.warm}
    own = {fleet.ref.instance_id(name).lower() for name in pools if pools[name] == need.pool.name}
    covered = sum(
        max(0, one.capacity - len(one.instances - own))
        for one in reserved
        if one.size.lower() in sizes and one.zone in zones
    )
    if covered < need.total:
        group = reservation_group(need.pool).rpartition("/")[2]
        words = (
            f"{need.cause} needs {counted(need.total, 'VM')}, but capacity reservation group {group} "
            f"has room for {covered}; Azure guarantees no capacity for the others"
        )
        yield Finding(HEADROOM_LOW, "ReservationTooSmall", of_pool(need.pool.name, words))


def _short(need: Need, room: int, reason: Prevented, limit: str) -> Iterator[Finding]:
    possible = need.total - need.more + room
    if possible < need.pool.count:
        # The blocked creations say so.
        return
    words = f"{need.cause} needs {counted(need.total, 'VM')}, but there is room for only {possible}: {limit}"
    yield Finding(HEADROOM_LOW, reason.value, of_pool(need.pool.name, words))
