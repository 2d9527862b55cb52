"""Which specs are accepted and which fleets are frozen after a few readings of the sources."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

import pytest

from controller.core.acceptance.acceptance import FreezeReason, key_of
from providers.base import ScaleSetRef
from tests.core.acceptance.source_readings import (
    OTHER,
    SpecHistory,
    absent_fleet,
    content,
    failure,
    fleet_named,
    invalid_spec,
    key,
)
from tests.harness.builders import SUBSCRIPTION


def test_first_reading_is_accepted() -> None:
    """Valid specs of the first reading are accepted from any revision."""
    history = SpecHistory()
    history.read(content(fleet_named("a"), fleet_named("b"), revision="git:1", descends=False))
    assert history.active == ["a", "b"]
    assert {one.renamed_from for one in history.accepted.specs} == {""}


def test_unreadable_source_freezes_its_fleets() -> None:
    """An unreadable source freezes its fleets on their last valid specs, and no others."""
    history = SpecHistory()
    history.read(content(fleet_named("a")), content(fleet_named("b"), root=OTHER))
    history.read(failure(), content(fleet_named("b", 7), root=OTHER))
    assert history.reason("a") is FreezeReason.SOURCE_UNREADABLE
    assert (history.replicas("a"), history.replicas("b"), history.active) == (6, 7, ["b"])
    history.read(content(fleet_named("a", 8)), content(fleet_named("b", 7), root=OTHER))
    assert (history.replicas("a"), history.active) == (8, ["a", "b"])


def test_incomplete_source_freezes_after_a_minute() -> None:
    """While a source is being written to, its specs stay in force for a minute; then its fleets are frozen."""
    history = SpecHistory()
    history.read(content(fleet_named("a")))
    history.read(failure(transient=True), seconds=1)
    assert history.active == ["a"]
    history.read(failure(transient=True), seconds=59)
    assert history.active == ["a"]
    history.read(failure(transient=True), seconds=1)
    assert history.reason("a") is FreezeReason.SOURCE_UNREADABLE


def test_incomplete_source_unfreezes_nothing() -> None:
    """A source that was unreadable and is now being written to stays frozen."""
    history = SpecHistory()
    history.read(content(fleet_named("a")))
    history.read(failure())
    history.read(failure(transient=True), seconds=1)
    assert history.reason("a") is FreezeReason.SOURCE_UNREADABLE


def test_invalid_spec_keeps_last_valid_one() -> None:
    """An invalid spec freezes its fleet on the last valid one; other fleets are not affected."""
    history = SpecHistory()
    history.read(content(fleet_named("a"), fleet_named("b")))
    history.read(content(fleet_named("b", 7), broken=(invalid_spec("a", key=key("a")),)))
    assert history.reason("a") is FreezeReason.SPEC_BROKEN
    assert (history.replicas("a"), history.active) == (6, ["b"])
    assert "unknown field `replica`" in str(history.spec("a").freeze)


def test_first_spec_is_invalid() -> None:
    """A spec that was never valid gives a frozen fleet without a spec."""
    history = SpecHistory()
    history.read(content(fleet_named("b"), broken=(invalid_spec("a", key=key("a")),)))
    one = history.spec("a")
    assert (history.reason("a"), one.fleet, one.revision) == (FreezeReason.SPEC_BROKEN, None, "")


def test_first_spec_is_fixed() -> None:
    """A fleet without a valid spec so far is reconciled as soon as it has one."""
    history = SpecHistory()
    history.read(content(broken=(invalid_spec("a", key=key("a")),)))
    history.read(content(fleet_named("a")))
    assert history.active == ["a"]


@pytest.mark.parametrize("others", [("b",), ("0", "b")])
def test_invalid_spec_is_matched_by_name(others: tuple[str, ...]) -> None:
    """An invalid spec with a changed scale set is matched by the name of the fleet."""
    history = SpecHistory()
    history.read(content(fleet_named("a"), *(fleet_named(name) for name in others)))
    history.read(
        content(
            *(fleet_named(name) for name in others), broken=(invalid_spec("a", key=key("typo")),)
        )
    )
    assert history.reason("a") is FreezeReason.SPEC_BROKEN
    assert history.accepted.accepted_spec(key("typo")) is None
    assert history.active == list(others)


def test_invalid_spec_is_matched_by_scale_set() -> None:
    """The scale set of an invalid spec counts more than its name."""
    history = SpecHistory()
    history.read(content(fleet_named("a"), fleet_named("b")))
    history.read(content(broken=(invalid_spec("b", key=key("a")),)))
    assert history.reason("a") is FreezeReason.SPEC_BROKEN
    assert history.reason("b") is FreezeReason.SPEC_VANISHED


def test_invalid_spec_without_a_name() -> None:
    """An invalid spec without a name keeps the known name, or gets that of its scale set."""
    history = SpecHistory()
    history.read(content(fleet_named("web", scale_set="a")))
    history.read(content(broken=(invalid_spec(key=key("a")), invalid_spec(key=key("new")))))
    assert (history.spec("a").name, history.spec("new").name) == ("web", "new")


def test_removed_spec_freezes_the_fleet() -> None:
    """A removed spec freezes its fleet, says how to continue, and never deletes anything."""
    history = SpecHistory()
    history.read(content(fleet_named("a"), fleet_named("b")))
    for _times in range(3):
        history.read(content(fleet_named("b")))
    assert (history.reason("a"), history.replicas("a")) == (FreezeReason.SPEC_VANISHED, 6)
    assert history.detail("a").startswith(
        "its spec has been removed from /specs. Its VMs keep running but are no longer managed"
    )
    way_out = "restore it with `state: Absent` and remove it afterwards"
    assert history.detail("a").endswith(f"to keep the VMs without managing them, {way_out}")
    history.read(content(fleet_named("a", 9), fleet_named("b")))
    assert history.replicas("a") == 9


def test_removed_absent_retain_spec_is_forgotten() -> None:
    """After ``state: Absent`` with Retain the spec can be removed, and the fleet is forgotten."""
    history = SpecHistory()
    history.read(content(absent_fleet("a", deletes=False), fleet_named("b")))
    history.read(content(fleet_named("b")))
    assert history.accepted.accepted_spec(key("a")) is None


def test_removed_absent_delete_spec_is_reported() -> None:
    """A spec that deletes its fleet and is removed too early is reported for a day."""
    history = SpecHistory()
    history.read(content(absent_fleet("a"), fleet_named("b")))
    history.read(content(fleet_named("b")))
    assert history.reason("a") is FreezeReason.SPEC_VANISHED
    assert history.detail("a") == (
        "its spec with `state: Absent` has been removed from /specs, so nothing more is deleted. If it still has "
        "VMs, restore the spec until they are deleted. 24 hours after the removal the fleet is forgotten"
    )
    history.read(content(fleet_named("b")), seconds=timedelta(hours=23).total_seconds())
    assert history.reason("a") is FreezeReason.SPEC_VANISHED
    history.read(content(fleet_named("b")), seconds=timedelta(hours=1).total_seconds())
    assert history.accepted.accepted_spec(key("a")) is None


def test_spec_of_a_deleted_fleet_is_forgotten() -> None:
    """The spec of a fleet can be removed as soon as its VMs and its scale set are deleted."""
    history = SpecHistory()
    history.read(content(absent_fleet("a"), fleet_named("b")))
    history.read(content(fleet_named("b")), empty=["a"])
    assert history.accepted.accepted_spec(key("a")) is None
    history.read(content(), empty=["b"])
    assert history.reason("b") is FreezeReason.SPEC_VANISHED


def test_unidentified_invalid_file_freezes_missing_specs() -> None:
    """An invalid file without name and scale set may be any missing spec, so none counts as removed."""
    history = SpecHistory()
    history.read(content(fleet_named("a"), fleet_named("b"), absent_fleet("c", deletes=False)))
    history.read(content(fleet_named("b", 7), broken=(invalid_spec(),)))
    reasons = (history.reason("a"), history.reason("c"))
    assert reasons == (FreezeReason.SOURCE_INCOMPLETE, FreezeReason.SOURCE_INCOMPLETE)
    assert (history.replicas("b"), history.active) == (7, ["b"])


def test_non_descendant_needs_approval() -> None:
    """A revision that is not a descendant of the accepted one freezes all fleets until it is approved."""
    history = SpecHistory()
    history.read(content(fleet_named("a"), revision="git:2"))
    back = content(fleet_named("a", 3), fleet_named("b"), revision="git:1", descends=False)
    history.read(back)
    assert history.reason("a") is FreezeReason.REVISION_NOT_DESCENDANT
    assert (history.replicas("a"), history.spec("b").fleet) == (6, None)
    new = history.spec("b")
    assert (history.reason("b"), new.revision) == (FreezeReason.REVISION_NOT_DESCENDANT, "")
    source = history.accepted.sources[0]
    assert (source.revision, source.unapproved_revision) == ("git:2", "git:1")
    history.read(back, approvals=[history.token("a")])
    assert (history.active, history.replicas("a")) == (["a", "b"], 3)
    history.read(content(fleet_named("a", 3), fleet_named("b"), revision="git:1", descends=True))
    assert history.active == ["a", "b"]


def test_non_descendant_is_explained() -> None:
    """The message has both commits, shortened, and the command that continues from the accepted one."""
    older, newer = "git:" + "0123456789abcdef" * 2, "git:" + "fedcba9876543210" * 2
    history = SpecHistory()
    history.read(content(fleet_named("a"), revision=newer))
    back = content(fleet_named("a", 3), revision=older, descends=False)
    history.read(back)
    assert "git merge" not in history.detail("a")  # a bare repository has no checkout to merge in
    history.read(replace(back, work_tree="/my specs"))
    head, _, rest = history.detail("a").partition(": it was reset")
    assert head == (
        "/specs is at git:0123456789ab, which is not a descendant of the last accepted revision git:fedcba987654"
    )
    assert "`git -C '/my specs' merge -s ours fedcba987654`" in rest
    assert f"`{history.token('a')}` approves the change" in rest
    assert len(history.token("a")) == 12


def test_other_revisions_are_not_shortened() -> None:
    """A revision that is no commit is shown in full."""
    history = SpecHistory()
    history.read(content(fleet_named("a"), revision="link:releases/2026-11-21:b"))
    history.read(
        content(fleet_named("a", 3), revision="link:releases/2026-11-21:a", descends=False)
    )
    words = "/specs is at link:releases/2026-11-21:a, which is not a descendant"
    assert history.detail("a").startswith(words)


def test_key_is_lower_case() -> None:
    """The key of a fleet is its scale set's id in lower case."""
    fleet = fleet_named("a", scale_set="Web")
    assert key_of(fleet) == fleet.ref.id.lower() == key_of(fleet_named("b", scale_set="WEB"))


def test_return_to_accepted_revision_unfreezes() -> None:
    """When the accepted revision or a descendant is back, the fleets are no longer frozen."""
    history = SpecHistory()
    history.read(content(fleet_named("a"), revision="git:2"))
    history.read(content(fleet_named("a", 3), revision="git:1", descends=False))
    history.read(content(fleet_named("a"), revision="git:2", descends=False))
    assert history.active == ["a"]
    history.read(content(fleet_named("a", 3), revision="git:1", descends=False))
    history.read(content(fleet_named("a", 7), revision="git:3", descends=True))
    assert (history.active, history.replicas("a")) == (["a"], 7)


def test_revision_token_fits_one_change() -> None:
    """The token approves one change of revision, and not another one to or from the same revision."""
    history = SpecHistory()
    history.read(content(fleet_named("a"), revision="git:2"))
    history.read(content(fleet_named("a"), revision="git:1", descends=False))
    token = history.token("a")
    history.read(content(fleet_named("a"), revision="git:0", descends=False), approvals=[token])
    assert history.reason("a") is FreezeReason.REVISION_NOT_DESCENDANT
    history.read(content(fleet_named("a"), revision="git:3", descends=True), approvals=[token])
    history.read(content(fleet_named("a"), revision="git:1", descends=False), approvals=[token])
    assert history.reason("a") is FreezeReason.REVISION_NOT_DESCENDANT


def test_revisions_without_order_are_accepted() -> None:
    """A new revision is accepted if it is unknown whether it descends from the last one."""
    history = SpecHistory()
    history.read(content(fleet_named("a"), revision="content:2"))
    history.read(content(fleet_named("a", 7), revision="content:1"))
    assert history.replicas("a") == 7


def test_fleet_without_source_is_reported() -> None:
    """If the daemon is started without a source, its fleets are frozen until a person releases them."""
    history = SpecHistory()
    history.read(
        content(fleet_named("a"), absent_fleet("c", deletes=False)),
        content(fleet_named("b"), root=OTHER),
    )
    for _ in range(2):
        history.read(content(fleet_named("b"), root=OTHER))
        assert history.reason("a") is FreezeReason.SPEC_VANISHED
        assert history.active == ["b"]
    history.read(content(fleet_named("b"), root=OTHER), approvals=[history.token("a")])
    history.read(content(fleet_named("b"), root=OTHER))
    assert [one.name for one in history.accepted.specs] == ["b"]


def test_fleet_can_move_to_another_source() -> None:
    """If another source has the spec of a fleet whose source is no longer given, the fleet stays managed."""
    history = SpecHistory()
    history.read(content(fleet_named("a")))
    history.read(content(fleet_named("a", 7), root=OTHER))
    assert (history.active, history.replicas("a")) == (["a"], 7)


def test_names_of_former_sources_are_free() -> None:
    """If the daemon is started with other specs, a fleet of theirs can have the name of one that it managed before."""
    history = SpecHistory()
    history.read(content(fleet_named("a")))
    ref = ScaleSetRef(SUBSCRIPTION, "other-rg", "a", "westeurope")
    history.read(content(replace(fleet_named("a"), ref=ref), root=OTHER))
    assert (history.active, history.reason("a")) == (["a"], FreezeReason.SPEC_VANISHED)


def test_since_is_the_last_change() -> None:
    """``since`` is the time at which the spec or the reason of the freeze last changed."""
    history = SpecHistory()
    history.read(content(fleet_named("a"), revision="git:1"))
    first = history.now
    history.read(content(fleet_named("a"), revision="git:2"))
    assert (history.spec("a").since, history.spec("a").revision) == (first, "git:2")
    history.read(failure())
    frozen = history.now
    history.read(failure())
    assert history.spec("a").since == frozen
    assert history.accepted.sources[0].since == frozen
    history.read(content(fleet_named("a", 7), revision="git:2"))
    changed = history.now
    history.read(content(fleet_named("a", 7), revision="git:2"))
    assert history.spec("a").since == changed
    history.read(content(fleet_named("a", 8), revision="git:3"))
    assert history.spec("a").since == history.now


def test_interruption_keeps_its_start() -> None:
    """While a fleet stays frozen, ``in_force_since`` keeps the time at which that began."""
    history = SpecHistory()
    history.read(content(fleet_named("a"), fleet_named("b")))
    history.read(failure())
    first = history.now
    history.read(failure())
    assert history.spec("a").in_force_since == first
    history.read(content(fleet_named("b"), broken=(invalid_spec("a", key=key("a")),)))
    assert history.spec("a").in_force_since == first
    history.read(content(fleet_named("a"), fleet_named("b")))
    assert history.spec("a").in_force_since == history.now


def test_since_changes_with_the_reason() -> None:
    """If the reason of a freeze changes, ``since`` changes too."""
    history = SpecHistory()
    history.read(content(fleet_named("a"), fleet_named("b")))
    history.read(failure())
    history.read(content(fleet_named("b"), broken=(invalid_spec("a", key=key("a")),)))
    assert history.spec("a").since == history.now
