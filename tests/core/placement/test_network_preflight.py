"""Network problems that would make creations fail are reported in the plan before any VM is created."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controller.core.model.observed import Memory
from controller.core.model.reasons import Prevented
from controller.core.model.steps import EnsureSet, Plan
from controller.core.placement import network_preflight
from controller.core.plan import plan
from controller.spec.values import Fleet, Pool
from providers.base import (
    BalancerFacts,
    Document,
    NetworkFacts,
    NetworkQuestion,
    SubnetFacts,
)
from tests.harness.builders import (
    NOW,
    REF,
    TEMPLATE,
    a_catalog,
    a_fleet,
    a_pool,
    members_in,
    observed,
)

NETWORK = f"{REF.resource_group_id}/providers/Microsoft.Network"
SUBNET = f"{NETWORK}/virtualNetworks/net/subnets/Web"
BALANCER = f"{NETWORK}/loadBalancers/lb"
POOL = f"{BALANCER}/backendAddressPools/web"

WAY_OUT = SubnetFacts(nat_gateway=True)
OTHER_SUBNET = f"{SUBNET.rpartition('/')[0]}/Db"
NO_WAY = SubnetFacts(nat_gateway=False)
GOOD = BalancerFacts(standard=True, outbound=True, pools=frozenset({POOL.lower()}))
ONE_WAY = replace(GOOD, outbound=False)


def a_document(*, pools: tuple[str, ...] = (), public: bool = False, cards: int = 1) -> Document:
    """A template with this many NICs in the subnet, in these backend pools."""
    properties: dict[str, Any] = {
        "subnet": {"id": SUBNET},
        "loadBalancerBackendAddressPools": [{"id": pool} for pool in pools],
    }
    if public:
        properties["publicIPAddressConfiguration"] = {"name": "ip"}
    six: dict[str, Any] = {
        "name": "ipv6",
        "properties": {**properties, "privateIPAddressVersion": "IPv6"},
    }
    card: dict[str, Any] = {
        "properties": {"ipConfigurations": [{"name": "ipv4", "properties": properties}, six]}
    }
    return {"networkProfile": {"networkInterfaceConfigurations": [card] * cards}}


def networked_fleet(replicas: int = 6, **over: Any) -> Fleet:
    """A fleet whose VMs are in the subnet."""
    return a_fleet(pools=(networked_pool(replicas, **over),))


def networked_pool(replicas: int = 6, name: str = "", **over: Any) -> Pool:
    """A pool whose VMs are in the subnet."""
    template = replace(TEMPLATE, document=a_document(**over))
    return a_pool(replicas, name=name, template=template)


def planned(
    fleet: Fleet, facts: NetworkFacts | None, there: int = 0, *, exists: bool = True
) -> Plan:
    """The plan for a fleet with ``there`` VMs in this network."""
    catalog = replace(a_catalog(), network=facts)
    seen = observed(members_in({"1": there}), catalog=catalog)
    return plan(fleet, replace(seen, exists=exists), Memory(), NOW)


def network_with(
    subnet: SubnetFacts | None, balancer: BalancerFacts | None = None, *missing: str
) -> NetworkFacts:
    """The network data that was read."""
    return NetworkFacts(
        subnets={SUBNET.lower(): subnet} if subnet else {},
        balancers={BALANCER.lower(): balancer} if balancer else {},
        missing=frozenset(one.lower() for one in missing),
    )


def reasons(made: Plan) -> set[Prevented]:
    return {one.reason for one in made.blocked}


def test_missing_outbound_access_stops_creations() -> None:
    """Without outbound internet access no VM or scale set is created, and Azure's error is shown."""
    made = planned(networked_fleet(), network_with(NO_WAY), exists=False)
    assert (made.steps, len(made.blocked)) == ((), 6)
    assert reasons(made) == {Prevented.NO_OUTBOUND}
    words = made.blocked[0].detail
    assert "No outbound connectivity configured for virtual machine." in words
    for way in ("NAT gateway", "outbound rule", "public IP", "route table"):
        assert way in words


@pytest.mark.parametrize(
    ("over", "facts"),
    [
        ({}, network_with(WAY_OUT)),
        ({}, network_with(replace(NO_WAY, route_table=True))),
        ({"pools": (POOL,)}, network_with(NO_WAY, GOOD)),
        ({"public": True}, network_with(NO_WAY)),
        ({"pools": (POOL,)}, network_with(WAY_OUT, ONE_WAY)),
    ],
)
def test_each_outbound_method_is_enough(over: dict[str, Any], facts: NetworkFacts) -> None:
    """A NAT gateway, a route table, an outbound rule or a public IP address is enough."""
    made = planned(networked_fleet(**over), facts)
    assert (len(made.creates), made.blocked) == (6, ())


def test_load_balancer_without_outbound_rule() -> None:
    """A load balancer without an outbound rule gives no outbound access."""
    made = planned(networked_fleet(pools=(POOL,)), network_with(NO_WAY, ONE_WAY))
    assert reasons(made) == {Prevented.NO_OUTBOUND}


@pytest.mark.parametrize(
    ("facts", "reason", "words"),
    [
        (network_with(None, GOOD, SUBNET), Prevented.NETWORK_MISSING, f"{SUBNET} does not exist"),
        (network_with(WAY_OUT, None, BALANCER), Prevented.NETWORK_MISSING, f"{BALANCER} does not"),
        (
            network_with(WAY_OUT, replace(GOOD, pools=frozenset())),
            Prevented.NETWORK_MISSING,
            "has no backend pool web",
        ),
        (
            network_with(WAY_OUT, replace(GOOD, standard=False)),
            Prevented.BASIC_LOAD_BALANCER,
            "lb is Basic, but Flexible scale sets need a Standard one; upgrade it, or use another one",
        ),
    ],
)
def test_wrong_network_resources_are_named(
    facts: NetworkFacts, reason: Prevented, words: str
) -> None:
    """A missing subnet, load balancer or backend pool, and a Basic load balancer, are named."""
    made = planned(networked_fleet(pools=(POOL,)), facts)
    assert (made.creates, reasons(made)) == ((), {reason})
    assert words in made.blocked[0].detail


def test_unreadable_network_stops_nothing() -> None:
    """Parts of the network that could not be read are reported in notes, and all VMs are created."""
    made = planned(networked_fleet(pools=(POOL,)), NetworkFacts())
    assert (len(made.creates), made.blocked) == (6, ())
    unread = [note for note in made.notes if "outbound internet access was not checked" in note]
    assert [note.partition(" could")[0] for note in unread] == ["subnet Web", "load balancer lb"]
    assert (
        planned(networked_fleet(), None).notes
        == planned(networked_fleet(), network_with(WAY_OUT)).notes
    )
    read = planned(networked_fleet(pools=(POOL,)), network_with(WAY_OUT, GOOD))
    assert not any("could not be read" in note for note in read.notes)


def test_unreadable_load_balancer_may_be_enough() -> None:
    """If one load balancer could not be read, missing outbound access is not certain."""
    assert len(planned(networked_fleet(pools=(POOL,)), network_with(NO_WAY)).creates) == 6


@pytest.mark.parametrize(("cards", "free", "fits"), [(1, 4, 4), (2, 5, 2), (1, 0, 0), (1, 99, 6)])
def test_subnet_limits_creations(cards: int, free: int, fits: int) -> None:
    """As many VMs are created as the subnet has addresses for, one per NIC; the others are reported."""
    made = planned(
        networked_fleet(cards=cards), network_with(replace(WAY_OUT, free_addresses=free))
    )
    assert len(made.creates) == fits
    full = [one for one in made.blocked if one.reason is Prevented.SUBNET_FULL]
    assert len(full) == len(made.blocked) == 6 - fits
    assert all(f"has {free} free addresses" in one.detail for one in full)


def test_pools_share_the_addresses() -> None:
    """Pools in one subnet share its free addresses."""
    fleet = a_fleet(pools=(networked_pool(3, "a"), networked_pool(1, "b"), networked_pool(3, "c")))
    made = planned(fleet, network_with(replace(WAY_OUT, free_addresses=5)))
    assert [create.pool for create in made.creates] == ["a", "a", "a", "b", "c"]


def fleet_in_two_subnets(replicas: int = 6) -> Fleet:
    """A fleet whose VMs have an address in each of two subnets, and IPv6 addresses in the first."""
    rows: list[dict[str, Any]] = [
        {"subnet": {"id": SUBNET}},
        {"subnet": {"id": OTHER_SUBNET}},
        {"subnet": {"id": SUBNET}, "privateIPAddressVersion": "IPv6"},
        {"subnet": {"id": SUBNET}, "privateIPAddressVersion": "IPv6"},
    ]
    card: dict[str, Any] = {
        "properties": {"ipConfigurations": [{"properties": one} for one in rows]}
    }
    document: Document = {"networkProfile": {"networkInterfaceConfigurations": [card]}}
    return a_fleet(pools=(a_pool(replicas, template=replace(TEMPLATE, document=document)),))


@pytest.mark.parametrize(
    ("free", "fits", "words"),
    [
        ((4, 2), 2, "subnet Db has 2 free addresses"),
        ((2, 4), 2, "subnet Web has 2 free addresses"),
        ((3, 3), 3, "subnet Web has 3 free addresses"),
        ((None, 2), 2, "subnet Db has 2 free addresses"),
    ],
)
def test_fullest_subnet_decides(free: tuple[int | None, int], fits: int, words: str) -> None:
    """The subnet with the fewest free addresses is the limit. IPv6 addresses do not count."""
    web, other = (replace(WAY_OUT, free_addresses=number) for number in free)
    facts = NetworkFacts(subnets={SUBNET.lower(): web, OTHER_SUBNET.lower(): other})
    made = planned(fleet_in_two_subnets(), facts)
    assert (len(made.creates), {one.detail for one in made.blocked}) == (fits, {words})


def test_all_subnets_are_named() -> None:
    """If VMs are in several subnets without outbound access, all are named."""
    facts = NetworkFacts(subnets={SUBNET.lower(): NO_WAY, OTHER_SUBNET.lower(): NO_WAY})
    words = planned(fleet_in_two_subnets(), facts).blocked[0].detail
    assert words.startswith("VMs in subnet Web, Db would have no outbound internet access")


def test_network_is_read_if_vms_are_missing() -> None:
    """The network is read only if a pool needs more VMs."""
    fleet = networked_fleet(pools=(POOL,))
    short, full = observed(members_in({"1": 5})), observed(members_in({"1": 6}))
    assert network_preflight.question(fleet, short, NOW) == NetworkQuestion((SUBNET,), (POOL,))
    assert network_preflight.question(fleet, full, NOW) is None
    assert network_preflight.question(replace(fleet, suspended=True), short, NOW) is None
    assert network_preflight.question(a_fleet(), short, NOW) is None


def test_subnet_is_read_without_load_balancer() -> None:
    """A fleet without a load balancer has its subnet read and named."""
    short = observed(members_in({"1": 5}))
    assert network_preflight.question(networked_fleet(), short, NOW) == NetworkQuestion(
        (SUBNET,), ()
    )
    made = planned(networked_fleet(), network_with(NO_WAY))
    assert made.blocked[0].detail.startswith(
        "VMs in subnet Web would have no outbound internet access"
    )


def test_network_problems_allow_scale_in() -> None:
    """Network problems stop no deletion."""
    made = planned(networked_fleet(4), network_with(NO_WAY), there=6)
    assert (len(made.victims), made.blocked) == (2, ())


def test_scale_set_is_created_for_one_pool() -> None:
    """The scale set is created as soon as one of its pools can have VMs."""
    fleet = a_fleet(pools=(networked_pool(2, "a"), networked_pool(2, "b", public=True)))
    made = planned(fleet, network_with(NO_WAY), exists=False)
    assert isinstance(made.steps[0], EnsureSet)
    assert [create.pool for create in made.creates] == ["b", "b"]
