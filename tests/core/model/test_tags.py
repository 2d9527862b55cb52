"""Tags of VMs: those of a new VM, and the parsing of values that users write."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime

import pytest

from controller.core.model import tags
from controller.core.model.observed import Memory
from controller.core.model.snapshots import read_member
from controller.core.model.tags import member_tags, parse_cost, parse_time
from controller.core.plan import plan
from controller.spec.values import Hold, Placement
from providers.base import ScaleSetRef
from tests.harness.builders import (
    NOW,
    REF,
    TEMPLATE,
    a_fleet,
    a_pool,
    an_instance,
    observed,
)


@pytest.mark.parametrize(
    ("text", "cost"),
    [
        (None, 0),
        ("", 0),
        ("7", 7),
        (" -5 ", -5),
        ("--5", 0),
        ("-", 0),
        ("5-", 0),
        ("1e3", 0),
        ("²", 0),
        ("9" * 200, 2**31 - 1),
        ("-" + "9" * 200, 1 - 2**31),
    ],
)
def test_deletion_cost_is_parsed(text: str | None, cost: int) -> None:
    """A deletion cost that is not an integer counts as 0, and a large one is limited."""
    assert parse_cost(text) == cost
    marks = {} if text is None else {tags.DELETION_COST: text}
    assert read_member(REF, an_instance(tags=marks)).deletion_cost == cost


def test_deletion_cost_never_outweighs_spread() -> None:
    """Scale-in deletes from the fullest zone, even if its VMs have the highest cost and others the lowest."""
    rows = [("1", "9" * 99), ("1", "9" * 99), ("2", "-" + "9" * 99)]
    members = [
        read_member(REF, an_instance(n, zone, tags={tags.DELETION_COST: cost}), owned=True)
        for n, (zone, cost) in enumerate(rows, start=1)
    ]
    fleet = a_fleet(2, placement=Placement(zones=("1", "2")))
    assert plan(fleet, observed(members), Memory(), NOW).victims == ("web-000001",)


@pytest.mark.parametrize(
    ("text", "moment"),
    [
        (None, None),
        ("", None),
        ("tomorrow", None),
        ("2026-11-21", None),
        ("2026-11-21T12:00:00", None),
        ("2026-11-21T12:00:00Z", datetime(2026, 11, 21, 12, tzinfo=UTC)),
        ("2026-11-21T13:00:00+01:00", datetime(2026, 11, 21, 12, tzinfo=UTC)),
    ],
)
def test_times_need_time_zone(text: str | None, moment: datetime | None) -> None:
    """A time without a time zone is invalid, because it could mean any hour of a day."""
    assert parse_time(text) == moment


@pytest.mark.parametrize(
    ("placement", "pool", "place", "pool_tag"),
    [
        (Placement(zones=("2",)), "", "2", None),
        (Placement(zones=("2",)), "linux", "2", "linux"),
        (Placement(fault_domains=2, excluded=frozenset({"0"})), "", "1", None),
        (Placement(fault_domains=1), "", None, None),
    ],
)
def test_tags_of_new_vm(
    placement: Placement, pool: str, place: str | None, pool_tag: str | None
) -> None:
    """A new VM has tags for its owner, serial number, template and place. They override tags of the spec."""
    pools = (a_pool(1, name=pool),)
    fleet = a_fleet(pools=pools, placement=placement, tags={"team": "pay", tags.OWNER: "x"})
    (step,) = plan(fleet, observed(placement=placement), Memory(), NOW).creates
    wanted = {
        "team": "pay",
        tags.OWNER: tags.owner_mark(REF),
        tags.FLEET: "web",
        tags.SERIAL: "1",
        tags.TEMPLATE: TEMPLATE.fingerprint,
        tags.PLACE: place,
        tags.POOL: pool_tag,
    }
    found = member_tags(fleet, fleet.pools[0], step)
    assert found == {name: value for name, value in wanted.items() if value is not None}


def test_serial_tag_of_hyphenated_name() -> None:
    """The serial number is the part after the last hyphen, also if the fleet name has a hyphen."""
    fleet = a_fleet(1)
    (step,) = plan(fleet, observed(), Memory(), NOW).creates
    marks = member_tags(fleet, fleet.pools[0], replace(step, instance="web-eu-000007"))
    assert marks[tags.SERIAL] == "7"


@pytest.mark.parametrize(
    ("text", "hold"),
    [
        (None, None),
        ("", Hold("unknown", "the tag is empty")),
        ("owner=ops;reason=a=b", Hold("ops", "a=b")),
        ("reason=disk full; see ticket 7; owner=ops", Hold("ops", "disk full; see ticket 7")),
        (" Owner = ops ; reason = a backup ", Hold("ops", "a backup")),
        ("owner=ops;until=2026-11-21T12:00:00Z", Hold("ops", "", NOW)),
        ("until=tomorrow", Hold("unknown", "its end time 'tomorrow' is invalid")),
        (
            "until=tomorrow;reason=a backup",
            Hold("unknown", "a backup; its end time 'tomorrow' is invalid"),
        ),
        ("ask ana", Hold("unknown", "ask ana")),
    ],
)
def test_hold_is_parsed(text: str | None, hold: Hold | None) -> None:
    """A hold has an owner, a reason and an end time. With an invalid end time it never ends, and its reason says so."""
    assert tags.parse_hold(text) == hold


def test_revision_tag() -> None:
    """A new VM has a tag with the revision of the spec, if there is one."""
    fleet = a_fleet(1, revision="3f2a")
    (step,) = plan(fleet, observed(), Memory(), NOW).creates
    assert member_tags(fleet, fleet.pools[0], step)[tags.REVISION] == "3f2a"


def test_tags_are_read_back() -> None:
    """The tags of a new VM are read back as its owner, pool and template."""
    fleet = a_fleet(pools=(a_pool(1, name="linux"),))
    (step,) = plan(fleet, observed(), Memory(), NOW).creates
    marks = member_tags(fleet, fleet.pools[0], step)
    found = read_member(REF, an_instance(tags=marks))
    assert (found.owned, found.pool, found.fingerprint) == (True, "linux", TEMPLATE.fingerprint)


@pytest.mark.parametrize("ref", [REF, replace(REF, resource_group="WEB-RG", name="Web")])
def test_owner_tag_is_stable(ref: ScaleSetRef) -> None:
    """The owner tag is the same in all versions and does not depend on the case of names."""
    assert tags.owner_mark(ref) == "ek-7b97d6eeac96cc62"


@pytest.mark.parametrize("end", ["9999-12-31", "9999-12-31T23:59:59-08:00"])
def test_hold_until_the_last_date(end: str) -> None:
    """A hold until the year 9999 is valid and never ends."""
    hold = tags.parse_hold(f"owner=ana;until={end};reason=archive")
    assert hold is not None
    assert (hold.until, hold.reason) == (None, "archive")
