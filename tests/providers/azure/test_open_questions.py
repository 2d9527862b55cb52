"""Fleets work whichever way Azure answers the open questions: with a fallback, or with one function stopped."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.cli.handlers.pass_results import error_lines
from controller.core.model.hooks import HookResult
from controller.engine.metric_sources.azure_source import AzureMonitorSource
from controller.engine.metric_sources.definition import MetricDefinition, SourceKind
from controller.engine.metric_sources.reading import MetricError
from controller.engine.services import Services
from providers.azure.fallbacks import Fallback
from providers.azure.http.pipeline import ConnectionOptions
from providers.azure.http.rate_limits import Rates
from providers.errors import BATCH_REFUSED, Rejected, Transient
from providers.simulated import data_collection
from providers.simulated.world.scenario import ExtensionFault, Maintenance, MetricValue
from tests.engine.daemon.daemon_setup import DaemonSetup, accepted_specs, fleet_named, run_daemon
from tests.engine.reconcile_setup import a_provider
from tests.harness.fakes.emulated_azure import EmulatedCloud, send_to_emulator
from tests.harness.fakes.fake_arm import ARM, Reply, SentRequest, an_error, azure_setup
from tests.harness.running_fleet import NETWORK, NEW, SIZES, RunningFleet, quick, template, vm
from tests.harness.thorough import one_in
from tests.harness.virtual_time import LoopClock
from tests.providers.cloud_under_test import create_instance, create_scale_set
from tests.providers.region_setup import REF, run

if TYPE_CHECKING:
    from providers.base import Provider
    from providers.simulated.region import SimulatedRegion

PROVIDERS = f"{REF.resource_group_id}/providers"
POOL = f"{NETWORK}/loadBalancers/shop/backendAddressPools/web"
BOTH_MODES = pytest.mark.parametrize("unhelpful", [False, True])


class FleetInAzure(RunningFleet):
    """A running fleet behind the adapter and the emulator."""

    def __init__(self, *, unhelpful: bool = True, **spec: Any) -> None:
        def connect(region: SimulatedRegion) -> Provider:
            self.cloud = EmulatedCloud(region, throttle=False, unhelpful=unhelpful)
            return self.cloud.provider

        super().__init__({"close": HookResult.DONE}, connect, **spec)

    def new_fallbacks(self) -> tuple[str, ...]:
        return self.cloud.options.fallbacks.unreported()

    def put(self, resource: str, **body: Any) -> None:
        content = json.dumps({"location": REF.location, **body}).encode()
        query, headers = {"api-version": "2024-07-01"}, {"authorization": "Bearer any"}
        sent = SentRequest("PUT", resource, query, headers, content)
        assert send_to_emulator(self.cloud.emulator, sent).status < 300


@pytest.mark.slow
@pytest.mark.parametrize("unhelpful", one_in(2, [True, False]))
def test_life_of_a_fleet(*, unhelpful: bool) -> None:
    """A fleet is created, scaled, drained, rolled out and deleted, and each fallback is reported once."""
    drain = {"hooks": ["close"], "timeoutMinutes": 1}
    web = FleetInAzure(unhelpful=unhelpful, replicas=2, update=quick(bake=0), drain=drain)
    web.edit(replicas=3)
    web.converge()
    assert len(web.serving) == 3
    web.edit(replicas=2)
    web.converge()
    assert len(web.vms) == 2
    web.edit(NEW)
    web.converge()
    assert (web.images, len(web.serving)) == ({NEW: 2}, 2)
    assert len({one.call.member for one in web.hooks.called}) == 3
    assert len(web.names("drain")) == (0 if unhelpful else 3)
    web.missing = 2
    web.edit(state="Absent", deletionPolicy="Delete")
    web.until(lambda: not web.region.world.sets)
    assert not web.vms
    batches = [sent for sent in web.cloud.transport.sent if sent.path.endswith("/delete")]
    assert (len(batches) == 1) is unhelpful
    expected = [
        Fallback.READS_BY_NAME,
        Fallback.NO_PROTECTION,
        Fallback.SINGLE_DELETIONS,
        Fallback.SLOW_BACKEND_HEALTH,
    ]
    assert sorted(web.new_fallbacks()) == (sorted(expected) if unhelpful else [])


@pytest.mark.parametrize("unhelpful", one_in(2, [True, False]))
def test_what_only_whole_views_show(*, unhelpful: bool) -> None:
    """Without a health extension, a maintenance offer is still taken, and a failed extension is still named."""
    web = FleetInAzure(
        unhelpful=unhelpful, replicas=2, template=template(health=None), update=quick(bake=0)
    )
    web.scenario(maintenance=(Maintenance(at=web.region.clock.elapsed, instance=vm(1)),))
    web.until(lambda: web.names("performMaintenance") == [vm(1)], minutes=20)
    agent = {"name": "agent", "publisher": "Shop", "type": "Agent", "typeHandlerVersion": "1.0"}
    web = FleetInAzure(
        unhelpful=unhelpful, replicas=0, template=template(health=None, extensions=[agent])
    )
    web.scenario(extensions=(ExtensionFault(),))
    web.edit(replicas=1)
    web.run(6)
    (member,) = web.last.observed.members
    assert [(one.name, one.state) for one in member.instance.extensions] == [("agent", "Failed")]


def test_daemon_reports_each_fallback_once() -> None:
    """The daemon has one event for each fallback, also if a plan that it makes again has used it first."""
    simulated = a_provider()
    clock = LoopClock(simulated.region.clock)
    options = ConnectionOptions(Rates(clock, published_limits=False), clock)
    cloud = EmulatedCloud(simulated.region, throttle=False, unhelpful=True, options=options)
    services = Services(new_fallbacks=options.fallbacks.unreported)

    async def script(setup: DaemonSetup) -> list[str]:
        for replicas in (2, 1):
            setup.daemon.accept(accepted_specs(fleet_named("web", replicas)))
            await setup.clock.sleep(300)
        events = (one.event for one in setup.store.view().log.events)
        return [one.message for one in events if one.reason == "FallbackUsed"]

    _, said = run_daemon(
        script,
        simulated,
        adjust=lambda deps: replace(deps, provider=cloud.provider, services=services),
    )
    expected = [Fallback.READS_BY_NAME, Fallback.NO_PROTECTION, Fallback.SINGLE_DELETIONS]
    assert sorted(said) == sorted(expected)


def test_drain_without_hooks_stops() -> None:
    """If Azure refuses admin states and the spec waits for the drain, the VM stays, the message has the remedy, and VMs are still created."""
    web = FleetInAzure(drain={"timeoutMinutes": 1, "onFailure": "Wait"})
    web.edit(replicas=2)
    web.until(lambda: "DrainStuck" in web.waits, minutes=15)
    assert "drain with a hook" in web.said
    assert len(web.serving) == 3
    web.edit(replicas=4)
    web.converge()
    assert len(web.serving) == 4


@pytest.mark.parametrize(
    ("profile", "code"),
    [({"virtualMachineProfile": {}}, "BadRequest"), ({}, "RequestDisallowedByPolicy")],
)
def test_other_refusals_have_no_fallback(profile: dict[str, Any], code: str) -> None:
    """A refusal by a policy, or for a scale set with a profile, neither hides protection nor leads to single deletions."""
    scale_set = Reply(200, {"properties": profile})
    setup = azure_setup(lambda sent: scale_set if sent.path == REF.id else an_error(400, code))
    with pytest.raises(Rejected, match=code):
        run(setup.provider.protected_instances(REF, [vm(1)]))
    with pytest.raises(Rejected) as refusal:
        run(setup.provider.delete(REF, [vm(1)]))
    assert refusal.value.code != BATCH_REFUSED


_REFUSED = an_error(400, "InvalidParameter")
_PROTECTED = Reply(200, {"properties": {"protectionPolicy": {"protectFromScaleIn": True}}})


@pytest.mark.parametrize(
    "reads",
    [
        [[_PROTECTED, _REFUSED]],
        [[_PROTECTED], [_REFUSED]],
        [[an_error(409, "OperationNotAllowed")]],
        [[Reply(400, b"<html>Bad Request</html>")]],
        [[Reply(407)]],
    ],
    ids=["beside an answer", "after an answer", "busy", "from a proxy", "proxy login"],
)
def test_stray_refusal_hides_no_protection(reads: list[list[Reply]]) -> None:
    """Only Azure's own 400 for all reads of a scale set means that it has no protection. Any other refusal is an error."""
    replies = iter([reply for read in reads for reply in read])
    scale_set = Reply(200, {"properties": {}})
    setup = azure_setup(lambda sent: scale_set if sent.path == REF.id else next(replies))
    if len(reads) > 1:
        assert run(setup.provider.protected_instances(REF, [vm(1)])) == {vm(1)}
    with pytest.raises(Rejected):
        run(setup.provider.protected_instances(REF, [vm(1), vm(2)][: len(reads[-1])]))


def test_metric_without_series() -> None:
    """If a scale set publishes no metric, the error says what to use instead."""
    web = FleetInAzure(replicas=1)
    web.scenario(metrics=(MetricValue("Percentage CPU", 50),))
    definition = MetricDefinition(
        SourceKind.AZURE_MONITOR, location="{set}", query="Percentage CPU", per_member="VMName"
    )
    source = AzureMonitorSource(definition, {"set": REF.id}, REF, web.cloud.provider)
    with pytest.raises(MetricError, match=r"without a profile.*Prometheus"):
        run(source.read(web.region.clock.now))


def test_associations_are_read_for_each_vm() -> None:
    """If a rule's list needs another permission, VMs are associated all the same, and only once."""
    rule = f"{PROVIDERS}/Microsoft.Insights/dataCollectionRules/vminsights"
    web = FleetInAzure(replicas=2)
    web.edit(dataCollectionRules=[rule])
    web.run(25)
    assert len(data_collection.associations(web.region.world, rule)) == 2
    changes = [sent for sent in web.cloud.transport.sent if "RuleAssociations/" in sent.path]
    assert len(changes) == 2
    assert Fallback.ASSOCIATIONS_BY_VM in web.new_fallbacks()


@pytest.mark.parametrize(
    ("field", "kind"),
    [("proximityPlacementGroup", "proximityPlacementGroup"), ("dedicatedHostGroup", "hostGroup")],
)
def test_group_that_the_scale_set_lacks(field: str, kind: str) -> None:
    """If Azure wants the scale set in the VM's group, the error says how to create it, and then the VM is created."""
    group = f"{PROVIDERS}/Microsoft.Compute/{kind}s/near"
    web = FleetInAzure(replicas=0, placement={"zones": ["1"]})
    azure = {**web.spec["azure"], "allow": ["DedicatedHosts"]}
    web.edit(replicas=1, azure=azure, template=template(**{field: group}))
    web.until(lambda: web.last.error_messages, minutes=5)
    assert "create the scale set yourself" in " ".join(error_lines(web.last))
    web.until(lambda: "is tried again later" in web.said, minutes=5)
    assert "capacity for" not in web.said
    web.metadata["name"] = "near"
    flexible = {"orchestrationMode": "Flexible", "platformFaultDomainCount": 1}
    web.edit()
    web.put(web.fleet.ref.id, zones=["1"], properties={**flexible, kind: {"id": group}})
    web.new_process()
    web.converge()
    assert len(web.vms) == 1


@BOTH_MODES
def test_users_of_reservations(*, unhelpful: bool) -> None:
    """The VMs of a capacity reservation are known, also if its list does not name them."""
    group = f"{PROVIDERS}/Microsoft.Compute/capacityReservationGroups/spare"
    web = FleetInAzure(unhelpful=unhelpful, replicas=0, placement={"zones": ["1"]})
    web.put(group, zones=["1"])
    web.put(f"{group}/capacityReservations/a", zones=["1"], sku={"name": SIZES[0], "capacity": 2})
    web.edit(replicas=1, template=template(capacityReservationGroup=group))
    web.converge()
    (found,) = run(web.cloud.provider.capacity_reservations(REF, group))
    assert found.instances == {REF.instance_id(vm(1)).lower()}
    assert (Fallback.RESERVATIONS_BY_NAME in web.new_fallbacks()) is unhelpful


@pytest.mark.parametrize(
    ("seconds", "pause", "calls"),
    [
        ((12, 12, 12), 55, 1),
        ((5, 80, 90), 55, 2),
        ((5, 80, 90), None, 1),
        ((90,) * 3, 300, 2),
        ((400,) * 3, 55, 7),
    ],
)
def test_slow_probes_are_asked_together(
    seconds: tuple[int, ...], pause: int | None, calls: int
) -> None:
    """A call waits long only if no other follows in time. A later one gets early results, but not for a NIC's next VM."""
    cloud = EmulatedCloud()
    create_scale_set(cloud)
    instance = create_instance(cloud, vm(1))
    nic = next(one for one in instance.resources if "networkInterfaces" in one)
    address = {"networkInterfaceIPConfigurationId": f"{nic}/ipConfigurations/a", "state": "Up"}
    rules = [
        {
            "name": str(due + at),
            "properties": {"backendAddressPool": {"id": POOL}, "probe": {"id": f"p{at}"}},
        }
        for at, due in enumerate(seconds)
    ]

    def answer(sent: SentRequest) -> Reply:
        if sent.method == "POST":
            due = int(setup.clock.elapsed) + int(sent.path.split("/")[-2])
            return Reply(202, headers={"Location": f"{ARM}/result/{due}"})
        if "/result/" not in sent.path:
            return Reply(200, {"properties": {"loadBalancingRules": rules}})
        is_due = setup.clock.elapsed >= int(sent.path.rpartition("/")[2])
        return Reply(200, {"loadBalancerBackendAddresses": [address]}) if is_due else Reply(202)

    setup = azure_setup(answer, is_single_pass=pause is None)
    for _ in range(calls - 1):
        with pytest.raises(Transient, match="not reported the health yet"):
            run(setup.provider.backend_health(REF, POOL, [instance]))
        run(setup.clock.sleep(pause))
    is_asked_again = pause == 300
    last = instance if calls == 1 or is_asked_again else replace(instance, name=vm(2))
    assert run(setup.provider.backend_health(REF, POOL, [last])) == {vm(1)}
    assert [one.method for one in setup.transport.sent].count("POST") == (
        6 if is_asked_again else 3
    )
