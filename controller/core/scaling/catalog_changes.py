"""What quotas and subnets have left after VMs were created and deleted."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.placement import nat_ports, network_preflight
from controller.core.placement.offerings import QuotaBudget
from providers.documents import mapping_in

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.model.observed import Member
    from controller.spec.values import Pool
    from providers.base import Catalog

    type Members = Sequence[tuple[Member, Pool]]
    """VMs with their pools."""


def catalog_after(catalog: Catalog, *, deleted: Members, created: Members = ()) -> Catalog:
    """Return the catalog with the quotas and free addresses after these VMs are deleted and created."""
    return _with_addresses(_with_quotas(catalog, deleted, created), deleted, created)


def _with_quotas(catalog: Catalog, deleted: Members, created: Members) -> Catalog:
    freed, taken = _quota(catalog, deleted), _quota(catalog, created)
    quotas = {
        name: replace(quota, used=quota.used - freed[name] + taken[name])
        if name in freed or name in taken
        else quota
        for name, quota in catalog.quotas.items()
    }
    return replace(catalog, quotas=quotas)


def _quota(catalog: Catalog, members: Members) -> Counter[str]:
    used = QuotaBudget(catalog)
    for member, pool in members:
        # The reservation itself counts against the quota, with and without VMs.
        if not mapping_in(pool.template.document, "capacityReservation"):
            used.take(catalog.sizes.get(member.instance.size), member.instance.priority)
    return used.taken


def _with_addresses(catalog: Catalog, deleted: Members, created: Members) -> Catalog:
    if catalog.network is None:
        return catalog
    freed, taken = _addresses(deleted), _addresses(created)
    subnets = {
        name: subnet
        if subnet.free_addresses is None
        else replace(subnet, free_addresses=subnet.free_addresses + freed[name] - taken[name])
        for name, subnet in catalog.network.subnets.items()
    }
    taken.subtract(freed)
    network = nat_ports.after_changes(catalog.network, taken)
    return replace(catalog, network=replace(network, subnets=subnets))


def _addresses(members: Members) -> Counter[str]:
    used: Counter[str] = Counter()
    pools = {id(pool): pool for _, pool in members}
    needs = {key: network_preflight.needs_of(pool).counted for key, pool in pools.items()}
    for key, vms in Counter([id(pool) for _, pool in members]).items():
        used.update({part: each * vms for part, each in needs[key].items()})
    return used
