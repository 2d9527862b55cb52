"""What starts a rollout, its steps, and how it ends."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

import pytest

from controller.core.model.hooks import HookResult
from controller.core.model.tags import TEMPLATE
from controller.spec.values import Action
from providers.base import LockLevel, PowerOperation, TagChange
from providers.errors import OutcomeUnknown
from providers.middleware import Change, Middleware
from providers.operations import SetUserData
from providers.simulated.world.scenario import (
    BadTemplate,
    Call,
    CallFailure,
    CallFault,
    RefusedChange,
)
from tests.harness.running_fleet import (
    DISRUPTIVE,
    IMAGE,
    KEY,
    NEW,
    OLD,
    SIZES,
    RunningFleet,
    quick,
    template,
    vm,
)
from tests.harness.thorough import THOROUGH

pytestmark = pytest.mark.slow

SPOT = {"evictionPolicy": "Delete"}
DATA = template(userData={"inline": "mode=fast"})
PORT = template(health={"protocol": "http", "port": 9090, "path": "/healthz"})


@pytest.mark.slow
def test_new_image_replaces_every_vm() -> None:
    """L11: with ``update: {}``, an edit of the image replaces each of three VMs once, within 25 minutes."""
    web = RunningFleet(update={})
    web.edit(NEW)
    web.converge(25)
    assert sorted(web.names("delete")) == [vm(1), vm(2), vm(3)]
    assert (web.images, web.rollout.state, web.disruption_records) == ({NEW: 3}, "Done", {})


@pytest.mark.slow
def test_new_size_replaces_every_vm() -> None:
    """L11, Story 24: an edit of ``sizes`` alone starts a rollout."""
    web = RunningFleet(update=quick())
    web.edit(sizes=["Standard_D4s_v5"])
    web.converge()
    assert [one.size for one in web.vms.values()] == ["Standard_D4s_v5"] * 3
    assert sorted(web.names("delete")) == [vm(1), vm(2), vm(3)]


@pytest.mark.slow
def test_restart_acts_on_newer_latest() -> None:
    """L11, Story 9: a newer ``latest`` replaces no VM, and ``rollout restart`` replaces each one once."""
    web = RunningFleet(update=quick(), template=template("latest"))
    web.region.publish_image(NEW)
    web.run(70)
    assert web.requests == []
    web.command("restart")
    web.converge()
    assert sorted(web.names("delete")) == [vm(1), vm(2), vm(3)]
    assert (web.images, web.rollout.state) == ({NEW: 3}, "Done")


def test_other_spelling_starts_nothing() -> None:
    """Other letter case in ids and publishers, another comment of a key, and another order of fields start no rollout."""
    web = RunningFleet(update=quick())
    network = template()["network"]
    respelled = template(
        sshPublicKeys=[f"{KEY} someone"],
        network={**network, "subnet": network["subnet"].replace("web-rg", "WEB-RG")},
    )
    respelled["image"] = {"version": OLD, **IMAGE, "publisher": "canonical"}
    web.edit(template=dict(reversed(respelled.items())))
    web.run(10)
    assert (web.requests, web.states) == ([], {"Idle"})


def test_on_delete_changes_only_new_vms() -> None:
    """With ``type: OnDelete``, an edit replaces no VM, and new VMs get the new template."""
    web = RunningFleet(update={"type": "OnDelete"})
    web.edit(NEW, replicas=4)
    web.run(20)
    assert (web.images, web.sent("delete")) == ({OLD: 3, NEW: 1}, [])


@pytest.mark.slow
def test_locked_unhealthy_vm_blocks_nothing() -> None:
    """L8: a rollout ends although an unhealthy VM is locked."""
    web = RunningFleet(replicas=6, update=quick(0, maxSurge=2))
    web.skip(25 * 60)
    web.lock(vm(1))
    web.region.make_unhealthy(vm(1))
    web.missing = 1
    web.edit(NEW)
    web.settle("Done")
    assert web.images == {OLD: 1, NEW: 5}


@pytest.mark.slow
def test_locked_young_vm_blocks_nothing() -> None:
    """L8: a rollout also ends if the locked, unhealthy VM was created on the same day."""
    web = RunningFleet(replicas=6, update=quick(0, maxSurge=2))
    web.lock(vm(1))
    web.region.make_unhealthy(vm(1))
    web.missing = 1
    web.edit(NEW)
    web.settle("Done")
    assert web.images == {OLD: 1, NEW: 5}


@pytest.mark.slow
def test_holds_prove_no_template() -> None:
    """L8: while all VMs are on hold the new template is not proven, so that it can be rolled back afterwards."""
    web = RunningFleet(update=quick())
    web.hold(*web.vms)
    web.region.add(BadTemplate(image=NEW))
    web.edit(NEW)
    web.run(60)
    assert (web.requests, web.rollout.state) == ([], "Rolling")
    web.hold(*web.vms, value=None)
    web.settle("RolledBack")
    assert web.images == {OLD: 3}


@pytest.mark.slow
def test_held_vm_follows_later() -> None:
    """Story 30: a rollout is done without a VM on hold, which is replaced when the hold ends."""
    web = RunningFleet(update=quick())
    web.hold(vm(2))
    web.edit(NEW)
    web.settle("Done")
    assert (web.images, web.kinds(vm(2))) == ({OLD: 1, NEW: 2}, [])
    web.hold(vm(2), value=None)
    web.converge()
    assert web.images == {NEW: 3}


def test_first_contact_only_reports() -> None:
    """Story 30: VMs that were outdated before ``update`` was added are reported, and not replaced."""
    web = RunningFleet()
    web.edit(NEW)
    web.run(2)
    web.edit(update=quick())
    web.run(30)
    assert (web.requests, web.rollout.state) == ([], "Idle")
    assert "3 VMs are older than the last edit" in web.said


@pytest.mark.parametrize("is_new_process", [False, True])
@pytest.mark.slow
def test_scale_out_uses_proven_template(*, is_new_process: bool) -> None:
    """L13: during the first step, additional VMs get the earlier template, also from a new process."""
    web = RunningFleet(update=quick(30))
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    if is_new_process:
        web.new_process()
    web.edit(replicas=6)
    web.run(6)
    assert web.images == {OLD: 5, NEW: 1}


@pytest.mark.parametrize("answer", [HookResult.PENDING, HookResult.FAILED, HookResult.UNDEFINED])
@pytest.mark.slow
def test_gate_holds_the_next_step(answer: HookResult) -> None:
    """L17: the gate is asked after the bake time, and the next step starts only when it answers done."""
    steps = [{"members": 1, "bakeMinutes": 4, "gate": "smoke"}]
    web = RunningFleet({"smoke": answer}, replicas=2, update=quick(steps=steps))
    web.edit(NEW)
    web.run(40)
    assert (web.images, web.disruption_records, web.rollout.step) == ({OLD: 1, NEW: 1}, {}, 1)
    assert "smoke" in web.rollout.waits
    asked = (web.hooks.called[0].at - web.region.clock.start).total_seconds() / 60
    assert asked >= web.sent("install")[0].minute + 4
    web.hooks.scripts["smoke"] = HookResult.DONE
    web.converge()
    assert web.images == {NEW: 2}


@pytest.mark.slow
def test_pause_stops_new_records() -> None:
    """L18: after ``pause`` no other VM is marked until ``resume``."""
    web = RunningFleet(update=quick())
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    marked = set(web.disruption_records)
    web.command("pause")
    web.run(30)
    assert {name for one in web.passes for name in one.disruption_records} == marked
    assert (web.rollout.state, web.images) == ("Paused", {OLD: 2, NEW: 1})
    web.command("resume")
    web.converge()
    assert web.images == {NEW: 3}


@pytest.mark.slow
def test_edit_in_the_middle() -> None:
    """After a second edit in the middle of a rollout, all VMs get the last template, and none more the one between."""
    web = RunningFleet(update=quick())
    web.edit(NEW)
    web.until(lambda: len(web.sent("create")) == 2)
    web.edit("3.0.0")
    web.converge()
    assert (web.images, len(web.sent("create"))) == ({"3.0.0": 3}, 5)


@pytest.mark.slow
def test_latest_is_pinned() -> None:
    """L37: VMs that are created during and after a rollout get the version that its first VM has proven."""
    web = RunningFleet(update=quick())
    web.region.publish_image(NEW)
    web.edit("latest")
    web.until(lambda: web.sent("delete"))
    web.region.publish_image("3.0.0")
    web.converge()
    web.new_process()
    web.edit(replicas=4)
    web.converge()
    assert web.images == {NEW: 4}


def test_deleted_pinned_version_is_reported() -> None:
    """If the proven version of ``latest`` is deleted, new VMs get the latest one, and a note says so."""
    web = RunningFleet(replicas=1, update=quick())
    web.region.publish_image(NEW)
    web.edit("latest")
    web.converge()
    web.region.publish_image("3.0.0")
    web.region.delete_image(NEW)
    web.edit(replicas=2)
    web.until(lambda: web.sent("create")[1:])
    assert web.images == {NEW: 1, "3.0.0": 1}
    assert f"version {NEW} of the image no longer exists" in web.said


def test_eviction_restarts_the_bake_time() -> None:
    """L51: if the only VM of a step is evicted, its successor serves for the whole bake time."""
    web = RunningFleet(spot=SPOT, update=quick(15))
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    web.run(10)
    web.evict(vm(4))
    web.until(lambda: any(web.vms[name].image_version == NEW for name in web.serving))
    serves_since = web.minute
    web.until(lambda: web.rollout.step == 2)
    assert web.minute >= serves_since + 15


@pytest.mark.slow
def test_evictions_do_not_prolong_baking() -> None:
    """L51: a bake time ends although one of the four VMs of its step is evicted every six minutes."""
    update = quick(maxSurge=4, steps=[{"members": 4, "bakeMinutes": 15}])
    web = RunningFleet(replicas=5, spot={**SPOT, "fallbackToRegular": True}, update=update)
    web.edit(NEW)
    web.until(lambda: len(web.sent("delete")) == 4)
    for _ in range(4):
        spot = [name for name, one in web.vms.items() if one.priority == "Spot"]
        web.evict(max(name for name in spot if web.vms[name].image_version == NEW))
        web.run(6)
    assert web.rollout.step == 2


def test_empty_pool_gets_new_template() -> None:
    """Story 25: a pool that is edited while it is empty is filled from the new template alone."""
    web = RunningFleet(replicas=0, update=quick())
    web.edit(NEW)
    web.converge()
    web.edit(replicas=5)
    web.converge()
    assert (web.images, len(web.sent("create")), web.sent("delete")) == ({NEW: 5}, 5, [])


@pytest.mark.slow
def test_frequent_edits_advance_proven_template() -> None:
    """L54: with an edit every half hour, no rollout ends, but the proven template is at most four versions old."""
    web = RunningFleet(replicas=10 if THOROUGH else 7, update={})
    targets = [web.rollout.target]
    for version in range(2, 8):
        web.edit(f"{version}.0.0")
        web.run(30)
        targets.append(web.rollout.target)
        assert web.rollout.source in targets[-5:]
    assert "Done" not in web.states


def test_tags_change_without_restart() -> None:
    """L32, Story 22: edited tags reach all VMs at once, without steps, restarts or replacements."""
    web = RunningFleet(update=quick(30), tags={"owner": "shop"})
    web.edit(tags={"owner": "payments"})
    web.converge(5)
    assert [one.tags["owner"] for one in web.vms.values()] == ["payments"] * 3
    assert {one.kind for one in web.requests} == {"tag"}


def test_refused_tags_are_tried_again() -> None:
    """If Azure refuses the tags of the spec for a VM, the same process tries again each hour until it allows them."""
    web = RunningFleet(update=quick(), tags={"owner": "shop"})
    web.scenario(failures=(CallFault(Call.OPERATE, CallFailure.FORBIDDEN, 2, instance=vm(1)),))
    web.edit(tags={"owner": "payments"})
    web.run(110)
    assert f"{vm(1)} has no tag owner=payments; Azure has refused it" in web.said
    web.converge(30)
    assert web.vms[vm(1)].tags["owner"] == "payments"


def test_refused_tags_fail_one_pass_an_hour() -> None:
    """While Azure refuses the tags for many VMs, one batch an hour is tried in turn, and corrected tags at once."""
    web = RunningFleet(replicas=15, update=quick(), tags={"owner": "shop"})
    refused = [
        CallFault(Call.OPERATE, CallFailure.FORBIDDEN, 99, instance=vm(n)) for n in range(1, 16)
    ]
    web.scenario(failures=tuple(refused))
    web.edit(tags={"owner": "payments"})
    web.run(30)
    web.scenario(failures=tuple(refused[:-1]))
    web.forget()
    web.run(120)
    assert sum(bool(one.report.error_messages) for one in web.passes) == 2
    assert web.names("tag") == [vm(15)]
    web.scenario(failures=())
    web.edit(tags={"owner": "sales"})
    web.converge(5)


@pytest.mark.parametrize(("edited", "kind"), [(DATA, "userData"), (PORT, "install")])
@pytest.mark.slow
def test_change_in_place_follows_steps(edited: dict[str, object], kind: str) -> None:
    """Story 22, Story 23: user data and extensions change on one VM first, and a changed VM does not count as outdated."""
    web = RunningFleet(update=quick(10))
    web.edit(template=edited)
    web.converge()
    first, second, _ = web.sent(kind)
    assert second.minute >= first.minute + 10
    web.new_process()
    web.run(10)
    assert web.sent("create", *DISRUPTIVE) == []
    assert {one.tags[TEMPLATE] for one in web.vms.values()} == {
        web.fleet.pools[0].template.fingerprint
    }


def test_late_request_undoes_no_later_change() -> None:
    """If a change of the user data has no answer and arrives late, the VM still ends with that of the next edit."""
    late: list[SetUserData] = []

    class DelaysFirstChange(Middleware):
        async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
            if isinstance(change.request, SetUserData) and not late:
                late.append(change.request)
                raise OutcomeUnknown("GatewayTimeout", "no answer")
            return await call_next()

    web = RunningFleet(replicas=1, update=quick())
    web.provider = DelaysFirstChange(web.provider)
    web.edit(template=DATA)
    web.until(lambda: late)
    web.edit(template=template(userData={"inline": "mode=safe"}))
    web.run(8)
    web.by_hand(vm(1), late[0])
    web.converge()
    wanted = web.fleet.pools[0].template.document["userData"]
    assert web.vms[vm(1)].document["userData"] == wanted
    conditions = (found for done in web.passes for found in done.report.status.conditions)
    assert not any(found.type == "Stalled" and found.status == "True" for found in conditions)


def test_change_in_place_is_announced() -> None:
    """Before a change in place, the VM's tag gets both fingerprints."""
    web = RunningFleet(replicas=1, update=quick())
    before = web.fleet.pools[0].template.fingerprint
    web.edit(template=DATA)
    web.until(lambda: web.requests)
    assert web.requests[0].kind == "tag"
    assert web.vms[vm(1)].tags[TEMPLATE] == f"{before}>{web.fleet.pools[0].template.fingerprint}"


def test_refused_change_pauses() -> None:
    """L32: if Azure refuses a change in place, the rollout pauses with NeedsReplacement, and no VM is disrupted."""
    web = RunningFleet(update=quick())
    web.region.add(RefusedChange())
    web.edit(template=DATA)
    web.run(30)
    assert (web.rollout.state, web.stalled) == ("Paused", "NeedsReplacement")
    assert web.sent("create", *DISRUPTIVE) == []


@pytest.mark.slow
def test_replace_always() -> None:
    """With ``replace: Always``, an edit of user data replaces the VMs."""
    web = RunningFleet(replicas=2, update=quick(replace="Always"))
    web.edit(template=DATA)
    web.converge()
    assert (sorted(web.names("delete")), web.sent("userData")) == ([vm(1), vm(2)], [])


@pytest.mark.parametrize(("level", "changed"), [("CanNotDelete", 3), ("ReadOnly", 2), ("hold", 2)])
@pytest.mark.slow
def test_protection_and_changes_in_place(level: str, changed: int) -> None:
    """Holds and ReadOnly locks prevent changes in place and restarts, but CanNotDelete locks do not."""
    web = RunningFleet(update=quick(0))
    if level == "hold":
        web.hold(vm(1))
    else:
        web.lock(vm(1), LockLevel(level))
    web.edit(template=DATA)
    web.settle("Done")
    web.edit(operations=[{"id": "a", "do": "Restart", "members": [vm(1)]}])
    web.run(10)
    assert len(web.sent("userData")) == changed
    assert web.names("restart") == [vm(1)] * (changed - 2)


@pytest.mark.parametrize("action", [Action.STOP, Action.DEALLOCATE, Action.DRAIN])
@pytest.mark.slow
def test_resting_vm_is_skipped(action: Action) -> None:
    """Rollouts, repair, expiry and operations leave alone a VM that a person has had stopped, deallocated or drained."""
    update = quick(0, expireAfterDays=1)
    web = RunningFleet(update=update, repair={"graceMinutes": 1}, drain={"timeoutMinutes": 1})
    web.missing = 1
    web.ask(vm(1), action=action)
    web.run(6)
    assert (vm(1) in web.serving, web.sent("create")) == (False, [])
    web.forget()
    web.edit(NEW, operations=[{"id": "a", "do": "Restart", "members": [vm(1)]}])
    web.settle("Done")
    web.skip(25 * 60)
    web.run(10)
    assert web.kinds(vm(1)) == []
    assert web.images[OLD] == 1


def test_vm_deallocated_by_hand_is_skipped() -> None:
    """A rollout ends without a VM that was deallocated outside of Evenkeel, and keeps it."""
    web = RunningFleet(update=quick(0))
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.missing = 1
    web.edit(NEW)
    web.settle("Done")
    assert (web.images, web.kinds(vm(1))) == ({OLD: 1, NEW: 2}, [])


def test_old_refusal_pauses_no_replacement() -> None:
    """A change in place that Azure has refused does not pause a later edit that replaces the VMs anyway."""
    web = RunningFleet(replicas=2, update=quick())
    web.region.add(RefusedChange())
    web.edit(template=DATA)
    web.until(lambda: web.memory.failed_requests)
    web.edit(template=template(NEW))
    web.converge(40)
    assert web.images == {NEW: 2}


def test_broken_vms_wait_for_their_hour() -> None:
    """A rollout is not stuck in a meltdown while the unhealthy VMs only wait for ``perHour``."""
    web = RunningFleet(replicas=6, update=quick(perHour=1))
    web.edit(NEW)
    web.until(lambda: web.sent("delete") and len(web.vms) == 6)
    for name in sorted(web.vms)[2:5]:
        web.region.make_unhealthy(name)
    web.run(6)
    assert (web.rollout.stuck, "perHour" in web.rollout.waits) == (False, True), web.transcript()


def test_update_is_added_with_an_edit() -> None:
    """If ``update`` comes together with an edit while a VM is being set up, later VMs get the template of the spec."""
    web = RunningFleet(replicas=2)
    web.edit(replicas=3)
    web.until(lambda: web.sent("create"))
    web.edit(NEW, update=quick(0))
    web.run(5)
    web.edit(replicas=4)
    web.run(3)
    assert web.images == {OLD: 3, NEW: 1}


def test_restart_outlasts_lost_vm_tags() -> None:
    """A VM that ``rollout restart`` skipped is still replaced, although it had no tags while the sizes were edited."""
    web = RunningFleet(update=quick())
    own = dict(web.vms[vm(1)].tags)
    web.hold(vm(1))
    web.command("restart")
    web.settle("Done")
    web.by_hand(vm(1), TagChange(dict.fromkeys(web.vms[vm(1)].tags)))
    web.edit(sizes=[*SIZES, "Standard_D4s_v5"])
    web.run(5)
    web.by_hand(vm(1), TagChange(own))
    web.converge()
    assert sorted(web.names("delete")) == [vm(1), vm(2), vm(3)]
