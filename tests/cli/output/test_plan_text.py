"""A plan as text: complete, at most 80 columns wide, and equal with and without colour."""

from __future__ import annotations

import re
from dataclasses import replace
from datetime import timedelta

import pytest

from controller.cli.output.plan_markdown import plan_markdown
from controller.cli.output.plan_text import plan_text
from controller.cli.output.screen import Screen
from controller.core.later_steps import with_later_steps
from controller.core.model.observed import Memory
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.steps import Approval, DeleteSet, Install, MarkSet
from controller.formats.views.observed_fleet import ObservedFleet
from controller.formats.views.plan_rows import PlanView, Unplanned
from tests.cli.golden_transcripts import check_transcript, longest_line
from tests.cli.output import example_plans
from tests.core.cleanup.orphan_observations import (
    a_disk,
    an_orphan,
    cleaning_fleet,
    observed_with,
    planned,
)

PIPE = Screen()
_ANSI = re.compile(r"\x1b\[[0-9;]*m")


def _both() -> list[PlanView]:
    return [example_plans.scale_out_view(), example_plans.scale_in_view()]


def test_plan_output() -> None:
    """The output equals the golden file."""
    check_transcript("plan-text", plan_text(_both(), PIPE))


def test_orphaned_resources_in_text() -> None:
    """Orphaned resources that are deleted now or later have their own lines and are counted in the summary."""
    fleet, seen = cleaning_fleet(), observed_with(an_orphan("web-000001-nic"), a_disk())
    made = with_later_steps(fleet, seen, Memory(), planned(seen, fleet))
    text = plan_text([PlanView(made)], PIPE)
    check_transcript("plan-sweep", text)
    assert longest_line(text) <= 80


def test_ascii_output() -> None:
    """A stream without UTF-8 gets the plan in ASCII."""
    text = plan_text(_both(), Screen(unicode=False))
    assert text.isascii()
    check_transcript("plan-text-ascii", text)


def test_colour_adds_nothing() -> None:
    """Without its colours, the coloured output equals the plain one."""
    coloured = plan_text(_both(), Screen(colour=True))
    assert coloured != plan_text(_both(), PIPE)
    assert _ANSI.sub("", coloured) == plan_text(_both(), PIPE)


def test_summary_line_stands_alone() -> None:
    """The summary is a line of its own."""
    lines = plan_text(_both(), PIPE).splitlines()
    assert "Plan: 2 to add, 0 to change, 1 to destroy." in lines


def test_plan_without_changes() -> None:
    """A fleet without changes has one line and no picture."""
    steady = example_plans.plan(before={"1": 2, "2": 2, "3": 2}, after={"1": 2, "2": 2, "3": 2})
    assert plan_text([PlanView(steady)], PIPE).splitlines() == [
        "web   6 desired, 6 current",
        "  no changes",
        "",
        "No changes. The fleet matches its spec.",
        "Plan: 0 to add, 0 to change, 0 to destroy.",
        "6 unchanged.",
    ]


def test_released_fleet_has_a_change() -> None:
    """The plan of a fleet that is no longer managed does not say that there are no changes."""
    steady = example_plans.plan(before={"1": 2}, after={"1": 2})
    text = plan_text([PlanView(replace(steady, released=True))], PIPE)
    assert text.splitlines()[1] == "  no longer managed"
    assert "no changes" not in text.lower()


def test_unplanned_fleet_is_named() -> None:
    """A fleet that could not be planned is shown with the reason, and not as unchanged."""
    text = plan_text([], PIPE, unplanned=[Unplanned("db", "ServiceUnavailable: try later")])
    assert "not planned: ServiceUnavailable: try later" in text
    assert "No changes" not in text


def test_approval_commands() -> None:
    """A plan that waits for approval has the command and the annotation to approve it."""
    waiting = replace(
        example_plans.scale_in_view().plan,
        approval=Approval("0123abcd", "12 of 30 go", given=False),
    )
    text = plan_text([PlanView(waiting)], PIPE, command="evenkeel reconcile specs/")
    assert "      evenkeel reconcile specs/ --approve 0123abcd\n" in text
    assert "      evenkeel/approve: 0123abcd\n" in text
    assert "1 waiting for approval" in text


def test_vms_in_progress_are_not_finished() -> None:
    """If earlier changes are still in progress, the summary says so instead of "matches its spec"."""
    creating = replace(
        example_plans.plan(before={"1": 2}, after={"1": 2}), creating=("web-000001", "web-000002")
    )
    text = plan_text([PlanView(creating)], PIPE)
    assert "No changes. Earlier changes are still in progress." in text


def test_vms_share_an_obstacle() -> None:
    """VMs with the same lock are in one sentence."""
    names = ("web-000001", "web-000002")
    locked = tuple(Blocked(Prevented.LOCKED, "CanNotDelete on the group", name) for name in names)
    text = plan_text([PlanView(replace(example_plans.scale_in_view().plan, blocked=locked))], PIPE)
    assert "! web-000001, web-000002: Locked: CanNotDelete on the group" in text


def test_end_of_an_obstacle() -> None:
    """A change that is blocked for a limited time has its end."""
    end = example_plans.NOON + timedelta(hours=2)
    held = Blocked(Prevented.HELD, "held by db-team", "web-000001", end)
    text = plan_text([PlanView(replace(example_plans.scale_in_view().plan, blocked=(held,)))], PIPE)
    assert "! web-000001: Held: held by db-team, until 2026-11-21 14:00 UTC" in text


def test_installation_counts_as_change() -> None:
    """The installation of an extension is a changed VM in the output and the summary."""
    observation = example_plans.observed(example_plans.member(1, "1"))
    step = Install("web-000001", "agent", Reason.EXTENSION_MISSING, "it lacks agent, number 1 of 2")
    made = example_plans.plan(step, before={"1": 1}, after={"1": 1})
    text = plan_text([PlanView(made, ObservedFleet(example_plans.fleet(1), observation))], PIPE)
    assert "  ~   web-000001  zone 1  Standard_D2s_v5  Regular  ExtensionMissing\n" in text
    assert "        it lacks agent, number 1 of 2\n" in text
    assert "Plan: 0 to add, 1 to change, 0 to destroy." in text
    table = plan_markdown([PlanView(made, ObservedFleet(example_plans.fleet(1), observation))])
    assert "| `~` | web-000001 | zone 1 |" in table


def test_equal_obstacles_are_grouped() -> None:
    """The same obstacle for forty VMs is one line with their number."""
    full = (Blocked(Prevented.NO_CAPACITY, "zone 2 has none left"),) * 40
    text = plan_text([PlanView(replace(example_plans.scale_in_view().plan, blocked=full))], PIPE)
    assert text.count("NoCapacity: zone 2 has none left") == 1
    assert "(40 VMs)" in text


def test_alternatives_with_verbose() -> None:
    """Alternatives are shown with --verbose."""
    step = replace(example_plans.create(7, "2"), runner_up="zone 3, which holds as many")
    made = example_plans.plan(step, before={"2": 1, "3": 1}, after={"2": 2, "3": 1})
    said = [plan_text([PlanView(made)], PIPE, verbose=verbose) for verbose in (False, True)]
    assert ["alternative: zone 3, which holds as many" in text for text in said] == [False, True]


def test_replacement_has_its_symbol() -> None:
    """A creation that replaces a VM has its own symbol and the name of that VM."""
    step = example_plans.create(9, "3", replaces="web-000004")
    text = plan_text([PlanView(example_plans.plan(step, before={"3": 1}, after={"3": 2}))], PIPE)
    assert re.search(r"^  -/\+ +web-000009 ", text, re.MULTILINE)
    assert "replaces web-000004" in text


@pytest.mark.parametrize(
    ("step", "line", "summary"),
    [
        (
            MarkSet(Reason.TOMBSTONE, "the hold time begins", marked=True),
            "  ~   scale set",
            "1 to change",
        ),
        (DeleteSet(Reason.TOMBSTONE, "no VM is left"), "  -   scale set", "1 to destroy"),
    ],
)
def test_deletion_of_a_scale_set(step: MarkSet | DeleteSet, line: str, summary: str) -> None:
    """Marking and deleting a scale set are rows of the plan and are counted."""
    made = example_plans.plan(step, before={"1": 0}, after={"1": 0}, desired=0)
    for text in (plan_text([PlanView(made)], PIPE), plan_markdown([PlanView(made)])):
        assert "scale set" in text
        assert step.why in text
        assert summary in text
        assert "No changes" not in text
    assert line in plan_text([PlanView(made)], PIPE)


@pytest.mark.parametrize("name", ["web", "a" * 36])
def test_lines_fit(name: str) -> None:
    """No line is wider than 80 columns, even with the longest fleet name."""
    step = replace(
        example_plans.create(7, "2"),
        instance=f"{name}-000007",
        size="Standard_E112iads_v5",
        why="word " * 60,
    )
    made = replace(example_plans.plan(step, before={"2": 1}, after={"2": 2}), fleet=name)
    assert longest_line(plan_text([PlanView(made)], PIPE)) <= 80


def test_nothing_is_truncated() -> None:
    """A plan with a thousand creations shows all of them."""
    steps = [example_plans.create(serial, "1") for serial in range(1, 1001)]
    text = plan_text(
        [PlanView(example_plans.plan(*steps, before={"1": 0}, after={"1": 1000}))], PIPE
    )
    assert all(step.instance in text for step in steps)


def test_blocked_changes_are_not_repeated_as_notes() -> None:
    """A note with the text of a blocked change is not printed a second time."""
    why = "the locks could not be read, so no VM is deleted"
    blocked = (Blocked(Prevented.LOCKS_UNREADABLE, why, "web-000001"),)
    notes = (why, "1 VM is being created")
    made = example_plans.plan(before={"1": 2}, after={"1": 2}, blocked=blocked, notes=notes)
    text = plan_text([PlanView(made)], Screen(width=200))
    assert text.count(why) == 1
    assert "Note: 1 VM is being created" in text
