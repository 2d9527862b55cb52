"""Only what Azure should have deleted together with a VM is deleted later; everything else is reported."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controller.core import guard
from controller.core.cleanup import orphan_deletion, orphans, owned_by_deleted
from controller.core.model import tags
from controller.core.model.observed import Member, Memory, Observed
from providers.base import Document, OrphanedResource, OrphanKind, ScaleSetSnapshot
from tests.core.cleanup.orphan_observations import (
    DIGITS,
    a_disk,
    an_orphan,
    cleaning_fleet,
    marked_at,
    observed_with,
    planned,
    steps_of,
)
from tests.harness.builders import NOW, a_member, a_scale_set

NIC = "web-000002-nic"


def a_member_with(*resources: OrphanedResource) -> Member:
    """The member web-000002, with which Azure deletes these resources."""
    member = a_member(2)
    ids = tuple(one.id for one in resources)
    return replace(member, instance=replace(member.instance, resources=ids, owned_resources=ids))


def found_after(memory: Memory, *listed: OrphanedResource, **over: Any) -> Observed:
    """The observation after web-000002 was deleted, with what a search lists and reads individually."""
    fleet, seen = cleaning_fleet(**over), observed_with()
    names = orphans.orphan_names(fleet, seen)
    assert names is not None
    found = orphans.find_orphans(fleet, names, listed, memory)
    sure = ScaleSetSnapshot(NOW, a_scale_set(), (), (), complete=False, orphans=listed)
    return orphan_deletion.with_confirmed(replace(seen, orphans=found), sure)


def test_memory_is_bounded_without_searches() -> None:
    """However many resources no search has confirmed, a process keeps only the latest ones."""
    full = Memory(owned_by_deleted=tuple((f"disk-{n}", "web-000001") for n in range(20_000)))
    member = a_member(2, owned_resources=("latest",))
    kept = dict(owned_by_deleted.note_deletions(full, [member]).owned_by_deleted)
    assert (len(kept), "disk-0" in kept, "latest" in kept) == (20_000, False, True)


def test_detached_disk_is_only_reported() -> None:
    """Of two disks with the name and the tags of a deleted VM, the one that was detached before is only reported."""
    own, saved = a_disk(minutes=None), a_disk(f"_disk2_{DIGITS}", None)
    memory = owned_by_deleted.note_deletions(Memory(), [a_member_with(own)])
    made = planned(found_after(memory, own, saved))
    assert steps_of(made) == [f"mark {own.name}"]
    (note,) = [note for note in made.notes if saved.name in note]
    assert "may have been detached on purpose" in note
    assert own.name not in note


@pytest.mark.parametrize("rest", [f"_disk1_{DIGITS}", f"_lun_0_2_{DIGITS}", "_restored"])
def test_unknown_disks_are_reported(rest: str) -> None:
    """A process that did not delete the VM keeps its disks, whatever they are called."""
    made = planned(found_after(Memory(), a_disk(rest, None)))
    assert made.sweeps == ()
    assert any(f"web-000002{rest} is unused" in note for note in made.notes)


def test_marks_of_version_0_1_prove_nothing() -> None:
    """Version 0.1 marked resources by their names, so a disk that it marked is kept."""
    disk = a_disk(minutes=None, more_tags={tags.LEFT_OVER: "2026-11-21T08:00:00+00:00"})
    assert planned(found_after(Memory(), disk)).sweeps == ()


def test_another_process_continues_after_the_mark() -> None:
    """The mark on a resource is enough for any process to delete it."""
    assert steps_of(planned(found_after(Memory(), a_disk()))) == [f"delete {a_disk().name}"]


def test_removed_mark_keeps_a_resource() -> None:
    """A resource whose mark was removed after it was listed is not marked again."""
    listed, fresh = a_disk(), a_disk(minutes=None)
    seen = found_after(Memory(), listed)
    sure = ScaleSetSnapshot(NOW, a_scale_set(), (), (), complete=False, orphans=(fresh,))
    assert planned(orphan_deletion.with_confirmed(seen, sure)).sweeps == ()


@pytest.mark.parametrize("owner", ["", "ek-another-fleet"])
@pytest.mark.parametrize("is_changed_later", [False, True])
def test_changed_owner_tag_keeps_a_resource(owner: str, *, is_changed_later: bool) -> None:
    """A disk whose owner tag a user removed or changed is kept and reported, and does not block the plan."""
    disk = a_disk(minutes=None)
    changed = replace(disk, tags={tags.OWNER: owner} if owner else {})
    memory = owned_by_deleted.note_deletions(Memory(), [a_member_with(disk)])
    seen = found_after(memory, disk if is_changed_later else changed)
    sure = ScaleSetSnapshot(NOW, a_scale_set(), (), (), complete=False, orphans=(changed,))
    made = planned(orphan_deletion.with_confirmed(seen, sure))
    assert made.sweeps == ()
    assert any(f"{disk.name} is unused" in note for note in made.notes)


@pytest.mark.parametrize(("os_disk", "is_reported"), [(True, True), (False, False)])
def test_retained_disks_are_not_reported(*, os_disk: bool, is_reported: bool) -> None:
    """A disk that the template keeps is neither touched nor reported."""
    document: Document = {
        "storageProfile": {"osDisk": {"deleteOption": "Delete"}, "dataDisks": [{"lun": 0}]}
    }
    disk = a_disk(minutes=None, os_disk=os_disk)
    made = planned(
        found_after(Memory(), disk, document=document), cleaning_fleet(document=document)
    )
    assert any(disk.name in note for note in made.notes) is is_reported
    assert made.sweeps == ()


@pytest.mark.parametrize("name", ["web-000002-partner", NIC])
@pytest.mark.parametrize("kind", [OrphanKind.INTERFACE, OrphanKind.ADDRESS])
def test_resources_of_others_are_ignored(name: str, kind: OrphanKind) -> None:
    """A NIC or address that has tags of its own was created by others, even if it is called like one of ours."""
    one = an_orphan(name, None, kind, more_tags={"owner": "payments"})
    made = planned(found_after(Memory(), one))
    assert made.sweeps == ()
    assert not any(name in note for note in made.notes)


@pytest.mark.parametrize(
    ("deleted_with_nic", "steps"),
    [(True, [f"mark {NIC}", f"mark {NIC}-ip"]), (False, [f"mark {NIC}"])],
)
def test_address_follows_its_nic(steps: list[str], *, deleted_with_nic: bool) -> None:
    """The address of an orphaned NIC is marked with it, unless it is a reserved one that outlives the VM."""
    nic = an_orphan(NIC)
    address = an_orphan(
        f"{NIC}-ip",
        kind=OrphanKind.ADDRESS,
        used_by=f"{nic.id}/ipConfigurations/ipv4",
        deleted_with_nic=deleted_with_nic,
    )
    memory = owned_by_deleted.note_deletions(Memory(), [a_member_with(nic)])
    assert steps_of(planned(found_after(memory, nic, address))) == steps


def test_address_is_deleted_after_its_nic() -> None:
    """A marked address stays as long as its NIC exists."""
    user = f"{an_orphan(NIC).id}/ipConfigurations/ipv4"
    in_use = an_orphan(f"{NIC}-ip", 31, OrphanKind.ADDRESS, used_by=user, deleted_with_nic=True)
    assert planned(found_after(Memory(), in_use)).sweeps == ()
    free = replace(in_use, used_by=None)
    assert steps_of(planned(found_after(Memory(), free))) == [f"delete {NIC}-ip"]


@pytest.mark.parametrize(
    "resource",
    [
        an_orphan(NIC, 5, used_by="/vms/rescue"),
        an_orphan(f"{NIC}-ip", 5, OrphanKind.ADDRESS, used_by="/nics/other", deleted_with_nic=True),
        a_disk(minutes=5, used_by="/vms/rescue"),
        a_disk(minutes=60, last_used_at=NOW),
    ],
)
def test_used_resource_loses_its_mark(resource: OrphanedResource) -> None:
    """A marked resource that is seen in use loses its mark, and is kept when it is unused again."""
    seen = found_after(Memory(), resource)
    made = planned(seen)
    assert steps_of(made) == [f"unmark {resource.name}"]
    assert guard.check(cleaning_fleet(), seen, made, NOW) == ()
    removed = tags.without_orphan_mark(resource.id)
    left = {name: value for name, value in resource.tags.items() if name not in removed}
    later = planned(found_after(Memory(), replace(resource, tags=left, used_by=None)))
    assert later.sweeps == ()
    assert any("Evenkeel keeps it" in note for note in later.notes)


def test_address_of_used_nic_is_unmarked() -> None:
    """If somebody uses an orphaned NIC, its address is in use, too."""
    nic = an_orphan(NIC, 31, used_by="/vms/rescue")
    user = f"{nic.id}/ipConfigurations/ipv4"
    address = an_orphan(f"{NIC}-ip", 31, OrphanKind.ADDRESS, used_by=user, deleted_with_nic=True)
    made = planned(found_after(Memory(), nic, address))
    assert steps_of(made) == [f"unmark {NIC}", f"unmark {NIC}-ip"]


def test_detached_from_surviving_vm_is_forgotten() -> None:
    """If a deletion was cancelled, what is detached from the VM afterwards no longer belongs to it."""
    disk, nic = a_disk(), an_orphan(NIC)
    memory = owned_by_deleted.note_deletions(Memory(), [a_member_with(disk, nic)])
    assert len(memory.owned_by_deleted) == 2
    seen = replace(observed_with(), members=(a_member_with(nic),))
    assert owned_by_deleted.after_observation(memory, seen).owned_by_deleted == (
        (nic.id.lower(), "web-000002"),
    )


def test_search_follows_the_deletion() -> None:
    """The process that deleted a VM searches as soon as it has disappeared, and then at the usual interval."""
    memory = owned_by_deleted.note_deletions(Memory(), [a_member_with(a_disk())])
    memory = replace(memory, members=("web-000002",), orphans_searched_at=NOW)
    seen = observed_with()
    assert orphans.is_search_due(cleaning_fleet(), seen, memory, NOW)
    assert not orphans.is_search_due(cleaning_fleet(), seen, replace(memory, members=()), NOW)


def test_memory_ends_with_the_mark() -> None:
    """What Azure has deleted, and what is marked, need not be remembered."""
    own, marked, unmarked = a_disk("_a"), a_disk("_b"), a_disk("_c", None)
    memory = owned_by_deleted.note_deletions(Memory(), [a_member_with(own, marked, unmarked)])
    after = owned_by_deleted.after_search(memory, frozenset(), (marked, unmarked))
    assert after.owned_by_deleted == ((unmarked.id.lower(), "web-000002"),)
    still_there = owned_by_deleted.after_search(memory, frozenset({"web-000002"}), ())
    assert still_there == memory


def test_empty_list_ends_no_memory() -> None:
    """A search that shows disks but no NIC at all does not show that Azure has deleted the NIC of a VM."""
    nic = an_orphan(NIC)
    memory = owned_by_deleted.note_deletions(Memory(), [a_member_with(a_disk("_a"), nic)])
    after = owned_by_deleted.after_search(memory, frozenset(), [a_disk("_b")])
    assert after.owned_by_deleted == ((nic.id.lower(), "web-000002"),)


def test_mark_names_the_vm_and_the_owner() -> None:
    """The mark contains the time and the VM; the owner tag says which fleet made it."""
    found = marked_at(0, "web-000002")
    assert tags.parse_orphan_mark(found) == tags.OrphanMark(NOW, "web-000002")
    assert tags.OWNER in found
