"""Scripts that are meant for the first boot do not run again on VMs that have had all extensions."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.context import scale_set_tags
from controller.core.lifecycle.extensions import ExtensionState, extension_progress
from controller.core.model import tag_values, tags
from controller.core.model.observed import Member, Memory
from controller.core.model.set_up import SetUpSerials, format_set_up, is_set_up, parse_set_up
from controller.core.plan import plan
from providers.base import Extension, ProvisioningState
from tests.harness.builders import (
    NOW,
    TEMPLATE,
    a_fleet,
    a_member,
    a_pool,
    a_scale_set,
    an_instance,
    observed,
    with_extensions,
)

POOL = a_pool(2, template=with_extensions(TEMPLATE, "setup", "agent"))
FLEET = a_fleet(pools=(POOL,))
DONE = (
    Extension("setup", ProvisioningState.SUCCEEDED),
    Extension("agent", ProvisioningState.SUCCEEDED),
)
FAILED = (Extension("setup", ProvisioningState.FAILED),)
NEWEST = tag_values.format_start(an_instance(1).created_at)


def member(serial: int = 1, shown: tuple[Extension, ...] = DONE, **over: Any) -> Member:
    """A VM with the current template and these extensions."""
    found = replace(a_member(serial, extensions=shown), fingerprint=POOL.template.fingerprint)
    return replace(found, **over)


def test_removed_extension_is_not_installed_again() -> None:
    """An extension that a person removed from a VM in service is reported, not installed."""
    seen = observed([member(1), member(2, DONE[1:], set_up=True)])
    made = plan(FLEET, seen, Memory(), NOW)
    assert made.installs == ()
    words = "web-000002: extension setup was removed; Evenkeel does not install it a second time"
    assert words in made.notes


def test_removed_extension_of_an_older_vm() -> None:
    """It is also reported for a VM of version 0.1, whose tag has the other digest of the same template."""
    template = replace(POOL.template, exact_fingerprint="v1:of-0.1")
    fleet = a_fleet(pools=(replace(POOL, replicas=1, template=template),))
    older = member(1, DONE[1:], set_up=True, fingerprint="v1:of-0.1")
    notes = plan(fleet, observed([older]), Memory(), NOW).notes
    assert any("extension setup was removed" in note for note in notes)


def test_new_vm_gets_missing_extension() -> None:
    """A VM that never had all extensions gets the missing one, however old it is."""
    made = plan(FLEET, observed([member(1), member(2, DONE[:1])]), Memory(), NOW)
    assert [(step.instance, step.extension) for step in made.installs] == [("web-000002", "agent")]


def test_adopted_vm_gets_no_extension() -> None:
    """A VM that was adopted gets none of the template's extensions."""
    marks = {tags.ADOPTED: "web-000002"}
    adopted = replace(a_member(2, tags=marks, extensions=()), fingerprint=None)
    assert extension_progress(POOL, adopted).state is ExtensionState.COMPLETE
    assert plan(FLEET, observed([member(1), adopted]), Memory(), NOW).installs == ()


@pytest.mark.parametrize(
    ("below", "pending", "text"),
    [(12, (), "12"), (12, (3, 7, 8, 9), "12;3 7-9"), (3000, range(1, 3000, 2), None)],
)
def test_tag_value_is_read_back(below: int, pending: Any, text: str | None) -> None:
    """The tag lists exceptions. Those that do not fit still count as not set up."""
    assert format_set_up(below, pending) == text or text is None
    value = format_set_up(below, pending, NOW)
    assert len(value) <= tags.VALUE_LIMIT
    found = parse_set_up(value)
    assert found is not None
    assert found.newest == NOW
    assert all(one in found.pending or one >= found.below for one in pending)


@pytest.mark.parametrize("value", [None, "", "soon", ";3"])
def test_invalid_tag_is_none(value: str | None) -> None:
    """A tag value in another format counts as missing."""
    assert parse_set_up(value) is None


@pytest.mark.parametrize(
    ("known", "minutes", "shown", "expected"),
    [
        (SetUpSerials(5, frozenset()), 5, DONE, True),
        (SetUpSerials(5, frozenset({4})), 600, DONE, False),
        (SetUpSerials(4, frozenset()), 600, DONE, False),
        (None, 59, DONE, False),
        (None, 61, DONE, True),
        (None, 61, FAILED, False),
    ],
)
def test_which_vms_are_set_up(
    known: SetUpSerials | None, minutes: int, shown: tuple[Extension, ...], *, expected: bool
) -> None:
    """The tag decides. Without it, VMs are set up after an hour, unless an extension has failed."""
    created = NOW - timedelta(minutes=minutes)
    found = an_instance(4, created_at=created, extensions=shown)
    assert is_set_up(found, known, NOW) is expected


def test_tag_waits_for_all_installations() -> None:
    """The tag is written when the last installation has ended, and names VMs whose extension failed."""
    fleet = a_fleet(pools=(replace(POOL, replicas=3),))
    busy = observed([member(1), member(2, DONE[:1]), member(3, FAILED)])
    assert plan(fleet, busy, Memory(), NOW).set_up == ""
    ready = observed([member(1), member(2), member(3, FAILED)])
    made = plan(fleet, ready, Memory(), NOW)
    assert made.set_up == f"4;3 @{NEWEST}"
    written = scale_set_tags.after_pass(
        fleet, ready, made, Memory(), never_created=frozenset(), now=NOW
    )
    assert written is not None
    assert written[tags.SET_UP] == f"4;3 @{NEWEST}"


def test_failed_extension_can_be_retried() -> None:
    """The first pass after an upgrade from 0.1 records failed extensions, so that removing one still retries it."""
    old = a_scale_set(3)
    old = replace(old, tags={name: one for name, one in old.tags.items() if name != tags.SET_UP})
    seen = observed([member(1, set_up=True), member(2, FAILED)], scale_set=old)
    assert plan(FLEET, seen, Memory(), NOW).set_up == f"3;2 @{NEWEST}"
    healthy = observed([member(1, set_up=True), member(2, set_up=True)], scale_set=old)
    assert plan(FLEET, healthy, Memory(), NOW).set_up == ""


def test_tag_exists_before_the_first_vm() -> None:
    """The tag is written together with the first serial numbers, and never for a fleet without extensions."""
    nothing = observed(exists=False, scale_set=None)
    made = plan(FLEET, nothing, Memory(), NOW)
    written = scale_set_tags.with_reservation(FLEET, nothing, made, Memory(), NOW)
    assert written[tags.SET_UP] == "1"
    assert plan(a_fleet(2), nothing, Memory(), NOW).set_up == ""
