"""Fleets with ``identity``: missing disks, lost zones, and edits that would separate VMs from their data."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controller.core import guard
from controller.core.model import tag_values, tags
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, Victim
from controller.core.plan import observe_context, plan
from controller.engine.actions import power
from controller.engine.actions import replace as replace_action
from controller.engine.actions.changes import Change, Situation
from controller.engine.actions.requests import ActionRequest, Person
from controller.engine.actions.table import ActionName
from controller.formats.documents.observation import observation_document, read_observation
from controller.formats.text import json_text
from controller.formats.views.domains import VmKind, domains_of
from controller.formats.views.observed_fleet import ObservedFleet
from controller.spec.values import Action
from providers.base import InstanceRequest, PowerOperation, Priority, SingleDelete, TagChange
from providers.simulated import slot_resources
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world import attachments, events
from providers.simulated.world.scenario import (
    Call,
    CallFailure,
    CallFault,
    ForeignInstance,
    ZoneOutage,
)
from providers.slots import ResourceRequest, ResourceType
from tests.harness.running_fleet import NEW, SIZES, RunningFleet, quick, vm
from tests.harness.slot_fleet import SlotFleet, disks_of, with_disks

DISK = "web-slot2-lun0"
pytestmark = pytest.mark.slow


def without_vm(web: SlotFleet, slot: str = "2") -> None:
    """Delete the VM of a slot without Evenkeel, and wait until it is gone."""
    web.by_hand(web.slots[slot].name, SingleDelete())
    web.skip(5)
    web.region.world.run_due_events()


def lose(web: SlotFleet, **identity: Any) -> str:
    """Give up the zone of slot 2, and return it."""
    zone = web.slots["2"].zone
    web.edit(identity={"lostZones": [zone], **identity})
    return zone


@pytest.mark.parametrize("lost", ["nothing", "NIC", "tags"])
def test_missing_disk_is_not_replaced(lost: str) -> None:
    """A slot whose disk is gone gets no empty one, also without its NIC or the tags, until the spec allows that."""
    web = SlotFleet()
    without_vm(web)
    attachments.remove(web.region.world, web.disk_id(DISK))
    if lost == "NIC":
        attachments.remove(web.region.world, ResourceType.NIC.id_of(web.fleet.ref, "web-slot2-nic"))
    if lost == "tags":
        web.write_tags({})
    web.new_process()
    web.run(20)
    assert (web.sent("create", "prepare"), web.stalled) == ([], "SlotUnusable")
    assert f"slot 2: its disk {DISK} is missing; restore it under this name" in web.blocked
    del web.files["2"]
    web.edit(identity={"startEmpty": [2]})
    web.converge()
    assert "remove it from identity.startEmpty" in web.said


def test_restored_disk_is_used() -> None:
    """A disk that a person creates under the slot's name is attached as it is, in its own zone."""
    web = SlotFleet()
    world, zone = web.region.world, web.slots["1"].zone
    without_vm(web)
    attachments.remove(world, web.disk_id(DISK))
    restored = ResourceRequest(web.disk_id(DISK), {}, {"diskSizeGB": 32}, zone, "Premium_LRS")
    slot_resources.put(world, web.fleet.ref, restored)
    slot_resources.write_file(world, restored.id, "first", "first of 2")
    web.converge()
    assert web.slots["2"].zone == zone


def test_unreadable_disk_changes_nothing() -> None:
    """While the disk of a slot cannot be read, each pass fails and sends nothing."""
    web = SlotFleet()
    without_vm(web)
    web.scenario(failures=(CallFault(Call.OBSERVE, CallFailure.FORBIDDEN, 5, instance=DISK),))
    for _ in range(3):
        web.skip(1)
        assert web.one_pass().error is not None
    assert web.requests == []
    web.converge()


@pytest.mark.parametrize("user", ["rescue", vm(99)])
def test_disk_in_use_elsewhere(user: str) -> None:
    """A slot whose disk another VM has waits and names that VM. It is stalled unless that may be a VM of the fleet."""
    web = SlotFleet()
    zone = web.slots["2"].zone
    without_vm(web)
    disk = {"lun": 0, "createOption": "Attach", "managedDisk": {"id": web.disk_id(DISK)}}
    document = {"storageProfile": {"dataDisks": [disk]}}
    rescue = InstanceRequest(user, zone, None, SIZES[0], Priority.REGULAR, {}, document)
    web.region.create_standalone(replace(web.fleet.ref, name=""), rescue)
    web.run(5)
    assert (web.requests, user in web.said) == ([], True)
    assert web.stalled == ("SlotUnusable" if user == "rescue" else None)


def test_disk_that_would_be_deleted() -> None:
    """A VM whose slot's disk a person has set to Delete is neither scaled in nor replaced on request."""
    web = SlotFleet()
    record = web.slots["3"]
    storage = record.document["storageProfile"]
    disks = [{**storage["dataDisks"][0], "deleteOption": "Delete"}]
    document = {**record.document, "storageProfile": {**storage, "dataDisks": disks}}
    web.region.world.store(replace(record, document=document))
    web.ask(record.name)
    web.run(5)
    web.edit(replicas=2)
    web.run(5)
    assert (web.sent("delete"), web.waits) == ([], {"DataDisks"})
    wrong = replace(
        web.plan, steps=(Delete(Reason.SCALE_IN, (Victim(record.name, ""),), inferred=False),)
    )
    assert "together with a disk of its slot" in complaints(web, wrong)


def test_lost_zone_needs_confirmation_and_readable_disks() -> None:
    """Disks are copied only when a person gives their zone up and Azure can read them; the slot keeps address and files."""
    web = SlotFleet(identity={"otherZone": "Snapshot"}, repair={})
    zone, _, address, host = web.identities["2"]
    web.scenario(zone_outages=(ZoneOutage(zone, until=60 * (web.minute + 90)),))
    web.run(60)
    assert web.requests == []
    lose(web, otherZone="Snapshot")
    web.run(15)
    assert (web.sent("create"), "cannot be read" in web.said) == ([], True)
    web.converge()
    assert web.identities["2"][1:] == ([web.disk_id(f"{DISK}-copy1")], address, host)
    assert (web.slots["2"].zone != zone, DISK in web.resources()) == (True, True)


def test_earlier_copy_is_never_used() -> None:
    """After two moves and the loss of the tags, a slot gets the latest copy, although its first zone is allowed again."""
    web = SlotFleet(replicas=2)
    for name in ("second", "third"):
        lose(web, otherZone="Snapshot")
        web.converge()
        web.write(name)
    web.edit(identity={})
    without_vm(web)
    web.write_tags({})
    web.scenario(list_lag=1e6)
    web.until(lambda: "2" in web.slots)
    assert disks_of(web.slots["2"]) == [web.disk_id(f"{DISK}-copy2")]


def test_move_that_has_begun_is_completed() -> None:
    """If the zone is allowed again after the snapshot was taken, the slot still gets the copy, so no old snapshot is left waiting."""
    web = SlotFleet()
    lose(web, otherZone="Snapshot")
    web.until(lambda: web.resources(ResourceType.SNAPSHOT))
    web.edit(identity={})
    web.converge()
    assert disks_of(web.slots["2"]) == [web.disk_id(f"{DISK}-copy1")]


def test_old_snapshot_is_refused() -> None:
    """A snapshot from before the disk's last use is not copied."""
    web = SlotFleet()
    source = {"creationData": {"createOption": "Copy", "sourceResourceId": web.disk_id(DISK)}}
    name = ResourceType.SNAPSHOT.id_of(web.fleet.ref, f"{DISK}-copy1")
    slot_resources.put(web.region.world, web.fleet.ref, ResourceRequest(name, {}, source))
    web.write("later")
    lose(web, otherZone="Snapshot")
    web.run(15)
    assert (web.sent("create", "prepare"), "delete the snapshot" in web.blocked) == ([], True)


def test_zone_that_never_returns() -> None:
    """With ``startEmpty``, a slot whose disk cannot be read gets an empty one in another zone, and the old one is kept."""
    web = SlotFleet()
    web.scenario(zone_outages=(ZoneOutage(web.slots["2"].zone),))
    zone = lose(web)
    web.run(10)
    assert (web.requests, "set identity.otherZone to Snapshot" in web.blocked) == ([], True)
    lose(web, startEmpty=[2])
    web.until(lambda: "2" not in web.slots and not web.region.vm(web.names("delete")[0]))
    del web.files["2"]
    web.converge()
    assert (web.slots["2"].zone != zone, len(web.resources())) == (True, 4)


def test_redundant_disks_need_no_copy() -> None:
    """A slot with a zone-redundant disk leaves a lost zone with the same disk."""
    web = SlotFleet(template=with_disks(storageAccountType="Premium_ZRS"))
    before = web.identities["2"]
    web.scenario(zone_outages=(ZoneOutage(before[0]),))
    lose(web)
    web.converge()
    assert (web.identities["2"][0] != before[0], web.identities["2"][1:]) == (True, before[1:])


def test_lost_vm_is_drawn_as_down() -> None:
    """A VM without a power state in a zone that is given up is not drawn like those that serve."""
    web = SlotFleet()
    name = web.slots["2"].name
    web.scenario(zone_outages=(ZoneOutage(lose(web)),))
    seen = web.preview()
    domains = domains_of(ObservedFleet(web.fleet, seen.observed), seen.plan)
    drawn = (placed for domain in domains for placed in domain.vms)
    assert [placed.name for placed in drawn if placed.kind is VmKind.NOT_READY] == [name]


def test_drained_vm_leaves_a_lost_zone() -> None:
    """A VM that a person has drained is replaced when its zone is given up, and the plan names that as the reason."""
    web = SlotFleet()
    drained = web.slots["2"].name
    web.ask(drained, action=Action.DRAIN)
    web.run(5)
    zone = lose(web, otherZone="Snapshot")
    web.until(lambda: web.plan.victims)
    assert f"identity.lostZones names zone {zone}" in web.plan.deletes[0].victims[0].why
    web.converge()
    assert (web.names("delete"), len(web.serving)) == ([drained], 3)


def test_scale_in_in_a_lost_zone() -> None:
    """A surplus VM that is down with its lost zone is deleted, although another VM is off."""
    web = SlotFleet()
    surplus = web.slots["3"]
    web.by_hand(web.slots["1"].name, PowerOperation.DEALLOCATE)
    web.scenario(zone_outages=(ZoneOutage(surplus.zone),))
    web.skip(5)
    web.edit(replicas=2, identity={"lostZones": [surplus.zone]})
    web.run(5)
    assert web.names("delete") == [surplus.name]


def test_surplus_slot_need_not_move() -> None:
    """A surplus VM whose disks cannot leave a lost zone stalls no fleet while its scale-in waits for a new VM."""
    web = SlotFleet()
    surplus = web.slots["3"]
    without_vm(web)
    web.edit(replicas=2, identity={"lostZones": [surplus.zone]})
    web.one_pass()
    web.until(lambda: web.stalled or web.last.converged)
    assert (web.stalled, web.names("delete")) == (None, [surplus.name])


def test_surplus_slot_is_not_the_reason() -> None:
    """If a surplus VM in a lost zone stays for a stopped VM, the fleet is stalled for that one, not for disks that need not move."""
    web = SlotFleet()
    surplus = web.slots["3"]
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.edit(replicas=2, identity={"lostZones": [surplus.zone]})
    web.run(30)
    assert (web.stalled, web.names("delete")) == ("Availability", [])
    web.by_hand(vm(1), PowerOperation.START)
    web.converge()
    assert web.names("delete") == [surplus.name]


def give_up_and_take_back(web: SlotFleet, other_zone: str) -> None:
    """Name the zone of slot 2 as lost for one pass, and go on without that in a new process."""
    lose(web, otherZone=other_zone)
    web.one_pass()
    web.edit(identity={})
    web.new_process()
    web.run(30)


@pytest.mark.parametrize("is_outdated", [False, True])
def test_lost_zone_is_taken_back(*, is_outdated: bool) -> None:
    """A VM that is being drained for a lost zone serves again when the spec no longer names that zone."""
    web = SlotFleet(drain={"timeoutMinutes": 10})
    if is_outdated:
        web.edit(template=with_disks(NEW))
        web.until(lambda: web.disruption_records)
    name = next(iter(web.disruption_records), vm(2))
    web.edit(identity={"lostZones": [web.vms[name].zone], "otherZone": "Snapshot"})
    web.until(lambda: name not in web.serving)
    web.edit(identity={}, template=with_disks())
    web.new_process()
    web.converge()
    assert (web.names("delete"), len(web.serving)) == ([], 3)


@pytest.mark.parametrize("other_zone", ["Snapshot", "Never"])
@pytest.mark.parametrize("minutes", [0, 10])
@pytest.mark.parametrize("action", [Action.DRAIN, Action.STOP])
def test_request_outlasts_a_lost_zone(action: Action, minutes: int, other_zone: str) -> None:
    """A VM that a person has drained or stopped is still so after its zone was given up and taken back."""
    web = SlotFleet(repair={})
    name = web.slots["2"].name
    web.ask(name, action=action)
    web.run(minutes)
    give_up_and_take_back(web, other_zone)
    assert (web.names("delete"), web.vms.keys() - web.serving) == ([], {name})
    assert (len(web.kinds(name)), web.disruption_records[name].action) == (1, action)


@pytest.mark.parametrize("is_first", [False, True])
def test_replacement_outlasts_a_lost_zone(*, is_first: bool) -> None:
    """A replacement that a person asks for before or after the zone is given up is made, although the zone is taken back."""
    web = SlotFleet(drain={"timeoutMinutes": 5})
    name = web.slots["2"].name
    if not is_first:
        lose(web, otherZone="Snapshot")
        web.one_pass()
    web.ask(name)
    give_up_and_take_back(web, "Snapshot")
    assert web.names("delete") == [name]


def command(web: SlotFleet, action: ActionName, **parameters: Any) -> Change:
    """Write the tags of a command, and send no request."""
    seen = web.preview()
    context = observe_context(web.fleet, seen.observed, seen.memory, web.region.clock.now)
    request = ActionRequest(action=action, person=Person("ana", "user"), **parameters)
    decide = replace_action.decide if action is ActionName.REPLACE else power.decide
    change = decide(request, Situation(web.fleet, context, seen.plan))
    web.write_tags(tag_values.with_value(web.tags, tags.LEAVING, change.tags[tags.LEAVING]))
    return change


@pytest.mark.parametrize("other_zone", ["Snapshot", "Never"])
@pytest.mark.parametrize("arrives", [False, True])
def test_unseen_stop_outlasts_a_lost_zone(other_zone: str, *, arrives: bool) -> None:
    """A stop that Azure does not show yet in the next pass is neither undone nor repeated when the zone is taken back."""
    web = SlotFleet(repair={})
    name = web.slots["2"].name
    lose(web, otherZone=other_zone)
    command(web, ActionName.STOP, instance=name, force=True)
    web.one_pass()
    if arrives:
        web.by_hand(name, PowerOperation.POWER_OFF)
    web.edit(identity={})
    web.run(40)
    assert (web.kinds(name), name in web.disruption_records) == ([], arrives)


@pytest.mark.parametrize("action", [ActionName.REPLACE, ActionName.DRAIN])
def test_commands_name_the_lost_zone(action: ActionName) -> None:
    """A command that would end another replacement says that the spec still asks for this one."""
    web = SlotFleet(drain={"timeoutMinutes": 5})
    name = web.slots["2"].name
    lose(web, otherZone="Snapshot")
    web.one_pass()
    cancel = action is ActionName.REPLACE
    said = " ".join(command(web, action, instance=name, instances=(name,), cancel=cancel).notes)
    web.converge()
    assert web.names("delete") == [name]
    assert "identity.lostZones" in said
    assert "takes the place" not in said


def test_identity_is_not_added_to_vms() -> None:
    """A fleet whose VMs have no slots is not changed after ``identity`` is added, and says what to do."""
    web = RunningFleet(template=with_disks(deleteOption="Detach"), update=quick())
    web.edit(identity={}, template=with_disks(NEW), replicas=2)
    web.run(20)
    assert (web.requests, web.stalled) == ([], "IdentityMismatch")
    assert "first scale the fleet to 0" in web.said


def pool(name: str) -> dict[str, Any]:
    """The fields of a spec with one pool."""
    found = [{"name": name, "replicas": 3, "sizes": SIZES, "template": with_disks()}]
    return {"pools": found, "replicas": None, "sizes": None, "template": None}


KEPT = with_disks(NEW, deleteOption="Detach")


@pytest.mark.parametrize(
    ("before", "edit"),
    [
        ({}, {"identity": None, "template": KEPT}),
        ({}, {"identity": {"keep": ["address"]}, "template": KEPT}),
        ({"identity": {"keep": ["address"]}, "template": KEPT}, {"identity": {}, "replicas": 2}),
        (pool("old"), pool("new")),
    ],
    ids=["removed", "disks-dropped", "disks-added", "pool-renamed"],
)
def test_edit_that_loses_data_is_refused(before: dict[str, Any], edit: dict[str, Any]) -> None:
    """An edit after which the next VM of a slot would not get its data changes nothing."""
    web = SlotFleet(**before)
    web.edit(**edit)
    web.run(20)
    assert (web.requests, web.stalled) == ([], "IdentityMismatch")


def test_copied_vm_is_not_replaced() -> None:
    """A rollout keeps the VM whose tags an unmanaged copy has, because its slot would get no new one."""
    web = RunningFleet(template=with_disks(), identity={}, update=quick(0))
    web.missing = 1
    original = web.vms[vm(2)]
    copy = ForeignInstance(0, "copy", zone="1", scale_set="web", tags=original.tags)
    events.apply(web.region.world, copy, web.region.clock.elapsed)
    web.edit(template=with_disks(NEW))
    web.run(40)
    assert (original.name in web.serving, web.stalled) == (True, "SlotUnusable")
    web.by_hand("copy", TagChange(dict.fromkeys(original.tags)))
    web.until(lambda: web.images[NEW] == 3)


def test_advice_for_a_copy_frees_the_slot() -> None:
    """Adoption is not advised for a copy, because two managed VMs in one slot stop the whole fleet."""
    web = RunningFleet(template=with_disks(), identity={})
    copy = ForeignInstance(0, "copy", zone="1", scale_set="web", tags=web.vms[vm(2)].tags)
    events.apply(web.region.world, copy, web.region.clock.elapsed)
    web.run(2)
    (blocked,) = web.plan.blocked
    assert blocked.detail.endswith(f"; remove the tag {tags.SLOT} from copy, or delete copy")
    web.by_hand("copy", TagChange({tags.SLOT: None}))
    web.converge()
    assert web.stalled is None


def test_vm_without_tags_keeps_its_slot() -> None:
    """A VM that has lost its tags gets no second one beside it, and has its slot again when it is adopted."""
    web = SlotFleet()
    record = web.slots["2"]
    web.by_hand(record.name, TagChange(dict.fromkeys(record.tags)))
    web.run(10)
    assert (web.requests, f"{record.name}, which is not managed" in web.blocked) == ([], True)
    web.edit(adopt=[record.name])
    web.converge()
    web.ask(record.name)
    web.converge()
    assert disks_of(web.slots["2"]) == disks_of(record)


class Released:
    """A provider with only the methods of version 0.1."""

    def __init__(self, region: Any) -> None:
        inner = SimulatedProvider(region)
        for name in ("observe", "catalog", "put_group", "create", "delete", "operate", "sweep"):
            setattr(self, name, getattr(inner, name))


def test_provider_without_slots() -> None:
    """A provider of the released interface runs other fleets, and a spec with ``identity`` gets a clear error."""
    web = RunningFleet(connect=Released, replicas=0)
    web.edit(identity={}, replicas=1)
    web.run(2)
    assert (web.requests, web.last.error.code) == ([], "SlotsNotSupported")


def complaints(web: RunningFleet, wrong: Any) -> str:
    """What the guard says about a plan for the last observation."""
    observed = web.last.observed
    return "\n".join(guard.check(web.fleet, observed, wrong, observed.observed_at))


def test_guard_checks_slots() -> None:
    """The guard rejects a VM for a slot that has one, is not wanted, or whose disk is in another zone or was not read."""
    web = SlotFleet()
    without_vm(web)
    web.one_pass()
    (step,) = web.plan.creates
    assert complaints(web, web.plan) == ""
    for change, words in (
        ({"slot": "1"}, "in slot 1, which web-00000"),
        ({"slot": "4"}, "without a slot that the spec wants"),
        ({"zone": web.slots["1"].zone}, "which is in another zone"),
        ({"attached": ()}, "without a disk or NIC"),
        ({"attached": (web.disk_id("web-slot2-lun7"),)}, "was not read or is in use"),
    ):
        assert words in complaints(web, replace(web.plan, steps=(replace(step, **change),)))
    twice = replace(web.plan, steps=(step, replace(step, instance=vm(9))))
    assert "slot 2 would get 2 VMs" in complaints(web, twice)


def test_saved_observation_has_the_disks() -> None:
    """A saved observation of a slot without a VM gives the same plan."""
    web = SlotFleet()
    without_vm(web)
    seen = web.preview()
    now = seen.observed.observed_at
    text = json_text(observation_document(now, {"web": seen.observed}))
    saved = read_observation(text, "saved.json", [web.fleet])["web"]
    assert plan(web.fleet, saved, seen.memory, now).creates == seen.plan.creates != ()
    assert saved.scale_set.tags[tags.SLOTS] == "1-3:0"


def test_surplus_slot_needs_no_successor() -> None:
    """A request to replace a surplus VM in an excluded zone stalls no fleet while its scale-in waits for a new VM."""
    web = SlotFleet()
    surplus = web.slots["3"]
    without_vm(web)
    web.ask(surplus.name)
    web.edit(replicas=2, placement={"zones": ["1", "2", "3"], "exclude": [surplus.zone]})
    web.one_pass()
    web.until(lambda: web.stalled or web.last.converged)
    assert (web.stalled, web.names("delete")) == (None, [surplus.name])


@pytest.mark.parametrize(
    "limit", [{"maxPerZone": 2}, {"minDomains": 3, "maxSkew": 2, "whenUnsatisfiable": "Block"}]
)
def test_slot_needs_room_in_another_zone(limit: dict[str, Any]) -> None:
    """The two VMs of a zone that is given up stay until the placement allows both successors elsewhere."""
    zones = {"zones": ["1", "2", "3"]}
    web = SlotFleet(replicas=5, placement=zones | limit, update=quick(maxUnavailable=2))
    zone = lose(web, otherZone="Snapshot")
    web.run(20)
    assert (web.stalled, web.names("delete")) == ("SlotUnusable", [])
    assert next(iter(limit)) in web.said
    web.edit(placement=zones)
    web.converge()
    assert (len(web.serving), web.zones[zone]) == (5, 0)


def test_held_surplus_slot_takes_room() -> None:
    """A slot does not leave a zone that is given up for the place of a surplus VM that is held."""
    web = SlotFleet(placement={"zones": ["1", "2", "3"], "maxPerZone": 1})
    web.hold(web.slots["3"].name)
    web.edit(replicas=2)
    lose(web, otherZone="Snapshot")
    web.run(20)
    assert web.names("delete") == []


def test_stop_outlasts_a_cancelled_restart() -> None:
    """A stopped VM stays off if a restart, which was only recorded, is withdrawn."""
    web = SlotFleet(repair={"graceMinutes": 1})
    web.ask(vm(1), action=Action.STOP)
    web.run(10)
    web.ask(vm(1), action=Action.RESTART)
    change = command(web, ActionName.RESTART, instance=vm(1), cancel=True)
    web.run(30)
    assert web.names("start") == []
    assert "stays off until" in change.notes[0]
