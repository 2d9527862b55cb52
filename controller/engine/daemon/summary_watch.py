"""Reads summaries of the VMs of all fleets, where there are too many fleets to observe each at the resync interval.

A summary that differs from a fleet's last observation starts a pass over it, and has no other effect. If the provider
cannot count VMs, the states of all VMs are listed, which takes longer. Without either, fleets are observed in turn.
The tags of all scale sets are listed and compared in the same way.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.requeue.schedule import JITTER, Urgency, backoff_seconds
from controller.core.requeue.summary_comparison import NO_VMS, compared_tags, has_other_spec
from controller.engine.daemon.summaries import Summaries
from controller.engine.daemon.work_queue import Batch
from controller.engine.lease.fleet_lease import may_observe
from controller.engine.system.clock import sleep_unless
from providers.errors import ProviderError, Throttled, Transient
from providers.observation import ScaleSetLister
from providers.summary import StateLister, SummaryReader, summary_of

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from controller.engine.daemon.state_store import FleetState
    from controller.engine.daemon.work_queue import WorkQueue
    from controller.engine.daemon.worker import Dependencies
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet
    from providers.summary import VmState, VmSummary

SHORTEST_PAUSE_SECONDS = 2.0
FIRST_PASSES_PAUSE_SECONDS = 10.0
"""The longest pause between two counts while fleets wait for their first pass. The counts decide which come first."""

LOCKS_AT_ONCE = 25
MAX_FAILURES = 3
"""After this many temporary failures in a row, VMs are listed instead of counted."""

SETS_PER_SECOND = 60.0
"""How fast all daemons together list scale sets: a fifth of Azure's 360 requests a minute, even if a page has only 50."""


@dataclass(frozen=True, slots=True)
class _Fleet:
    """A fleet that this process holds, with the ``report`` of its last pass since it got the lease."""

    state: FleetState
    spec: Fleet
    report: PassReport | None


class ProviderWatch:
    """Watches the fleets of a daemon with those optional methods that the provider has."""

    def __init__(self, provider: object) -> None:
        self._provider = provider
        self._summaries = Summaries()

    def is_watched(self, key: str, fleet: Fleet, report: PassReport) -> bool:
        """Whether summaries would show a change of the fleet after this pass."""
        return self._summaries.is_watched(key, fleet, report)

    async def run(self, deps: Dependencies, queue: WorkQueue, warn: Callable[[str], None]) -> None:
        """Read summaries until cancelled."""
        await _Rounds(self._provider, self._summaries, deps, queue, warn).run()


class _Rounds:
    """Reads and compares the summaries of all fleets again and again."""

    def __init__(
        self,
        provider: object,
        summaries: Summaries,
        deps: Dependencies,
        queue: WorkQueue,
        warn: Callable[[str], None],
    ) -> None:
        self._deps = deps
        self._queue = queue
        self._summaries = summaries
        self._reader = provider if isinstance(provider, SummaryReader) else None
        self._states = provider if isinstance(provider, StateLister) else None
        self._lister = provider if isinstance(provider, ScaleSetLister) else None
        self._warn = warn
        self._failures = 0
        self._problems: dict[str, str] = {}
        self._looked_up: frozenset[str] = frozenset()
        self._counted: Sequence[str] = ()
        self._wake_up = asyncio.Event()

    async def run(self) -> None:
        """Read summaries until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._follow_leases())
            if self._lister is not None:
                group.create_task(self._follow_tags(self._lister))
            await self._let_edits_go_first()
            while True:
                self._wake_up.clear()
                rest = SHORTEST_PAUSE_SECONDS
                if (pause := await self._round()) is not None:
                    await self._deps.clock.sleep(pause)
                    rest = self._seconds_between_rounds() - SHORTEST_PAUSE_SECONDS
                await sleep_unless(self._wake_up, rest, self._deps.clock)

    def _seconds_between_rounds(self) -> float:
        # Half the interval, because a summary may be as old as the whole one.
        usual = self._deps.budgets.wanted_resync / 2
        if any(map(self._is_waiting, self._counted)):
            return min(usual, FIRST_PASSES_PAUSE_SECONDS)
        return usual

    async def _let_edits_go_first(self) -> None:
        """Wait until specs have been read, and a moment for the passes over those that were edited meanwhile.

        The first round takes the locks of all fleets and compares them, which would delay both.
        """
        store = self._deps.store
        # One source that is still being written must not keep the fleets of the others unwatched.
        while not (store.view().accepted or any(map(_is_read, store.view().fleets))):
            await store.changed(store.version)
        await sleep_unless(self._wake_up, SHORTEST_PAUSE_SECONDS, self._deps.clock)

    async def _follow_leases(self) -> None:
        changes = self._deps.fleet_lease.changes
        while True:
            changes = await self._deps.fleet_lease.changed(changes)
            self._wake_up.set()

    async def _follow_tags(self, lister: ScaleSetLister) -> None:
        """Compare the tags of all scale sets. It has its own rounds, because a list of all VMs can take minutes."""
        budgets, differences, pause = self._deps.budgets, TagDifferences(), 0.0
        while True:
            await self._deps.clock.sleep(max(pause, budgets.wanted_resync / 2))
            listed, pause = dict[str, "Mapping[str, str]"](), 0.0
            for subscription, own in _by_subscription(self._fleets()).items():
                found = await self._list_tags(lister, subscription)
                pause = max(pause, len(found) / SETS_PER_SECOND / budgets.share(own[0].state.key))
                listed |= found
            idle = {
                one.state.key: one.report for one in self._fleets() if not _has_own_schedule(one)
            }
            self._observe_now(differences.find_new(idle, listed))

    async def _list_tags(
        self, lister: ScaleSetLister, subscription: str
    ) -> dict[str, Mapping[str, str]]:
        """Return the tags of scale sets by key; none if they cannot be listed."""
        try:
            listed = await lister.scale_sets(subscription)
        except ProviderError as error:
            problem = (
                f"the scale sets of subscription {subscription} cannot be listed ({error.code})"
            )
            self._report(f"tags {subscription}", problem, "commands that write tags")
            return {}
        self._problems.pop(f"tags {subscription}", None)
        return {ref.id.lower(): tags for ref, tags in listed.items()}

    async def _round(self) -> float | None:
        """Read and compare all summaries. Return the shortest pause before the next round; None if none are needed."""
        await self._take_locks()
        fleets = self._fleets()
        self._summaries.keep_only(frozenset(one.state.key for one in fleets))
        if not fleets:
            return None
        self._resume_skipped()
        async with asyncio.TaskGroup() as group:
            group.create_task(self._find_edits(fleets))
            uncounted = await self._count(fleets)
            lists = [group.create_task(self._list(*one)) for one in uncounted.items()]
        if any(one.result() for one in lists) or len(lists) < len(_by_subscription(fleets)):
            return SHORTEST_PAUSE_SECONDS
        return max(SHORTEST_PAUSE_SECONDS, backoff_seconds(self._failures, self._deps.rng.random()))

    async def _take_locks(self) -> None:
        """Check the leases that ``_fleets`` needs in slices, because the first check of a fleet opens its lock file."""
        budgets = self._deps.budgets
        crowded = budgets.crowded_scopes()
        states = self._deps.store.view().fleets
        keys = [one.key for one in states if one.accepted_spec.fleet and budgets.is_first(one.key)]
        for number, key in enumerate(keys, start=1):
            if budgets.scope(key) in crowded and budgets.is_held(key):
                may_observe(self._deps.fleet_lease, key)
                if number % LOCKS_AT_ONCE == 0:
                    await asyncio.sleep(0)

    def _fleets(self) -> list[_Fleet]:
        budgets, lease = self._deps.budgets, self._deps.fleet_lease
        crowded = budgets.crowded_scopes()
        return [
            _Fleet(state, spec, None if budgets.is_first(state.key) else state.report)
            for state in (self._deps.store.view().fleets if crowded else ())
            if (spec := state.accepted_spec.fleet) is not None
            and budgets.scope(state.key) in crowded
            and budgets.is_held(state.key)
            and (not budgets.is_first(state.key) or may_observe(lease, state.key))
        ]

    def _resume_skipped(self) -> None:
        """Queue fleets whose pass was skipped while their lease waited for its renewal."""
        deps, lease = self._deps, self._deps.fleet_lease
        for state in deps.store.view().fleets:
            if not (state.has_lease or lease.expects(state.key) or lease.pass_refusal(state.key)):
                deps.budgets.set_held(state.key, is_held=True)
                self._queue.add(state.key, Urgency.RESYNC)

    async def _count(self, fleets: Sequence[_Fleet]) -> dict[str, list[_Fleet]]:
        """Compare the fleets with the provider's counts. Return those for which there are none, by subscription."""
        subscriptions, self._counted = _by_subscription(fleets), ()
        if self._reader is None:
            return subscriptions
        try:
            found = await self._reader.summarize(sorted(subscriptions))
        except ProviderError as error:
            self._failures += 1
            if isinstance(error, Transient | Throttled) and self._failures < MAX_FAILURES:
                return {}
            self._report("count", f"the VMs of all fleets cannot be counted ({error.code})")
            return subscriptions
        self._failures = 0
        self._problems.pop("count", None)
        # Without the permission to read a subscription, the answer has no rows for it, and no error.
        answered = {key.split("/")[2] for key in found}
        missing = {name: own for name, own in subscriptions.items() if name not in answered}
        keys = [one.state.key for one in fleets if one.spec.ref.subscription.lower() in answered]
        self._compare({key: found.get(key, NO_VMS) for key in keys})
        # A list of all VMs would take the requests that first passes wait for, so it is never hurried.
        self._counted = () if missing else keys
        return missing

    async def _list(self, subscription: str, fleets: Sequence[_Fleet]) -> bool:
        """Compare the fleets with a list of the states of all VMs. Return whether there was one."""
        keys = [one.state.key for one in fleets]
        try:
            states = await self._read_states(subscription, fleets[0])
        except ProviderError as error:
            problem = f"the VMs of subscription {subscription} cannot be listed ({error.code})"
            self._report(subscription, problem)
            states = None
        if states is None:
            self._compare(dict.fromkeys(keys))
            return False
        self._problems.pop(subscription, None)
        self._compare({key: _known_vms(self._deps.store.fleet(key), states) for key in keys})
        return True

    async def _read_states(self, subscription: str, fleet: _Fleet) -> dict[str, VmState] | None:
        if self._states is None:
            return None
        states: dict[str, VmState] = {}
        async for page in self._states.vm_states(subscription, fleet.spec.ref.location):
            states |= page
            await self._deps.clock.sleep(self._deps.budgets.charge_summary(fleet.state.key))
        return states

    def _compare(self, found: Mapping[str, VmSummary | None]) -> None:
        """Start passes over the fleets whose summary differs, and choose the resync interval of each."""
        summaries, changed = self._summaries, []
        fleets = [one for one in self._fleets() if one.state.key in found]
        for one in fleets:
            key = one.state.key
            summaries.set(key, found[key])
            is_watched = summaries.is_watched(key, one.spec, one.report)
            self._deps.budgets.set_watched(key, is_watched=is_watched)
            if not _has_own_schedule(one) and summaries.has_new_difference(
                key, one.spec, one.report
            ):
                changed.append(key)
        self._observe_now(changed)
        for one in fleets:
            self._shorten_wait(one.state.key)

    async def _find_edits(self, fleets: Sequence[_Fleet]) -> None:
        """Of the fleets that wait for their first pass, prefer those that were last managed with another spec."""
        before, waiting = self._looked_up, [one for one in fleets if one.report is None]
        self._looked_up = frozenset(one.state.key for one in waiting)
        new = [one for one in waiting if one.state.key not in before]
        # For a few fleets, the list would take longer than their passes.
        if self._lister is None or len(new) <= self._queue.workers:
            return
        for subscription, own in _by_subscription(new).items():
            tags = await self._list_tags(self._lister, subscription)
            edited = (one for one in own if has_other_spec(one.spec, tags.get(one.state.key, {})))
            self._observe_now([one.state.key for one in edited if self._is_waiting(one.state.key)])

    def _is_waiting(self, key: str) -> bool:
        return self._deps.budgets.is_first(key) and self._queue.waiting(key) is not None

    def _observe_now(self, keys: Sequence[str]) -> None:
        batch = Batch(len(keys))
        for key in keys:
            self._queue.add(key, Urgency.CHANGE, batch=batch)

    def _shorten_wait(self, key: str) -> None:
        """Move the next resync of a fleet forward if its interval has become much shorter."""
        deps, entry = self._deps, self._queue.waiting(key)
        if entry is None or entry.failing:
            return
        resync = deps.budgets.resync(key)
        if entry.due - deps.clock.elapsed > (1 + 2 * JITTER) * resync.seconds:
            seconds = resync.seconds * deps.rng.random()
            self._queue.add(key, Urgency.RESYNC, seconds)
            deps.store.update_fleet(
                key,
                next_pass_at=deps.clock.now + timedelta(seconds=seconds),
                next_pass_reason=resync.why or "regular resync",
            )

    def _report(self, subject: str, problem: str, late: str = "lost VMs") -> None:
        if self._problems.get(subject) != problem:
            self._problems[subject] = problem
            self._warn(f"{problem}; {late} are noticed later until that works again")


def _by_subscription(fleets: Sequence[_Fleet]) -> dict[str, list[_Fleet]]:
    found: dict[str, list[_Fleet]] = {}
    for one in fleets:
        found.setdefault(one.spec.ref.subscription.lower(), []).append(one)
    return found


def _is_read(state: FleetState) -> bool:
    return state.accepted_spec.is_read


def _has_own_schedule(fleet: _Fleet) -> bool:
    """Whether the next pass is soon anyway, or waits because the last one failed."""
    in_flight = fleet.report is not None and fleet.report.in_flight
    return bool(fleet.state.working or fleet.state.failures or in_flight)


def _known_vms(state: FleetState | None, states: Mapping[str, VmState]) -> VmSummary | None:
    """The summary of the VMs of the last observation, because the list does not say which VMs a scale set has."""
    fleet = state.accepted_spec.fleet if state else None
    observed = state.report.observed if state and state.report else None
    if fleet is None or observed is None:
        return None
    ids = (fleet.ref.instance_id(one.name).lower() for one in observed.members)
    return summary_of(states[one] for one in ids if one in states)


@dataclass(slots=True)
class TagDifferences:
    """The last difference between the observed and the listed tags of each fleet."""

    _reported: dict[str, tuple[Mapping[str, str], Mapping[str, str]]] = field(default_factory=dict)

    def find_new(
        self, reports: Mapping[str, PassReport | None], listed: Mapping[str, Mapping[str, str]]
    ) -> list[str]:
        """Return the keys of fleets whose listed tags are a reason for a pass.

        Each difference is one only once, because the list may lag. A scale set that it lacks is no reason.
        """
        before, self._reported = self._reported, {}
        for key, report in reports.items():
            scale_set = report.observed.scale_set if report and report.observed else None
            if scale_set is not None and key in listed and scale_set.tags != listed[key]:
                observed, found = compared_tags(scale_set.tags), compared_tags(listed[key])
                if observed != found:
                    self._reported[key] = observed, found
        return [key for key, one in self._reported.items() if one != before.get(key)]
