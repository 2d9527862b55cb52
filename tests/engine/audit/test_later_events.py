"""Answers that must not name the wrong cause: lost requests, restored VMs, trials, undone edits and overrides."""

from __future__ import annotations

from pathlib import Path

import pytest

from controller.core.audit.deletions import Cause
from controller.core.audit.mentions import by_vm
from controller.core.audit.pool_counts import count_reasons
from controller.engine.audit.deletion_lookup import sighting_in
from controller.engine.audit.trail_search import search_trail
from controller.formats.text import time_text
from providers.simulated.world.scenario import Call, CallFailure
from tests.cli.command_line import Shell
from tests.engine.audit.history_setup import Audited
from tests.engine.reconcile_setup import a_provider, all_passes, fail, run, web
from tests.harness.scaling_fleet import ScalingFleet, autoscale

pytestmark = pytest.mark.slow

WEEK = 7 * 86_400.0


def survivor(directory: Path) -> tuple[Audited, str]:
    """A fleet whose scale-in was undone a week ago, after its request was lost, and the VM of that request."""
    setup = Audited(directory).converge()
    setup.scenario(failures=(fail(Call.DELETE, CallFailure.OUTCOME_UNKNOWN, applied=False),))
    setup.fleet = web(2)
    plan = setup.one_pass(WEEK).plan
    assert plan is not None
    return setup.converge(web(3)), plan.victims[0]


def test_lost_request_is_not_the_cause(tmp_path: Path) -> None:
    """If a person deletes a VM a week after a request that never arrived, the VM was deleted outside, and gets a successor."""
    setup, name = survivor(tmp_path)
    setup.delete_outside(name)
    found = setup.converge().answer(name)
    assert found is not None
    assert (found.cause, found.replaced_by) == (Cause.OUTSIDE, ("web-000004",))


def test_surviving_vm_is_not_in_doubt(tmp_path: Path) -> None:
    """A VM that runs a week after an unanswered request is not said to be possibly deleted."""
    setup, name = survivor(tmp_path)
    assert setup.last is not None
    assert setup.answer(name, sighting_in(setup.last.observed, name)) is None


def test_unanswered_creation_is_successor(tmp_path: Path) -> None:
    """A new VM is named as the successor although the answer to its creation was lost."""
    setup = Audited(tmp_path).converge()
    setup.delete_outside("web-000002")
    setup.scenario(failures=(fail(Call.CREATE, CallFailure.OUTCOME_UNKNOWN, applied=True),))
    assert setup.converge().lines("web-000002")["replaced by"].startswith("probably web-000004")


def restored(directory: Path) -> Audited:
    """A fleet whose only VM was deleted by Evenkeel, and exists again without a recorded creation, as after a restore."""
    setup = Audited(directory, web(1)).converge().converge(web(0))
    again = a_provider()
    again.region.clock.advance(WEEK)
    run(all_passes(web(1), again))
    setup.region, setup.provider = again.region, again
    setup.restart()
    return setup.converge(web(1))


def test_restored_vm_is_deleted_again(tmp_path: Path) -> None:
    """The second deletion of a name is not explained by the request of the first."""
    setup = restored(tmp_path)
    setup.delete_outside("web-000001")
    found = setup.converge().answer("web-000001")
    assert found is not None
    assert (found.cause, found.request) == (Cause.OUTSIDE, None)


def test_restored_vm_is_not_deleted(tmp_path: Path) -> None:
    """A VM that runs again under its name is not called deleted, also after later records about it."""
    setup = restored(tmp_path)
    assert setup.auditor is not None
    body = setup.records("intent")[-1] | {"call": "operate", "because": [{"target": "web-000001"}]}
    body = {key: body[key] for key in ("kind", "scaleSet", "fleet", "call", "because", "simulated")}
    run(setup.auditor.trail.record({**body, "at": time_text(setup.region.clock.now)}))
    assert setup.last is not None
    assert setup.answer("web-000001", sighting_in(setup.last.observed, "web-000001")) is None


def test_simulation_deletes_no_real_vm(tmp_path: Path) -> None:
    """A simulated scale-in in the same trail is not the answer about a real VM."""
    real = Audited(tmp_path, web(1))
    real.is_simulated = False
    real.converge().restart()
    trial = Audited(tmp_path, web(1))
    trial.region.clock.advance(3600)
    trial.converge().converge(web(0)).restart()
    real.region.clock.advance(WEEK)
    real.converge()
    assert real.answer("web-000001") is None
    real.delete_outside("web-000001")
    found = real.converge().answer("web-000001")
    assert found is not None
    assert found.cause is Cause.OUTSIDE


def test_undone_command_is_not_the_edit(tmp_path: Path) -> None:
    """If the edit of a command was undone, and somebody later makes the same by hand, the command is not the cause."""
    shell, env = Shell(tmp_path), {"EVENKEEL_AUDIT": "audit.jsonl"}
    spec = shell.converged(replicas=2)
    shell.run("scale", "web", "--replicas", "1", "--reason", "trial", env=env)
    shell.run("reconcile", spec, "--until-converged", env=env)
    for replicas in (2, 1):
        shell.run("reconcile", shell.spec(replicas=replicas), "--until-converged", env=env)
    shown = (shell.run("explain", f"web/web-00000{n}", "-o", "json", env=env) for n in "123")
    found = [one for ran in shown for one in ran.document["deletions"]]
    found.sort(key=lambda one: one["request"]["seq"])
    assert [one["editedBy"] is not None for one in found] == [True, False]


def test_override_is_the_cause(tmp_path: Path) -> None:
    """A scale-in by ``scale --for`` names the person and the reason, although the spec has not changed."""
    shell, env = Shell(tmp_path), {"EVENKEEL_AUDIT": "audit.jsonl"}
    spec = shell.converged(replicas=2)
    options = ("--for", "2h", "--owner", "ana", "--reason", "quiet night", "--yes")
    assert shell.run("scale", "web", "--replicas", "1", *options, env=env).code == 0
    shell.run("reconcile", spec, "--until-converged", env=env)
    text = " ".join(
        "".join(shell.run("explain", f"web/web-00000{n}", env=env).out for n in "12").split()
    )
    assert "count: override of 1 VM until " in text
    assert "set by ana: quiet night" in text


def test_autoscale_is_the_cause() -> None:
    """A scale-in by ``autoscale`` is recorded with the metric that has led to it."""
    fleet = ScalingFleet(4, autoscale=autoscale())
    fleet.reach(4)
    fleet.needs = 3
    fleet.until(lambda: bool(fleet.last.plan and fleet.last.plan.deletes), 180)
    report = fleet.last
    assert report.observed is not None
    assert report.plan is not None
    [why] = count_reasons(fleet.fleet, report.observed, report.plan, report.decisions)
    assert why.startswith("3, set by autoscale: load needs 3")


def test_only_own_records_are_kept(tmp_path: Path) -> None:
    """A search keeps nothing for a name that is in every line, and of a batch only the part about its VM."""
    setup = Audited(tmp_path).converge().converge(web(0))
    for name in ("e", "web", "web-0000", "intent"):
        assert search_trail(setup.path, [name]).entries == ()
    names = [f"web-00000{n}" for n in "123"]
    parts = by_vm(search_trail(setup.path, names), names)
    for name in names:
        alone = search_trail(setup.path, [name])
        rows = [row for one in alone.entries for row in (*one.rows("because"), *one.rows("gone"))]
        assert [row["target"] for row in rows] == [name] * 3
        assert parts[name] == alone
