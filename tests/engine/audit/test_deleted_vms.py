"""Why a VM was deleted: what passes record, and the answer that is computed from it."""

from __future__ import annotations

import gzip
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from controller.core.audit.deletions import Cause, DeletionState, Presence, Sighting
from controller.core.model.events import EventReason
from controller.engine.audit.deletion_lookup import look_up
from controller.engine.audit.trail_files import closed_files
from controller.engine.audit.trail_reader import verify_trail
from controller.engine.audit.trail_search import search_trail
from controller.formats.views.deletion_facts import facts, summary
from controller.spec.values import DeletionPolicy, Spot
from providers.base import Priority
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world.scenario import Call, CallFailure, Eviction
from tests.engine.audit.history_setup import Audited, ShortLists
from tests.engine.reconcile_setup import a_provider, all_passes, fail, run, web
from tests.harness.builders import NOW, REF
from tests.harness.source_files import ROOT

pytestmark = pytest.mark.slow

WEEKS = 3 * 7 * 86_400.0


def shrunk(directory: Path, **options: int) -> tuple[Audited, str]:
    """A fleet that has shrunk from three VMs to two, and the deleted VM."""
    setup = Audited(directory, **options).converge()
    setup.fleet = web(2)
    plan = setup.one_pass().plan
    assert plan is not None
    [name] = plan.victims
    return setup.converge(), name


def test_batch_keeps_each_reason(tmp_path: Path) -> None:
    """Each VM of one batch has its own reason, with the process and the plan, and the trail is intact."""
    setup = Audited(tmp_path, web(6)).converge()
    setup.fleet = web(3)
    plan = setup.one_pass().plan
    assert plan is not None
    setup.converge()
    wanted = {one.instance: one.why for step in plan.deletes for one in step.victims}
    assert len(set(wanted.values())) == 3
    assert sum(one["call"] == "delete" for one in setup.records("intent")) == 1
    for name, why in wanted.items():
        lines = setup.lines(name)
        assert lines["why"] == f"ScaleIn: {why}"
        assert lines["plan"].startswith(plan.hash[:19])
        assert lines["process"].startswith("ana@bastion, pid ")
        assert lines["replaced by"].startswith("none; ")
    assert verify_trail(setup.path).intact


@pytest.mark.parametrize("restarts", [False, True])
def test_outside_deletion_is_recorded(tmp_path: Path, restarts: bool) -> None:
    """A VM that a person deletes is recorded once with its successor, also if no process ran for weeks."""
    setup = Audited(tmp_path).converge()
    seen_until = setup.region.clock.now
    if restarts:
        setup.restart()
    setup.delete_outside("web-000002")
    setup.region.clock.advance(WEEKS * restarts)
    [event] = setup.one_pass().new_deletions
    setup.converge()
    found = setup.answer("WEB-000002")
    assert found is not None
    assert (found.instance, found.state, found.cause) == ("web-000002", "Deleted", Cause.OUTSIDE)
    assert found.replaced_by == ("web-000004",)
    assert found.last_seen_at is not None
    assert found.confirmed_at is not None
    assert found.last_seen_at <= seen_until < found.confirmed_at
    assert (event.reason, event.warning) == (EventReason.DISAPPEARED, True)
    assert event.message.endswith("Replaced by: web-000004")
    assert len(setup.records("observation")) == 1


@pytest.mark.parametrize("replicas", [2, 3])
def test_other_daemon_is_not_outside(tmp_path: Path, replicas: int) -> None:
    """A VM that is missing after a process with another trail has reconciled the fleet is not said to be deleted outside."""
    setup = Audited(tmp_path).converge()
    setup.restart()
    if replicas == 3:
        setup.delete_outside("web-000001")
    run(all_passes(web(replicas), SimulatedProvider(setup.region)))
    setup.fleet = web(replicas)
    [event] = setup.one_pass().new_deletions
    assert event.message.startswith("deleted, possibly by an Evenkeel process with another")


def test_never_observed_vm_is_missed(tmp_path: Path) -> None:
    """A VM that one single pass creates, and that is deleted before the next one, is recorded as deleted."""
    setup = Audited(tmp_path)
    while not any(one.instance == "web-000001" for one in setup.one_pass().outcomes):
        setup.restart()
    setup.restart()
    setup.delete_outside("web-000001")
    setup.one_pass()
    assert setup.lines("web-000001")["why"].startswith("unknown: the audit trail has no request")


@pytest.mark.parametrize("policy", ["Delete", "Deallocate"])
def test_eviction_is_explained(tmp_path: Path, policy: str) -> None:
    """An evicted VM that Azure deletes is probably evicted; one that Evenkeel deletes certainly is. Both have a successor."""
    setup = Audited(tmp_path, web(3, spot=Spot(0, 0, eviction_policy=policy))).converge()
    setup.restart()
    at = (setup.region.clock.now - NOW).total_seconds() + 1
    setup.scenario(evictions=(Eviction(at, instance="web-000001"),))
    setup.region.clock.advance(600)
    setup.converge()
    found = setup.answer("web-000001")
    assert found is not None
    wanted = (Cause.PROBABLY_EVICTED, "") if policy == "Delete" else (Cause.EVENKEEL, "Evicted")
    assert (found.cause, found.reason) == wanted
    assert (found.state, found.replaced_by) == (DeletionState.DELETED, ("web-000004",))


def test_successors_match_zones(tmp_path: Path) -> None:
    """Of several lost VMs, each is replaced by the new one in its zone."""
    setup = Audited(tmp_path, web(6)).converge()
    lost = {name: setup.region.vm(name) for name in ("web-000001", "web-000002", "web-000003")}
    for name in lost:
        setup.delete_outside(name)
    setup.converge()
    for name, old in lost.items():
        new = setup.region.vm(setup.lines(name)["replaced by"])
        assert old is not None
        assert new is not None
        assert new.zone == old.zone


def test_later_growth_replaces_nothing(tmp_path: Path) -> None:
    """A VM that was lost while its fleet shrank has no successor, also when the fleet grows again."""
    setup = Audited(tmp_path).converge()
    setup.delete_outside("web-000002")
    setup.converge(web(2)).converge(web(3))
    assert setup.lines("web-000002")["replaced by"] == "none is recorded"


@pytest.mark.parametrize("restarts", [False, True])
def test_short_list_proves_no_deletion(tmp_path: Path, restarts: bool) -> None:
    """A VM that the list leaves out is not recorded as deleted, and the answer about it is "unknown"."""
    setup = Audited(tmp_path).converge()
    if restarts:
        setup.restart()
    setup.provider = ShortLists(setup.provider, "web-000002")
    assert [setup.one_pass().new_deletions for _ in range(2)] == [(), ()]
    assert setup.records("observation") == []
    assert setup.answer("web-000002") is None
    found = setup.answer("web-000002", Sighting(Presence.NOT_LISTED, NOW))
    assert found is not None
    assert found.state is DeletionState.UNKNOWN
    assert summary(found).endswith("whether it was deleted is unknown")


def test_unconfirmed_vm_is_read_by_name(tmp_path: Path) -> None:
    """A known VM that an observation lacks is read by name before anything is recorded."""
    setup = Audited(tmp_path).converge()
    report, auditor = setup.one_pass(), setup.auditor
    assert auditor is not None
    assert report.observed is not None
    short = replace(report.observed, members=report.observed.members[1:])
    run(auditor.before_changes(setup.fleet, replace(report, observed=short), setup.provider))
    assert setup.records("observation") == []


def test_refused_deletion_is_not_done(tmp_path: Path) -> None:
    """A refused deletion has Azure's code and is not done; if a person then deletes the VM, that is the cause."""
    setup = Audited(tmp_path).converge()
    setup.scenario(failures=(fail(Call.DELETE, CallFailure.FORBIDDEN, times=9),))
    setup.fleet = web(2)
    plan = setup.one_pass().plan
    assert plan is not None
    [name] = plan.victims
    found = setup.answer(name)
    assert found is not None
    assert (found.state, found.confirmed_at) == (DeletionState.REFUSED, None)
    assert "refused: AuthorizationFailed" in setup.lines(name)["request"]
    setup.scenario(failures=())
    setup.delete_outside(name)
    setup.converge()
    found = setup.answer(name)
    assert found is not None
    assert (found.state, found.cause) == (DeletionState.DELETED, Cause.OUTSIDE)


@pytest.mark.parametrize("applied", [False, True])
def test_unanswered_deletion_is_unknown(tmp_path: Path, applied: bool) -> None:
    """A deletion without an answer is unknown until the VM is found not to exist."""
    setup = Audited(tmp_path).converge()
    setup.scenario(failures=(fail(Call.DELETE, CallFailure.OUTCOME_UNKNOWN, applied=applied),))
    setup.fleet = web(2)
    plan = setup.one_pass().plan
    assert plan is not None
    [name] = plan.victims
    found = setup.answer(name)
    assert found is not None
    assert found.state is DeletionState.UNANSWERED
    found = setup.converge().answer(name)
    assert found is not None
    wanted = Cause.PROBABLY_EVENKEEL if applied else Cause.EVENKEEL
    assert (found.state, found.cause) == (DeletionState.DELETED, wanted)


def test_accepted_is_not_confirmed(tmp_path: Path) -> None:
    """After a single pass the deletion is only accepted, until the VM is read by name."""
    setup = Audited(tmp_path).converge()
    setup.fleet = web(2)
    plan = setup.one_pass().plan
    assert plan is not None
    states = [
        found and found.state
        for presence in Presence
        for found in [setup.answer(plan.victims[0], Sighting(presence, NOW))]
    ]
    assert states == ["Accepted", "Accepted", "Accepted", "Deleted"]


def test_closed_files_are_searched(tmp_path: Path) -> None:
    """With each record in a file of its own, some renamed and compressed by logrotate, the answer is complete."""
    setup, name = shrunk(tmp_path, part_bytes=1)
    wanted = setup.lines(name)
    assert wanted["why"].startswith("ScaleIn")
    assert not {"request", "incomplete"} & wanted.keys()
    for number, file in enumerate(reversed(closed_files(setup.path)), 1):
        if number % 2:
            file.rename(f"{setup.path}.{number}")
        else:
            Path(f"{setup.path}-2026{number:04d}.gz").write_bytes(gzip.compress(file.read_bytes()))
            file.unlink()
    assert setup.lines(name) == wanted


def test_missing_request_is_not_outside(tmp_path: Path) -> None:
    """If the file with the request was moved away, the cause is unknown, and the answer says what is missing."""
    setup, name = shrunk(tmp_path, part_bytes=1)
    for file in closed_files(setup.path):
        if b'"call":"delete"' in file.read_bytes():
            file.unlink()
    found = setup.answer(name)
    assert found is not None
    assert (found.state, found.cause) == (DeletionState.DELETED, Cause.UNKNOWN)
    assert setup.lines(name)["incomplete"].endswith("are missing")


def test_edited_record_is_not_believed(tmp_path: Path) -> None:
    """A record whose reason was edited is left out, and the answer points to ``audit verify``."""
    setup, name = shrunk(tmp_path)
    setup.path.write_bytes(
        setup.path.read_bytes().replace(b'"reason":"ScaleIn"', b'"reason":"Evicted"')
    )
    lines = setup.lines(name)
    assert lines["why"].startswith("unknown")
    assert "evenkeel audit verify" in lines["incomplete"]


def test_search_ends_at_the_creation(tmp_path: Path) -> None:
    """Files from before the creation of a VM are not read, so the answer takes no longer as the trail grows."""
    setup = Audited(tmp_path, part_bytes=1)
    setup.is_simulated = False
    oldest = closed_files(setup.converge().path)[0]
    oldest.write_bytes(oldest.read_bytes() + b"damaged web-000003\n")
    assert search_trail(setup.path, ["web-000003"], scale_set=REF.id.lower()).gaps == ()
    assert len(search_trail(setup.path, ["web-000003"]).gaps) > 0


def test_many_vms_get_events(tmp_path: Path) -> None:
    """Each VM of a deleted fleet gets an event. After the fleet is created again, its earlier VMs are still explained."""
    setup = Audited(tmp_path, web(10)).converge()
    setup.fleet = web(
        10, absent=True, deletion_policy=DeletionPolicy.DELETE, deletion_hold_minutes=1
    )
    events = []
    for _ in range(12):
        report = setup.one_pass()
        events += report.new_deletions
        if report.plan and report.plan.approval:
            setup.fleet = replace(setup.fleet, approval=report.plan.approval.token)
    assert len(events) == 10
    assert all("Why: Tombstone: " in one.message for one in events)
    setup.converge(web(1))
    assert setup.lines("web-000001")["note"].startswith("another VM got this name")
    assert setup.answer("web-000001", Sighting(Presence.LISTED, NOW)) is None
    setup.delete_outside("web-000001")
    setup.one_pass()
    assert setup.lines("web-000001")["why"].startswith("unknown")


def test_events_outlive_a_restart(tmp_path: Path) -> None:
    """A new process repeats the events of the latest deleted VMs, once."""
    setup, name = shrunk(tmp_path)
    setup.restart()
    assert [[one.subject for one in setup.one_pass().new_deletions] for _ in "12"] == [[name], []]


def test_simulation_misses_no_real_vms(tmp_path: Path) -> None:
    """A run without ``--provider azure`` does not record the real VMs as deleted."""
    setup = Audited(tmp_path)
    setup.is_simulated = False
    setup.converge().restart()
    setup.is_simulated, setup.provider = True, SimulatedProvider(a_provider().region)
    assert setup.one_pass().new_deletions == ()


@pytest.mark.parametrize("content", ["", "[]", '{"formatVersion": 1, "seenAt": 3}', None])
def test_damaged_list_stops_nothing(tmp_path: Path, content: str | None) -> None:
    """If the list of VMs is damaged or cannot be written, passes continue and notice later deletions."""
    setup = Audited(tmp_path).converge()
    setup.restart()
    [file] = (tmp_path / "audit.jsonl.vms").iterdir()
    if content is None:
        shutil.rmtree(file.parent)
        file.parent.touch()
    else:
        file.write_text(content)
    setup.converge().delete_outside("web-000001")
    assert [one.subject for one in setup.one_pass().new_deletions] == ["web-000001"]


def test_released_trail_is_explained() -> None:
    """A deletion in a trail of version 0.1.0 has its reason; its author and its end are not claimed."""
    path = ROOT / "tests/released/v0.1.0/stored/fleets/audit.jsonl"
    change = next(one for one in verify_trail(path).changes if one.intent["call"] == "delete")
    because = change.intent["because"][0]
    [found] = look_up(path, change.intent["fleet"], because["target"])
    lines = dict(facts(found))
    assert found.state is DeletionState.ACCEPTED
    assert lines["why"] == f"{because['reason']}: {because['why']}"
    assert lines["edit"] == "author unknown: it was not recorded"
    assert lines["created"].split(", ")[1].startswith(tuple(Priority))
