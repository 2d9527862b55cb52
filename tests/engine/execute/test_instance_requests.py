"""Requests to create VMs."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from controller.core.lifecycle.windows_host_names import windows_computer_name
from controller.core.model import tags
from controller.core.model.reasons import Reason
from controller.core.model.steps import Create
from controller.engine.execute.instance_requests import fill_in, instance_request
from controller.engine.system.passwords import LENGTH, new_password
from controller.spec.values import EvictionPolicy, Spot, Template
from providers.base import Document, Priority
from providers.limits import MAX_WINDOWS_COMPUTER_NAME
from providers.simulated.region_file import open_region
from tests.engine.reconcile_setup import DOCUMENT, a_provider, one_pass
from tests.harness.builders import D2S, REF, a_fleet, a_pool

STEP = Create(
    instance="web-000041",
    pool="",
    zone="2",
    fault_domain=None,
    size=D2S,
    priority=Priority.REGULAR,
    reason=Reason.SCALE_OUT,
    why="",
)


def filled(document: Document, os: str = "Linux") -> Document:
    """The document for ``web-000041``."""
    template = Template(document=document, fingerprint="v1:0", os=os)
    return fill_in(a_pool(1, template=template), "web-000041")


@pytest.mark.parametrize(
    ("instance", "name"),
    [
        ("web-000001", "web-1"),
        ("web-000035", "web-z"),
        ("web-000036", "web-10"),
        ("web-999999999", "web-gjdgxr"),
        ("payments-000041", "payments-15"),
        ("payments-api-000041", "paymgx8n-15"),
        ("a-very-long-name-of-36-characters-xyz-1000000", "a-ve9417-lfls"),
    ],
)
def test_windows_names_are_short(instance: str, name: str) -> None:
    """A Windows name has eight characters for the fleet, a hyphen and a base 36 number: at most fifteen."""
    assert windows_computer_name(instance) == name
    assert len(name) <= MAX_WINDOWS_COMPUTER_NAME


def test_windows_names_differ() -> None:
    """Different serial numbers, and fleets whose long names start alike, give different Windows names."""
    names = {windows_computer_name(f"web-{serial:06d}") for serial in range(1, 5000)}
    assert len(names) == 4999
    fleets = {windows_computer_name(f"payments-{region}-000001") for region in range(200)}
    assert len(fleets) == 200


@pytest.mark.parametrize(("os", "name"), [("Linux", "web-000041"), ("Windows", "web-15")])
def test_computer_name_is_filled_in(os: str, name: str) -> None:
    """A Linux computer has the name of its VM, a Windows one its short name."""
    found = filled({"osProfile": {"computerName": "{computerName}"}}, os)
    assert found == {"osProfile": {"computerName": name}}


def test_nested_placeholders_are_filled_in() -> None:
    """Placeholders in lists and nested texts are replaced; other values are unchanged."""
    found = filled({"nics": [{"name": "{name}-nic", "primary": True}], "n": None, "d": 1.5})
    assert found == {"nics": [{"name": "web-000041-nic", "primary": True}], "n": None, "d": 1.5}


def test_scripts_are_not_changed() -> None:
    """In user scripts and data, ``${name}`` is not replaced."""
    document: Document = {
        "extensions": [{"settings": {"commandToExecute": "echo ${name}"}}],
        "userData": "{name}",
        "osProfile": {"customData": "{name}"},
    }
    assert filled(document) == document


def test_request_has_values_of_step_and_pool() -> None:
    """Name, place, size, priority, tags and identities are those of the step and its pool."""
    template = replace(a_pool().template, identity_ids=("/identity",))
    fleet = a_fleet(pools=(a_pool(6, template=template),), tags={"team": "payments"})
    request = instance_request(fleet, STEP)
    assert (request.name, request.zone, request.fault_domain) == ("web-000041", "2", None)
    assert (request.size, request.priority, request.identity_ids) == (
        D2S,
        Priority.REGULAR,
        ("/identity",),
    )
    assert request.tags["team"] == "payments"
    assert request.tags[tags.SERIAL] == "41"
    assert tags.is_owned(REF, request.tags)


@pytest.mark.parametrize(
    ("priority", "policy", "price"),
    [(Priority.REGULAR, None, None), (Priority.SPOT, "Delete", 0.5)],
)
def test_spot_options_are_for_spot_vms(
    priority: Priority, policy: str | None, price: float | None
) -> None:
    """Only a Spot VM of a mixed pool gets an eviction policy and a price."""
    spot = Spot(2, 50, eviction_policy=EvictionPolicy.DELETE, max_price=0.5)
    request = instance_request(a_fleet(spot=spot), replace(STEP, priority=priority))
    assert (request.eviction_policy, request.max_price) == (policy, price)


def test_template_is_that_of_the_pool() -> None:
    """In a fleet with several pools the template is that of the step's pool."""
    pools: list[Any] = [
        a_pool(1, name=name, template=Template({"osProfile": {"adminUsername": name}}, "v1:0"))
        for name in ("linux", "windows")
    ]
    request = instance_request(a_fleet(pools=tuple(pools)), replace(STEP, pool="windows"))
    assert request.document == {"osProfile": {"adminUsername": "windows"}}
    assert request.tags[tags.POOL] == "windows"


WINDOWS: Document = {"osProfile": {"adminUsername": "azureuser", "windowsConfiguration": {}}}


def requested_document(os: str, document: Document) -> Document:
    """The document of a request for one VM."""
    template = Template(document=document, fingerprint="v1:0", os=os)
    fleet = a_fleet(pools=(a_pool(1, template=template),))
    return instance_request(fleet, STEP, lambda: "drawn").document


def test_windows_gets_a_password() -> None:
    """A Windows VM gets a generated password, because Azure requires one."""
    profile = {"adminUsername": "azureuser", "windowsConfiguration": {}, "adminPassword": "drawn"}
    assert requested_document("Windows", WINDOWS) == {"osProfile": profile}


@pytest.mark.parametrize(
    ("os", "document"),
    [
        ("Linux", WINDOWS),
        ("Windows", {"storageProfile": {}}),
        ("Windows", {"osProfile": {"adminPassword": "theirs"}}),
    ],
)
def test_other_vms_get_no_password(os: str, document: Document) -> None:
    """Linux VMs, specialized images and templates with a password get none."""
    assert requested_document(os, document) == document


def test_passwords_meet_azure_rules() -> None:
    """Passwords are long, have all four kinds of characters, and differ."""
    drawn = {new_password() for _ in range(200)}
    assert len(drawn) == 200
    for one in drawn:
        assert len(one) == LENGTH
        assert any(char.islower() for char in one)
        assert any(char.isupper() for char in one)
        assert any(char.isdigit() for char in one)
        assert any(not char.isalnum() for char in one)


def test_password_is_stored_nowhere(tmp_path: Path) -> None:
    """The password of a Windows VM is in no file and in no observation."""
    path = tmp_path / "region.json"
    template = Template(document={**DOCUMENT, **WINDOWS}, fingerprint="v1:0", os="Windows")
    fleet = a_fleet(pools=(a_pool(1, template=template),))
    provider = a_provider()
    with open_region(path) as file:
        assert one_pass(fleet, provider).changed
        file.save(provider.region)
    kept = path.read_text()
    assert "windowsConfiguration" in kept
    assert "adminPassword" not in kept + repr(provider.region.observe(REF))
