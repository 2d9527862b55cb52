"""The reason of each action in a plan, as it is recorded in the audit trail."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from controller.core.model.observed import Memory
from controller.core.model.reasons import Reason
from controller.core.model.steps import (
    Create,
    Delete,
    DeleteSet,
    EnsureSet,
    Install,
    MarkSet,
    Sweep,
    Tag,
    Victim,
)
from controller.core.plan import plan
from controller.core.status.step_reasons import SET, StepReason, reasons_of
from providers.base import Priority
from tests.harness.builders import D2S, NOW, a_fleet, observed

if TYPE_CHECKING:
    from controller.core.model.steps import Step

NIC = (
    "/subscriptions/s/resourceGroups/g/providers/Microsoft.Network/networkInterfaces/web-000001-nic"
)
NEW = Create(
    "web-000007", "", "1", None, D2S, Priority.REGULAR, Reason.SCALE_OUT, "zone 1 holds the fewest"
)


@pytest.mark.parametrize(
    ("step", "verb", "instance", "reason", "why"),
    [
        (
            EnsureSet(Reason.SET_MISSING, "the set is missing", ("1",), 1),
            "ensureSet",
            SET,
            "SetMissing",
            "the set is missing",
        ),
        (NEW, "create", "web-000007", "ScaleOut", "zone 1 holds the fewest"),
        (
            replace(NEW, reason=Reason.EVICTED, replaces="web-000002"),
            "create",
            "web-000007",
            "Evicted",
            "replaces web-000002: zone 1 holds the fewest",
        ),
        (
            Delete(Reason.SCALE_IN, (Victim("web-000001", "the oldest there"),), inferred=False),
            "delete",
            "web-000001",
            "ScaleIn",
            "the oldest there",
        ),
        (
            Tag("web-000003", {}, Reason.ADOPT, "named in adopt"),
            "tag",
            "web-000003",
            "Adopt",
            "named in adopt",
        ),
        (
            Install("web-000004", "agent", Reason.EXTENSION_MISSING, "it lacks agent"),
            "operate",
            "web-000004",
            "ExtensionMissing",
            "it lacks agent",
        ),
        (
            Sweep(NIC, "web-000001", False, Reason.LEFT_OVER, "its VM is gone"),  # noqa: FBT003 - the field's own place
            "sweep",
            "web-000001-nic",
            "LeftOver",
            "its VM is gone",
        ),
        (
            MarkSet(Reason.TOMBSTONE, "the fleet ends", marked=True),
            "mark",
            SET,
            "Tombstone",
            "the fleet ends",
        ),
        (
            DeleteSet(Reason.TOMBSTONE, "no member is left"),
            "deleteSet",
            SET,
            "Tombstone",
            "no member is left",
        ),
    ],
    ids=lambda value: value if isinstance(value, str) else type(value).__name__,
)
def test_each_action_has_its_reason(
    step: Step, verb: str, instance: str, reason: str, why: str
) -> None:
    """Each action has the reason and the sentence of its step."""
    made = replace(plan(a_fleet(0), observed(), Memory(), NOW), steps=(step,))
    assert reasons_of(made) == {(verb, instance): StepReason(reason, why)}


def test_each_victim_has_its_own_reason() -> None:
    """VMs that are deleted in one batch keep their own sentences."""
    victims = (
        Victim("web-000001", "the oldest there"),
        Victim("web-000002", "still being created"),
    )
    step = Delete(Reason.SCALE_IN, victims, inferred=False)
    made = replace(plan(a_fleet(0), observed(), Memory(), NOW), steps=(step, NEW))
    assert {key: because.why for key, because in reasons_of(made).items()} == {
        ("delete", "web-000001"): "the oldest there",
        ("delete", "web-000002"): "still being created",
        ("create", "web-000007"): "zone 1 holds the fewest",
    }
