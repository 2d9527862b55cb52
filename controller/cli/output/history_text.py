"""Deleted VMs and the problems of VMs as text."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.cli.output.columns import pad
from controller.formats.views import deletion_facts
from controller.formats.views.phrases import counted
from controller.formats.views.problem_facts import cause_words, state_words

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from controller.cli.output.screen import Screen
    from controller.core.audit.deletions import Deletion
    from controller.core.status.status import MemberProblem

MAX_PROBLEMS = 20
"""More VMs with a problem are only counted."""


def deletions_text(found: Sequence[Deletion], screen: Screen) -> str:
    """Say what happened to a VM: when, why, on whose edit, by which process and plan, and what replaced it."""
    blocks = []
    for one in found:
        # Fleets in several resource groups can have the same name.
        fleet = one.fleet if len(found) == 1 else one.scale_set
        head = f"{one.instance} of fleet {fleet}: {deletion_facts.summary(one)}."
        lines = _pairs(deletion_facts.facts(one), screen, "  ")
        blocks.append("\n".join([screen.wrap(head, "  ", first=""), *lines]) + "\n")
    return "\n".join(blocks)


def problem_lines(problems: Sequence[MemberProblem], now: datetime, screen: Screen) -> list[str]:
    """Return each VM with its state, the cause and the next step."""
    lines = []
    for one in problems[:MAX_PROBLEMS]:
        lines.append(screen.wrap(f"{one.instance}: {state_words(one, now)}", "    ", first="  "))
        lines += _pairs(problem_pairs(one), screen, "    ")
    if len(problems) > MAX_PROBLEMS:
        lines.append(f"  and {counted(len(problems) - MAX_PROBLEMS, 'more VM')}; -o json lists all")
    return lines


def problem_pairs(problem: MemberProblem) -> list[tuple[str, str]]:
    """Return the cause and the next step."""
    label = "to do" if problem.needs_person else "next"
    return [("cause", cause_words(problem)), (label, problem.remedy)]


def _pairs(lines: Sequence[tuple[str, str]], screen: Screen, margin: str) -> list[str]:
    width = max(len(label) for label, _ in lines) + 1
    indent = margin + " " * (width + 2)
    return [
        screen.wrap(value, indent, first=f"{margin}{pad(label + ':', width)}  ")
        for label, value in lines
    ]
