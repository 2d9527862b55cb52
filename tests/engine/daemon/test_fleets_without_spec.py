"""A daemon without its state finds existing fleets by the tags of the scale sets in their subscription."""

from __future__ import annotations

import re
from datetime import timedelta
from pathlib import Path

import pytest
import yaml

from controller.cli.handlers.load_specs import read_specs
from controller.core.model import manager, tags
from controller.engine.reconciler import run_pass
from providers.base import ScaleSetRef
from tests.deploy.yaml_files import documents
from tests.engine.daemon.service_setup import ServiceSetup, run_service
from tests.harness.builders import NOW, SUBSCRIPTION
from tests.harness.fakes.daemon_process import write_spec
from tests.harness.fakes.fake_arm import Reply, an_error, azure_setup

pytestmark = pytest.mark.slow

FORMER = ScaleSetRef(SUBSCRIPTION, "old-rg", "web", "westeurope")
OTHER_TEAM = manager.ManagerRecord("other", "host", "", "", NOW, NOW + timedelta(hours=9))


def listed(**more: str) -> Reply:
    """Azure's list with the scale set of an earlier fleet ``web``. Azure writes the resource group in upper case."""
    own = {tags.OWNER: tags.owner_mark(FORMER), tags.FLEET: "web", **more}
    row = {
        "id": FORMER.id.replace("old-rg", "OLD-RG"),
        "name": "web",
        "location": "westeurope",
        "tags": own,
    }
    return Reply(200, {"value": [row]})


def test_moved_fleet_waits_for_approval(tmp_path: Path) -> None:
    """A spec with the name of a fleet in another resource group creates nothing until it has the token."""

    async def script(setup: ServiceSetup) -> None:
        await setup.host.sleep(90)
        assert setup.provider.writes == []
        events = " ".join(str(one) for one in setup.events("web"))
        token = re.findall(r"evenkeel/approve: (\w+)", events)[0]
        file = tmp_path / "specs" / "web.yaml"
        [spec] = documents(file)
        spec["metadata"]["annotations"] = {"evenkeel/approve": token}
        file.write_text(yaml.safe_dump(spec))
        setup.service.rescan()
        await setup.until(lambda: setup.converged("web"), within=600)

    write_spec(tmp_path / "specs", "web", 1)
    run_service(tmp_path, script, lister=azure_setup(lambda _: listed()).provider)


@pytest.mark.parametrize(
    ("reply", "is_created", "logged"),
    [
        (listed(**{tags.FLEET: "shop"}), True, "fleet shop exists"),
        (listed(**{tags.MANAGER: manager.format_record(OTHER_TEAM)}), True, ""),
        (listed(**{tags.OWNER: "copied"}), True, ""),
        (listed(**{tags.TOMBSTONE: "marked"}), True, ""),
        (an_error(403, "AuthorizationFailed"), True, "cannot be listed"),
        (Reply(503), False, "cannot be listed"),
    ],
    ids=["other name", "other team", "copy", "deleted", "forbidden", "outage"],
)
def test_other_scale_sets(tmp_path: Path, reply: Reply, is_created: bool, logged: str) -> None:
    """Other scale sets hold no new fleet, but an outage of their list does; fleets without a spec are logged."""
    write_spec(tmp_path / "specs", "web", 1)
    lister = azure_setup(lambda _: reply).provider
    setup, _ = run_service(tmp_path, lambda setup: setup.host.sleep(70), lister=lister)
    assert bool(setup.provider.writes) is is_created
    lines = [one["trouble"] for one in setup.lines.named("intake")]
    assert [logged in one for one in lines] == ([True] if logged else [])


@pytest.mark.parametrize(
    "edit", [("resourceGroup: rg", "resourceGroup: old-rg"), ("name: web", "name: shop")]
)
def test_corrected_spec_needs_no_approval(tmp_path: Path, edit: tuple[str, str]) -> None:
    """The other remedies of the message work too, and the fleet that was never created is forgotten."""

    async def script(setup: ServiceSetup) -> None:
        await setup.host.sleep(10)
        file = tmp_path / "specs" / "web.yaml"
        file.write_text(file.read_text().replace(*edit))
        setup.service.rescan()
        await setup.host.sleep(10)
        assert [one.accepted_spec.freeze for one in setup.service.store.view().fleets] == [None]
        assert setup.provider.writes

    write_spec(tmp_path / "specs", "web", 1)
    run_service(tmp_path, script, lister=azure_setup(lambda _: listed()).provider)


@pytest.mark.parametrize("is_same_template", [True, False])
def test_fleet_of_another_controller(tmp_path: Path, is_same_template: bool) -> None:
    """A fleet with the same template may be that of a crashed predecessor; one in another subnet holds no new fleet."""
    write_spec(tmp_path / "specs", "web", 1)
    text = (tmp_path / "specs" / "web.yaml").read_text().replace("Group: rg", "Group: old-rg")
    file = tmp_path / "former.yaml"
    file.write_text(text if is_same_template else text.replace("/subnets/", "/subnets/other-"))
    (former,) = read_specs([str(file)]).fleets
    write_spec(tmp_path / "specs", "db", 0)
    (tmp_path / "specs" / "web.yaml").unlink()

    async def script(setup: ServiceSetup) -> None:
        await run_pass(former, setup.provider, setup.host)
        await setup.host.sleep(30)
        setup.provider.writes.clear()
        write_spec(tmp_path / "specs", "web", 1)
        setup.service.rescan()
        await setup.host.sleep(10)

    reply = listed(**{tags.MANAGER: manager.format_record(OTHER_TEAM)})
    setup, _ = run_service(tmp_path, script, lister=azure_setup(lambda _: reply).provider)
    assert bool(setup.provider.writes) is not is_same_template
