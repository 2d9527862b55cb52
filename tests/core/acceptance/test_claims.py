"""Fleet names and scale sets that are renamed, moved or defined in two sources."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.core.acceptance.acceptance import FreezeReason
from controller.core.protection.approval_tokens import deletion_token, second_fleet_token
from controller.core.protection.limits import approval_token
from controller.spec.values import Fleet
from tests.core.acceptance.source_readings import (
    OTHER,
    SpecHistory,
    content,
    failure,
    fleet_named,
    invalid_spec,
    key,
)


def test_rename_is_recognised() -> None:
    """Another name for the same scale set renames the fleet."""
    history = SpecHistory()
    history.read(content(fleet_named("a")))
    history.read(content(fleet_named("z", scale_set="a")))
    one = history.spec("a")
    assert (one.name, one.renamed_from, one.freeze) == ("z", "a", None)
    assert len(history.accepted.specs) == 1


def test_new_name_needs_approval() -> None:
    """A renamed fleet would get a new scale set and its VMs a second time, so it needs an approval."""
    history = SpecHistory()
    history.read(content(fleet_named("a")))
    renamed = fleet_named("b")
    history.read(content(renamed))
    assert (history.reason("a"), history.reason("b")) == (
        FreezeReason.SPEC_VANISHED,
        FreezeReason.NAME_MOVED,
    )
    assert history.detail("b") == (
        "fleet b is new and has the template of fleet a, whose spec is missing. If it is the same fleet under another "
        "name, keep its VMs with `spec.azure.scaleSet: a`. To create a second fleet, approve it with "
        f"`evenkeel/approve: {history.token('b')}`"
    )
    history.read(content(replace(renamed, approval=history.token("b"))))
    assert history.reason("b") is None


def test_new_fleet_beside_others_needs_none() -> None:
    """A new fleet with the template of a present one, or in another resource group, needs no approval."""
    history = SpecHistory()
    history.read(content(fleet_named("a")))
    history.read(content(fleet_named("a"), fleet_named("b")))
    assert history.reason("b") is None
    elsewhere = fleet_named("c")
    elsewhere = replace(elsewhere, ref=replace(elsewhere.ref, resource_group="other"))
    history.read(content(fleet_named("b"), elsewhere))
    assert [one.freeze for one in history.accepted.specs if one.name == "c"] == [None]


def test_moved_name_needs_approval() -> None:
    """A fleet name that is given to another scale set needs an approval, because it would create a second fleet."""
    history = SpecHistory()
    history.read(content(fleet_named("a")))
    moved = fleet_named("a", scale_set="b")
    history.read(content(moved))
    assert [one.name for one in history.accepted.specs] == ["a"]
    assert (history.reason("a"), history.replicas("a")) == (FreezeReason.NAME_MOVED, 6)
    assert history.detail("a") == (
        f"the spec of fleet a was for scale set {key('a')} and is now for {key('b')}. That would create a second "
        "fleet and leave the first one unmanaged. Restore the old scale set, give the new fleet another name, or "
        f"approve the change with `evenkeel/approve: {history.token('a')}`"
    )
    history.read(content(moved))
    assert history.reason("a") is FreezeReason.NAME_MOVED
    history.read(content(replace(moved, approval=history.token("a"))))
    assert (history.reason("b"), history.reason("a")) == (None, FreezeReason.SPEC_VANISHED)
    history.read(content(moved))
    assert history.reason("b") is None


def test_approval_of_a_second_fleet() -> None:
    """The token depends on both scale sets and the numbers of VMs, not on the text. Tokens of version 0.1.0 count."""
    history = SpecHistory()
    history.read(content(fleet_named("a")))
    moved = fleet_named("a", scale_set="b")
    history.read(content(moved))
    token = history.token("a")
    for spec_digest in ("2" * 64, "3" * 64):
        history.read(content(replace(moved, spec_digest=spec_digest)))
        assert history.token("a") == token
    history.read(content(fleet_named("a", scale_set="c")))
    assert history.token("a") != token
    history.read(content(replace(moved, approval=deletion_token(moved))))
    assert history.reason("a") is FreezeReason.NAME_MOVED
    history.read(content(replace(moved, approval=approval_token(moved))))
    assert history.reason("b") is None


def test_moved_name_to_invalid_fleet_needs_approval() -> None:
    """The same applies to a scale set whose specs were all invalid so far."""
    history = SpecHistory()
    history.read(content(fleet_named("a"), broken=(invalid_spec("z", key=key("b")),)))
    history.read(content(fleet_named("a", scale_set="b")))
    assert [(one.name, one.freeze is None) for one in history.accepted.specs] == [("a", False)]
    assert history.reason("a") is FreezeReason.NAME_MOVED


def test_fleet_can_take_a_removed_name() -> None:
    """An existing fleet can take the name of one whose spec was removed."""
    history = SpecHistory()
    history.read(content(fleet_named("a"), fleet_named("b")))
    history.read(content(fleet_named("a", scale_set="b")))
    assert (history.reason("b"), history.spec("b").renamed_from) == (None, "b")


def test_swapped_names_are_renames() -> None:
    """Two fleets can swap their names without approval."""
    history = SpecHistory()
    history.read(content(fleet_named("a"), fleet_named("b")))
    history.read(content(fleet_named("b", scale_set="a"), fleet_named("a", scale_set="b")))
    assert (history.spec("a").name, history.spec("b").name) == ("b", "a")
    assert len(history.active) == 2


def test_new_fleet_can_take_a_freed_name() -> None:
    """A new fleet can take the name of one that is renamed in the same change."""
    history = SpecHistory()
    history.read(content(fleet_named("a")))
    history.read(content(fleet_named("z", scale_set="a"), fleet_named("a", scale_set="b")))
    assert sorted(history.active) == ["a", "z"]


def test_scale_set_in_two_sources() -> None:
    """A scale set that two sources define stays on the last accepted spec."""
    history = SpecHistory()
    history.read(content(fleet_named("a")), content(fleet_named("b"), root=OTHER))
    history.read(
        content(fleet_named("a", 9), revision="content:2"),
        content(fleet_named("b"), fleet_named("a", 3), root=OTHER, revision="content:3"),
    )
    assert history.reason("a") is FreezeReason.CLAIMED_TWICE
    assert (history.replicas("a"), history.active) == (6, ["b"])
    assert (history.spec("a").root, history.spec("a").revision) == ("/specs", "content:1")
    assert history.detail("a") == (
        "/specs and /other both define its scale set. Keep its spec in only one of them"
    )


def test_duplicate_scale_set_keeps_its_source() -> None:
    """Such a scale set stays with the source that defined it first, in any order of the sources."""
    history = SpecHistory()
    history.read(content(fleet_named("b")), content(fleet_named("a"), root=OTHER))
    history.read(
        content(fleet_named("b"), fleet_named("a", 3)), content(fleet_named("a"), root=OTHER)
    )
    assert (history.reason("a"), history.spec("a").root) == (FreezeReason.CLAIMED_TWICE, OTHER)


def test_new_scale_set_in_two_sources() -> None:
    """A new scale set that two sources define has no spec, and is reported for the first source."""
    history = SpecHistory()
    history.read(content(fleet_named("a")), content(fleet_named("a"), root=OTHER))
    one = history.spec("a")
    assert (history.reason("a"), one.root, one.fleet) == (
        FreezeReason.CLAIMED_TWICE,
        "/specs",
        None,
    )


def test_unreadable_source_still_counts() -> None:
    """A scale set of an unreadable source cannot be taken over by another source."""
    history = SpecHistory()
    history.read(content(fleet_named("a")), content(fleet_named("b"), root=OTHER))
    history.read(failure(), content(fleet_named("b"), fleet_named("a", 3), root=OTHER))
    assert (history.reason("a"), history.replicas("a")) == (FreezeReason.CLAIMED_TWICE, 6)


def test_spec_moves_between_sources() -> None:
    """A spec can be moved from one source to another."""
    history = SpecHistory()
    history.read(content(fleet_named("a"), fleet_named("c")), content(fleet_named("b"), root=OTHER))
    history.read(content(fleet_named("c")), content(fleet_named("b"), fleet_named("a"), root=OTHER))
    assert (history.reason("a"), history.spec("a").root) == (None, OTHER)


def test_one_name_in_two_sources() -> None:
    """New fleets of two sources with the same name are both frozen."""
    history = SpecHistory()
    history.read(content(fleet_named("a")), content(fleet_named("a", scale_set="b"), root=OTHER))
    reasons = (history.reason("a"), history.reason("b"))
    assert reasons == (FreezeReason.CLAIMED_TWICE, FreezeReason.CLAIMED_TWICE)
    words = "more than one fleet is named a (/other, /specs). Give each its own name"
    assert (history.detail("a"), history.detail("b")) == (words, words)


def test_name_of_another_source_is_rejected() -> None:
    """A fleet that takes a name used in another source is frozen on its last spec. The other fleet is not affected."""
    history = SpecHistory()
    history.read(content(fleet_named("a")), content(fleet_named("b"), root=OTHER))
    history.read(
        content(fleet_named("a", 7)),
        content(fleet_named("a", 8, scale_set="b"), fleet_named("c"), root=OTHER),
    )
    assert (history.replicas("a"), history.replicas("b"), history.active) == (7, 6, ["a", "c"])


def test_one_name_in_two_resource_groups() -> None:
    """A new fleet with the name of another one in another resource group is a second fleet. An edited group is not."""
    history = SpecHistory()
    first = fleet_named("a")
    second = replace(first, ref=replace(first.ref, resource_group="other"))
    history.read(content(first))
    history.read(content(second))
    assert history.reason("a") is FreezeReason.NAME_MOVED
    history.read(content(first, second))
    assert [(one.name, one.freeze) for one in history.accepted.specs] == [("a", None), ("a", None)]


def test_new_spec_never_freezes_a_running_fleet() -> None:
    """A second scale set with the name of a running fleet waits for another name, whatever else it is approved for."""
    history = SpecHistory()
    history.read(content(fleet_named("a")))
    second = fleet_named("a", scale_set="b")
    for token in ("", second_fleet_token(second, key("a"))):
        both = content(fleet_named("a", 7), replace(second, approval=token))
        history.read(both)
        assert (history.reason("a"), history.replicas("a")) == (None, 7)
        assert history.reason("b") is FreezeReason.CLAIMED_TWICE
    words = f"{key('a')} in /specs is named a already. Give this fleet another name"
    assert history.detail("b") == words
    history.read(content(fleet_named("a"), fleet_named("b")))
    assert history.active == ["a", "b"]


def test_used_token_hides_no_new_one() -> None:
    """A token that remains in the daemon's file from an earlier deletion leaves the approval in the spec valid."""
    fleet = fleet_named("a", 1)
    used, new = deletion_token(fleet, 0), deletion_token(fleet, 1)
    history = SpecHistory()
    history.read(content(replace(fleet, approval=new)), approvals=[used])
    accepted = history.spec("a").fleet
    assert accepted is not None
    assert set((accepted.approval or "").split()) == {used, new}


def in_group(group: str) -> Fleet:
    fleet = fleet_named("web")
    return replace(fleet, ref=replace(fleet.ref, resource_group=group))


def reasons_by_group(history: SpecHistory) -> dict[str, FreezeReason | None]:
    return {
        one.key.split("/")[4]: one.freeze and one.freeze.reason for one in history.accepted.specs
    }


@pytest.mark.parametrize(("edited", "other"), [("a", "b"), ("b", "a")])
def test_one_of_equally_named_fleets_is_moved(edited: str, other: str) -> None:
    """An edited resource group waits for approval, whichever of two fleets with the same name it concerns."""
    history = SpecHistory()
    history.read(content(in_group("a"), in_group("b")))
    history.read(content(in_group("c"), in_group(other)))
    assert reasons_by_group(history) == {edited: FreezeReason.NAME_MOVED, other: None}


def test_equally_named_fleets_are_moved_together() -> None:
    """If two fleets with the same name are moved at once, the tokens of both are shown, and approve them."""
    history = SpecHistory()
    history.read(content(in_group("a"), in_group("b")))
    moved = content(in_group("c"), in_group("d"))
    tokens = {one.freeze.token for one in history.read(moved).specs if one.freeze}
    assert history.active == []
    history.read(moved, approvals=filter(None, tokens))
    assert history.active == ["web", "web"]
