"""Metrics: values, labels, documentation, and their use by alerts and the dashboard."""

from __future__ import annotations

import json
import re
from dataclasses import replace
from functools import cache

import pytest
from prometheus_client.openmetrics.parser import text_string_to_metric_families

from controller.core.acceptance.accepted_specs import Freeze, FreezeReason, key_of
from controller.core.requeue.schedule import Resync
from controller.engine.pass_report import Incident
from controller.spec.values import SizeChoice
from controller.web.metrics import Metrics, MetricsSnapshot
from tests.deploy.yaml_files import documents
from tests.harness.builders import D2AS
from tests.harness.scaling_fleet import ScalingFleet, autoscale
from tests.harness.source_files import ROOT
from tests.web.state_setup import StateSetup, mixed_fleets, named_fleet

ALERTS = ROOT / "deploy" / "prometheus" / "alerts.yaml"
DASHBOARD = ROOT / "deploy" / "grafana" / "evenkeel.json"
NAMES = re.compile(r"\b(?:evenkeel|process)_[a-z_]+\b")
SCRAPER_LABELS = {"job", "instance", "namespace"}
"""Labels that Prometheus adds."""


def metrics_of(setup: StateSetup) -> Metrics:
    metrics = Metrics("1.2.3", lambda: MetricsSnapshot(setup.store.view(), waiting=4, working=2))
    metrics.called("observe", "ok", 0.1)
    for state in setup.store.view().fleets:
        if state.report is not None:
            metrics.pass_finished(state, state.report)
    return metrics


@cache
def all_metrics() -> Metrics:
    """Return metrics in which each has a sample: fleets in all states, and a pass with an internal error."""
    setup = mixed_fleets()
    rolling = named_fleet("rolling", 1)
    rolling = replace(rolling, update=replace(rolling.update, rolling=True))
    setup.converge(rolling)
    larger = replace(rolling.pools[0], sizes=(SizeChoice(D2AS, 0),))
    setup.run_pass(replace(rolling, pools=(larger,)))
    scaling = ScalingFleet(3, autoscale=autoscale())
    scaling.reach(3)
    scaling.scale(4)
    scaling.until(lambda: len(scaling.serving) == 4, 30)
    setup.add(scaling.fleet)
    setup.store.update_fleet(key_of(scaling.fleet), last_plan_report=scaling.last)
    setup.store.set_resync("subscription/westeurope", Resync(60, 60))
    metrics = metrics_of(setup)
    state = setup.store.view().fleets[0]
    assert state.report is not None
    metrics.pass_finished(
        state, replace(state.report, incident=Incident("4711", "internal error", ""))
    )
    return metrics


def value(metrics: Metrics, name: str, **labels: str) -> float | None:
    return metrics.registry.get_sample_value(name, labels)


def samples(metrics: Metrics) -> dict[str, set[str]]:
    """Return the labels of each sample by its name, as Prometheus sees them."""
    found: dict[str, set[str]] = {}
    for family in text_string_to_metric_families(metrics.text().decode()):  # type: ignore[no-untyped-call]  # the library does not annotate it
        for one in family.samples:
            found.setdefault(one.name, set()).update(one.labels)
    return found


def expressions() -> list[str]:
    [alerts] = documents(ALERTS)
    rules = [rule["expr"] for group in alerts["groups"] for rule in group["rules"]]
    panels = json.loads(DASHBOARD.read_text(encoding="utf-8"))["panels"]
    return [*rules, *(target["expr"] for panel in panels for target in panel["targets"])]


def test_gauges_follow_the_state() -> None:
    """Gauges show the current values, and those of a removed fleet disappear."""
    setup = StateSetup()
    fleet = named_fleet("web", 6)
    setup.converge(fleet)
    setup.run_pass(fleet)
    metrics = metrics_of(setup)
    assert value(metrics, "evenkeel_fleet_desired_instances", fleet="web") == 6
    setup.run_pass(named_fleet("web", 9))
    assert value(metrics, "evenkeel_fleet_desired_instances", fleet="web") == 9
    setup.remove("web")
    assert value(metrics, "evenkeel_fleet_desired_instances", fleet="web") is None


def test_unobserved_fleet_has_no_vm_counts() -> None:
    """A fleet that has not been observed is counted, but has no VM counts: unknown is not zero."""
    setup = StateSetup()
    setup.add(named_fleet("web"))
    metrics = metrics_of(setup)
    assert value(metrics, "evenkeel_fleets") == 1
    assert value(metrics, "evenkeel_fleet_ready_instances", fleet="web") is None


def test_failed_observation_keeps_the_numbers() -> None:
    """If Azure cannot be read, the numbers of the last observation remain, so that no alert starts again."""
    setup = StateSetup()
    fleet = named_fleet("web", 3)
    setup.converge(fleet)
    setup.run_pass(fleet)
    metrics = metrics_of(setup)
    at = value(metrics, "evenkeel_fleet_observed_timestamp_seconds", fleet="web")
    state = setup.store.view().fleets[0]
    assert state.report is not None
    failed = replace(state.report, plan=None, status=None, observed=None)
    setup.store.update_fleet(state.key, report=failed, failures=1)
    assert value(metrics, "evenkeel_fleet_ready_instances", fleet="web") == 3
    assert value(metrics, "evenkeel_fleet_observed_timestamp_seconds", fleet="web") == at


def test_only_the_holder_exports_numbers() -> None:
    """A process without the lease of a fleet exports only that, because its numbers can be outdated."""
    setup = StateSetup()
    setup.run_pass(named_fleet("web", 3))
    state = setup.store.view().fleets[0]
    metrics = metrics_of(setup)
    assert value(metrics, "evenkeel_fleet_lease_held", fleet="web") == 1
    setup.store.update_fleet(state.key, has_lease=False)
    assert value(metrics, "evenkeel_fleet_lease_held", fleet="web") == 0
    for name in ("desired_instances", "failures", "next_look_timestamp_seconds"):
        assert value(metrics, f"evenkeel_fleet_{name}", fleet="web") is None


def test_equal_names_are_distinguished() -> None:
    """If two fleets have the same name, their labels contain the resource group. No series occurs twice."""
    setup = StateSetup()
    fleet = named_fleet("web", 3)
    setup.run_pass(fleet)
    setup.run_pass(replace(fleet, ref=replace(fleet.ref, resource_group="other-rg")))
    metrics = metrics_of(setup)
    for group in ("web-rg", "other-rg"):
        label = f"{group}/web"
        assert value(metrics, "evenkeel_fleet_desired_instances", fleet=label) == 3
        assert value(metrics, "evenkeel_passes_total", fleet=label, result="changes") == 1


def test_dry_run_counts_as_stopped() -> None:
    """A daemon with --dry-run makes no changes, which is an alert if it was left on by mistake."""
    setup = StateSetup()
    setup.store.dry_run = setup.store.simulated = True
    metrics = metrics_of(setup)
    assert value(metrics, "evenkeel_changes_stopped") == 1
    assert value(metrics, "evenkeel_simulated") == 1


def test_passes_and_calls_are_counted() -> None:
    """Passes are counted by result, changes and provider calls by outcome."""
    setup = StateSetup()
    setup.run_pass(named_fleet("web", 3), dry_run=False)
    metrics = metrics_of(setup)
    assert value(metrics, "evenkeel_passes_total", fleet="web", result="changes") == 1
    created = {"fleet": "web", "verb": "create", "outcome": "accepted"}
    assert value(metrics, "evenkeel_actions_total", **created) == 3
    assert value(metrics, "evenkeel_provider_calls_total", call="observe", outcome="ok") == 1
    metrics.forget(["web"])
    assert value(metrics, "evenkeel_actions_total", **created) is None


def test_first_internal_error_is_an_increase() -> None:
    """The counter of internal errors exists from the first pass on, so that ``increase()`` sees the first error."""
    setup = StateSetup()
    setup.run_pass(named_fleet("web", 3))
    metrics = metrics_of(setup)
    assert value(metrics, "evenkeel_mistakes_total", fleet="web") == 0
    state = setup.store.view().fleets[0]
    assert state.report is not None
    metrics.pass_finished(
        state, replace(state.report, incident=Incident("4711", "internal error", ""))
    )
    assert value(metrics, "evenkeel_mistakes_total", fleet="web") == 1


def test_frozen_fleet_has_its_reason() -> None:
    """The metric of a frozen fleet has the reason as a label."""
    setup = StateSetup()
    setup.add(named_fleet("web"), Freeze(FreezeReason.SPEC_BROKEN, "invalid spec"))
    metrics = metrics_of(setup)
    assert value(metrics, "evenkeel_fleet_frozen", fleet="web", reason="SpecBroken") == 1


@pytest.mark.slow
def test_labels_contain_no_vm_names() -> None:
    """No label contains the name of a VM, which would create a time series for each."""
    text = all_metrics().text().decode()
    assert not re.search(r"(web|queue|workers)-0{3}", text)
    assert text.rstrip().endswith("# EOF")


@pytest.mark.slow
@pytest.mark.parametrize("expression", expressions())
def test_expressions_use_existing_metrics(expression: str) -> None:
    """Expressions of alerts and panels use only existing metrics, and labels that these have."""
    known = samples(all_metrics())
    used = set(NAMES.findall(expression))
    assert used
    assert used <= set(known)
    labels = {label for name in used for label in known[name]} | SCRAPER_LABELS
    grouped = re.findall(r"\bby \(([^)]*)\)", expression)
    wanted = {word.strip() for group in grouped for word in group.split(",")}
    selected = set(re.findall(r"[{,]\s*([a-z]+)\s*=~?\"", expression))
    assert (wanted | selected) - labels == set()


def test_alerts_have_runbooks() -> None:
    """Each alert names its section of the runbooks, and each section has an alert."""
    [alerts] = documents(ALERTS)
    rules = [rule for group in alerts["groups"] for rule in group["rules"]]
    page = "docs/guides/runbooks.md"
    sections = re.findall(r"^## (.*)$", (ROOT / page).read_text(encoding="utf-8"), re.MULTILINE)
    assert {rule["alert"]: rule["annotations"]["runbook_url"] for rule in rules} == {
        name: f"{page}#{name.lower()}" for name in sections
    }
