"""Bad templates, unhealthy VMs, maintenance, images and backend pools in the simulated region."""

from __future__ import annotations

import base64
from typing import TYPE_CHECKING, Any

import pytest

from providers.base import (
    Health,
    InstallExtension,
    InstallPatches,
    PowerOperation,
    RemoveExtension,
    SetUserData,
    SingleDelete,
    TrafficChange,
)
from providers.simulated.region_file import decode, encode
from providers.simulated.scenario_file import ScenarioError, parse_scenario
from providers.simulated.world.scenario import BadTemplate, Cure, ImageChange, TemplateOutcome
from tests.providers.region_setup import (
    GALLERY_IMAGE,
    POOL,
    REF,
    SETTLE_SECONDS,
    a_region,
    a_request,
    a_vm_document,
    read_instance,
    states_of,
)

if TYPE_CHECKING:
    from providers.base import Operation
    from providers.simulated.region import SimulatedRegion

VM, OTHER = "web-000001", "web-000002"
HEALTH = InstallExtension("health", {"type": "ApplicationHealthLinux"})
BROKEN = base64.b64encode(b"mode: broken").decode()
HEADER = "apiVersion: evenkeel/v1alpha1\nkind: Scenario\nspec:\n"


def start_vm(region: SimulatedRegion, name: str = VM, zone: str = "1", **properties: Any) -> None:
    """Create a VM in the backend pool that reports its health."""
    region.create(REF, a_request(name, zone, document={**a_vm_document(), **properties}))
    region.clock.advance(SETTLE_SECONDS)
    region.operate(REF, name, HEALTH)
    region.clock.advance(20)


def health_after(region: SimulatedRegion, operation: Operation) -> Health:
    """Carry out an operation on the first VM and return its health afterwards."""
    region.operate(REF, VM, operation)
    region.clock.advance(300)
    return read_instance(region).health


@pytest.mark.parametrize("image", ["1.1.0", f"{GALLERY_IMAGE}/versions/1.1.0"])
def test_bad_image_version(image: str) -> None:
    """Only VMs of the bad version are unhealthy and get no connections."""
    region = a_region(bad_templates=(BadTemplate(image=image),))
    start_vm(region)
    region.publish_image("1.1.0")
    start_vm(region, OTHER)
    found = [(one.image_version, one.health) for one in region.observe(REF).instances]
    assert found == [("1.0.0", Health.HEALTHY), ("1.1.0", Health.UNHEALTHY)]
    assert (region.gets_connections(VM), region.gets_connections(OTHER)) == (True, False)


@pytest.mark.parametrize(
    "properties",
    [{"userData": BROKEN}, {"osProfile": {"customData": BROKEN}}, {"licenseType": "broken"}],
)
def test_text_in_template(properties: dict[str, Any]) -> None:
    """A bad template is found by text in user data, custom data or any property."""
    region = a_region(bad_templates=(BadTemplate(contains="broken"),))
    start_vm(region, **properties)
    start_vm(region, OTHER)
    assert [one.health for one in region.observe(REF).instances] == ["Unhealthy", "Healthy"]


def test_changes_in_place_decide_health() -> None:
    """Bad user data or settings make a VM unhealthy after the delay, until they are removed."""
    bad = BadTemplate(contains="broken", outcome=TemplateOutcome.BECOMES_UNHEALTHY, after=400)
    region = a_region(bad_templates=(bad,))
    start_vm(region)
    region.clock.advance(1000)
    assert health_after(region, SetUserData(BROKEN)) is Health.HEALTHY
    region.clock.advance(200)
    assert read_instance(region).health is Health.UNHEALTHY
    assert health_after(region, SetUserData("")) is Health.HEALTHY
    region.operate(REF, VM, InstallExtension("app", {"settings": {"mode": "broken"}}))
    region.clock.advance(500)
    assert read_instance(region).health is Health.UNHEALTHY
    assert health_after(region, RemoveExtension("app")) is Health.HEALTHY


def test_template_fails_to_provision() -> None:
    """A VM of a template that cannot be provisioned ends as Failed."""
    region = a_region()
    region.add(BadTemplate(image=GALLERY_IMAGE, outcome=TemplateOutcome.PROVISIONING_FAILS))
    start_vm(region)
    failure = read_instance(region).failure
    assert states_of(region) == ("Failed", "running")
    assert failure is not None
    assert failure.code == "OSProvisioningClientError"


@pytest.mark.parametrize(
    ("cure", "healthy"),
    [
        (Cure.RESTART, [True, True, True]),
        (Cure.REDEPLOY, [False, True, True]),
        (Cure.REIMAGE, [False, False, True]),
        (None, [False, False, False]),
    ],
)
def test_cures(cure: Cure | None, healthy: list[bool]) -> None:
    """An unhealthy VM recovers with the operation that cures it, and earlier operations do not count."""
    region = a_region()
    start_vm(region)
    health_after(region, PowerOperation.REDEPLOY)
    region.make_unhealthy(VM, cured_by=cure)
    assert read_instance(region).health is Health.UNHEALTHY
    steps = (PowerOperation.RESTART, PowerOperation.REDEPLOY, PowerOperation.REIMAGE)
    assert [health_after(region, step) is Health.HEALTHY for step in steps] == healthy


def test_unhealthy_after_restart() -> None:
    """A VM can be healthy until it boots again."""
    region = a_region()
    start_vm(region)
    region.make_unhealthy(VM, after_restart=True, cured_by=Cure.RESTART)
    assert read_instance(region).health is Health.HEALTHY
    assert health_after(region, InstallPatches("Linux")) is Health.UNHEALTHY
    assert health_after(region, PowerOperation.RESTART) is Health.HEALTHY


def test_unhealthy_zone() -> None:
    """The VMs of one zone are unhealthy for a time."""
    region = a_region()
    start_vm(region)
    start_vm(region, OTHER, "2")
    region.make_unhealthy(zone="2", seconds=100)
    assert [one.health for one in region.observe(REF).instances] == ["Healthy", "Unhealthy"]
    region.clock.advance(100)
    assert read_instance(region, OTHER).health is Health.HEALTHY


def test_no_connections_during_operation() -> None:
    """A VM gets no connections while it restarts or is Down in its pool."""
    region = a_region()
    start_vm(region)
    region.operate(REF, VM, PowerOperation.RESTART)
    assert not region.gets_connections(VM)
    region.clock.advance(60)
    assert region.gets_connections(VM, POOL)
    region.change_traffic(REF, TrafficChange(POOL, {VM: ()}, {}))
    assert not region.gets_connections(VM)


def test_maintenance_spares_new_vms() -> None:
    """Maintenance is offered for the VMs that existed at its start, for a week."""
    region = a_region(instances=1)
    region.offer_maintenance()
    region.clock.advance(1)
    start_vm(region, OTHER)
    assert [one.maintenance_until is None for one in region.observe(REF).instances] == [False, True]
    region.clock.advance(7 * 86400)
    assert read_instance(region).maintenance_until is None


def test_version_exists_once_published() -> None:
    """A version exists from its publication until its deletion, and then `latest` is the one before."""
    changes = (ImageChange(100, version="2.0.0"), ImageChange(200, version="2.0.0", delete=True))
    region = a_region(images=changes)
    found = []
    for _ in range(3):
        found.append(region.image_exists({"id": f"{GALLERY_IMAGE}/versions/2.0.0"}))
        region.clock.advance(100)
    start_vm(region)
    assert (found, read_instance(region).image_version) == ([False, True, False], "1.0.0")


def test_state_file_keeps_everything() -> None:
    """A saved region has the same health, admin states, offers and operations, also of deleted VMs."""
    region = a_region()
    start_vm(region)
    start_vm(region, OTHER)
    region.operate(REF, OTHER, PowerOperation.RESTART)
    region.operate(REF, OTHER, SingleDelete())
    health_after(region, InstallPatches("Linux"))
    region.make_unhealthy(VM)
    region.offer_maintenance(VM)
    region.change_traffic(REF, TrafficChange(POOL, {VM: ()}, {}))
    loaded = decode(encode(region))
    assert loaded.observe(REF) == region.observe(REF)
    assert loaded.traffic(REF, POOL, [VM, OTHER]) == {VM: False}
    assert [loaded.operations_of(name) for name in (VM, OTHER)] == [
        ("installPatches",),
        ("restart",),
    ]


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("badTemplates: [{after: 5}]", "needs image or contains"),
        ("images: [{at: 5}]", "needs version or delete"),
        ("unhealthy: [{curedBy: prayer}]", "'restart', 'redeploy' or 'reimage'"),
        ("maintenance: [{duration: 99999999999999}]", "less than or equal"),
    ],
)
def test_invalid_parts(line: str, message: str) -> None:
    """An incomplete or impossible part of a scenario is an error with its line."""
    with pytest.raises(ScenarioError, match=f":4:.*{message}"):
        parse_scenario(f"{HEADER}  {line}\n")
