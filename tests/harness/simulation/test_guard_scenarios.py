"""Every guard blocks a change in some run, reports its reason, and does not prevent convergence afterwards."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace

import pytest

from controller.core.acceptance.accepted_specs import FreezeReason
from controller.core.model.reasons import Prevented
from tests.harness.simulation.bugs.bug import Bug, only
from tests.harness.simulation.execution_guards import CODES, WORDS
from tests.harness.simulation.guard_scenarios import FROZEN, PREVENTED, GuardScenario
from tests.harness.simulation.guard_scenarios_in_pass import DURING_PASS
from tests.harness.simulation.options import Coordination, Fault
from tests.harness.simulation.planted import BUGS
from tests.harness.simulation.wait_scenarios import WAITS
from tests.harness.simulation.world import failure_report, simulate

_LATE_REQUESTS = {Fault.LATE: 0.2, Fault.LOST_BEFORE: 0.2}
_LATE = Bug("none", (), only(_LATE_REQUESTS, coordination=Coordination.LEASED, seconds=1200.0))
IN_RANDOM_RUNS = {
    "scale set waits for batch deletion": (BUGS["creations-do-not-wait"], 1),
    "serial not reserved": (BUGS["creations-do-not-wait"], 1),
    "waits for deletions": (BUGS["creations-do-not-wait"], 1),
    "Azure fails": (BUGS["creations-do-not-wait"], 1),
    "previous request rejected": (BUGS["audit-error-ignored"], 1),
    "serial pending": (BUGS["lease-not-checked"], 2),
    "kept at final check": (BUGS["lock-ignored-at-final-check"], 0),
    "TooSlowForTheLease": (_LATE, 0),
}
"""Runs of planted bugs, without the bug, in which a guard acts: the bug and the seed."""
OTHERS = 10
WITHOUT_SCENARIO = {
    *(Prevented.NOT_ADMITTED, Prevented.SLOT, Prevented.IDENTITY, Prevented.NAMING),
    *(Prevented.OLD_SET, Prevented.NO_CONSENT, Prevented.NO_NAT_PORT),
    *(Prevented.WAVE, Prevented.FLEETS_ROLLING, Prevented.COST_LIMIT),
    *(Prevented.BUSY, Prevented.CLEANUP, Prevented.IDLE_UNKNOWN, Prevented.CANNOT_DEALLOCATE),
    *(Prevented.NO_PROGRESS, Prevented.DEADLOCK, Prevented.REPLACEMENT_STUCK),
    Prevented.PATCHES_FAILED,
}
"""The tests of their features show these reasons, and random runs most of them."""


def check(scenario: GuardScenario, event: str) -> None:
    """Run a scenario until the expected event has happened. With random faults that can take more than one seed."""
    options = scenario.options
    for seed in range(options.seed, options.seed + (OTHERS if options.faults else 1)):
        result = simulate(seed, replace(options, seed=seed), scenario.script)
        assert result.ok, failure_report(result)
        if result.record.sometimes[event]:
            return
    pytest.fail(f"{event!r} has not happened, only {sorted(result.record.sometimes)}")


@pytest.mark.slow
@pytest.mark.parametrize("reason", PREVENTED)
def test_every_reason_blocks_a_change(reason: Prevented) -> None:
    """Every reason to block a change occurs, and the fleet converges afterwards."""
    check(PREVENTED[reason], f"prevented {reason}")


@pytest.mark.slow
@pytest.mark.parametrize("name", WAITS)
def test_every_reason_delays_a_disruption(name: str) -> None:
    """Every reason for which a disruption waits occurs, and all work ends afterwards."""
    scenario = WAITS[name]
    result = simulate(0, scenario.options, scenario.script)
    assert result.ok, failure_report(result)
    seen = result.record.sometimes
    assert [one for one in scenario.reasons if not seen[f"waits for {one}"]] == []
    assert seen["ended with all work done"]


@pytest.mark.slow
@pytest.mark.parametrize("reason", FROZEN)
def test_every_reason_freezes_a_fleet(reason: FreezeReason) -> None:
    """Every reason to freeze a fleet occurs, and the fleet converges afterwards."""
    check(FROZEN[reason], f"freeze {reason}")


@pytest.mark.slow
@pytest.mark.parametrize("guard", DURING_PASS)
def test_guards_act_during_a_pass(guard: str) -> None:
    """Every guard blocks a change during a pass when something changes in the meantime."""
    check(DURING_PASS[guard], f"blocked: {guard}")


@pytest.mark.slow
def test_guards_act_in_random_runs() -> None:
    """Every guard blocks a change in a random run: in one in which a guard last did, or in one of the first seeds."""
    seen: Counter[str] = Counter()
    for guard in IN_RANDOM_RUNS:
        seen = run_until_blocked(guard, seen)
    assert [guard for guard in IN_RANDOM_RUNS if not seen[f"blocked: {guard}"]] == []


def run_until_blocked(guard: str, seen: Counter[str]) -> Counter[str]:
    """Add the events of further runs until a guard has blocked a change."""
    bug, known = IN_RANDOM_RUNS[guard]
    for seed in dict.fromkeys((known, *range(OTHERS))):
        if seen[f"blocked: {guard}"]:
            break
        result = simulate(seed, bug.search.options_of(seed), bug.script)
        assert result.ok, failure_report(result)
        seen += result.record.sometimes
    return seen


def test_every_guard_has_a_scenario() -> None:
    """Every reason and every guard has a scenario."""
    waited_for = {reason for one in WAITS.values() for reason in one.reasons}
    assert set(Prevented) - set(PREVENTED) - waited_for == {Prevented.APPROVAL, *WITHOUT_SCENARIO}
    assert set(FreezeReason) - set(FROZEN) == {FreezeReason.NOT_READ_YET}
    covered = {*DURING_PASS, *IN_RANDOM_RUNS}
    assert {*WORDS, *CODES} <= covered
