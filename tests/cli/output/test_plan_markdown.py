"""A plan as Markdown for a pull request."""

from __future__ import annotations

import re
from dataclasses import replace

import pytest

from controller.cli.output.plan_markdown import COMMENT_BYTES, ROWS_WHEN_SHORT, plan_markdown
from controller.core.model.steps import Approval
from controller.formats.views.plan_rows import PlanView
from tests.cli.golden_transcripts import check_transcript
from tests.cli.output import example_plans
from tests.core.cleanup.orphan_observations import (
    a_disk,
    an_orphan,
    cleaning_fleet,
    observed_with,
    planned,
)


def test_markdown_output() -> None:
    """The output equals the golden file."""
    views_shown = [example_plans.scale_out_view(), example_plans.scale_in_view()]
    check_transcript("plan-markdown", plan_markdown(views_shown))


def test_orphaned_resources_in_markdown() -> None:
    """Orphaned resources are rows of the table, and a plan with only these is not empty."""
    text = plan_markdown(
        [PlanView(planned(observed_with(an_orphan("web-000001-nic"), a_disk()), cleaning_fleet()))]
    )
    assert "| `~` | web-000001-nic |" in text
    assert "| `-` | web-000002\\_OsDisk\\_1" in text
    assert "No changes." not in text


def test_unchanged_fleet_is_collapsed() -> None:
    """The section of a fleet without changes is closed."""
    steady = example_plans.plan(before={"1": 2}, after={"1": 2})
    assert "<details><summary><b>web</b>" in plan_markdown([PlanView(steady)])


def test_texts_are_escaped() -> None:
    """A text from Azure cannot end a table cell, add HTML or mention users."""
    step = replace(example_plans.create(7, "2"), why="a|b <script> @everyone")
    text = plan_markdown([PlanView(example_plans.plan(step, before={"2": 1}, after={"2": 2}))])
    assert "a\\|b \\<script\\> @\N{ZERO WIDTH SPACE}everyone" in text


def test_markdown_asks_for_approval() -> None:
    """A plan that waits for approval has the command to approve it."""
    waiting = replace(
        example_plans.scale_in_view().plan,
        approval=Approval("0123abcd", "12 of 30 go", given=False),
    )
    assert "`evenkeel reconcile --approve 0123abcd`" in plan_markdown([PlanView(waiting)])


def test_hidden_first_line() -> None:
    """The first line is an HTML comment with the paths, which no path can end."""
    text = plan_markdown([], paths="specs/ a-->b")
    assert text.splitlines()[0] == "<!-- evenkeel-plan: specs/ a--_b -->"


def many(count: int) -> PlanView:
    """Return a plan that creates this number of VMs."""
    steps = [example_plans.create(number, "2") for number in range(count)]
    return PlanView(
        example_plans.plan(*steps, before={"1": 1, "2": 1}, after={"1": 1, "2": 1 + count})
    )


def test_long_table_is_shortened() -> None:
    """A table with a thousand rows is shortened to the limit of GitHub, with a remark."""
    text = plan_markdown([many(1000)])
    assert len(text.encode()) <= COMMENT_BYTES
    assert text.count("| `+` |") == ROWS_WHEN_SHORT
    assert f"and {1000 - ROWS_WHEN_SHORT} more" in text
    assert "For the whole plan run `evenkeel reconcile --dry-run`" in text
    assert "Plan: 1000 to add" in text


@pytest.mark.slow
def test_many_fleets_are_shortened() -> None:
    """If there are many fleets, some are shortened to one line, and none is omitted."""
    text = plan_markdown([many(60)] * 50)
    assert len(text.encode()) <= COMMENT_BYTES
    assert text.count("<b>web</b>") == 50
    assert 5 < text.count("<details") < 50
    assert text.count("<details") == text.count("</details>")


@pytest.mark.slow
def test_too_many_fleets_are_counted() -> None:
    """Fleets that do not fit as one line are counted."""
    text = plan_markdown([many(1)] * 3_000)
    assert len(text.encode()) <= COMMENT_BYTES
    (left,) = re.findall(r"- and (\d+) more fleets", text)
    assert int(left) + text.count("<b>web</b>") == 3_000


def test_short_plan_is_complete() -> None:
    """A plan that fits is not shortened."""
    assert "shortened" not in plan_markdown([many(100)])
