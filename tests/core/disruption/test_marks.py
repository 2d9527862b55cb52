"""The tag of the scale set that names the VMs to replace."""

from __future__ import annotations

import pytest

from controller.core.disruption.marks import (
    Mark,
    format_marks,
    key_of,
    parse_marks,
    request,
    withdraw,
)
from controller.core.model import tags
from controller.core.model.reasons import Reason
from controller.spec.values import Action
from tests.harness.builders import NOW, a_member

ADOPTED = a_member(7, name="db-000003", tags={tags.ADOPTED: "db-000003"})


def test_tag_can_be_read_again() -> None:
    """Marks and requests, of numbered and of adopted VMs, are read as they were written."""
    marks = (
        Mark("41", Reason.ASKED),
        Mark("57", Reason.ASKED, waits=True),
        Mark("db-000003", Reason.ASKED),
        Mark("58", Reason.UNHEALTHY, action=Action.RESTART, drained_at=NOW, acted_at=NOW),
        Mark("59", Reason.DRIFTED, action=Action.UPDATE, sent=2, restoring=True),
        Mark("60", Reason.ASKED, drained_at=NOW, stays_drained=True),
    )
    assert format_marks(marks).startswith("41a 57A db-000003:a 58u/r@")
    assert parse_marks(format_marks(marks)) == marks


@pytest.mark.parametrize(
    "value", [None, "", "a", "41", "41ab", "x", "-3a", "41a,42a", "9" * 9 + "a"]
)
def test_damaged_entries_are_ignored(value: str | None) -> None:
    """A tag that another tool has changed replaces no VM."""
    assert parse_marks(value) == ()


def test_entries_of_newer_versions_stay() -> None:
    """A reason that this version does not know has no effect, and is written again."""
    marks = parse_marks("41z 3A")
    assert [one.reason for one in marks] == [None, Reason.ASKED]
    assert format_marks(marks) == "41z 3A"


def test_adopted_vm_is_named() -> None:
    """The number in the name of an adopted VM may be that of another one, so its name is stored."""
    assert (key_of(a_member(3)), key_of(ADOPTED)) == ("3", "db-000003")


def test_requests_are_added_once() -> None:
    """A VM that is already being replaced is not requested again."""
    marks = request(parse_marks("3a"), [a_member(3), a_member(4), a_member(4)])
    assert format_marks(marks) == "3a 4A"
    assert format_marks(withdraw(marks, [a_member(3)])) == "4A"
