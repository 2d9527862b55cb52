"""No output shows a VM as running if Azure shows no power state for it."""

from __future__ import annotations

import re

import pytest

from controller.cli.output.describe_text import describe_text
from controller.cli.output.explain_text import explain_instance_text
from controller.formats.views import tables
from controller.web.api import instance_items
from providers.simulated.world.scenario import ZoneOutage
from tests.web.lifecycle_setup import Lifecycle
from tests.web.test_same_facts import WIDE


@pytest.mark.slow
def test_vm_in_a_failed_zone() -> None:
    """The VM of a failed zone has the state Unknown and is drawn as not ready; its JSON keeps the state and gets a key."""
    life = Lifecycle()
    now = life.region.clock.elapsed
    life.region.add(ZoneOutage("2", now, now + 3600))
    life.until(lambda _: True)
    items = instance_items(life.state)
    (lost,) = (one for one in items if one.get("powerUnknown"))
    assert (lost["zone"], lost["state"]) == ("2", "Running")
    text = describe_text(life.view, WIDE)
    assert re.search(rf"{lost['name']} .* Unknown ", text)
    assert re.findall(r"zone (\d)  R", text) == ["1", "3"]
    assert ", Unknown, " in explain_instance_text(life.view, lost["name"], WIDE)
    rows = tables.table("instances", items, life.region.clock.now)
    assert [row[0] for row in rows if "Unknown" in row] == [lost["name"]]
