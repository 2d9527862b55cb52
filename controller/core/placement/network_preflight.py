"""Finds problems of the network that would make creations fail, before any VM is created.

Azure gives VMs of a Flexible scale set no outbound internet access by default, accepts only Standard load
balancers, and reports a full subnet late. A part of the network that could not be read prevents nothing.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import with_counts
from controller.core.context.planning_context import count_active
from controller.core.model.reasons import Blocked, Prevented
from controller.core.placement import nat_ports
from controller.core.protection.limits import is_observe_only
from controller.core.stateful.nat_rules import missing_rules
from providers.base import NetworkQuestion, balancer_of
from providers.catalog import group_of
from providers.documents import mapping_in, mappings_in

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Observed
    from controller.spec.values import Fleet, Pool, Template
    from providers.base import NetworkFacts

_OUTBOUND_HELP = (
    "Azure's error is OutboundConnectivityNotEnabledOnVM: No outbound connectivity configured for virtual machine. "
    "Add a NAT gateway or a route table with an outbound route to the subnet, put the VMs behind a Standard load "
    "balancer with an outbound rule, or give each VM a public IP address"
)


@dataclass(frozen=True, slots=True)
class NetworkNeeds:
    """What each VM of a pool needs from the network.

    ``subnets`` has the number of IPv4 addresses by subnet id, ``backend_pools`` the ids of load balancer backend
    pools. ``has_public_ip``: the VM has a public IP address of its own.
    """

    subnets: Mapping[str, int]
    backend_pools: tuple[str, ...]
    has_public_ip: bool

    @property
    def counted(self) -> dict[str, int]:
        """The addresses that a VM has in each subnet and backend pool, by id in lower case."""
        every = {**self.subnets, **dict.fromkeys(self.backend_pools, 1)}
        return {name.lower(): count for name, count in every.items()}


def question(fleet: Fleet, observed: Observed, now: datetime) -> NetworkQuestion | None:
    """The parts of the network to read before planning; None if no VM will be created, and no slot has NAT rules."""
    if is_observe_only(fleet) or fleet.absent:
        return None
    fleet = with_counts(fleet, observed)
    active = count_active(fleet, observed, now)
    may_replace = nat_ports.may_surge(fleet, observed)
    growing = [
        pool
        for pool in fleet.pools
        if may_replace
        or active[pool.name] < pool.count
        or _fills_spare_subnets(pool)
        or pool.nat_rules
    ]
    asked = question_of(growing)
    return asked if asked.subnets or asked.pools else None


def question_of(pools: Sequence[Pool]) -> NetworkQuestion:
    """The parts of the network that new VMs of these pools need."""
    needs = [needs_of(pool) for pool in pools]
    subnets = dict.fromkeys(subnet for one in needs for subnet in one.subnets)
    subnets |= dict.fromkeys(subnet for pool in pools for subnet in pool.subnets)
    backend_pools = dict.fromkeys(pool for one in needs for pool in one.backend_pools)
    return NetworkQuestion(tuple(subnets), tuple(backend_pools))


def _fills_spare_subnets(pool: Pool) -> bool:
    """Whether a pool may have to choose the subnet of a VM for its warm pool."""
    return bool(pool.subnets[1:] and pool.autoscale and pool.autoscale.warm_members)


def usable_spares(pool: Pool, facts: NetworkFacts) -> list[str]:
    """The subnets after the first one in which VMs would work. An earlier template with another first subnet has none."""
    if not pool.subnets[1:]:
        return []
    needs = needs_of(pool)
    if next(iter(needs.subnets), "").lower() != pool.subnets[0].lower():
        return []
    return [one for one in pool.subnets[1:] if not _fault_of_spare(one, needs, facts)]


def _fault_of_spare(subnet: str, needs: NetworkNeeds, facts: NetworkFacts) -> str:
    if subnet.lower() in facts.missing:
        return "does not exist"
    is_closed = _has_no_outbound_access(replace(needs, subnets={subnet: 1}), facts)
    return "has no outbound internet access" if is_closed else ""


def needs_of(pool: Pool) -> NetworkNeeds:
    """The network needs in the template of a pool."""
    return _needs(pool.template)


def backend_pools_in(template: Template) -> tuple[str, ...]:
    """The ids of the load balancer backend pools in a template."""
    return _needs(template).backend_pools


def _needs(template: Template) -> NetworkNeeds:
    profile = mapping_in(template.document, "networkProfile")
    configurations = [
        mapping_in(entry, "properties")
        for nic in mappings_in(profile, "networkInterfaceConfigurations")
        for entry in mappings_in(mapping_in(nic, "properties"), "ipConfigurations")
    ]
    addresses: Counter[str] = Counter()
    for one in configurations:
        subnet = mapping_in(one, "subnet").get("id")
        if isinstance(subnet, str):
            # IPv6 addresses come from a range of their own, which never runs out.
            addresses[subnet] += one.get("privateIPAddressVersion") != "IPv6"
    pools = [
        str(entry.get("id"))
        for one in configurations
        for entry in mappings_in(one, "loadBalancerBackendAddressPools")
    ]
    has_public_ip = any(mapping_in(one, "publicIPAddressConfiguration") for one in configurations)
    return NetworkNeeds(addresses, tuple(dict.fromkeys(pools)), has_public_ip)


def creation_blocker(context: PlanningContext, pool: Pool) -> Blocked | None:
    """Why the network allows no new VM in a pool; None if it may."""
    facts = context.observed.catalog.network if context.observed.catalog else None
    return None if facts is None else fault_of(pool, facts)


def fault_of(pool: Pool, facts: NetworkFacts) -> Blocked | None:
    """Why this network allows no VM of a pool; None if it may."""
    needs = needs_of(pool)
    found = next((one for one in (*_missing(needs, facts), *_basic(needs, facts))), None)
    if found is None and _has_no_outbound_access(needs, facts):
        where = ", ".join(_name(subnet) for subnet in needs.subnets)
        words = f"VMs in subnet {where} would have no outbound internet access. {_OUTBOUND_HELP}"
        return Blocked(Prevented.NO_OUTBOUND, words)
    return found


def blocks_all_pools(context: PlanningContext) -> bool:
    """Whether the network allows no new VM in any pool."""
    wanted = [pool for pool in context.fleet.pools if pool.count]
    return bool(wanted) and all(creation_blocker(context, pool) for pool in wanted)


def address_room(
    facts: NetworkFacts | None, pool: Pool, taken: Mapping[str, int]
) -> tuple[int | None, str]:
    """How many more VMs of a pool get IP addresses (None: no limit is known), and which subnet limits them.

    ``taken`` has the addresses that this plan has already assigned, by subnet id in lower case. ``subnet_choice`` does the
    same for fleets with lists of subnets.
    """
    least: int | None = None
    words = ""
    for subnet, each in needs_of(pool).subnets.items():
        found = facts.subnets.get(subnet.lower()) if facts else None
        if not each or found is None or found.free_addresses is None:
            continue
        left = max(0, found.free_addresses - taken.get(subnet.lower(), 0)) // each
        if least is None or left < least:
            least = left
            words = f"subnet {_name(subnet)} has {found.free_addresses} free addresses"
    return least, words


def notes(context: PlanningContext) -> Iterator[str]:
    """Notes about parts of the network that could not be read."""
    facts = context.observed.catalog.network if context.observed.catalog else None
    asked = question(context.fleet, context.observed, context.now) if facts else None
    if facts is None or asked is None:
        return
    fleet = context.fleet
    if not any(pool.nat_rules for pool in fleet.pools):
        yield from nat_ports.notes(facts)
    for pool in fleet.pools:
        faults = (*unusable_spares(pool, facts), *missing_rules(fleet, pool, facts))
        yield from (f"warning: {words}" for words in faults)
    for one in unread_parts(asked, facts):
        yield f"{one} could not be read, so outbound internet access was not checked"


def unusable_spares(pool: Pool, facts: NetworkFacts) -> Iterator[str]:
    """Say which of the subnets after the first one get no VMs, and why."""
    for spare in pool.subnets[1:]:
        if fault := _fault_of_spare(spare, needs_of(pool), facts):
            yield f"subnet {_name(spare)} {fault}, so it gets no VMs"


def unread_parts(asked: NetworkQuestion, facts: NetworkFacts) -> list[str]:
    """Name the subnets and load balancers that could not be read."""
    parts = (("subnet", asked.subnets), ("load balancer", _balancers(asked.pools)))
    return [
        f"{kind} {_name(one)}" for kind, ids in parts for one in ids if not _is_known(one, facts)
    ]


def _missing(needs: NetworkNeeds, facts: NetworkFacts) -> Iterator[Blocked]:
    for one in (*needs.subnets, *_balancers(needs.backend_pools)):
        if group_of(one).lower() in facts.missing:
            words = (
                f"resource group {_name(group_of(one))} does not exist, and so neither does {one}; "
                "create the group and the network, or correct the template"
            )
            yield Blocked(Prevented.NETWORK_MISSING, words)
        elif one.lower() in facts.missing:
            words = f"{one} does not exist; create it, or use another one in the template"
            yield Blocked(Prevented.NETWORK_MISSING, words)
    for pool in needs.backend_pools:
        balancer = facts.balancers.get(balancer_of(pool).lower())
        if balancer is not None and pool.lower() not in balancer.pools:
            words = f"load balancer {_name(balancer_of(pool))} has no backend pool {_name(pool)}"
            yield Blocked(Prevented.NETWORK_MISSING, words)


def _basic(needs: NetworkNeeds, facts: NetworkFacts) -> Iterator[Blocked]:
    for one in _balancers(needs.backend_pools):
        balancer = facts.balancers.get(one.lower())
        if balancer is not None and not balancer.standard:
            words = (
                f"load balancer {_name(one)} is Basic, but Flexible scale sets need a Standard one; "
                "upgrade it, or use another one"
            )
            yield Blocked(Prevented.BASIC_LOAD_BALANCER, words)


def _has_no_outbound_access(needs: NetworkNeeds, facts: NetworkFacts) -> bool:
    """Whether it is certain that VMs cannot reach the internet. False if a part of the network is unknown."""
    if needs.has_public_ip or not needs.subnets:
        return False
    subnets = [facts.subnets.get(one.lower()) for one in needs.subnets]
    balancers = [facts.balancers.get(one.lower()) for one in _balancers(needs.backend_pools)]
    if None in subnets or None in balancers:
        return False
    by_subnet = any(one.nat_gateway or one.route_table for one in subnets if one)
    return not by_subnet and not any(one.outbound for one in balancers if one)


def _is_known(resource: str, facts: NetworkFacts) -> bool:
    key = resource.lower()
    return key in facts.subnets or key in facts.balancers or key in facts.missing


def _balancers(pools: Sequence[str]) -> tuple[str, ...]:
    """Ids of the load balancers of some backend pools, each once."""
    return tuple({balancer_of(pool).lower(): balancer_of(pool) for pool in pools}.values())


def _name(resource: str) -> str:
    return resource.rpartition("/")[2]
