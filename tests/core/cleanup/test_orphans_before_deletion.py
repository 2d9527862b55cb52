"""Orphaned resources are read individually before the plan and again before their deletion."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.cleanup import orphan_deletion, orphans
from controller.core.cleanup.orphan_deletion import DELETION_DELAY
from controller.core.model import tags
from controller.core.model.observed import Observed
from controller.core.model.reasons import Reason
from controller.core.model.steps import Sweep
from providers.base import (
    Lock,
    LockLevel,
    OrphanedResource,
    PowerState,
    ProvisioningState,
    ScaleSetSnapshot,
)
from tests.core.cleanup.orphan_observations import (
    a_disk,
    an_orphan,
    cleaning_fleet,
    observed_with,
    planned,
    steps_of,
)
from tests.harness.builders import NOW, REF, a_member, a_scale_set

NIC = "web-000001-nic"
CAPITALS = f"{REF.resource_group_id}/providers/Microsoft.Network/networkInterfaces/{NIC}".upper()


def confirmed(*found: OrphanedResource, **over: Any) -> ScaleSetSnapshot:
    """A snapshot with these individually read resources."""
    return replace(
        ScaleSetSnapshot(NOW, a_scale_set(), (), (), complete=False, orphans=found), **over
    )


def why_not_deleted(sure: ScaleSetSnapshot) -> str:
    """Why the NIC of web-000001 is not deleted after all; empty if it is."""
    one = an_orphan(NIC, 600)
    step = Sweep(one.id, "web-000001", False, Reason.LEFT_OVER, "")  # noqa: FBT003 -- a field of a value
    return orphan_deletion.recheck(cleaning_fleet(), sure, step, NOW)


def test_individual_reads_replace_the_listing() -> None:
    """What was read individually replaces the listed resource; the others stay unconfirmed."""
    listed = (
        an_orphan(NIC, 600, confirmed=False),
        an_orphan("web-000002-nic", 600, confirmed=False),
    )
    seen = orphan_deletion.with_confirmed(
        observed_with(*listed), confirmed(an_orphan(NIC, 600, id=CAPITALS))
    )
    assert seen.orphans is not None
    assert [(one.id, one.confirmed) for one in seen.orphans] == [
        (CAPITALS, True),
        (listed[1].id, False),
    ]
    assert steps_of(planned(seen)) == [f"delete {NIC.upper()}"]


@pytest.mark.parametrize("sure", [confirmed(), confirmed(orphans=None)])
def test_missing_resource_stays_unconfirmed(sure: ScaleSetSnapshot) -> None:
    """If a resource was not found or could not be read, it stays unconfirmed and untouched."""
    seen = observed_with(an_orphan(NIC, 600, confirmed=False))
    assert orphan_deletion.with_confirmed(seen, sure) == seen
    assert planned(seen).sweeps == ()
    unreadable = replace(seen, orphans=None)
    assert orphan_deletion.with_confirmed(unreadable, sure).orphans == ()


def test_owners_missing_from_the_list() -> None:
    """Each VM that has resources but is missing from the list is named once."""
    seen: Observed = observed_with()
    names = orphans.orphan_names(cleaning_fleet(), seen)
    assert names is not None
    found = (
        an_orphan("web-000003-nic"),
        an_orphan(NIC),
        a_disk(),
        an_orphan("web-000001-ip"),
        an_orphan("web-000005-nic"),
    )
    assert orphans.unlisted_owners(names, found) == (
        "web-000001",
        "web-000002",
        "web-000003",
    )
    assert orphans.unlisted_owners(names, found[-1:]) == ()


@pytest.mark.parametrize("arm_id", [an_orphan(NIC).id, CAPITALS])
def test_unused_orphan_is_deleted(arm_id: str) -> None:
    """An unused, unprotected resource that was marked long enough is deleted, in upper or lower case."""
    assert (
        why_not_deleted(
            confirmed(an_orphan("web-000002-nic", used_by="/vm"), an_orphan(NIC, 30, id=arm_id))
        )
        == ""
    )


@pytest.mark.parametrize(
    ("sure", "why"),
    [
        (confirmed(), "it no longer exists"),
        (confirmed(orphans=None), "it no longer exists"),
        (confirmed(an_orphan("web-000002-nic", 600)), "it no longer exists"),
        (confirmed(an_orphan(NIC, 600), locks=None), "the locks could not be read"),
        (confirmed(an_orphan(NIC, 600, confirmed=False)), "web-000001 exists"),
        (confirmed(an_orphan(NIC, 600, owner_exists=True)), "web-000001 exists"),
        (confirmed(an_orphan(NIC, 600, used_by="/vm")), "/vm uses it"),
        (confirmed(an_orphan(NIC)), "it has not been marked for 30 minutes"),
        (confirmed(an_orphan(NIC, 29)), "it has not been marked for 30 minutes"),
        (confirmed(an_orphan(NIC, -1)), "it has not been marked for 30 minutes"),
        (confirmed(an_orphan(NIC, 600, more_tags={tags.HOLD: "owner=ana"})), "held by ana"),
        (
            confirmed(
                an_orphan(NIC, 600), locks=(Lock(LockLevel.READ_ONLY, REF.resource_group_id),)
            ),
            "locked (ReadOnly)",
        ),
    ],
)
def test_recheck_keeps_orphan(sure: ScaleSetSnapshot, why: str) -> None:
    """Before the deletion, a resource is kept if it is missing, used, owned, recently marked, held or locked."""
    assert why_not_deleted(sure) == why


@pytest.mark.parametrize(("seconds", "deleted"), [(0, True), (1, False)])
def test_hold_on_resource_ends(seconds: int, *, deleted: bool) -> None:
    """A hold keeps a resource until it ends, but not at that moment."""
    until = (NOW + timedelta(seconds=seconds)).isoformat()
    one = an_orphan(NIC, 600, more_tags={tags.HOLD: f"owner=ana;until={until}"})
    assert steps_of(planned(observed_with(one))) == ([f"delete {NIC}"] if deleted else [])


@pytest.mark.parametrize(
    ("numbers", "names"),
    [
        ((1,), "web-000001-nic was left behind by a deleted VM"),
        ((2, 1), "web-000001-nic, web-000002-nic were left behind by deleted VMs"),
        (
            (3, 1, 2),
            "web-000001-nic, web-000002-nic, web-000003-nic were left behind by deleted VMs",
        ),
        (
            (4, 3, 1, 2),
            "web-000001-nic, web-000002-nic, web-000003-nic and 1 more were left behind by deleted VMs",
        ),
    ],
)
def test_notes_list_three_names(numbers: tuple[int, ...], names: str) -> None:
    """A note lists three names at most and the number of others."""
    waiting = tuple(an_orphan(f"web-{number:06d}-nic", 10) for number in numbers)
    later = f"{NOW - timedelta(minutes=10) + DELETION_DELAY:%H:%M}"
    it_is, is_ = ("it is", "is") if len(numbers) == 1 else ("they are", "are")
    note = f"{names}; {it_is} deleted after {later} UTC unless held or used"
    assert note in planned(observed_with(*waiting)).notes
    lock = Lock(LockLevel.CAN_NOT_DELETE, REF.resource_group_id)
    made = planned(observed_with(*waiting, locks=(lock,)))
    assert f"{names} and {is_} kept: locked (CanNotDelete)" in made.notes


def test_fifty_marks_per_pass() -> None:
    """At most fifty resources are marked in one pass."""
    found = [an_orphan(f"web-000001-nic-{number:02d}") for number in range(51)]
    marked = [f"mark {one.name}" for one in found[:50]]
    assert steps_of(planned(observed_with(*found))) == marked
    old = an_orphan("web-000002-nic", 600)
    assert steps_of(planned(observed_with(*found, old))) == ["delete web-000002-nic", *marked]


def test_resource_of_existing_vm_is_skipped() -> None:
    """A resource of an existing VM is kept, and those of deleted VMs are still deleted."""
    found = (an_orphan("web-000005-nic", 600), an_orphan(NIC, 31))
    assert steps_of(planned(observed_with(*found))) == [f"delete {NIC}"]


def test_failed_vms_use_the_limit_first() -> None:
    """A failed VM that is deleted in the same pass counts against the limit for orphaned resources."""
    shell = a_member(
        5,
        provisioning_state=ProvisioningState.FAILED,
        power_state=PowerState.UNKNOWN,
        created_at=NOW - timedelta(minutes=10),
    )
    seen = observed_with(an_orphan(NIC, 600))
    made = planned(replace(seen, members=(shell, *seen.members[1:])))
    assert (made.victims, made.sweeps) == (("web-000005",), ())


def test_use_after_the_plan_stops_the_deletion() -> None:
    """A resource that was attached and detached between the plan and its deletion is kept."""
    used = an_orphan(NIC, 600, last_used_at=NOW)
    assert why_not_deleted(confirmed(used)) == "it was used after it was marked"
