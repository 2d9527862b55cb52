"""Draws the options of a run from its seed. Most fleets are small and most waits short, so that runs are cheap."""

from __future__ import annotations

import random
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from controller.spec.values import DeletionMode
from tests.harness.simulation.options import (
    ARM_FAULTS,
    ODDS,
    Coordination,
    Event,
    Fault,
    Hooks,
    Options,
)
from tests.harness.simulation.spec_repository import SpecRepository
from tests.harness.simulation.spec_text import DesiredFleet
from tests.harness.simulation.spec_traits import Traits, draw_traits

if TYPE_CHECKING:
    from collections.abc import Collection

    from tests.harness.simulation.spec_traits import Block

_EVENTS_SHARE = 0.8
"""The other runs have only faults, which already hit the creation of their fleets."""
_ARM_SHARE, _LARGE_SHARE = 1 / 100, 1 / 200
"""Such runs take many times as long."""
_LASTING_SHARE = 0.4
_UNDISTURBED_SHARE = 0.1
_SAME_VM_SHARE = 0.3
_PROTECTED_SHARE = 0.05
_FAILED_PROBE_SHARE = 0.3
_RATE_FACTOR = 3.0
"""Runs with events are short, so faults with a rate per hour come more often in them."""
_NEEDS_APPROVAL = 16
"""A fleet of this size can lose more VMs than an edit may remove without an approval."""

_EDITS = {
    Event.GOOD_IMAGE: 9,
    Event.BAD_IMAGE: 3,
    Event.LATE_IMAGE: 1.5,
    Event.UNBOOTABLE_IMAGE: 1,
    Event.GOOD_DATA: 2,
    Event.BAD_DATA: 1.5,
    Event.REFUSED_DATA: 0.5,
    Event.SIZE_WITHOUT_QUOTA: 1.5,
    Event.RENAME: 1,
}
_OTHER_WORK = {
    Event.OPERATION: 3,
    Event.UNHEALTHY_VM: 3,
    Event.UNHEALTHY_ZONE: 1,
    Event.LOST_ZONE: 1.5,
    Event.SHUTDOWN: 1,
    Event.MAINTENANCE: 1.5,
    Event.OLD_AGE: 1.5,
    Event.ZONE_EXCLUDED: 1.5,
    Event.NO_SPOT: 1,
    Event.LOAD: 2,
    Event.REPLACE: 2,
    Event.RESTART: 1,
    Event.RESTART_ROLLOUT: 0.5,
}
_LARGE_MISTAKES = {Event.TYPO: 2, Event.METRICS_LOST: 0.7}
_INTERRUPTIONS = {
    Event.EDIT_UNDONE: 4,
    Event.SCALE: 8,
    Event.BLOCK_LOST: 3,
    Event.FULL_QUOTA: 2,
    Event.STOP: 3,
    Event.DEALLOCATE: 2,
    Event.DRAIN: 3,
    Event.PAUSE: 3,
    Event.UNDO: 3,
    Event.TAGS_WIPED: 3,
    Event.NEIGHBOUR: 3,
}
_FIRST = _EDITS | _OTHER_WORK | _LARGE_MISTAKES
_LATER = {event: weight / 2 for event, weight in _EDITS.items()} | _OTHER_WORK | _INTERRUPTIONS
"""Weights of the first event, which starts some work, and of those that follow during that work."""
_LASTING = {
    Event.DEAD_VM: 3,
    Event.FULL_ZONE: 3,
    Event.NO_QUOTA: 1,
    Event.GROUP_LOCK: 1,
    Event.NO_HEALTH_REPORT: 1,
}
_FEATURES_OF = {
    **{event: {"update": 1.0} for event in (*_EDITS, Event.OPERATION, Event.MAINTENANCE)},
    Event.RENAME: {"update": 1.0, "pools": 1.0},
    Event.RESTART_ROLLOUT: {"update": 1.0},
    Event.OLD_AGE: {"update": 1.0},
    Event.UNHEALTHY_VM: {"health": 1.0, "repair": 0.9},
    Event.UNHEALTHY_ZONE: {"health": 1.0, "repair": 0.9, "zone_substitutes": 0.4},
    Event.LOST_ZONE: {"zone_substitutes": 0.6},
    Event.SHUTDOWN: {"repair": 0.9},
    Event.DEAD_VM: {"health": 1.0, "repair": 0.8, "pools": 0.4},
    Event.NO_HEALTH_REPORT: {"health": 1.0},
    Event.ZONE_EXCLUDED: {"rebalance": 0.8},
    Event.NO_SPOT: {"spot": 1.0, "rebalance": 0.8},
    Event.LOAD: {"autoscale": 1.0, "warm": 0.3, "workers": 0.2},
    Event.TYPO: {"workers": 0.4, "migration": 0.4},
    Event.METRICS_LOST: {"autoscale": 1.0},
    Event.DRAIN: {"health": 1.0},
}
"""The features without which an event has little effect, and how often a run with the event has them."""
_EVENTS_OF = {
    "overrides": {Event.OVERRIDE: (1.0, 0.3), Event.OVERRIDE_CANCELLED: (0.3,)},
    "managed_locks": {Event.PROTECTION: (1.0, 0.3), Event.PROTECTION_REMOVED: (0.3,)},
    "replaces_adopted": {Event.ADOPTION: (1.0, 0.3)},
    "suspensions": {Event.SUSPENSION: (1.0, 0.3)},
    "pauses": {Event.FLEET_PAUSED: (1.0,), Event.FLEET_RESUMED: (0.4,)},
    "lifted_guards": {Event.GUARD_LIFTED: (1.0, 0.3)},
    "lost_zones": {Event.ZONE_GIVEN_UP: (1.0, 0.3, 0.1)},
    "named_operations": {Event.OPERATION: (1.0,)},
    "cancels": {
        Event.DRAIN: (0.4,),
        Event.REPLACE: (0.7,),
        Event.REDEPLOY: (0.3,),
        Event.REPLACE_CANCELLED: (1.0,),
        Event.COMMANDS_UNDONE: (0.6,),
    },
    "turns": {Event.MIGRATION_TURNED: (1.0, 0.5, 0.2)},
    "fallback": {Event.NO_METRIC: (1.0,)},
    "skips_image": {Event.GOOD_IMAGE: (1.0,), Event.IMAGE_SKIPPED: (1.0,)},
    "tags": {Event.TAGS_EDITED: (0.8, 0.2)},
    "never_replaces": {Event.GOOD_DATA: (0.4,), Event.BAD_DATA: (0.2,)},
    "stays_regular": {Event.NO_SPOT: (1.0,)},
    "retains": {Event.REMOVAL: (1.0, 0.3)},
    "quarantines": {Event.QUARANTINE: (1.0, 0.3), Event.QUARANTINE_CANCELLED: (0.4,)},
    "reimages": {Event.REIMAGE: (1.0, 0.3)},
    "pause_tags": {Event.PAUSE_TAG: (1.0, 0.4)},
    "on_delete": {Event.GOOD_IMAGE: (0.6,), Event.REPLACE: (0.6,)},
    "promotions": {Event.GOOD_IMAGE: (0.5,), Event.BAD_IMAGE: (0.3,), Event.PROMOTE: (1.0, 0.5)},
    "notices": {Event.EARLY_NOTICE: (0.6,), Event.PREEMPT_NOTICE: (0.7, 0.2)},
    "follows_image": {Event.BAD_IMAGE: (0.2,), Event.GOOD_IMAGE: (0.5,)},
}
"""The events that only the runs with a feature have, and the probability of each occurrence."""


def draw(seed: int, *, plain: bool = False, arm: bool = False, large: bool = False) -> Options:
    """Draw the options of a seed.

    ``plain``: neither features nor events, for the search for planted bugs. ``arm``: with the Azure adapter, whatever
    the seed says. ``large``: with fleets of up to 200 VMs, or 40 with events.
    """
    rng = random.Random(f"options {seed}")
    options = _without_features(rng, seed, plain=plain, arm=arm, large=large)
    return options if plain else _with_features(rng, options)


def events_of(seed: int) -> set[Event]:
    """Return the events of a seed. This is much quicker than ``draw``, which validates specs."""
    options = _without_features(random.Random(f"options {seed}"), seed)
    return {event for _, event in options.events}


def _without_features(
    rng: random.Random, seed: int, *, plain: bool = False, arm: bool = False, large: bool = False
) -> Options:
    arm = (not plain and rng.random() < _ARM_SHARE) or arm
    large = ((not plain and rng.random() < _LARGE_SHARE) or large) and not arm
    has_events = not plain and rng.random() < _EVENTS_SHARE
    options = _draw_processes(rng, seed, has_events=has_events)
    options = (_with_events if has_events else _with_only_faults)(rng, options, large=large)
    kinds = [fault for fault in ODDS if arm or fault not in ARM_FAULTS]
    faults = _draw_faults(rng, kinds, has_events=has_events)
    # A deletion has a hold time, which shorter runs would not outlast.
    seconds = max(options.seconds, 1200.0 * (Fault.TOMBSTONE in faults))
    return replace(options, arm=arm, faults=faults, seconds=seconds)


def _draw_processes(rng: random.Random, seed: int, *, has_events: bool) -> Options:
    weights = (16, 2, 2) if has_events else (6, 3, 2)
    coordination = rng.choices(list(Coordination), weights)[0]
    daemons = {Coordination.SOLE: [1] * 9 + [0], Coordination.NONE: [2]}
    has_second_team = coordination is Coordination.LEASED and rng.random() < 0.25
    own_rng = random.Random(f"failed probe {seed}")
    return Options(
        seed=seed,
        seconds=0.0,
        coordination=coordination,
        controllers=rng.choice(daemons.get(coordination, [1, 2, 2, 3])),
        one_shots=coordination is not Coordination.SOLE and rng.random() < 0.35,
        fleets=2 if has_second_team or rng.random() < (0.04 if has_events else 0.25) else 1,
        second_team=has_second_team,
        max_replicas=0,
        deletion=rng.choice([DeletionMode.BATCH, DeletionMode.BATCH, DeletionMode.SINGLE]),
        list_lag=rng.choice([0.0, 0.0, 10.0, 30.0, 60.0]),
        resync=120.0 if has_events else rng.choice([60.0, 60.0, 120.0, 300.0]),
        lease_seconds=rng.choice([45, 60]),
        hooks=rng.choice(list(Hooks)),
        hooks_fail_probe=own_rng.random() < _FAILED_PROBE_SHARE,
    )


def _with_only_faults(rng: random.Random, options: Options, *, large: bool) -> Options:
    # Most bugs show early, so many short runs find more than a few long ones.
    return replace(
        options,
        seconds=rng.choice([300.0, 300.0, 600.0, 600.0, 1200.0, 2400.0]),
        max_replicas=rng.choice([40, 80, 200] if large else [3, 5, 5, 8, 16]),
        revert_specs=rng.random() < 0.5,
    )


def _with_events(rng: random.Random, options: Options, *, large: bool) -> Options:
    seconds = rng.choice([300.0, 420.0, 600.0])
    first = rng.choices(list(_FIRST), list(_FIRST.values()))[0]
    later = rng.choices(list(_LATER), list(_LATER.values()), k=rng.choice([0, 1, 1, 2, 2, 4]))
    events = [(0.0, first), *((float(rng.randrange(1, int(seconds))), event) for event in later)]
    if rng.random() < _LASTING_SHARE:
        lasting = rng.choices(list(_LASTING), list(_LASTING.values()))[0]
        events.insert(0, (rng.choice([0.0, float(rng.randrange(int(seconds)))]), lasting))
    events = _undisturbed_rollout(options.seed) or events
    size = rng.choices([1, 2, 3, 4, 5, 8], weights=(10, 28, 40, 12, 8, 2))[0]
    is_mistake = (0.0, first) in events and first in _LARGE_MISTAKES
    size = _NEEDS_APPROVAL if is_mistake else rng.choice([16, 40]) if large else size
    start = rng.choice([0, 0, 6, 8, 10])
    own_rng = random.Random(f"same VM {options.seed}")
    return replace(
        options,
        seconds=seconds,
        events=tuple(sorted(events, key=lambda timed: timed[0])),
        replicas=size,
        max_replicas=size + 1,
        closed=(start, start + rng.choice([6, 10])) if rng.random() < 0.12 else None,
        pace=rng.choices([0.0, 20.0, 60.0, 100.0], weights=(1, 2, 4, 43))[0],
        same_vm=own_rng.random() < _SAME_VM_SHARE,
    )


def _undisturbed_rollout(seed: int) -> list[tuple[float, Event]]:
    """Return for some seeds a lasting condition and a good edit. Further events often end such a conflict, or excuse its outcome."""
    rng = random.Random(f"undisturbed {seed}")
    if rng.random() >= _UNDISTURBED_SHARE:
        return []
    lasting = rng.choices(list(_LASTING), list(_LASTING.values()))[0]
    return [(0.0, lasting), (0.0, Event.GOOD_IMAGE)]


def _draw_faults(
    rng: random.Random, kinds: Collection[Fault], *, has_events: bool
) -> dict[Fault, float]:
    share, found = rng.choice([0.05, 0.1, 0.3, 0.3, 1.0]) if has_events else 1.0, {}
    for fault in kinds:
        chance, low, high = ODDS[fault]
        is_more_frequent = has_events and low >= 1 and fault is not Fault.EDIT
        is_always_likely = fault in ARM_FAULTS or fault is Fault.STATE_LOST
        if rng.random() < (chance if is_always_likely else chance * share):
            found[fault] = rng.uniform(low, high) * (_RATE_FACTOR if is_more_frequent else 1)
    return found


def _with_features(rng: random.Random, options: Options) -> Options:
    events = [event for _, event in options.events]
    wanted = [
        name
        for event in events
        for name, chance in _FEATURES_OF.get(event, {}).items()
        if rng.random() < chance
    ]
    size = options.replicas or options.max_replicas
    accepts = partial(is_valid, SpecRepository(), size=size, fleets=options.fleets)
    traits = draw_traits(options.seed, rng, wanted, size, accepts)
    if traits.update:
        more: Block = {"windows": _windows(rng, options.closed)} if options.closed else {}
        expires = Event.OLD_AGE in events and not traits.never_replaces
        more |= {"expireAfterDays": 30} if expires else {}
        traits = replace(traits, update=traits.update | more)
    # The emulator does not know an old set that is put into its region directly.
    traits = traits.without(["migration"] * options.arm + ["waves"] * options.second_team)
    return replace(
        options,
        traits=traits,
        events=_with_events_of(traits, options),
        closed=options.closed if traits.update else None,
        fleets=2 if traits.waves else options.fleets,
        # Only a daemon reads the metric of jobs.
        controllers=options.controllers or int(traits.workers),
        pace=options.pace if options.events else 60.0 * traits.health,
    )


def _with_events_of(traits: Traits, options: Options) -> tuple[tuple[float, Event], ...]:
    """Return the events of a run with those of its features. Each feature begins early, so that other events meet it."""
    events = [*options.events, *_instance_protection(options)]
    for name in traits.names:
        rng, at = random.Random(f"events of {name} {options.seed}"), 0.0
        for event, chances in _EVENTS_OF.get(name, {}).items():
            for _ in range(sum(rng.random() < chance for chance in chances)):
                at += rng.randrange(int(options.seconds - at) // 2 + 1)
                events.append((at, event))
    events += _after_drains(events, options)
    return tuple(sorted(events, key=lambda timed: timed[0]))


def _after_drains(
    events: Collection[tuple[float, Event]], options: Options
) -> list[tuple[float, Event]]:
    """Return a further request for half of the drained VMs, late enough for most drains to have begun."""
    rng = random.Random(f"after drains {options.seed}")
    drains = [at for at, event in events if event is Event.DRAIN and rng.random() < 0.5]
    return [
        (rng.uniform((at + options.seconds) / 2, options.seconds) // 1, Event.AFTER_DRAIN)
        for at in drains
    ]


def _instance_protection(options: Options) -> list[tuple[float, Event]]:
    """Return for some seeds that a VM is protected in Azure: before a pass has seen the first event, or during its work."""
    rng = random.Random(f"instance protection {options.seed}")
    if rng.random() >= _PROTECTED_SHARE:
        return []
    return [
        (rng.choice([0.0, float(rng.randrange(int(options.seconds)))]), Event.INSTANCE_PROTECTION)
    ]


def is_valid(repository: SpecRepository, traits: Traits, size: int, fleets: int = 1) -> bool:
    """Whether ``validate`` accepts specs with these features. The second fleet has the longer name, which host names may not fit."""
    name = "workers" if fleets > 1 or traits.waves else "web"
    return repository.accepts(DesiredFleet(name, name, traits.number(size), traits=traits))


def _windows(rng: random.Random, closed: tuple[int, int]) -> Block:
    """Return windows that are closed during these minutes after 12:00 UTC, when runs start."""
    zone, hour = rng.choice([("UTC", 12), ("Europe/Berlin", 13), ("America/New_York", 7)])
    start, end = (f"{hour:02}:{minute:02}" for minute in closed)
    if rng.random() < 0.5:
        return {"deny": [{"from": start, "until": end, "timeZone": zone}]}
    return {"allow": [{"from": end, "until": start, "timeZone": zone}]}
