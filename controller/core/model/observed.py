"""Immutable values for the observed state of a fleet, and for what the process remembers between passes."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Protocol

from controller.core.model.availability import is_normal
from controller.core.model.roles import members_in
from controller.core.model.tags import ADOPTED, QUARANTINE, SERIAL, WARM
from providers.base import ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from datetime import datetime, timedelta

    from controller.core.model.availability import Phase
    from controller.core.model.companions import CompanionMemory
    from controller.core.model.cost_limits import CostFacts
    from controller.core.model.hooks import HookAnswer
    from controller.core.model.metric_samples import Series
    from controller.core.model.reasons import Blocked, Prevented
    from controller.core.model.spot_notices import Notices
    from controller.core.model.waits import Wait
    from controller.core.model.waves import Policy
    from controller.spec.values import Action, Autoscale, Fleet, Hold, PoolVersion, Template
    from providers.base import Catalog, Health, Instance, Lock, OrphanedResource, Priority, ScaleSet
    from providers.migration import OldSet
    from providers.slots import SlotResource


MAX_SERIAL = 99_999_999
"""Eight digits: enough for 270 years if a fleet replaces a thousand VMs a day."""
MAX_OPEN_SERIALS = 10_000
"""Ten times the VMs of a full scale set. No pass leaves more serial numbers open."""


@dataclass(frozen=True, slots=True)
class Serials:
    """The serial numbers in ``[floor, next)`` are open: VMs with these numbers may still be created."""

    floor: int
    next: int

    @property
    def is_plausible(self) -> bool:
        """Whether a controller can have written these numbers. This also bounds loops over the open ones."""
        in_range = 1 <= self.floor <= self.next <= MAX_SERIAL
        return in_range and self.next - self.floor <= MAX_OPEN_SERIALS


@dataclass(frozen=True, slots=True)
class Member:
    """One VM of the scale set, with the values of its tags.

    ``owned`` is False for VMs that Evenkeel does not manage and never changes. ``listed`` is False if the VM was
    found only by reading it by name, because the list did not contain it yet. ``fingerprint`` identifies the
    template of the VM; None is unknown and counts as up to date. ``set_up``: it has had all extensions of its template.
    ``is_new``: it is young, and the scale set records that it has not. ``template`` is the one with its fingerprint, if that is
    among the stored ones. ``is_closed``: it fails its probe only since its drain hooks were called, and is taken as healthy.
    """

    instance: Instance
    owned: bool
    pool: str | None = None
    fingerprint: str | None = None
    hold: Hold | None = None
    deletion_cost: int = 0
    listed: bool = True
    set_up: bool = False
    template: Template | None = field(default=None, repr=False, compare=False)
    is_new: bool = False
    is_closed: bool = False
    name: str = field(init=False, repr=False, compare=False)
    """The name of the VM, which is also its instance ID. It is no property, because a plan reads it a hundred times."""
    is_normal: bool = field(init=False, repr=False, compare=False)
    """Whether Azure shows it as running and without a failure. Other sources may still doubt it."""

    def __post_init__(self) -> None:
        _set_name(self, self.instance.name)
        _set_is_normal(self, is_normal(self.instance))

    @property
    def adopted(self) -> bool:
        """Whether Evenkeel did not create the VM but took it over. Version 0.1 had no tag for that."""
        found = self.instance.tags
        has_no_origin = self.fingerprint is None and SERIAL not in found
        return self.owned and (ADOPTED in found or has_no_origin)

    def is_exempt(self, fleet: Fleet) -> bool:
        """Whether rollouts, repair and rebalancing leave the VM alone because it is adopted."""
        return self.adopted and not fleet.replaces_adopted


# Twice as fast as ``object.__setattr__``.
_set_name, _set_is_normal = vars(Member)["name"].__set__, vars(Member)["is_normal"].__set__


@dataclass(frozen=True, slots=True)
class UnavailableOffering:
    """A VM size whose creation failed and that is not requested again before ``until``.

    ``zone`` is a zone or, as ``fd0``, a fault domain; None means all. ``priority`` None means both Regular and Spot.
    ``includes_larger``: sizes of the same family with at least as many vCPUs are unavailable, too.
    ``failures`` counts the failures in a row. ``template`` has the first digits of a template's fingerprint; if it is empty,
    the failure applies to all templates. ``within`` identifies a proximity placement group or capacity reservation to
    which the failure is limited.
    """

    zone: str | None
    size: str
    priority: Priority | None
    until: datetime
    code: str
    includes_larger: bool = False
    failures: int = 1
    template: str = ""
    within: str = ""


@dataclass(frozen=True, slots=True)
class YoungSpotVm:
    """A Spot VM in its first hour that an eviction would delete. ``is_deleted``: Evenkeel deletes it."""

    serial: int
    place: str | None
    size: str
    within: str
    created_at: datetime
    is_deleted: bool = False


@dataclass(frozen=True, slots=True)
class FailedDelete:
    """A VM whose deletion Azure accepted and then failed ``failures`` times. It is requested again at ``until``."""

    instance: str
    failures: int
    failed_at: datetime
    until: datetime
    detail: str


@dataclass(frozen=True, slots=True)
class FailedRequest:
    """An operation on a VM, or a change of a backend pool, that certainly was not made.

    ``subject`` is the name of the VM, or the id of the pool in lower case. It may be requested again at ``until``.
    ``is_refusal``: Azure refused it; otherwise it was not sent or had to wait. ``is_forbidden``: the identity lacks the right.
    ``is_doubtful``: another process may have recorded and sent the same request.
    ``sender`` identifies this process in ``evenkeel-disruptions``.
    """

    subject: str
    action: Action
    at: datetime
    until: datetime
    detail: str = ""
    is_refusal: bool = False
    is_forbidden: bool = False
    is_doubtful: bool = False
    sender: str = ""


@dataclass(frozen=True, slots=True)
class BackendPool:
    """Whether a backend pool may send new connections to each VM in it, by name.

    If ``error`` is set, that is unknown. ``is_lasting``: the pool cannot be read at all, for example without the right.
    """

    enabled: Mapping[str, bool]
    error: str = ""
    is_lasting: bool = False


@dataclass(frozen=True, slots=True)
class Shortage:
    """A schedule that begins at ``starts_at`` and will not get all its VMs."""

    reason: Prevented
    message: str
    starts_at: datetime


@dataclass(frozen=True, slots=True)
class Forecast:
    """The result of checking the schedules of the next day, for the spec with this digest."""

    checked_at: datetime
    spec_digest: str
    shortages: tuple[Shortage, ...]


@dataclass(frozen=True, slots=True)
class ScalingMemory:
    """What a process remembers for the counts of a fleet.

    Attributes:
        replicas: The ``replicas`` that each pool had in its last spec with them.
        observed_at: Time of the last observation.
        members: The managed VMs then.
        starting: VMs that have not served yet, and since when they are starting.
        startups: Start-up times that are not stored yet, with the name of the pool.
        forecast: The latest check of the quota for schedules.
        rules: The ``autoscale`` of the pools then, and the earlier ones that their counts still followed.
        counts: The value of ``evenkeel-replicas`` then.
    """

    replicas: tuple[tuple[str, int], ...] = ()
    observed_at: datetime | None = None
    members: frozenset[str] = frozenset()
    starting: tuple[tuple[str, datetime], ...] = ()
    startups: tuple[tuple[str, timedelta], ...] = ()
    forecast: Forecast | None = None
    rules: tuple[Autoscale, ...] = ()
    counts: str = ""


@dataclass(frozen=True, slots=True)
class Memory:
    """What a process remembers about a fleet from earlier passes and cannot read from Azure.

    Attributes:
        unavailable: Sizes that are not requested for now.
        overshoot_frozen: Whether creations are stopped because too many of them failed.
        deleting_since: When each VM that is being deleted was first observed as such.
        half_open: Refusals that have expired. A single creation tries each of them before others do.
        young_spot: Spot VMs whose disappearance would count as a failed creation.
        orphans_searched_at: When orphaned resources were last searched for.
        members: The VMs that counted at the last observation; None before the first one.
        adopt: The names in ``spec.adopt`` then. A new one is read by name if the list lacks it.
        epoch: Number of the clock in use. It increases when the process adopts another time of day.
        clock_since: When the clock in use was adopted; None if there has been only one.
        created: Names of open serial numbers whose VM was observed at least once.
        all_known_below: All VMs with a lower serial number were known at the last observation; None if no
            observation has been complete yet.
        unanswered_deletes: VMs whose delete request got no response, with its time (None if the clock has been
            set since).
        owned_by_deleted: ARM ids in lower case of NICs and disks that Azure deletes together with a VM, as read immediately
            before this process deleted the VM, with the name of that VM.
        deleted_created_at: When each of these VMs was created, because a later one can have its name.
        failed_deletes: VMs whose deletion failed after Azure had accepted it.
        not_serving_since: The phase of each VM that does not run or fails a probe, and when it was first observed in it.
        unconfirmed_since: Since when each other VM has been starting or unknown.
        seen_starting: Those of them that Azure was starting meanwhile.
        marked_at: When each VM was first seen marked for a change in place; None if it was before the first pass.
        requested_at: When Evenkeel last restarted or changed each VM, also after the record of that has ended.
        health_reports: The health of VMs for which the list shows none, and when it was read by name.
        is_first_pass: Whether the latest observation is the first since this process got the fleet; None before it.
        outages: When each outage of ``Plan.outages`` was last seen.
        excused_until: That of the last plan.
        lasting_wait: That of the last plan.
        hook_answers: The latest answers of hooks.
        cleaned_up: VMs whose ``Gone`` hooks are done, while the scale set still records them.
        failed_requests: Operations and changes of backend pools that were not made.
        versions: Templates and sizes that the pools have or had; None before the store has been read.
        stored_versions: Digests of those that are in the store.
        versions_read_at: When the store was last read.
        store_unread_since: Since when each read of it has failed; None if the last one succeeded.
        store_error: Why the store could not be read or written then; empty if it could.
        images: Whether each image exists, and when that was read.
        tagged: VMs that were given the tags of the spec, with a digest of these tags and the time.
        untagged: The same for VMs for which Azure has refused these tags, the oldest refusal first.
        companions: What is known about rules, vaults and backend health; None if the fleet uses none of them.
        answered_creates: Names of open serial numbers that this process reserved and whose requests were all
            answered, so that none can arrive late.
        scaling: What is needed to decide the counts of pools.
        proven_surges: How many substitutes each pool had when Azure had no capacity for another, and when that was.
        answered_reservation: The time of the reservation on the scale set for which that is known.
        is_batch_refused: Whether the scale set takes no batch deletion, so that VMs are deleted one by one.
        waits: What Azure is doing for the VMs, and how long that has taken before.
        follow_ups: How many passes in a row have recorded something with which the next one continues.
        round_held_since: Since when replacements have waited for new VMs that are about to serve.
        exact_times: When times in the tags, which are rounded up, were first known to be stored.
        pause: The tag ``evenkeel-pause`` at the last observation, if it paused the fleet.
        set_up: Names and creation times of the VMs that had had all their extensions at the last observation.
    """

    unavailable: tuple[UnavailableOffering, ...] = ()
    overshoot_frozen: bool = False
    deleting_since: tuple[tuple[str, datetime], ...] = ()
    half_open: tuple[UnavailableOffering, ...] = ()
    orphans_searched_at: datetime | None = None
    members: tuple[str, ...] | None = None
    adopt: frozenset[str] = field(default=frozenset(), kw_only=True)
    epoch: int = 0
    clock_since: datetime | None = None
    created: tuple[str, ...] = ()
    all_known_below: int | None = None
    unanswered_deletes: tuple[tuple[str, datetime | None], ...] = ()
    answered_creates: tuple[str, ...] = ()
    owned_by_deleted: tuple[tuple[str, str], ...] = ()
    failed_deletes: tuple[FailedDelete, ...] = ()
    answered_reservation: datetime | None = None
    not_serving_since: tuple[tuple[str, Phase, datetime], ...] = ()
    unconfirmed_since: tuple[tuple[str, datetime], ...] = ()
    seen_starting: frozenset[str] = field(default=frozenset(), kw_only=True)
    requested_at: tuple[tuple[str, datetime], ...] = field(default=(), kw_only=True)
    marked_at: tuple[tuple[str, datetime | None], ...] = field(default=(), kw_only=True)
    health_reports: tuple[tuple[str, Health, datetime], ...] = ()
    is_first_pass: bool | None = None
    outages: tuple[tuple[str, datetime], ...] = ()
    excused_until: datetime | None = field(default=None, kw_only=True)
    hook_answers: tuple[HookAnswer, ...] = ()
    failed_requests: tuple[FailedRequest, ...] = ()
    versions: tuple[PoolVersion, ...] | None = field(default=None, repr=False)
    stored_versions: frozenset[str] = frozenset()
    versions_read_at: datetime | None = None
    store_unread_since: datetime | None = field(default=None, kw_only=True)
    store_error: str = ""
    images: tuple[tuple[str, bool | None, datetime], ...] = ()
    tagged: tuple[tuple[str, str, datetime], ...] = ()
    untagged: tuple[tuple[str, str, datetime], ...] = field(default=(), kw_only=True)
    companions: CompanionMemory | None = field(default=None, repr=False)
    scaling: ScalingMemory = field(default=ScalingMemory(), compare=False)
    cleaned_up: frozenset[str] = frozenset()
    young_spot: tuple[YoungSpotVm, ...] = ()
    proven_surges: tuple[tuple[str, int, datetime], ...] = ()
    lasting_wait: Blocked | None = None
    is_batch_refused: bool = False
    waits: tuple[Wait, ...] = field(default=(), compare=False)
    follow_ups: int = field(default=0, compare=False)
    round_held_since: datetime | None = field(default=None, compare=False)
    exact_times: tuple[tuple[str, datetime], ...] = ()
    pause: str = ""
    set_up: frozenset[tuple[str, datetime | None]] = field(default=frozenset(), compare=False)
    deleted_created_at: tuple[tuple[str, datetime], ...] = field(default=(), compare=False)


@dataclass(frozen=True, slots=True)
class Removal:
    """How many of the VMs that a fleet had ``before`` are ``removed`` because its spec asks for it.

    ``groups`` are what the fleet has in common with the one that is planned: source, resource group, subscription.
    """

    groups: frozenset[str]
    before: int
    removed: int


class OtherRollouts(Protocol):
    """What the rollouts of all fleets mean for one that waits. Waves are counted from 0."""

    @property
    def read_at(self) -> datetime:
        """When the reading of the fleets began."""
        ...

    def edit_obstacle(self, wave: int) -> Blocked | None:
        """Return the first earlier wave that is not complete."""
        ...

    def image_obstacle(self, wave: int, image: str, version: str) -> Blocked | None:
        """Return the first earlier wave that has not proven a version of an image."""
        ...

    def limit_obstacle(self, fleet: Fleet, queued_at: datetime) -> Blocked | None:
        """Return that too many fleets roll out, or have waited longer."""
        ...


@dataclass(frozen=True, slots=True)
class Waves:
    """The operator's waves. ``overview`` is read only while the fleet waits."""

    policy: Policy
    overview: OtherRollouts | None = None


@dataclass(frozen=True, slots=True)
class Observed:
    """The state of one fleet at ``observed_at``.

    Attributes:
        observed_at: Time of the observation.
        exists: Whether the scale set exists.
        members: All VMs of the scale set, also those that Evenkeel does not manage.
        locks: Azure locks; None if they could not be read.
        serials: Open serial numbers; None if the scale set has no such tag.
        reserved_at: When the open serial numbers were reserved.
        retried_at: When one of them was last requested again while an earlier request could still arrive.
        scale_set: Properties of the scale set; None if they were not read, although it may exist.
        catalog: VM sizes and quotas; None if unknown, and then no size is ruled out.
        orphans: Resources that deleted VMs may have left behind; None if they were not searched for.
        clock_since: As in ``Memory``.
        exact_times: As in ``Memory``.
        others: The removals of other fleets. They are read only if this one is to lose VMs.
        same_name: Scale sets of fleets with this name that no spec names. A daemon reads them before it creates one.
        versions: Templates and sizes that the pools have or had, for rollbacks and changes in place.
        versions_error: Why stored ones that the scale set refers to could not be read; empty if they could.
        backend_pools: Backend pools of the templates and VMs by id in lower case. They are read only while VMs are marked.
        maybe_drained: VMs that a hook may have drained, if the records of that were lost with the tags.
        missing_images: Images in use that no longer exist.
        slots: The disks, snapshots and NICs of each slot that lacks a VM or is about to, by its key. Others are not read.
        decided_counts: The value of the tag ``evenkeel-replicas`` that this pass has decided; None if it decides none.
        old_set: The set of ``spec.migrateFrom``; None if it was not read, cannot be read or does not exist.
        old_set_error: Why it cannot be read; empty if Azure has answered, None if it was not asked.
        image_versions: The versions of the images that the fleet follows, by key; without those that could not be read.
        waves: The operator's waves; None if there are none.
        costs: Cost limits and paid sizes; None if the fleet has none.
        recovered_warm: VMs that are taken as the warm pool, although no tag says so any more.
        notices: The eviction notices that the daemon has accepted; None without any.
        jobs: The metric of ``scaleIn.idleFirst``; None if this process reads no metrics.
        gone: VMs whose ``Gone`` hooks are due, and that a read by name has not found.
        has_lost_pause: The pause in the tags of ``scale_set`` is that of ``Memory``, and has to be written again.
    """

    observed_at: datetime
    exists: bool
    members: tuple[Member, ...]
    locks: tuple[Lock, ...] | None
    serials: Serials | None = None
    reserved_at: datetime | None = None
    retried_at: datetime | None = None
    scale_set: ScaleSet | None = None
    catalog: Catalog | None = None
    orphans: tuple[OrphanedResource, ...] | None = None
    clock_since: datetime | None = None
    others: tuple[Removal, ...] = ()
    same_name: tuple[str, ...] = ()
    versions: tuple[PoolVersion, ...] = field(default=(), repr=False)
    versions_error: str = ""
    backend_pools: Mapping[str, BackendPool] = field(default_factory=dict)
    missing_images: frozenset[str] = frozenset()
    slots: Mapping[str, tuple[SlotResource, ...]] = field(default_factory=dict)
    decided_counts: str | None = None
    recovered_warm: frozenset[str] = frozenset()
    image_versions: Mapping[str, tuple[str, ...]] = field(default_factory=dict, repr=False)
    waves: Waves | None = field(default=None, repr=False, compare=False)
    costs: CostFacts | None = field(default=None, repr=False, compare=False)
    old_set: OldSet | None = None
    old_set_error: str | None = None
    jobs: Series | None = field(default=None, repr=False)
    gone: tuple[str, ...] = ()
    notices: Notices | None = field(default=None, repr=False)
    exact_times: tuple[tuple[str, datetime], ...] = ()
    has_lost_pause: bool = False
    maybe_drained: frozenset[str] = frozenset()
    results: dict[str, Any] = field(default_factory=dict, init=False, repr=False, compare=False)
    """What was computed from this observation. A changed copy starts without results."""

    def cached[Result](self, key: str, compute: Callable[[], Result]) -> Result:
        """Compute a result that depends only on this observation once. Callers must not change it."""
        if key not in self.results:
            self.results[key] = compute()
        result: Result = self.results[key]
        return result

    @property
    def owned(self) -> tuple[Member, ...]:
        """The managed VMs without a role, in the order of ``members``."""
        if apart := {member.name for member in self.with_role}:
            return tuple(member for member in self.managed if member.name not in apart)
        return self.managed

    @property
    def with_role(self) -> tuple[Member, ...]:
        """The VMs that are warm, kept or in quarantine. They have a pool, but take no place in it."""
        return self.warm + self.quarantined

    @property
    def quarantined(self) -> tuple[Member, ...]:
        """The VMs that are kept without traffic, unless they are being deleted."""
        return self.cached(QUARANTINE, lambda: members_in(self, QUARANTINE))

    @property
    def managed(self) -> tuple[Member, ...]:
        """All managed VMs, in the order of ``members``."""
        return self.cached("managed", lambda: tuple([one for one in self.members if one.owned]))

    @property
    def abnormal(self) -> tuple[Member, ...]:
        """Those of ``owned`` that Azure does not show as running, or with a failure."""
        return self.cached(
            "abnormal", lambda: tuple([one for one in self.owned if not one.is_normal])
        )

    @property
    def warm(self) -> tuple[Member, ...]:
        """The VMs of the warm pool, whatever their power state, unless they are being deleted."""
        listed = self.cached(WARM, lambda: members_in(self, WARM))
        if not self.recovered_warm:
            return listed
        names = self.recovered_warm.union(member.name for member in listed)
        return tuple(
            member
            for member in self.managed
            if member.name in names
            if member.instance.provisioning_state is not ProvisioningState.DELETING
        )
