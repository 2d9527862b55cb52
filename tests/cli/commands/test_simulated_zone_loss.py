"""``evenkeel simulate --lose-zone``, and what commands say about ``spare: Zone``."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

import pytest

from tests.features.cost.priced import price_row
from tests.harness.thorough import one_in

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow

GROW = "repair: {zoneLoss: Grow, graceMinutes: 3}"
SHORT = ("--lose-zone", "2", "--hours", "0.25", "--resync", "120")


def _spec(shell: Shell, more: str = "") -> str:
    text = (shell.folder / shell.spec(replicas=3)).read_text(encoding="utf-8")
    return shell.write("web.yaml", f"{text}  {more}\n")


@pytest.mark.parametrize(
    ("more", "lowest", "minutes", "highest"),
    [("", 2, [15], 3), (GROW, 2, range(4, 10), 4), ("spare: Zone", 3, [0], 5)],
)
def test_hour_of_the_failure(
    shell: Shell, more: str, lowest: int, minutes: range, highest: int
) -> None:
    """A fleet is short for the whole outage, until its substitutes serve, or never, depending on its spec."""
    ran = shell.run("simulate", _spec(shell, more), *SHORT, "-o", "json")
    (fleet,) = ran.document["fleets"]
    assert (ran.code, fleet["replicas"], fleet["highestTotal"]) == (0, 3, highest)
    assert lowest <= fleet["lowestServing"] <= lowest + bool(fleet["spare"])
    assert fleet["minutesShort"] in minutes
    assert fleet["timeline"][-1]["zones"] == fleet["timeline"][0]["zones"]


def test_autoscaled_fleet_grows(shell: Shell) -> None:
    """Substitutes do not raise the count of a fleet with `autoscale`, so it returns to its size."""
    text = (shell.folder / _spec(shell, GROW)).read_text(encoding="utf-8")
    text = text.replace("replicas: 3", "autoscale: {minReplicas: 15, maxReplicas: 30}")
    ran = shell.run("simulate", shell.write("web.yaml", text), *SHORT, "-o", "json")
    (fleet,) = ran.document["fleets"]
    assert (ran.code, fleet["highestTotal"], fleet["timeline"][-1]["serving"]) == (0, 20, 15)


def test_quota_prevents_growth(shell: Shell) -> None:
    """If the quota has no room for substitutes, the simulation says so."""
    head = "apiVersion: evenkeel/v1alpha1\nkind: Scenario\nmetadata: {name: quota}\n"
    scenario = shell.write("quota.yaml", head + "spec: {quotas: {cores: 4, lowPriorityCores: 2}}\n")
    ran = shell.run("simulate", _spec(shell, GROW), *SHORT, "--scenario", scenario)
    assert "Minutes short: 15." in ran.out
    assert "A creation was blocked" in ran.out


@pytest.mark.parametrize("option", [("--rollout",), ("--load", "load.csv")])
def test_options_that_exclude_each_other(shell: Shell, option: tuple[str, ...]) -> None:
    """The loss of a zone cannot be combined with other kinds of simulation."""
    ran = shell.run("simulate", _spec(shell), *SHORT, *option)
    assert ran.code != 0
    assert "--lose-zone cannot be combined" in ran.err


def _prices(shell: Shell) -> str:
    rows = [price_row(0.1), price_row(0.02, "D2s v5 Spot")]
    return shell.write("prices.json", json.dumps({"Items": rows}))


def test_fleet_with_a_cost_limit(shell: Shell) -> None:
    """The simulation uses the prices, so a fleet at its limit is created and gets its substitute."""
    spec = _spec(shell, f"{GROW}\n  limits: {{maxHourlyCost: 0.3}}")
    ran = shell.run("simulate", spec, *SHORT, "--prices", _prices(shell))
    assert (ran.code, "Highest number of VMs: 4." in ran.out) == (0, True), ran.err


def test_fleet_that_cannot_be_created(shell: Shell) -> None:
    """If the fleet does not match its spec before the failure, the error names the obstacle."""
    ran = shell.run("simulate", _spec(shell, "limits: {maxHourlyCost: 1}"), *SHORT)
    assert (ran.code, "no usable price file" in " ".join(ran.err.split())) == (1, True)


def test_cost_of_spare_vms(shell: Shell) -> None:
    """The plan and `describe` say how many VMs are spare, and what they cost: one Regular and one Spot VM."""
    spec, prices = _spec(shell, "spare: Zone"), _prices(shell)
    plan = shell.run("reconcile", spec, "--dry-run", "--prices", prices)
    described = shell.run("describe", "web", "--specs", spec, "--prices", prices)
    for ran in (plan, described):
        assert "Spare for the loss of a zone: 2 VMs for 0.12 USD an hour." in " ".join(
            ran.out.split()
        )
    assert "3 and 2 spare" in described.out


def test_scale_edits_the_replicas(shell: Shell) -> None:
    """Scaling to the present total of a fleet with spare VMs is an edit of `replicas`."""
    spec = _spec(shell, "spare: Zone")
    ran = shell.run("scale", "web", "--specs", spec, "--replicas", "5")
    assert ran.code == 0, ran.err
    assert "replicas: 5" in (shell.folder / spec).read_text(encoding="utf-8")


def test_override_gets_spare_vms(shell: Shell) -> None:
    """An override says how many spare VMs are added to it, and names the replicas as the spec has them."""
    spec, state = _spec(shell, "spare: Zone"), ("--state", "region.json")
    shell.run("reconcile", spec, *state)
    ran = shell.run("scale", "web", "--specs", spec, *state, "--replicas", "6", "--for", "1h")
    said = " ".join(ran.out.split())
    assert "spare: Zone adds 3 VMs to these" in said, ran.err
    assert "the spec's replicas (3 and 2 spare) apply again" in said


@pytest.mark.parametrize("mode", one_in(2, [SHORT, ("--rollout", "--hours", "3")]))
def test_schedules_and_jobs_are_not_simulated(shell: Shell, mode: tuple[str, ...]) -> None:
    """A lost zone and a rollout say that they ignore schedules and ``idleFirst``, and end without the metric."""
    workers = "scaleIn: {idleFirst: jobs}\n  drain: {hooks: [runner], timeoutMinutes: 1}"
    update = "update: {steps: [{members: 1, bakeMinutes: 1}]}"
    text = (shell.folder / _spec(shell, f"{GROW}\n  {workers}\n  {update}")).read_text(
        encoding="utf-8"
    )
    day = '{name: day, readyAt: "00:30", until: "23:00", minReplicas: 6}'
    text = text.replace(
        "replicas: 3", f"autoscale: {{minReplicas: 3, maxReplicas: 6, schedules: [{day}]}}"
    )
    ran = shell.run("simulate", shell.write("web.yaml", text), *mode, "-o", "json")
    said = " ".join(ran.err.split())
    assert ran.code == 0, said
    assert ran.document["fleets"][0]["replicas"] == 3
    assert "web: its schedules are not followed; the count stays at minReplicas" in said
    assert "web: scaleIn.idleFirst is ignored" in said
