"""The answer of a daemon to an action as text, and the question whether to carry it out."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any

import click

from controller.cli.output.plan_text import instance_lines
from controller.cli.output.screen import Paint, legible
from controller.formats.views.plan_rows import Row, Symbol

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from controller.cli.output.printer import Printer
    from controller.cli.output.screen import Screen

_PAINTS = {"+": Paint.ADDED, "-": Paint.REMOVED, "@": Paint.MUTED}
_COLUMNS = ("name", "place", "size", "priority", "reason", "why")


def is_agreed(question: str, printer: Printer) -> bool:
    """Ask on a terminal. Anywhere else, nobody has agreed."""
    is_terminal = printer.out.live and sys.stdin is not None and sys.stdin.isatty()
    return is_terminal and click.confirm(question, err=True)


def painted_diff(diff: str, screen: Screen) -> str:
    """Return a diff, in colours if the screen has them."""
    lines = map(legible, diff.split("\n"))
    return "\n".join(
        screen.paint(one, _PAINTS[one[0]]) if one[:1] in _PAINTS else one for one in lines
    )


def proposal_lines(answer: Mapping[str, Any], screen: Screen) -> Iterator[str]:
    """Yield what an action would do, and the plan after it."""
    yield screen.wrap(legible(f"{answer['fleet']}: {answer['by']} {answer['what']}"))
    for warning in answer["warnings"]:
        yield screen.paint(screen.wrap(legible(warning)), Paint.WARNED)
    yield from (screen.wrap(legible(note)) for note in answer["notes"])
    if answer["edit"]:
        yield painted_diff(answer["edit"]["diff"], screen)
    plan = answer["plan"]
    if plan is None:
        yield screen.wrap(
            "No VM is created, deleted, repaired or updated until the fleet is resumed."
        )
        return
    rows = [
        Row(Symbol(one["symbol"]), *(legible(one[key]) for key in _COLUMNS))
        for one in plan["changes"]
    ]
    if rows:
        yield from ("", *instance_lines(rows, screen), "")
    yield from (screen.wrap(legible(one), "    ", first="  ! ") for one in plan["blocked"])
    if approval := plan["approval"]:
        verb = "This approves" if approval["given"] else "This will wait for an approval"
        yield screen.wrap(legible(f"{verb}: {approval['why']}"))
    yield screen.paint(screen.wrap(legible(plan["summary"])), Paint.STRONG)
