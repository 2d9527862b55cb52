"""Adopted VMs in rollouts, repair and rebalancing: ``adoptionPolicy``."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.core import guard
from controller.core.later_steps import with_later_steps
from controller.core.model import tags
from controller.core.model.hooks import HookResult
from controller.core.model.steps import Delete
from controller.core.plan import observe_context
from controller.core.protection import approval_tokens
from controller.core.rollout import control
from controller.core.rollout.progress import parse_progress
from controller.formats.views.observed_fleet import ObservedFleet
from controller.formats.views.rollout_picture import rollout_pictures
from controller.spec.compile import compile_specs
from controller.spec.yaml.source import SourceFile
from providers.base import Health, InstallExtension, InstanceRequest, PowerOperation, Priority
from providers.operations import SingleDelete, TagChange
from providers.simulated.world.scenario import (
    BadTemplate,
    Call,
    CallFailure,
    CallFault,
    CreationFault,
    CreationOutcome,
    RefusedChange,
)
from tests.harness.running_fleet import (
    IMAGE,
    NEW,
    OLD,
    SIZES,
    RunningFleet,
    pools,
    quick,
    template,
    vm,
)
from tests.harness.scaling_fleet import ScalingFleet, autoscale
from tests.harness.tangled_fleet import degrade, set_health

if TYPE_CHECKING:
    from collections.abc import Sequence

NAMES = ["anna", "bert", "web-000900"]
"""The last one looks like a VM that Evenkeel has created."""
BROKEN = "9.0.0"
GALLERY_IMAGE = "/subscriptions/0/resourceGroups/images/providers/Microsoft.Compute/galleries/g/images/web/versions/1.0.0"


def image(version: str) -> dict[str, Any]:
    return {"imageReference": {**IMAGE, "version": version}}


def with_disk(option: str) -> dict[str, Any]:
    disk = {"lun": 0, "createOption": "Empty", "diskSizeGB": 32, "deleteOption": option}
    return {**image("0.9.0"), "dataDisks": [disk]}


def adopted(
    storage: Sequence[dict[str, Any]] = ({}, {}, {}), zones: str = "123", **spec: Any
) -> RunningFleet:
    """A fleet that has adopted three VMs, which are like its template except for these parts of their storage profiles."""
    web = RunningFleet(replicas=0, **{"update": quick(), **spec})
    for name, zone, own in zip(NAMES, zones, storage, strict=True):
        create_by_hand(web, name, zone, own)
    web.skip(2 * 24 * 60)
    web.edit(replicas=3, adopt=NAMES)
    web.run(3)
    web.forget()
    assert web.serving == set(NAMES)
    return web


def create_by_hand(web: RunningFleet, name: str, zone: str, storage: dict[str, Any]) -> None:
    """Create a VM like the first pool's. Its extensions have other names than those of the template."""
    made = rendered(web.fleet.pools[0].template.document, name)
    made["storageProfile"] |= storage
    web.region.create(
        web.fleet.ref, InstanceRequest(name, zone, None, SIZES[0], Priority.REGULAR, {}, made)
    )
    web.skip(5)
    for row in made.get("extensions", ()):
        web.by_hand(name, InstallExtension(f"{name}-{row['name']}", row["properties"]))


def rendered(document: Any, name: str) -> Any:
    text = json.dumps(document, default=dict)
    return json.loads(text.replace("{name}", name).replace("{computerName}", name))


def planned(web: RunningFleet) -> dict[str, str]:
    """Return the VMs that a dry run shows as deleted, with the sentence for each."""
    seen = web.preview()
    plan = with_later_steps(web.fleet, seen.observed, seen.memory, seen.plan)
    deletes = (step for step in (*plan.steps, *plan.later) if isinstance(step, Delete))
    return {victim.instance: victim.why for step in deletes for victim in step.victims}


def refusal(web: RunningFleet, command: str) -> str:
    seen = web.preview()
    context = observe_context(web.fleet, seen.observed, seen.memory, web.region.clock.now)
    return control.refusal(context, control.Command(command))


def test_only_vms_that_differ_are_replaced() -> None:
    """Nothing happens without the policy; with it, the plan names each VM and field, and the rollout begins with one VM."""
    web = adopted([image("0.9.0"), {}, {"imageReference": {"id": GALLERY_IMAGE}}])
    web.run(30)
    assert (web.requests, planned(web)) == ([], {})
    web.edit(adoptionPolicy="Replace")
    why = planned(web)
    assert sorted(why) == ["anna", "web-000900"]
    assert "imageReference.version: 0.9.0 -> 1.0.0" in why["anna"]
    assert f"imageReference: {GALLERY_IMAGE} -> Canonical" in why["web-000900"]
    web.until(lambda: web.sent("create"))
    assert (web.rollout.state, web.rollout.step) == ("Rolling", 1)
    assert "static or public addresses" in web.said
    web.converge()
    assert (sorted(web.names("delete")), len(web.sent("create"))) == (sorted(why), 2)
    assert (web.images, web.rollout.state, web.rollout.updated) == ({OLD: 3}, "Done", 3)


def test_latest_is_the_exact_version() -> None:
    """A VM that was created from ``latest`` stays if it got the version that the template names."""
    web = adopted([image("latest"), {}, {}], adoptionPolicy="Replace", template=template("latest"))
    web.edit(web.vms["anna"].image_version)
    assert "anna" not in planned(web)


@pytest.mark.parametrize("is_same_edit", [True, False])
def test_edit_that_no_vm_shows(*, is_same_edit: bool) -> None:
    """An edit of the user data replaces adopted VMs, also one that was locked until after the next edit; none is changed in place."""
    web = adopted()
    web.lock("bert")
    web.edit(adoptionPolicy="Replace")
    web.run(0 if is_same_edit else 5)
    web.edit(template=template(userData={"inline": "new"}))
    assert planned(web)["anna"].startswith("it is adopted, and is older than an edit of userData")
    web.settle("Done")
    web.edit(sizes=[*SIZES, "Standard_D4s_v5"])
    web.run(5)
    assert set(NAMES) & web.vms.keys() == {"bert"}
    web.region.remove_lock(web.fleet.ref.instance_id("bert"))
    web.converge()
    assert [web.kinds(name) for name in NAMES] == [["delete"]] * 3


def test_baseline_is_stable() -> None:
    """The stored digest of a template stays the same: with another one, an upgrade would replace all adopted VMs."""
    assert ";a6a4cd2" in adopted(adoptionPolicy="Replace").tags["evenkeel-rollout"]


def test_data_disks_and_holds_protect() -> None:
    """A VM whose data disk would go with it stays until the spec discards such disks, and a held one stays after that."""
    web = adopted([with_disk("Delete"), with_disk("Detach"), image("0.9.0")])
    web.hold("web-000900")
    web.edit(adoptionPolicy="Replace")
    assert list(planned(web)) == ["bert"]
    web.run(40)
    assert (web.names("delete"), {"DataDisks", "Held"} <= web.waits) == (["bert"], True)
    web.edit(update=quick(dataDisks="Discard"))
    web.run(40)
    assert web.names("delete") == ["bert", "anna"]


def test_no_rollback_to_unused_template() -> None:
    """If the first template that VMs are created from fails, the rollout pauses, and a later edit does not return to it either."""
    web = adopted()
    web.region.add(BadTemplate(image=BROKEN))
    web.edit(BROKEN, adoptionPolicy="Replace")
    web.settle("Paused")
    assert (web.rollout.cause, web.serving) == ("Failed", set(NAMES))
    assert refusal(web, "undo") == "there is no earlier template"
    web.edit(NEW)
    web.converge()
    assert (web.images, "RolledBack" in web.states) == ({NEW: 3}, False)


def test_undone_restart_proves_no_template() -> None:
    """If the restart of adopted VMs is undone before a new VM has served, their rollout is not done."""
    web = adopted()
    web.region.add(BadTemplate(image=BROKEN))
    web.edit(BROKEN, adoptionPolicy="Replace")
    web.one_pass()
    web.command("restart")
    web.until(lambda: web.sent("create"))
    web.command("undo")
    web.run(60)
    assert ("Done" in web.states, web.serving) == (False, set(NAMES))


def test_undone_restart_leaves_no_rollback_target() -> None:
    """The unhealthy successor that an undone restart of adopted VMs leaves behind does not make its template the one to return to."""
    web = adopted(adoptionPolicy="Replace")
    web.region.add(BadTemplate(image=BROKEN))
    web.command("restart")
    web.until(lambda: web.sent("create"))
    web.region.make_unhealthy(web.names("create")[0])
    web.command("undo")
    web.edit(BROKEN)
    web.run(40)
    assert (web.rollout.state, web.serving) == ("Paused", set(NAMES))


def test_undone_restart_keeps_the_edit() -> None:
    """Undoing a restart in a pool without a proven template leaves no VM with the template that an edit has given up."""
    web = adopted(update=quick(steps=[{"members": "100%", "bakeMinutes": 30}]))
    web.edit(NEW, adoptionPolicy="Replace")
    web.until(lambda: web.images[NEW] == 3)
    web.run(5)
    web.edit(OLD)
    web.one_pass()
    web.command("restart")
    web.one_pass()
    web.command("undo")
    web.converge()
    assert web.images == {OLD: 3}


def test_untried_edit_is_not_proven() -> None:
    """An edit that reaches no VM, because all are adopted and stay, is still rolled back when later VMs fail with it."""
    web = adopted()
    web.region.add(BadTemplate(image=BROKEN))
    web.edit(BROKEN)
    web.run(3)
    assert web.rollout.state == "Done"
    web.edit(replicas=5)
    web.settle("RolledBack")


def test_rollback_keeps_adopted_vms() -> None:
    """A rollback to a template that a VM has proven replaces no adopted VM, although they differ from it."""
    web = adopted([image("0.9.0")] * 3)
    web.edit(replicas=4)
    web.run(15)
    web.region.add(BadTemplate(image=BROKEN))
    web.edit(BROKEN, adoptionPolicy="Replace")
    web.settle("RolledBack")
    web.run(30)
    assert web.images == {"0.9.0": 3, OLD: 1}, web.transcript()


@pytest.mark.parametrize("stage", ["create", "drain"])
def test_policy_is_withdrawn_during_a_rollout(stage: str) -> None:
    """Without the policy, the VM that was being replaced serves again, its successor is deleted, and the rollout ends."""
    web = adopted([image("0.9.0")] * 3, drain={"timeoutMinutes": 5})
    web.edit(adoptionPolicy="Replace")
    web.until(lambda: web.sent(stage))
    web.edit(adoptionPolicy=None)
    web.run(40)
    assert (web.serving, set(web.vms)) == (set(NAMES), set(NAMES)), web.transcript()
    assert (web.rollout.state, web.disruption_records) == ("Done", {})


@pytest.mark.parametrize("is_rollback", [True, False])
def test_successor_displaces_no_stopped_vm(*, is_rollback: bool) -> None:
    """When a replacement is given up, an adopted VM that a person has switched off is not what makes room."""
    web = adopted([image("0.9.0")] * 3, update=quick(maxUnavailable=1))
    web.edit(replicas=4)
    web.run(15)
    web.by_hand("bert", PowerOperation.DEALLOCATE)
    web.edit(NEW, adoptionPolicy="Replace")
    web.until(lambda: len(web.sent("create")) == 2)
    web.skip(5)
    if is_rollback:
        web.command("undo")
    else:
        web.edit(adoptionPolicy=None)
    web.run(40)
    assert "bert" not in web.names("delete"), web.transcript()


def test_restart() -> None:
    """``rollout restart`` and ``undo`` are refused for adopted VMs; with the policy, a restart replaces also those that match."""
    web = adopted()
    web.edit(NEW)
    web.run(5)
    assert "adoptionPolicy: Replace" in refusal(web, "restart")
    assert "no earlier template to return to" in refusal(web, "undo")
    web.edit(OLD)
    web.run(5)
    web.edit(adoptionPolicy="Replace")
    web.run(15)
    assert web.requests == []
    web.command("restart")
    web.converge()
    assert sorted(web.names("delete")) == NAMES


def test_earlier_restart_is_not_for_adopted_vms() -> None:
    """A restart replaces the other VMs and ends; the policy does not take it up later."""
    web = adopted()
    web.edit(replicas=4)
    web.converge()
    web.command("restart")
    web.converge()
    web.edit(adoptionPolicy="Replace")
    web.run(20)
    assert (len(web.sent("delete")), set(NAMES) < web.serving) == (1, True)


def test_repair_by_single_passes() -> None:
    """Processes that remember nothing wait for the grace period, start a stopped adopted VM, and replace an unhealthy one."""
    web = adopted(update=None, repair={"graceMinutes": 10, "actions": ["Restart", "Replace"]})
    web.missing = 1
    web.by_hand("anna", PowerOperation.POWER_OFF)
    web.run(30)
    assert web.requests == []
    web.edit(adoptionPolicy="Replace")
    web.until(lambda: web.new_process() or "anna" in web.serving)
    web.region.make_unhealthy("bert")
    since = web.minute
    web.until(lambda: web.new_process() or web.sent("delete"))
    assert (web.kinds("anna"), web.kinds("bert")) == (["start"], ["restart", "delete"])
    assert web.sent("restart")[0].minute >= since + 10


def test_rebalancing() -> None:
    """Adopted VMs in one zone are spread only with the policy."""
    web = adopted(zones="111", rebalance={"cooldownMinutes": 5})
    web.run(30)
    assert web.requests == []
    web.edit(adoptionPolicy="Replace")
    web.until(lambda: web.zones == {"1": 1, "2": 1, "3": 1})
    assert len(web.sent("delete")) == 2


def test_guard_knows_the_policy() -> None:
    """The guard stops the deletion of an adopted VM if the spec lacks the policy, or if the VM's data disk would go with it."""
    web = adopted([with_disk("Delete"), {}, {}])
    web.edit(adoptionPolicy="Replace", update=quick(dataDisks="Discard"))
    web.until(lambda: web.sent("delete"))
    seen, careful = web.last.observed, replace(web.fleet.update, discards_data_disks=False)
    for fleet, words in (
        (replace(web.fleet, replaces_adopted=False), "adoptionPolicy is Keep"),
        (replace(web.fleet, update=careful), "data disks"),
    ):
        (violation,) = guard.check(fleet, seen, web.plan, seen.observed_at, web.last.memory)
        assert words in violation


def test_settings_without_effect_are_named() -> None:
    """The policy without a block that acts gives a warning, and an operation for an adopted VM a note."""
    web = adopted(update=None, adoptionPolicy="Replace")
    (warning,) = compile_specs([SourceFile("web.yaml", web.text.encode())]).diagnostics
    assert "`adoptionPolicy: Replace` has no effect" in warning.message
    web.edit(operations=[{"id": "patch", "do": "Restart", "members": ["anna"]}])
    web.run(1)
    assert "operation patch leaves out anna:" in web.said
    web.edit(
        operations=[{"id": "all", "do": "Restart", "members": "all"}],
        repair={"keepFailed": {}},
        drain={},
    )
    web.run(1)
    assert "operation all leaves out anna, bert" in web.said
    assert "repair.keepFailed leaves out anna, bert" in web.said


def test_followed_image() -> None:
    """If the fleet follows its image, adopted VMs from ``latest`` are replaced when there is a newer version."""
    web = adopted(
        template=template("latest"), update=quick(image={"follow": True, "minAgeDays": 0})
    )
    web.edit(adoptionPolicy="Replace")
    web.run(10)
    assert web.requests == []
    web.region.publish_image("24.04.202701010")
    web.until(lambda: web.images == {"24.04.202701010": 3}, minutes=180)


@pytest.mark.parametrize("command", ["pause", "undo"])
def test_lost_tags_replace_nothing(command: str) -> None:
    """A rollout that a person has stopped does not go on when the scale set loses its tags, but after ``rollout resume``."""
    web = adopted()
    web.edit(replicas=4)
    web.run(15)
    web.edit(NEW, adoptionPolicy="Replace")
    web.until(lambda: web.sent("delete"))
    web.command(command)
    web.run(30)
    web.forget()
    web.write_tags({})
    web.run(30)
    assert (web.sent("create", "delete"), web.rollout.state) == ([], "Paused")
    assert "paused, because the scale set lacked the tags" in web.said
    web.command("resume")
    web.converge()
    assert web.images == {NEW: 4}


def in_foreign_set(storage: Sequence[dict[str, Any]], **spec: Any) -> RunningFleet:
    """A fleet without ``update`` that has adopted three VMs in a scale set which another tool has created."""
    web = RunningFleet(replicas=0, **spec)
    for name, zone, own in zip(NAMES, "123", storage, strict=True):
        create_by_hand(web, name, zone, own)
    web.write_tags({"team": "shop"})
    web.new_process()
    web.edit(replicas=3, adopt=NAMES)
    web.run(3)
    web.forget()
    return web


def test_first_rollout_is_not_paused() -> None:
    """In a scale set of another tool, adding ``update`` and the policy in one edit replaces the VM that differs."""
    web = in_foreign_set([image("0.9.0"), {}, {}])
    web.edit(update=quick(), adoptionPolicy="Replace")
    web.converge()
    assert (web.names("delete"), web.tags["team"]) == (["anna"], "shop")


def test_assumed_pause_stalls_no_emptied_pool() -> None:
    """The pause after a loss of the tags needs no person once the pool wants no VMs."""
    web = in_foreign_set([image("0.9.0"), {}, {}])
    web.edit(update=quick(), adoptionPolicy="Replace")
    web.command("pause")
    web.run(5)
    web.write_tags({})
    web.until(lambda: web.stalled == "Paused")
    web.edit(replicas=0, adopt=None)
    web.one_pass()
    assert (len(web.sent("delete")), web.stalled) == (3, None)


def test_no_stall_for_vms_that_leave() -> None:
    """A rollout that Azure has refused needs no person while a scale-in drains its VMs, and only adopted ones stay."""
    drain = {"hooks": ["leave"], "timeoutMinutes": 30}
    hooks = {"leave": HookResult.PENDING}
    web = RunningFleet(
        hooks, replicas=1, update=quick(), template=template(userData={"inline": "A"})
    )
    create_by_hand(web, "anna", "2", {})
    web.region.add(RefusedChange())
    web.edit(template=template(userData={"inline": "B"}))
    web.until(lambda: web.stalled == "NeedsReplacement")
    web.edit(replicas=2, adopt=["anna"], drain=drain)
    web.run(3)
    web.edit(replicas=1, scaleIn={"remove": [vm(1)]})
    web.until(lambda: web.stalled == "ApprovalNeeded")
    web.approve()
    web.run(5)
    assert (set(web.disruption_records), web.stalled) == ({vm(1)}, None)


def test_early_pause_outlasts_the_tags() -> None:
    """A pause holds when the tags are lost while all VMs are adopted; a person's next pause is not blamed on the loss."""
    web = in_foreign_set([image("0.9.0"), {}, {}])
    web.edit(update=quick(), adoptionPolicy="Replace")
    web.command("pause")
    web.run(5)
    web.write_tags({})
    web.run(30)
    assert (web.sent("create", "delete"), web.rollout.state) == ([], "Paused")
    assert ("lacked the tags" in web.rollout.waits, web.stalled) == (True, "Paused")
    web.command("resume")
    web.command("pause")
    web.run(1)
    assert (web.rollout.waits, web.stalled) == ("it is paused", None)


def test_drift_does_not_depend_on_the_policy() -> None:
    """Without the policy, the plan also names a VM with another kind of image, and one that lacks a disk."""
    disks = template(dataDisks=[{"lun": 0, "sizeGiB": 32}])
    web = in_foreign_set(
        [{}, {"imageReference": {"id": GALLERY_IMAGE}}, {"dataDisks": []}], template=disks
    )
    assert [one.instance for one in web.plan.drift] == NAMES[1:]
    assert "bert, web-000900 differ from the template" in web.said.replace(" and ", ", ")


def test_policy_begins_with_the_first_step() -> None:
    """A rollout that has ended without the adopted VMs does not spare them the steps and their bake times."""
    web = adopted(update=quick(30, maxSurge=3))
    web.edit(NEW)
    web.run(10)
    web.edit(replicas=4)
    web.run(8)
    web.edit(adoptionPolicy="Replace")
    web.run(25)
    assert web.sent("delete") == []
    web.converge()
    assert web.images == {NEW: 4}


def test_vms_join_the_pool_with_their_image() -> None:
    """Of two pools with the same size, each gets the VM that has its image, so that none is replaced."""
    web = RunningFleet(**pools(a=0, b=0), update=quick())
    create_by_hand(web, "anna", "1", image(NEW))
    create_by_hand(web, "bert", "2", image(OLD))
    both = [*pools(OLD, a=1)["pools"], *pools(NEW, b=1)["pools"]]
    web.edit(pools=both, adopt=["anna", "bert"], adoptionPolicy="Replace")
    web.converge()
    assert web.sent("create", "delete") == []


@pytest.mark.parametrize("policy", ["Keep", "Replace"])
def test_adopted_vm_fills_the_pool(policy: str) -> None:
    """The last VM with the earlier template does not wait for new VMs if an adopted one has taken their place."""
    web = RunningFleet(replicas=1, update=quick(), adoptionPolicy=policy)
    create_by_hand(web, "anna", "1", image(NEW))
    web.edit(NEW, adopt=["anna"])
    web.run(10)
    assert (web.stalled, web.sent("delete")) == ("ApprovalNeeded", [])
    web.approve()
    web.converge()
    assert (web.names("create", "delete"), web.rollout.state) == ([vm(1)], "Done")


def test_outdated_vm_is_shown_as_old() -> None:
    """No note says that it stays, also in the pass that adopts it, and the status page shows it as old."""
    web = RunningFleet(replicas=0, update=quick())
    create_by_hand(web, "anna", "1", image("0.9.0"))
    web.edit(replicas=1, adopt=["anna"], adoptionPolicy="Replace")
    web.one_pass()
    assert "does not replace" not in web.said
    web.until(lambda: web.sent("create"))
    seen = ObservedFleet(web.fleet, web.last.observed)
    (picture,) = rollout_pictures(seen, web.plan, frozenset())
    assert [tile.kind for tile in picture.total.tiles] == ["old"]


def test_failed_vm_waits_for_approval() -> None:
    """A template is rolled back if its only VM has long failed and its deletion waits for an approval, so that no second is tried."""
    web = RunningFleet(update=quick())
    web.region.add(BadTemplate(image=BROKEN))
    web.edit(BROKEN)
    web.until(lambda: web.sent("create"))
    create_by_hand(web, "anna", "1", image(OLD))
    web.edit(adopt=["anna"])
    web.until(lambda: web.rollout.state == "RolledBack", 40)
    assert web.plan.awaits_approval


def test_vm_being_adopted_is_no_proof() -> None:
    """An edit that comes with the adoption of a pool's only VM is rolled back when later VMs fail with it."""
    web = RunningFleet(replicas=0, update=quick())
    web.region.add(BadTemplate(image=BROKEN))
    create_by_hand(web, "anna", "1", {})
    web.edit(BROKEN, replicas=1, adopt=["anna"])
    web.run(3)
    web.edit(replicas=3)
    web.until(lambda: web.rollout.state == "RolledBack", 40)


def test_untried_version_is_not_proven() -> None:
    """A version of a followed image that reaches no VM, because all are adopted and stay, is rolled back when later VMs fail with it."""
    web = adopted(
        template=template("latest"), update=quick(image={"follow": True, "minAgeDays": 0})
    )
    web.region.add(BadTemplate(image="30.0.1"))
    web.region.publish_image("30.0.1")
    web.run(3)
    web.region.add(BadTemplate(image="30.0.2"))
    web.region.publish_image("30.0.2")
    web.run(3)
    assert (web.rollout.state, web.rollout.image_version) == ("Done", "30.0.2")
    web.edit(replicas=5)
    web.until(lambda: web.rollout.state == "RolledBack" and len(web.serving) == 5, 60)


def test_change_in_place_awaits_no_approval() -> None:
    """A VM that a change in place has broken gets the earlier template back, although its deletion waits for an approval."""
    web = RunningFleet(update=quick())
    web.region.add(BadTemplate(contains="broken"))
    create_by_hand(web, "anna", "1", {})
    web.edit(template=template(userData={"inline": "broken"}))
    web.until(lambda: web.sent("userData"))
    web.edit(adopt=["anna"])
    web.until(lambda: web.rollout.state == "RolledBack" and len(web.serving) == 4, 40)
    assert web.plan.awaits_approval
    assert not web.sent("delete")


def test_replacement_ends_no_wait_for_approval() -> None:
    """An adopted VM that makes its pool too large is kept until the approval, because with its successor none would be needed."""
    web = RunningFleet(update=quick(), adoptionPolicy="Replace")
    create_by_hand(web, "anna", "1", image("0.9.0"))
    web.edit(replicas=4, adopt=["anna"])
    web.until(lambda: web.sent("create"))
    web.edit(replicas=3)
    web.run(15)
    assert (web.stalled, web.sent("delete")) == ("ApprovalNeeded", [])
    web.approve()
    web.converge()
    assert (len(web.vms), "anna" in web.vms) == (3, False)


@pytest.mark.parametrize(("is_locked", "stalls"), [(False, None), (True, "Locked")])
def test_adoption_beside_a_hung_creation(*, is_locked: bool, stalls: str | None) -> None:
    """A VM that is adopted in place of a hung creation stalls the fleet only if that one cannot be deleted."""
    web = RunningFleet(replicas=1)
    create_by_hand(web, "anna", "2", {})
    web.scenario(creations=(CreationFault(CreationOutcome.STUCK, times=1),))
    web.edit(replicas=2)
    web.run(3)
    if is_locked:
        web.lock(vm(2))
    web.edit(adopt=["anna"])
    web.skip(60)
    web.until(lambda: web.stalled or web.last.converged)
    assert web.stalled == stalls


@pytest.mark.parametrize(
    ("room", "others", "is_locked", "goes_on"),
    [(3, 8, False, True), (2, 8, False, False), (3, 15, False, False), (3, 8, True, False)],
    ids=["fits", "still-full", "large-scale-in", "locked"],
)
def test_adoption_while_another_pool_shrinks(
    room: int, others: int, *, is_locked: bool, goes_on: bool
) -> None:
    """A scale-in waits for no person if the deletion of a hung creation in another pool ends the need for an approval."""
    web = RunningFleet(**pools(a=2, b=others))
    create_by_hand(web, "anna", "2", {})
    web.scenario(creations=(CreationFault(CreationOutcome.STUCK, times=1),))
    web.edit(**pools(a=3, b=others))
    web.run(3)
    if is_locked:
        web.lock(web.names("create")[-1])
    web.edit(**pools(a=room, b=4), adopt=["anna"])
    web.run(3)
    web.skip(60)
    web.one_pass()
    assert web.plan.awaits_approval
    assert web.stalled == (None if goes_on else "ApprovalNeeded")
    web.run(15)
    assert web.last.converged is goes_on
    serving = web.serving_by_pool()
    assert (serving["a"], serving["b"]) == (3, 4 if goes_on else others)
    assert "anna" in web.serving


def test_failures_of_another_pool_hide_no_approval() -> None:
    """A pool whose scale-in needs an approval stalls the fleet in every pass, also while creations in another pool fail."""
    web = RunningFleet(**pools(a=14, b=1), update={"maxSurge": 12})
    web.scenario(creations=(CreationFault(CreationOutcome.ALLOCATION_FAILED, times=99),))
    web.edit(**pools(a=2, b=12))
    for _ in range(10):
        web.run(1)
        assert web.stalled == "ApprovalNeeded"


def test_withdrawn_successor_spares_adopted_vm() -> None:
    """If VMs are switched off during a rollout, its additional VM is no reason to delete an adopted one in an excluded zone."""
    web = RunningFleet(replicas=1, update=quick())
    zone = next(zone for zone in "123" if zone not in web.zones)
    create_by_hand(web, "anna", zone, {})
    web.edit(replicas=2, adopt=["anna"], placement={"zones": ["1", "2", "3"], "exclude": [zone]})
    web.run(10)
    web.edit(NEW)
    web.until(lambda: web.sent("install"))
    web.skip(5)
    for name in ("anna", vm(1)):
        web.by_hand(name, PowerOperation.DEALLOCATE)
    web.run(30)
    assert web.sent("delete") == []


def test_adoption_awaits_end_of_last_approval() -> None:
    """An approval in use covers no named VM that appears later, although the scale set cannot be written at that time."""
    web = RunningFleet()
    create_by_hand(web, "anna", "1", {})
    web.edit(adopt=["anna", "bert"])
    web.run(5)
    web.approve()
    web.until(lambda: web.sent("delete"))
    create_by_hand(web, "bert", "2", {})
    web.scenario(failures=(CallFault(Call.PUT_GROUP, CallFailure.FORBIDDEN, times=2),))
    web.run(30)
    assert (len(web.names("delete")), web.stalled) == (1, "ApprovalNeeded")
    assert tags.ADOPTED in web.vms["bert"].tags


@pytest.mark.parametrize(("replicas", "is_undone"), [(3, False), (3, True), (5, True)])
def test_unused_approval_covers_no_later_adoption(replicas: int, *, is_undone: bool) -> None:
    """An approval that has deleted nothing yet is not valid for VMs that are adopted after it was given."""
    web = RunningFleet()
    create_by_hand(web, "anna", "1", {})
    create_by_hand(web, "bert", "2", {})
    web.edit(adopt=["anna"])
    web.run(5)
    web.approve()
    web.edit(adopt=["anna", "bert"], replicas=replicas)
    web.run(5)
    if is_undone:
        web.edit(adopt=["anna"], replicas=3)
    web.run(25)
    assert (web.names("delete"), web.stalled) == ([], "ApprovalNeeded")


@pytest.mark.parametrize("pass_seconds", [20, 60], ids=["just-changed", "half-changed"])
def test_restart_lets_begun_replacement_end_first(pass_seconds: int) -> None:
    """A restart during changes in place gives its step to the VM that has a successor already."""
    web = RunningFleet(replicas=6, update=quick(maxSurge="100%"), adoptionPolicy="Replace")
    web.pass_seconds = pass_seconds
    create_by_hand(web, "anna", "3", image("0.9.0"))
    web.edit(replicas=7, adopt=["anna"], template=template(userData={"inline": "new"}))
    web.until(lambda: web.sent("install") and len(web.sent("userData")) > 1)
    web.command("restart")
    web.converge()
    assert web.names("delete")[0] == "anna"


def test_approval_outlasts_steps_after_an_override() -> None:
    """A pool with an adopted VM shrinks in steps after its override, and asks for one approval, not one for each step."""
    web = ScalingFleet(replicas=2)
    web.scale(7, minutes=60)
    web.reach(7)
    web.scale(None)
    create_by_hand(web, "anna", "1", {})
    web.edit(adopt=["anna"])
    web.until(lambda: web.stalled == "ApprovalNeeded")
    web.approve()
    web.run(180)
    assert (len(web.vms), web.stalled) == (2, None)
    assert not approval_tokens.parse(web.tags[tags.APPROVED]).since


def test_approval_covers_no_later_vm() -> None:
    """An approval is not valid for a VM that `adopt` names but that appears only afterwards; the next one is."""
    web = RunningFleet()
    create_by_hand(web, "anna", "1", {})
    web.edit(adopt=["anna", "bert"])
    web.run(5)
    web.approve()
    create_by_hand(web, "bert", "2", {})
    web.run(30)
    assert (web.names("delete"), web.stalled) == ([], "ApprovalNeeded")
    web.approve()
    web.converge()
    assert len(web.names("delete")) == 2


def test_adoption_approves_no_lower_minimum() -> None:
    """The approval of an adoption does not cover a large edit of `autoscale` that comes during its drain."""
    web = ScalingFleet(2, autoscale=autoscale(least=20, most=20), drain={"timeoutMinutes": 5})
    create_by_hand(web, "anna", "1", {})
    web.edit(adopt=["anna"])
    web.run(5)
    web.approve()
    web.until(lambda: web.sent("drain"))
    web.edit(autoscale=autoscale(least=2, most=20))
    web.run(30)
    assert (web.names("delete"), web.stalled) == ([], "ApprovalNeeded")


def test_approval_ends_without_serial_numbers() -> None:
    """A scale set in which Evenkeel has created no VM records the end of an approval too, so the next adoption does not wait."""
    web = RunningFleet(replicas=0)
    for name, zone in (("anna", "1"), ("bert", "2"), ("carl", "3")):
        create_by_hand(web, name, zone, {})
    web.write_tags({})
    web.new_process()
    web.edit(replicas=1, adopt=["anna", "bert"])
    web.run(5)
    web.approve()
    web.until(lambda: web.sent("delete"))
    web.edit(replicas=2, adopt=["anna", "bert", "carl"])
    web.converge(10)
    assert tags.ADOPTED in web.vms["carl"].tags


def test_large_deletion_outlasts_an_adopted_vm() -> None:
    """A large deletion goes on waiting if the VM that `adopt` still names is lost, and ends with the token that is shown then."""
    web = RunningFleet(replicas=13)
    create_by_hand(web, "anna", "1", {})
    web.edit(adopt=["anna"], replicas=14)
    web.run(5)
    web.edit(replicas=3)
    web.run(5)
    web.by_hand("anna", SingleDelete())
    web.run(10)
    assert (web.names("delete"), web.stalled) == ([], "ApprovalNeeded")
    web.approve()
    web.converge()


def _pool(name: str, replicas: int, image: str = OLD, size: str = SIZES[0]) -> dict[str, Any]:
    return {"name": name, "replicas": replicas, "sizes": [size], "template": template(image)}


def test_removed_pool_outlasts_an_adopted_vm() -> None:
    """A scale-in that is large only with a removed pool also goes on waiting if the VM that `adopt` still names is lost."""
    other = _pool("other", 6, NEW, "Standard_D4s_v5")
    web = RunningFleet(update=quick(), **pools() | {"pools": [_pool("main", 9), other]})
    create_by_hand(web, "anna", "1", {})
    web.edit(adopt=["anna"], pools=[_pool("main", 10), other])
    web.run(10)
    web.edit(pools=[_pool("main", 5)])
    web.run(5)
    web.by_hand("anna", SingleDelete())
    web.run(10)
    assert (web.names("delete"), web.stalled) == ([], "ApprovalNeeded")


def test_adoption_waits_with_a_renamed_pool() -> None:
    """If one edit renames a pool, changes its image and adopts a VM, a failed write of the scale set costs only time."""
    web = RunningFleet(update=quick(), **pools() | {"pools": [_pool("old", 3)]})
    create_by_hand(web, "anna", "1", {})
    web.scenario(failures=(CallFault(Call.PUT_GROUP, CallFailure.FORBIDDEN),))
    web.edit(pools=[_pool("new", 4, NEW)], adopt=["anna"])
    web.run(60)
    assert (len(web.vms), sorted(web.names("delete"))) == (4, [vm(1), vm(2), vm(3)])


def _replacing_an_adopted_vm(**spec: Any) -> RunningFleet:
    """Return a fleet of six VMs that are two days old, whose spec has just asked to adopt and replace a seventh."""
    web = RunningFleet(replicas=6, update=quick(20), **spec)
    web.skip(2 * 24 * 60)
    create_by_hand(web, "anna", "1", image("0.9.0"))
    web.edit(replicas=7, adopt=["anna"], adoptionPolicy="Replace")
    web.missing = 1
    return web


@pytest.mark.parametrize("is_gone", [False, True])
def test_older_vm_fails_no_adoption_rollout(*, is_gone: bool) -> None:
    """An older VM that breaks during the rollout for an adopted one is repaired, and is no failure of the template."""
    web = _replacing_an_adopted_vm(repair={"graceMinutes": 1, "actions": ["Replace"]})
    if is_gone:
        web.run(8)
        web.by_hand("anna", SingleDelete())
        web.run(3)
    web.region.make_unhealthy(vm(2))
    web.until(lambda: vm(2) not in web.vms)
    assert (web.rollout.state, web.rollout.failed) == ("Rolling", 0)


def test_older_vm_holds_no_adoption_rollout() -> None:
    """Without repair, an adopted VM is replaced although an older VM with the template stays down."""
    web = _replacing_an_adopted_vm()
    web.region.make_unhealthy(vm(2))
    web.settle("Done")
    assert web.names("delete") == ["anna"]


def _dropping_a_size(**spec: Any) -> RunningFleet:
    """Return a fleet of six VMs that are two days old, and of which only the first has the size that has just left the spec."""
    web = RunningFleet(replicas=1, **spec)
    web.edit(sizes=["Standard_D4s_v5", *SIZES], replicas=6)
    web.converge()
    web.skip(2 * 24 * 60)
    web.edit(sizes=["Standard_D4s_v5"])
    web.missing = 6
    return web


def test_repair_of_older_vm_starts_no_bake() -> None:
    """The last bake time begins with the successor of the last outdated VM, although an older VM was repaired before."""
    closed = {"deny": [{"from": "2020-01-01", "until": "2040-01-01"}]}
    repair = {"graceMinutes": 1, "actions": ["Replace"]}
    web = _dropping_a_size(
        update=quick(30, windows=closed), repair=repair, drain={"timeoutMinutes": 1}
    )
    web.region.make_unhealthy(vm(5))
    web.run(60)
    web.edit(update=quick(30))
    web.until(lambda: vm(8) in web.serving)
    web.run(25)
    assert vm(1) in web.serving


@pytest.mark.parametrize("health", [Health.UNHEALTHY, Health.UNKNOWN])
def test_outage_of_older_vms_passes_no_step(health: Health) -> None:
    """A bake time does not pass while most of the VMs that were up to date before the rollout are down or silent."""
    web = _dropping_a_size(update=quick(20))
    web.run(10)
    for serial in range(2, 7):
        set_health(web, vm(serial), health)
    web.run(90)
    assert [entry.step for entry in parse_progress(web.tags[tags.ROLLOUT]).values()] == [1]
    assert vm(1) in web.vms
    assert web.stalled


def _fill_step_with_older_vms(web: RunningFleet) -> None:
    """Grow to ten VMs with a new size, and half an hour later begin the rollout that drops the earlier one."""
    web.edit(sizes=["Standard_D4s_v5", *SIZES], replicas=10)
    web.converge()
    web.skip(30)
    web.edit(sizes=["Standard_D4s_v5"])
    web.run(5)
    web.forget()


def test_silence_of_older_vms_widens_no_step() -> None:
    """No further VM is replaced during a bake time if all the older VMs that fill the step go silent together."""
    web = RunningFleet(replicas=6, update=quick(steps=[{"members": 4, "bakeMinutes": 600}]))
    _fill_step_with_older_vms(web)
    web.missing = 4
    for serial in range(7, 11):
        set_health(web, vm(serial), Health.UNKNOWN)
    web.run(120)
    assert not web.sent("create", "delete")


@pytest.mark.parametrize("members", [1, 2])
def test_older_vm_leaves_its_place(members: int) -> None:
    """If the only VM that was up to date before a rollout stays down, another takes its place in the first step, and bakes."""
    web = RunningFleet(replicas=5, update=quick(steps=[{"members": members, "bakeMinutes": 30}]))
    web.edit(sizes=["Standard_D4s_v5", *SIZES], replicas=6)
    web.converge()
    web.skip(2 * 24 * 60)
    web.region.make_unhealthy(vm(6))
    web.run(120)
    web.forget()
    web.missing = 1
    web.edit(sizes=["Standard_D4s_v5"])
    web.run(25)
    assert len(web.sent("create")) == members
    web.until(lambda: web.rollout.state == "Done")


@pytest.mark.parametrize("budget", [{"maxSurge": 1}, {"maxSurge": 0, "maxUnavailable": 2}])
def test_short_failure_widens_no_step(budget: dict[str, int]) -> None:
    """If the older VM that fills a step is unhealthy for two minutes, no other VM gets the new size."""
    web = RunningFleet(replicas=9, update=quick(600, **budget))
    _fill_step_with_older_vms(web)
    set_health(web, vm(10), Health.UNHEALTHY)
    web.run(3)
    set_health(web, vm(10), Health.HEALTHY)
    web.run(20)
    assert not web.sent("create", "delete")


def test_silent_older_vm_holds_no_rollout() -> None:
    """A rollout for an adopted VM ends although an older VM with the template stays without a health report."""
    web = _replacing_an_adopted_vm()
    set_health(web, vm(2), Health.UNKNOWN)
    web.until(lambda: web.rollout.state == "Done")
    assert web.names("delete") == ["anna"]


def test_lasting_outage_of_older_vms_stalls() -> None:
    """A rollout whose last step waits for several older VMs names them, and stalls the fleet after an hour."""
    web = _replacing_an_adopted_vm()
    web.edit(update=quick(steps=[], maxSurge=0, maxUnavailable=1))
    web.until(lambda: web.sent("delete"))
    web.missing = 3
    for serial in (1, 2, 3):
        degrade(web, vm(serial))
    web.run(50)
    assert web.stalled is None
    assert f"{vm(3)} do not serve, which may be an outage" in web.said
    web.run(20)
    assert web.stalled == "RolloutStuck"


def test_long_degraded_vms_hold_no_rollout() -> None:
    """Two VMs that pass their probes, and have shown a failed operation since different days, are no outage."""
    web = RunningFleet(replicas=1, update=quick(20))
    web.edit(sizes=["Standard_D4s_v5", *SIZES], replicas=6)
    web.converge()
    for serial in (2, 3):
        degrade(web, vm(serial))
        web.run(20)
        web.skip(24 * 60)
    web.edit(sizes=["Standard_D4s_v5"])
    web.until(lambda: web.rollout.state == "Done")
    assert (web.names("delete"), len(web.serving)) == ([vm(1)], 6)


def test_untagged_vm_proves_no_template() -> None:
    """If the scale set and the only VM from the template lose their tags, passes go on, and no VM is replaced."""
    web = adopted(storage=(image("0.9.0"), {}, {}))
    web.edit(replicas=4)
    web.run(15)
    (own,) = web.names("create")
    web.forget()
    web.write_tags({})
    web.by_hand(own, TagChange(dict.fromkeys(web.vms[own].tags)))
    web.edit(adoptionPolicy="Replace")
    web.new_process()
    web.run(30)
    assert (web.sent("create", "delete"), web.rollout.state) == ([], "Paused")
