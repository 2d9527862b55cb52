"""Events that must happen in some runs. Otherwise a fault has no effect, or a guard is never tested.

A run counts its events in ``Record.sometimes``. ``tests.harness.simulation.run`` fails if several hundred seeds never
show one of the events in ``EXPECTED``.
"""

from __future__ import annotations

from collections.abc import Mapping

from controller.core.acceptance.accepted_specs import FreezeReason
from controller.core.model.reasons import Prevented, Reason
from tests.harness.simulation.options import Fault

ENOUGH_SEEDS = 300
"""The rarest faults are enabled in one of twenty runs and occur once an hour."""

_FREEZES = frozenset(FreezeReason) - {FreezeReason.NAME_MOVED, FreezeReason.CLAIMED_TWICE}
"""Fleets of random runs keep their names, and all specs come from one source."""
_GUARDS = (
    Prevented.LOCKED,
    Prevented.LOCKS_UNREADABLE,
    Prevented.HELD,
    Prevented.OPEN_SERIAL,
    Prevented.QUOTA,
    Prevented.MAX_DELETE,
    Prevented.TOMBSTONE_HOLD,
    Prevented.QUORUM,
    Prevented.DOMAIN_CAP,
)
"""Random runs have no suspensions and no errors in the network. A third of them has quorums, limits or pools.

Capacity returns before the delays after refusals block a creation. ``Meltdown`` and ``PowerUnknown`` are too rare: none in 320 seeds. ``Spread`` happened in 3 of 1030.
``Overshoot`` needs failed creations that cannot be deleted: 1 of 151 seeds. The guard scenarios show all of them.
"""
_REASONS = (Reason.SCALE_IN, Reason.TOMBSTONE, Reason.FAILED_CREATE, Reason.EVICTED)
_REFUSALS = (
    "Conflict",
    "Forbidden",
    "Locked",
    "OutcomeUnknown",
    "Throttled",
    "Transient",
)
"""Quota is read before each creation, so that Azure rejects a creation for it only in a rare race."""
# Scale sets are deleted in the stories and in the guard scenarios.
_CHANGES = ("create", "delete", "operate", "putGroup", "sweep")

EXPECTED = frozenset(
    {
        *(f"fault {one}" for one in Fault),
        *(f"freeze {one}" for one in _FREEZES),
        *(f"prevented {one}" for one in _GUARDS),
        *(f"deleted as {one}" for one in _REASONS),
        *(f"refused {one}" for one in _REFUSALS),
        *(f"applied {one}" for one in _CHANGES),
        "approval awaited",
        "overshoot frozen",
        "one-shot",
        "specs reverted",
        "torn trail",
    }
)
"""Every fault, every guard, every reason of a deletion, and every error of Azure."""


def not_covered(sometimes: Mapping[str, int], expected: frozenset[str] = EXPECTED) -> list[str]:
    """Return the expected events that were not counted, sorted."""
    return sorted(expected - {what for what, times in sometimes.items() if times})
