"""The recording provider: no change is sent before its intent is on disk, and each result is recorded."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest

from controller.core.model.conditions import ConditionStatus
from controller.core.status.conditions import conditions_after
from controller.core.status.step_reasons import StepReason
from controller.engine.audit.hash_chain import check_chain
from controller.engine.audit.recorded_provider import AuditContext, context_of, with_audit
from controller.engine.audit.trail import Trail
from controller.engine.audit.trail_files import read_lines
from controller.engine.daemon.pass_facts import facts_of
from controller.engine.pass_report import PassReport, Verdict
from controller.engine.reconciler import ProviderWrapper, run_pass
from providers.base import (
    InstallExtension,
    InstallPatches,
    PowerOperation,
    RemoveExtension,
    ScaleSetRef,
    SetUserData,
    SingleDelete,
    TagChange,
    TrafficChange,
)
from providers.errors import NotRecorded, OutcomeUnknown, ProviderError, Rejected
from providers.middleware import Call, Change, Middleware
from providers.simulated.provider import SimulatedProvider
from providers.slots import DiskGrowth, ResourceRequest, ResourceType, slot_control
from tests.engine.audit.trails import a_trail, bodies
from tests.engine.reconcile_setup import A_WHILE, a_provider, converged_provider, one_pass, run, web
from tests.harness.builders import NOW, REF
from tests.harness.crash import CrashingProvider
from tests.providers.region_setup import POOL

CONTEXT = AuditContext(key=REF.id.lower(), fleet="web", actor="a test")


def audited(trail: Trail) -> ProviderWrapper:
    return lambda fleet, planned, inner: with_audit(
        inner, trail, context_of(fleet, planned, "a test"), trail.now
    )


def recorded_pass(provider: SimulatedProvider, trail: Trail, replicas: int = 2) -> PassReport:
    clock = provider.region.clock
    return run(run_pass(web(replicas), provider, clock, wrap_provider=audited(trail)))


@dataclass(eq=False)
class ReadingProvider(CrashingProvider):
    """Reads the trail at the moment of each creation and deletion."""

    path: Path = field(default_factory=Path)
    seen: list[list[str]] = field(default_factory=list)

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        """Read the trail, then send the change."""
        if change.call in {Call.CREATE, Call.DELETE}:
            self._read_intents(*change.names)
        return await super().on_change(change, call_next)

    def _read_intents(self, *names: str) -> None:
        intents = [one for one in bodies(self.path) if one["kind"] == "intent"]
        self.seen.append([name for name in names if not any(name in i["targets"] for i in intents)])


def test_intent_is_recorded_before_the_call(tmp_path: Path) -> None:
    """When a change is sent, its intent is already in the file."""
    provider = converged_provider(web(2))
    trail = a_trail(tmp_path / "audit.jsonl")
    provider_with_trail = ReadingProvider(provider, path=trail.path)
    for replicas in (4, 3):
        run(
            run_pass(
                web(replicas),
                provider_with_trail,
                provider.region.clock,
                wrap_provider=audited(trail),
            )
        )
        provider.region.clock.advance(A_WHILE)
    trail.close()
    assert provider_with_trail.seen == [[], [], []]


def test_unwritable_trail_sends_nothing(tmp_path: Path) -> None:
    """Without a recorded intent no change is sent, and the fleet is Stalled; later the changes are made."""
    place = tmp_path / "state"
    place.write_text("not a directory")
    provider = a_provider()
    trail = a_trail(place / "audit.jsonl")
    report = recorded_pass(provider, trail)
    assert provider.region.world.changes == 0
    assert report.verdict is Verdict.FAILED
    assert {type(one.error) for one in report.outcomes if one.error} == {NotRecorded}
    conditions = conditions_after(None, facts_of(report, "d"), NOW)
    stalled = conditions.condition("Stalled")
    assert (stalled.status, stalled.reason) == (ConditionStatus.TRUE, "NotRecorded")
    assert "cannot be written" in stalled.message
    place.unlink()
    assert recorded_pass(provider, trail).changed
    trail.close()
    assert [one["kind"] for one in bodies(trail.path)][:3] == ["header", "note", "intent"]


def test_modified_trail_stops_changes(tmp_path: Path) -> None:
    """A process that finds a modified trail changes nothing; dry runs still work."""
    provider = converged_provider(web(3))
    trail = a_trail(tmp_path / "audit.jsonl")
    recorded_pass(provider, trail, 4)
    trail.close()
    trail.path.write_bytes(trail.path.read_bytes().replace(b"create", b"delete", 1))
    provider.region.clock.advance(A_WHILE)
    report = recorded_pass(provider, a_trail(tmp_path / "audit.jsonl"), 2)
    assert report.plan is not None
    assert report.plan.deletes
    assert not report.changed
    assert "was modified" in " ".join(report.error_messages)
    assert one_pass(web(2), provider, dry_run=True).plan is not None


@pytest.mark.parametrize(
    ("error", "outcome"),
    [
        (Rejected("InvalidParameter", "no"), "refused"),
        (OutcomeUnknown("Timeout", "no answer"), "unknown"),
    ],
)
def test_answers_are_recorded(tmp_path: Path, error: ProviderError, outcome: str) -> None:
    """A refusal or a missing answer is recorded with the platform's code and message, and raised."""
    trail = a_trail(tmp_path / "audit.jsonl")

    class RefusingProvider(ReadingProvider):
        async def delete(self, ref: ScaleSetRef, names: Sequence[str]) -> None:
            del ref, names
            raise error

    provider = with_audit(RefusingProvider(a_provider()), trail, CONTEXT, trail.now)
    with pytest.raises(type(error)):
        run(provider.delete(REF, ["web-000001"]))
    trail.close()
    result = bodies(trail.path)[-1]
    assert (result["outcome"], result["code"], result["message"]) == (
        outcome,
        error.code,
        error.message,
    )


def test_cancelled_call_has_unknown_outcome(tmp_path: Path) -> None:
    """A cancelled call is recorded with an unknown outcome, before the next record."""
    trail = a_trail(tmp_path / "audit.jsonl")
    started = asyncio.Event()

    class HangingProvider(ReadingProvider):
        async def delete(self, ref: ScaleSetRef, names: Sequence[str]) -> None:
            del ref, names
            started.set()
            await asyncio.Event().wait()

    async def story() -> None:
        provider = with_audit(HangingProvider(a_provider()), trail, CONTEXT, trail.now)
        task = asyncio.create_task(provider.delete(REF, ["web-000001"]))
        await started.wait()
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)

    run(story())
    trail.close()
    result = bodies(trail.path)[-1]
    assert (result["outcome"], result["code"], result["late"]) == (
        "unknown",
        "CancelledError",
        True,
    )
    assert check_chain(read_lines(trail.path)).breaks == ()


def test_requests_are_recorded_without_secrets(tmp_path: Path) -> None:
    """Extensions, tags and deletions are distinguished; settings and foreign tags are not recorded."""
    provider = converged_provider(web(2))
    trail = a_trail(tmp_path / "audit.jsonl")
    audited_provider = with_audit(provider, trail, CONTEXT, trail.now)

    async def story() -> None:
        await audited_provider.operate(
            REF, "web-000001", InstallExtension("agent", {"secret": "hush"})
        )
        change = TagChange({"evenkeel-pool": "a", "password": "hush"})
        await audited_provider.operate(REF, "web-000001", change)
        await audited_provider.operate(REF, "web-000001", SingleDelete())

    run(story())
    trail.close()
    records: list[dict[str, Any]] = [one for one in bodies(trail.path) if one["kind"] == "intent"]
    assert [(one["call"], one["request"]) for one in records] == [
        ("operate", {"operation": "installExtension", "extension": "agent"}),
        ("operate", {"operation": "tag", "tags": {"evenkeel-pool": "a"}}),
        ("delete", {"batch": False}),
    ]
    assert "hush" not in json.dumps(records)


def test_lifecycle_changes_are_recorded(tmp_path: Path) -> None:
    """Traffic changes and operations are recorded with their VMs and reasons, and without user data."""
    provider = converged_provider(web(2))
    trail = a_trail(tmp_path / "audit.jsonl")
    first, second = "web-000001", "web-000002"
    reasons = {
        ("traffic", first): StepReason("Drain", "it is replaced"),
        ("operate", first): StepReason("Repair", "it is unhealthy"),
    }
    audited_provider = with_audit(provider, trail, replace(CONTEXT, reasons=reasons), trail.now)
    assert isinstance(audited_provider, Middleware)

    async def story() -> None:
        await audited_provider.change_traffic(REF, TrafficChange(POOL, {first: ()}, {second: ()}))
        for operation in (
            SetUserData("hush"),
            RemoveExtension("agent"),
            InstallPatches("Linux"),
            PowerOperation.REIMAGE,
        ):
            await audited_provider.operate(REF, first, operation)
            provider.region.clock.advance(300)

    run(story())
    trail.close()
    records: list[dict[str, Any]] = [one for one in bodies(trail.path) if one["kind"] == "intent"]
    assert [(one["call"], one["request"]) for one in records] == [
        ("traffic", {"pool": POOL, "stop": [first], "restore": [second]}),
        ("operate", {"operation": "setUserData"}),
        ("operate", {"operation": "removeExtension", "extension": "agent"}),
        ("operate", {"operation": "installPatches", "os": "Linux"}),
        ("operate", {"operation": "reimage"}),
    ]
    assert records[0]["targets"] == [first, second]
    found = [cause["reason"] for one in records for cause in one["because"]]
    assert found == ["Drain", "Unplanned", *["Repair"] * 4]
    assert "hush" not in trail.path.read_text()


def test_disks_of_slots_are_recorded(tmp_path: Path) -> None:
    """A new disk and its growth are recorded with the reason of the plan."""
    trail, disk = a_trail(tmp_path / "audit.jsonl"), ResourceType.DISK.id_of(REF, "web-slot1-lun0")
    context = replace(CONTEXT, reasons={("prepare", "web-slot1-lun0"): StepReason("SlotEmpty", "")})
    audited = slot_control(with_audit(converged_provider(web(1)), trail, context, trail.now))
    for request in (ResourceRequest(disk, {}, {"diskSizeGB": 4}, "1"), DiskGrowth(disk, 8)):
        run(audited.put_slot_resource(REF, request))
    trail.close()
    records: list[dict[str, Any]] = [one for one in bodies(trail.path) if one["kind"] == "intent"]
    assert [one["request"] for one in records] == [
        {"resource": disk, "zone": "1", "source": None, "tags": {}},
        {"resource": disk, "sizeGiB": 8},
    ]
    assert {(one["call"], one["because"][0]["reason"]) for one in records} == {
        ("prepare", "SlotEmpty")
    }
