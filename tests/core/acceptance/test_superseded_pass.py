"""When a running pass stops because its spec was changed or withdrawn."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

import pytest

from controller.core.acceptance.accepted_specs import AcceptedSpec, Freeze, FreezeReason, superseded
from tests.harness.builders import NOW, a_fleet

WEB = a_fleet(3)
BEGUN = AcceptedSpec("web", "web", "specs", WEB, None, "git:1", NOW, in_force_since=NOW)
FROZEN = Freeze(FreezeReason.SPEC_BROKEN, "web.yaml:3:1 cannot be read")
CHANGED = "its spec has changed during the pass; the next pass uses the new one"


@pytest.mark.parametrize(
    "now",
    [
        BEGUN,
        replace(BEGUN, revision="git:2"),
        replace(BEGUN, name="shop", renamed_from="web"),
        replace(BEGUN, since=NOW + timedelta(minutes=1)),
    ],
)
def test_unchanged_spec_continues(now: AcceptedSpec) -> None:
    """A new revision with the same spec, or a new name of the fleet, does not stop the pass."""
    assert superseded(BEGUN, now) is None


@pytest.mark.parametrize(
    ("now", "why"),
    [
        (None, "its spec no longer exists"),
        (replace(BEGUN, fleet=None), "its spec no longer exists"),
        (
            replace(BEGUN, freeze=FROZEN),
            "the fleet was frozen during the pass: web.yaml:3:1 cannot be read",
        ),
        (replace(BEGUN, fleet=replace(WEB, suspended=True)), CHANGED),
        (replace(BEGUN, in_force_since=NOW + timedelta(seconds=1)), CHANGED),
    ],
)
def test_changed_spec_stops_the_pass(now: AcceptedSpec | None, why: str) -> None:
    """A removed, frozen, edited or interrupted spec stops the pass, and the reason is given."""
    assert superseded(BEGUN, now) == why


def test_frozen_fleet_does_not_stop_the_pass() -> None:
    """A pass over a fleet that was already frozen continues."""
    begun = replace(BEGUN, freeze=FROZEN)
    assert superseded(begun, begun) is None
