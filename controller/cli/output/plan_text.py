"""A plan as text for a terminal or a log.

For each fleet: its planned changes with reasons, a picture of its zones before and after, blocked changes, and how to
approve the plan if that is needed. A legend and a summary follow. Nothing is truncated.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.cli.output.columns import display_width, pad
from controller.cli.output.screen import Paint, shorten
from controller.cli.output.zone_picture import draw, legend, planned_rows
from controller.core.model.phrases import until_approved
from controller.core.model.suggestions import shell_command
from controller.formats.views import plan_rows
from controller.formats.views.cost import cost_sentences, total_sentences
from controller.formats.views.phrases import counted
from controller.formats.views.plan_rows import Symbol, rows_of, totals_of
from controller.formats.views.used_resources import place_lines

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.cli.output.screen import Screen
    from controller.cli.output.zone_picture import DomainRow
    from controller.core.model.steps import Approval, Plan
    from controller.formats.views.plan_rows import PlanView, Row, Unplanned

_RECONCILE = shell_command("reconcile")
_PAINTS = {
    Symbol.CREATE: Paint.ADDED,
    Symbol.DELETE: Paint.REMOVED,
    Symbol.CHANGE: Paint.CHANGED,
    Symbol.REPLACE: Paint.CHANGED,
}
_SENTENCE = " " * 8


@dataclass(slots=True)
class _Shown:
    """The symbols and pictures that a text has so far, for its legend."""

    symbols: set[Symbol] = field(default_factory=set)
    pictures: list[DomainRow] = field(default_factory=list)


def plan_text(
    views: Sequence[PlanView],
    screen: Screen,
    *,
    unplanned: Sequence[Unplanned] = (),
    command: str = _RECONCILE,
    verbose: bool = False,
) -> str:
    """Return the whole plan as text.

    ``command`` is the user's command, shown with ``--approve`` added. ``verbose`` adds the alternative to each choice.
    """
    shown = _Shown()
    # Joined at once, because the single lines of a thousand fleets take more memory than their text.
    texts = ["\n".join(_fleet(view, screen, command, shown, verbose=verbose)) for view in views]
    blocks = [_unplanned(one, screen) for one in unplanned]
    if legend := _legend(shown, screen):
        blocks.append(legend)
    if priced := [view.plan.cost for view in views if view.plan.cost]:
        blocks.append([screen.wrap(one) for one in total_sentences(priced)])
    blocks.append([*summary_lines(views, screen, unplanned=unplanned), ""])
    return "\n\n".join([*texts, *("\n".join(block) for block in blocks if block)])


def summary_lines(
    views: Sequence[PlanView], screen: Screen, *, unplanned: Sequence[Unplanned] = ()
) -> list[str]:
    """Return the summary: ``Plan: 2 to add, 0 to change, 0 to destroy.``, the other counts, and a sentence without changes."""
    totals = totals_of([view.plan for view in views])
    lines = [screen.paint(totals.line, Paint.STRONG)]
    if totals.rest:
        lines.append(screen.wrap(totals.rest))
    if totals.nothing and views and not unplanned:
        title, why = plan_rows.unchanged_title(views), plan_rows.why_unchanged(views)
        lines.insert(0, screen.wrap(f"{title}. {why}."))
    removed = sum(one.removed for one in unplanned)
    if removed:
        lines.append(f"{counted(removed, 'spec')} removed; see above.")
    if len(unplanned) > removed:
        # An entry can also be a path without fleets.
        count = counted(len(unplanned) - removed, "plan")
        lines.append(f"{count} could not be made; see above.")
    return lines


def fleet_head(view: PlanView, screen: Screen) -> list[str]:
    """Return ``web   6 desired, 4 current   web-rg/web in westeurope``, on two lines if it is too long for one."""
    plan = view.plan
    name = screen.paint(plan.fleet, Paint.STRONG)
    counts = f"{plan.desired} desired, {plan.observed} current"
    line = f"{plan.fleet}   {counts}"
    if view.observed_fleet is None:
        return [f"{name}   {counts}"]
    ref = view.observed_fleet.fleet.ref
    place = screen.paint(f"{ref.resource_group}/{ref.name} in {ref.location}", Paint.MUTED)
    if len(line) + 3 + len(f"{ref.resource_group}/{ref.name} in {ref.location}") <= screen.width:
        return [f"{name}   {counts}   {place}"]
    return [f"{name}   {counts}", f"  {place}"]


def instance_lines(
    found: Sequence[Row], screen: Screen, *, indent: str = "  ", verbose: bool = False
) -> list[str]:
    """Return one line for each change, in columns, with its reason below."""
    # Only rows of instances have a size. The others are not aligned in columns.
    table = [row.columns for row in found if row.size]
    aligned = iter(_aligned(table))
    signs = {one: f"{indent}{pad(one, 3)}" for one in {row.symbol for row in found}}
    painted = {one: screen.paint(sign, _PAINTS[one]) for one, sign in signs.items()}
    room = {one: screen.width - len(sign) - 1 for one, sign in signs.items()}
    lines: list[str] = []
    for row in found:
        plain = (next(aligned) if row.size else "  ".join(filter(None, row.columns))).rstrip()
        if display_width(plain) > room[row.symbol]:
            plain = f"{row.name}\n" + screen.wrap(" ".join(row.columns[1:]), _SENTENCE)
        lines.append(f"{painted[row.symbol]} {plain}")
        if row.why:
            lines.append(screen.wrap(row.why, _SENTENCE))
        if verbose and row.runner_up:
            lines.append(screen.wrap(f"alternative: {row.runner_up}", _SENTENCE))
    return lines


def _aligned(table: Sequence[Sequence[str]]) -> list[str]:
    """Return a line for each row, without the columns that are empty in all rows."""
    columns = [_padded(column) for column in zip(*table, strict=True) if any(column)]
    return list(map("  ".join, zip(*columns, strict=True)))


def _padded(cells: Sequence[str]) -> Sequence[str]:
    """Pad the cells of a column to the widest one."""
    # The usual case.
    if len(set(map(len, cells))) == 1 and "".join(cells).isascii():
        return cells
    width = max(map(display_width, cells))
    return [pad(cell, width) for cell in cells]


def disruption_lines(view: PlanView, screen: Screen, *, indent: str = "  ") -> list[str]:
    """Return the action, reason and stage of each group of VMs, with what it waits for below."""
    lines: list[str] = []
    for row in view.disruptions:
        head = f"{row.subject}: {row.action} ({row.reason}), {row.stage}"
        lines.append(screen.wrap(head, indent + "  ", first=indent))
        if row.waits:
            lines.append(screen.wrap(f"{row.waits}: {row.detail}", indent + "    "))
    return lines


def cost_lines(sentences: Sequence[str], screen: Screen) -> list[str]:
    """Return sentences about cost, each on a line of its own."""
    return [
        screen.wrap(one, _SENTENCE, first=_SENTENCE if number else "  Cost: ")
        for number, one in enumerate(sentences)
    ]


def approval_lines(approval: Approval, view: PlanView, screen: Screen, command: str) -> list[str]:
    """Return what needs approval, and how to approve it: in the spec, or once with ``command`` if there is one."""
    if approval.given:
        return ["", screen.wrap(f"Approved: {approval.why}", "    ", first="  ")]
    source = view.observed_fleet.fleet.source if view.observed_fleet else ""
    where = f" in {source}" if source else ""
    once = (
        ["    Approve it once:", f"      {command} --approve {approval.token}"] if command else []
    )
    annotation = (
        f"{'or add' if command else 'To approve it, add'} under metadata.annotations{where}:"
    )
    waiting = f"Waiting for approval; {until_approved(view.plan)}."
    return [
        "",
        "  " + screen.paint(waiting, Paint.WARNED),
        screen.wrap(approval.why, "    "),
        *once,
        screen.wrap(annotation, "    "),
        f"      evenkeel/approve: {approval.token}",
    ]


def _fleet(
    view: PlanView, screen: Screen, command: str, shown: _Shown, *, verbose: bool
) -> list[str]:
    plan = view.plan
    lines = [*fleet_head(view, screen), *_place(view, screen)]
    rows, later = rows_of(view), plan_rows.later_rows(view)
    shown.symbols |= {row.symbol for row in (*rows, *later)}
    if not (plan.steps or plan.companions.steps or later or plan.blocked):
        unchanged = plan_rows.unchanged_title([view]).lower()
        lines.append(f"  {'no longer managed' if plan.released else unchanged}")
    if plan.steps or plan.companions.steps:
        lines += ["", *instance_lines(rows, screen, verbose=verbose)]
    if later:
        lines += ["", "  In later passes:"]
        lines += instance_lines(later, screen, verbose=verbose)
    if plan.steps or plan.blocked:
        picture = planned_rows(plan, view.observed_fleet)
        shown.pictures += picture
        lines += ["", _spread(view, screen), *draw(picture, screen)]
    lines += _blocked(plan, screen)
    if work := disruption_lines(view, screen, indent="    "):
        lines += ["", "  Work on VMs:", *work]
    lines += _notes(view, screen)
    if plan.cost:
        lines += ["", *cost_lines(cost_sentences(plan.cost), screen)]
    if plan.approval:
        lines += approval_lines(plan.approval, view, screen, command)
    return lines


def _place(view: PlanView, screen: Screen) -> list[str]:
    found = place_lines(view.observed_fleet.fleet) if view.observed_fleet else ()
    return [screen.paint(screen.wrap(line, "    ", first="  "), Paint.MUTED) for line in found]


def _spread(view: PlanView, screen: Screen) -> str:
    domains = {"zone": " across zones", "faultDomain": " across fault domains"}
    title = f"Spread{domains.get(view.plan.spread.domain, '')}"
    sentence = plan_rows.spread_sentence(view.plan.spread)
    return screen.wrap(f"{title}: {sentence}", "    ", first="  ")


def _blocked(plan: Plan, screen: Screen) -> list[str]:
    if not plan.blocked:
        return []
    lines = ["", "  " + screen.paint("Blocked changes:", Paint.WARNED)]
    return lines + [
        screen.wrap(sentence, "      ", first="    ! ")
        for sentence in plan_rows.blocked_sentences(plan)
    ]


def _notes(view: PlanView, screen: Screen) -> list[str]:
    lines = [screen.wrap(note, "        ", first="  Note: ") for note in view.notes]
    return ["", *lines] if lines else []


def _unplanned(one: Unplanned, screen: Screen) -> list[str]:
    name = screen.paint(shorten(one.fleet), Paint.STRONG)
    why = one.why if one.removed else f"not planned: {one.why}"
    return [name, screen.wrap(why, "    ", first="  ! ")]


def _legend(shown: _Shown, screen: Screen) -> list[str]:
    parts = [f"{one} {plan_rows.MEANINGS[one]}" for one in Symbol if one in shown.symbols]
    parts += legend(shown.pictures, screen)
    return screen.flow(parts, "        ", first="Legend: ").splitlines() if parts else []
