"""Alerts and dashboard, tested with promtool and with a Prometheus that scrapes a running daemon."""

from __future__ import annotations

import json
import re
import urllib.request
from typing import TYPE_CHECKING, Any

import pytest

from tests.deploy.prometheus import program, promtool, scraping
from tests.deploy.yaml_files import documents
from tests.harness.builders import SUBSCRIPTION
from tests.harness.fakes.daemon_process import daemon, write_spec
from tests.harness.source_files import ROOT

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

pytestmark = pytest.mark.slow

RULES = ROOT / "deploy" / "prometheus"
DASHBOARD = ROOT / "deploy" / "grafana" / "evenkeel.json"
EMPTY_PANELS = {
    "max by (job, namespace, fleet) (evenkeel_fleet_skew - evenkeel_fleet_allowed_skew) > 0",
    "max by (job, namespace, fleet, pool) (evenkeel_rollout_outdated_instances)",
    "max by (job, namespace, fleet, reason, stage, waits) (evenkeel_fleet_disruptions)",
}
"""Panels without data in this test: no fleet exceeds its maxSkew, and none has a rollout."""
_LOCKED = f"""\
apiVersion: evenkeel/v1alpha1
kind: Scenario
metadata: {{name: locked}}
spec:
  locks:
    - {{level: CanNotDelete, scope: /subscriptions/{SUBSCRIPTION}/resourceGroups/rg}}
"""


def alerts() -> list[dict[str, Any]]:
    [found] = documents(RULES / "alerts.yaml")
    return [rule for group in found["groups"] for rule in group["rules"]]


def panels() -> list[str]:
    found = json.loads(DASHBOARD.read_text(encoding="utf-8"))["panels"]
    return [target["expr"] for panel in found for target in panel["targets"]]


def test_each_alert_has_tests() -> None:
    """``alerts_test.yaml`` has a case in which each alert fires, and one in which it does not."""
    [rule_tests] = documents(RULES / "alerts_test.yaml")
    cases = [case for one in rule_tests["tests"] for case in one.get("alert_rule_test", [])]
    panel_cases = [case for one in rule_tests["tests"] for case in one.get("promql_expr_test", [])]
    names = {rule["alert"] for rule in alerts()}
    assert {case["alertname"] for case in cases if case["exp_alerts"]} == names
    assert {case["alertname"] for case in cases if not case["exp_alerts"]} == names
    assert {case["expr"] for case in panel_cases} <= set(panels())
    assert len(panel_cases) == 3


def test_promtool_accepts_the_alerts() -> None:
    """Promtool finds no errors in the rules, and the cases of ``alerts_test.yaml`` pass."""
    checked = promtool("check", "rules", str(RULES / "alerts.yaml"))
    assert (checked.returncode, checked.stderr) == (0, "")
    tested = promtool("test", "rules", str(RULES / "alerts_test.yaml"))
    assert tested.returncode == 0, tested.stderr + tested.stdout


def test_changed_threshold_is_found(tmp_path: Path) -> None:
    """The cases fail if the threshold of an alert is changed."""
    text = (RULES / "alerts.yaml").read_text(encoding="utf-8")
    (tmp_path / "alerts.yaml").write_text(text.replace("> 900", "> 90000"))
    tests = tmp_path / "alerts_test.yaml"
    tests.write_text((RULES / "alerts_test.yaml").read_text(encoding="utf-8"))
    tested = promtool("test", "rules", str(tests))
    assert tested.returncode != 0
    assert "EvenkeelFleetOverdue" in tested.stderr + tested.stdout


@pytest.fixture(name="daemon_url", scope="module")
def _daemon_url(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """URL of a running daemon with a ready fleet, one whose VMs are all locked, and one with an invalid spec."""
    program("prometheus")
    directory = tmp_path_factory.mktemp("daemon")
    specs = directory / "specs"
    for name in ("web", "queue", "ledger"):
        write_spec(specs, name, 3)
    (directory / "locked.yaml").write_text(_LOCKED, encoding="utf-8")
    args = ("specs", "--speed", "60", "--state", "none", "--scenario", "locked.yaml")
    with daemon(directory, *args) as process:
        url = process.url()
        for name in ("ledger", "queue", "web"):
            process.event("pass", fleet=name, outcome="nothing to do")
        write_spec(specs, "queue", 1)
        text = (specs / "ledger.yaml").read_text()
        (specs / "ledger.yaml").write_text(text.replace("replicas:", "replica:"))
        process.event("standing", fleet="ledger", freeze="SpecBroken")
        process.event("pass", fleet="queue", outcome="blocked")
        yield url


@pytest.mark.slow
def test_promtool_accepts_the_metrics(daemon_url: str) -> None:
    """Promtool finds no invalid name, help text or unit in the metrics of a running daemon."""
    with urllib.request.urlopen(f"{daemon_url}/metrics") as answer:  # noqa: S310 -- loopback
        text = answer.read().decode()
    # promtool reads only the older text format.
    checked = promtool("check", "metrics", stdin=classic(text))
    assert (checked.returncode, checked.stdout, checked.stderr) == (0, "", "")


def classic(text: str) -> str:
    """Convert OpenMetrics to the older Prometheus text format, in which families have the suffix of their samples."""
    counters = set(re.findall(r"^# TYPE (\w+) counter$", text, re.MULTILINE))
    infos = set(re.findall(r"^# TYPE (\w+) info$", text, re.MULTILINE))
    for names, end in ((counters, "total"), (infos, "info")):
        known = "|".join(names)
        text = re.sub(rf"^(# \w+ (?:{known})) ", rf"\1_{end} ", text, flags=re.MULTILINE)
    text = re.sub(r"^(# TYPE \w+) info$", r"\1 gauge", text, flags=re.MULTILINE)
    return re.sub(r"^(# (EOF|UNIT)|\w+_created[ {]).*\n", "", text, flags=re.MULTILINE)


@pytest.mark.slow
def test_panels_have_data(daemon_url: str, tmp_path: Path) -> None:
    """After five scrapes of a running daemon, Prometheus has data for all panels but three, and two alerts fire."""
    with scraping(daemon_url, tmp_path) as prometheus:
        prometheus.wait(5)
        shown = {expression: prometheus.query(expression) for expression in panels()}
        rules = {rule["alert"]: prometheus.query(rule["expr"]) for rule in alerts()}
    for expression, series in {**shown, **rules}.items():
        print(f"{len(series):3} series  {expression}")
    assert {expression for expression, series in shown.items() if not series} == EMPTY_PANELS
    assert {name for name, series in rules.items() if series} == {
        "EvenkeelFleetStalled",
        "EvenkeelFleetFrozen",
    }
