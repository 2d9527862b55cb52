"""Each request that a pass sends is recorded with the reason of its own step."""

from __future__ import annotations

from pathlib import Path

import pytest

from controller.core.model.reasons import Reason
from controller.core.model.steps import Install, Step, Sweep, Tag, Traffic
from controller.engine.audit.planned_steps import reason_for
from controller.engine.audit.trail import Trail
from controller.engine.execute.manager_record import after_pass
from controller.engine.reconciler import run_pass
from providers.base import InstallExtension, ScaleSetRequest, SingleDelete, TagChange, TrafficChange
from providers.middleware import Call, Change
from tests.engine.audit.test_recorded_provider import audited, recorded_pass
from tests.engine.audit.trails import a_trail, bodies
from tests.engine.reconcile_setup import converged_provider, run, web
from tests.harness.builders import REF
from tests.harness.running_fleet import NEW, RunningFleet, quick

VM = "web-000001"
STEPS: list[Step] = [
    Tag(VM, {"a": "1"}, Reason.ASKED, "tag a"),
    Tag(VM, {"b": "1"}, Reason.DRIFTED, "tag b"),
    Install(VM, "agent", Reason.ASKED, "agent"),
    Install(VM, "probe", Reason.ASKED, "probe"),
    Traffic(VM, ("/a",), stops=True, reason=Reason.ASKED, why="pool a"),
    Traffic(VM, ("/b",), stops=False, reason=Reason.ASKED, why="pool b"),
    Sweep("/disks/x", VM, marks=False, reason=Reason.ASKED, why="disk"),
    Sweep("/nics/x", VM, marks=False, reason=Reason.ASKED, why="NIC"),
]


def reasons_in(trail: Trail) -> list[tuple[str, str]]:
    trail.close()
    intents = (row for row in bodies(trail.path) if row["kind"] == "intent")
    return [(row["call"], cause["reason"]) for row in intents for cause in row["because"]]


@pytest.mark.parametrize(
    ("change", "why"),
    [
        (Change(Call.OPERATE, REF, (VM,), TagChange({"a": "1"})), "tag a"),
        (Change(Call.OPERATE, REF, (VM,), TagChange({"b": "1"})), "tag b"),
        (Change(Call.OPERATE, REF, (VM,), InstallExtension("agent", {})), "agent"),
        (Change(Call.TRAFFIC, REF, (VM,), TrafficChange("/A", {VM: ()}, {})), "pool a"),
        (Change(Call.SWEEP, REF, ("/disks/x",), SingleDelete()), "disk"),
    ],
)
def test_similar_steps_are_told_apart(change: Change, why: str) -> None:
    """Of several steps for one name, a request gets the reason of the one that asks for it."""
    found = reason_for(change, change.names[0], STEPS)
    assert found is not None
    assert found.why == why


def test_slots_send_nothing_unplanned(tmp_path: Path) -> None:
    """When a slot behind a load balancer gets its next VM, the request for its NIC has the reason of the creation."""
    fleet = RunningFleet(replicas=2, identity={}, drain={"timeoutMinutes": 1}, update=quick())
    fleet.edit(NEW, replicas=3)
    trail, clock = a_trail(tmp_path / "audit.jsonl"), fleet.region.clock
    for _ in range(4):
        run(run_pass(fleet.fleet, fleet.provider, clock, wrap_provider=audited(trail)))
        clock.advance(60)
    found = reasons_in(trail)
    assert ("traffic", dict(found)["create"]) in found
    assert "Unplanned" not in {reason for _, reason in found}


def test_only_the_reservation_is_recorded_as_one(tmp_path: Path) -> None:
    """A write of the scale set after the end of a pass is not taken for the reservation of that pass."""
    provider, trail = converged_provider(web(2)), a_trail(tmp_path / "audit.jsonl")
    last = recorded_pass(provider, trail, 3)
    provider.region.clock.advance(60)
    found = run(provider.observe(REF)).scale_set
    assert found is not None
    request = ScaleSetRequest(found.zones, found.fault_domain_count, found.tags)
    later = after_pass(web(3), last, provider, audited(trail))
    run(later.put_group(REF, request, etag=found.etag))
    written = [reason for call, reason in reasons_in(trail) if call == "putGroup"]
    assert (written.count("Reserve"), written[-1]) == (1, "Settle")
