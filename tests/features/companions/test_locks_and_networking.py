"""The recipe for locks on single VMs, and the check that a size has accelerated networking."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from controller.core.model.observed import Memory
from controller.core.plan import plan
from providers.arm_templates.evaluation import Scope
from providers.emulator.deployments.template_resources import parse_template
from providers.emulator.http.emulator import Settings
from providers.emulator.services import make_emulator
from tests.harness.builders import SUBSCRIPTION
from tests.harness.fakes.emulated_azure import send_to_emulator
from tests.harness.fakes.fake_arm import SentRequest
from tests.harness.running_fleet import RunningFleet, template, vm
from tests.harness.source_files import ROOT

pytestmark = pytest.mark.slow


def test_locks_of_the_recipe_protect_vms() -> None:
    """C8: The VMs that the recipe locks survive a DELETE by a person and a scale-in, until their locks are removed."""
    fleet = RunningFleet()
    emulator = make_emulator(fleet.region, Settings(speed=0, throttle=False))

    def send(method: str, path: str, body: object = None, version: str = "2020-05-01") -> int:
        content = json.dumps(body).encode() if body else b""
        sent = SentRequest(
            method, path, {"api-version": version}, {"Authorization": "Bearer any"}, content
        )
        return send_to_emulator(emulator, sent).status

    recipe = json.loads((ROOT / "deploy" / "recipes" / "locks.json").read_text())
    given = {"vms": {"value": [vm(1), vm(3)]}, "notes": {"value": "ana: analysis"}}
    scope = Scope(SUBSCRIPTION, "web-rg", "westeurope", lambda *_: None, lambda *_: [])
    locks = parse_template(recipe, given, scope).resources
    assert [send("PUT", one.id, one.document) for one in locks] == [201, 201]
    assert send("DELETE", fleet.fleet.ref.instance_id(vm(1)), version="2024-07-01") == 409
    fleet.edit(replicas=0)
    fleet.run(10)
    assert (set(fleet.vms), fleet.stalled) == ({vm(1), vm(3)}, "Locked")
    assert [send("DELETE", one.id) for one in locks] == [200, 200]
    fleet.converge()
    assert fleet.vms == {}


@pytest.mark.parametrize(
    ("is_wanted", "size"), [(True, "Standard_D2as_v5"), (False, "Standard_D2s_v5")]
)
def test_size_without_accelerated_networking_is_skipped(size: str, *, is_wanted: bool) -> None:
    """B6: If Azure's catalog says that a size lacks accelerated networking, a template that asks for it gets the next size."""
    network = template()["network"] | {"acceleratedNetworking": is_wanted}
    fleet = RunningFleet(
        replicas=0,
        sizes=["Standard_D2s_v5", "Standard_D2as_v5"],
        template=template(network=network),
    )
    fleet.edit(replicas=3)
    observed = fleet.preview().observed
    sizes = dict(observed.catalog.sizes)
    sizes["Standard_D2s_v5"] = replace(sizes["Standard_D2s_v5"], accelerated_networking=False)
    observed = replace(observed, catalog=replace(observed.catalog, sizes=sizes))
    assert [
        one.size for one in plan(fleet.fleet, observed, Memory(), observed.observed_at).creates
    ] == [size] * 3
