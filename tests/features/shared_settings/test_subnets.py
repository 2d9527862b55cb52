"""`template.network.subnets`: new VMs get the first subnet with free addresses."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.model.reasons import Prevented
from controller.engine.observe.lookups import Lookups
from providers.catalog import SubnetFacts
from providers.simulated.provider import SimulatedProvider
from tests.features.shared_settings.examples import compiled, example
from tests.harness.running_fleet import NEW, SIZES, RunningFleet, quick, template, vm

if TYPE_CHECKING:
    from providers.base import Catalog

pytestmark = pytest.mark.slow

NETWORK = example("subnets:")["template"]["network"]
A, B = NETWORK["subnets"]


def subnet_of(record: Any) -> str:
    nic = record.document["networkProfile"]["networkInterfaceConfigurations"][0]
    return nic["properties"]["ipConfigurations"][0]["properties"]["subnet"]["id"]


def fleet(room: dict[str, int | None], **spec: Any) -> RunningFleet:
    """Two VMs in the subnet ``A``, in a region whose subnets have room for this many. Other subnets do not exist."""

    class SmallSubnets(SimulatedProvider):
        async def catalog(self, *arguments: Any) -> Catalog:
            found = await super().catalog(*arguments)
            if found.network is None:
                return found
            used = [subnet_of(one) for one in web.vms.values()] if web else []
            subnets = {
                one.lower(): SubnetFacts(
                    nat_gateway=True, free_addresses=size and size - used.count(one)
                )
                for one, size in room.items()
                if one.lower() in found.network.subnets
            }
            missing = frozenset(found.network.subnets.keys() - subnets.keys())
            return replace(found, network=replace(found.network, subnets=subnets, missing=missing))

    web = None
    single = template(network={"subnet": A, "outbound": "natGateway"})
    web = RunningFleet(connect=SmallSubnets, replicas=2, template=single, **spec)
    web.edit(template=template(network=NETWORK))
    return web


def places(web: RunningFleet) -> list[str]:
    return [subnet_of(one) for _, one in sorted(web.vms.items())]


def test_example() -> None:
    """A second subnet replaces no VM, takes those that the first has no room for, and these have no drift."""
    web = fleet({A: 3, B: 2}, update=quick())
    web.run(2)
    assert web.requests == []
    web.edit(replicas=6)
    web.run(6)
    assert places(web) == [A, A, A, B, B]
    assert [one.reason for one in web.plan.blocked] == [Prevented.SUBNET_FULL]
    assert (web.plan.drift, web.sent("delete")) == ((), [])


def test_rollout() -> None:
    """The first substitute of a rollout gets the second subnet, and the next one the address that has become free."""
    web = fleet({A: 2, B: 5}, update=quick())
    web.edit(template=template(NEW, network=NETWORK))
    web.converge()
    assert (sorted(web.vms), places(web)) == ([vm(3), vm(4)], [B, A])


C = A.replace("/subnets/web", "/subnets/third")


def with_pools(room: dict[str, int | None], **subnets: list[str]) -> RunningFleet:
    """The two VMs are in the pool ``old``, and each other pool wants one."""
    web = fleet(room)

    def pool(name: str, replicas: int, listed: list[str]) -> dict[str, Any]:
        network = {"subnets": listed} if listed[1:] else {"subnet": listed[0]}
        own = template(network={**network, "outbound": "natGateway"}, adminUsername=name)
        own = template(network=NETWORK) if name == "old" else own
        return {"name": name, "replicas": replicas, "sizes": SIZES, "template": own}

    pools = [pool("old", 2, [A, B]), *(pool(name, 1, one) for name, one in subnets.items())]
    web.edit(pools=pools, replicas=None, sizes=None, template=None)
    return web


@pytest.mark.parametrize(
    ("room", "subnets", "expected"),
    [
        ({A: 3, B: 1}, {"pa": [A, B], "pb": [A]}, [B, A]),
        ({A: 3, B: 1}, {"pa": [A], "pb": [A, B]}, [A, B]),
        ({A: 2, B: 1}, {"pa": [A, B], "pb": [B]}, [B]),
        ({A: 3, B: 1, C: 1}, {"pa": [A, B], "pb": [B, C], "pc": [A]}, [B, C, A]),
        ({A: 3, B: 1, C: 1}, {"pa": [A, B, C], "pb": [A, B], "pc": [B, A]}, [C, B, A]),
    ],
)
def test_pools_share_subnets(
    room: dict[str, int | None], subnets: dict[str, list[str]], expected: list[str]
) -> None:
    """A VM that has a choice leaves the last address to one that has none, and no address is planned twice."""
    web = with_pools(room, **subnets)
    creates = sorted(web.preview().plan.creates, key=lambda one: one.pool)
    assert [one.subnet or subnets[one.pool][0] for one in creates] == expected


def test_address_of_a_waiting_pool() -> None:
    """The last address is also left to a pool that waits for quota."""
    web = with_pools({A: 3, B: 1}, pa=[A, B], pb=[A])
    web.scenario(quotas={"standardDSv5Family": 6})
    assert [(one.pool, one.subnet) for one in web.preview().plan.creates] == [("pa", B)]


def test_missing_subnet() -> None:
    """A later subnet that does not exist gets no VM, and the plan says so."""
    web = fleet({A: 3})
    web.edit(replicas=4)
    web.run(2)
    assert places(web) == [A, A, A]
    assert "warning: subnet spare does not exist, so it gets no VMs" in web.plan.notes


@pytest.mark.parametrize(("room", "third"), [({A: None, B: 5}, A), ({A: 2, B: None}, B)])
def test_unknown_addresses(room: dict[str, int | None], third: str) -> None:
    """A subnet whose free addresses cannot be read is not full."""
    web = fleet(room)
    web.edit(replicas=3)
    web.converge()
    assert places(web) == [A, A, third]


@pytest.mark.parametrize(
    ("network", "more", "words"),
    [
        ({}, {}, "missing required field `subnet`"),
        ({"subnet": A, "subnets": [A, B]}, {}, "cannot be combined with `subnet`"),
        ({"subnets": [A, A]}, {}, "duplicate entry"),
        ({"subnets": [A, B.replace("/shop/", "/other/")]}, {}, "another virtual network"),
        ({"subnets": [A, B]}, {"identity": {"keep": ["address"]}}, "`address` in `identity.keep`"),
    ],
)
def test_invalid(network: dict[str, Any], more: dict[str, Any], words: str) -> None:
    """Lists that cannot work are errors."""
    (error,) = compiled(template=template(network=network), **more).errors
    assert words in error.message


@pytest.mark.parametrize(("spare", "is_warned"), [(2, False), (None, False), (1, True)])
def test_headroom(spare: int | None, *, is_warned: bool) -> None:
    """The early warning counts the addresses of all subnets."""
    web = fleet({A: 2, B: spare}, update={"maxSurge": 2})
    web.services = replace(web.services, lookups=Lookups())
    words = (
        "warning: the surge of an update needs 4 VMs, but there is room for only 3: "
        "subnet web has 0 free addresses, and the other subnets of the list have 1"
    )
    assert list(web.one_pass().plan.notes) == [words] * is_warned
