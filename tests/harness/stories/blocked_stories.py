"""Stories about locks, holds, missing capacity, quota, failures and guards."""

from __future__ import annotations

from dataclasses import replace

from controller.spec.values import EvictionPolicy, Placement, Spot, WhenUnsatisfiable
from providers.base import Document, LockLevel, PowerOperation
from providers.simulated.world.scenario import (
    Call,
    CallFailure,
    CallFault,
    CapacityLimit,
    CreationFault,
    CreationOutcome,
    DeletionFault,
    ExtensionFault,
    KnownSubnet,
    Scenario,
    Window,
)
from tests.harness.builders import REF, TEMPLATE, a_fleet, a_pool, with_extensions
from tests.harness.stories.events import (
    Trigger,
    add_nat_gateway,
    change_power,
    evict_spot,
    hang_deletion,
    hold_orphan,
    hold_vm,
    lock_resource_group,
    lock_vms,
    remove_locks,
    report_healthy,
    report_unhealthy,
    scale,
)
from tests.harness.stories.story_run import Story
from tests.harness.stories.story_setup import after, initial_vms

TWO_ZONES = Placement(zones=("1", "2"))
BLOCK = Placement(zones=("1", "2", "3"), when_unsatisfiable=WhenUnsatisfiable.BLOCK)
ZONE_2_FULL = Scenario(capacity=(CapacityLimit(1, zone="2", since=after(0)),))
SUBNET = f"{REF.resource_group_id}/providers/Microsoft.Network/virtualNetworks/net/subnets/web"
IN_SUBNET: Document = {
    "networkProfile": {
        "networkInterfaceConfigurations": [
            {
                "name": "{name}-nic",
                "properties": {
                    "deleteOption": "Delete",
                    "ipConfigurations": [
                        {"name": "ipv4", "properties": {"subnet": {"id": SUBNET}}}
                    ],
                },
            }
        ]
    }
}
WITH_NICS: Document = {
    **TEMPLATE.document,
    "networkProfile": {
        "networkInterfaceConfigurations": [
            {"name": "{name}-nic", "properties": {"primary": True, "deleteOption": "Delete"}}
        ]
    },
}
TWO_EACH = initial_vms({"1": 2, "2": 2, "3": 2})
EVEN = initial_vms({"1": 3, "2": 3, "3": 3})
MIXED = initial_vms({"1": 1, "2": 1}) + initial_vms({"1": 3, "2": 3}, "Spot")

WITH_PROBE = a_fleet(pools=(a_pool(9, template=with_extensions(TEMPLATE, "probe")),))
WITH_EXTENSIONS = a_fleet(pools=(a_pool(3, template=with_extensions(TEMPLATE, "agent", "probe")),))

STORIES = (
    Story(
        "Locked VMs in the fullest zone",
        "Three of the four VMs in the fullest zone are locked: one is deleted there, the others in other zones.",
        ((a_fleet(8), initial_vms({"1": 4, "2": 2, "3": 2})),),
        final_counts="3/1/1",
        events=(lock_vms(-1, "1", 3), scale(0, 5)),
    ),
    Story(
        "Deletions leave orphaned resources",
        "The NICs and disks of two deleted VMs are left. They are marked when first seen and deleted half an hour later, "
        "one in each pass, except for one with a hold.",
        ((a_fleet(pools=(a_pool(4, template=replace(TEMPLATE, document=WITH_NICS)),)), TWO_EACH),),
        final_counts="2/1/1",
        events=(hold_orphan(1500, "web-000001-nic"),),
        scenario=Scenario(deletions=(DeletionFault(times=2),)),
        min_seconds=9000,
    ),
    Story(
        "A subnet has no outbound access",
        "Azure would reject every VM, so nothing is created until the subnet has a NAT gateway.",
        ((a_fleet(pools=(a_pool(3, template=replace(TEMPLATE, document=IN_SUBNET)),)), ()),),
        final_counts="1/1/1",
        events=(add_nat_gateway(400),),
        scenario=Scenario(
            strict=True,
            resources=(REF.resource_group_id,),
            subnets=(KnownSubnet(SUBNET, nat_gateway=False),),
        ),
    ),
    Story(
        "The resource group is locked",
        "Nothing is deleted, and the plan says why.",
        ((a_fleet(9), EVEN),),
        final_counts="3/3/3",
        events=(lock_resource_group(-1), scale(0, 6)),
        min_seconds=600,
        blocked=True,
    ),
    Story(
        "A lock is removed during a scale-in",
        "A lock on the resource group blocks a scale-in until it is removed.",
        ((a_fleet(6), initial_vms({"1": 2, "2": 2, "3": 2})),),
        final_counts="1/1/1",
        events=(lock_resource_group(-1), scale(0, 3), remove_locks(200)),
    ),
    Story(
        "A ReadOnly lock blocks creations",
        "Creations wait until the ReadOnly lock on the resource group is removed.",
        ((a_fleet(3), initial_vms({"1": 1, "2": 1, "3": 1})),),
        final_counts="2/2/2",
        events=(lock_resource_group(-1, LockLevel.READ_ONLY), scale(0, 6), remove_locks(200)),
    ),
    Story(
        "A lock is created between plan and deletion",
        "The final check before the deletion finds a new lock: that VM is kept, and another one is deleted later.",
        ((a_fleet(9), EVEN),),
        final_counts="2/2/2",
        events=(scale(0, 6), lock_vms(0, "1", 1, Trigger("names", 2))),
    ),
    Story(
        "Locks cannot be read",
        "Nothing is deleted until the locks can be read again.",
        ((a_fleet(9), EVEN),),
        final_counts="2/2/2",
        events=(scale(0, 6),),
        scenario=Scenario(locks_unreadable=(Window(after(0), after(200)),)),
        min_seconds=260,
    ),
    Story(
        "Holds expire",
        "A fleet shrinks to zero. Each of its three VMs has a hold and is deleted when that expires.",
        ((a_fleet(3), initial_vms({"1": 1, "2": 1, "3": 1})),),
        final_counts="",
        events=(
            hold_vm(-3, "1", 600),
            hold_vm(-2, "2", 900),
            hold_vm(-1, "3", 1200),
            scale(0, 0),
        ),
        min_seconds=1300,
    ),
    Story(
        "A zone has no capacity and the spread relaxes",
        "Azure accepts a creation in zone 2 and fails it: the failed VM is deleted, and the rest is created in the other zones.",
        ((a_fleet(3), initial_vms({"1": 1, "2": 1, "3": 1})),),
        final_counts="4/4/1",
        events=(scale(0, 9),),
        scenario=ZONE_2_FULL,
    ),
    Story(
        "A zone has no capacity and the spread blocks",
        "With Block the other zones have at most one VM more than zone 2, which is tried again after an hour.",
        ((a_fleet(3, placement=BLOCK), initial_vms({"1": 1, "2": 1, "3": 1})),),
        final_counts="3/3/3",
        events=(scale(0, 9),),
        scenario=Scenario(
            capacity=(CapacityLimit(1, zone="2", since=after(0), until=after(3000)),)
        ),
        min_seconds=7800,
    ),
    Story(
        "All zones have no capacity for an hour",
        "After an hour one VM is created in each zone; the others follow when it runs.",
        ((a_fleet(3, placement=BLOCK), initial_vms({"1": 1, "2": 1, "3": 1})),),
        final_counts="3/3/3",
        events=(scale(0, 9),),
        scenario=Scenario(capacity=(CapacityLimit(3, since=after(0), until=after(3000)),)),
        min_seconds=7800,
    ),
    Story(
        "Quota allows three of ten VMs",
        "Three VMs are created, and seven are blocked without a request to Azure.",
        ((a_fleet(10), ()),),
        final_counts="1/1/1",
        scenario=Scenario(quotas={"standardDSv5Family": 6}),
        min_seconds=900,
        blocked=True,
    ),
    Story(
        "Spot VMs of a zone are evicted and deallocated",
        "Evicted VMs are replaced at once, and deleted one after the other.",
        (
            (
                a_fleet(8, placement=TWO_ZONES, spot=Spot(2, 0, EvictionPolicy.DEALLOCATE)),
                MIXED,
            ),
        ),
        final_counts="4/4",
        events=(evict_spot(0, "2"),),
    ),
    Story(
        "Spot VMs of a zone are evicted and deleted",
        "Azure deletes the evicted VMs; new ones are created after that.",
        ((a_fleet(8, placement=TWO_ZONES, spot=Spot(2, 0, EvictionPolicy.DELETE)), MIXED),),
        final_counts="4/4",
        events=(evict_spot(0, "2"),),
    ),
    Story(
        "One pool replaces another",
        "Each VM of the old pool is kept until a new one serves.",
        (
            (
                a_fleet(0, pools=(a_pool(6, name="old"), a_pool(0, name="new"))),
                initial_vms({"1": 2, "2": 2, "3": 2}, pool="old"),
            ),
        ),
        final_counts="2/2/2",
        events=(scale(0, 0, "old"), scale(0, 6, "new")),
    ),
    Story(
        "A pool grows while another one cannot shrink",
        "Two surplus VMs in one pool do not block creations in the other one.",
        (
            (
                a_fleet(0, pools=(a_pool(5, name="old"), a_pool(0, name="new"))),
                initial_vms({"1": 2, "2": 2, "3": 1}, pool="old"),
            ),
        ),
        final_counts="3/3/2",
        events=(lock_resource_group(-1), scale(0, 3, "old"), scale(30, 3, "new")),
        min_seconds=400,
        blocked=True,
    ),
    Story(
        "A creation fails and is replaced",
        "An accepted creation fails: the VM is deleted, and another one is created in a different zone.",
        ((a_fleet(2), initial_vms({"1": 1, "2": 1})),),
        final_counts="2/2",
        events=(scale(0, 4),),
        scenario=Scenario(
            creations=(
                CreationFault(CreationOutcome.ALLOCATION_FAILED, times=9, at=after(0), zone="3"),
            )
        ),
    ),
    Story(
        "A creation hangs and is replaced",
        "A VM that is still being created after half an hour is deleted and replaced.",
        ((a_fleet(2), initial_vms({"1": 1, "2": 1})),),
        final_counts="1/1/1",
        events=(scale(0, 3),),
        scenario=Scenario(creations=(CreationFault(CreationOutcome.STUCK, at=after(0)),)),
    ),
    Story(
        "A deletion hangs",
        "The fleet waits half an hour for the deletion, and then continues without it.",
        ((a_fleet(6), initial_vms({"1": 2, "2": 2, "3": 2})),),
        final_counts="2/2/1",
        events=(hang_deletion(0, "1"), scale(60, 4), scale(1900, 5)),
        min_seconds=4200,
        blocked=True,
    ),
    Story(
        "An old VM fails to start and is kept",
        "A deallocated VM finds no capacity to start again. It may contain data, so it is not deleted.",
        ((a_fleet(3), initial_vms({"1": 1, "2": 1, "3": 1})),),
        final_counts="1/1/1",
        events=(
            change_power(0, "web-000002", PowerOperation.DEALLOCATE),
            change_power(120, "web-000002", PowerOperation.START),
        ),
        scenario=Scenario(capacity=(CapacityLimit(0, zone="2", since=after(60)),)),
        min_seconds=600,
    ),
    Story(
        "Too many unhealthy VMs block deletions by inference",
        "A VM whose creation has probably failed is kept while half of the fleet is unhealthy.",
        ((WITH_PROBE, EVEN),),
        final_counts="3/3/3",
        events=(report_unhealthy(-1, 4), report_healthy(200)),
        scenario=Scenario(
            creations=(CreationFault(CreationOutcome.ALLOCATION_FAILED, instance="web-000004"),)
        ),
    ),
    Story(
        "Extensions are installed one by one",
        "Each running VM gets its extensions, the second after the first.",
        ((WITH_EXTENSIONS, ()),),
        final_counts="1/1/1",
    ),
    Story(
        "An extension fails",
        "The first extension of one VM fails: the VM is kept, the error is reported, and the installation is not repeated.",
        ((WITH_EXTENSIONS, ()),),
        final_counts="1/1/1",
        scenario=Scenario(extensions=(ExtensionFault("agent", instance="web-000002"),)),
    ),
    Story(
        "Responses to creations are lost",
        "Two requests get no response, and one of them was applied. The names are used again, and no VM is created twice.",
        ((a_fleet(3), initial_vms({"1": 1, "2": 1, "3": 1})),),
        final_counts="2/2/2",
        events=(scale(0, 6),),
        scenario=Scenario(
            failures=(
                CallFault(Call.CREATE, CallFailure.OUTCOME_UNKNOWN, at=after(0), applied=True),
                CallFault(Call.CREATE, CallFailure.OUTCOME_UNKNOWN, at=after(0), skip=1),
            )
        ),
    ),
    Story(
        "The response to a deletion is lost",
        "The batch deletion was applied. The next observation shows it, and no other VM is deleted.",
        ((a_fleet(9), EVEN),),
        final_counts="2/2/2",
        events=(scale(0, 6),),
        scenario=Scenario(
            failures=(
                CallFault(Call.DELETE, CallFailure.OUTCOME_UNKNOWN, at=after(0), applied=True),
            )
        ),
    ),
    Story(
        "The deletion of a failed VM is rejected at first",
        "Azure fails to delete a failed VM: its replacement waits, because there would be one VM too many.",
        ((a_fleet(2), initial_vms({"1": 1, "2": 1})),),
        final_counts="2/2",
        events=(scale(0, 4),),
        scenario=Scenario(
            creations=(
                CreationFault(CreationOutcome.ALLOCATION_FAILED, times=9, at=after(0), zone="3"),
            ),
            failures=(CallFault(Call.DELETE, CallFailure.TRANSIENT, at=after(0)),),
        ),
    ),
    Story(
        "Azure throttles a creation",
        "A throttled creation ends the pass, and the next pass waits for the Retry-After time.",
        ((a_fleet(3), initial_vms({"1": 1, "2": 1, "3": 1})),),
        final_counts="2/2/2",
        events=(scale(0, 6),),
        scenario=Scenario(
            failures=(
                CallFault(Call.CREATE, CallFailure.THROTTLED, at=after(0), skip=1, retry_after=120),
            )
        ),
    ),
)
