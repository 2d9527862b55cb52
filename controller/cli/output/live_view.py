"""Live views that are redrawn in place: progress of fleets, or a table. Imported only for a terminal."""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING

from rich.console import Console, Group
from rich.live import Live
from rich.text import Text

from controller.cli.output.columns import pad
from controller.cli.output.progress import fleet_progress
from controller.formats.redact import redact_text
from controller.formats.views.age import human_duration

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence
    from datetime import datetime

    from controller.cli.output.screen import Screen
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet

REFRESHES_PER_SECOND = 10


@contextmanager
def live_view(
    fleets: Mapping[str, Fleet], screen: Screen, started: datetime
) -> Iterator[Callable[[PassReport], None]]:
    """Show a line for each fleet on stderr; the last state remains visible."""
    console = Console(stderr=True, width=screen.width, no_color=not screen.colour)
    width = max(map(len, fleets), default=0)
    lines = {name: f"{'':>6}  {pad(name, width)}  ..." for name in fleets}

    def drawn() -> Group:
        return Group(
            *(Text.from_ansi(line, no_wrap=True, overflow="ellipsis") for line in lines.values())
        )

    with Live(drawn(), console=console, refresh_per_second=REFRESHES_PER_SECOND) as live:

        def note(report: PassReport) -> None:
            elapsed = human_duration((report.ended_at - started).total_seconds())
            head = f"{elapsed:>6}  {pad(report.fleet, width)}  "
            progress = fleet_progress(report, fleets[report.fleet])
            lines[report.fleet] = redact_text(head + progress.text(screen, len(head)))
            live.update(drawn())

        yield note


@contextmanager
def live_table(screen: Screen) -> Iterator[Callable[[Sequence[str]], None]]:
    """Show lines on stdout, as many as fit; the last state remains visible."""
    console = Console(no_color=not screen.colour)
    with Live(Text(), console=console, auto_refresh=False) as live:

        def draw(lines: Sequence[str]) -> None:
            shown = "\n".join(fitting(lines, console.size.height - 1))
            live.update(Text(redact_text(shown), no_wrap=True, overflow="crop"), refresh=True)

        yield draw


def fitting(lines: Sequence[str], height: int) -> list[str]:
    """Return the lines that fit; if some do not, the last line has their number."""
    if len(lines) <= height:
        return list(lines)
    left = len(lines) - max(1, height - 1)
    return [*lines[: len(lines) - left], f"... and {left} more (enlarge the window to see them)"]
