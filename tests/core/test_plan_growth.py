"""The work of a plan grows in proportion to the number of VMs."""

from __future__ import annotations

from dataclasses import replace

import pytest

from benchmarks.workloads import NOW, a_fleet, observed_fleet
from controller.core.model.observed import Memory
from controller.core.plan import plan
from tests.harness.call_counts import counting_calls


def calls_per_member(members: int) -> float:
    """Return the function calls of an approved plan that halves a fleet, divided by its size."""
    fleet = a_fleet("web", members // 2)
    observed = observed_fleet(fleet, members)
    waiting = plan(fleet, observed, Memory(), NOW).approval
    assert waiting is not None
    with counting_calls() as calls:
        planned = plan(replace(fleet, approval=waiting.token), observed, Memory(), NOW)
    assert len(planned.victims) == members // 2
    return calls[0] / members


@pytest.mark.slow
def test_halving_is_linear() -> None:
    """Halving a fleet of 2,000 VMs needs no more calls for each VM than halving one of 200."""
    assert calls_per_member(2000) <= calls_per_member(200)
