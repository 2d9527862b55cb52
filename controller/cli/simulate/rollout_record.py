"""Records the course of a simulated rollout, and shows it as text and as JSON."""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.cli.output.columns import pad
from controller.cli.output.plan_text import cost_lines
from controller.cli.output.rollout_text import progress_bar
from controller.cli.simulate.rollout_bound import rollout_bound
from controller.core.model import cost_meter
from controller.core.model.phrases import counted
from controller.core.model.reasons import Prevented
from controller.core.model.steps import Operate
from controller.engine.execute.outcome import Verb
from controller.formats.text import time_text
from controller.formats.views import cost as costs
from controller.formats.views.age import human_duration
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.cli.output.screen import Screen
    from controller.core.disruption.bound import RegionTimes
    from controller.core.model.disruptions import PoolRollout
    from controller.core.model.steps import Plan
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet
    from providers.base import Json

_PARTS = 5
"""The timeline has a line for each fifth of a pool, however large that is."""


@dataclass(frozen=True, slots=True)
class Moment:
    """A line of the timeline: the rollout of a pool after some seconds, and how many VMs of the fleet serve."""

    seconds: int
    rollout: PoolRollout
    serving: int
    words: str


@dataclass(slots=True)
class RolloutRecord:
    """The course of the rollout of one fleet, as its passes have observed it.

    With the ``times`` of the region, the first pass gives the ``bound``: the seconds that the rollout needs at least.
    """

    fleet: Fleet
    start: datetime
    timeline: list[Moment] = field(default_factory=list)
    seconds: int = 0
    serving: set[int] = field(default_factory=set)
    most: int = 0
    created: set[str] = field(default_factory=set)
    deleted: set[str] = field(default_factory=set)
    updated_in_place: set[str] = field(default_factory=set)
    last: PassReport | None = None
    spending: cost_meter.Spending | None = None
    times: RegionTimes | None = None
    bound: int | None = None
    _shown: dict[str, tuple[object, ...]] = field(default_factory=dict)

    def add(self, report: PassReport) -> None:
        """Add a pass."""
        plan, status, before = report.plan, report.status, self.last
        if plan is None or status is None:
            return
        seconds = round((report.ended_at - self.start).total_seconds())
        self.last = report
        if before is None and self.times and report.observed:
            self.bound = round(rollout_bound(self.fleet, report.observed, plan, self.times)) or None
        self.spending = cost_meter.after_pass(self.spending, plan.cost)
        # The passes that only confirm the end of a rollout do not count.
        if (
            report.changed
            or before is None
            or before.status != status
            or self.result == "Unfinished"
        ):
            self.seconds = seconds
        self.serving.add(status.ready)
        self.most = max(self.most, plan.observed)
        in_place = {
            one.instance
            for one in plan.steps
            if isinstance(one, Operate) and one.action is Action.UPDATE
        }
        done = [
            (one.verb, one.instance) for one in report.outcomes if one.accepted and one.instance
        ]
        self.created.update(name for verb, name in done if verb is Verb.CREATE)
        self.deleted.update(name for verb, name in done if verb is Verb.DELETE)
        self.updated_in_place.update(
            name for verb, name in done if verb is Verb.OPERATE and name in in_place
        )
        for one in plan.rollouts:
            words = _stage(one, plan)
            key = (words, math.ceil(_PARTS * min(one.updated, one.desired) / max(1, one.desired)))
            if self._shown.get(one.pool) != key:
                self._shown[one.pool] = key
                self.timeline.append(Moment(seconds, one, status.ready, words))

    @property
    def result(self) -> str:
        """``Done`` if the fleet matches its spec, else ``RolledBack``, ``Paused`` or ``Unfinished``."""
        if self.last is not None and self.last.converged:
            return "Done"
        rollouts = self.last.plan.rollouts if self.last and self.last.plan else ()
        if any(one.is_rolled_back and not one.outdated for one in rollouts):
            return "RolledBack"
        return "Paused" if any(one.state == "Paused" for one in rollouts) else "Unfinished"

    @property
    def mismatch(self) -> str:
        """Why the fleet does not match its spec in the end; empty if it does."""
        if self.last is None or self.last.status is None:
            return "it could not be observed"
        obstacles = [one.detail for one in self.last.plan.obstacles[:1]] if self.last.plan else []
        return "; ".join(filter(None, (self.last.status.mismatch, *obstacles)))

    def timeline_lines(self, screen: Screen) -> Iterator[str]:
        """Return a line for each step, and for each further part of the VMs."""
        digits = len(str(max(self.most, self.fleet.count)))
        width = max((len(one.rollout.pool) for one in self.timeline), default=0)
        for one in self.timeline:
            done, total = min(one.rollout.updated, one.rollout.desired), one.rollout.desired
            pool = f"{pad(one.rollout.pool, width)}  " if width else ""
            head = f"{human_duration(one.seconds):>6}  {pool}{progress_bar(done, total)}  {done:>{digits}}/{total}  "
            yield screen.flow(
                [f"{one.serving:>{digits}} serving", one.words], " " * 8, first=head, gap="  "
            )

    def summary_lines(self, screen: Screen) -> Iterator[str]:
        """Return the result, the length, and the lowest number of serving VMs."""
        result = {"RolledBack": "Rolled back"}.get(self.result, self.result)
        counts = {
            "created": self.created,
            "deleted": self.deleted,
            "updated in place": self.updated_in_place,
        }
        work = ", ".join(
            f"{counted(len(names), 'VM')} {what}" for what, names in counts.items() if names
        )
        yield screen.wrap(
            f"{result} after {human_duration(self.seconds)}: {work or 'no VM was changed'}.",
            "    ",
            first="  ",
        )
        if self.bound and self.result == "Done":
            words = f"With average times, the budget allows {human_duration(self.bound)}; this took {self.seconds / self.bound:.2f} times as long."
            yield screen.wrap(words, "    ", first="  ")
        yield f"  Lowest number of serving VMs: {min(self.serving, default=0)} of {self.fleet.count}. Highest number of VMs: {self.most}."
        if self.spending:
            sentences = costs.spending_sentences(self.spending, is_change=True)
            yield from cost_lines(
                [*sentences, *costs.total_sentences([self.spending.course])], screen
            )
        if self.result != "Done":
            yield screen.wrap(f"It does not match its spec: {self.mismatch}", "    ", first="  ")

    def entry(self) -> Json:
        """Return the same facts as JSON."""
        return {
            "name": self.fleet.title,
            "replicas": self.fleet.count,
            "result": self.result,
            "mismatch": self.mismatch or None,
            "start": time_text(self.start),
            "seconds": self.seconds,
            "boundSeconds": self.bound,
            "lowestServing": min(self.serving, default=0),
            "highestTotal": self.most,
            "created": len(self.created),
            "deleted": len(self.deleted),
            "updatedInPlace": len(self.updated_in_place),
            "timeline": [
                {
                    "seconds": one.seconds,
                    "pool": one.rollout.pool,
                    "state": one.rollout.state,
                    "step": one.rollout.step,
                    "updated": one.rollout.updated,
                    "failed": one.rollout.failed,
                    "serving": one.serving,
                    "message": one.words,
                }
                for one in self.timeline
            ],
            **costs.spending_entry(self.spending),
        }


def _stage(one: PoolRollout, plan: Plan) -> str:
    failed = f", {one.failed} failed" if one.failed else ""
    if one.is_rolled_back:
        return ("rolling back" if one.outdated else "rolled back") + failed
    if one.state != "Rolling":
        return one.state.lower() + failed
    waits = (other.waits for other in plan.disruptions if other.pool == one.pool)
    is_closed = any(other and other.reason is Prevented.WINDOW for other in waits)
    return f"step {one.step} of {one.steps}{failed}{', no window' * is_closed}"
