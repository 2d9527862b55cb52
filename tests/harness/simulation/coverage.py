"""Events that must happen in some runs. Otherwise a fault has no effect, or a guard is never tested.

A run counts its events in ``Record.sometimes``. ``tests.harness.simulation.run`` fails if some thousand seeds never
show one of the events in ``EXPECTED``, or never combine two features that ``validate`` accepts together.
"""

from __future__ import annotations

import itertools
import random
from typing import TYPE_CHECKING

from controller.core.acceptance.accepted_specs import FreezeReason
from controller.core.model.reasons import Prevented, Reason
from tests.harness.simulation.drawing import is_valid
from tests.harness.simulation.options import Event, Fault
from tests.harness.simulation.spec_repository import SpecRepository
from tests.harness.simulation.spec_traits import FEATURES, Traits, with_feature

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

ENOUGH_SEEDS = 2000
"""The rarest faults exist only in the runs with the Azure adapter."""
_TRIES = 6
"""Whether two features are valid together can depend on their values."""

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
    Prevented.COST_LIMIT,
    Prevented.BUSY,
    Prevented.SUSPENDED,
)
"""The guard scenarios show the others, which random runs cause rarely or never."""
_REASONS = (
    *(Reason.SCALE_IN, Reason.TOMBSTONE, Reason.FAILED_CREATE, Reason.EVICTED, Reason.ASKED),
    *(Reason.DRIFTED, Reason.EXPIRED, Reason.FAILED, Reason.MISPLACED, Reason.UNHEALTHY),
    *(Reason.WARM_POOL, Reason.POOL_REMOVED, Reason.EVICTION_NOTICE),
)
_ROLLOUTS = ("Rolling", "Done", "RolledBack", "Paused Asked", "Paused Failed")
_ENDINGS = (
    *("all work done", "ApprovalNeeded", "Quota", "Locked", "CostLimit", "Promise", "RolledBack"),
    *("RolloutStuck", "InstancesUnhealthy", "Availability", "Paused", "Wave"),
)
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
_CHANGES = ("create", "delete", "operate", "putGroup", "sweep", "traffic", "prepare", "migrate")

EXPECTED = frozenset(
    {
        *(f"fault {one}" for one in Fault),
        *(f"freeze {one}" for one in _FREEZES),
        *(f"prevented {one}" for one in _GUARDS),
        *(f"deleted as {one}" for one in _REASONS),
        *(f"refused {one}" for one in _REFUSALS),
        *(f"applied {one}" for one in _CHANGES),
        *(f"event {one}" for one in Event),
        *(f"rollout {one}" for one in _ROLLOUTS),
        *(f"ended with {one}" for one in _ENDINGS),
        *(f"{one} as Operation" for one in ("Restart", "Redeploy", "InstallPatches")),
        *(f"{one} as Unhealthy" for one in ("Restart", "Redeploy")),
        *(f"Drain as {one}" for one in ("Asked", "Drifted", "ScaleIn")),
        *(f"hook {one} Done" for one in ("Drain", "Cancel", "Gate", "Gone")),
        *("PerformMaintenance as Maintenance", "Start as Stopped", "Update as Drifted"),
        *("traffic restored", "calm checked", "promises checked", "single pass"),
        "applied companion",
        "adopted VM disrupted",
        "approval awaited",
        "overshoot frozen",
        *("fault domain full", "count raised", "count limited", "lock kept"),
        *("slot moved", "slot emptied", "migration went back"),
        "one-shot",
        "specs reverted",
        "torn trail",
    }
)
"""Every fault and event, and the usual guards, reasons of deletions, errors of Azure and outcomes."""


def not_covered(sometimes: Mapping[str, int]) -> list[str]:
    """Return the expected events that were not counted, sorted."""
    return sorted(EXPECTED - {what for what, times in sometimes.items() if times})


def pairs_in(features: Iterable[str]) -> Iterator[str]:
    """Yield each pair of features, as it is counted."""
    ordered = sorted(features, key=list(FEATURES).index)
    return (f"{first}+{second}" for first, second in itertools.combinations(ordered, 2))


def unmet_pairs(met: Mapping[str, int]) -> list[str]:
    """Return the pairs of features that no run had, although ``validate`` accepts them together."""
    return [pair for pair in pairs_in(FEATURES) if not met.get(pair) and _is_accepted(pair)]


def _is_accepted(pair: str) -> bool:
    (first, second), rng, repository = pair.split("+"), random.Random(pair), SpecRepository()
    tries = (with_feature(Traits(), first, rng, 3) for _ in range(_TRIES))
    return any(is_valid(repository, with_feature(traits, second, rng, 3), 3) for traits in tries)


def pair_table(met: Mapping[str, int]) -> Iterator[str]:
    """Yield a table of the number of runs in which two features met."""
    names, unmet = list(FEATURES), unmet_pairs(met)
    yield "runs with both features; -: validate rejects them together"
    for row, second in enumerate(names):
        pairs = (f"{first}+{second}" for first in names[:row])
        cells = (f"{met.get(pair) or ('0' if pair in unmet else '-'):>5}" for pair in pairs)
        yield f"{''.join(cells)}  {second}"
