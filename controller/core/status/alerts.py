"""What needs a person in one fleet, by its conditions and its last plan."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.model.conditions import ROLLED_BACK, ConditionStatus
from controller.core.rollout import rollout_notes
from controller.core.status.spec_match import APPROVAL_NEEDED, DRAINED

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from datetime import datetime

    from controller.core.acceptance.accepted_specs import Freeze
    from controller.core.model.conditions import Condition
    from controller.core.model.steps import Plan

STALLED_FOR = timedelta(minutes=5)
"""A fleet must be stalled this long. A typo that is corrected at once pages no one."""

_NOT_STALLED = frozenset({APPROVAL_NEEDED, ROLLED_BACK, DRAINED})
"""Reasons of Stalled that have their own alert, or that a person has asked for."""


class Kind(StrEnum):
    """What an alert is about."""

    APPROVAL_NEEDED = "ApprovalNeeded"
    ROLLED_BACK = "RolledBack"
    STALLED = "Stalled"
    RETIRING = "Retiring"
    NEEDS_ATTENTION = "NeedsAttention"
    NOT_OBSERVED = "NotObserved"
    NOT_HELD = "NotHeld"
    INSTANCES_MISSING = "InstancesMissing"
    DAEMON_IMPAIRED = "DaemonImpaired"


@dataclass(frozen=True, slots=True)
class Alert:
    """One thing that needs a person. ``cause`` tells it from an earlier one of its kind.

    It is sent when it has lasted for ``wait``: from ``since`` if that is known, else from when it was first found.
    """

    kind: Kind
    cause: str
    message: str
    wait: timedelta = timedelta(0)
    since: datetime | None = None


@dataclass(frozen=True, slots=True)
class FleetAlerts:
    """The alerts of a fleet. Kinds that are neither in ``alerts`` nor in ``unknown`` do not apply.

    ``labels`` are None if it has never had a valid spec.
    """

    name: str
    labels: Mapping[str, str] | None = None
    alerts: tuple[Alert, ...] = ()
    unknown: frozenset[Kind] = frozenset()


def find_alerts(
    conditions: Sequence[Condition], plan: Plan | None, freeze: Freeze | None
) -> tuple[tuple[Alert, ...], frozenset[Kind]]:
    """Return the alerts after a pass, and the kinds that it says nothing about. ``plan`` is None if it made none."""
    true = {one.type: one for one in conditions if one.status is ConditionStatus.TRUE}
    found = (
        *_approval(plan, freeze),
        *_rolled_back(plan),
        *_stalled(true, freeze),
        *_retiring(true),
    )
    unknown = set(Kind) if plan is None else set()
    # A frozen fleet is only observed, so its plan shows nothing that waits.
    unknown |= {Kind.APPROVAL_NEEDED, Kind.ROLLED_BACK} if freeze else set()
    if any(
        one.type == Kind.RETIRING and one.status is ConditionStatus.UNKNOWN for one in conditions
    ):
        unknown.add(Kind.RETIRING)
    return found, frozenset(unknown - {one.kind for one in found})


def _approval(plan: Plan | None, freeze: Freeze | None) -> Iterator[Alert]:
    if freeze and freeze.token:
        yield Alert(Kind.APPROVAL_NEEDED, freeze.token, freeze.detail)
    elif plan and plan.approval and plan.awaits_approval:
        token = plan.approval.token
        yield Alert(Kind.APPROVAL_NEEDED, token, f"{plan.approval.why}; approval token: {token}")


def _rolled_back(plan: Plan | None) -> Iterator[Alert]:
    # Without a cause, a person has undone the rollout.
    failed = [one for one in (plan.rollouts if plan else ()) if one.is_rolled_back and one.cause]
    if plan and failed:
        cause = " ".join(f"{one.target}{one.image_version}" for one in failed)
        yield Alert(Kind.ROLLED_BACK, cause, rollout_notes.describe_all(plan))


def _stalled(true: Mapping[str, Condition], freeze: Freeze | None) -> Iterator[Alert]:
    stalled = true.get("Stalled")
    if stalled is None or stalled.reason in _NOT_STALLED:
        return
    is_frozen = freeze is not None and freeze.reason == stalled.reason
    if freeze and is_frozen and freeze.token:
        return
    words = freeze.detail if freeze and is_frozen else stalled.message
    yield Alert(
        Kind.STALLED, stalled.reason, f"{stalled.reason}: {words}", STALLED_FOR, stalled.since
    )


def _retiring(true: Mapping[str, Condition]) -> Iterator[Alert]:
    if found := true.get(Kind.RETIRING):
        yield Alert(Kind.RETIRING, found.reason, found.message)
