"""Whether a controller may change a fleet for which another one has left a record."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime, timedelta
from itertools import product

import pytest

from controller.core.model import manager, tags
from controller.core.model.manager import VALID_FOR, ManagerRecord
from controller.core.model.observed import Memory, Observed
from controller.core.model.reasons import Prevented
from controller.core.plan import plan
from controller.core.protection import approval_tokens, takeover
from controller.spec.values import Controller, Fleet
from tests.harness.builders import NOW, a_fleet, members_in, observed

HOUR = timedelta(hours=1)
OWN = Controller("own", "web-admin-1", is_lasting=True)
OTHER = ManagerRecord("other", "web-admin-2", "f" * 12, "git:1", NOW - HOUR, NOW + HOUR)


def recorded(record: ManagerRecord | None, members: int = 6) -> Observed:
    """A fleet whose scale set has this record."""
    seen = observed(members_in({"1": members}))
    assert seen.scale_set is not None
    found = {tags.MANAGER: manager.format_record(record)} if record else {}
    scale_set = replace(seen.scale_set, tags={**seen.scale_set.tags, **found})
    return replace(seen, scale_set=scale_set)


def managed(replicas: int = 3, controller: Controller | None = OWN, **over: object) -> Fleet:
    return a_fleet(replicas, controller=controller, **over)


def test_every_combination() -> None:
    """A controller waits only for a valid record of another one whose spec differs and is not certainly older."""
    edits: tuple[datetime | None, ...] = (None, NOW - 2 * HOUR, NOW - HOUR / 2)
    cases = product(
        (False, True), (False, True), (False, True), edits, (False, True), (False, True)
    )
    for is_valid, same_spec, same_controller, edited_at, descends, is_approved in cases:
        fleet = managed()
        record = replace(
            OTHER,
            controller=OWN.id if same_controller else "other",
            spec=manager.spec_of(fleet) if same_spec else OTHER.spec,
            until=NOW + HOUR if is_valid else NOW,
        )
        older = frozenset({"git:1"}) if descends else frozenset[str]()
        own = replace(OWN, edited_at=edited_at, older_revisions=older)
        token = approval_tokens.takeover_token(
            fleet, f"{record.controller} {record.since.isoformat()}"
        )
        fleet = replace(fleet, controller=own, approval=token if is_approved else None)
        is_newer = descends or edited_at == NOW - HOUR / 2
        waits = is_valid and not (same_spec or same_controller or is_newer or is_approved)
        assert takeover.may_change(fleet, record, NOW) is not waits


@pytest.mark.parametrize(
    ("age", "is_shared", "may"),
    [
        (timedelta(minutes=1), True, False),
        (timedelta(minutes=6), True, True),
        (timedelta(0), False, True),
    ],
)
def test_old_copy_of_specs_waits(age: timedelta, is_shared: bool, may: bool) -> None:
    """After a handover of leases, a process whose spec differs waits until all copies of the specs are up to date."""
    record = replace(OTHER, controller=OWN.id, since=NOW - age)
    fleet = managed(controller=replace(OWN, is_shared=is_shared))
    assert takeover.may_change(fleet, record, NOW) is may
    blocked = takeover.block(fleet, recorded(record), NOW)
    assert (blocked is None) is may


def test_plan_names_the_other_controller() -> None:
    """The plan has no steps, and says which controller manages the fleet and how to take it over."""
    fleet = managed()
    made = plan(fleet, recorded(OTHER), Memory(), NOW)
    (blocked,) = made.blocked
    assert (made.steps, made.is_managed_elsewhere) == ((), True)
    assert blocked.reason is Prevented.OTHER_CONTROLLER
    assert (
        "the controller on web-admin-2 manages this fleet with another spec from git:1"
        in blocked.detail
    )
    token = blocked.detail.rpartition("evenkeel/approve: ")[2].strip("`")
    assert approval_tokens.is_token_of(fleet, token)
    approved = plan(replace(fleet, approval=token), recorded(OTHER), Memory(), NOW)
    assert len(approved.victims) == 3


def test_takeover_is_approved_once() -> None:
    """The token does not fit when the other controller has taken the fleet back."""
    later = replace(OTHER, since=NOW)
    fleet = managed(
        approval=approval_tokens.takeover_token(managed(), f"other {OTHER.since.isoformat()}")
    )
    assert takeover.may_change(fleet, OTHER, NOW)
    assert not takeover.may_change(fleet, later, NOW)


def test_takeover_approves_no_deletion() -> None:
    """A large deletion after an approved takeover needs its own approval."""
    token = approval_tokens.takeover_token(managed(1), f"other {OTHER.since.isoformat()}")
    made = plan(managed(1, approval=token), recorded(OTHER, 20), Memory(), NOW)
    assert made.approval is not None
    assert not made.approval.given


def test_record_is_renewed_rarely() -> None:
    """A record is written again if the spec changes, or half a day later, and then keeps its start."""
    fleet = managed(revision="git:2")
    first = manager.new_record(fleet, {}, NOW)
    record = manager.parse(first[tags.MANAGER])
    assert record == ManagerRecord("own", "web-admin-1", "0" * 12, "git:2", NOW, NOW + VALID_FOR)
    assert manager.new_record(fleet, first, NOW + VALID_FOR / 3) == {}
    renewed = manager.parse(manager.new_record(fleet, first, NOW + VALID_FOR / 2)[tags.MANAGER])
    assert renewed == replace(record, until=NOW + VALID_FOR * 1.5)
    edited = manager.new_record(replace(fleet, spec_digest="1" * 64), first, NOW + HOUR)
    changed = manager.parse(edited[tags.MANAGER])
    assert changed is not None
    assert (changed.spec, changed.since) == ("1" * 12, NOW + HOUR)


def test_equal_specs_keep_the_first_record() -> None:
    """Two controllers with the same spec do not replace each other's records; a command leaves none."""
    fleet = managed()
    same = {tags.MANAGER: manager.format_record(replace(OTHER, spec=manager.spec_of(fleet)))}
    assert manager.new_record(fleet, same, NOW) == {}
    assert tags.MANAGER in manager.new_record(fleet, same, NOW + 2 * HOUR)
    command = managed(controller=replace(OWN, is_lasting=False))
    assert manager.new_record(command, {}, NOW) == {}


@pytest.mark.parametrize("value", [None, "", "x", "a;b;c;d;e;f", ";;;;;"])
def test_unreadable_record_blocks_nothing(value: str | None) -> None:
    """A damaged tag is no record, so that it cannot stop a fleet for ever."""
    assert manager.parse(value) is None


def test_record_fits_into_a_tag() -> None:
    """Long host names are cut, and semicolons replaced, so that the record can be read."""
    earlier = ("abcdef",) * manager.MAX_EARLIER
    long = replace(OTHER, host="h;" * 100, revision=f"git:{'a' * 64}", earlier=earlier)
    value = manager.format_record(long)
    assert len(value) <= tags.VALUE_LIMIT
    assert manager.parse(value) is not None


def test_record_keeps_its_six_fields() -> None:
    """A daemon of an earlier version, which reads only records with six fields, also respects one that lists earlier specs."""
    record = replace(OTHER, earlier=("abcdef", "012345"))
    value = manager.format_record(record)
    controller, _host, spec, revision, _since, _until = value.split(";")
    assert (controller, spec, revision) == (record.controller, record.spec, record.revision)
    assert manager.parse(value) == record


def test_record_names_the_last_specs() -> None:
    """The record lists the ten specs before the present one, without repetitions."""
    found: dict[str, str] = {}
    for digit in "0123456789abcb":
        found = manager.new_record(managed(spec_digest=digit * 64), found, NOW)
    record = manager.parse(found[tags.MANAGER])
    assert record is not None
    assert record.earlier == tuple(digit * 6 for digit in "ca98765432")


SHARED = replace(OWN, is_shared=True, read_at=NOW)


@pytest.mark.parametrize(
    ("own", "until", "may"),
    [
        pytest.param(SHARED, NOW + HOUR, False, id="new process"),
        pytest.param(SHARED, NOW, False, id="record has ended"),
        pytest.param(OWN, NOW + HOUR, False, id="restored host"),
        pytest.param(replace(OWN, id="third"), NOW, False, id="other controller"),
        pytest.param(replace(SHARED, edited_at=NOW), NOW + HOUR, True, id="saw the edit"),
        pytest.param(replace(SHARED, previous_spec="f" * 64), NOW + HOUR, True, id="had the spec"),
        pytest.param(replace(SHARED, previous_spec="e" * 64), NOW + HOUR, False, id="had another"),
        pytest.param(
            replace(SHARED, older_revisions=frozenset({"git:1"})),
            NOW + HOUR,
            True,
            id="later commit",
        ),
        pytest.param(replace(OWN, is_lasting=False), NOW + HOUR, False, id="command"),
        pytest.param(replace(OWN, is_lasting=False), NOW, True, id="command after the daemons"),
    ],
)
def test_return_to_an_earlier_spec(own: Controller, until: datetime, may: bool) -> None:
    """A spec that was replaced is used again only if it is known to be newer, or with the token from the plan."""
    record = replace(OTHER, controller=OWN.id, until=until, earlier=("0" * 6,))
    fleet = managed(controller=own)
    blocked = takeover.block(fleet, recorded(record), NOW)
    assert (blocked is None) is may
    if blocked is not None:
        assert blocked.until is None
        token = blocked.detail.rpartition("evenkeel/approve: ")[2].strip("`")
        assert takeover.may_change(replace(fleet, approval=token), record, NOW)


@pytest.mark.parametrize("is_converging", [False, True])
def test_commands_continue_the_history(is_converging: bool) -> None:
    """After a command has applied another spec, nobody claims the fleet, and a daemon with the spec before it waits."""
    daemon = managed()
    found = manager.without_record(daemon, manager.new_record(daemon, {}, NOW))
    assert found is not None
    own = replace(OWN, id="laptop", is_lasting=False, is_converging=is_converging)
    command = managed(controller=own, spec_digest="e" * 64)
    found = manager.with_record(command, found, NOW + HOUR)
    record = manager.parse((manager.without_record(command, found) or found)[tags.MANAGER])
    assert record is not None
    assert not record.is_valid(NOW + HOUR)
    assert not takeover.may_change(daemon, record, NOW + HOUR)
