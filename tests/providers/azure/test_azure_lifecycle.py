"""Requests and answers for backend pools, images and patches that the emulator does not produce by itself."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from providers.azure.http.pipeline import ConnectionOptions
from providers.azure.http.rate_limits import Rates
from providers.base import InstallPatches, TrafficChange
from providers.errors import Conflict, ProviderError, Rejected, Transient
from tests.harness.fakes.emulated_azure import EmulatedCloud, send_to_emulator
from tests.harness.fakes.fake_arm import Reply, azure_setup
from tests.providers.lifecycle_contract import (
    OTHER,
    VM,
    change_traffic,
    start,
    traffic,
    with_version,
)
from tests.providers.region_setup import BALANCER, IMAGES, POOL, REF, run

if TYPE_CHECKING:
    from tests.harness.fakes.fake_arm import SentRequest

NIC = f"{REF.resource_group_id}/providers/Microsoft.Network/networkInterfaces/web-1"
STOP = TrafficChange(POOL, {VM: (NIC,)}, {})
PROBED = {"backendAddressPool": {"id": POOL.upper()}, "probe": {"id": f"{BALANCER}/probes/http"}}


def an_address(nic: str, **properties: str) -> dict[str, Any]:
    """An entry of a pool for a NIC, as in recorded answers."""
    configuration = {"id": f"{nic}/ipConfigurations/ip"}
    return {
        "name": nic[-6:],
        "properties": {"networkInterfaceIPConfiguration": configuration, **properties},
    }


ADDRESSES = [
    an_address(NIC.upper()),
    an_address(f"{NIC}0", adminState="Up"),
    {"name": "by-ip", "properties": {"ipAddress": "10.0.0.9"}},
]


def changes_sent(rules: list[Any], etag: str | None = 'W/"7"') -> list[SentRequest]:
    """Stop one VM's traffic in a pool with these rules, and return the changes that were sent."""
    properties = {"drainPeriodInSeconds": 30, "loadBalancerBackendAddresses": ADDRESSES}
    balancer = {
        "backendAddressPools": [
            {"id": POOL, "name": "web", "etag": etag, "properties": properties}
        ],
        "loadBalancingRules": [{"properties": rule} for rule in rules],
    }
    setup = azure_setup(lambda _sent: Reply(200, {"properties": balancer}))
    run(setup.provider.change_traffic(REF, STOP))
    return [sent for sent in setup.transport.sent if sent.method != "GET"]


def test_pool_keeps_other_entries() -> None:
    """One conditional PUT changes the admin state of the VM and nothing else."""
    (sent,) = changes_sent([PROBED])
    addresses = [an_address(NIC.upper(), adminState="Down"), *ADDRESSES[1:]]
    assert (sent.method, sent.path, sent.headers["If-Match"]) == ("PUT", POOL, 'W/"7"')
    assert json.loads(sent.content)["properties"] == {
        "drainPeriodInSeconds": 30,
        "loadBalancerBackendAddresses": addresses,
    }


def test_outbound_pool_is_ignored() -> None:
    """A pool that no load-balancing rule uses is not changed."""
    assert changes_sent([{"backendAddressPool": {"id": f"{POOL}-2"}}]) == []


def test_unsafe_changes_are_not_sent() -> None:
    """A pool is not changed without an etag, or if one of its rules has no probe."""
    with pytest.raises(Transient, match="NoEtag"):
        changes_sent([PROBED], etag=None)
    with pytest.raises(Rejected, match="NoHealthProbe"):
        changes_sent([PROBED, {"backendAddressPools": [{"id": POOL}]}])


def test_repeated_change_is_not_written() -> None:
    """Stopping traffic that is already stopped sends no change."""
    cloud = EmulatedCloud()
    start(cloud, VM)
    change_traffic(cloud, stop=[VM])
    cloud.transport.sent.clear()
    change_traffic(cloud, stop=[VM])
    assert {sent.method for sent in cloud.transport.sent} == {"GET"}


def test_concurrent_change_is_kept() -> None:
    """If someone changes the pool between the read and the PUT, the PUT fails and their change stays."""
    cloud = EmulatedCloud()
    start(cloud, VM, OTHER)

    def answer(sent: SentRequest) -> Reply:
        if sent.method == "PUT":
            cloud.region.change_traffic(REF, TrafficChange(POOL, {OTHER: ()}, {}))
        return send_to_emulator(cloud.emulator, sent)

    cloud.transport.answer = answer
    with pytest.raises(Conflict, match="PreconditionFailed"):
        change_traffic(cloud, stop=[VM])
    assert traffic(cloud) == {VM: True, OTHER: False}


def test_read_only_run_keeps_traffic() -> None:
    """A read-only provider reads a pool, but does not change it."""
    cloud = EmulatedCloud()
    start(cloud, VM)
    clock = cloud.region.clock
    options = ConnectionOptions(Rates(clock, published_limits=False), clock)
    reader = EmulatedCloud(cloud.region, options=replace(options, read_only=True))
    with pytest.raises(ProviderError):
        change_traffic(reader, stop=[VM])
    assert traffic(reader) == {VM: True}


def an_error(status: int, code: str) -> Reply:
    """An error answer of ARM."""
    return Reply(status, {"error": {"code": code, "message": "no"}})


def a_version(*regions: str, **profile: bool) -> dict[str, Any]:
    """A version in a gallery."""
    targets = [{"name": name} for name in regions]
    return {"properties": {"publishingProfile": {"targetRegions": targets, **profile}}}


@pytest.mark.parametrize(
    ("reply", "expected"),
    [
        (Reply(200, a_version("East US", "West Europe")), True),
        (Reply(200, a_version("East US")), False),
        (Reply(200, {"properties": {"provisioningState": "Deleting"}}), False),
        (
            Reply(200, {"properties": {"imageDeprecationStatus": {"imageState": "Deprecated"}}}),
            False,
        ),
        (an_error(404, "ResourceNotFound"), False),
        (an_error(404, "InvalidResourceType"), None),
        (an_error(403, "AuthorizationFailed"), None),
        (an_error(500, "InternalServerError"), None),
        (Reply(404, b"<html>"), None),
        (Reply(200, b'{"prop'), None),
    ],
)
def test_image_answers(reply: Reply, expected: bool | None) -> None:
    """An image is missing only if Azure says so; other failures leave it unknown."""
    provider = azure_setup(lambda _sent: reply).provider
    assert run(provider.image_exists(REF, with_version(IMAGES["gallery"], "1.0.0"))) is expected


def test_latest_needs_a_candidate() -> None:
    """`latest` does not exist if all versions are excluded from it or are in other regions."""
    page = {"value": [a_version("West Europe", excludeFromLatest=True), a_version("East US")]}
    provider = azure_setup(lambda _sent: Reply(200, page)).provider
    assert run(provider.image_exists(REF, IMAGES["gallery"])) is False


@pytest.mark.parametrize(
    ("system", "key"), [("Linux", "linuxParameters"), ("Windows", "windowsParameters")]
)
def test_patch_request(system: str, key: str) -> None:
    """Patches are requested with the parameters of the guest's operating system."""
    setup = azure_setup(lambda _sent: Reply(202))
    run(setup.provider.operate(REF, VM, InstallPatches(system)))
    (sent,) = setup.transport.sent
    assert json.loads(sent.content) == {
        "maximumDuration": "PT2H",
        "rebootSetting": "IfRequired",
        key: {"classificationsToInclude": ["Critical", "Security"]},
    }


@pytest.mark.parametrize(("region", "versions"), [("West Europe", []), ("East US", ["2.0.0"])])
def test_version_excluded_in_one_region(region: str, versions: list[str]) -> None:
    """A version that is excluded from `latest` in a region is no candidate there, and only there."""
    version = {"name": "2.0.0", **a_version("West Europe", "East US", excludeFromLatest=False)}
    for target in version["properties"]["publishingProfile"]["targetRegions"]:
        target["excludeFromLatest"] = target["name"] == region
    provider = azure_setup(lambda _sent: Reply(200, {"value": [version]})).provider
    assert run(provider.image_versions(REF, IMAGES["gallery"])) == versions
    assert run(provider.image_exists(REF, IMAGES["gallery"])) is bool(versions)
