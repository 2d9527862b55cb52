"""Draws the options of a lifecycle world from its seed. Fleets are small and waits short, so that runs are cheap."""

from __future__ import annotations

import random
from typing import Any

from controller.spec.values import DeletionMode
from tests.harness.simulation.lifecycle.settings import Event, Hooks, Lifecycle
from tests.harness.simulation.options import (
    ARM_FAULTS,
    ODDS,
    PROXY_FAULTS,
    Coordination,
    Fault,
    Options,
)
from tests.harness.simulation.spec_traits import Traits

_BY_CHANCE = (
    *(Fault.CRASH_BEFORE, Fault.CRASH_APPLIED, Fault.CRASH_ANSWERED, Fault.CRASH_READING),
    *(Fault.CRASH_FILE, Fault.CRASH_LEASE, Fault.STATE_LOST, Fault.RESTORED),
    *(Fault.STALE, Fault.SHORT, Fault.ZONE_MISSING, Fault.LOCKS_HIDDEN),
    *(Fault.THROTTLED, Fault.TRANSIENT, Fault.FORBIDDEN, Fault.FALSE_SUCCESS),
    *(Fault.LOST_BEFORE, Fault.LOST_APPLIED, Fault.LATE, Fault.LEASE_LOST, Fault.LEASE_BUSY),
)
_BY_RATE = (
    *(Fault.PAUSE, Fault.ZONE_OUTAGE, Fault.EVICTION, Fault.QUOTA, Fault.CAPACITY, Fault.CREATION),
    *(Fault.LOCK, Fault.HOLD, Fault.FOREIGN_EDIT, Fault.REVERTED, Fault.SOURCE_GONE),
    *(Fault.DISK_FULL, Fault.POWER_HIDDEN),
)
FAULTS = (*_BY_CHANCE, *_BY_RATE)
"""The faults of lifecycle worlds, besides those of the Azure adapter."""
_RATE_FACTOR = 3.0
"""Faults last minutes, so those with a rate per hour come more often than in other runs."""
_ARM_SHARE, _LARGE_SHARE = 1 / 200, 1 / 400

_EDITS = {
    Event.GOOD_IMAGE: 8,
    Event.BAD_IMAGE: 4,
    Event.LATE_IMAGE: 2,
    Event.UNBOOTABLE_IMAGE: 1,
    Event.GOOD_DATA: 3,
    Event.BAD_DATA: 2,
    Event.REFUSED_DATA: 0.5,
}
_OTHER_WORK = {
    Event.OPERATION: 3,
    Event.UNHEALTHY_VM: 4,
    Event.UNHEALTHY_ZONE: 1,
    Event.SHUTDOWN: 1,
    Event.MAINTENANCE: 1.5,
    Event.OLD_AGE: 1.5,
    Event.ZONE_EXCLUDED: 1.5,
    Event.NO_SPOT: 1,
    Event.REPLACE: 2,
    Event.RESTART: 1,
    Event.RESTART_ROLLOUT: 0.5,
}
_INTERRUPTIONS = {
    Event.EDIT_UNDONE: 4,
    Event.SCALE: 8,
    Event.FULL_QUOTA: 2,
    Event.STOP: 3,
    Event.DEALLOCATE: 2,
    Event.DRAIN: 3,
    Event.PAUSE: 3,
    Event.UNDO: 3,
    Event.TAGS_WIPED: 3,
}
_FIRST = _EDITS | _OTHER_WORK
_LATER = {event: weight / 2 for event, weight in _EDITS.items()} | _OTHER_WORK | _INTERRUPTIONS
"""Weights of the first event, which starts some work, and of those that follow during that work."""


def draw_lifecycle(seed: int, *, arm: bool = False, large: bool = False) -> Options:
    """Draw the options of a seed. ``arm``: with the Azure adapter. ``large``: with up to 40 VMs."""
    rng = random.Random(f"lifecycle {seed}")
    arm, large = rng.random() < _ARM_SHARE or arm, rng.random() < _LARGE_SHARE or large
    coordination = rng.choices(list(Coordination), weights=(17, 1, 2))[0]
    seconds = rng.choice([300.0, 420.0, 600.0])
    events = _events(rng, seconds)
    kinds = {event for _, event in events}
    closed = _closed(rng) if rng.random() < 0.12 else None
    size = rng.choices([1, 2, 3, 4, 5, 8], weights=(17, 40, 29, 9, 3.5, 1.5))[0]
    size = rng.choice([16, 40]) if large else size
    return Options(
        seed=seed,
        seconds=seconds,
        coordination=coordination,
        controllers=1 if coordination is Coordination.SOLE else 2,
        one_shots=coordination is not Coordination.SOLE and rng.random() < 0.3,
        fleets=2 if rng.random() < 0.03 else 1,
        max_replicas=size + 1,
        deletion=rng.choice([DeletionMode.BATCH, DeletionMode.SINGLE]),
        spot=rng.random() < 0.2 or Event.NO_SPOT in kinds,
        list_lag=rng.choice([0.0, 0.0, 10.0, 30.0, 60.0]),
        resync=120.0,
        lease_seconds=60,
        arm=arm,
        faults=_faults(rng, arm=arm),
        traits=_traits(rng),
        lifecycle=Lifecycle(
            blocks=_blocks(rng, kinds, closed, size),
            events=events,
            closed=closed,
            hooks=rng.choice(list(Hooks)),
            pace=rng.choices([0.0, 20.0, 60.0, 100.0], weights=(1, 2, 4, 43))[0],
            people_return=rng.random() < 0.4,
            replicas=size,
        ),
    )


def _events(rng: random.Random, seconds: float) -> tuple[tuple[float, Event], ...]:
    first = rng.choices(list(_FIRST), list(_FIRST.values()))
    later = rng.choices(list(_LATER), list(_LATER.values()), k=rng.choice([0, 1, 1, 2, 2, 4]))
    times = sorted(float(rng.randrange(1, int(seconds))) for _ in later)
    return tuple(zip([0.0, *times], first + later, strict=True))


def _faults(rng: random.Random, *, arm: bool) -> dict[Fault, float]:
    share, found = rng.choice([0.1, 0.4, 0.4, 1.0]), {}
    for fault in (*FAULTS, *sorted(ARM_FAULTS | PROXY_FAULTS if arm else ())):
        chance, low, high = ODDS[fault]
        if rng.random() < (chance if fault is Fault.STATE_LOST else chance * share):
            found[fault] = rng.uniform(low, high) * (_RATE_FACTOR if fault in _BY_RATE else 1)
    return found


def _traits(rng: random.Random) -> Traits:
    return Traits(
        quorum="Warn" if rng.random() < 0.08 else "",
        pools=2 if rng.random() < 0.1 else 0,
        spare=0 if rng.random() < 0.04 else None,
    )


def _closed(rng: random.Random) -> tuple[int, int]:
    start = rng.choice([0, 0, 6, 8, 10])
    return start, start + rng.choice([6, 10])


def _blocks(
    rng: random.Random, events: set[Event], closed: tuple[int, int] | None, size: int
) -> dict[str, Any]:
    """Draw the blocks of the specs. Those that the events need are more likely."""
    found = {"update": _update(rng, size)}
    if closed:
        found["update"]["windows"] = _windows(rng, closed)
    if Event.OLD_AGE in events and rng.random() < 0.8:
        found["update"]["expireAfterDays"] = 30
    if rng.random() < 0.45:
        found["drain"] = {"timeoutMinutes": rng.choice([1, 1, 2])}
        if rng.random() < 0.6:
            found["drain"] |= {"hooks": ["leave"], "onFailure": rng.choice(["Continue", "Wait"])}
    needs_repair = events & {Event.UNHEALTHY_VM, Event.UNHEALTHY_ZONE, Event.SHUTDOWN}
    if rng.random() < (0.9 if needs_repair else 0.3):
        actions = [["Replace"], ["Restart"], ["Restart", "Replace"], ["Redeploy", "Replace"]]
        found["repair"] = {"graceMinutes": 1}
        found["repair"] |= {"actions": rng.choice(actions)} if rng.random() < 0.8 else {}
    needs_rebalance = events & {Event.ZONE_EXCLUDED, Event.NO_SPOT}
    if rng.random() < (0.9 if needs_rebalance else 0.1) and found["update"].get("maxSurge") != 0:
        found["rebalance"] = {"cooldownMinutes": rng.choice([1, 3])}
    return found


def _update(rng: random.Random, size: int) -> dict[str, Any]:
    budgets: list[dict[str, Any]] = [
        {"maxSurge": 1},
        {"maxSurge": 2},
        {"maxSurge": 1, "maxUnavailable": 0},
        {"maxSurge": 0, "maxUnavailable": 1},
        {"maxSurge": 1, "maxUnavailable": 1},
        {},
    ]
    shares: list[dict[str, Any]] = [
        {"maxSurge": "50%"},
        {"maxSurge": "100%"},
        {"maxSurge": "50%", "maxUnavailable": "34%"},
    ]
    found = dict(rng.choice(shares if size > 4 else budgets + shares))
    found["progressDeadlineMinutes"] = rng.choice([4, 4, 5])
    found["steps"] = [
        {"members": members, "bakeMinutes": rng.choice([0, 1, 1, 2])}
        | ({"gate": "smoke"} if rng.random() < 0.2 else {})
        for members in rng.choice([[], [1], [1], ["50%"], ["100%"], [1, "50%"]])
    ]
    rare = (
        (0.15, "onFailure", "Pause"),
        (0.05, "replace", "Always"),
        (0.06, "perHour", max(2, size - 1)),
    )
    return found | {name: value for chance, name, value in rare if rng.random() < chance}


def _windows(rng: random.Random, closed: tuple[int, int]) -> dict[str, Any]:
    """Return windows that are closed during these minutes after 12:00 UTC, when runs start."""
    zone, hour = rng.choice([("UTC", 12), ("Europe/Berlin", 13), ("America/New_York", 7)])
    start, end = (f"{hour:02}:{minute:02}" for minute in closed)
    if rng.random() < 0.5:
        return {"deny": [{"from": start, "until": end, "timeZone": zone}]}
    return {"allow": [{"from": end, "until": start, "timeZone": zone}]}
