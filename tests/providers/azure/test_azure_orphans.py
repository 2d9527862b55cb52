"""Orphaned resources over ARM: which requests are sent, and in which order."""

from __future__ import annotations

import json
from dataclasses import replace
from datetime import timedelta

import pytest

from controller.core.model import tags
from controller.core.model.observed import Memory
from controller.core.model.steps import Plan
from controller.engine.converge import EndReason, converge
from controller.engine.reconciler import run_pass
from controller.spec.values import Fleet
from providers.azure.network import IMPLIED as PROVIDER_HEADER
from providers.base import Document, OrphanKind
from providers.emulator.http.envelope import IMPLIED as EMULATOR_HEADER
from providers.simulated.region import SimulatedRegion
from providers.simulated.world.scenario import DeletionFault, Scenario
from tests.harness.builders import NOW, REF, TEMPLATE, a_fleet, a_pool
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.harness.fakes.fake_arm import Reply, SentRequest, an_error
from tests.providers.cloud_under_test import (
    list_instances,
    orphans_of_deleted_instance,
    read_orphans,
)
from tests.providers.region_setup import SETTLE_SECONDS, VM_WITH_PUBLIC_IP, a_request, run

pytestmark = pytest.mark.slow

GRACE_SECONDS = 1800.0
VM_DOCUMENT: Document = {
    **VM_WITH_PUBLIC_IP,
    "networkProfile": {
        "networkInterfaceConfigurations": [
            {
                "name": "{name}-nic",
                "properties": {
                    "deleteOption": "Delete",
                    "ipConfigurations": [
                        {
                            "name": "ipv4",
                            "properties": {
                                "publicIPAddressConfiguration": {
                                    "name": "ip",
                                    "properties": {"deleteOption": "Delete"},
                                }
                            },
                        }
                    ],
                },
            }
        ]
    },
}


def fleet_of(replicas: int) -> Fleet:
    """A fleet whose VMs have a NIC, a public address and a disk."""
    return a_fleet(pools=(a_pool(replicas, template=replace(TEMPLATE, document=VM_DOCUMENT)),))


def cloud_with_orphans() -> tuple[EmulatedCloud, Memory]:
    """A cloud whose fleet of two has lost one VM, and the memory of the process that deleted it.

    Later requests are recorded.
    """
    scenario = Scenario(deletions=(DeletionFault(),))
    cloud = EmulatedCloud(SimulatedRegion.fresh(NOW, seed=1, scenario=scenario))
    done = run(
        converge(
            [fleet_of(2)],
            cloud.provider,
            cloud.region.clock,
            timeout_seconds=3600,
            on_pass=lambda _: None,
        )
    )
    assert done.end is EndReason.CONVERGED
    memory = run(run_pass(fleet_of(1), cloud.provider, cloud.region.clock)).memory
    cloud.advance(90)
    cloud.transport.sent.clear()
    return cloud, memory


def reconcile(cloud: EmulatedCloud, memory: Memory | None = None, *, replicas: int = 1) -> Plan:
    """Make one pass, without knowledge of earlier ones unless ``memory`` is given."""
    report = run(run_pass(fleet_of(replicas), cloud.provider, cloud.region.clock, memory=memory))
    assert report.plan is not None, report.error_messages
    assert not report.error_messages
    return report.plan


def changes(cloud: EmulatedCloud) -> list[str]:
    """Return method and resource type of each change."""
    sent = [one for one in cloud.transport.sent if one.method != "GET"]
    return [f"{one.method} {one.path.split('/')[-2]}" for one in sent]


@pytest.mark.slow
def test_orphans_are_tagged_before_deletion() -> None:
    """Orphaned resources that are free are tagged first, and deleted half an hour later."""
    cloud, memory = cloud_with_orphans()
    plan = reconcile(cloud, memory)
    assert len(plan.sweeps) == 3
    assert changes(cloud) == ["PATCH tags"] * 3
    assert sum(one.path.endswith("/resources") for one in cloud.transport.sent) == 1
    marked = [tags.LEFT_OVER in one.tags for one in cloud.region.orphans(REF)]
    assert marked == [True] * 3
    for _ in range(6):
        cloud.advance(GRACE_SECONDS)
        reconcile(cloud)
    assert cloud.region.orphans(REF) == ()
    cloud.transport.sent.clear()
    assert not reconcile(cloud).sweeps
    assert changes(cloud) == []


@pytest.mark.slow
def test_orphans_are_read_before_deletion() -> None:
    """Right before each DELETE, the resource, its VM and the locks are read."""
    cloud, memory = cloud_with_orphans()
    reconcile(cloud, memory)
    cloud.advance(GRACE_SECONDS)
    cloud.transport.sent.clear()
    reconcile(cloud)
    (index,) = [number for number, one in enumerate(cloud.transport.sent) if one.method == "DELETE"]
    deleted = cloud.transport.sent[index].path
    before = cloud.transport.sent[index - 4 : index]
    assert {one.method for one in before} == {"GET"}
    paths = {one.path for one in before}
    assert deleted in paths
    assert any("/virtualMachines/web-00000" in path for path in paths)
    assert any(path.endswith("/locks") for path in paths)


def test_disk_shows_its_creation_time() -> None:
    """A disk shows its creation time, also if a new VM has the name of its former VM."""
    cloud = EmulatedCloud(SimulatedRegion.fresh(NOW, seed=1))
    disk = orphans_of_deleted_instance(cloud)[OrphanKind.DISK]
    orphaned = read_orphans(cloud, disk.id)[OrphanKind.DISK]
    run(cloud.provider.create(cloud.ref, a_request("web-000001", document=VM_WITH_PUBLIC_IP)))
    cloud.advance(SETTLE_SECONDS)
    with_new_vm = read_orphans(cloud, disk.id)[OrphanKind.DISK]
    assert (orphaned.owner_exists, orphaned.owner_created_at) == (False, None)
    assert (with_new_vm.owner_exists, with_new_vm.used_by) == (True, None)
    assert with_new_vm.owner_created_at == list_instances(cloud)["web-000001"].created_at
    assert with_new_vm.created_at is not None
    assert with_new_vm.owner_created_at is not None
    assert with_new_vm.created_at == orphaned.created_at
    assert with_new_vm.created_at < with_new_vm.owner_created_at


def test_unlisted_orphans_are_kept() -> None:
    """Without permission to list resources, the pass continues and deletes no orphaned resources."""
    cloud, _ = cloud_with_orphans()
    answer = cloud.transport.answer

    def refusing(sent: SentRequest) -> Reply | Exception:
        if sent.path.endswith("/resources"):
            return an_error(403, "AuthorizationFailed")
        return answer(sent)

    cloud.transport.answer = refusing
    assert not reconcile(cloud).sweeps
    assert changes(cloud) == []


def test_complete_fleet_lists_no_orphans() -> None:
    """A fleet that has not lost a VM needs no request for orphaned resources."""
    cloud = EmulatedCloud(SimulatedRegion.fresh(NOW, seed=1))
    for _ in range(3):
        reconcile(cloud, replicas=2)
        cloud.advance(90)
    assert not any(one.path.endswith("/resources") for one in cloud.transport.sent)


def test_implied_header_has_one_name() -> None:
    """Emulator and provider use the same header for resources that a reference creates."""
    assert EMULATOR_HEADER == PROVIDER_HEADER


@pytest.mark.parametrize(("minutes", "kept"), [(-1, 0), (5, 1)])
def test_disk_that_was_attached_again_is_kept(minutes: int, kept: int) -> None:
    """A disk that was detached after it was marked is kept and reported, although no pass saw it in use."""
    cloud, memory = cloud_with_orphans()
    reconcile(cloud, memory)
    answer, detached = cloud.transport.answer, cloud.region.clock.now + timedelta(minutes=minutes)

    def with_time(sent: SentRequest) -> Reply | Exception:
        reply = answer(sent)
        if sent.method == "GET" and sent.path.split("/")[-2] == "disks" and reply.status == 200:
            body = json.loads(reply.content)
            body["properties"]["LastOwnershipUpdateTime"] = detached.isoformat()
            return Reply(body=body)
        return reply

    cloud.transport.answer = with_time
    for _ in range(4):
        cloud.advance(GRACE_SECONDS)
        plan = reconcile(cloud)
    assert ["/disks/" in one.id for one in cloud.region.orphans(REF)] == [True] * kept
    assert sum("detached on purpose" in note for note in plan.notes) == kept
