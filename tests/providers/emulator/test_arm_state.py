"""An emulator that is restarted with the same file continues with the same state."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from providers.emulator.hosting import RegionOptions, loaded_region
from providers.emulator.http.emulator import Settings
from providers.emulator.services import make_emulator
from providers.simulated.region_file import RegionFileError, decode, encode
from providers.simulated.world.scenario import Scenario
from tests.harness.fakes.arm_clients import (
    LOCKS,
    RESOURCE_GROUP,
    SCALE_SET,
    VM,
    VMS,
    Client,
    a_client,
    a_client_with_scale_set,
    a_scale_set_with_profile,
    a_vm,
)
from tests.providers.region_setup import REF, START

if TYPE_CHECKING:
    from pathlib import Path


def restart(client: Client) -> Client:
    """Save and load the region, and return a client of a new emulator."""
    region = decode(encode(client.emulator.region))
    return Client(make_emulator(region, client.emulator.settings))


def test_resources_survive_a_restart() -> None:
    """After a restart all resources are the same."""
    client = a_client(Settings(throttle=False))
    client.send("PUT", SCALE_SET, a_scale_set_with_profile(1))
    client.send("PUT", VM, a_vm(priority="Regular", tags={"a": "b"}))
    client.wait()
    client.send("PUT", f"{VM}/extensions/x", {"properties": {"type": "CustomScript"}})
    disk = f"{RESOURCE_GROUP}/providers/Microsoft.Compute/disks/mine"
    client.send("PUT", disk, {"location": "westeurope"})
    client.send("PUT", f"{VM}/{LOCKS}/keep", {"properties": {"level": "ReadOnly", "notes": "n"}})
    paths = (
        VM,
        SCALE_SET,
        RESOURCE_GROUP,
        VMS,
        f"{VM}/extensions/x",
        disk,
        f"{RESOURCE_GROUP}/{LOCKS}",
    )
    before = {path: client.get(path).json for path in paths}
    after = restart(client)
    assert {path: after.get(path).json for path in paths} == before


def test_operations_survive_a_restart() -> None:
    """An operation continues after a restart."""
    client = a_client_with_scale_set()
    creation = client.send("PUT", VM, a_vm())
    after = restart(client)
    assert after.poll(creation).json["status"] == "InProgress"
    after.wait()
    assert after.poll(creation).json["status"] == "Succeeded"


def test_batch_deletion_survives_a_restart() -> None:
    """A batch deletion that was half finished ends after a restart."""
    client = a_client_with_scale_set(instances=2)
    deletion = client.send(
        "POST", f"{SCALE_SET}/delete", {"instanceIds": ["web-000001", "web-000002"]}
    )
    dues = sorted(record.life.due or 0.0 for record in client.emulator.world.vms)
    client.wait(dues[0] - client.emulator.now + 0.001)
    assert client.poll(deletion).json["status"] == "InProgress"
    after = restart(client)
    after.wait()
    assert after.poll(deletion).json["status"] == "Succeeded"


def test_group_deletion_survives_a_restart() -> None:
    """The deletion of a resource group continues after a restart."""
    client = a_client_with_scale_set(instances=1)
    deletion = client.send("DELETE", RESOURCE_GROUP)
    after = restart(client)
    after.wait()
    assert after.follow(deletion.headers["location"]).status == 202
    after.wait()
    assert after.follow(deletion.headers["location"]).status == 200
    assert after.get(RESOURCE_GROUP).status == 404


def test_operation_names_stay_unique() -> None:
    """Operations after a restart have new names."""
    client = a_client_with_scale_set(instances=1)
    first = client.send("POST", f"{VM}/restart").headers["azure-asyncoperation"]
    after = restart(client)
    after.wait()
    second = after.send("POST", f"{VM}/restart").headers["azure-asyncoperation"]
    assert first.partition("?")[0] != second.partition("?")[0]


def test_simulated_provider_reads_the_file() -> None:
    """The simulated provider reads VMs that were created over ARM from the same file."""
    client = a_client_with_scale_set(instances=2)
    region = decode(encode(client.emulator.region))
    snapshot = region.observe(REF)
    assert [instance.name for instance in snapshot.instances] == ["web-000001", "web-000002"]
    assert snapshot.scale_set is not None


def test_scale_set_that_was_created_without_arm() -> None:
    """A scale set that was created without ARM is returned as one without a profile."""
    client = a_client_with_scale_set()
    client.emulator.documents.delete(SCALE_SET)
    scale_set = client.get(SCALE_SET).json
    assert "sku" not in scale_set
    assert scale_set["properties"]["orchestrationMode"] == "Flexible"


def test_file_is_locked(tmp_path: Path) -> None:
    """The region file is locked while an emulator uses it, and saved at the end."""
    state = tmp_path / "region.json"
    options = RegionOptions(START, state=state, seed=3)
    with loaded_region(options) as first:
        Client(make_emulator(first.region)).send("PUT", RESOURCE_GROUP, {"location": "westeurope"})
        with (
            pytest.raises(RegionFileError, match="in use by another command"),
            loaded_region(options),
        ):
            pass
    with loaded_region(options) as second:
        assert Client(make_emulator(second.region)).get(RESOURCE_GROUP).status == 200


def test_other_scenario_is_refused(tmp_path: Path) -> None:
    """A region file cannot be used with another scenario than at its creation."""
    state = tmp_path / "region.json"
    with loaded_region(RegionOptions(START, state=state, scenario=Scenario(list_lag=5))):
        pass
    other = RegionOptions(START, state=state, scenario=Scenario(list_lag=9))
    with (
        pytest.raises(RegionFileError, match="was created with another scenario"),
        loaded_region(other),
    ):
        pass


def test_strict_can_be_switched_on(tmp_path: Path) -> None:
    """An existing region can become strict; its resources remain."""
    state = tmp_path / "region.json"
    with loaded_region(RegionOptions(START, state=state)) as first:
        Client(make_emulator(first.region)).send("PUT", RESOURCE_GROUP, {"location": "westeurope"})
    with loaded_region(RegionOptions(START, state=state, strict=True)) as strict:
        client = Client(make_emulator(strict.region))
        assert client.send("PUT", SCALE_SET, a_scale_set_with_profile(0)).status == 201
        assert (
            client.send(
                "PUT", SCALE_SET.replace("web-rg", "x-rg"), a_scale_set_with_profile(0)
            ).status
            == 404
        )
