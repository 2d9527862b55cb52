"""``evenkeel simulate``: the result of simulated hours, reproducible by its seed."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.cli.golden_transcripts import check_transcript, longest_line

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow


def test_text_output(shell: Shell) -> None:
    """The events of two hours are printed in order, with the time at which the fleet converged."""
    ran = shell.run("simulate", shell.spec(), "--hours", "2")
    assert ran.code == 0
    assert ran.err == "evenkeel: simulated region in memory, seed 0\n"
    assert longest_line(ran.out) <= 80
    check_transcript("simulate", ran.out)


def test_result_depends_on_the_seed(shell: Shell) -> None:
    """The same seed gives the same output, another one a different output, and no file is written."""
    path = shell.spec()
    first, second = (shell.run("simulate", path, "--seed", "7").out for _ in range(2))
    assert first == second
    assert shell.run("simulate", path, "--seed", "8").out != first
    assert [one.name for one in shell.folder.iterdir()] == ["specs"]


def test_json_output(shell: Shell) -> None:
    """The document has the changes and events of each fleet, and the number of calls by outcome."""
    result = shell.run("simulate", shell.spec(), "-o", "json").document
    (fleet,) = result["fleets"]
    assert (result["kind"], result["hours"], result["seed"]) == ("Simulation", 1.0, 0)
    assert (fleet["name"], fleet["replicas"], fleet["instances"]) == ("web", 6, 6)
    assert fleet["changes"]["create"] == 6
    assert fleet["convergedSince"] == fleet["firstConvergedAt"] is not None
    assert {"reason": "Ready", "object": "web"}.items() <= fleet["events"][-1].items()
    creations = [one for one in result["calls"] if one["call"] == "create"]
    assert creations == [{"call": "create", "answer": "ok", "count": 6}]


def test_simulation_with_a_scenario(shell: Shell) -> None:
    """If the quota is too small, the fleet does not converge, the cause is reported, and the exit code is 1."""
    scenario = shell.scenario("{quotas: {cores: 4, lowPriorityCores: 4}}")
    ran = shell.run("simulate", shell.spec(), "--scenario", scenario, "-o", "json")
    (fleet,) = ran.document["fleets"]
    assert ran.code == 1
    assert fleet["convergedSince"] is None
    assert fleet["instances"] < 6
    assert {one["reason"] for one in fleet["prevented"]} == {"Quota"}
    text = shell.run("simulate", "specs/web.yaml", "--scenario", scenario).out
    assert "not converged: 4 VMs ready, 6 desired; 2 VMs missing because of Quota" in " ".join(
        text.split()
    )


def test_blocked_changes_are_shown_once(shell: Shell) -> None:
    """A change that stays blocked is one event, and VMs that were replaced but kept are counted separately."""
    path = shell.spec()
    spec = shell.folder / path
    old = "baseRegular: 2, regularPercentageAboveBase: 50, evictionPolicy: Delete"
    spec.write_text(
        spec.read_text(encoding="utf-8").replace(old, "baseRegular: 0"), encoding="utf-8"
    )
    scenario = shell.scenario("{evictions: [{at: 1800}]}")
    ran = shell.run("simulate", path, "--scenario", scenario, "--hours", "2")
    assert ran.code == 0, ran.err
    text = ran.out
    assert "web: 6 of 6 VMs; 6 more, which are off and replaced, are kept" in " ".join(text.split())
    assert text.count("Held") == 1


def test_simulation_with_an_invalid_spec(shell: Shell) -> None:
    """An invalid spec is reported with its position, the other fleet is simulated, and the exit code is 1."""
    shell.broken_spec()
    shell.spec()
    ran = shell.run("simulate", "specs/")
    assert ran.code == 1
    assert "specs/db.yaml:10" in ran.err
    assert "web: 6 of 6 VMs" in ran.out


def test_invalid_options(shell: Shell) -> None:
    """Zero hours and a missing scenario file are errors."""
    path = shell.spec()
    assert shell.run("simulate", path, "--hours", "0").code == 64
    missing = shell.run("simulate", path, "--scenario", "nowhere.yaml")
    assert missing.code == 1
    assert "nowhere.yaml" in missing.err


def test_deleted_fleet_lacks_no_vms(shell: Shell) -> None:
    """A fleet that is to be deleted has no desired VMs, whatever its replicas are."""
    path = shell.spec(replicas=3)
    text = (shell.folder / path).read_text(encoding="utf-8")
    shell.write(path, f"{text}  state: Absent\n  deletionPolicy: Delete\n")
    assert "web: 0 of 0 VMs; converged" in shell.run("simulate", path, "--hours", "1").out
