"""Azure's SDK ``azure-mgmt-compute``, unchanged, with the emulator over HTTPS."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest
from azure.core import MatchConditions
from azure.core.exceptions import (
    HttpResponseError,
    ResourceExistsError,
    ResourceModifiedError,
    ResourceNotFoundError,
)

from providers.simulated.world.scenario import CapacityLimit
from tests.harness.fakes.arm_clients import SCALE_SET_FILTER, a_client, a_scale_set, a_vm
from tests.harness.fakes.arm_server import sdk_client
from tests.providers.region_setup import run

if TYPE_CHECKING:
    from pathlib import Path

RESOURCE_GROUP = "web-rg"


async def create_scale_set(client: Any) -> Any:
    """Create the scale set and wait for it."""
    poller = await client.virtual_machine_scale_sets.begin_create_or_update(
        RESOURCE_GROUP, "web", a_scale_set()
    )
    return await poller.result()


async def create_vm(client: Any, name: str, **overrides: Any) -> Any:
    """Create a VM and wait for it."""
    poller = await client.virtual_machines.begin_create_or_update(
        RESOURCE_GROUP, name, a_vm(**overrides)
    )
    return await poller.result()


def test_creation_and_deletion(tmp_path: Path) -> None:
    """A scale set and its VMs are created, listed and deleted; the SDK waits as Retry-After says."""

    async def story() -> None:
        async with sdk_client(a_client().emulator, tmp_path) as (client, transport):
            scale_set = await create_scale_set(client)
            assert (scale_set.provisioning_state, scale_set.orchestration_mode) == (
                "Succeeded",
                "Flexible",
            )
            states = [
                (await create_vm(client, f"web-{number}")).provisioning_state for number in (1, 2)
            ]
            assert states == ["Succeeded", "Succeeded"]
            assert transport.slept == [61, 35, 35, 35, 35]
            names = [
                vm.name
                async for vm in client.virtual_machines.list(
                    RESOURCE_GROUP, filter=SCALE_SET_FILTER
                )
            ]
            assert names == ["web-1", "web-2"]
            batch = await client.virtual_machine_scale_sets.begin_delete_instances(
                RESOURCE_GROUP, "web", {"instanceIds": names}, force_deletion=False
            )
            await batch.result()
            assert [vm async for vm in client.virtual_machines.list(RESOURCE_GROUP)] == []

    run(story())


def test_single_deletion(tmp_path: Path) -> None:
    """Deleting a VM twice succeeds; afterwards it is not found."""

    async def story() -> None:
        async with sdk_client(a_client().emulator, tmp_path) as (client, _):
            await create_scale_set(client)
            await create_vm(client, "web-1")
            for _ in range(2):
                poller = await client.virtual_machines.begin_delete(RESOURCE_GROUP, "web-1")
                await poller.result()
            with pytest.raises(ResourceNotFoundError):
                await client.virtual_machines.get(RESOURCE_GROUP, "web-1")

    run(story())


def test_power_and_view(tmp_path: Path) -> None:
    """A VM is deallocated and started, and its instance view shows it."""

    async def story() -> None:
        async with sdk_client(a_client().emulator, tmp_path) as (client, _):
            await create_scale_set(client)
            await create_vm(client, "web-1")
            codes = []
            for begin in (
                client.virtual_machines.begin_deallocate,
                client.virtual_machines.begin_start,
            ):
                await (await begin(RESOURCE_GROUP, "web-1")).result()
                view = await client.virtual_machines.instance_view(RESOURCE_GROUP, "web-1")
                codes.append(view.statuses[-1].code)
            assert codes == ["PowerState/deallocated", "PowerState/running"]

    run(story())


def test_etags_through_the_sdk(tmp_path: Path) -> None:
    """The SDK's match conditions protect a creation and a write."""

    async def story() -> None:
        async with sdk_client(a_client().emulator, tmp_path) as (client, _):
            scale_sets = client.virtual_machine_scale_sets
            scale_set = await create_scale_set(client)
            with pytest.raises(ResourceExistsError):
                await scale_sets.begin_create_or_update(
                    RESOURCE_GROUP,
                    "web",
                    a_scale_set(),
                    etag="*",
                    match_condition=MatchConditions.IfMissing,
                )
            condition: dict[str, Any] = {
                "etag": scale_set.etag,
                "match_condition": MatchConditions.IfNotModified,
            }
            await (
                await scale_sets.begin_update(
                    RESOURCE_GROUP, "web", {"tags": {"a": "1"}}, **condition
                )
            ).result()
            with pytest.raises(ResourceModifiedError):
                await scale_sets.begin_update(
                    RESOURCE_GROUP, "web", {"tags": {"a": "2"}}, **condition
                )

    run(story())


def test_failed_creation_through_the_sdk(tmp_path: Path) -> None:
    """If a creation fails after it was accepted, the SDK raises Azure's error."""

    async def story() -> None:
        client_in_process = a_client(capacity=(CapacityLimit(0, zone="1"),))
        async with sdk_client(client_in_process.emulator, tmp_path) as (client, _):
            await create_scale_set(client)
            with pytest.raises(HttpResponseError) as error:
                await create_vm(client, "web-1")
            assert error.value.error is not None
            assert error.value.error.code == "ZonalAllocationFailed"
            vm = await client.virtual_machines.get(RESOURCE_GROUP, "web-1")
            assert vm.provisioning_state == "Failed"

    run(story())


def test_pages_through_the_sdk(tmp_path: Path) -> None:
    """The SDK follows links, also after empty pages."""

    async def story() -> None:
        emulator = a_client(page_size=2, empty_pages=1).emulator
        async with sdk_client(emulator, tmp_path) as (client, _):
            await create_scale_set(client)
            for number in range(5):
                await create_vm(client, f"web-{number}")
            listed = client.virtual_machines.list(
                RESOURCE_GROUP, filter=SCALE_SET_FILTER, expand="instanceView"
            )
            assert len([vm async for vm in listed]) == 5

    run(story())


@pytest.mark.slow
def test_catalog_through_the_sdk(tmp_path: Path) -> None:
    """The SDK reads sizes, usages and disks."""

    async def story() -> None:
        async with sdk_client(a_client().emulator, tmp_path) as (client, _):
            await create_scale_set(client)
            await create_vm(client, "web-1")
            skus = client.resource_skus.list(filter="location eq 'westeurope'")
            names = [sku.name async for sku in skus]
            used = {
                line.name.value: line.current_value
                async for line in client.usage.list("westeurope")
            }
            disks = [disk.managed_by async for disk in client.disks.list()]
            assert "Standard_D2s_v5" in names
            assert used["cores"] == 2
            assert len(disks) == 1

    run(story())
