"""Groups the rollouts of all fleets by what they change, and by wave."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from dataclasses import dataclass
from datetime import datetime, timedelta
from enum import StrEnum
from functools import partial
from typing import TYPE_CHECKING
from urllib.parse import quote

from controller.core.model import tag_values
from controller.core.model.tags import WAVE
from controller.core.model.waves import Policy
from controller.core.rollout.rollout_notes import describe
from controller.core.rollout.wave_record import parse_record
from controller.formats.redact import redact_text

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from controller.core.model.disruptions import PoolRollout
    from controller.engine.daemon.state_store import FleetState, StateSnapshot

SHOWN_AFTER_END = timedelta(days=1)
_FROM_TO = re.compile(r"(\S+) .* -> (.*)")


class Stage(StrEnum):
    """How far a change is in one fleet, in the order of the page."""

    DONE = "done"
    ROLLING = "rolling"
    FAILED = "failed"
    PAUSED = "paused"
    WAITING = "waiting"


_URGENCY = (Stage.FAILED, Stage.PAUSED, Stage.ROLLING, Stage.WAITING, Stage.DONE)


@dataclass(frozen=True, slots=True)
class FleetChange:
    """One change in one fleet.

    ``progress`` describes the rollout of the pool that has come least far, and ``waits`` says why it waits ``until`` a time.
    """

    change: str
    label: str
    wave: int
    stage: Stage
    progress: str
    waits: str
    until: datetime | None
    done_at: datetime | None

    @property
    def path(self) -> str:
        """The name of the fleet in a URL."""
        return quote(self.label, safe="")


@dataclass(frozen=True, slots=True)
class WaveRow:
    """The fleets of one wave that a change concerns."""

    number: int
    selector: str
    bake: timedelta
    fleets: Sequence[FleetChange]

    @property
    def counts(self) -> list[tuple[Stage, int]]:
        """The number of fleets in each stage that occurs."""
        return _counts(self.fleets)

    @property
    def at_work(self) -> list[FleetChange]:
        """The fleets that neither wait nor are done, those that need a person first."""
        found = (one for one in self.fleets if one.stage not in {Stage.DONE, Stage.WAITING})
        return sorted(found, key=lambda one: _URGENCY.index(one.stage))

    @property
    def next_fleet(self) -> FleetChange | None:
        """A waiting fleet whose reason most of the others have too, apart from the numbers in it."""
        waiting = [one for one in self.fleets if one.stage is Stage.WAITING]
        kinds = Counter(one.waits[:12] for one in waiting)
        return max(waiting, key=lambda one: kinds[one.waits[:12]], default=None)


@dataclass(frozen=True, slots=True)
class Change:
    """What the same fleets get, such as ``image.version -> 2.0.0``."""

    parts: tuple[str, ...]
    fleets: Sequence[FleetChange]
    policy: Policy

    @property
    def counts(self) -> list[tuple[Stage, int]]:
        """The number of fleets in each stage that occurs."""
        return _counts(self.fleets)

    @property
    def done(self) -> int:
        """The number of fleets that have it."""
        return sum(one.stage is Stage.DONE for one in self.fleets)

    @property
    def has_failed(self) -> bool:
        """Whether it has failed in a fleet."""
        return any(one.stage is Stage.FAILED for one in self.fleets)

    @property
    def waves(self) -> list[WaveRow]:
        """The waves that have fleets with this change, in their order."""
        found: defaultdict[int, list[FleetChange]] = defaultdict(list)
        for one in self.fleets:
            found[one.wave].append(one)
        return [
            WaveRow(wave + 1, self.policy.selector_of(wave), self.policy.bake_of(wave), fleets)
            for wave, fleets in sorted(found.items())
        ]


def _counts(fleets: Iterable[FleetChange]) -> list[tuple[Stage, int]]:
    found = Counter(one.stage for one in fleets)
    return [(stage, found[stage]) for stage in Stage if found[stage]]


def policy_of(view: StateSnapshot) -> Policy:
    """Return the waves that the passes have used."""
    reports = (one.last_plan_report for one in view.fleets if one.last_plan_report)
    found = (one.observed.waves.policy for one in reports if one.observed and one.observed.waves)
    return next(found, Policy())


def changes_of(changes: Iterable[FleetChange], policy: Policy, now: datetime) -> list[Change]:
    """Return the changes that are not complete or have just ended, those with most fleets left first."""
    by_change: defaultdict[str, list[FleetChange]] = defaultdict(list)
    for one in changes:
        by_change[one.change].append(one)
    together: dict[tuple[str, ...], list[str]] = {}
    for text, fleets in by_change.items():
        if any(_is_current(one, now) for one in fleets):
            together.setdefault(tuple(one.label for one in fleets), []).append(text)
    found = (Change(tuple(parts), by_change[parts[0]], policy) for parts in together.values())
    return sorted(found, key=lambda one: (one.done - len(one.fleets), one.parts))


def changes_in(state: FleetState) -> tuple[FleetChange, ...]:
    """Return the changes of one fleet. They are computed once for each state."""
    return state.memo.get("changes", partial(_of_fleet, state))


def _is_current(one: FleetChange, now: datetime) -> bool:
    is_recent = one.done_at is not None and now - one.done_at < SHOWN_AFTER_END
    return one.stage is not Stage.DONE or is_recent


def _of_fleet(state: FleetState) -> tuple[FleetChange, ...]:
    report, fleet = state.last_plan_report, state.accepted_spec.fleet
    if report is None or report.plan is None or report.observed is None or fleet is None:
        return ()
    observed, found = report.observed, {}
    wave = observed.waves.policy.wave_of(fleet.labels) if observed.waves else 0
    record = parse_record(tag_values.read(observed, WAVE), observed.observed_at)
    started = (one for one in report.plan.rollouts if not one.idle)
    for rollout in sorted(started, key=lambda one: -_URGENCY.index(_stage(one))):
        progress = redact_text(describe(rollout).removeprefix("rollout").lstrip(": "))
        facts = _stage(rollout), progress, redact_text(rollout.waits), rollout.until
        for text in map(redact_text, _texts(rollout)):
            done_at = record.done_at if record else None
            found[text] = FleetChange(text, state.label, wave, *facts, done_at)
    return tuple(found.values())


def _stage(one: PoolRollout) -> Stage:
    if one.is_rolled_back or (one.stuck and one.state != "Waiting"):
        return Stage.FAILED
    if one.state == "Done":
        return Stage.DONE
    if one.held:
        return Stage.PAUSED
    return Stage.WAITING if one.state == "Waiting" else Stage.ROLLING


def _texts(one: PoolRollout) -> list[str]:
    """Fleets get the same change also if they had different values before."""
    if not one.changes and one.source != one.target:
        return ["an edit of the template"]
    if not one.changes:
        return [] if one.state == "Done" else ["a restart, or an edit that was undone"]
    return [_FROM_TO.sub(r"\1 -> \2", text) for text in one.changes]
