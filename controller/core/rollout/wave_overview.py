"""The rollouts of all fleets at one moment, from their specs and the tags of their scale sets.

Each fleet that waits asks the same overview, so the answers are computed once. Every process computes the same ones.
"""

from __future__ import annotations

from bisect import bisect_left
from dataclasses import dataclass, field
from datetime import timedelta
from functools import cached_property
from typing import TYPE_CHECKING

from controller.core.autoscale.off_hours import limit_at
from controller.core.autoscale.replicas import parse_counts
from controller.core.autoscale.schedules import occurrences
from controller.core.model import tag_values
from controller.core.model.interventions import with_pause
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.tags import IMAGES, REPLICAS, ROLLOUT, WARM, WAVE
from controller.core.rollout import image_history, versions
from controller.core.rollout.progress import State, key_of_pool, parse_progress
from controller.core.rollout.wave_record import parse_record
from controller.spec.values import Direction

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from datetime import datetime

    from controller.core.autoscale.replicas import PoolCount
    from controller.core.model.waves import Policy
    from controller.core.rollout.progress import Progress
    from controller.core.rollout.wave_record import Record
    from controller.spec.values import Fleet, Pool

FAILURE_COUNTS_FOR = timedelta(days=1)
"""How long a fleet whose rollout has failed counts as rolling, so that a bad template does not reach one fleet after the other."""

_NAMED = 3
_FAILED, _UNREAD = "failed", "cannot be read"
_FROZEN, _SUSPENDED = "frozen", "suspended"
_ROLLING, _WAITING = "rolling out", "not started"
_NOT_MIGRATING = "its migration is paused or goes back"
_DEALLOCATED = "no VM runs to try it"
_UNUSED = "no VM runs to try it, and no schedule starts one"
"""Only load or a person can start such a fleet. It matches its spec, so the fleets that wait for it are the stalled ones."""
_UNTRIED = "no VM has served with its template, which a new VM or `rollout restart` would try"
"""The pool is new, or has its template from before ``update`` or a loss of tags. Any new VM may prove it, so the wait is no stall."""
_ORDER = (
    _FAILED,
    _UNREAD,
    _FROZEN,
    _SUSPENDED,
    _NOT_MIGRATING,
    _UNTRIED,
    _UNUSED,
    _DEALLOCATED,
    _ROLLING,
    _WAITING,
)


@dataclass(frozen=True, slots=True)
class FleetRolloutState:
    """One fleet. ``unfinished`` says why its wave is not complete; empty if that does not depend on it.

    ``halt`` says why its rollouts cannot go on, or have no VM to work on; empty if they can.
    """

    fleet: Fleet
    wave: int
    unfinished: str
    tags: Mapping[str, str] | None
    record: Record | None = None
    progress: Mapping[str, Progress] = field(default_factory=dict)
    halt: str = ""

    def goes_on(self, why: str) -> bool:
        """Whether the fleet ends a wait of this kind without a person."""
        is_paused = any(progress.pause for progress in self.progress.values())
        return why in {_ROLLING, _WAITING, _DEALLOCATED} and not is_paused


@dataclass(frozen=True)
class Overview:
    """All fleets with rollouts, as they were no earlier than at ``read_at``.

    ``invalid`` names the specs that are invalid or unreadable, and of which no valid version is known.
    """

    policy: Policy
    read_at: datetime
    fleet_states: tuple[FleetRolloutState, ...]
    invalid: tuple[str, ...] = ()
    _answers: dict[object, Blocked | None] = field(default_factory=dict, repr=False, compare=False)

    def edit_obstacle(self, wave: int) -> Blocked | None:
        """Return the first earlier wave that is not complete."""
        if wave not in self._answers:
            self._answers[wave] = next(filter(None, map(self._incomplete, range(wave))), None)
        return self._answers[wave] or self._unknown_before(wave)

    def image_obstacle(self, wave: int, image: str, version: str) -> Blocked | None:
        """Return the first earlier wave whose fleets follow an image and have not proven a version."""
        key = (wave, image, version)
        if key not in self._answers:
            found = (self._unproven(one, image, version) for one in range(wave))
            self._answers[key] = next(filter(None, found), None)
        return self._answers[key] or self._unknown_before(wave)

    def _unknown_before(self, wave: int) -> Blocked | None:
        """The labels of an invalid spec cannot be trusted, so its fleet may be in the first wave."""
        if not (wave and self.invalid):
            return None
        files = _some(list(self.invalid))
        words = f"a spec that may be of an earlier wave is invalid or unreadable ({files})"
        return Blocked(Prevented.WAVE, words)

    def limit_obstacle(self, fleet: Fleet, queued_at: datetime) -> Blocked | None:
        """Return that too many fleets roll out, or have waited longer than this one."""
        limit, (rolling, failed) = self.policy.max_rolling, self._counted
        ahead = bisect_left(self._queue, (queued_at, fleet.ref.id.lower()))
        if limit is None or len(rolling) + len(failed) + ahead < limit:
            return None
        unused = [state.fleet.title for state in self.fleet_states if state.unfinished == _UNUSED]
        unused = [name for name in unused if name in rolling]
        parts = (
            f"rolling out: {_some(rolling)}" if rolling else "",
            f"failed in the last 24 hours: {_some(failed)}" if failed else "",
            f"waiting longer: {ahead}" if ahead else "",
        )
        words = "; ".join(filter(None, parts))
        if stalls := len(unused) >= limit:
            words = f"{_UNUSED}: {_some(unused)}"
        words = f"maxFleetsRolling is {limit} ({words})"
        return Blocked(Prevented.FLEETS_ROLLING, words, stalls=stalls, passes=self._halted < limit)

    @cached_property
    def _halted(self) -> int:
        """How many fleets count as rolling until a person acts."""
        rolling = set(self._counted[0])
        counted = (state for state in self.fleet_states if state.fleet.title in rolling)
        return sum(not state.goes_on(state.unfinished) for state in counted)

    @cached_property
    def _counted(self) -> tuple[list[str], list[str]]:
        """The fleets that roll out or may do so, and those that have failed recently."""
        rolling, failed = [], []
        for state in self.fleet_states:
            record = state.record
            if state.tags is None or (record and record.is_rolling):
                rolling.append(state.fleet.title)
            elif state.unfinished == _FAILED and record and record.since:
                is_recent = self.read_at - record.since < FAILURE_COUNTS_FOR
                failed += [state.fleet.title] * is_recent
        return rolling, failed

    @cached_property
    def _queue(self) -> list[tuple[datetime, str]]:
        return sorted(
            (state.record.queued_at, state.fleet.ref.id.lower())
            for state in self.fleet_states
            if state.record and state.record.queued_at
            if not (state.fleet.suspended or state.fleet.is_frozen)
        )

    def _incomplete(self, wave: int) -> Blocked | None:
        own = [state for state in self.fleet_states if state.wave == wave]
        ends = (state.record.done_at for state in own if state.record and state.record.done_at)
        return self._obstacle(
            wave, [(state, state.unfinished) for state in own], ends, "the change"
        )

    def _unproven(self, wave: int, image: str, version: str) -> Blocked | None:
        states: list[tuple[FleetRolloutState, str]] = []
        ends: list[datetime] = []
        for state in self.fleet_states:
            if state.wave == wave and _follows(state, image):
                why, end = _proof(state, image, version, self.read_at)
                states.append((state, why))
                ends += filter(None, [end])
        return self._obstacle(wave, states, ends, f"version {version}")

    def _obstacle(
        self,
        wave: int,
        states: list[tuple[FleetRolloutState, str]],
        ends: Iterable[datetime],
        what: str,
    ) -> Blocked | None:
        name = self.policy.name_of(wave)
        groups = {why: [state.fleet.title for state, its in states if its == why] for why in _ORDER}
        if parts := [f"{why}: {_some(names)}" for why, names in groups.items() if names]:
            words = f"{name} has not completed {what} ({'; '.join(parts)})"
            passes = all(state.goes_on(why) for state, why in states if why)
            return Blocked(Prevented.WAVE, words, stalls=bool(groups[_UNUSED]), passes=passes)
        last, bake = max(ends, default=None), self.policy.bake_of(wave)
        if last is None or not bake or last + bake <= self.read_at:
            return None
        words = f"{name} has completed {what} and is in its bake time"
        return Blocked(Prevented.WAVE, words, until=last + bake)


def _some(names: list[str]) -> str:
    more = len(names[_NAMED:])
    return ", ".join(names[:_NAMED]) + (f" and {more} more" if more else "")


def takes_part(fleet: Fleet) -> bool:
    """Whether a fleet has rollouts."""
    return fleet.update.rolling and not fleet.absent


def is_edited(fleet: Fleet, progress: Mapping[str, Progress]) -> bool:
    """Whether a pool has another template or other sizes than its scale set records. A new pool may be a renamed one."""
    pools = {key_of_pool(pool.name): pool for pool in fleet.pools}
    removed = [entry for key, entry in progress.items() if key not in pools]
    for key, pool in pools.items():
        # A new pool that wants no VM may stay without an entry.
        entries = [progress[key]] if key in progress else removed * bool(pool.count)
        version = versions.version_of(pool)
        if entries and not any(versions.has_digest(version, entry.target) for entry in entries):
            return True
    return False


def build_overview(
    policy: Policy,
    found: Iterable[tuple[Fleet, Mapping[str, str] | None]],
    read_at: datetime,
    invalid: Iterable[str] = (),
) -> Overview:
    """Return the overview of fleets with the tags of their scale sets; None for those that could not be read."""
    fleet_states = (_fleet_state(policy, fleet, tags, read_at) for fleet, tags in found)
    ordered = sorted(fleet_states, key=lambda state: state.fleet.title)
    return Overview(policy, read_at, tuple(ordered), tuple(sorted(set(invalid))))


def _fleet_state(
    policy: Policy, fleet: Fleet, tags: Mapping[str, str] | None, now: datetime
) -> FleetRolloutState:
    wave = policy.wave_of(fleet.labels)
    if tags is None:
        return FleetRolloutState(fleet, wave, _UNREAD, None)
    fleet, record = with_pause(fleet, tags), parse_record(tags.get(WAVE), now)
    progress = parse_progress(tag_values.joined(tags, ROLLOUT))
    why, halt = _unfinished(fleet, record, progress), _halt(fleet, tags, record, progress, now)
    # Only its next pass shows whether the VMs of a fleet that has just got ``update``, or lost its tags, have their template.
    is_unrecorded = any(
        pool.count and key_of_pool(pool.name) not in progress for pool in fleet.pools
    )
    why = why or _WAITING * is_unrecorded
    if why in {_ROLLING, _WAITING} or (why == _UNTRIED and halt in {_SUSPENDED, _FROZEN}):
        why = halt or why
    elif why == _UNTRIED:
        why = _UNUSED if _asleep(fleet, tags, _untried(fleet, progress), now) == _UNUSED else why
    # The edit that the others have got may be in the spec that is not accepted.
    why = why or _FROZEN * fleet.is_frozen
    return FleetRolloutState(fleet, wave, why, tags, record, progress, halt)


def _halt(
    fleet: Fleet,
    tags: Mapping[str, str],
    record: Record | None,
    progress: Mapping[str, Progress],
    now: datetime,
) -> str:
    if fleet.suspended:
        return _SUSPENDED
    if fleet.is_frozen:
        return _FROZEN
    is_stopped = fleet.migration and fleet.migration.direction is not Direction.FORWARD
    if is_stopped and record and record.awaits_migration:
        return _NOT_MIGRATING
    rolling = {key for key, entry in progress.items() if entry.state is State.ROLLING}
    return "" if is_edited(fleet, progress) else _asleep(fleet, tags, rolling, now)


def _asleep(fleet: Fleet, tags: Mapping[str, str], keys: set[str], now: datetime) -> str:
    """Say that the pools with these keys keep their disks and have the count 0. That may last, so it is not called rolling out."""
    if not fleet.scale_in.deallocates:
        return ""
    counts = parse_counts(tag_values.joined(tags, REPLICAS))
    pools = [
        (pool, counts.get(key)) for pool in fleet.pools if (key := key_of_pool(pool.name)) in keys
    ]
    waking = [_wakes(pool, entry, now) for pool, entry in pools if entry and not entry.count]
    if not pools or len(waking) < len(pools):
        return ""
    # A fleet that keeps no VM is not waited for once it has had its turn.
    return _DEALLOCATED if any(waking) or not tags.get(WARM) else _UNUSED


def _wakes(pool: Pool, entry: PoolCount, now: datetime) -> bool:
    """Whether a count of 0 may end at a known time: with off hours or an override, or by a schedule."""
    rules = pool.autoscale
    if rules is None or rules.min_replicas or entry.state.override:
        return True
    return bool(limit_at(rules, now) or occurrences(rules.schedules, now, timedelta()))


def _unfinished(fleet: Fleet, record: Record | None, progress: Mapping[str, Progress]) -> str:
    if any(one.has_failed for one in progress.values()):
        return _FAILED
    if record and record.is_rolling:
        return _ROLLING
    admitted = record.admitted if record else 0
    waits = any(
        one.state is State.ROLLING and one.edit > admitted and not one.is_followed
        for one in progress.values()
    )
    if waits or is_edited(fleet, progress):
        return _WAITING
    return _UNTRIED if _untried(fleet, progress) else ""


def _untried(fleet: Fleet, progress: Mapping[str, Progress]) -> set[str]:
    """Return the keys of the pools in which a VM has yet to serve.

    The entry of a removed pool stays with its VMs, and nothing can prove it any more.
    """
    entries = ((pool, progress.get(key_of_pool(pool.name))) for pool in fleet.pools)
    return {entry.key for pool, entry in entries if entry and entry.awaits_trial(pool.replicas)}


def _follows(state: FleetRolloutState, image: str) -> bool:
    """Whether a fleet follows an image. Only the entry of a pool can show that it never had a version to follow from."""
    return state.fleet.update.image is not None and any(
        image_history.image_id(pool.template) == image
        for pool in state.fleet.pools
        if (entry := state.progress.get(key_of_pool(pool.name))) is None or entry.image
    )


def _proof(
    state: FleetRolloutState, image: str, version: str, now: datetime
) -> tuple[str, datetime | None]:
    """Return why a fleet has not proven a version, or when it has."""
    if state.tags is None:
        return _UNREAD, None
    entries = image_history.of_image(
        image_history.parse_history(tag_values.joined(state.tags, IMAGES), now), image
    )
    own = [its for its in state.progress.values() if its.is_followed and its.image == version]
    if image_history.has_failed(entries, version) or any(its.has_failed for its in own):
        return _FAILED, None
    wanted = state.fleet.update.image
    end = None if wanted and version in wanted.skip else image_history.proven_at(entries, version)
    if end:
        return "", end
    is_rolling = own and state.record and state.record.is_rolling
    return state.halt or (_ROLLING if is_rolling else _WAITING), None
