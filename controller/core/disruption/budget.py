"""How many VMs are replaced, drained or restarted at a time, for all reasons together.

A percentage applies to each pool, a number to the whole fleet. A voting group changes one VM at a time.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.protection.data_disks import has_data_disks

if TYPE_CHECKING:
    from controller.spec.values import Fleet, Pool


@dataclass(frozen=True, slots=True)
class Budget:
    """How many VMs a pool may have in addition, how many may be missing, and how many are marked at a time."""

    surge: int
    missing: int
    total: int


def budget_of(fleet: Fleet, pool: Pool) -> Budget:
    """Return the budget of a pool. At least one VM can be replaced."""
    update = fleet.update
    given = update.max_unavailable
    missing = given.rounded_down(pool.count) if given else 0
    missing = max(1, missing) if fleet.identity else missing
    surge = update.max_surge.rounded_up(pool.count)
    return _limited(fleet, surge if missing else max(1, surge), missing)


def fleet_budget(fleet: Fleet) -> Budget:
    """Return the budget of all pools together."""
    surge, given = fleet.update.max_surge, fleet.update.max_unavailable
    pools = [budget_of(fleet, pool) for pool in fleet.pools]
    is_number = surge.number > 0 and not surge.is_percentage
    missing = sum(one.missing for one in pools)
    if fleet.identity and given:
        # The one slot that can always be emptied is one of the fleet, not one of each pool.
        missing = min(missing, max(1, sum(given.rounded_down(pool.count) for pool in fleet.pools)))
    return _limited(
        fleet,
        surge.number if is_number else sum(one.surge for one in pools),
        given.number if given and not given.is_percentage else missing,
    )


def restarts_with_substitute(fleet: Fleet) -> bool:
    """Whether another VM serves during an operation. A voting group, or a fleet with data disks, needs ``maxUnavailable`` for that."""
    if fleet.identity:
        return False
    is_stateful = fleet.quorum is not None or has_data_disks(fleet)
    return not is_stateful or fleet.update.max_unavailable is not None


def _limited(fleet: Fleet, surge: int, missing: int) -> Budget:
    # VMs that a cost limit does not allow are missing already. One is left, so that work without a surge can end.
    missing = max(min(1, missing), missing - sum(pool.over_limit for pool in fleet.pools))
    if fleet.quorum is None:
        return Budget(surge, missing, surge + missing)
    return Budget(min(1, surge), min(1, missing), 1)
