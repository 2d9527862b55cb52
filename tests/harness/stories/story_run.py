"""Run a story: passes over a simulated region until the fleets have converged, with events at certain times.

The passes are those of the controller, with the clock of the region. A story can also be run shuffled, with other
random durations, orders and small delays, and with a crash at any change.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from random import Random

from controller.core.model.observed import Memory
from controller.engine.pass_report import PassReport
from controller.engine.reconciler import ProviderWrapper, run_pass
from controller.engine.system.clock import Clock
from controller.spec.values import Fleet
from providers.base import Provider, ScaleSetRef
from providers.simulated.world.scenario import Scenario
from tests.harness.crash import Crash, CrashingProvider, When
from tests.harness.invariants import violations
from tests.harness.stories import transcript
from tests.harness.stories.events import StoryEvent, counts_by_place
from tests.harness.stories.recording_provider import CallLog, RecordingProvider
from tests.harness.stories.region_checks import RegionChecks
from tests.harness.stories.story_setup import Environment, InitialVM, create_environment

PASSES_AT_MOST = 400
"""A story that has not ended by then is repeating itself."""

_READS = frozenset({"list", "names", "catalog", "leftovers"})
_TICK = 0.001
"""Minimum time between two rounds, because sums of fractions are not exact."""


@dataclass(frozen=True, slots=True)
class Story:
    """A story. ``title`` is its name, ``description`` says what it shows.

    ``fleets`` are the fleets with their initial VMs. ``min_seconds`` is its minimum duration. ``final_counts`` are
    the VMs of the first fleet at the end by zone or fault domain, the largest number first. ``blocked``: some changes
    are still blocked at the end.
    """

    title: str
    description: str
    fleets: tuple[tuple[Fleet, tuple[InitialVM, ...]], ...]
    final_counts: str
    events: tuple[StoryEvent, ...] = ()
    scenario: Scenario = field(default_factory=Scenario)
    min_seconds: float = 0.0
    blocked: bool = False

    @property
    def members(self) -> int:
        """The VMs of the first fleet at the end."""
        return sum(int(number) for number in self.final_counts.split("/") if number)

    @property
    def slug(self) -> str:
        """The title as a file name and test id."""
        return self.title.lower().replace(",", "").replace("'", "").replace(" ", "-")


@dataclass(frozen=True, slots=True)
class CrashAt:
    """The process is killed at the change with this number, counted from 1."""

    number: int
    when: When


@dataclass(frozen=True, slots=True)
class RunOptions:
    """Variations of a story: ``shuffled`` with ``seed``, a ``crash``, and lists that are ``stale_seconds`` old.

    Before the change with the number ``second_process_at``, a second process without memory runs a whole pass; 0:
    none. ``wrap_provider`` wraps the provider of each pass.
    """

    seed: int = 1
    shuffled: bool = False
    crash: CrashAt | None = None
    stale_seconds: float = 0.0
    list_lag: float | None = None
    second_process_at: int = 0
    wrap_provider: ProviderWrapper | None = None


@dataclass(slots=True)
class StoryResult:
    """Result of a story.

    ``violations`` are the safety rules that were broken. ``over``: the story has ended. ``idle``: a new process
    without memory has nothing to do at the end.
    """

    env: Environment
    call_log: CallLog
    lines: list[str]
    violations: list[str]
    reports: dict[str, PassReport]
    passes: int
    over: bool
    idle: bool
    final_counts: str

    @property
    def members(self) -> int:
        """The VMs of the first fleet."""
        return len(self.env.active_members(self.env.fleet.ref))

    @property
    def blocked(self) -> bool:
        """Whether changes are still blocked at the end."""
        return any(report.blocked for report in self.reports.values())

    def errors(self, story: Story) -> list[str]:
        """Return all differences from the expected end, and all violations."""
        found = list(self.violations)
        if not self.over:
            found.append(f"not finished after {self.passes} passes")
        if not self.idle:
            found.append("a pass after the end still plans steps")
        if self.final_counts != story.final_counts:
            found.append(
                f"it ends with {self.final_counts or 'no'} VMs, not with {story.final_counts or 'no'}"
            )
        if self.blocked != story.blocked:
            found.append(f"at the end blocked is {self.blocked}, not {story.blocked}")
        return found

    def text(self, story: Story) -> str:
        """Return the transcript."""
        return "\n".join(
            [
                story.title,
                "=" * len(story.title),
                story.description,
                "",
                *self.lines,
                "",
                *transcript.end_lines(self.env, self.call_log),
                "",
            ]
        )


def run_story(story: Story, options: RunOptions | None = None) -> StoryResult:
    """Run a story to its end, for at most ``PASSES_AT_MOST`` passes."""
    runner = StoryRunner(story, options or RunOptions())
    # The result is not returned by the coroutine, because asyncio would format it for its debug messages.
    asyncio.run(runner.run())
    return runner.result()


class StoryRunner:
    """One run of a story. Subclasses can replace ``_run_round`` to use other processes."""

    def __init__(self, story: Story, options: RunOptions) -> None:
        self._story = story
        self._options = options
        random = Random(options.seed) if options.shuffled else None
        self._random = random
        self.env = create_environment(
            story.fleets, self._scenario(), seed=options.seed, random=random
        )
        self._checks = RegionChecks(self.env)
        self._call_log = CallLog()
        self._waiting = _ordered(story.events, random)
        # The last event must be visible in outdated lists, too.
        last = max((one.at for one in self._waiting), default=0.0)
        self._min_seconds = max(story.min_seconds, last + options.stale_seconds)
        self._memories: dict[str, Memory] = {}
        self._reports: dict[str, PassReport] = {}
        self._recorder = RecordingProvider(
            self.env.region, self, self._call_log, stale_seconds=options.stale_seconds
        )
        crash = options.crash or CrashAt(0, When.BEFORE)
        self._provider = CrashingProvider(self._recorder, crash.number, crash.when)
        self._second_process_ran = self._over = self._idle = False
        self._lines: list[str] = []
        self._last_lines: dict[str, list[str]] = {}
        self._passes = 0

    async def run(self) -> None:
        """Run until all events have happened and the fleets have converged."""
        self._remember()
        await self._run_passes()
        self._idle = await self._is_idle()

    async def _run_passes(self) -> None:
        while not self._over and self._passes < PASSES_AT_MOST:
            self._apply_due_events()
            await self._run_round()
            self._over = self._is_over()
            if not self._over:
                self._wait()

    def result(self) -> StoryResult:
        """Return the result."""
        return StoryResult(
            env=self.env,
            call_log=self._call_log,
            lines=self._lines,
            violations=self._checks.violations,
            reports=self._reports,
            passes=self._passes,
            over=self._over,
            idle=self._idle,
            final_counts=counts_by_place(self.env),
        )

    async def on_call(self, call: str, turn: int) -> None:
        """Apply the events that are triggered by this call, and run the pass of the second process if it is due."""
        if (
            call not in _READS
            and self._call_log.number + 1 == self._options.second_process_at
            and not self._second_process_ran
        ):
            self._second_process_ran = True
            await self._pass_of_second_process()
        due = [
            one
            for one in self._waiting
            if one.trigger is not None
            and (one.trigger.call, one.trigger.occurrence) == (call, turn)
            and one.at <= self.env.seconds
        ]
        for one in due:
            self._waiting.remove(one)
            self._add(f"{self._time()}  during the pass: {one.apply(self.env)}")

    def before_change(self, ref: ScaleSetRef) -> None:
        """Save the state of the region."""
        self._checks.before_change(ref)

    def after_change(self, call: str, ref: ScaleSetRef, names: Sequence[str]) -> None:
        """Check the state of the region."""
        self._checks.after_change(call, ref, names)

    async def _run_round(self) -> None:
        """Run a pass over each fleet that is not frozen."""
        for fleet in self.env.active:
            try:
                clock = self.env.region.clock
                await self._pass(fleet, self._provider, clock, self._options.wrap_provider)
            except Crash:
                self._add(
                    f"{self._time()}  the process is killed, and a new one starts without memory"
                )
                self._forget()
                self._provider = CrashingProvider(self._recorder)

    def _forget(self) -> None:
        """Forget the memory of the killed process."""
        self._memories, self._reports = {}, {}

    async def _pass(
        self, fleet: Fleet, provider: Provider, clock: Clock, wrap_provider: ProviderWrapper | None
    ) -> None:
        self._passes += 1
        self._recorder.start_pass()
        report = await run_pass(
            fleet,
            provider,
            clock,
            memory=self._memories.get(fleet.ref.id),
            number=self._passes,
            wrap_provider=wrap_provider,
        )
        self._memories[fleet.ref.id] = report.memory
        self._reports[fleet.ref.id] = report
        self._check(fleet, report)
        self._record_pass(fleet, report)

    def _check(self, fleet: Fleet, report: PassReport) -> None:
        """Check a pass against the safety rules."""
        self._checks.violations += report.violations
        if report.incident is not None:
            self._checks.violations.append(report.incident.trace)
        if report.plan is not None and report.observed is not None:
            self._checks.violations += violations(fleet, report.observed, report.plan)

    async def _is_idle(self) -> bool:
        before = self._call_log.number
        clock = self.env.region.clock
        reports = [await run_pass(fleet, self._recorder, clock) for fleet in self.env.active]
        steps = [report.plan.steps for report in reports if report.plan is not None]
        return self._call_log.number == before and len(steps) == len(reports) and not any(steps)

    async def _pass_of_second_process(self) -> None:
        recorder = RecordingProvider(
            self.env.region, self, self._call_log, stale_seconds=self._options.stale_seconds
        )
        for fleet in self.env.active:
            self._check(fleet, await run_pass(fleet, recorder, self.env.region.clock))

    def _record_pass(self, fleet: Fleet, report: PassReport) -> None:
        # Transcripts of shuffled runs and of runs with a crash are not needed.
        if self._options.shuffled or self._options.crash:
            return
        name = f" over {fleet.name}" if len(self.env.fleets) > 1 else ""
        lines = transcript.pass_lines(fleet, report)
        first = f"{self._time()}  pass {self._passes}{name}: "
        if lines == self._last_lines.get(fleet.ref.id):
            self._add(f"{first}unchanged")
        else:
            self._lines += transcript.indented(lines, first)
        self._last_lines[fleet.ref.id] = lines

    def _apply_due_events(self) -> None:
        due = [one for one in self._without_trigger() if one.at <= self.env.seconds]
        for one in due:
            self._waiting.remove(one)
            self._add(f"{self._time()}  {one.apply(self.env)}")

    def _without_trigger(self) -> list[StoryEvent]:
        return [one for one in self._waiting if one.trigger is None]

    def _wait(self) -> None:
        """Advance the time to the next pass or event."""
        clock = self.env.region.clock
        seconds = self._seconds_to_next_pass()
        if self._random is not None:
            seconds *= self._random.uniform(0.5, 1.5)
        coming = [one.at - self.env.seconds for one in self._without_trigger()]
        seconds = max(_TICK, min([seconds, *coming]))
        # Outdated lists show this moment later, so that it has to be saved now.
        pause = max(0.0, seconds - self._options.stale_seconds)
        clock.advance(pause)
        self._remember()
        clock.advance(max(0.0, seconds - pause))

    def _seconds_to_next_pass(self) -> float:
        """Return the time to the next pass."""
        return min((float(one.next_pass_seconds) for one in self._reports.values()), default=1.0)

    def _is_over(self) -> bool:
        if self._waiting or self.env.seconds < self._min_seconds:
            return False
        active = [fleet.ref.id for fleet in self.env.active]
        known = [self._reports.get(key) for key in active]
        return all(report is not None and report.settled for report in known)

    def _scenario(self) -> Scenario:
        if self._options.list_lag is None:
            return self._story.scenario
        return replace(self._story.scenario, list_lag=self._options.list_lag)

    def _remember(self) -> None:
        for fleet in self.env.fleets.values():
            self._recorder.remember(fleet.ref)

    def _time(self) -> str:
        return transcript.clock_words(self.env.region.clock.now)

    def _add(self, line: str) -> None:
        self._lines.append(line)


def _ordered(events: Sequence[StoryEvent], random: Random | None) -> list[StoryEvent]:
    """Sort events by time. In shuffled runs each is delayed a little, which can change their order.

    Events before the start (negative times) and those with a trigger are not delayed.
    """
    found = [
        one
        if random is None or one.at < 0 or one.trigger is not None
        else replace(one, at=one.at + random.uniform(0.0, 20.0))
        for one in events
    ]
    return sorted(found, key=lambda one: one.at)
