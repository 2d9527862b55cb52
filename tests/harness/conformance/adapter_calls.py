"""Makes the Azure adapter send every kind of request, and finds the calls in its source that were not reached."""

from __future__ import annotations

import ast
import asyncio
import re
import sys
from contextlib import contextmanager, suppress
from datetime import timedelta
from typing import TYPE_CHECKING, Any, TypeGuard

from controller.core.model.tags import FLEET
from controller.engine.selftest import questions
from controller.engine.selftest.cleanup import clean_up
from controller.engine.selftest.resources import Resources
from controller.engine.selftest.scratch import PROXIMITY_GROUP, WEB, Scratch, SelftestError
from controller.importing.inventory import RULE_ASSOCIATIONS
from providers.azure.http.pipeline import Connection, ConnectionOptions, Endpoint
from providers.azure.http.rate_limits import Rates
from providers.azure.reading import Reader
from providers.base import (
    InstallExtension,
    InstallPatches,
    LockChange,
    NetworkQuestion,
    OrphanQuery,
    PowerOperation,
    RemoveExtension,
    SetUserData,
    SingleDelete,
    TagChange,
    TrafficChange,
)
from providers.companions import VAULTS, Associate, Dissociate, Protect, Protection, StopProtection
from providers.migration import OldVmAction, OldVmChange
from providers.monitoring import Aggregation, MetricQuestion
from providers.operations import Reimage
from providers.simulated.world.scenario import MetricValue, Scenario
from providers.slots import ResourceType
from tests.harness.conformance.adapter_traffic import attempt
from tests.harness.fakes.emulated_azure import ORIGIN, EmulatedCloud
from tests.harness.fakes.fake_arm import Reply, azure_setup
from tests.harness.migrating_fleet import AVAILABILITY_SET, UNIFORM, Owner
from tests.harness.running_fleet import SIZES, RunningFleet, quick, template, vm
from tests.harness.source_files import ROOT
from tests.providers.lifecycle_contract import with_version
from tests.providers.region_setup import (
    GALLERY_IMAGE,
    IMAGES,
    POOL,
    REF,
    SUBSCRIPTION,
    ZONAL,
    a_request,
    a_spot_request,
    a_vm_document,
)

if TYPE_CHECKING:
    from collections.abc import Iterator
    from types import FrameType

    from tests.harness.fakes.fake_arm import SentRequest

ADAPTER = ROOT / "providers" / "azure"
PROVIDERS = f"{REF.resource_group_id}/providers"
RULE = f"{PROVIDERS}/Microsoft.Insights/dataCollectionRules/vminsights"
VAULT = f"{PROVIDERS}/Microsoft.RecoveryServices/vaults/main"
GATEWAY_POOL = f"{PROVIDERS}/Microsoft.Network/applicationGateways/shop/backendAddressPools/web"
RESERVATIONS = f"{PROVIDERS}/Microsoft.Compute/capacityReservationGroups/web"
SUBNET = f"{PROVIDERS}/Microsoft.Network/virtualNetworks/shop/subnets/web"
ADDRESS = f"{PROVIDERS}/Microsoft.Network/publicIPAddresses/web-000001-ip"
DISK = {"lun": 0, "sizeGiB": 32, "storageAccountType": "Premium_LRS"}
_HELPERS = frozenset({"read_list", "read_pages", "whole_list", "read_properties", "change_tags"})


def all_requests() -> tuple[list[SentRequest], list[str]]:
    """Return requests of every kind, and the places in the adapter that can send one but were not reached."""
    with _reached_lines() as reached:
        sent = _of_slots()
        for set_id in (UNIFORM, AVAILABILITY_SET):
            sent += asyncio.run(_of_old_set(set_id))
        for unhelpful in (False, True):
            cloud = EmulatedCloud(throttle=False, unhelpful=unhelpful)
            for story in (_vms, _companions, _reads, _deletions):
                asyncio.run(story(cloud))
            sent += cloud.transport.sent
        sent += asyncio.run(_after_rare_answers())
        sent += asyncio.run(_of_selftest())
    places = sorted(set(_sending_places()) - reached)
    return sent, [f"{file.removeprefix(f'{ROOT}/')}:{line}" for file, line in places]


def _of_slots() -> list[SentRequest]:
    """The planner writes the bodies of disks, snapshots and NICs."""
    clouds: list[EmulatedCloud] = []

    def connect(region: Any) -> Any:
        clouds.append(EmulatedCloud(region, throttle=False))
        return clouds[0].provider

    key = {"diskEncryptionSetId": f"{PROVIDERS}/Microsoft.Compute/diskEncryptionSets/own"}
    network = template()["network"]
    group = f"{PROVIDERS}/Microsoft.Network/networkSecurityGroups/web"
    edited = {**network, "networkSecurityGroup": group, "ipv6": True, "dnsServers": ["10.0.0.53"]}
    web = RunningFleet(
        connect=connect,
        replicas=1,
        identity={},
        template=template(dataDisks=[DISK | key]),
        update=quick(0, maxUnavailable=1),
    )
    larger = [{**DISK, **key, "sizeGiB": 64}]
    web.edit(template=template(dataDisks=larger, network=edited))
    web.converge()
    web.edit(identity={"lostZones": [*web.zones], "otherZone": "Snapshot"})
    web.until(lambda: vm(3) in web.vms)
    return clouds[0].transport.sent


async def _vms(cloud: EmulatedCloud) -> None:
    provider = cloud.provider
    group = await provider.put_group(REF, ZONAL, etag=None)
    await provider.put_group(REF, ZONAL, etag=group.etag)
    await provider.create(REF, a_request(document=a_vm_document()))
    await provider.create(REF, a_spot_request(vm(2)))
    operations: list[Any] = [
        TagChange({"a": "b"}),
        InstallExtension("agent", {"publisher": "P", "type": "T", "typeHandlerVersion": "1.0"}),
        RemoveExtension("agent"),
        SetUserData("YQ=="),
        InstallPatches("Linux"),
        InstallPatches("Windows"),
        Reimage("YQ==", "Not-a-real-0ne!"),
        *LockChange,
        *reversed(PowerOperation),
    ]
    for operation in operations:
        cloud.advance(400)
        await attempt(provider.operate(REF, vm(1), operation))
    cloud.advance(400)
    await provider.observe_instances(REF, await provider.observe(REF))
    await provider.observe(REF, [vm(1), vm(9)])
    await attempt(provider.protected_instances(REF, [vm(1)]))


async def _companions(cloud: EmulatedCloud) -> None:
    provider = cloud.provider
    instances = (await provider.observe(REF)).instances
    stop = TrafficChange(POOL, {vm(1): instances[0].resources}, {})
    for call in (
        provider.change_companion(REF, Associate(vm(1), RULE, "a")),
        provider.associations(REF, RULE),
        provider.change_companion(REF, Dissociate(vm(1), RULE, "a")),
        provider.change_companion(REF, Protect(vm(1), VAULT, f"{VAULT}/backupPolicies/daily")),
        provider.change_companion(REF, StopProtection(vm(1), VAULT, Protection.SUSPENDED)),
        provider.change_companion(REF, StopProtection(vm(1), VAULT, Protection.STOPPED)),
        provider.vault(REF, VAULT),
        provider.vm_exists(REF, vm(1)),
        provider.backend_health(REF, POOL, instances),
        provider.backend_health(REF, GATEWAY_POOL, instances),
        provider.nat_ports(REF, POOL, instances),
        provider.traffic(REF, POOL, instances),
        provider.change_traffic(REF, stop),
    ):
        await attempt(call)


async def _reads(cloud: EmulatedCloud) -> None:
    provider, now = cloud.provider, cloud.region.clock.now
    cloud.region.use(Scenario(resources=(GALLERY_IMAGE,), metrics=(MetricValue("cpu", 1),)))
    for image in IMAGES.values():
        for one in (
            (image,) if image is IMAGES["managed"] else (image, with_version(image, "1.0.0"))
        ):
            await provider.image_exists(REF, one)
            await provider.image_facts(REF, one)
        await attempt(provider.image_versions(REF, image))
    question = MetricQuestion(REF.id, "cpu", Aggregation.AVERAGE, now - timedelta(minutes=5), now)
    imported = [
        ResourceType.DISK.id_of(REF, "a"),
        ResourceType.NIC.id_of(REF, "a"),
        ADDRESS,
        SUBNET,
    ]
    for call in (
        provider.metric(REF.location, question),
        provider.addresses(REF.resource_group_id, REF.location),
        provider.catalog(SUBSCRIPTION, REF.location, NetworkQuestion((SUBNET,), (POOL,))),
        provider.capacity_reservations(REF, RESERVATIONS),
        provider.scale_sets(SUBSCRIPTION),
        provider.sign_in(SUBSCRIPTION),
        provider.grants(REF.resource_group_id),
        provider.grants(SUBNET),
        provider.grants(f"/subscriptions/{SUBSCRIPTION}"),
        provider.registration(SUBSCRIPTION, "Microsoft.Compute"),
        provider.group_exists(REF.resource_group_id),
        provider.observe_scale_set(REF),
        provider.summarize([SUBSCRIPTION]),
        provider.resources([*imported, f"/subscriptions/{SUBSCRIPTION}"], {}),
        provider.resources([f"{REF.instance_id(vm(1))}/extensions/a"], {}),
        provider.resources([REF.instance_id(vm(1))], {"$expand": "userData"}),
        provider.resource_list(f"{REF.id}/virtualMachines"),
        provider.resource_list(f"{REF.id}{RULE_ASSOCIATIONS}"),
        provider.resource_list(f"/subscriptions/{SUBSCRIPTION}/providers/{VAULTS}"),
    ):
        await attempt(call)
    options = ConnectionOptions(Rates(cloud.region.clock), cloud.region.clock)
    reader = Reader(Connection(Endpoint(ORIGIN), options, lambda _: cloud.transport), REF)
    assert [page async for page in reader.scale_sets_of_group()]
    assert [page async for page in provider.vm_states(SUBSCRIPTION, REF.location)]


async def _of_old_set(set_id: str) -> list[SentRequest]:
    cloud = EmulatedCloud(throttle=False)
    owner = Owner(cloud.emulator)
    owner.network()
    (owner.uniform if set_id == UNIFORM else owner.availability_set)(1)
    owner.settle()
    old = await cloud.provider.old_set(REF, set_id, traffic=True)
    assert old is not None
    for action in OldVmAction:
        change = OldVmChange(set_id, old.vms[0], action, old.vms[0].pools)
        await attempt(cloud.provider.change_old_vm(REF, change))
    return cloud.transport.sent


async def _deletions(cloud: EmulatedCloud) -> None:
    provider = cloud.provider
    listed = (await provider.observe(REF, (), OrphanQuery("web-"))).orphans or ()
    for one in (ADDRESS, *(orphan.id for orphan in listed)):
        await provider.observe(REF, (), OrphanQuery(named={one: vm(1)}))
        await attempt(provider.sweep(REF, one, TagChange({"a": "b", "c": None})))
        await attempt(provider.sweep(REF, one, SingleDelete()))
    await attempt(provider.delete(REF, [vm(2)]))
    await provider.observe(REF)
    for name in (vm(1), vm(2)):
        await provider.operate(REF, name, SingleDelete())
    cloud.advance(400)
    await provider.delete_group(REF)


async def _of_selftest() -> list[SentRequest]:
    """What the self-test sends besides the requests of its fleets."""
    cloud = EmulatedCloud(throttle=False)
    provider, resources = cloud.provider, Resources(cloud.provider, cloud.region.clock)
    scratch = Scratch(SUBSCRIPTION, REF.resource_group, REF.location, "0123abcd", SIZES[0], ("1",))
    await resources.read(scratch.group_id)
    near = (scratch.id(PROXIMITY_GROUP), scratch.body({}))
    for resource, body in (*scratch.network(), near, *scratch.reservations()):
        await resources.create(resource, body)
    name = f"{scratch.prefix}{vm(1)}"
    await provider.put_group(scratch.ref(WEB), ZONAL, etag=None)
    request = a_request(name, document=a_vm_document(), tags={FLEET: scratch.ref(WEB).name})
    await provider.create(scratch.ref(WEB), request)
    cloud.advance(400)
    await questions.read_permissions(resources)
    await questions.read_protection(scratch, resources, name)
    await questions.read_reservation_list(scratch, resources, name)
    with suppress(SelftestError):  # the emulator runs no script
        await questions.read_nonces(scratch, resources, name, ORIGIN)
    await clean_up(scratch, provider, resources, say=lambda _: None)
    return cloud.transport.sent


async def _after_rare_answers() -> list[SentRequest]:
    """Requests that follow only on answers which the emulator does not give by itself."""
    frontend = {"id": "front", "properties": {"publicIPAddress": {"id": ADDRESS}}}
    rule = {"frontendIPConfiguration": {"id": "front"}, "backendAddressPool": {"id": POOL}}
    balancer = {"inboundNatRules": [{"properties": rule}], "frontendIPConfigurations": [frontend]}
    reservation = {"name": "one", "sku": {"name": "Standard_D2s_v5", "capacity": 1}}
    bodies = {
        "front": {"properties": balancer},
        "capacityReservations": {"value": [reservation]},
        "virtualMachines": {"value": [{"name": vm(1), "id": REF.instance_id(vm(1))}]},
    }
    setup = azure_setup(lambda sent: Reply(200, bodies.get(sent.path.rpartition("/")[2], {})))
    await attempt(setup.provider.nat_ports(REF, POOL, ()))
    await attempt(setup.provider.capacity_reservations(REF, RESERVATIONS))
    await attempt(setup.provider.observe(REF))
    return setup.transport.sent


@contextmanager
def _reached_lines() -> Iterator[set[tuple[str, int]]]:
    reached: set[tuple[str, int]] = set()
    folder = str(ADAPTER)

    def in_adapter(frame: FrameType, _event: str, _value: object) -> Any:
        reached.add((frame.f_code.co_filename, frame.f_lineno))
        return in_adapter

    def on_call(frame: FrameType, _event: str, _value: object) -> Any:
        is_adapter = frame.f_code.co_filename.startswith(folder)
        return in_adapter(frame, _event, _value) if is_adapter else None

    before = sys.gettrace()
    sys.settrace(on_call)
    try:
        yield reached
    finally:
        sys.settrace(before)


def _sending_places() -> Iterator[tuple[str, int]]:
    """Yield the calls that build a request, the calls of the functions that have one, and the methods of the provider."""
    # Leases are in Azure Storage, which is no part of ARM.
    for path in sorted(set(ADAPTER.glob("*.py")) - {ADAPTER / "leases.py"}):
        nodes = list(ast.walk(ast.parse(path.read_text())))
        functions = [one for one in nodes if isinstance(one, ast.AsyncFunctionDef)]
        senders = {one.name for one in functions if any(map(_builds_request, ast.walk(one)))}
        for node in nodes:
            if _builds_request(node) or (isinstance(node, ast.Call) and _name(node) in senders):
                yield str(path), node.lineno
            elif isinstance(node, ast.ClassDef) and node.name.startswith("Azure"):
                public = (one for one in functions if one in node.body and one.name[0] != "_")
                yield from ((str(path), one.lineno) for one in public if one.name != "close")


def _builds_request(node: ast.AST) -> TypeGuard[ast.Call]:
    """A call with only a URL follows a link that Azure gave."""
    if not isinstance(node, ast.Call):
        return False
    is_on_connection = re.search(r"connection(\(\))?\.\w+$", ast.unparse(node.func))
    return _name(node) in _HELPERS or bool(is_on_connection and len(node.args) > 1)


def _name(call: ast.Call) -> str:
    return ast.unparse(call.func).rpartition(".")[2]
