"""The daemon's share of Azure's limit for list requests, for each subscription and region.

An observation starts when the budget allows what the previous one cost. If it needs more requests,
for example retries, they are charged afterwards. Daemons that share many fleets also share the budget.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.core.requeue.read_budget import (
    SUMMARY_LISTS_PER_SECOND,
    ReadBudget,
    compute_resyncs,
    list_pages,
    own_share,
)
from controller.core.requeue.schedule import Urgency

if TYPE_CHECKING:
    from controller.core.requeue.schedule import Resync
    from controller.engine.system.clock import MonotonicClock
    from providers.base import ScaleSetRef

_GRAIN_SECONDS = 1e-6
"""A shorter wait is a rounding error, and may be too short to advance a clock."""


def budget_scope(ref: ScaleSetRef) -> str:
    """Return the scope of Azure's limit for list requests: subscription and region."""
    return f"{ref.subscription}/{ref.location}".lower()


@dataclass(frozen=True, slots=True)
class _Fleet:
    """``is_first``: the next observation is the first since this process got the fleet. ``is_watched``: by summaries."""

    scope: str = ""
    pages: int = 1
    is_held: bool = True
    is_first: bool = True
    is_watched: bool = False


_UNKNOWN = _Fleet(is_first=False)


@dataclass(slots=True)
class _Load:
    """The fleets of a scope, and the pages of those that this process holds."""

    fleets: int = 0
    held: int = 0
    pages: int = 0
    watched_pages: int = 0

    def add(self, fleet: _Fleet, sign: int) -> None:
        self.fleets += sign
        if fleet.is_held:
            self.held += sign
            self.pages += sign * fleet.pages
            self.watched_pages += sign * fleet.pages * fleet.is_watched

    @property
    def share(self) -> float:
        return own_share(self.held, self.fleets)


@dataclass(slots=True)
class ReadBudgets:
    """Read budgets by scope, and how often the idle fleets of a scope are observed."""

    clock: MonotonicClock
    wanted_resync: float
    _budgets: dict[str, ReadBudget] = field(default_factory=dict)
    _fleets: dict[str, _Fleet] = field(default_factory=dict)
    _loads: dict[str, _Load] = field(default_factory=dict)
    _resyncs: dict[str, tuple[Resync, Resync]] = field(default_factory=dict)

    def set_fleet(self, key: str, ref: ScaleSetRef) -> None:
        """Register a fleet."""
        self._put(key, replace(self._fleets.get(key, _Fleet()), scope=budget_scope(ref)))

    def set_observed(self, key: str, members: int | None, pages: int | None = None) -> None:
        """Note a pass that found this many VMs, or failed (None). ``pages`` are those of its list, if they were counted."""
        if known := self._fleets.get(key):
            estimate = known.pages if members is None else list_pages(members)
            self._put(key, replace(known, pages=pages or estimate, is_first=False))

    def set_held(self, key: str, *, is_held: bool) -> None:
        """Note whether this process has or expects the lease on a fleet."""
        if (known := self._fleets.get(key)) and known.is_held != is_held:
            self._put(key, replace(known, is_held=is_held, is_first=True, is_watched=False))

    def set_watched(self, key: str, *, is_watched: bool) -> None:
        """Note whether summaries show the changes of a fleet."""
        if (known := self._fleets.get(key)) and known.is_watched != is_watched:
            self._put(key, replace(known, is_watched=is_watched))

    def remove_fleet(self, key: str) -> None:
        """Remove a fleet that is no longer observed."""
        if known := self._fleets.pop(key, None):
            self._loads[known.scope].add(known, -1)
            self._resyncs.pop(known.scope, None)

    def scope(self, key: str) -> str:
        """Return the scope in which the reads of a fleet are counted; empty if the fleet is unknown."""
        return self._fleets.get(key, _UNKNOWN).scope

    def share(self, key: str) -> float:
        """Return the share of this process in the budget of a fleet's scope."""
        return 1 / self._cost(self.scope(key), 1)

    def is_held(self, key: str) -> bool:
        """Whether this process had or expected the lease on a fleet when that was last checked."""
        return self._fleets.get(key, _UNKNOWN).is_held

    def is_first(self, key: str) -> bool:
        """Whether this process has not observed a fleet since it got its lease."""
        return self._fleets.get(key, _UNKNOWN).is_first

    def is_watched(self, key: str) -> bool:
        """Whether summaries show the changes of a fleet, and have shown none since its last observation."""
        return self._fleets.get(key, _UNKNOWN).is_watched

    def crowded_scopes(self) -> frozenset[str]:
        """Return the scopes with too many fleets to observe each at the wanted interval."""
        return frozenset(scope for scope in self._loads if self.longest_resync(scope).why)

    def resync(self, key: str) -> Resync:
        """Return how often an idle fleet is observed: as often as the budget allows for all fleets of its scope."""
        fleet = self._fleets.get(key, _UNKNOWN)
        return self._resyncs_of(fleet.scope)[fleet.is_watched or not fleet.is_held]

    def longest_resync(self, scope: str) -> Resync:
        """Return the longest interval between the observations of an idle fleet in a scope."""
        return self._resyncs_of(scope)[1]

    def admit(self, key: str, urgency: Urgency) -> float:
        """Charge an observation and return 0, or return the seconds until it may start."""
        fleet = self._fleets.get(key, _UNKNOWN)
        budget, cost = self._budget(fleet.scope), self._cost_of(fleet, fleet.pages)
        wait = budget.wait(urgency, cost, is_first=fleet.is_first)
        if wait > _GRAIN_SECONDS:
            return wait
        self._budgets[fleet.scope] = budget.less(urgency, cost, is_first=fleet.is_first)
        return 0.0

    def charge(self, key: str, urgency: Urgency, spent: int) -> None:
        """Charge the requests that an observation needed beyond those charged before."""
        fleet = self._fleets.get(key, _UNKNOWN)
        if spent > fleet.pages:
            budget, cost = self._budget(fleet.scope), self._cost_of(fleet, spent - fleet.pages)
            self._budgets[fleet.scope] = budget.less(urgency, cost, is_first=fleet.is_first)

    def charge_summary(self, key: str) -> float:
        """Charge one page of the list of all VMs to the scope of a fleet. Return the seconds until the next page."""
        scope = self.scope(key)
        cost = self._cost(scope, 1)
        budget = self._budgets[scope] = self._budget(scope).less(Urgency.FOLLOW_UP, cost)
        return max(cost / SUMMARY_LISTS_PER_SECOND, budget.wait(Urgency.FOLLOW_UP, cost))

    def _put(self, key: str, fleet: _Fleet) -> None:
        if fleet != self._fleets.get(key):
            self.remove_fleet(key)
            self._fleets[key] = fleet
            self._loads.setdefault(fleet.scope, _Load()).add(fleet, 1)
            self._resyncs.pop(fleet.scope, None)

    def _resyncs_of(self, scope: str) -> tuple[Resync, Resync]:
        if scope not in self._resyncs:
            load = self._loads.get(scope, _Load())
            # A process that holds no fleet only checks their leases, as often as it would observe them.
            pages = load.pages if load.held else load.fleets
            self._resyncs[scope] = compute_resyncs(
                self.wanted_resync, pages, load.watched_pages, load.share
            )
        return self._resyncs[scope]

    def _cost_of(self, fleet: _Fleet, pages: int) -> float:
        """The fleets of an ended process are divided unevenly, so that fixed shares would leave requests unused.

        The adapter limits the first observations of all processes together, by what Azure reports as remaining.
        """
        return pages if fleet.is_first else self._cost(fleet.scope, pages)

    def _cost(self, scope: str, pages: int) -> float:
        return pages / self._loads[scope].share if scope in self._loads else pages

    def _budget(self, scope: str) -> ReadBudget:
        now = self.clock.elapsed
        return (self._budgets.get(scope) or ReadBudget.full(now)).at(now)
