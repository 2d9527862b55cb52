"""Health probes of load balancers and gateways, and inbound NAT rules. A VM is in the pools that its NICs name."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from providers.base import Health
from providers.catalog import NatRule
from providers.companions import parent_of
from providers.documents import mapping_in, mappings_in
from providers.errors import Rejected
from providers.simulated.world import backend_pools, health
from providers.simulated.world.capacity import zone_is_down
from providers.simulated.world.companions import NatRange
from providers.simulated.world.documents import references
from providers.simulated.world.lifecycle import Phase

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.simulated.world.records import InstanceRecord
    from providers.simulated.world.world import World


def members(world: World, pool: str) -> list[InstanceRecord]:
    """The VMs in a backend pool, including those that are being created or deleted."""
    return [
        one
        for one in world.vms
        if pool.lower() in _named(one.document)
        or pool.lower() in backend_pools.pools_of(world, one)
    ]


def is_up(world: World, record: InstanceRecord, pool: str) -> bool:
    """Whether the probe of a pool reaches a VM in it."""
    now, scenario = world.clock.elapsed, world.scenario
    is_unreached = any(
        one.instance in {None, record.name}
        and one.image in {None, record.image_version}
        and one.since <= now < one.until
        for one in scenario.failed_probes
    )
    return (
        not (
            is_unreached
            or pool.lower() in record.down_in
            or zone_is_down(scenario, record.zone, now)
        )
        and record.life.phase in {Phase.RUNNING, Phase.DEGRADED}
        and health.of(record, scenario, now) is Health.HEALTHY
    )


def nat_ranges(world: World, balancer: str) -> list[NatRange]:
    """The rules of a load balancer for whole pools: those of the scenario, and those that were created over ARM."""
    found = [
        one for one in world.scenario.nat_rules if parent_of(one.pool).lower() == balancer.lower()
    ]
    for name, rule in _stored_rules(world, balancer).items():
        pool = mapping_in(rule, "backendAddressPool").get("id")
        first, last = rule.get("frontendPortRangeStart"), rule.get("frontendPortRangeEnd")
        if pool and isinstance(first, int) and isinstance(last, int):
            found.append(NatRange(name, str(pool), first, last, address=""))
    return found


def nat_rules(world: World, balancer: str) -> tuple[NatRule, ...]:
    """All rules of a load balancer as the provider interface shows them."""
    ranges = {
        one.name: NatRule(one.name, one.pool.lower(), _size(one), len(members(world, one.pool)))
        for one in nat_ranges(world, balancer)
    }
    return tuple(
        ({name: NatRule(name) for name in _stored_rules(world, balancer)} | ranges).values()
    )


def ports(world: World, rule: NatRange) -> Mapping[str, int]:
    """The port of each VM, by its key. A VM keeps the lowest one that was free when it was first shown."""
    key = f"{parent_of(rule.pool)}/natPorts/{rule.name}".lower()
    known: Mapping[str, Any] = mapping_in(world.documents.get(key, {}), "ports")
    present, every = members(world, rule.pool), range(rule.first_port, rule.last_port + 1)
    found = {one.key: known[one.key] for one in present if known.get(one.key, 0) in every}
    taken = set(found.values())
    waiting = [one.key for one in present if one.key not in found]
    found.update(zip(waiting, (port for port in every if port not in taken), strict=False))
    if found != known:
        world.documents[key] = {"ports": found}
        world.changes += 1
    return found


def check_ports(world: World, document: Mapping[str, object]) -> None:
    """Raise ``Rejected`` if a NAT rule has no port for a new VM. Azure documents the refusal, but not its code."""
    if not (world.scenario.nat_rules or world.documents):
        return
    for pool in sorted(one for one in _named(document) if "/backendaddresspools/" in one):
        for rule in nat_ranges(world, parent_of(pool)):
            if rule.pool.lower() == pool and len(members(world, pool)) >= _size(rule):
                raise Rejected(
                    "InboundNatRuleHasNoFreePort",
                    f"The frontend port range of inbound NAT rule {rule.name} is too small for its backend pool.",
                )


def _size(rule: NatRange) -> int:
    return max(0, rule.last_port - rule.first_port + 1)


def _named(document: Mapping[str, object]) -> set[str]:
    return {one.lower() for one in references(mapping_in(document, "networkProfile"))}


def _stored_rules(world: World, balancer: str) -> dict[str, Mapping[str, Any]]:
    document = mapping_in(world.documents.get(balancer.lower(), {}), "document")
    rules = mappings_in(mapping_in(document, "properties"), "inboundNatRules")
    return {str(one.get("name")): mapping_in(one, "properties") for one in rules}
