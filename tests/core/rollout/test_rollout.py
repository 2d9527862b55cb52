"""After an edit of a template, the VMs of a pool are replaced in steps."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core import guard
from controller.core.context import scale_set_tags
from controller.core.model import tag_values, tags
from controller.core.model.observed import Member, Memory, Observed
from controller.core.model.reasons import Reason
from controller.core.model.steps import Plan
from controller.core.plan import observe_context, plan
from controller.core.rollout.control import Command, after_command
from controller.core.rollout.members import is_outdated
from controller.core.rollout.progress import (
    Pause,
    Progress,
    State,
    format_progress,
    key_of_pool,
    parse_progress,
)
from controller.core.rollout.versions import digest_of, version_of
from controller.core.scaling import batches
from controller.spec.values import (
    Fleet,
    Pool,
    Process,
    Share,
    SizeChoice,
    Suspension,
    Update,
    UpdateStep,
)
from providers.base import Health, PowerState, ProvisioningState
from tests.harness.builders import (
    D2AS,
    NOW,
    TEMPLATE,
    a_fleet,
    a_lock,
    a_member,
    a_pool,
    members_in,
    observed,
)

SIX = members_in({"1": 2, "2": 2, "3": 2})
EDITED = "v1:" + "e" * 16
STEPS = (UpdateStep(Share(1), 5),)
CREATING: dict[str, Any] = {
    "provisioning_state": ProvisioningState.CREATING,
    "power_state": PowerState.CREATING,
    "created_at": NOW - timedelta(minutes=1),
}


def edited_pool(replicas: int = 6, **over: Any) -> Pool:
    """A pool whose template was edited after its VMs were created."""
    template = replace(TEMPLATE, fingerprint=EDITED, exact_fingerprint=EDITED)
    return replace(a_pool(replicas, **over), template=template)


def rolling(*pools: Pool, **over: Any) -> Fleet:
    """A fleet that replaces VMs after an edit: one first, which must serve for five minutes."""
    update = Update(**{"rolling": True, "steps": STEPS, **over})
    return a_fleet(pools=pools or (edited_pool(),), update=update)


def updated(serial: int, zone: str, **over: Any) -> Member:
    """A VM with the new template, created ten minutes ago."""
    recent = {"created_at": NOW - timedelta(minutes=10), **over}
    return replace(a_member(serial, zone, **recent), fingerprint=EDITED)


def progress(state: State = State.ROLLING, pool: Pool | None = None, **over: Any) -> dict[str, str]:
    """The tag of a scale set whose pool is in this state."""
    pool = pool or edited_pool()
    over = {"first": 7, "is_new": True, **over}
    return {
        tags.ROLLOUT: Progress(
            key_of_pool(pool.name), digest_of(version_of(pool)), state, **over
        ).text
    }


def with_tags(seen: Observed, more: dict[str, str]) -> Observed:
    """The observation of a scale set with more tags."""
    assert seen.scale_set is not None
    return replace(seen, scale_set=replace(seen.scale_set, tags={**seen.scale_set.tags, **more}))


def plan_with(
    more: dict[str, str],
    members: Sequence[Member] = SIX,
    fleet: Fleet | None = None,
    **over: Any,
) -> Plan:
    """Plan for a scale set with these tags. The guard must accept the plan."""
    fleet = fleet or rolling()
    seen = with_tags(observed(members, **over), more)
    made = plan(fleet, seen, Memory(), NOW)
    assert guard.check(fleet, seen, made, NOW) == ()
    return made


def test_new_scale_set_knows_its_template() -> None:
    """An edit directly after the first pass starts a rollout, because the scale set was created with the tag."""
    fleet = rolling(a_pool(6))
    absent = observed(exists=False)
    made = plan(fleet, absent, Memory(), NOW)
    created = scale_set_tags.with_reservation(fleet, absent, made, Memory(), NOW)
    following = plan_with({tags.ROLLOUT: created[tags.ROLLOUT]})
    assert following.rolling == tuple(one.name for one in SIX)


def test_older_vms_are_only_reported_at_first() -> None:
    """L1, L49: without the tag, as after an upgrade or when tags were lost, no VM is replaced."""
    made = plan_with({})
    assert (made.steps, made.leaving, made.rolling) == ((), None, ())
    assert made.rollout is not None
    assert State.IDLE in made.rollout
    assert any("evenkeel rollout restart web" in note for note in made.notes)


def test_edit_starts_a_rollout() -> None:
    """L11: after an edit of the template, one VM is marked, and all will be replaced."""
    before = plan(rolling(a_pool(6)), observed(SIX), Memory(), NOW)
    assert before.rollout is not None
    made = plan_with({tags.ROLLOUT: before.rollout})
    assert (made.steps, made.leaving, len(made.rolling)) == ((), "1d", 6)
    marked = plan_with({tags.ROLLOUT: made.rollout or "", tags.LEAVING: "1d"})
    assert [(one.replaces, one.reason) for one in marked.creates] == [
        ("web-000001", Reason.DRIFTED)
    ]


def test_size_edit_replaces_vms() -> None:
    """L11: VMs whose size is no longer in the spec are outdated, too."""
    pool = a_pool(6, sizes=(SizeChoice(D2AS, 0),))
    assert is_outdated(pool, SIX[0])
    made = plan_with(progress(pool=pool), fleet=rolling(pool))
    assert len(made.rolling) == 6


def test_unknown_templates_are_current() -> None:
    """L12, L47: VMs that were adopted, or created by a version with other fingerprints, are not replaced."""
    newer = replace(SIX[0], fingerprint="v2:" + "0" * 16)
    adopted = a_member(7, name="db1", tags={tags.ADOPTED: "db1"})
    assert not is_outdated(edited_pool(), newer)
    assert not is_outdated(edited_pool(), adopted)


def test_first_step_is_observed() -> None:
    """While the first new VM has not served for five minutes, no other VM is replaced."""
    members = (*SIX[1:], updated(7, "1"))
    serving = plan_with(progress(), members)
    assert (serving.leaving, serving.steps) == (None, ())
    assert serving.rollouts[0].until == NOW + timedelta(minutes=5)
    baking = plan_with(progress(serving_since=NOW - timedelta(minutes=4)), members)
    assert (baking.leaving, baking.rollout) == (None, None)
    done = plan_with(progress(serving_since=NOW - timedelta(minutes=5)), members)
    assert (done.leaving or "").endswith("d")


def test_broken_template_stops_the_rollout() -> None:
    """L50: if the first new VM does not serve, all others do, and the plan says what the rollout waits for."""
    members = (*SIX, updated(7, "1", health=Health.UNHEALTHY))
    made = plan_with(progress() | {tags.LEAVING: "1d"}, members)
    assert made.victims == ()
    assert any("web-000007 has the new template and does not serve" in one for one in made.notes)
    later = plan_with(progress(step=1), (*SIX[1:], updated(7, "1", health=Health.UNHEALTHY)))
    assert later.leaving is None


def test_undone_edit_keeps_old_vms() -> None:
    """When the edit is undone, the disruption records of old VMs are removed, and the new VM is replaced."""
    members = (*SIX[1:], updated(7, "1", health=Health.UNHEALTHY))
    made = plan_with(progress() | {tags.LEAVING: "2d"}, members, rolling(a_pool(6)))
    assert made.victims == ()
    assert (made.leaving, made.rolling) == ("7d", ("web-000007",))


def test_rollout_ends_despite_locks() -> None:
    """L8: a locked VM does not keep a rollout from ending; without the lock it is replaced."""
    members = (SIX[0], *(updated(7 + index, str(index % 3 + 1)) for index in range(5)))
    locked = plan_with(
        progress(step=1, serving_since=NOW - timedelta(minutes=5)),
        members,
        locks=[a_lock("web-000001")],
    )
    assert State.DONE in (locked.rollout or "")
    assert plan_with(progress(State.DONE, step=1), members).leaving == "1d"


def test_held_vms_are_replaced_in_steps() -> None:
    """L8: while no VM can be deleted, the template is not proven, and the rollout begins with its first step afterwards."""
    pause = Suspension(Process.DELETE, "ana", "audit", NOW + timedelta(hours=1))
    members, fleet = members_in({"1": 10, "2": 10, "3": 10}), rolling(edited_pool(30))
    held = plan_with(progress(), members, replace(fleet, suspensions=(pause,)))
    assert (held.rollout, held.leaving) == (None, None)
    assert plan_with(progress(), members, fleet).leaving == "1d"


def test_adopted_vm_proves_no_template() -> None:
    """Adopted VMs, whose template is unknown, neither complete a step nor stop a rollout."""
    own = replace(a_member(9, name="db1", tags={tags.ADOPTED: "db1"}), fingerprint=None)
    members, fleet = members_in({"1": 10, "2": 10, "3": 9}), rolling(edited_pool(30))
    assert plan_with(progress(), (*members, own), fleet).leaving == "1d"
    off = replace(own, instance=replace(own.instance, power_state=PowerState.STOPPED))
    assert plan_with(progress(), (*members, off), fleet).leaving == "1d"


def test_rollout_does_not_replace_an_approval() -> None:
    """A scale-in from 100 to 10 VMs deletes none before its approval, also while a rollout runs."""
    members, fleet = members_in({"1": 34, "2": 33, "3": 33}), rolling(edited_pool(10))
    made = plan_with(progress() | {tags.LEAVING: "1d"}, members, fleet)
    assert made.approval is not None
    assert batches.delete_batch(fleet, made) == ()
    approved = replace(fleet, approval=made.approval.token)
    approved_plan = plan_with(progress() | {tags.LEAVING: "1d"}, members, approved)
    assert len(approved_plan.victims) == 90


def test_pause_does_not_start_a_rollout() -> None:
    """After a pause, VMs that differed before ``update`` was added are still only reported."""
    fleet, value = rolling(), ""
    for action in (Command.PAUSE, Command.PAUSE, Command.RESUME):
        seen = with_tags(observed(SIX), {tags.ROLLOUT: value})
        value = after_command(observe_context(fleet, seen, Memory(), NOW), action)
    assert State.IDLE in value
    assert plan_with({tags.ROLLOUT: value}).rolling == ()


def test_edit_during_a_pause() -> None:
    """An edit that was made during a pause is rolled out after it."""
    idle = progress(State.IDLE, pause=Pause.ASKED, pool=a_pool(6))
    assert plan_with(idle).rollouts[0].state == "Paused"


def test_renamed_pool_continues() -> None:
    """If a pool gets another name during a rollout, its VMs and its progress stay."""
    before = progress(pool=edited_pool(name="a"), step=1)
    members = [replace(one, pool="a") for one in SIX]
    made = plan_with(before, members, rolling(edited_pool(name="b")))
    assert (len(made.rolling), made.leaving) == (6, "1d")


def test_empty_pool_proves_nothing() -> None:
    """While a pool should have no VMs, no step of its rollout is complete."""
    pool = edited_pool(0)
    made = plan_with(progress(pool=pool), SIX, rolling(pool))
    assert made.rollout is None


def test_suspended_fleet_has_no_rollout() -> None:
    """An edit of a suspended fleet is rolled out after the suspension, and plans announce nothing before."""
    made = plan_with(progress(pool=a_pool(6)), fleet=replace(rolling(), suspended=True))
    assert (made.leaving, made.rollout, made.rolling) == (None, None, ())
    assert any("the fleet is suspended" in note for note in made.notes)


def test_new_vm_stays_beside_a_locked_one() -> None:
    """If the old VM is locked when the new one serves, another old VM is deleted instead of the new one."""
    successor = updated(7, "1", tags={tags.REPLACES: "web-000001"})
    marked = progress(step=1) | {tags.LEAVING: "1d"}
    made = plan_with(marked, (*SIX, successor), locks=[a_lock("web-000001")])
    assert (made.steps, made.leaving) == ((), "2d")
    marked = progress(step=1) | {tags.LEAVING: "2d"}
    assert plan_with(marked, (*SIX, successor), locks=[a_lock("web-000001")]).victims == (
        "web-000002",
    )


def test_paused_rollout_marks_none() -> None:
    """L18: after a pause, no other VM is replaced, also after another edit."""
    assert plan_with(progress(pause=Pause.ASKED)).leaving is None
    paused = progress(pause=Pause.ASKED, pool=a_pool(6))
    assert plan_with(paused).rollouts[0].state == "Paused"


def test_drift_can_be_suspended() -> None:
    """While the process drift is suspended, no VM is marked."""
    pause = Suspension(Process.DRIFT, "ana", "audit", NOW + timedelta(hours=1))
    fleet = replace(rolling(), suspensions=(pause,))
    assert plan_with(progress(), fleet=fleet).leaving is None


def test_old_vm_first_without_surge() -> None:
    """L10: if no additional VM is allowed, the old one is deleted before its successor is created."""
    fleet = rolling(max_surge=Share(0), max_unavailable=Share(1))
    made = plan_with(progress() | {tags.LEAVING: "1d"}, fleet=fleet)
    assert (made.victims, made.creates) == (("web-000001",), ())
    after = plan_with(progress() | {tags.LEAVING: "1d"}, SIX[1:], fleet)
    assert len(after.creates) == 1


def test_surplus_is_replaced_first() -> None:
    """If the pool has a VM too many, the marked one is deleted, and not another one besides."""
    fleet = rolling(edited_pool(5), max_surge=Share(0), max_unavailable=Share(1))
    made = plan_with(progress(pool=edited_pool(5)) | {tags.LEAVING: "1d"}, fleet=fleet)
    assert made.victims == ("web-000001",)


def test_single_vm_without_surge() -> None:
    """A single VM is deleted first if the spec allows that it is missing; the last of two is not."""
    over = {"max_surge": Share(0), "max_unavailable": Share(1)}
    one, two = edited_pool(1), edited_pool(2)
    marked = progress(step=1) | {tags.LEAVING: "1d"}
    assert plan_with(marked, SIX[:1], rolling(one, **over)).victims == ("web-000001",)
    off = replace(SIX[1], instance=replace(SIX[1].instance, power_state=PowerState.STOPPED))
    assert plan_with(marked, (SIX[0], off), rolling(two, **over)).victims == ()


def test_several_at_a_time() -> None:
    """After the first step, as many VMs are replaced at a time as the spec allows."""
    fleet = rolling(max_surge=Share(50, is_percentage=True))
    made = plan_with(progress(step=1), fleet=fleet)
    assert made.leaving is not None
    assert len(made.leaving.split()) == 3
    marked = plan_with(progress(step=1) | {tags.LEAVING: made.leaving}, fleet=fleet)
    assert len(marked.creates) == 3
    # The first zone is finished before the next, and each new VM is in the zone of an old one.
    assert Counter(one.zone for one in marked.creates) == {"1": 2, "2": 1}


def test_restart_counts_by_number() -> None:
    """After a restart, all VMs with a lower number are replaced, although their template is current."""
    pool = a_pool(6)
    made = plan_with(progress(pool=pool, oldest=7), fleet=rolling(pool))
    assert len(made.rolling) == 6
    assert not is_outdated(pool, a_member(7), 7)


def test_tag_can_be_read_again() -> None:
    """L49: progress is read as it was written, and the entries of ten pools fit on a scale set."""
    entries = [
        Progress(
            f"{index:04x}",
            "9fa0c1",
            State.ROLLING,
            1,
            Pause.FAILED,
            "71b0d2",
            NOW,
            999_999,
            0,
            2,
            (41, 42),
            "24.04.202510010",
            "24.04.202509170",
            is_new=True,
        )
        for index in range(10)
    ]
    text = format_progress(entries)
    stored = tag_values.with_value({}, tags.ROLLOUT, text)
    assert max(map(len, stored.values())) <= tags.VALUE_LIMIT
    assert tag_values.joined(stored, tags.ROLLOUT) == text
    assert list(parse_progress(text).values()) == entries
    assert parse_progress("x 3f2a:9fa0c1Z0") == {}


def test_skipped_serials_fit_into_the_tag() -> None:
    """An entry is never split, so it keeps only as many ranges of skipped VMs as a tag has room for."""
    skipped = tuple(range(first, first + 2) for first in range(100_000, 100_032, 4))
    entry = Progress("3f2a", "9fa0c1", State.ROLLING, 1, Pause.FAILED, "71b0d2", NOW, 100_040)
    entry = replace(entry, failed=8, counted=tuple(range(100_040, 100_048)), skipped=skipped)
    entry = replace(entry, image="20348.2849.241102", good_image="20348.2762.241006", edit=12)
    entry = replace(entry, before=100_000, steps="1ba", is_new=True)
    text = format_progress([entry])
    assert len(text) <= tags.VALUE_LIMIT
    assert parse_progress(text) == {"3f2a": replace(entry, skipped=skipped[:-1])}


@pytest.mark.parametrize("minutes", [-600, 600])
def test_clock_that_was_set(minutes: int) -> None:
    """A time in the future only makes the step longer, and never ends it early."""
    since = NOW + timedelta(minutes=minutes)
    made = plan_with(progress(serving_since=since), (*SIX[1:], updated(7, "1")))
    assert bool(made.leaving) == (minutes < 0)


def test_starting_vm_is_awaited() -> None:
    """While the first new VM starts, the rollout neither stops nor continues."""
    members = (*SIX, updated(7, "1", **CREATING))
    made = plan_with(progress() | {tags.LEAVING: "1d"}, members)
    assert (made.steps, made.leaving) == ((), None)
    assert not any("does not serve" in note for note in made.notes)
