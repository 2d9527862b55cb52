"""A plan as Markdown for a comment on a pull request: the summary, then a collapsible section for each fleet.

Pictures are text in code blocks, which every Markdown renderer shows alike.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.cli.output.screen import Screen, legible
from controller.cli.output.suggested_command import current_invocation
from controller.cli.output.zone_picture import draw, legend, planned_rows
from controller.core.model.phrases import until_approved
from controller.core.model.suggestions import PROGRAM, SUGGESTION, shell_command
from controller.formats.views import cost as costs
from controller.formats.views import plan_rows
from controller.formats.views.phrases import counted
from controller.formats.views.plan_rows import (
    PlanView,
    blocked_sentences,
    later_rows,
    rows_of,
    totals_of,
)
from controller.formats.views.used_resources import place_lines

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.model.steps import Approval, Plan
    from controller.formats.views.disruption_rows import DisruptionRow
    from controller.formats.views.plan_rows import Row, Unplanned

_RECONCILE = shell_command("reconcile")
_PAPER = Screen(colour=False, unicode=True)
_SPECIAL = str.maketrans({char: f"\\{char}" for char in "\\`*_[]<>|~#"})


COMMENT_BYTES = 65_000
"""GitHub limits a comment to 65,536 characters. Counting bytes is on the safe side."""

SMALLEST_FLEET = 100
"""The fewest bytes in which the section of a fleet can fit."""

ROWS_WHEN_SHORT = 20
"""The number of rows that remain of a table in a shortened plan."""


def plan_markdown(
    views: Sequence[PlanView],
    *,
    unplanned: Sequence[Unplanned] = (),
    command: str = _RECONCILE,
    paths: str = "",
) -> str:
    """Return the whole plan as Markdown. Sections of fleets with changes are open.

    A hidden first line contains the ``paths``, by which a later run finds and updates the comment. A plan that is too
    long for a comment is shortened, first its tables, then whole fleets.
    """
    head = [marker(paths), *_head(views, unplanned)]
    whole = [*head, *(_fleet(view, command) for view in views)]
    if _size(whole) <= COMMENT_BYTES:
        return "\n\n".join(whole) + "\n"
    return _shortened(head, views, command)


def marker(paths: str) -> str:
    """Return the hidden line that identifies a comment."""
    # A path must not end the HTML comment.
    return f"<!-- evenkeel-plan: {legible(paths).replace('>', '_')} -->"


def _head(views: Sequence[PlanView], unplanned: Sequence[Unplanned]) -> list[str]:
    totals = totals_of([view.plan for view in views])
    # If a fleet could not be planned, "No changes" would be wrong.
    unchanged = totals.nothing and not unplanned
    title = f"{plan_rows.unchanged_title(views)}." if unchanged else totals.line
    removed = sum(one.removed for one in unplanned)
    blocks = [f"### {title}" + (f" {counted(removed, 'spec')} removed." if removed else "")]
    if unchanged and views:
        blocks.append(f"{_plain(plan_rows.why_unchanged(views))}.")
    if totals.rest:
        blocks.append(totals.rest)
    priced = [view.plan.cost for view in views if view.plan.cost]
    blocks += map(_plain, costs.total_sentences(priced))
    return blocks + [
        f"**{_plain(one.fleet)}**{'' if one.removed else ' could not be planned'}: {_plain(one.why)}"
        for one in unplanned
    ]


def _shortened(head: Sequence[str], views: Sequence[PlanView], command: str) -> str:
    """Return as much of the plan as fits: first one line for each fleet, then whole sections."""
    remark = (
        "> This plan is too long for a comment and has been shortened. "
        f"For the whole plan run `{command} --dry-run`"
    )
    blocks = [*head, remark]
    lines = [f"- {_summary(view.plan)}" for view in views]
    # Reserves one line for the number of fleets that are left out.
    room = COMMENT_BYTES - _size(blocks) - _size(["- and 1000000 more fleets"])
    kept = _fitting(lines, room)
    room -= _size(lines[:kept])
    for at, view in enumerate(views[:kept]):
        if room < SMALLEST_FLEET:
            break
        for fuller in (_fleet(view, command), _fleet(view, command, at_most=ROWS_WHEN_SHORT)):
            more = _size([fuller]) - _size([lines[at]])
            if more <= room:
                lines[at], room = fuller, room - more
                break
    left = [f"- and {len(lines) - kept} more fleets"] if kept < len(lines) else []
    return "\n\n".join([*blocks, *lines[:kept], *left]) + "\n"


def _fitting(lines: Sequence[str], room: int) -> int:
    """Return how many of the first lines fit."""
    for count, line in enumerate(lines):
        room -= _size([line])
        if room < 0:
            return count
    return len(lines)


def _size(blocks: Sequence[str]) -> int:
    """Return the size of blocks in bytes, each with an empty line after it."""
    return sum(len(block.encode()) + 2 for block in blocks)


def _fleet(view: PlanView, command: str, *, at_most: int | None = None) -> str:
    plan = view.plan
    later = later_rows(view)
    busy = bool(plan.steps or plan.companions.steps or later or plan.blocked or plan.released)
    parts = [f"<details{' open' if busy else ''}><summary>{_summary(plan)}</summary>"]
    if view.observed_fleet:
        parts.append(_bullets(place_lines(view.observed_fleet.fleet), at_most))
    if plan.steps or plan.companions.steps:
        parts.append(_table(rows_of(view), at_most))
    if later:
        parts += ["In later passes:", _table(later, at_most)]
    if busy:
        parts.append(_picture(view))
    if plan.blocked:
        parts.append("Blocked changes:")
        parts.append(_bullets(blocked_sentences(plan), at_most))
    if work := view.disruptions:
        parts += ["Work on VMs:", _work_table(work, at_most)]
    if notes := view.notes:
        parts.append(_bullets(notes, at_most))
    if plan.cost:
        parts.append(_plain(f"Cost: {' '.join(costs.cost_sentences(plan.cost))}"))
    if plan.approval:
        parts.append(_approval(plan.approval, plan, command))
    return "\n\n".join([*parts, "</details>"])


def _bullets(sentences: Sequence[str], at_most: int | None) -> str:
    shown = [f"- {_plain(one)}" for one in sentences[:at_most]]
    left = len(sentences) - len(shown)
    return "\n".join([*shown, *([f"- and {left} more"] if left else [])])


def _summary(plan: Plan) -> str:
    totals = totals_of([plan])
    counts = [
        (totals.create, "to add"),
        (totals.change, "to change"),
        (totals.delete, "to destroy"),
        (len(plan.blocked), "blocked"),
    ]
    words = ", ".join(f"{count} {what}" for count, what in counts if count)
    words = words or ("scale set to create" if totals.new_sets else "")
    words = words or ("no longer managed" if plan.released else "no changes")
    return f"<b>{_plain(plan.fleet)}</b>: {plan.desired} desired, {plan.observed} current: {words}"


def _table(found: Sequence[Row], at_most: int | None) -> str:
    lines = [
        "| | VM | place | size | priority | reason | why |",
        "|---|---|---|---|---|---|---|",
    ]
    for row in found[:at_most]:
        cells = " | ".join(_plain(cell) for cell in (*row.columns, row.why))
        lines.append(f"| `{row.symbol}` | {cells} |")
    if at_most is not None and len(found) > at_most:
        lines.append(f"| | and {len(found) - at_most} more | | | | | |")
    return "\n".join(lines)


def _work_table(found: Sequence[DisruptionRow], at_most: int | None) -> str:
    lines = ["| VMs | action | reason | stage | waits for |", "|---|---|---|---|---|"]
    for row in found[:at_most]:
        waits = f"{row.waits}: {row.detail}" if row.waits else ""
        cells = (row.subject, row.action, row.reason, row.stage, waits)
        lines.append(f"| {' | '.join(map(_plain, cells))} |")
    if at_most is not None and len(found) > at_most:
        lines.append(f"| and {len(found) - at_most} more | | | | |")
    return "\n".join(lines)


def _picture(view: PlanView) -> str:
    rows = planned_rows(view.plan, view.observed_fleet)
    meanings = "   ".join(legend(rows, _PAPER))
    drawn = "\n".join([*draw(rows, _PAPER), "", f"    {meanings}"])
    return f"Spread: {plan_rows.spread_sentence(view.plan.spread)}\n\n```text\n{drawn}\n```"


def _approval(approval: Approval, plan: Plan, command: str) -> str:
    if approval.given:
        return f"Approved: {_plain(approval.why)}"
    return (
        f"**Waiting for approval**; {until_approved(plan)}. {_plain(approval.why)} "
        f"Approve with `{command} --approve {approval.token}`, or add "
        f"`evenkeel/approve: {approval.token}` under `metadata.annotations`."
    )


def _plain(text: str) -> str:
    """Escape a text for Markdown, also inside a table, and prevent mentions of users. Suggested commands stay code."""
    first, *rest = SUGGESTION.split(legible(text).replace("\n", " "))
    parts = [_escaped(first)]
    for words, after in zip(rest[::2], rest[1::2], strict=True):
        command = current_invocation().complete(f"`{PROGRAM} {words}`")
        parts += [command.replace("|", "\\|"), _escaped(after)]
    return "".join(parts)


def _escaped(text: str) -> str:
    return text.translate(_SPECIAL).replace("@", "@\N{ZERO WIDTH SPACE}")
