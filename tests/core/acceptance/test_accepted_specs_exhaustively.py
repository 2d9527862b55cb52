"""All short histories of spec sources, checked against general rules."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product

import pytest

from controller.core.acceptance.acceptance import (
    AcceptedSpecs,
    SourceContent,
    SourceContents,
    accept,
    key_of,
)
from tests.core.acceptance.source_readings import (
    absent_fleet,
    content,
    failure,
    fleet_named,
    invalid_spec,
    key,
)
from tests.harness.builders import NOW

NAMES = ("a", "b")
ABSENT, SMALL, BIG, BROKEN, TOMB = "absent", "small", "big", "broken", "tomb"
STATES = (ABSENT, SMALL, BIG, BROKEN, TOMB)


def content_of(states: tuple[str, ...], *, untold: bool, root: str = "/specs") -> SourceContent:
    sizes = {SMALL: 2, BIG: 20}
    fleets = [
        absent_fleet(name, 20) if state == TOMB else fleet_named(name, sizes[state])
        for name, state in zip(NAMES, states, strict=True)
        if state in {SMALL, BIG, TOMB}
    ]
    mistakes = [
        invalid_spec(name, key=key(name))
        for name, state in zip(NAMES, states, strict=True)
        if state == BROKEN
    ]
    mistakes += [invalid_spec()] if untold else []
    return content(*fleets, broken=tuple(mistakes), revision=f"content:{states}{untold}", root=root)


def all_contents(root: str = "/specs") -> list[SourceContent]:
    detail_of = [
        content_of(states, untold=untold, root=root)
        for states in product(STATES, repeat=len(NAMES))
        for untold in (False, True)
    ]
    return [*detail_of, failure(root), failure(root, transient=True)]


def histories() -> Iterator[tuple[AcceptedSpecs, AcceptedSpecs, tuple[SourceContent, ...]]]:
    """All histories of two readings, for one source, and for two sources with fewer states."""
    for first, second in product(all_contents(), repeat=2):
        before = accept(AcceptedSpecs(), SourceContents((first,)), NOW)
        yield before, accept(before, SourceContents((second,)), NOW), (second,)
    few = [
        content_of(states, untold=False, root=root)
        for root in ("/specs", "/other")
        for states in product((ABSENT, BIG, BROKEN), repeat=2)
    ]
    both = list(product([*few[:9], failure()], [*few[9:], failure("/other")]))
    for first_two, second_two in product(both, repeat=2):
        before = accept(AcceptedSpecs(), SourceContents(first_two), NOW)
        yield before, accept(before, SourceContents(second_two), NOW), second_two


@pytest.mark.slow
def test_every_history_is_safe() -> None:
    """Active fleets have their newest spec, frozen ones their last valid one, and no fleet with a spec is lost."""
    count = 0
    for before, after, contents in histories():
        active = {one.key: one for one in after.specs if one.freeze is None}
        fresh = {(key_of(fleet), fleet.spec_digest) for one in contents for fleet in one.fleets}
        unchanged = {one.root for one in contents if one.error and one.error.transient}
        for one in active.values():
            assert one.fleet is not None
            assert one.root in unchanged or (one.key, one.fleet.spec_digest) in fresh
        for one in after.specs:
            was = before.accepted_spec(one.key)
            if one.freeze is not None:
                assert one.fleet == (was.fleet if was else None)
                assert one.freeze.detail
        lost = {one.key for one in before.specs} - {one.key for one in after.specs}
        for missing in lost:
            was = before.accepted_spec(missing)
            assert was is not None
            assert was.fleet is None
        count += 1
    assert count == 52**2 + 100**2


@pytest.mark.slow
def test_same_reading_changes_nothing() -> None:
    """Accepting the same reading again changes nothing."""
    for before, after, contents in histories():
        again = accept(after, SourceContents(contents), NOW)
        assert again == after, (before, contents)


@pytest.mark.slow
def test_sources_are_independent() -> None:
    """The state of one source does not affect the fleets of another."""
    other = content(fleet_named("x", 5), root="/other")
    alone = accept(AcceptedSpecs(), SourceContents((other,)), NOW).accepted_spec(key("x"))
    for first, second in product(all_contents(), repeat=2):
        before = accept(AcceptedSpecs(), SourceContents((first, other)), NOW)
        after = accept(before, SourceContents((second, other)), NOW)
        assert after.accepted_spec(key("x")) == alone
