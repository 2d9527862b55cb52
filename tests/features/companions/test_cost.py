"""What commands say about cost."""

from __future__ import annotations

import json
import os
from typing import TYPE_CHECKING, Any

import pytest

from controller.cli.options.prices import load_prices
from controller.core.cost.estimate import with_cost
from providers.base import PowerOperation
from tests.features.companions.price_list import PAGES, WANTED
from tests.harness.running_fleet import RunningFleet, vm

if TYPE_CHECKING:
    from tests.cli.command_line import Ran, Shell

pytestmark = pytest.mark.slow

PRICES = ("--prices", "prices.json")


def write(shell: Shell, replicas: int, size: str = "D2s_v5", more: str = "") -> str:
    """Write the prices, and a spec with two Regular VMs and half of the others Spot."""
    shell.write("prices.json", "".join(map(json.dumps, PAGES)))
    name = shell.spec(replicas=replicas)
    text = (shell.folder / name).read_text()
    return shell.write(name, text.replace("D2s_v5, Standard_D2as_v5", size) + more)


def words(ran: Ran) -> str:
    return " ".join(ran.out.split())


def cost_of_plan(shell: Shell, spec: str) -> Any:
    ran = shell.run("reconcile", spec, "--dry-run", "-o", "json", *PRICES)
    return ran.document["fleets"][0]["cost"]


def test_plan_adds_up_its_vms(shell: Shell) -> None:
    """C1: From 2 Regular VMs to 4 Regular and 2 Spot, a plan costs 2 * 0.115 + 2 * 0.0213 more, in every format."""
    shell.run("reconcile", write(shell, 2), "--until-converged")
    spec = write(shell, 6)
    saved = (shell.folder / "prices.json").stat().st_mtime - 40.5 * 86400
    os.utime(shell.folder / "prices.json", (saved, saved))
    change = "Cost: +4 VMs, 0.2726 USD an hour more; then 0.5026 USD an hour for 6 VMs."
    text = words(shell.run("reconcile", spec, "--dry-run", *PRICES))
    assert f"{change} Spot saves 0.1874 USD an hour (27%)" in text
    assert "List prices from prices.json, 40 days old. Disks, traffic" in text
    assert change in shell.run("reconcile", spec, "--dry-run", "-o", "markdown", *PRICES).out
    cost = cost_of_plan(shell, spec)
    assert (cost["before"]["perHour"], cost["after"]["perHour"]) == (0.23, 0.5026)
    assert (cost["changePerHour"], cost["after"]["spotSavingPerHour"]) == (0.2726, 0.1874)


def test_plan_prices_the_whole_rollout(shell: Shell) -> None:
    """C1: A change of the size is priced for the end of its rollout, and several fleets are added up."""
    shell.run("reconcile", write(shell, 2, more="  update: {}\n"), "--until-converged")
    spec = write(shell, 2, "D4s_v5", "  update: {}\n")
    other = shell.spec("db", replicas=1)
    text = words(shell.run("reconcile", spec, other, "--dry-run", *PRICES))
    assert "Cost: 0.23 USD an hour more; then 0.46 USD an hour for 2 VMs." in text
    assert "Cost of all fleets: 0.345 USD an hour more; then 0.575 USD an hour." in text


def test_size_without_price_is_named(shell: Shell) -> None:
    """C2: A VM without a price is named, and makes the sum a lower bound in text and null in JSON."""
    spec = write(shell, 4, "D4s_v5")
    text = words(shell.run("reconcile", spec, "--dry-run", *PRICES))
    assert "the change is unknown; then more than 0.69 USD an hour for 4 VMs." in text
    assert "no price in westeurope: Standard_D4s_v5 Spot." in text
    cost = cost_of_plan(shell, spec)
    assert (cost["after"]["perHour"], cost["changePerHour"]) == (None, None)
    assert [one["size"] for one in cost["after"]["unpriced"]] == ["Standard_D4s_v5"]


def test_no_file_no_cost(shell: Shell) -> None:
    """C3: Without a price file no output has a cost, and with one the plan is otherwise the same."""
    spec = write(shell, 2)
    assert "Cost" not in shell.run("reconcile", spec, "--dry-run").out
    plain = shell.run("reconcile", spec, "--dry-run", "-o", "json").document
    priced = shell.run("reconcile", spec, "--dry-run", "-o", "json", *PRICES).document
    assert priced["fleets"][0].pop("cost")
    assert priced["summary"].pop("cost")
    assert plain == priced


def test_url_is_not_fetched(shell: Shell) -> None:
    """C3: The option takes only files: a URL is a file that does not exist."""
    ran = shell.run("reconcile", write(shell, 2), "--prices", "http://127.0.0.1:1/prices")
    assert ran.code == 64
    assert "cannot be used: No such file" in ran.err


def test_configured_file_stops_nothing(shell: Shell) -> None:
    """C3: The configuration can name the file, in any currency; if that is broken, the command works without costs."""
    spec, config = write(shell, 2), ("--config", shell.write("c.yaml", "prices: prices.json\n"))
    shell.write("prices.json", json.dumps([one | {"currencyCode": "EUR"} for one in WANTED]))
    assert "0.23 EUR an hour" in words(shell.run(*config, "reconcile", spec, "--dry-run"))
    shell.write("prices.json", "{")
    ran = shell.run(*config, "reconcile", spec)
    assert (ran.code, ran.err.count("no cost is shown")) == (0, 1)
    assert "Cost" not in ran.out


def test_only_deallocated_vms_are_free(shell: Shell) -> None:
    """C1: A stopped VM is billed, and a deallocated one is not."""
    write(shell, 2)
    fleet = RunningFleet()
    fleet.by_hand(vm(1), PowerOperation.POWER_OFF)
    fleet.by_hand(vm(2), PowerOperation.DEALLOCATE)
    fleet.skip(10)
    seen, prices = fleet.preview(), load_prices(shell.folder / "prices.json")
    cost = with_cost(prices, fleet.fleet, seen.observed, seen.plan).cost
    assert (cost.before.vms, float(cost.before.amount)) == (2, 0.23)


@pytest.mark.parametrize(("licence", "price"), [("", 0.414), ("Windows_Server", 0.23)])
def test_windows_licence_is_priced(shell: Shell, licence: str, price: float) -> None:
    """C1: Windows VMs have the Windows price, unless they bring their own licence."""
    spec = write(shell, 2)
    lines = (shell.folder / spec).read_text().splitlines(keepends=True)
    windows = "    os: Windows\n" + f"    licenseType: {licence}\n" * bool(licence)
    shell.write(spec, "".join(windows if "sshPublicKeys" in one else one for one in lines))
    assert cost_of_plan(shell, spec)["after"]["perHour"] == price
    shell.run("reconcile", spec, "--until-converged")
    assert cost_of_plan(shell, spec)["before"]["perHour"] == price


def test_describe_and_rollout_have_costs(shell: Shell) -> None:
    """C1: `describe` says what the fleet costs now, and `rollout status` what it costs when the rollout has ended."""
    shell.run("reconcile", write(shell, 2, more="  update: {}\n"), "--until-converged")
    assert "Cost: 0.23 USD an hour for 2 VMs." in words(shell.run("describe", "web", *PRICES))
    described = shell.run("describe", "web", "-o", "json", *PRICES).document
    assert described["plan"]["cost"]["before"]["perHour"] == 0.23
    write(shell, 2, "D4s_v5", "  update: {}\n")
    assert "then 0.46 USD an hour for 2 VMs" in words(
        shell.run("rollout", "status", "web", *PRICES)
    )
    status = shell.run("rollout", "status", "web", "-o", "json", *PRICES).document
    assert status["cost"]["changePerHour"] == 0.23


def test_simulation_adds_up_hours(shell: Shell) -> None:
    """C1: A simulation says what its hours cost, and a simulated rollout what it changes and costs at its peak."""
    spec = write(shell, 2, more="  update: {}\n")
    ran = shell.run("simulate", spec, "--hours", "2", "--resync", "600", "-o", "json", *PRICES)
    assert ran.document["fleets"][0]["cost"]["total"] == pytest.approx(2 * 0.23, rel=0.01)
    before = shell.write("before.yaml", (shell.folder / spec).read_text())
    text = words(
        shell.run(
            "simulate", write(shell, 2, "D4s_v5", "  update: {}\n"), "--from", before, *PRICES
        )
    )
    assert "Cost: 0.23 USD an hour more; then 0.46 USD an hour for 2 VMs." in text
    assert "at the peak, 0.575 USD an hour" in text
