"""What commands, events and metrics say about the work on VMs, and the fleets of a released version."""

from __future__ import annotations

import shutil
from dataclasses import replace
from itertools import pairwise
from typing import TYPE_CHECKING

import pytest

from controller.core.disruption.causes import CAUSES
from controller.core.model.reasons import REPLACEMENTS, Reason
from controller.core.model.spot_notices import Notices, NoticeType
from controller.engine.daemon.pass_events import events_of
from controller.web.metrics import Metrics, MetricsSnapshot
from providers.base import PowerOperation, Priority
from providers.simulated.region_file import decode, encode
from providers.simulated.world.scenario import BadTemplate, CapacityLimit
from tests.cli.command_line import Shell
from tests.harness.running_fleet import NEW, RunningFleet, quick, vm
from tests.harness.source_files import ROOT
from tests.web.state_setup import StateSetup

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

RELEASED = ROOT / "tests" / "released" / "v0.1.0" / "stored" / "fleets"
WHERE = ("--specs", "web.yaml", "--state", "region.json")


def bad_image(web: RunningFleet) -> None:
    web.region.add(BadTemplate(image=NEW))
    web.edit(NEW)


def spot_returns(web: RunningFleet) -> None:
    web.scenario(capacity=(CapacityLimit(0, priority=Priority.SPOT),))
    web.edit(replicas=7, spot={"evictionPolicy": "Delete", "fallbackToRegular": True})
    web.until(lambda: len(web.serving) == 7)
    web.scenario(capacity=())


def eviction_notice(web: RunningFleet) -> None:
    web.edit(replicas=7, spot={"baseRegular": 6, "evictionPolicy": "Delete"})
    web.converge()
    notices = Notices({web.region.vm(vm(7)).unique_id: NoticeType.PREEMPT}, 10)
    web.services = replace(web.services, notices=lambda _: notices)


SITUATIONS: dict[Reason, Callable[[RunningFleet], None]] = {
    Reason.ASKED: lambda web: web.ask(vm(1)),
    Reason.UNHEALTHY: lambda web: web.region.make_unhealthy(vm(1)),
    Reason.STOPPED: lambda web: web.by_hand(vm(1), PowerOperation.POWER_OFF),
    Reason.FAILED: bad_image,
    Reason.MAINTENANCE: lambda web: web.region.offer_maintenance(vm(1)),
    Reason.OPERATION: lambda web: web.edit(
        operations=[{"id": "a", "do": "Restart", "members": "all"}]
    ),
    Reason.DRIFTED: lambda web: web.edit(NEW),
    Reason.EXPIRED: lambda web: web.skip(25 * 60),
    Reason.MISPLACED: lambda web: web.edit(placement={"zones": ["1", "2", "3"], "exclude": ["3"]}),
    Reason.EVICTION_NOTICE: eviction_notice,
    Reason.SPOT_RETURN: spot_returns,
}


def metrics_of(web: RunningFleet) -> str:
    state = StateSetup(web.region)
    state.add(web.fleet)
    state._store_report(web.fleet, web.last)
    return Metrics("0", lambda: MetricsSnapshot(state.store.view(), 0, 0)).text().decode()


def shell_of(web: RunningFleet, folder: Path) -> Shell:
    shell = Shell(folder)
    shell.write("web.yaml", web.text)
    shell.write("region.json", encode(web.region))
    return shell


@pytest.mark.parametrize("reason", [cause.reason for cause in CAUSES])
@pytest.mark.slow
def test_each_reason_is_shown(reason: Reason) -> None:
    """L33: each reason in the table appears in the plan, in an event and in a metric."""
    repair, rebalance = {"graceMinutes": 10}, {"cooldownMinutes": 1}
    update = quick(expireAfterDays=1)
    web = RunningFleet(replicas=6, update=update, repair=repair, rebalance=rebalance)
    SITUATIONS[reason](web)
    web.until(lambda: reason in {one.reason for one in web.disruption_records.values()})
    reports = [one.report for one in web.passes]
    assert reason in {one.reason for one in web.plan.disruptions}
    events = [one for before, after in pairwise(reports) for one in events_of(after, before)]
    assert any(one.reason == "Marked" and reason in one.message for one in events), events
    lines = [one for one in metrics_of(web).splitlines() if f'reason="{reason}"' in one]
    assert any(one.startswith("evenkeel_fleet_disruptions") for one in lines)


@pytest.mark.slow
def test_wait_ends_after_rollback(tmp_path: Path) -> None:
    """L53: after a rollback ``wait`` fails at once, and no command says that the fleet is as its spec says."""
    web = RunningFleet(update=quick())
    bad_image(web)
    web.settle("RolledBack")
    shell = shell_of(web, tmp_path)
    waited = shell.run("wait", "web", *WHERE)
    assert waited.code == 1
    assert "stalled" in waited.err
    assert "timed out" not in waited.err
    commands = ("get fleets", "describe web", "rollout status web", f"explain web/{vm(1)}")
    shown = [shell.run(*one.split(), *WHERE) for one in commands]
    assert [one.code for one in shown] == [0] * 4, shown
    shown += [shell.run("reconcile", *WHERE[1:], one) for one in ("--dry-run", "--until-converged")]
    for one in (waited, *shown):
        assert "as its spec says" not in one.out + one.err
        assert "match their specs" not in one.out + one.err


@pytest.mark.slow
def test_single_pass_marks_a_vm(tmp_path: Path) -> None:
    """One pass of ``reconcile`` marks a VM, and the next one creates its successor."""
    web = RunningFleet(update=quick())
    web.edit(NEW)
    shell = shell_of(web, tmp_path)
    for count in (3, 4):
        assert shell.run("reconcile", *WHERE[1:]).code == 0
        web.region = decode((tmp_path / "region.json").read_text())
        assert (len(web.disruption_records), len(web.vms)) == (1, count)


def test_lost_tags_are_explained(tmp_path: Path) -> None:
    """Story 31: after another tool has removed the tags of the scale set, ``explain`` says so."""
    web = RunningFleet(update=quick())
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    web.write_tags({})
    explained = shell_of(web, tmp_path).run("explain", "web", *WHERE)
    assert "lost" in explained.out, explained


def second_plans(folder: Path, block: str) -> dict[str, list[tuple[str, str]]]:
    """Add a block to the specs of the first release, make a pass, and return the steps that follow, by fleet."""
    shutil.copytree(RELEASED, folder)
    (folder / "specs" / "ending.yaml").unlink()  # any edit marks this fleet for deletion again
    for file in (folder / "specs").glob("*.yaml"):
        assert "\nspec:\n" in file.read_text()
        file.write_text(file.read_text().replace("\nspec:\n", f"\nspec:\n{block}"))
    shell, command = Shell(folder), ("reconcile", "specs", "--state", "region.json", "-o", "json")
    shell.run(*command)
    return {
        one["fleet"]: [
            (step["verb"], step["reason"]) for step in one["steps"] + one.get("later", [])
        ]
        for one in shell.run(*command, "--dry-run").document["fleets"]
    }


@pytest.mark.slow
def test_upgrade_replaces_no_vm(tmp_path: Path) -> None:
    """L1: on the scale sets of the first release no VM is replaced, and adding ``update`` changes no plan."""
    plain = second_plans(tmp_path / "plain", "")
    assert len(plain) == 6
    assert REPLACEMENTS.isdisjoint(reason for steps in plain.values() for _, reason in steps)
    assert second_plans(tmp_path / "rolling", "  update: {dataDisks: Discard}\n") == plain
