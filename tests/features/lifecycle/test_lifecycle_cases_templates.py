"""Which template a VM gets, and which VMs a rollout or a rollback may change."""

from __future__ import annotations

import base64
from dataclasses import replace
from typing import Any

import pytest

from controller.core.model import tags
from controller.core.status.step_reasons import reasons_of
from controller.engine.observe.template_stores import MemoryTemplateStore
from controller.engine.services import Services
from providers.base import ScaleSetSnapshot, TagChange
from providers.operations import SingleDelete
from providers.simulated.world.scenario import (
    BadTemplate,
    Call,
    CallFailure,
    CallFault,
    RefusedChange,
)
from tests.engine.altered_provider import AlteredProvider
from tests.harness.builders import SUBSCRIPTION
from tests.harness.running_fleet import NEW, OLD, SIZES, RunningFleet, pools, quick, template, vm
from tests.harness.thorough import one_in

pytestmark = pytest.mark.slow

IDENTITIES = (
    f"/subscriptions/{SUBSCRIPTION}/resourceGroups/web-rg"
    "/providers/Microsoft.ManagedIdentity/userAssignedIdentities"
)
LARGE = "Standard_D8s_v5"
DISK = {"lun": 0, "sizeGiB": 64}
REPLACE_SOON = {"actions": ["Replace"], "graceMinutes": 1}


def with_data(text: str, image: str = OLD) -> dict[str, Any]:
    return template(image, userData={"inline": text})


def user_data(web: RunningFleet) -> list[str]:
    return [base64.b64decode(one.document.get("userData", "")).decode() for one in web.vms.values()]


def pool(name: str, replicas: int, found: dict[str, Any]) -> dict[str, Any]:
    return {"name": name, "replicas": replicas, "sizes": SIZES, "template": found}


def resize(web: RunningFleet, name: str, size: str) -> None:
    web.region.world.store(replace(web.region.vm(name), size=size))


def test_rolled_back_pools_keep_their_identities() -> None:
    """If two pools differ only in their identities, a VM that is created after a rollback gets that of its own pool."""

    def both(image: str, replicas: int) -> list[dict[str, Any]]:
        return [
            pool(one, replicas, template(image, identity={"userAssigned": [f"{IDENTITIES}/{one}"]}))
            for one in ("front", "admin")
        ]

    web = RunningFleet(update=quick(), **pools() | {"pools": both(OLD, 1)})
    web.edit(pools=both(NEW, 1))
    web.command("undo")
    web.edit(pools=both(NEW, 2))
    web.until(lambda: len(web.serving) == 4)
    found = [(one.pool, *one.instance.identity_ids) for one in web.preview().observed.members]
    assert web.images == {OLD: 4}
    assert sorted((name, identity.rpartition("/")[2]) for name, identity in found) == [
        *[("admin", "admin")] * 2,
        *[("front", "front")] * 2,
    ]


def test_respelling_keeps_vms_of_earlier_release() -> None:
    """VMs whose fingerprint is that of the exact spelling are not reported as outdated when a default is left out."""
    web = RunningFleet(update=quick(), template=template(security={"encryptionAtHost": False}))
    exact = web.fleet.pools[0].template.exact_fingerprint
    for name in web.vms:
        web.by_hand(name, TagChange({tags.TEMPLATE: exact}))
    web.run(2)
    web.edit(template=template())
    assert web.fleet.pools[0].template.exact_fingerprint != exact
    web.run(5)
    assert (web.requests, web.plan.notes, web.last.converged) == ([], (), True)


@pytest.mark.parametrize("disks", one_in(2, [[{**DISK, "deleteOption": "Detach"}], None]))
def test_rollout_keeps_existing_data_disks(disks: list[dict[str, Any]] | None) -> None:
    """A rollout does not delete VMs with their data disks, although the edited spec detaches its disks or has none."""
    web = RunningFleet(replicas=2, template=template(dataDisks=[DISK]))
    web.edit(update=quick(), template=template(dataDisks=disks))
    web.run(1)
    web.edit(template=template(NEW, dataDisks=disks))
    web.run(15)
    assert web.sent("delete") == []
    assert "data disks would be deleted" in web.said


def test_repair_keeps_existing_data_disks() -> None:
    """Repair deletes a VM with its data disk only after ``dataDisks: Discard``, whatever the spec says of new disks."""
    web = RunningFleet(template=template(dataDisks=[DISK]))
    web.edit(template=template(dataDisks=[{**DISK, "deleteOption": "Detach"}]), repair=REPLACE_SOON)
    web.region.make_unhealthy(vm(1))
    web.run(20)
    assert web.sent("delete") == []
    web.edit(update={"dataDisks": "Discard"})
    web.until(lambda: vm(1) in web.names("delete"), 20)


def test_resized_vm_stays_after_rollout() -> None:
    """A VM that a person resizes after a rollout has ended is not replaced."""
    web = RunningFleet(replicas=1, update=quick(0))
    web.edit(NEW)
    web.converge()
    web.forget()
    resize(web, vm(2), LARGE)
    web.run(10)
    assert web.requests == []


@pytest.mark.parametrize("way_back", ["undo", "edit"])
def test_way_back_leaves_older_vms(way_back: str) -> None:
    """Undoing a rollout does not replace the VMs that differed from the spec before ``update`` was added."""
    web = RunningFleet()
    web.edit(NEW, update=quick(30))
    web.run(1)
    web.edit("3.0.0")
    web.until(lambda: web.sent("delete"))
    web.run(2)
    if way_back == "undo":
        web.command("undo")
    else:
        web.edit(NEW)
    web.run(20)
    assert (web.names("delete")[1:], web.images["3.0.0"]) == ([vm(4)], 0)


def test_restart_retries_only_the_failed_pool() -> None:
    """After the rollback of one pool, ``rollout restart`` does not replace the VMs of the other."""
    web = RunningFleet(update=quick(0), **pools(front=1, db=1))
    web.edit(pools=[pool("front", 1, template(NEW)), pool("db", 1, template())])
    web.command("undo")
    web.run(1)
    web.command("restart")
    web.converge()
    assert (web.names("delete"), web.images) == ([vm(1)], {OLD: 1, NEW: 1})


def test_undo_takes_only_the_latest_edit() -> None:
    """``rollout undo`` does not undo an earlier change in place of another pool."""
    front, db = pool("front", 1, with_data("A")), pool("db", 1, with_data("A"))
    web = RunningFleet(update=quick(0), **pools() | {"pools": [front, db]})
    web.missing = 1
    for edited in (db, front):
        edited["template"] = with_data("B")
        web.edit()
        web.converge()
    web.command("undo")
    web.run(10)
    assert user_data(web) == ["A", "B"]


@pytest.mark.parametrize("other", one_in(2, [1, 0]))
def test_undo_takes_all_pools_of_edit(other: int) -> None:
    """``rollout undo`` undoes an edit in all its pools, also if one is empty or has finished before the other."""
    web = RunningFleet(update=quick(1), **pools(front=3, db=other))
    web.edit(**pools(NEW, front=3, db=other))
    web.until(lambda: web.plan.rollouts[other].state == "Done")
    web.command("undo")
    web.until(lambda: web.images == {OLD: 3 + other}, 30)


def test_undo_of_restart_with_latest() -> None:
    """After ``rollout restart`` has failed with the newest image, new VMs get the version that ran before, and ``undo`` works."""
    web = RunningFleet(replicas=2, update=quick(), template=template("latest"))
    (proven,) = web.images
    web.region.publish_image(NEW)
    web.region.add(BadTemplate(image=NEW))
    web.command("restart")
    web.until(lambda: web.stalled)
    web.edit(replicas=4)
    web.until(lambda: len(web.serving) == 4, 20)
    web.command("undo")
    web.until(lambda: web.images == {proven: 4}, 20)


def test_change_in_place_keeps_pinned_image() -> None:
    """With ``latest``, a scale-out during a change in place gets the image version that the other VMs run."""
    web = RunningFleet(replicas=2, update=quick(0), template=template("latest"))
    web.missing = 1
    web.run(2)
    (pinned,) = web.images
    web.region.publish_image(NEW)
    web.edit(template=with_data("A", "latest"), replicas=4)
    web.converge()
    assert web.images == {pinned: 4}


@pytest.mark.parametrize("lost", ["pool", "tags", "update"])
def test_rollback_outlasts_a_loss(lost: str) -> None:
    """After a pool, the tags or ``update`` were missing for a moment, new VMs do not get the template that was rolled back."""
    front, db = pool("front", 1, template(osDisk={"sizeGiB": 64})), pool("db", 1, template())
    web = RunningFleet(update=quick(), **pools() | {"pools": [front, db]})
    db["template"] = template(NEW)
    web.edit()
    web.command("undo")
    web.run(1)
    if lost == "tags":
        web.write_tags({tags.OWNER: web.tags[tags.OWNER]})
    else:
        web.edit(**{"pools": [front]} if lost == "pool" else {"update": None})
    web.run(2)
    web.edit(pools=[front, {**db, "replicas": 2}], update=quick())
    web.until(lambda: len(web.serving) == 3, 20)
    assert web.images == {OLD: 3}


def test_restart_outlasts_an_edit() -> None:
    """An edit that could be made in place does not cancel a ``rollout restart`` that is running."""
    web = RunningFleet(replicas=2, update=quick(0))
    web.missing = 1
    web.command("restart")
    web.until(lambda: web.sent("delete"))
    web.edit(template=with_data("A"))
    web.converge()
    assert {vm(1), vm(2)} <= set(web.names("delete"))


def test_restart_replaces_vm_without_template_tag() -> None:
    """``rollout restart`` also replaces a VM that has lost the tag with its template."""
    web = RunningFleet(replicas=2, update=quick(0))
    web.by_hand(vm(1), TagChange({tags.TEMPLATE: None}))
    web.command("restart")
    web.converge()
    assert sorted(web.names("delete")) == [vm(1), vm(2)]


def test_other_pool_is_no_renamed_pool() -> None:
    """If one edit removes a pool and adds one with the same size and an image of another publisher, no VM is deleted."""
    web = RunningFleet(update=quick(0), **pools(front=1, db=2))
    image = {"publisher": "Debian", "offer": "debian-12", "sku": "12-gen2", "version": NEW}
    web.edit(pools=[pool("front", 1, template()), pool("cache", 2, template() | {"image": image})])
    web.run(15)
    assert web.sent("delete") == []


@pytest.mark.parametrize("way_back", one_in(2, ["undo", "edit"]))
def test_way_back_after_refused_change(way_back: str) -> None:
    """After Azure has refused a change in place, undoing the edit ends the pause without replacing a VM."""
    web = RunningFleet(replicas=2, update=quick(), template=with_data("A"))
    web.region.add(RefusedChange())
    web.edit(template=with_data("B"))
    web.until(lambda: web.stalled == "NeedsReplacement")
    web.run(2)
    if way_back == "undo":
        web.command("undo")
    else:
        web.edit(template=with_data("A"))
    web.run(10)
    assert web.stalled == ("RolledBack" if way_back == "undo" else None)
    assert (web.sent("delete"), "new VMs failed" in web.said) == ([], False)
    assert "update.replace" not in web.said


@pytest.mark.parametrize("text", one_in(2, ["A", "C"]))
def test_second_edit_outlasts_failed_write(text: str) -> None:
    """A VM gets the user data of a second edit, also if the write of the scale set fails in the pass that sees it."""
    web = RunningFleet(replicas=2, update=quick(), template=with_data("A"))
    web.edit(template=with_data("B"))
    web.until(lambda: web.sent("userData"))
    web.edit(template=with_data(text))
    web.scenario(failures=(CallFault(Call.PUT_GROUP, CallFailure.THROTTLED),))
    web.converge()
    assert user_data(web) == [text, text]


def test_refused_tags_delay_no_other_vm() -> None:
    """VMs get a new tag although the ten VMs before them have no room for it."""
    web = RunningFleet(replicas=11, update=quick())
    for name in list(web.vms)[:10]:
        free = 50 - len(web.vms[name].tags)
        web.by_hand(name, TagChange({f"other-{one}": "x" for one in range(free)}))
    web.edit(tags={"team": "shop"})
    web.until(lambda: "team" in web.vms[vm(11)].tags, 5)


def test_tags_of_update_have_a_reason() -> None:
    """The audit trail finds the reason for the tag request with which a change in place begins."""
    web = RunningFleet(replicas=2, update=quick(), template=with_data("A"))
    web.edit(template=with_data("B"))
    web.until(lambda: web.sent("tag"))
    assert reasons_of(web.plan)["tag", web.names("tag")[0]].reason == "Drifted"


def test_finished_restart_forces_no_replacement() -> None:
    """If ``rollout restart`` has left out a locked VM, a later edit of user data is still made in place."""
    web = RunningFleet(replicas=2, update=quick(0))
    web.lock(vm(1))
    web.command("restart")
    web.settle("Done")
    web.forget()
    web.edit(template=with_data("A"))
    web.run(8)
    assert (web.names("userData"), web.sent("delete")) == ([vm(3)], [])


def test_vm_resized_to_earlier_size_stays() -> None:
    """A VM to which a person gives back the size from before the last rollout is not replaced."""
    web = RunningFleet(replicas=1, update=quick(0), sizes=[LARGE])
    web.edit(sizes=SIZES)
    web.converge()
    web.forget()
    resize(web, vm(2), LARGE)
    web.run(10)
    assert web.requests == []


@pytest.mark.parametrize("meanwhile", ["templates lost", "second edit", "undone edit"])
def test_skipped_vm_gets_new_size(meanwhile: str) -> None:
    """A VM that was on hold during an edit of the sizes is replaced when the hold ends, whatever has happened since."""
    web = RunningFleet(update=quick(0))
    web.hold(vm(1))
    web.edit(sizes=[LARGE])
    web.settle("Done")
    if meanwhile == "templates lost":
        web.services = Services(web.hooks, MemoryTemplateStore())
        web.new_process()
    elif meanwhile == "second edit":
        web.edit(sizes=[LARGE, "Standard_D4s_v5"])
    else:
        web.edit(NEW)
        web.one_pass()
        web.edit(OLD)
    web.settle("Done")
    web.hold(vm(1), value=None)
    web.until(lambda: vm(1) in web.names("delete"), 20)


def test_many_skipped_vms_follow() -> None:
    """Nine held VMs, none of them next to another, get the new size afterwards, although the earlier template is lost."""
    web = RunningFleet(replicas=18, update=quick(0, maxSurge=9))
    held = {vm(serial) for serial in range(1, 18, 2)}
    web.hold(*held)
    web.edit(sizes=[LARGE])
    web.settle("Done")
    web.services = Services(web.hooks, MemoryTemplateStore())
    web.new_process()
    web.hold(*held, value=None)
    web.until(lambda: held.isdisjoint(web.vms), 30)


def test_skipped_vm_resized_twice_stays() -> None:
    """A held VM to which a person has given the new size is up to date, so a later resize does not get it replaced."""
    web = RunningFleet(replicas=4, update=quick(0))
    web.hold(vm(1), vm(2))
    web.edit(sizes=[LARGE])
    web.settle("Done")
    resize(web, vm(1), LARGE)
    web.run(2)
    resize(web, vm(1), "Standard_D4s_v5")
    web.forget()
    web.hold(vm(1), vm(2), value=None)
    web.run(15)
    assert web.names("delete") == [vm(2)]


def test_undone_edit_leaves_resized_vm() -> None:
    """An edit of user data that is undone after one pass does not replace a VM that a person had resized."""
    web = RunningFleet(replicas=2, update=quick(), template=with_data("A"))
    resize(web, vm(2), LARGE)
    web.edit(template=with_data("B"))
    web.one_pass()
    web.edit(template=with_data("A"))
    web.run(10)
    assert web.sent("delete") == []


def test_undo_withdraws_a_restart() -> None:
    """``rollout undo`` ends a ``rollout restart``, and the remaining VMs stay."""
    web = RunningFleet(update=quick(5))
    web.command("restart")
    web.until(lambda: web.sent("delete"))
    web.run(2)
    web.command("undo")
    web.converge()
    assert web.serving == {vm(2), vm(3), vm(4)}


def test_replacement_of_other_process_is_completed() -> None:
    """A process that could change a VM in place keeps the substitute that one without the earlier template has created."""
    web = RunningFleet(replicas=2, update=quick(0), template=with_data("A"))
    own = web.services, web.memory
    web.services, web.memory = Services(web.hooks, MemoryTemplateStore()), None
    web.edit(template=with_data("B"))
    web.until(lambda: web.sent("create"))
    (marked,) = web.disruption_records
    web.services, web.memory = own
    web.converge()
    assert web.names("delete") == [marked]


def test_undone_edit_leaves_an_earlier_size() -> None:
    """An edit of user data that is undone after one pass does not replace a VM to which a person gave back an earlier size."""
    web = RunningFleet(replicas=2, update=quick(0), sizes=[LARGE], template=with_data("A"))
    web.edit(sizes=SIZES)
    web.converge()
    web.forget()
    resize(web, vm(3), LARGE)
    web.run(10)
    web.edit(template=with_data("B"), update=quick())
    web.one_pass()
    web.edit(template=with_data("A"))
    web.run(15)
    assert web.names("delete") == []


def test_half_changed_vm_is_reported() -> None:
    """If the template is lost after ``rollout undo``, the status says why a half-changed VM stays as it is."""
    web = RunningFleet(replicas=2, update=quick(0), template=with_data("A"))
    web.edit(template=with_data("B"))
    web.until(lambda: web.sent("tag"))
    web.command("undo")
    web.services = replace(web.services, templates=MemoryTemplateStore())
    web.new_process()
    web.run(5)
    assert (web.stalled, web.sent("delete")) == ("RolloutStuck", [])
    assert "TemplateUnknown" in web.waits


def test_return_to_a_bad_template_fails() -> None:
    """Without stored templates, an edit back to one whose only VM is broken pauses the rollout instead of waiting for ever."""
    web = RunningFleet(replicas=2, update=quick(progressDeadlineMinutes=4))
    web.services = replace(web.services, templates=MemoryTemplateStore())
    web.new_process()
    web.region.add(BadTemplate(image=NEW))
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    for image in ("3.0.0", NEW):
        web.edit(image)
        web.one_pass()
    web.until(lambda: web.rollout.state == "Paused", 30)


def test_reused_pool_name_is_no_renaming() -> None:
    """The VMs of a removed pool wait for an approval, although an earlier pool of its name was renamed."""
    web = RunningFleet(**pools(blue=1))
    web.edit(**pools(NEW, blue=2))
    web.until(lambda: len(web.serving) == 2)
    web.edit(**pools(NEW, front=2))
    web.run(3)
    both = [*pools(NEW, front=2)["pools"], *pools("9.0.0", blue=2)["pools"]]
    web.edit(pools=both, update=quick(maxSurge=3))
    web.until(lambda: len(web.serving) == 4)
    web.edit(**pools("3.0.0", front=4))
    web.run(3)
    assert {web.vms[vm(serial)].tags[tags.POOL] for serial in (3, 4)} == {"blue"}
    assert web.plan.awaits_approval


def test_outdated_list_after_a_renaming() -> None:
    """A new process creates no VMs in place of those that the list still shows with the former name of their pool."""
    web = RunningFleet(**pools(blue=2))
    earlier = {vm.name: vm for vm in web.region.observe(web.fleet.ref).instances}
    web.edit(**pools(NEW, front=3))
    web.until(lambda: web.sent("create"))

    def outdated(snapshot: ScaleSetSnapshot, by_name: bool) -> ScaleSetSnapshot:
        listed = tuple(earlier.get(vm.name, vm) for vm in snapshot.instances)
        return snapshot if by_name else replace(snapshot, instances=listed)

    web.provider = AlteredProvider(web.provider, outdated)
    web.new_process()
    web.run(1)
    assert web.names("create") == [vm(3)]


def test_removed_pool_costs_few_reads() -> None:
    """While a removed pool waits for its approval, a creation in another pool does not read each VM of the fleet."""
    spec = pools(web=9, old=1)
    spec["pools"][1] |= {"sizes": ["Standard_E2s_v5"], "template": template(NEW)}
    web, read = RunningFleet(**spec), set[str]()

    def noted(snapshot: ScaleSetSnapshot, by_name: bool) -> ScaleSetSnapshot:
        read.update(vm.tags[tags.POOL] for vm in snapshot.instances if by_name)
        return snapshot

    web.provider = AlteredProvider(web.provider, noted)
    web.edit(update={"maxSurge": 2}, **pools(web=10))
    web.one_pass()
    assert (len(web.sent("create")), read) == (1, {"old"})


def test_vm_resized_after_joining_is_only_reported() -> None:
    """A VM that a person resizes after it has joined a pool stays, although the rest of its former pool still waits for approval."""
    small = {"name": "small", "replicas": 3, "sizes": ["Standard_D2s_v5"], "template": template()}
    large = small | {
        "name": "large",
        "replicas": 1,
        "sizes": ["Standard_D2s_v5", "Standard_E2s_v5"],
    }
    spec = pools() | {"pools": [small, large | {"template": template(NEW)}]}
    web = RunningFleet(update=quick(), **spec)
    for edited in ([small, large], [small, large | {"replicas": 0}]):
        web.edit(pools=edited)
        web.converge()
    web.edit(pools=[large | {"replicas": 2}])
    web.run(30)
    web.forget()
    resize(web, vm(1), "Standard_D4s_v5")
    web.run(30)
    assert (web.names("delete"), web.stalled) == ([], "ApprovalNeeded")


def test_resizing_the_only_joined_vms() -> None:
    """A VM that a person resizes also stays if its idle pool has only VMs that have joined it."""
    small = {"name": "small", "replicas": 3, "sizes": ["Standard_D2s_v5"], "template": template()}
    large = small | {"name": "large", "replicas": 1, "sizes": [*small["sizes"], "Standard_E2s_v5"]}
    web = RunningFleet(update=quick(), **pools() | {"pools": [small, large]})
    web.edit(pools=[large | {"replicas": 3}])
    web.run(10)
    web.by_hand(vm(4), SingleDelete())
    web.edit(pools=[large | {"replicas": 2}])
    web.run(20)
    web.forget()
    joined = next(name for name, found in web.vms.items() if found.tags[tags.POOL] == "large")
    resize(web, joined, "Standard_D4s_v5")
    web.run(30)
    assert not web.sent("create", "delete")
