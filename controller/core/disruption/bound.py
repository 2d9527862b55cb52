"""How long work on the VMs of a pool must take at least, if Azure needs its average times and Evenkeel needs none.

A VM holds its place in the budget for a whole round: its successor starts, and it is drained and deleted. One zone is finished before
the next. Windows, ``perHour``, gates and hooks only add to that. Times are in seconds.
"""

from __future__ import annotations

from dataclasses import dataclass
from math import ceil
from typing import TYPE_CHECKING

from controller.core.disruption.budget import budget_of, fleet_budget, restarts_with_substitute
from controller.core.disruption.disruption_records import SETTLE_TIME
from controller.core.lifecycle.extensions import has_health_extension, template_extensions
from controller.core.placement.network_preflight import backend_pools_in
from controller.spec.values import DeletionMode

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.spec.values import Fleet, Pool, UpdateStep


@dataclass(frozen=True, slots=True)
class RegionTimes:
    """How long a region takes on average. ``startup`` is the least time from a creation until the application is healthy."""

    creation: float
    extension: float
    deletion: float
    startup: float = 0.0

    def start(self, pool: Pool) -> float:
        """Return the time until a new VM of a pool is available."""
        installed = self.creation + self.extension * len(template_extensions(pool))
        return max(installed, self.startup * has_health_extension(pool.template))


@dataclass(frozen=True, slots=True)
class Round:
    """What happens in each place of the budget.

    Attributes:
        places: How many VMs can be worked on at a time.
        start: The time for a new VM.
        out: The time for which the old VM is out of service and holds its place.
        has_surge: The new VM comes first, so that its zone lacks none meanwhile.
    """

    places: int
    start: float
    out: float
    has_surge: bool

    def span(self, domains: Sequence[int]) -> float:
        """Return the time for so many VMs in each domain. With a surge, those of the next domain can start before one is finished."""
        rounds = [ceil(vms / self.places) for vms in domains if vms]
        cycle = self.start + self.out
        overlap = self.start * max(0, len(rounds) - 1) if self.has_surge else 0
        return max(sum(rounds) * cycle - overlap, ceil(sum(domains) / self.places) * cycle)


def drain_seconds(fleet: Fleet, pool: Pool) -> float:
    """Return the least time of a drain. Connections get the whole timeout, but hooks may be done at once."""
    drain = fleet.drain
    if drain is None or drain.hooks or not backend_pools_in(pool.template):
        return 0
    return drain.timeout_minutes * 60


def replacement_round(fleet: Fleet, pool: Pool, start: float, deletion: float) -> Round:
    """Return the round of a replacement. A slot gets its next VM only after the deletion."""
    own, shared = budget_of(fleet, pool), fleet_budget(fleet)
    has_surge = own.surge > 0 and not fleet.identity
    places = min(own.total, shared.total) if has_surge else min(own.missing, shared.missing)
    # Only a batch keeps the next VM from being created while this one is deleted.
    holds_place = fleet.deletion is DeletionMode.BATCH or bool(fleet.identity)
    return Round(
        max(1, places), start, drain_seconds(fleet, pool) + deletion * holds_place, has_surge
    )


def through_steps(
    each: Round, steps: Sequence[UpdateStep], count: int, domains: Sequence[int]
) -> Iterator[tuple[float, float]]:
    """Yield for each step the time until its new VMs serve, and from then until the next one may begin.

    ``domains`` counts the outdated VMs of a pool that wants ``count`` VMs. The last step is that for all remaining VMs.
    """
    left = list(domains)
    shares = [(max(1, step.members.rounded_up(count)), step.bake_minutes) for step in steps]
    for allowed, minutes in (*shares, (count, shares[-1][1] if shares else 0)):
        taken = _take(left, sum(left) - max(0, count - allowed))
        # With a surge, the last old VMs leave while the new ones bake.
        leaving = each.out if each.has_surge and any(taken) else 0
        # Only if their round has used all places must the next step wait for them.
        is_full = sum(taken) % each.places == 0
        yield each.span(taken) - leaving, max(minutes * 60, leaving * is_full)
        if allowed >= count:
            return


def _take(left: list[int], number: int) -> list[int]:
    """Remove so many VMs from the first domains, and return how many came from each."""
    taken: list[int] = []
    for position, present in enumerate(left):
        taken.append(max(0, min(present, number - sum(taken))))
        left[position] -= taken[-1]
    return taken


def keeps_last_vm(fleet: Fleet, pool: Pool) -> bool:
    """Whether the last VM with the earlier template leaves only after the last bake time."""
    is_baked = bool(fleet.update.steps and fleet.update.steps[-1].bake_minutes)
    return is_baked and not budget_of(fleet, pool).missing


def rollout(fleet: Fleet, pool: Pool, domains: Sequence[int], times: RegionTimes) -> float:
    """Return the bound for a rollout that replaces so many VMs in each domain."""
    each = replacement_round(fleet, pool, times.start(pool), times.deletion)
    parts = through_steps(each, fleet.update.steps, pool.count, domains)
    *earlier, (serving, baking) = parts
    if keeps_last_vm(fleet, pool):
        baking = (
            fleet.update.steps[-1].bake_minutes * 60 + drain_seconds(fleet, pool) + times.deletion
        )
    return sum(map(sum, earlier)) + serving + baking


def update_in_place(fleet: Fleet, pool: Pool, vms: int) -> float:
    """Return the bound for a rollout that changes so many VMs in place. They keep serving, so domains do not matter."""
    places = min(budget_of(fleet, pool).total, fleet_budget(fleet).total)
    each = Round(places, 0, SETTLE_TIME.total_seconds(), has_surge=True)
    return sum(map(sum, through_steps(each, fleet.update.steps, pool.count, [vms])))


def operation(
    fleet: Fleet, pool: Pool, domains: Sequence[int], times: RegionTimes, seconds: float
) -> float:
    """Return the bound for an operation that takes Azure so many ``seconds``. No VM counts as back before ``SETTLE_TIME``."""
    replacing = replacement_round(fleet, pool, times.start(pool), times.deletion)
    has_helpers = replacing.has_surge and restarts_with_substitute(fleet)
    places = replacing.places if has_helpers else max(1, budget_of(fleet, pool).missing)
    out = drain_seconds(fleet, pool) + max(seconds, SETTLE_TIME.total_seconds())
    # The helpers start once, and leave at the end.
    helpers = replacing.start + scale_in(fleet, pool, times) if has_helpers else 0
    return Round(places, 0, out, has_helpers).span(domains) + helpers


def scale_in(fleet: Fleet, pool: Pool, times: RegionTimes) -> float:
    """Return the bound for a scale-in. It needs no budget, so all VMs leave together."""
    return drain_seconds(fleet, pool) + times.deletion


def repair(fleet: Fleet, pool: Pool, vms: int, times: RegionTimes) -> float:
    """Return the bound for replacing so many VMs from the moment at which they fail. Each may go before its successor serves."""
    places = min(budget_of(fleet, pool).total, fleet_budget(fleet).total)
    grace = fleet.repair.grace_minutes * 60 if fleet.repair else 0
    return (
        grace + (ceil(vms / places) - 1) * times.deletion + max(times.start(pool), times.deletion)
    )
