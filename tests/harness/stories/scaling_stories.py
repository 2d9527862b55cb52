"""Stories about fleets that grow, shrink, are renamed or adopt VMs."""

from __future__ import annotations

from controller.spec.values import (
    DeletionMode,
    Placement,
    Quorum,
    Spot,
)
from providers.simulated.world.scenario import Call, CallFailure, CallFault, Scenario
from tests.harness.builders import a_fleet, a_pool
from tests.harness.stories.events import (
    StoryEvent,
    Trigger,
    add_foreign_vm,
    approve,
    delete_vm,
    edit_spec,
    exclude_zones,
    name_victim,
    rename_fleet,
    scale,
    tag_scale_set,
)
from tests.harness.stories.story_run import Story
from tests.harness.stories.story_setup import InitialVM, after, initial_vms

FAULT_DOMAINS = Placement(fault_domains=3)
TWO_ZONES = Placement(zones=("1", "2"))

STORIES = (
    Story(
        "A fleet is created",
        "The scale set is created with reserved serial numbers, then the VMs.",
        ((a_fleet(3), ()),),
        final_counts="1/1/1",
    ),
    Story(
        "A fleet grows",
        "Each VM is created in the zone with the fewest VMs.",
        ((a_fleet(2), initial_vms({"1": 1, "2": 1})),),
        final_counts="2/2/2",
        events=(scale(0, 6),),
    ),
    Story(
        "A fleet shrinks",
        "VMs are deleted from the fullest zones, the oldest first, in one batch.",
        ((a_fleet(9), initial_vms({"1": 3, "2": 3, "3": 3})),),
        final_counts="2/2/1",
        events=(scale(0, 5),),
    ),
    Story(
        "A fleet shrinks by single deletions",
        "The spec asks for single deletions, which Azure rejects under a lock.",
        ((a_fleet(7, deletion=DeletionMode.SINGLE), initial_vms({"1": 3, "2": 2, "3": 2})),),
        final_counts="2/1/1",
        events=(scale(0, 4),),
    ),
    Story(
        "A scale-out is reduced halfway",
        "The replicas are reduced during a scale-out: no running VM is deleted before the new ones run.",
        ((a_fleet(3), initial_vms({"1": 1, "2": 1, "3": 1})),),
        final_counts="2/1/1",
        events=(scale(0, 9), scale(40, 4)),
        scenario=Scenario(list_lag=45),
    ),
    Story(
        "A VM selected for removal is deleted first",
        "The VM is deleted although its zone is not the fullest.",
        ((a_fleet(5), initial_vms({"1": 2, "2": 2, "3": 1})),),
        final_counts="2/2",
        events=(
            name_victim(-1, "3"),
            scale(0, 4),
        ),
    ),
    Story(
        "A zone is excluded",
        "VMs in an excluded zone are deleted first, and none are created there.",
        ((a_fleet(6), initial_vms({"1": 2, "2": 2, "3": 2})),),
        final_counts="3/3",
        events=(exclude_zones(-1, "3"), scale(0, 4), scale(240, 6)),
    ),
    Story(
        "VMs are spread over fault domains",
        "In a scale set without zones, each VM is created in a specific fault domain.",
        (
            (
                a_fleet(1, placement=FAULT_DOMAINS),
                (InitialVM("0"),),
            ),
        ),
        final_counts="3/2/2",
        events=(scale(0, 7),),
    ),
    Story(
        "A zone with double weight gets half of the VMs",
        "Zone 1 has weight 2, the others have weight 1.",
        (
            (
                a_fleet(1, placement=Placement(zones=("1", "2", "3"), weights={"1": 2})),
                initial_vms({"2": 1}),
            ),
        ),
        final_counts="4/2/2",
        events=(scale(0, 8),),
    ),
    Story(
        "Spot and Regular VMs are mixed in two zones",
        "Two VMs and half of the others are Regular. Both zones get the same number of each priority.",
        (
            (
                a_fleet(2, placement=TWO_ZONES, spot=Spot(2, 50)),
                initial_vms({"1": 1, "2": 1}),
            ),
        ),
        final_counts="5/5",
        events=(scale(0, 10),),
    ),
    Story(
        "A mix of Spot and Regular VMs shrinks",
        "In the fullest zone, VMs of the priority with a surplus are deleted first.",
        (
            (
                a_fleet(10, placement=TWO_ZONES, spot=Spot(2, 50)),
                initial_vms({"1": 3, "2": 3}) + initial_vms({"1": 2, "2": 2}, "Spot"),
            ),
        ),
        final_counts="3/2",
        events=(scale(0, 5),),
    ),
    Story(
        "A large scale-in waits for an approval",
        "A plan that deletes more than 30 % and more than 10 VMs waits for an approval, and is then carried out in batches.",
        ((a_fleet(60), initial_vms({"1": 20, "2": 20, "3": 20})),),
        final_counts="2/2/2",
        events=(scale(0, 6), approve(90)),
    ),
    Story(
        "A quorum shrinks one voter at a time",
        "Two of five voters are deleted, the second after the deletion of the first has ended.",
        ((a_fleet(5, quorum=Quorum()), initial_vms({"1": 2, "2": 2, "3": 1})),),
        final_counts="1/1/1",
        events=(scale(0, 3),),
    ),
    Story(
        "A foreign VM is adopted",
        "A foreign VM in the scale set is not touched until the spec lists it in adopt.",
        ((a_fleet(3), initial_vms({"1": 1, "2": 1, "3": 1})),),
        final_counts="2/1/1",
        events=(
            add_foreign_vm(0, "pets-1", "2"),
            edit_spec(120, "adopt pets-1, replicas 4", adopt=("pets-1",), pools=(a_pool(4),)),
        ),
    ),
    Story(
        "A fleet is renamed",
        "With another metadata.name for the same scale set, the VMs stay, and only new VMs have new names.",
        ((a_fleet(3), initial_vms({"1": 1, "2": 1, "3": 1})),),
        final_counts="2/2/2",
        events=(rename_fleet(0, "shop"), scale(60, 6)),
    ),
    Story(
        "A fleet is renamed while it grows",
        "Pending serial numbers keep the fleet name under which they were reserved.",
        ((a_fleet(3), initial_vms({"1": 1, "2": 1, "3": 1})),),
        final_counts="3/2/2",
        events=(
            scale(0, 6),
            StoryEvent(0, rename_fleet(0, "shop").apply, Trigger("create", 1)),
            scale(60, 7),
        ),
        scenario=Scenario(
            failures=(CallFault(Call.CREATE, CallFailure.OUTCOME_UNKNOWN, at=after(0), skip=1),)
        ),
    ),
    Story(
        "A VM is deleted in the portal",
        "The VM is replaced by one with a new name.",
        ((a_fleet(3), initial_vms({"1": 1, "2": 1, "3": 1})),),
        final_counts="1/1/1",
        events=(delete_vm(30, "2"),),
    ),
    Story(
        "A batch deletion is interrupted",
        "The scale set is updated during a batch deletion: some VMs are not deleted, and the next pass plans them again.",
        ((a_fleet(9), initial_vms({"1": 3, "2": 3, "3": 3})),),
        final_counts="2/2/1",
        events=(scale(0, 5), tag_scale_set(22)),
    ),
    Story(
        "Lists lag while a fleet grows",
        "New VMs are missing in the list for 45 seconds. They are read by name, and none is created twice.",
        ((a_fleet(3), initial_vms({"1": 1, "2": 1, "3": 1})),),
        final_counts="2/2/2",
        events=(scale(0, 6),),
        scenario=Scenario(list_lag=45),
    ),
    Story(
        "Lists lag while a fleet shrinks",
        "Deleted VMs stay in the list for 90 seconds. No other VM is deleted instead.",
        ((a_fleet(9), initial_vms({"1": 3, "2": 3, "3": 3})),),
        final_counts="2/1/1",
        events=(scale(0, 6), scale(60, 4)),
        scenario=Scenario(list_lag=90),
    ),
    Story(
        "Lists show deleted VMs for minutes",
        "Deleted VMs stay in the list for five minutes. Read by name they do not exist, and the fleet can grow immediately.",
        ((a_fleet(6), initial_vms({"1": 2, "2": 2, "3": 2})),),
        final_counts="2/2/1",
        events=(scale(0, 3), scale(120, 5)),
        scenario=Scenario(list_lag=300),
    ),
)
