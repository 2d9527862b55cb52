"""``evenkeel simulate --load``, and the benchmark that compares the rules."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from benchmarks import autoscale as benchmark
from benchmarks.autoscale_loads import shop
from tests.cli.command_line import Ran, Shell
from tests.features.autoscale.decisions import MINUTE, MONDAY
from tests.features.cost.priced import price_row
from tests.harness.source_files import ROOT
from tests.harness.thorough import THOROUGH

SHOP = (ROOT / "examples" / "shop.yaml").read_text(encoding="utf-8")
STEP = ((0, 240), (10, 240), (11, 480), (20, 480))
"""Minutes and totals of a load that doubles from 4 to 8 VMs."""


def simulate(
    folder: Path, load: tuple[tuple[int, float], ...], *words: str, spec: str = SHOP
) -> Ran:
    shell = Shell(folder)
    rows = "".join(f"{(MONDAY + minute * MINUTE).isoformat()},{total}\n" for minute, total in load)
    files = (shell.write("shop.yaml", spec), "--load", shell.write("load.csv", f"time,cpu\n{rows}"))
    return shell.run("simulate", *files, *words)


@pytest.mark.slow
def test_same_table_twice(tmp_path: Path) -> None:
    """A17: The same load gives the same table twice, with a row for each rule."""
    first, second = (simulate(tmp_path, STEP, "--rules", "HPA") for _ in range(2))
    assert (first.code, first.out) == (0, second.out)
    rows = [line.split("  ")[0] for line in first.out.splitlines()[2:4]]
    assert rows == ["Evenkeel", "Kubernetes HPA"]


@pytest.mark.slow
def test_long_load_needs_few_passes(tmp_path: Path) -> None:
    """A17: The shop's night, or in a thorough run its week, needs a pass only every five minutes on average."""
    totals = shop(1, 7)[: 7 * 1440 if THOROUGH else 360]
    load = tuple(enumerate(100 * one for one in totals))
    (pool,) = simulate(tmp_path, load, "--startup", "5", "-o", "json").document["pools"]
    (row,) = pool["rules"]
    assert pool["minutes"] == len(totals)
    assert 0 <= row["extraPercent"] < 15
    assert row["passes"] < len(totals) / 5


@pytest.mark.slow
def test_startup_and_quota_count(tmp_path: Path) -> None:
    """A jump is hot until the new VMs are healthy, and to the end if there is no quota for them."""
    slow = simulate(tmp_path, STEP, "--startup", "5", "-o", "json").document["pools"][0]["rules"][0]
    assert 6 <= slow["hotMinutes"] <= 7
    scenario = Shell(tmp_path).scenario("{quotas: {cores: 10}}")
    short = simulate(tmp_path, STEP, "--scenario", scenario, "-o", "json").document["pools"][0][
        "rules"
    ][0]
    assert (short["mostVms"], short["hotMinutes"], list(short["blockedMinutes"])) == (
        5,
        10,
        ["Quota"],
    )


@pytest.mark.slow
def test_cost_limit_counts(tmp_path: Path) -> None:
    """With prices, a fleet follows the load as far as its cost limit allows."""
    prices = Shell(tmp_path).write("prices.json", json.dumps([price_row(0.1)]))
    spec = SHOP.replace("\nspec:\n", "\nspec:\n  limits: {maxHourlyCost: 0.5}\n")
    ran = simulate(tmp_path, STEP, "--prices", prices, "-o", "json", spec=spec)
    (row,) = ran.document["pools"][0]["rules"]
    assert (row["mostVms"], list(row["blockedMinutes"])) == (5, ["CostLimit"])


@pytest.mark.slow
def test_other_rules_need_no_approval(tmp_path: Path) -> None:
    """The rule of another product may remove most VMs at once."""
    load = ((0, 1200), (2, 1200), (3, 180), (14, 180))
    _, hpa = simulate(tmp_path, load, "--rules", "hpa", "-o", "json").document["pools"][0]["rules"]
    assert (hpa["vmHours"], hpa["blockedMinutes"]) == (round((20 * 10 + 3 * 5) / 60, 1), {})


@pytest.mark.parametrize(
    ("words", "spec", "code", "message"),
    [
        (("--rules", "gcp"), SHOP, 64, "choose from hpa, aws, azure"),
        (("--startup", "nan"), SHOP, 64, "is not a number"),
        (("--rollout",), SHOP, 64, "cannot be combined"),
        (("--hours", "2"), SHOP, 64, "the whole file is replayed"),
        (("--startup", "5"), SHOP.partition("    health:")[0], 1, "Add `health`"),
        (
            (),
            (ROOT / "specs" / "web.yaml").read_text(encoding="utf-8"),
            1,
            "no fleet scales by a metric",
        ),
    ],
    ids=range(6),
)
def test_refusals(
    words: tuple[str, ...], spec: str, code: int, message: str, tmp_path: Path
) -> None:
    """Options and specs that do not fit a load are refused."""
    ran = simulate(tmp_path, STEP, *words, spec=spec)
    assert (ran.code, ran.out) == (code, "")
    assert message in ran.err


@pytest.mark.slow
def test_rule_beats_the_reference() -> None:
    """On seeds that were not used for tuning, the rule has fewer hot minutes than the reference, with fewer VM hours."""
    seeds, days = (
        (benchmark.HELD_OUT_SEEDS[:3], 28) if THOROUGH else (benchmark.HELD_OUT_SEEDS[:1], 7)
    )
    assert set(seeds).isdisjoint(benchmark.TUNING_SEEDS)
    setting = benchmark.Setting()
    rules = {
        name: one for name, one in benchmark.rules_to_compare(setting).items() if "schedule" in name
    }
    loads = [[one / benchmark.TARGET for one in shop(seed, days)] for seed in seeds]
    rows = list(benchmark.table(loads, rules, setting))[2:]
    own, reference = ([float(cell.strip(" %")) for cell in row.split("|")[2:4]] for row in rows)
    assert own[0] < reference[0]
    assert own[1] < reference[1]
    if THOROUGH:
        page = (ROOT / "docs" / "reference/benchmarks.md").read_text(encoding="utf-8")
        assert [row for row in rows if row not in page] == []
