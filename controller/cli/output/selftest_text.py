"""What ``selftest`` prints: what it will create, its progress, and its report."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.cli.output.progress import LineProgress
from controller.engine.selftest.report import Question, Stage
from controller.engine.selftest.scratch import MAX_VMS, usd_per_hour
from controller.formats.views.age import human_duration

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.cli.output.printer import Printer
    from controller.cli.output.screen import Screen
    from controller.engine.pass_report import PassReport
    from controller.engine.selftest.report import Report
    from controller.engine.selftest.scratch import Scratch
    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet
    from providers.base import SizeFacts


def announcement(scratch: Scratch, size: SizeFacts) -> str:
    """Say what a run creates, and roughly what that costs."""
    where = f"zones {', '.join(scratch.zones)}" if scratch.zones else "no zone"
    hourly = usd_per_hour(size)
    return f"""\
The self-test creates in {scratch.group} ({scratch.location}),
subscription {scratch.subscription}, with names {scratch.prefix}*:
  - up to {MAX_VMS} VMs at a time, {size.name} with Ubuntu in {where},
    in 4 scale sets, with their disks and NICs, and one lock
  - a virtual network, an internal load balancer, and a NAT gateway with a
    public IP address; nothing can be reached from the internet
  - a proximity placement group and a capacity reservation of 0 VMs, both free
It takes about 15 minutes and costs roughly {hourly / 4:.2f} USD ({hourly:.2f} USD an hour).
Then it deletes all of this."""


class Progress:
    """Prints a line on stderr for each change of a fleet, and for each finding."""

    def __init__(self, printer: Printer, clock: Clock) -> None:
        self._printer = printer
        self._clock = clock
        self._fleets: dict[str, Fleet] = {}
        self._lines = LineProgress(self._fleets, printer.err, printer.message, clock.now)

    def say(self, words: str) -> None:
        """Print a line with the elapsed time."""
        elapsed = human_duration((self._clock.now - self._lines.started).total_seconds())
        self._printer.message(self._printer.err.wrap(words, " " * 8, first=f"{elapsed:>6}  "))

    def passed(self, fleet: Fleet, report: PassReport) -> None:
        """Print the state of a fleet if it has changed, and new fallbacks."""
        self._fleets[fleet.title] = fleet
        self._lines.note(report)
        for words in report.fallbacks:
            self.say(f"note: {words}")

    def found(self, subject: Stage | Question, report: Report) -> None:
        """Print a finding."""
        self.say(f"{subject} {report.word(subject)}: {report.findings[subject].detail}")


def report_lines(report: Report, screen: Screen) -> Iterator[str]:
    """Yield a line for each stage and each question."""
    indent = " " * 11
    yield "Stages"
    for stage in Stage:
        words = f"{stage}: {report.findings[stage].detail}"
        yield screen.wrap(words, indent, first=f"  {report.word(stage):9}")
    yield "Open questions (Evenkeel works with either answer: docs/reference/azure.md)"
    for number, question in enumerate(Question, 1):
        words = f"{number}. {question} ({report.findings[question].detail})"
        yield screen.wrap(words, indent, first=f"  {report.word(question):9}")
    yield "The self-test has passed." if report.has_passed else "The self-test has not passed."
