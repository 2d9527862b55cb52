"""The guard's rule for VMs without a power state: which may be deleted as never started."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controller.core import guard
from controller.core.model.observed import Memory, Observed
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, Victim
from controller.core.plan import plan
from providers.base import Failure, PowerState, ProvisioningState
from tests.harness.builders import NOW, a_fleet, a_member, observed

FAILED = ProvisioningState.FAILED
UNKNOWN: dict[str, Any] = {"power_state": PowerState.UNKNOWN}


def violations(seen: Observed, *, inferred: bool = True) -> tuple[str, ...]:
    """What the guard reports for a plan that deletes the first VM as never started."""
    made = plan(a_fleet(2), seen, Memory(), NOW)
    step = Delete(Reason.FAILED_CREATE, (Victim("web-000001", ""),), inferred)
    return guard.check(a_fleet(2), seen, replace(made, steps=(step,)), NOW)


REFUSED = (
    "web-000001 would be deleted as never started, but provisioned VMs in the same place show no power state either",
)


@pytest.mark.parametrize(
    ("first", "second", "words"),
    [
        ({"zone": "1"}, {"zone": "1"}, REFUSED),
        ({"zone": "1"}, {"zone": "2"}, ()),
        ({"zone": "1"}, {"zone": "1", "power_state": PowerState.RUNNING}, ()),
        ({"zone": "1"}, {"zone": "1", "provisioning_state": FAILED}, ()),
        ({"zone": "1", "power_state": PowerState.RUNNING}, {"zone": "1"}, ()),
        ({"zone": "1", "fault_domain": 0}, {"zone": "1", "fault_domain": 1}, REFUSED),
        ({"zone": None, "fault_domain": 0}, {"zone": None, "fault_domain": 0}, REFUSED),
        ({"zone": None, "fault_domain": 0}, {"zone": None, "fault_domain": 1}, ()),
        ({"zone": "1", "failure": Failure("AllocationFailed", "")}, {"zone": "1"}, ()),
        ({"zone": "1", "failure": Failure("SomethingElse", "")}, {"zone": "1"}, REFUSED),
    ],
)
def test_missing_power_state_proves_nothing(
    first: dict[str, Any], second: dict[str, Any], words: tuple[str, ...]
) -> None:
    """Where a provisioned VM has no power state either, a VM is deleted only if Azure refused its creation."""
    members = [
        a_member(1, **{**UNKNOWN, "provisioning_state": FAILED, **first}),
        a_member(2, **{**UNKNOWN, **second}),
    ]
    assert violations(observed(members)) == words


def test_certainly_failed_vm_is_deleted() -> None:
    """A VM that certainly never started can be deleted even where power states are missing."""
    members = [a_member(1, **UNKNOWN, provisioning_state=FAILED), a_member(2, **UNKNOWN)]
    assert violations(observed(members), inferred=False) == ()
