"""Whole fleets over ARM reach the same result as with the simulated region directly."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from pathlib import Path

import pytest

from controller.engine.converge import Convergence, EndReason, converge
from controller.spec.values import Fleet, Placement
from providers.base import Provider
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region import SimulatedRegion
from providers.simulated.scenario_file import read_scenario
from providers.simulated.world.scenario import Call, CallFailure, CallFault, KnownSubnet, Scenario
from tests.harness.builders import TEMPLATE, a_fleet, a_pool
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.harness.thorough import one_in
from tests.providers.region_setup import REF, START, run

pytestmark = pytest.mark.slow

SCENARIOS = Path(__file__).parents[3] / "specs" / "scenarios"
TIMEOUT_SECONDS = 1800
LOST_RESPONSE = CallFault(Call.CREATE, CallFailure.OUTCOME_UNKNOWN, applied=True, times=3)


def a_region(scenario: Scenario) -> SimulatedRegion:
    """Return a new region with this scenario and a fixed seed."""
    return SimulatedRegion.fresh(START, seed=7, scenario=scenario)


def reconcile(fleet: Fleet, provider: Provider, region: SimulatedRegion) -> Convergence:
    """Reconcile the fleet until it has converged or cannot continue."""
    return run(
        converge(
            [fleet],
            provider,
            region.clock,
            timeout_seconds=TIMEOUT_SECONDS,
            on_pass=lambda _report: None,
        )
    )


def instances_by_zone(region: SimulatedRegion) -> dict[str, int]:
    """Return the number of instances in each zone of the region."""
    return Counter(each.zone or "" for each in region.observe(REF).instances)


@pytest.mark.parametrize("name", one_in(2, sorted(path.stem for path in SCENARIOS.glob("*.yaml"))))
def test_scenarios_have_the_same_result(name: str) -> None:
    """Each example scenario ends with the same zones, equally full, with and without ARM."""
    scenario = read_scenario(SCENARIOS / f"{name}.yaml")
    direct, over_arm = a_region(scenario), EmulatedCloud(a_region(scenario))
    fleet = a_fleet(9)
    expected = reconcile(fleet, SimulatedProvider(direct), direct)
    ended = reconcile(fleet, over_arm.provider, over_arm.region)
    assert ended.end is expected.end
    zones, expected_zones = instances_by_zone(over_arm.region), instances_by_zone(direct)
    # Which of two equally full zones gets the last VM depends on the time at which a refusal is seen.
    assert zones.keys() == expected_zones.keys()
    assert sorted(zones.values()) == sorted(expected_zones.values())


@pytest.mark.parametrize(
    "scenario",
    [
        pytest.param(Scenario(failures=(LOST_RESPONSE,)), id="responses are lost"),
        pytest.param(
            Scenario(failures=(replace(LOST_RESPONSE, applied=False),)), id="requests are lost"
        ),
        pytest.param(Scenario(list_lag=90), id="lists are delayed"),
        pytest.param(
            Scenario(failures=(CallFault(Call.CREATE, CallFailure.THROTTLED, times=2),)),
            id="throttled",
        ),
    ],
)
def test_faults_create_no_extra_vms(scenario: Scenario) -> None:
    """Despite these faults, a fleet of nine never has more than nine VMs."""
    cloud = EmulatedCloud(a_region(scenario))
    ended = reconcile(a_fleet(9), cloud.provider, cloud.region)
    assert ended.end is EndReason.CONVERGED
    assert instances_by_zone(cloud.region) == {"1": 3, "2": 3, "3": 3}
    assert not any(sent.method in {"DELETE", "POST"} for sent in cloud.transport.sent)


def test_fault_domains_are_kept() -> None:
    """A regional scale set is spread over its fault domains."""
    fleet = a_fleet(6, placement=Placement(zones=(), fault_domains=3))
    cloud = EmulatedCloud(a_region(Scenario()))
    ended = reconcile(fleet, cloud.provider, cloud.region)
    shown = run(cloud.provider.observe(REF)).instances
    assert ended.end is EndReason.CONVERGED
    assert Counter(each.fault_domain for each in shown) == {0: 2, 1: 2, 2: 2}


def test_hundreds_of_vms() -> None:
    """Two hundred VMs are created within Azure's rate limits, with one PUT each."""
    fleet = a_fleet(pools=(a_pool(200),))
    cloud = EmulatedCloud(a_region(Scenario(quotas={"cores": 1000, "standardDSv5Family": 1000})))
    ended = reconcile(fleet, cloud.provider, cloud.region)
    assert ended.end is EndReason.CONVERGED
    assert sum(instances_by_zone(cloud.region).values()) == 200
    puts = [
        sent.path
        for sent in cloud.transport.sent
        if sent.request_line.startswith("PUT virtualMachines/")
    ]
    assert len(puts) == len(set(puts)) == 200


GROUP = REF.resource_group_id
SUBNET = f"{GROUP}/providers/Microsoft.Network/virtualNetworks/shop/subnets/web"
BALANCER = f"{GROUP}/providers/Microsoft.Network/loadBalancers/shop"
POOL = f"{BALANCER}/backendAddressPools/web"
STRICT = {
    "nothing": Scenario(),
    "only the group": Scenario(resources=(GROUP,)),
    "subnet": Scenario(subnets=(KnownSubnet(SUBNET),)),
    "subnet as resource": Scenario(resources=(SUBNET,)),
    "no gateway": Scenario(subnets=(KnownSubnet(SUBNET, nat_gateway=False),)),
    "no backend pool": Scenario(resources=(BALANCER,), subnets=(KnownSubnet(SUBNET),)),
    "backend pool": Scenario(resources=(POOL,), subnets=(KnownSubnet(SUBNET),)),
    "only backend pool": Scenario(
        resources=(POOL,), subnets=(KnownSubnet(SUBNET, nat_gateway=False),)
    ),
}


@pytest.mark.parametrize("pools", [[], [{"id": POOL}]], ids=["direct", "load balancer"])
@pytest.mark.parametrize("name", STRICT)
def test_strict_scenarios_have_the_same_result(name: str, pools: list[dict[str, str]]) -> None:
    """A strict region creates or blocks the same VMs, for the same reasons, with and without ARM."""
    address = {"subnet": {"id": SUBNET}, "loadBalancerBackendAddressPools": pools}
    nic = {"primary": True, "ipConfigurations": [{"name": "ip", "properties": address}]}
    network = {
        "networkApiVersion": "2022-11-01",
        "networkInterfaceConfigurations": [{"name": "nic", "properties": nic}],
    }
    template = replace(TEMPLATE, document={**TEMPLATE.document, "networkProfile": network})
    fleet = a_fleet(pools=(a_pool(1, template=template),))

    def result(provider: Provider, region: SimulatedRegion) -> object:
        ended = reconcile(fleet, provider, region)
        plan = ended.reports[0].plan
        return ended.end, plan and (plan.observed, [one.reason for one in plan.blocked])

    scenario = replace(STRICT[name], strict=True)
    direct, over_arm = a_region(scenario), EmulatedCloud(a_region(scenario))
    assert result(over_arm.provider, over_arm.region) == result(SimulatedProvider(direct), direct)


def test_missing_group_refuses_the_scale_set() -> None:
    """With and without ARM, no scale set is created in a resource group that a strict region lacks."""
    direct, cloud = a_region(Scenario(strict=True)), EmulatedCloud(a_region(Scenario(strict=True)))
    for provider, region in ((SimulatedProvider(direct), direct), (cloud.provider, cloud.region)):
        (report,) = reconcile(a_fleet(1), provider, region).reports
        assert "ResourceGroupNotFound" in report.error_messages[0]
        assert region.observe(REF).scale_set is None
