"""The fleet document."""

from typing import Annotated, Literal

from pydantic import ConfigDict, Field

from controller.spec.model.autoscale import Autoscale
from controller.spec.model.base import (
    DataCollectionRuleId,
    ListOf,
    NonEmpty,
    NonEmptyListOf,
    SpecModel,
    arm_id,
)
from controller.spec.model.capacity import ONE_NUMBER, Pool, SizeAllocation, Sizes, Spot
from controller.spec.model.control import Limits, Protection, Quorum, ScaleIn, SlotIdentity, Suspend
from controller.spec.model.maintenance import Drain, Operation, Rebalance, Repair
from controller.spec.model.names import (
    Count,
    FleetName,
    HookNames,
    InstanceName,
    Location,
    ResourceGroupName,
    ScaleSetName,
    SubscriptionId,
)
from controller.spec.model.placement import Placement
from controller.spec.model.storage import Backup
from controller.spec.model.template import Template
from controller.spec.model.update import Update

API_VERSION = "evenkeel/v1alpha1"
KIND = "Fleet"
DEFAULTS_KIND = "FleetDefaults"
MAX_DEFAULTS = 8
APPROVE = "evenkeel/approve"
PAUSED_BY, PAUSE_REASON = "pause.evenkeel/by", "pause.evenkeel/reason"
"""Not below ``evenkeel/``, where daemons of earlier versions refuse names that they do not know."""
_OLD_SET = arm_id(
    "a scale set or an availability set", "virtualMachineScaleSets", "availabilitySets"
)


class Metadata(SpecModel):
    """Name, labels and annotations of a fleet."""

    name: FleetName
    """Name of the fleet. Its VMs are called `<name>-000001` and so on."""
    labels: dict[str, str] = Field(default_factory=dict)
    """Labels for `--selector` and the filter of the status page."""
    annotations: dict[str, str] = Field(default_factory=dict)
    """`evenkeel/approve` contains the token that approves a plan. `pause.evenkeel/by` and `pause.evenkeel/reason` say who has set `suspend: true`, and why."""


Feature = Literal["DedicatedHosts", "SpecialtySizes", "UltraDisks", "WriteAccelerator"]


class AzurePlace(SpecModel):
    """The scale set of the fleet. Its ARM id identifies the fleet."""

    subscription: SubscriptionId
    """Id of the subscription."""
    resource_group: ResourceGroupName
    """Name of an existing resource group."""
    location: Location
    """Azure's short name of the location, such as `westeurope`."""
    scale_set: ScaleSetName | None = None
    """Name of the scale set. Absent: the name of the fleet."""
    allow: ListOf[Feature] = ()
    """Features that Azure supports with restrictions in such scale sets, and that are rejected without this entry."""


class Spec(SpecModel):
    """Desired state of the fleet. Set either `sizes`, `template` and `replicas` or `autoscale`, or `pools`."""

    model_config = ConfigDict(
        json_schema_extra={
            "oneOf": [
                {"required": ["sizes", "template"], **ONE_NUMBER},
                {"required": ["pools"]},
            ]
        }
    )

    defaults: Annotated[ListOf[NonEmpty], Field(max_length=MAX_DEFAULTS)] = ()
    """Files beside the spec with `kind: FleetDefaults`, whose settings it uses. Later ones override earlier ones."""
    azure: AzurePlace
    """The scale set of the fleet."""
    replicas: Count | None = None
    """Desired number of VMs."""
    autoscale: Autoscale | None = None
    """Sets the number of VMs from metrics and schedules, instead of `replicas`."""
    spare: Literal["Zone"] | None = None
    """`Zone`: keep enough additional VMs in each pool that `replicas` are left after the loss of a zone. Absent: none."""
    placement: Placement = Placement()
    """How VMs are spread over zones or fault domains."""
    sizes: Sizes | None = None
    """VM sizes in order of preference, or what they must have."""
    size_allocation: SizeAllocation | None = None
    """`Ranked` (default): use the most preferred size that is available. `CapacitySpread`: use all sizes, by weight."""
    spot: Spot | None = None
    """Mix of Spot and Regular VMs. Absent: all VMs are Regular."""
    template: Template | None = None
    """Template of the VMs."""
    pools: NonEmptyListOf[Pool] | None = None
    """Groups of VMs with different templates, such as Linux and Windows."""
    scale_in: ScaleIn = ScaleIn()
    """How scale-in chooses the VMs to delete."""
    update: Update | None = None
    """How running VMs are replaced when their template or sizes are edited. Absent: they are not."""
    repair: Repair | None = None
    """What is done with unhealthy VMs. Absent: they are only reported."""
    drain: Drain | None = None
    """How a VM is taken out of service before it is deleted or restarted. Absent: VMs are not drained."""
    gone_hooks: HookNames = ()
    """Names of hooks that are called for each VM that no longer exists, however it ended, until they answer done."""
    rebalance: Rebalance | None = None
    """Replace VMs to restore the spread and the Spot mix. Absent: only scaling restores them."""
    operations: Annotated[ListOf[Operation], Field(max_length=10)] = ()
    """Actions that are taken once on each VM, such as a restart. At most 10."""
    data_collection_rules: Annotated[ListOf[DataCollectionRuleId], Field(max_length=10)] = ()
    """ARM ids of Azure Monitor's data collection rules, with which each VM is associated. At most 10."""
    backup: Backup | None = None
    """Backups of each VM. Absent: none are started, and none are stopped."""
    protection: Protection = Protection()
    """VMs that must not be deleted."""
    adopt: ListOf[InstanceName] = ()
    """Existing VMs of the scale set that become part of the fleet."""
    adoption_policy: Literal["Keep", "Replace"] = "Keep"
    """`Keep`: rollouts, repair and rebalancing leave adopted VMs alone. `Replace`: they include them, so a rollout replaces those that differ from the template."""
    migrate_from: Annotated[str, *_OLD_SET] | None = None
    """ARM id of a Uniform scale set or an availability set. Its VMs are deallocated step by step while the fleet grows."""
    migration: Literal["Forward", "Paused", "Back"] | None = None
    """Direction of that migration. `Back` starts the old VMs again, and then shrinks the fleet. Absent: `Forward`."""
    limits: Limits = Limits()
    """Guards against unwanted changes."""
    quorum: Quorum | None = None
    """If set, the fleet is a voting group, whose majority must be preserved."""
    identity: SlotIdentity | None = None
    """If set, data disks, address and host name stay with a slot number when its VM is replaced."""
    deletion: Literal["Batch", "Single"] = "Batch"
    """`Batch`: delete several VMs with one request. `Single`: one request per VM, which Azure rejects under a lock."""
    deletion_policy: Literal["Retain", "Delete"] = "Retain"
    """What `state: Absent` does. `Retain`: keep the scale set and its VMs. `Delete`: delete them."""
    deletion_hold_minutes: Annotated[int, Field(ge=10, le=1440)] = 10
    """Minutes that `state: Absent` must be set before `deletionPolicy: Delete` deletes anything."""
    state: Literal["Present", "Absent"] = "Present"
    """`Absent` ends the fleet as `deletionPolicy` says. Setting `Present` again cancels this while it is in progress."""
    suspend: Suspend = False
    """`true`: observe and report, but change nothing. A list: suspend only these processes, each until its time."""
    tags: dict[str, str] = Field(default_factory=dict)
    """Tags of each VM. At most 40, or 30 with `autoscale`, `identity`, `update`, `drain`, `repair`, `rebalance`, `operations`, `backup`, `goneHooks` or `dataCollectionRules`. `naming` and `update.image` each take one more, `goneHooks` two, and `scaleIn.how: Deallocate` five."""
    required_tags: ListOf[NonEmpty] = ()
    """Names of tags that `tags` must contain."""

    @property
    def has_lifecycle(self) -> bool:
        """Whether the spec has a block that acts on running VMs."""
        return any(
            (self.identity, self.update, self.drain, self.repair, self.rebalance, self.operations)
        )


class FleetDocument(SpecModel):
    """A fleet of Azure VMs in a scale set with Flexible orchestration."""

    api_version: Literal["evenkeel/v1alpha1"]
    """Version of the spec format."""
    kind: Literal["Fleet"]
    """Always `Fleet`."""
    metadata: Metadata
    """Name, labels and annotations."""
    spec: Spec
    """Desired state of the fleet."""
