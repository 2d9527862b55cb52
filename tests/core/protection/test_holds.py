"""Holds in tags and in the spec, which protect VMs from deletion."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

import pytest

from controller.core import guard
from controller.core.model.observed import Memory, Serials
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.snapshots import read_member, read_snapshot
from controller.core.model.tags import HOLD, OWNER, owner_mark, parse_hold
from controller.core.plan import plan
from controller.core.scaling import deletion_check
from controller.spec.values import Hold, ScaleIn
from providers.base import ScaleSetSnapshot
from tests.harness.builders import (
    NOW,
    REF,
    a_fleet,
    a_member,
    a_scale_set,
    an_instance,
    members_in,
    observed,
)

OWNED = {OWNER: owner_mark(REF)}

HOUR = timedelta(hours=1)
OPS = Hold("ops", "a backup runs")
OVER = Hold("ops", "a backup ran", NOW - HOUR)


@pytest.mark.parametrize(
    ("text", "hold"),
    [
        (None, None),
        ("", Hold("unknown", "the tag is empty")),
        ("owner=ops", Hold("ops", "")),
        ("owner=ops;reason=a backup runs", OPS),
        ("OWNER = ops ; Reason=a backup runs", OPS),
        ("owner=ops;until=2026-11-21T11:00:00Z;reason=a backup ran", OVER),
        ("owner=ops;until=soon", Hold("ops", "its end time 'soon' is invalid")),
        ("owner=ops;until=2026-11-21T12:00:00", Hold("ops", "", NOW)),
        ("owner=ops;until=2026-11-20", Hold("ops", "", NOW - 12 * HOUR)),
    ],
)
def test_hold_tag_is_parsed(text: str | None, hold: Hold | None) -> None:
    """A hold tag with an invalid part is still a hold, without an end."""
    assert parse_hold(text) == hold


@pytest.mark.parametrize(
    ("tag", "spec", "kept"),
    [
        (None, None, None),
        (OPS, None, "held by ops: a backup runs"),
        (None, Hold("dba", ""), "held by dba"),
        (OVER, None, None),
        (None, OVER, None),
        (Hold("ops", "", NOW), None, None),
        (Hold("ops", "", NOW + HOUR), None, "held by ops"),
        (OVER, OPS, "held by ops: a backup runs"),
        (OPS, OVER, "held by ops: a backup runs"),
        (Hold("ops", "", NOW + HOUR), Hold("dba", "", NOW + 2 * HOUR), "held by dba"),
        (Hold("ops", ""), Hold("dba", "", NOW + 2 * HOUR), "held by ops"),
    ],
)
def test_held_vm_is_kept(tag: Hold | None, spec: Hold | None, kept: str | None) -> None:
    """A VM is kept as long as one of its holds is active."""
    fleet = a_fleet(0, holds={"web-000001": spec} if spec else {})
    made = plan(fleet, observed([replace(a_member(), hold=tag)]), Memory(), NOW)
    assert [one.detail for one in made.blocked] == ([kept] if kept else [])
    assert made.victims == (() if kept else ("web-000001",))


@pytest.mark.parametrize("written", ["web-000001", "WEB-000001", "Web-000001"])
@pytest.mark.parametrize("named", ["web-000001", "WEB-000001"])
def test_hold_ignores_case(written: str, named: str) -> None:
    """A hold in the spec matches the VM name in upper or lower case."""
    fleet = a_fleet(0, holds={written: OPS})
    made = plan(fleet, observed([a_member(name=named)]), Memory(), NOW)
    assert made.victims == ()


@pytest.mark.parametrize(
    ("name", "is_deleted"), [(HOLD, False), ("Evenkeel-Hold", False), ("x", True)]
)
def test_hold_on_the_scale_set(name: str, *, is_deleted: bool) -> None:
    """A hold on the scale set keeps all its VMs, whatever the letter case of the tag."""
    marked = a_scale_set(4)
    marked = replace(marked, tags={**marked.tags, name: "owner=ana;reason=audit"})
    members = [one.instance for one in members_in({"1": 1, "2": 1, "3": 1}, tags=OWNED)]
    snapshot = ScaleSetSnapshot(NOW, marked, tuple(members), ())
    made = plan(a_fleet(2), read_snapshot(REF, snapshot), Memory(), NOW)
    assert bool(made.victims) is is_deleted
    assert any("held by ana: audit" in one.detail for one in made.blocked) is not is_deleted


@pytest.mark.parametrize(
    ("named", "hold", "words"),
    [
        ("web-00001", OPS, "spec.protection names web-00001, but the scale set has no such VM"),
        ("web-000001", OVER, "the protection of web-000001 by ops ended at 2026-11-21 11:00 UTC"),
    ],
)
def test_protection_without_effect_is_reported(named: str, hold: Hold, words: str) -> None:
    """A protection that has ended, or whose name no VM has, is reported."""
    made = plan(a_fleet(1, holds={named: hold}), observed([a_member()]), Memory(), NOW)
    assert any(note.startswith(words) for note in made.notes)


@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("web-000001", "it is deleted when replicas is lowered"),
        ("web-3", "the scale set has no such VM"),
        ("web-000002", ""),
    ],
)
def test_removal_without_effect_is_reported(name: str, words: str) -> None:
    """A name under ``scaleIn.remove`` is reported, unless it is that of a VM that has been deleted."""
    fleet = a_fleet(1, scale_in=ScaleIn(remove=(name,)))
    notes = plan(fleet, observed([a_member()], serials=Serials(3, 3)), Memory(), NOW).notes
    assert any(words in note for note in notes if name in note) is bool(words)


def test_end_of_hold_is_reported() -> None:
    """The plan shows when a hold ends, and the next pass takes place by then."""
    hold = Hold("ops", "", NOW + timedelta(seconds=100))
    made = plan(a_fleet(0), observed([replace(a_member(), hold=hold)]), Memory(), NOW)
    assert made.blocked == (Blocked(Prevented.HELD, "held by ops", "web-000001", hold.until),)
    assert made.next_pass_seconds == 100


def test_guard_checks_both_holds() -> None:
    """The guard refuses a deletion if the hold in the tag has ended but that in the spec has not."""
    members = [replace(a_member(), hold=OVER)]
    made = plan(a_fleet(0), observed(members), Memory(), NOW)
    held = a_fleet(0, holds={"WEB-000001": OPS})
    words = ("web-000001 would be deleted but is held by ops",)
    assert guard.check(held, observed(members), made, NOW) == words


def test_new_hold_keeps_victim() -> None:
    """A hold that was set after the plan is found before the deletion."""
    fleet, seen = a_fleet(2), observed(members_in({"1": 1, "2": 1, "3": 1}))
    made = plan(fleet, seen, Memory(), NOW)
    (name,) = made.victims
    tagged = an_instance(1, name=name, tags={HOLD: "owner=ops;reason=a backup runs"})
    fresh = observed([read_member(REF, tagged, owned=True)])
    verdict = deletion_check.confirm_victims(fleet, made, fresh, (name,), NOW)
    assert (verdict.confirmed, verdict.kept) == ((), {name: "held by ops: a backup runs"})
