"""The tag of the scale set that names the VMs to replace."""

from __future__ import annotations

import pytest

from controller.core.disruption.disruption_records import (
    DisruptionRecord,
    format_records,
    key_of,
    parse_records,
    request,
    withdraw,
)
from controller.core.model import tags
from controller.core.model.reasons import Reason
from controller.spec.values import Action
from tests.harness.builders import NOW, a_member

ADOPTED = a_member(7, name="db-000003", tags={tags.ADOPTED: "db-000003"})


def test_tag_can_be_read_again() -> None:
    """Records and requests, of numbered and of adopted VMs, are read as they were written."""
    records = (
        DisruptionRecord("41", Reason.ASKED),
        DisruptionRecord("57", Reason.ASKED, waits=True),
        DisruptionRecord("db-000003", Reason.ASKED),
        DisruptionRecord(
            "58", Reason.UNHEALTHY, action=Action.RESTART, drained_at=NOW, acted_at=NOW
        ),
        DisruptionRecord("59", Reason.DRIFTED, action=Action.UPDATE, sent=2, restoring=True),
        DisruptionRecord("60", Reason.ASKED, drained_at=NOW, stays_drained=True),
        DisruptionRecord("61", Reason.SCALE_IN, drained_at=NOW, deferred=Action.REPLACE),
        DisruptionRecord("62", Reason.SCALE_IN, drained_at=NOW, postponed=2, deferred=Action.STOP),
        DisruptionRecord("63", Reason.SCALE_IN, deferred=Action.DEALLOCATE, stopped_at=NOW),
        DisruptionRecord("64", Reason.ASKED, restoring=True, stays_drained=True, is_for_zone=True),
    )
    assert format_records(records).startswith("41a 57A db-000003:a 58u/r@")
    assert parse_records(format_records(records)) == records


@pytest.mark.parametrize(
    "value", [None, "", "a", "41", "41ab", "x", "-3a", "41a,42a", "9" * 9 + "a"]
)
def test_damaged_entries_are_ignored(value: str | None) -> None:
    """A tag that another tool has changed replaces no VM."""
    assert parse_records(value) == ()


def test_entries_of_newer_versions_stay() -> None:
    """A reason that this version does not know has no effect, and is written again."""
    records = parse_records("41z 3A")
    assert [one.reason for one in records] == [None, Reason.ASKED]
    assert format_records(records) == "41z 3A"


def test_adopted_vm_is_named() -> None:
    """The number in the name of an adopted VM may be that of another one, so its name is stored."""
    assert (key_of(a_member(3)), key_of(ADOPTED)) == ("3", "db-000003")


def test_requests_are_added_once() -> None:
    """A VM that is already being replaced is not requested again."""
    records = request(parse_records("3a"), [a_member(3), a_member(4), a_member(4)])
    assert format_records(records) == "3a 4A"
    assert format_records(withdraw(records, [a_member(3)])) == "4A"
