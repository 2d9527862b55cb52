"""Stories about a fleet that loses a zone, with ``repair.zoneLoss: Grow`` and ``spare: Zone``."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Any

import pytest

from controller.core import guard
from controller.core.later_steps import with_later_steps
from controller.core.model.tags import SUBSTITUTE_FOR
from controller.spec.compile import compile_specs
from controller.spec.yaml.source import SourceFile
from providers.operations import PowerOperation
from providers.simulated.world.scenario import ZoneOutage
from tests.harness.builders import SUBSCRIPTION
from tests.harness.running_fleet import NEW, SIZES, RunningFleet, pools, quick, template
from tests.harness.thorough import THOROUGH

pytestmark = pytest.mark.slow

GROW = {"graceMinutes": 2, "zoneLoss": "Grow"}


class Web(RunningFleet):
    """A fleet with `zoneLoss: Grow`, which may have up to twice its VMs."""

    def __init__(self, **spec: Any) -> None:
        super().__init__(**{"replicas": 6, "repair": GROW, **spec})
        self.original = set(self.vms)
        self.in_zone = {name for name, one in self.vms.items() if one.zone == "2"}

    def ceiling(self) -> int:
        """How many VMs may run."""
        return 2 * super().ceiling()

    def lose_zone(self, minutes: float = 600, how: str = "no power state") -> None:
        """Let zone 2 fail."""
        now = self.region.clock.elapsed
        if how == "unhealthy":
            self.region.make_unhealthy(zone="2", seconds=60 * minutes)
        else:
            self.region.add(ZoneOutage("2", now, now + 60 * minutes))

    def grow(self) -> None:
        """Make passes until as many VMs serve as before."""
        self.until(lambda: len(self.serving) == len(self.original), 10)


@pytest.mark.parametrize(
    ("how", "spec"),
    [
        ("no power state", {"drain": {"timeoutMinutes": 1}}),
        ("no power state", {"replicas": 3}),
        ("unhealthy", pools(a=3, b=3)),
        ("no power state", {"replicas": 24, "placement": {"zones": ["1", "2"]}}),
    ],
)
def test_growth_and_way_back(how: str, spec: dict[str, Any]) -> None:
    """L39: the desired number serves in the other zones, and afterwards only the substitutes are deleted, without approval."""
    web = Web(**spec)
    web.lose_zone(15, how)
    web.run(2)
    assert (web.requests, "zone 2 seems to have failed" in web.said) == ([], True)
    web.grow()
    created = web.names("create")
    assert {web.vms[name].tags[SUBSTITUTE_FOR] for name in created} == web.in_zone
    assert "substituted by web-" in web.said
    assert "2" not in {one.zone for one in web.sent("create")}
    web.converge(30)
    assert (sorted(web.names("delete")), web.names("create")) == (sorted(created), created)
    assert set(web.vms) == web.original
    assert not any(one.report.plan.approval for one in web.passes)
    assert not web.in_zone & {one.name for one in web.requests}


def test_no_growth_unless_asked() -> None:
    """Without `zoneLoss: Grow`, the loss of a zone changes nothing."""
    web = Web(repair={"graceMinutes": 2})
    web.lose_zone()
    web.run(15)
    assert web.requests == []


def test_no_growth_if_two_zones_fail() -> None:
    """If most zones seem to fail, the cause is probably another one, and no VM is created."""
    web = Web()
    web.lose_zone()
    web.region.make_unhealthy(zone="3")
    web.run(15)
    assert web.requests == []


def test_each_pass_in_a_new_process() -> None:
    """Commands that make one pass each create the substitutes once, and delete them afterwards."""
    web = Web()
    web.lose_zone(14)
    for _ in range(11):
        web.new_process()
        web.skip(2)
        web.one_pass()
    assert len(web.names("create")) == 2
    assert sorted(web.names("delete")) == sorted(web.names("create"))


def test_zone_that_fails_again() -> None:
    """Substitutes stay for a grace period after the recovery, so a second failure costs no capacity."""
    web = Web(repair={**GROW, "graceMinutes": 4})
    web.lose_zone(8.5)
    for _ in range(9):
        web.run(1)
    assert "their substitutes are kept until" in web.said
    web.lose_zone()
    web.run(15)
    assert (len(web.names("create")), web.names("delete"), len(web.serving)) == (2, [], 6)


@pytest.mark.parametrize(
    ("how", "has_grown"),
    [("unhealthy", True), ("no power state", False)]
    + [("unhealthy", False), ("no power state", True)] * THOROUGH,
)
def test_zone_is_given_up(how: str, *, has_grown: bool) -> None:
    """When the spec excludes the zone, its VMs are deleted and the substitutes stay."""
    web = Web(repair={**GROW, "actions": ["Replace"]})
    web.lose_zone(how=how)
    if has_grown:
        web.grow()
    web.edit(placement={"zones": ["1", "2", "3"], "exclude": ["2"]})
    web.converge(40)
    assert (set(web.names("delete")), len(web.names("create"))) == (web.in_zone, 2)


def test_scaling_during_the_outage() -> None:
    """A scale-in deletes no VM of the failed zone, and a scale-out creates none there."""
    web = Web()
    web.lose_zone(how="unhealthy")
    web.edit(replicas=5)
    web.until(lambda: len(web.serving) == 5, 10)
    web.edit(replicas=8)
    web.until(lambda: len(web.serving) == 8, 10)
    assert (web.names("delete"), web.zones["2"], len(web.vms)) == ([], 2, 10)


@pytest.mark.parametrize("base", [3, 6])
def test_substitute_has_priority_of_its_original(base: int) -> None:
    """If a fleet of Regular and Spot VMs grows during an outage, the VMs that stay afterwards have the mix of the spec."""
    web = Web(spot={"baseRegular": 3})
    web.lose_zone()
    web.run(2)
    web.edit(replicas=9, spot={"baseRegular": base})
    web.until(lambda: len(web.serving) == 9, 10)
    substitutes = {vm.tags.get(SUBSTITUTE_FOR): vm.priority for vm in web.vms.values()}
    assert all(substitutes[name] is web.vms[name].priority for name in web.in_zone)


def test_missing_spot_vm_is_no_substitute() -> None:
    """Without quota for Regular substitutes, the Spot VMs that the fleet lacks anyway become ordinary members."""
    web = Web(spot={"baseRegular": 6})
    families = (size.family for size in web.last.observed.catalog.sizes.values())
    web.scenario(quotas=dict.fromkeys(families, 0))
    web.forget()
    web.lose_zone()
    web.run(5)
    web.edit(replicas=8)
    web.until(lambda: len(web.vms) == 8, 10)
    assert not any(SUBSTITUTE_FOR in vm.tags for vm in web.vms.values())


def test_stopped_vm_is_kept() -> None:
    """On the way back, a VM that a person has deallocated is not taken for the surplus one."""
    web = Web()
    web.lose_zone(10)
    web.grow()
    web.by_hand(min(web.original - web.in_zone), PowerOperation.DEALLOCATE)
    web.run(20)
    assert len(web.names("delete")) == 1
    assert set(web.names("delete")) < set(web.names("create"))


def test_vm_that_does_not_recover() -> None:
    """A VM that stays unhealthy in a recovered zone is repaired, and its substitute takes its place."""
    web = Web(replicas=9, repair={**GROW, "actions": ["Replace"]})
    broken = min(web.in_zone)
    web.region.make_unhealthy(broken)
    web.lose_zone(10)
    web.grow()
    web.converge(40)
    assert (len(web.names("create")), set(web.names("delete")) & web.original) == (3, {broken})


def test_rollout_waits_for_the_zone() -> None:
    """An edit during the outage replaces no VM until the zone is back, and is rolled out then."""
    web = Web(update=quick(maxSurge=3))
    web.lose_zone(15)
    web.edit(NEW)
    web.run(14)
    assert (len(web.serving), web.names("delete")) == (6, [])
    web.converge()
    assert (web.images, set(web.zones.values())) == ({NEW: 6}, {2})


def test_replacement_on_request_during_the_outage() -> None:
    """A serving VM that a person wants replaced gets a successor of its own first."""
    web = Web()
    web.lose_zone()
    web.grow()
    asked = min(web.original - web.in_zone)
    web.ask(asked)
    web.until(lambda: web.sent("delete"), 15)
    web.run(5)
    assert (web.names("delete"), len(web.serving), len(web.vms)) == ([asked], 6, 8)


def test_forecast_during_the_outage() -> None:
    """A dry run shows the substitutes of later passes and no deletion, also if repair replaces no VM."""
    web = Web(repair={**GROW, "actions": ["Restart"]})
    web.lose_zone()
    seen = web.preview()
    later = with_later_steps(web.fleet, seen.observed, seen.memory, seen.plan).later
    assert [step.reason for step in later] == ["ZoneLoss"] * 2


def test_guard_knows_substitutes() -> None:
    """The guard rejects a substitute that the spec does not ask for, or for a VM that serves or has one."""
    web = Web()
    web.lose_zone()
    web.until(lambda: web.sent("create"), 10)
    plan, observed, (first, second) = web.plan, web.last.observed, web.plan.creates
    serving = min(web.original - web.in_zone)

    def complaints(fleet: Any = web.fleet, **change: Any) -> str:
        changed = replace(plan, steps=(first, replace(second, **change)))
        return "\n".join(guard.check(fleet, observed, changed, observed.observed_at))

    assert complaints() == ""
    assert "the spec wants 6" in complaints(replace(web.fleet, repair=None))
    assert "which serves" in complaints(substitute_for=serving)
    assert "which has one" in complaints(substitute_for=first.substitute_for)
    assert "in the same zone" in complaints(zone="2")


class Spare(Web):
    """A fleet with `spare: Zone`."""

    def ceiling(self) -> int:
        """How many VMs may run."""
        return self.fleet.replicas


@pytest.mark.parametrize("replicas", range(1, 12) if THOROUGH else [5])
@pytest.mark.parametrize("zones", ["12", "123"])
def test_spare_covers_the_fullest_zone(zones: str, replicas: int) -> None:
    """With `spare: Zone`, exactly the replicas are left without the fullest zone."""
    web = Spare(replicas=replicas, spare="Zone", repair=None, placement={"zones": list(zones)})
    most = max(web.zones.values())
    assert len(web.serving) - most == replicas
    assert f"spare: Zone adds {most} VM" in web.said
    assert "warning" not in web.said


def test_spare_warns_about_an_uneven_spread() -> None:
    """If a zone had no capacity, the plan says that the spare VMs do not cover the loss of another one."""
    web = Spare(replicas=2, spare="Zone", repair=None)
    web.edit(replicas=6, placement={"zones": ["1", "2", "3"], "exclude": ["3"]})
    web.converge()
    assert "would leave 5 of 6 VMs" in web.said


AUTOSCALE = {"minReplicas": 6, "maxReplicas": 9}


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"spare": "Zone", "placement": {"zones": ["1"]}}, "requires at least two zones"),
        ({"repair": GROW, "placement": {}}, "requires at least two zones"),
        ({"spare": "Zone", "quorum": {}}, "cannot be combined with `quorum`"),
        ({"repair": GROW, "quorum": {}}, "cannot be combined with `quorum`"),
        ({"spare": "Zone", "replicas": None, "autoscale": AUTOSCALE}, "with `autoscale`"),
        ({"spare": "Zone", "replicas": 900}, "1,350"),
        (
            {
                "repair": {**GROW, "actions": ["Restart"]},
                "template": template(dataDisks=[{"lun": 0, "sizeGiB": 8}]),
            },
            "the deletion of a substitute would delete the data disk",
        ),
    ],
)
def test_unsupported_combinations(fields: dict[str, Any], message: str) -> None:
    """Specs in which the fields cannot work are errors."""
    spec = {
        "azure": {"subscription": SUBSCRIPTION, "resourceGroup": "rg", "location": "westeurope"},
        "placement": {"zones": ["1", "2", "3"]},
        "replicas": 3,
        "sizes": SIZES,
        "template": template(),
    }
    spec = {name: one for name, one in (spec | fields).items() if one is not None}
    head = {"apiVersion": "evenkeel/v1alpha1", "kind": "Fleet", "metadata": {"name": "web"}}
    text = json.dumps({**head, "spec": spec})
    errors = compile_specs([SourceFile("web.yaml", text.encode())]).errors
    assert message in "\n".join(one.message for one in errors)
