"""Too many unhealthy VMs stop automatic deletions."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime, timedelta
from typing import Any

import pytest

from controller.core.model.observed import Member, Memory
from controller.core.model.reasons import Prevented
from controller.core.plan import plan
from controller.spec.values import Fleet, Limits, Override
from providers.base import Health, PowerState, Priority, ProvisioningState
from tests.harness.builders import NOW, a_fleet, a_member, observed

LATER = NOW + timedelta(hours=1)


def members_by_health(healthy: int, unhealthy: int, failed: int = 1) -> list[Member]:
    """Healthy and unhealthy VMs, and failed ones that would be deleted automatically."""
    states: list[dict[str, Any]] = [{}] * healthy + [{"health": Health.UNHEALTHY}] * unhealthy
    shell = {
        "provisioning_state": ProvisioningState.FAILED,
        "power_state": PowerState.UNKNOWN,
        "created_at": NOW,
    }
    rows = [*states, *[shell] * failed]
    return [
        replace(a_member(n), instance=a_member(n, **row).instance) for n, row in enumerate(rows, 1)
    ]


@pytest.mark.parametrize(
    ("healthy", "unhealthy", "percent", "melting"),
    [
        (8, 2, 20, False),
        (7, 3, 20, True),
        (1, 1, 20, False),
        (0, 1, 20, False),
        (0, 2, 20, True),
        (9, 0, 0, False),
        (9, 1, 0, True),
        (0, 9, 100, False),
        (0, 3, 67, False),
        (0, 3, 66, True),
    ],
)
def test_unhealthy_share_stops_deletions(
    healthy: int, unhealthy: int, percent: int, melting: bool
) -> None:
    """Automatic deletions stop if more VMs are unhealthy than the tolerated share, rounded up."""
    members = members_by_health(healthy, unhealthy)
    fleet = a_fleet(len(members), limits=Limits(unhealthy_percent=percent))
    made = plan(fleet, observed(members), Memory(), NOW)
    assert (len(made.victims) == 0) == melting
    assert [one.reason for one in made.blocked] == [Prevented.MELTDOWN] * melting


def test_meltdown_is_reported() -> None:
    """The blocked deletion and the note have the same text."""
    members = members_by_health(7, 3)
    made = plan(a_fleet(len(members)), observed(members), Memory(), NOW)
    words = "3 of 10 VMs are unhealthy, so no VM that may have run is deleted automatically"
    assert [(one.detail, one.instance) for one in made.blocked] == [(words, "web-000011")]
    assert made.notes[0] == words


@pytest.mark.parametrize(("until", "gone"), [(LATER, 1), (NOW, 0)])
def test_meltdown_guard_can_be_overridden(until: datetime, gone: int) -> None:
    """An override in the spec allows automatic deletions until it ends, and a note says so."""
    members = members_by_health(7, 3)
    fleet = overriding(a_fleet(len(members)), until)
    made = plan(fleet, observed(members), Memory(), NOW)
    assert len(made.victims) == gone
    end = (
        "; the meltdown guard is overridden in the spec"
        if gone
        else ", so no VM that may have run is deleted automatically"
    )
    assert made.notes[0] == f"3 of 10 VMs are unhealthy{end}"


def overriding(fleet: Fleet, until: datetime) -> Fleet:
    override = replace(Override("meltdown", "ops", NOW), until=until)
    return replace(fleet, limits=Limits(overrides=(override,)))


def test_scale_in_ignores_meltdown() -> None:
    """A scale-in continues while many VMs are unhealthy."""
    members = members_by_health(2, 8, failed=0)
    made = plan(a_fleet(5), observed(members), Memory(), NOW)
    assert (len(made.victims), made.blocked) == (5, ())


def test_failed_vms_are_not_unhealthy() -> None:
    """Evicted VMs and failed creations do not count as unhealthy."""
    failed = [
        a_member(n, priority=Priority.SPOT, power_state=PowerState.DEALLOCATED) for n in range(1, 9)
    ]
    made = plan(a_fleet(9), observed([*failed, a_member(9)]), Memory(), NOW)
    assert len(made.victims) == 1
    assert not any("unhealthy" in note for note in made.notes)
