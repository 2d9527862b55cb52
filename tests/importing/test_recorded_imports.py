"""VMs and VM profiles that Azure itself has returned become valid specs that describe them."""

from __future__ import annotations

from typing import Any

import pytest

from controller.core.lifecycle.drift import _compare
from controller.importing.fleet_spec import describe
from controller.importing.inventory import Inventory, UnsuitableError, at, text
from controller.importing.valid_spec import finish
from providers.base import ScaleSetRef
from tests.harness.conformance.corpus_gate import the_corpus
from tests.harness.conformance.recordings import exchanges, recordings
from tests.importing.existing_sets import SUBNET, SUBSCRIPTION

AT_LEAST = 40
NIC = {"properties": {"ipConfigurations": [{"properties": {"subnet": {"id": SUBNET}}}]}}


def recorded_resources() -> dict[str, Any]:
    """Return the last answer for each resource by its id in lower case."""
    found = {}
    for path in recordings(the_corpus("imports of recorded VMs", AT_LEAST)):
        for one in exchanges(path):
            body = one.body if (one.method, one.status) == ("GET", 200) else None
            for row in body.get("value", [body]) if isinstance(body, dict) else ():
                if at(row, "properties") and at(row, "type"):
                    found[text(row, "id").lower()] = row
    return found


def as_inventory(resource: Any, related: dict[str, Any]) -> Inventory | None:
    """Put a recorded VM into a scale set. Most recordings lack the network interface."""
    ref = ScaleSetRef(
        SUBSCRIPTION, "rg", "set", text(resource, "location").replace(" ", "").lower()
    )
    kind = text(resource, "type").lower()
    if kind == "microsoft.compute/virtualmachinescalesets":
        return Inventory(ref, resource | {"id": ref.id}, related=related)
    if kind != "microsoft.compute/virtualmachines":
        return None
    nics = at(resource, "properties.networkProfile.networkInterfaces") or ()
    scale_set = {"zones": resource.get("zones"), "properties": {"orchestrationMode": "Flexible"}}
    return Inventory(
        ref, scale_set, (resource,), {one["id"].lower(): NIC for one in nics} | related
    )


@pytest.mark.slow
def test_recorded_resources_are_described() -> None:
    """Each scale set and each VM gets a valid spec, which differs from it only in passwords, as a comment says."""
    related, count = recorded_resources(), 0
    for resource in related.values():
        inventory = as_inventory(resource, related)
        try:
            spec = None if inventory is None else finish(describe(inventory, "web"))
        except UnsuitableError:
            spec = None
        if spec is None:
            continue
        count += 1
        model = at(resource, "properties.virtualMachineProfile") or resource["properties"]
        for drift in _compare("", spec.fleet.pools[0].template.document, model):
            assert drift.path.endswith(".disablePasswordAuthentication"), (resource["id"], drift)
            assert "Login by password is enabled" in spec.text
    assert count >= AT_LEAST
