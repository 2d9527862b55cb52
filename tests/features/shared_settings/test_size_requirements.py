"""`sizes` as requirements: which list they become, and that Azure's catalog does not change it."""

from __future__ import annotations

import hashlib
from dataclasses import replace
from datetime import date
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.early_warnings.sizes import retiring_sizes
from controller.engine.observe.lookups import Lookups
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world.scenario import NotOffered
from providers.sizes import bundled_sizes
from tests.features.shared_settings.examples import compiled, example
from tests.harness.running_fleet import IMAGE, RunningFleet, quick, template

if TYPE_CHECKING:
    from collections.abc import Callable

    from providers.base import Catalog

pytestmark = pytest.mark.slow

SIZES = example("vCpu:")["sizes"]
V5 = {"vCpu": 4, "memoryGiB": 16, "versions": [5]}


def selected(sizes: dict[str, Any], **fields: Any) -> list[str]:
    found = compiled(sizes=sizes, template=template(**fields))
    assert not found.errors
    return [one.name.removeprefix("Standard_") for one in found.fleets[0].pools[0].sizes]


def fleet(is_offered: list[Callable[[str], bool]]) -> RunningFleet:
    """One VM with the example, in a region whose catalog has the sizes that the last function accepts."""

    class Changing(SimulatedProvider):
        async def catalog(self, *arguments: Any) -> Catalog:
            found = await super().catalog(*arguments)
            sizes = {name: one for name, one in found.sizes.items() if is_offered[-1](name)}
            return replace(found, sizes=sizes)

    return RunningFleet(connect=Changing, replicas=1, sizes=SIZES, update=quick())


def test_example() -> None:
    """The plan shows the list. If a size leaves the catalog, its VMs stay, and new ones get the next size."""
    is_offered: list[Callable[[str], bool]] = [lambda _: True]
    web = fleet(is_offered)
    is_offered.append(lambda name: name != "Standard_D4s_v5")
    web.run(10)
    assert (web.requests, web.plan.drift) == ([], ())
    web.edit(replicas=2)
    (note,) = [one for one in web.preview().plan.notes if one.startswith("sizes")]
    assert note.startswith("sizes, in order of preference: Standard_D4s_v5, Standard_D4as_v5, ")
    assert note.endswith("Standard_E4s_v3")
    web.converge()
    assert sorted(one.size for one in web.vms.values()) == ["Standard_D4as_v5", "Standard_D4s_v5"]


def test_unreadable_catalog() -> None:
    """Without a list of sizes from Azure, a VM gets the preferred one."""
    assert [one.size for one in fleet([lambda _: False]).vms.values()] == ["Standard_D4s_v5"]


@pytest.mark.parametrize(
    ("fields", "names"),
    [
        ({}, "D4s_v5 D4as_v5 D4ds_v5 D4ads_v5 D4_v5 D4d_v5"),
        ({"osDisk": {"storageAccountType": "Premium_LRS"}}, "D4s_v5 D4as_v5 D4ds_v5 D4ads_v5"),
        ({"osDisk": {"ephemeral": {}, "caching": "ReadOnly"}}, "D4ds_v5 D4ads_v5 D4d_v5"),
    ],
)
def test_fits_the_disks(fields: dict[str, Any], names: str) -> None:
    """Only sizes that support the disks of the template are selected."""
    assert selected(V5, **fields) == names.split()


def test_fits_the_image() -> None:
    """An Arm image gets Arm sizes, and sizes that do not boot every image are left out unless the spec names their version."""
    arm = template() | {"image": {**IMAGE, "sku": "server-arm64"}}
    (found,) = compiled(sizes=V5, template=arm).fleets
    assert [one.name for one in found.pools[0].sizes] == ["Standard_D4ps_v5", "Standard_D4pds_v5"]
    assert {"D4s_v6", "D4_v3", "D3_v2"}.isdisjoint(selected({"vCpu": 4}))
    assert {"E2s_v5", "D4s_v5"} <= set(selected({"memoryGiB": 16}))
    assert selected({**V5, "versions": [5, 6]})[0] == "D4s_v6"


def test_lists_stay_the_same() -> None:
    """A new version of Evenkeel selects the same sizes, because another list would look like an edit of each such spec."""
    every = {"vCpu": "1-999", "families": list("BDEF"), "versions": [2, 3, 4, 5, 6]}
    names = selected(every) + selected({**every, "architecture": "Arm64"})
    assert hashlib.sha256(" ".join(names).encode()).hexdigest()[:12] == "4594ca2fb89d"


@pytest.mark.parametrize(
    ("sizes", "fields", "words"),
    [
        ({"vCpu": 3}, {}, "no x64 size has these requirements"),
        ({"families": ["E"]}, {}, "needs `vCpu` or `memoryGiB`"),
        ({"vCpu": "8-4"}, {}, "a range from low to high"),
        ({"vCpu": 4, "memoryGiB": "16 GiB"}, {}, "a range from low to high"),
        ({"vCpu": 4, "memory": 16}, {}, "unknown field `memory`"),
        (V5, {"dataDisks": [{"lun": n, "sizeGiB": 8} for n in range(9)]}, "fits the template"),
    ],
)
def test_invalid(sizes: dict[str, Any], fields: dict[str, Any], words: str) -> None:
    """Requirements that are malformed, or that no size meets, are one error."""
    (error,) = compiled(sizes=sizes, template=template(**fields)).errors
    assert words in error.message


def test_zone_without_a_selected_size() -> None:
    """A zone that offers none of the sizes does not count for the spread, also if the catalog lacks one of them."""
    web = fleet([lambda name: name != "Standard_D4_v5"])
    sizes = web.fleet.pools[0].sizes
    web.scenario(not_offered=tuple(NotOffered(size=one.name, zones=("3",)) for one in sizes))
    web.edit(replicas=4)
    web.converge(15)
    (spread,) = [one for one in web.last.status.conditions if one.type == "SpreadSatisfied"]
    assert (len(web.vms), spread.status) == (4, "True")


def test_quota_warning() -> None:
    """Selected sizes that the location lacks or does not offer neither hide a full quota nor count as room."""
    web = fleet([lambda name: name in {"Standard_D4s_v5", "Standard_D4as_v5"}])
    web.services = replace(web.services, lookups=Lookups())
    closed = NotOffered(size="Standard_D4as_v5")
    web.scenario(quotas={"standardDSv5Family": 4}, not_offered=(closed,))
    (note,) = web.one_pass().plan.notes
    assert "room for only 1: quota standardDSv5Family has 0 of 4 vCPUs left;" in note


def test_retirement_warning() -> None:
    """Of the selected sizes, only the preferred one and those of VMs are warned of, with a change that the spec allows."""
    web = RunningFleet(replicas=1, sizes={"vCpu": 2, "memoryGiB": 4, "families": ["F", "D"]})

    def warnings(*, with_vms: bool) -> list[str]:
        members = web.preview().observed.managed if with_vms else ()
        found = retiring_sizes(web.fleet, bundled_sizes(), date(2028, 1, 1), members)
        return [one.message for one in found]

    when = "size Standard_F2s_v2 retires on 2028-11-15"
    words = f"{when}; leave it out with `versions` or `families` in `sizes`"
    assert warnings(with_vms=False) == [words]
    web.edit(sizes={"vCpu": 2, "memoryGiB": 4})
    assert (warnings(with_vms=False), warnings(with_vms=True)) == ([], [words])
