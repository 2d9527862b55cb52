"""The recipes in ``deploy/recipes``: each template is evaluated, and applied to the VMs of a running fleet."""

from __future__ import annotations

import json
from dataclasses import replace
from datetime import datetime, timedelta
from itertools import pairwise
from typing import Any

import pytest

from controller.spec.yaml.nodes import to_python
from controller.spec.yaml.syntax import compose
from providers.arm_templates.evaluation import Scope
from providers.emulator.deployments.template_resources import parse_template
from tests.harness.builders import SUBSCRIPTION
from tests.harness.running_fleet import RunningFleet, vm
from tests.harness.source_files import ROOT
from tests.providers.region_setup import a_request

pytestmark = pytest.mark.slow

RECIPES = ROOT / "deploy" / "recipes"


def fleet_of(name: str) -> RunningFleet:
    """The fleet of a spec among the recipes, after it has converged."""
    text = (
        (RECIPES / f"{name}.yaml")
        .read_text()
        .replace("00000000-0000-0000-0000-000000000000", SUBSCRIPTION)
    )
    return RunningFleet(**to_python(compose(text).documents[0].root)["spec"])


def grown(name: str = "web") -> RunningFleet:
    """The same after it has got VMs that did not exist when a template was deployed."""
    fleet = fleet_of(name)
    fleet.edit(replicas=5)
    fleet.converge()
    return fleet


def resources(name: str, **parameters: str) -> dict[str, Any]:
    """The properties of each resource of a template, by its id."""
    scope = Scope(SUBSCRIPTION, "web-rg", "westeurope", lambda *_: None, lambda *_: [])
    template = json.loads((RECIPES / f"{name}.json").read_text())
    given = {key: {"value": value} for key, value in parameters.items()}
    return {
        one.id: one.document.get("properties")
        for one in parse_template(template, given, scope).resources
    }


def test_alert_covers_each_vm() -> None:
    """F3: Scope, type and region of the alert rule cover each VM, also later ones."""
    (rule,) = resources("alerts", actionGroupId="ops").values()
    prefix = f"{rule['scopes'][0]}/providers/{rule['targetResourceType']}/"
    found = [one.ref.location for one in grown().vms.values() if one.id.startswith(prefix)]
    assert found == [rule["targetResourceRegion"]] * 5
    assert rule["criteria"]["allOf"][0]["threshold"] == 90


def test_each_zone_has_its_window() -> None:
    """Each VM matches exactly one maintenance window, that of its zone, and no two windows overlap."""
    windows = resources("maintenance-windows", fleet="web", firstDay="2027-01-03")
    scopes = resources("maintenance-scopes", fleet="web", group="web-rg").values()
    starts = {}
    for record in grown().vms.values():
        (scope,) = (
            one
            for one in scopes
            if record.ref.resource_group in one["filter"]["resourceGroups"]
            and all(
                record.tags[tag] in allowed
                for tag, allowed in one["filter"]["tagSettings"]["tags"].items()
            )
        )
        window = windows[scope["maintenanceConfigurationId"]]["maintenanceWindow"]
        starts[record.zone, datetime.fromisoformat(window["startDateTime"])] = window["duration"]
        patching = record.document["osProfile"]["linuxConfiguration"]["patchSettings"]
        assert patching["automaticByPlatformSettings"]["bypassPlatformSafetyChecksOnUserSchedule"]
    assert list(starts.values()) == ["03:00"] * 3
    assert all(b[1] - a[1] > timedelta(hours=3) for a, b in pairwise(sorted(starts)))


def test_each_vm_has_its_own_name() -> None:
    """The private zone registers the network of the VMs, whose computer names and public labels all differ."""
    fleet = fleet_of("web")
    network = fleet.spec["template"]["network"]
    network_id = network["subnet"].partition("/subnets/")[0]
    _, link = resources("dns", zone="shop.internal", networkId=network_id).values()
    assert link == {"registrationEnabled": True, "virtualNetwork": {"id": network_id}}
    network["publicIp"] = {"domainNameLabel": "shop-{name}"}
    fleet.edit(replicas=5)
    fleet.run(5)
    assert [one.document["osProfile"]["computerName"] for one in fleet.vms.values()] == list(
        fleet.vms
    )
    assert all(f'"shop-{name}"' in json.dumps(fleet.vms[name].document) for name in (vm(4), vm(5)))


def test_standby_takes_over() -> None:
    """F2: The standby is an empty scale set, leaves a VM that has failed over alone until it is adopted, and then fills up."""
    fleet = fleet_of("standby")
    assert (fleet.last.observed.exists, fleet.vms) == (True, {})
    fleet.missing = 3
    request = replace(
        a_request("db-000007"),
        tags={"evenkeel-owner": "ek-0123456789abcdef", "evenkeel-fleet": "db"},
    )
    fleet.region.create(fleet.fleet.ref, request)
    fleet.run(15)
    assert (list(fleet.vms), fleet.requests) == (["db-000007"], [])
    fleet.edit(replicas=3, adopt=["db-000007"])
    fleet.converge()
    assert (len(fleet.last.observed.owned), len(fleet.sent("create")), fleet.sent("delete")) == (
        3,
        2,
        [],
    )
    assert {one.ref.location for one in fleet.vms.values()} == {"northeurope"}
