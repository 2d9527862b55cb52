"""Since when a spec has been in force without interruption, from which the hold time of a deletion counts."""

from __future__ import annotations

import pytest

from tests.core.acceptance.source_readings import (
    SpecHistory,
    absent_fleet,
    content,
    failure,
    fleet_named,
    invalid_spec,
    key,
)

INTERRUPTIONS = {
    "gone": content(fleet_named("b")),
    "broken": content(fleet_named("b"), broken=(invalid_spec("a", key=key("a")),)),
    "unreadable": failure(),
    "back": content(fleet_named("a"), fleet_named("b"), revision="git:0", descends=False),
    "another": content(fleet_named("a"), fleet_named("b"), revision="git:1"),
}


@pytest.mark.parametrize("way", INTERRUPTIONS)
def test_interruption_restarts_the_time(way: str) -> None:
    """The time restarts if a spec was missing, invalid, unreadable, reset or different."""
    history = SpecHistory()
    history.read(content(absent_fleet("a"), fleet_named("b"), revision="git:1"))
    assert history.spec("a").in_force_since is None
    history.read(INTERRUPTIONS[way])
    assert history.spec("a").in_force_since == history.now
    history.read(INTERRUPTIONS[way])
    history.read(content(absent_fleet("a"), fleet_named("b"), revision="git:1"))
    came = history.now
    history.read(content(absent_fleet("a"), fleet_named("b"), revision="git:2", descends=True))
    assert (history.reason("a"), history.spec("a").in_force_since) == (None, came)


def test_edited_deletion_keeps_its_time() -> None:
    """An edit of a spec that still asks for the deletion is no interruption; one that keeps the VMs is."""
    history = SpecHistory()
    history.read(content(fleet_named("b")))
    history.read(content(absent_fleet("a"), fleet_named("b")))
    since = history.now
    history.read(content(absent_fleet("a", replicas=7), fleet_named("b")))
    assert history.spec("a").in_force_since == since
    for kept in (absent_fleet("a", deletes=False), fleet_named("a", suspended=True)):
        history.read(content(kept, fleet_named("b")))
        assert history.spec("a").in_force_since == history.now
    history.read(content(absent_fleet("a"), fleet_named("b")))
    assert history.spec("a").in_force_since == history.now


def test_time_of_a_new_spec() -> None:
    """A new spec is in force since it was read. For a spec of the first reading the time is unknown."""
    history = SpecHistory()
    history.read(content(fleet_named("b")))
    history.read(content(absent_fleet("a"), fleet_named("b")))
    since = [history.spec(name).in_force_since for name in ("a", "b")]
    assert since == [history.now, None]


def test_future_time_is_replaced() -> None:
    """After the clock was set back, a time in the future is replaced by the present one."""
    history = SpecHistory()
    history.read(content(fleet_named("b")))
    history.read(content(absent_fleet("a"), fleet_named("b")))
    history.read(content(absent_fleet("a"), fleet_named("b")), seconds=-86_400)
    assert history.spec("a").in_force_since == history.now


def test_unreadable_at_the_start() -> None:
    """A process without a saved state that first cannot read its source counts the time from when it can."""
    history = SpecHistory()
    history.read(failure())
    history.read(content(absent_fleet("a")))
    assert history.spec("a").in_force_since == history.now
