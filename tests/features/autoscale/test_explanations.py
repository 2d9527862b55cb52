"""What commands, the page and the metrics say about the count of a fleet."""

from __future__ import annotations

import json
import signal
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

import pytest

from controller.cli.output.daemon_text import DaemonDescriptions
from controller.formats.views.tables import table
from controller.web.api import fleet_item
from controller.web.metrics import Metrics, MetricsSnapshot
from controller.web.pages import Pages
from tests.cli.command_line import Shell
from tests.features.autoscale.sampled_daemon import (
    CONFIG,
    autoscaled,
    condition,
    count,
    events,
    publish_for,
    run_sampled,
)
from tests.harness.builders import NOW
from tests.harness.fakes.daemon_process import daemon

if TYPE_CHECKING:
    from pathlib import Path

    from tests.engine.daemon.service_setup import ServiceSetup

pytestmark = pytest.mark.slow
OPENING = (
    'schedules: [{name: opening, days: [Mon], readyAt: "08:55", until: "10:00", timeZone: Europe/Berlin, '
    'minReplicas: 18}, {name: sale, date: "2020-11-27", readyAt: "00:00", until: "23:59", timeZone: UTC, minReplicas: 9}],'
)


def explain(setup: ServiceSetup) -> str:
    return DaemonDescriptions().explain(setup.state("web"), "", setup.host.now, 200)


def test_explain_shows_every_number(tmp_path: Path) -> None:
    """A16: text, JSON, metrics and page have the demand and target of each metric, the next schedule, and why a scale-in waits."""
    autoscaled(
        tmp_path, f"algorithm: HPA, stabilizationMinutes: 15, {OPENING}", cpu=60, requests=250
    )

    async def script(setup: ServiceSetup) -> str:
        await publish_for(setup, 20, cpu=388, requests=1190)
        steady = explain(setup)
        await publish_for(setup, 10, cpu=200, requests=500)
        return steady

    setup, steady = run_sampled(tmp_path, script, resync_seconds=240.0)
    assert steady.splitlines()[2:6] == [
        "7 VMs since 12:00 UTC; the spec allows 2 to 20.",
        "cpu needs 7 (388 / 60), requests needs 5 (1,190 / 250): the highest is used.",
        'Next: "opening", 18 VMs ready at 08:55 CET on Monday, created from 08:52 CET.',
        '! The date of schedule "sale" has passed; remove it from the spec.',
    ]
    state, now = setup.state("web"), NOW + timedelta(minutes=30)
    waits = "No scale-in before 12:34 UTC: cpu needed 7 at 12:19 UTC."
    view = replace(setup.service.store.view(), stopping=False)
    assert waits in DaemonDescriptions().explain(state, "", now, 200)
    assert waits in DaemonDescriptions().describe(state, view, now, 200, "")
    assert waits in Pages().fleet(view, now, "web")
    (pool,) = json.loads(json.dumps(DaemonDescriptions().explanation(state, "")))["scaling"]
    decision = pool["decision"]
    assert (pool["count"], pool["minReplicas"], pool["maxReplicas"]) == (7, 2, 20)
    assert [
        (one["name"], one["demand"], one["expected"], one["targetPerMember"], one["needs"])
        for one in decision["metrics"]
    ] == [("cpu", 200, 200, 60, 4), ("requests", 500, 500, 250, 2)]
    assert decision["scaleInWaits"]["until"].startswith("2026-11-21T12:34")
    assert pool["nextSchedule"]["readyAt"] == "2026-11-23T07:55:00Z"
    gauges = Metrics("1", lambda: MetricsSnapshot(view, 0, 0)).text().decode()
    assert 'evenkeel_scaling_demand{fleet="web",metric="cpu",pool=""} 200.0' in gauges
    assert 'evenkeel_scaling_replicas{cause="Kept",fleet="web",pool=""} 7.0' in gauges


def test_maximum_and_missing_metric(tmp_path: Path) -> None:
    """A16: conditions, events, the list of fleets and the start page say what keeps a fleet from following its demand."""
    autoscaled(tmp_path, "algorithm: HPA,", cpu=60, requests=250)

    async def script(setup: ServiceSetup) -> None:
        await publish_for(setup, 8, cpu=1500)
        limited = "25 VMs are needed, but maxReplicas is 20"
        assert count(setup) == 20
        assert condition(setup, "ScalingLimited") == f"True TooManyReplicas: {limited}"
        assert events(setup, "ScalingLimited") == [limited]
        assert "! requests is missing: cannot read" in explain(setup)
        row = table("fleets", [fleet_item(setup.state("web"))], setup.host.now)[1]
        assert row[-1] == "2-20,MetricMissing,AtMaximum"
        assert "Metric missing" in Pages().index(setup.service.store.view(), setup.host.now)

    run_sampled(tmp_path, script)


def test_malformed_file_is_named_early(tmp_path: Path) -> None:
    """A metric file that becomes malformed is named while its earlier value is still used."""
    autoscaled(tmp_path, "algorithm: HPA,", cpu=60)

    async def script(setup: ServiceSetup) -> None:
        await publish_for(setup, 3, cpu=120)
        file = setup.directory / "cpu-web.json"
        file.write_text('{"value": 12')
        await publish_for(setup, 2)
        assert condition(setup, "ScalingActive").startswith("True")
        words = f"! cpu still has its earlier value: {file} is malformed"
        assert words in " ".join(explain(setup).split())

    run_sampled(tmp_path, script, resync_seconds=60.0)


def test_without_a_daemon(tmp_path: Path) -> None:
    """A14, A16: without a daemon, commands show the count, the override with owner and reason, and the next schedule."""
    shell = Shell(tmp_path)
    autoscaled(tmp_path, OPENING, cpu=60)
    assert shell.run("reconcile", "specs", "--until-converged").code == 0
    scale = ("scale", "web", "--replicas", "5", "--for", "2h", "--reason", "load <b>test")
    assert shell.run(*scale).code == 0
    for command in ("explain", "describe"):
        text = " ".join(shell.run(command, "web").out.split())
        assert "5 VMs since" in text
        assert "Override: 5 VMs until" in text
        assert 'Next: "opening", 18 VMs ready at 08:55' in text
    assert "ScalingActive Unknown NotDecided" in text
    (pool,) = shell.run("explain", "web", "-o", "json").document["scaling"]
    override = pool["override"]
    assert (pool["decision"], override["reason"]) == (None, "load <b>test")
    assert f"set by {override['owner']}: load <b>test" in text
    assert shell.run("get", "fleets").out.split()[-1] == "2-20,Override"


@pytest.mark.slow
def test_real_daemon(tmp_path: Path) -> None:
    """A15, A16: `evenkeel run` reads the metrics of its config file, refuses an unknown one, and answers `explain --server`."""
    autoscaled(tmp_path, "algorithm: HPA,", cpu=60)
    autoscaled(tmp_path, name="other", cpus=60)
    (tmp_path / "config.yaml").write_text(CONFIG)
    (tmp_path / "cpu-web.json").write_text("230")
    with daemon(tmp_path, "specs", "--speed", "10", EVENKEEL_CONFIG="config.yaml") as process:
        url = process.url()
        process.until("from 2 to 4")
        ran = Shell(tmp_path).run("explain", "web", "--server", url)
        assert process.end(signal.SIGTERM) == 0
    assert "cpu needs 4 (230 / 60)." in ran.out
    assert "cannot use the metric `cpus`" in process.output


@pytest.mark.parametrize(("quota", "is_enough"), [(100, True), (10, False)])
def test_quota_of_the_next_schedule(tmp_path: Path, quota: int, *, is_enough: bool) -> None:
    """A13, A16: the explanation calls the quota of tomorrow's schedule sufficient only if the check has found that."""
    autoscaled(tmp_path, OPENING.replace("[Mon]", "[Sun]"))

    async def script(setup: ServiceSetup) -> None:
        await setup.until(lambda: setup.converged("web"))
        (pool,) = DaemonDescriptions().explanation(setup.state("web"), "")["scaling"]
        assert pool["nextScheduleHasQuota"] is is_enough
        assert ("Quota is sufficient." in " ".join(explain(setup).split())) is is_enough

    run_sampled(tmp_path, script, scenario={"default_quota": quota})
