"""What the daemon logs about a new revision of its specs."""

from __future__ import annotations

import io
import json
from dataclasses import replace

import pytest

from controller.core.acceptance.accepted_specs import AcceptedSpecs
from controller.engine.daemon.pass_log import PassLog
from controller.engine.daemon.service_log import ServiceLog
from providers.simulated.world.clock import VirtualClock
from tests.engine.daemon.daemon_setup import accepted_spec, fleet_named
from tests.harness.builders import NOW


@pytest.mark.parametrize(
    ("fleets", "expected"),
    [(3, ["f0", "f1", "f2"]), (30, ["f0", 29])],
)
def test_unchanged_fleets_share_a_line(fleets: int, expected: list[object]) -> None:
    """A commit logs the fleet that it changes, and the others by name only if they are few."""
    stream = io.StringIO()
    log = ServiceLog(PassLog("json", stream=stream), VirtualClock(NOW))
    specs = [accepted_spec(fleet_named(f"f{number}")) for number in range(fleets)]
    log.specs(AcceptedSpecs(tuple(specs)))
    start = stream.tell()
    specs[0] = replace(specs[0], fleet=replace(specs[0].fleet, spec_digest="edited"))
    log.specs(AcceptedSpecs(tuple(replace(one, revision="git:2") for one in specs)))
    lines = [json.loads(line) for line in stream.getvalue()[start:].splitlines()]
    assert [line.get("fleet") or line["unchanged"] for line in lines] == expected
    assert {line["revision"] for line in lines} == {"git:2"}
