"""The order in which VMs are deleted on scale-in, as far as it does not depend on the spread."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import IntEnum
from functools import cached_property
from typing import TYPE_CHECKING, NamedTuple

from controller.core.model.availability import FAILED_OR_EVICTED, NOT_SERVING, Phase, classify
from controller.core.model.tags import REPLACES, SUBSTITUTE_FOR, created_from
from controller.core.placement.spread import DeletePreference
from controller.spec.values import SizeAllocation, VictimAge, VictimOrder
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence
    from datetime import datetime

    from controller.core.model.observed import Member
    from controller.core.model.topology import Topology
    from controller.core.placement.spread import Layout
    from controller.spec.values import Pool, ScaleIn


class Tier(IntEnum):
    """Groups of VMs that are deleted one after the other, regardless of the spread."""

    UNANSWERED = 0
    """An earlier delete request got no response and may still arrive."""
    NAMED = 1
    """Named in ``scaleIn.remove``."""
    FAILED = 2
    """A failed creation or an evicted VM, which would be deleted anyway, under HealthFirst."""
    NOT_SERVING = 3
    """Not serving, under HealthFirst."""
    CLOSED = 4
    """Drained, and failing its probe since then, under HealthFirst. Its hook may be the cause, or it has died."""
    DRAINED = 5
    """Chosen by an earlier pass, and taken out of service."""
    SUBSTITUTE = 6
    """Created to replace a VM of the pool that is kept after all."""
    OUTSIDE = 7
    """In a domain that is not eligible."""
    SPREAD = 8
    """All others: the spread decides."""


class Quality(IntEnum):
    """Groups of VMs in one domain that are deleted one after the other."""

    TO_DRAIN = -1
    """A person has asked for its drain."""
    DEGRADED = 0
    """Its last operation or an extension failed, under HealthFirst."""
    OUTDATED = 1
    """Created from an earlier template."""
    CREATING = 2
    GOOD = 3


@dataclass(frozen=True)
class VictimSelection:
    """Everything that the choice of victims in one pool depends on.

    Attributes:
        pool: The pool.
        scale_in: Scale-in settings of the spec.
        topology: Domains of the fleet.
        layout: Distribution of the VMs of the pool.
        members: VMs of the pool, deletable or not.
        mix: How many VMs of each priority should remain.
        now: Time of the plan.
        unanswered: VMs whose deletion was requested, and got no response or failed.
        drained: VMs that are being drained for a scale-in.
        restarted: VMs that are not among the members, because a substitute stands in during their restart.
        doubles: Members that were created for a place which another one has.
        to_drain: VMs that a person wants drained.
        starting: VMs that are expected to serve soon, each with the deadline for that.
        ranks: The ranks found so far, by VM name.
    """

    pool: Pool
    scale_in: ScaleIn
    topology: Topology
    layout: Layout
    members: Sequence[Member]
    mix: Mapping[Priority, int]
    now: datetime
    unanswered: Collection[str] = ()
    drained: Collection[str] = ()
    restarted: Mapping[str, Member] = field(default_factory=dict)
    doubles: Collection[str] = field(default=(), kw_only=True)
    to_drain: Collection[str] = field(default=(), kw_only=True)
    starting: Mapping[str, datetime] = field(default_factory=dict, kw_only=True)
    ranks: dict[str, VictimRank] = field(default_factory=dict, compare=False, repr=False)

    @property
    def age(self) -> VictimAge:
        """Which VMs go first. With ``autoscale`` the newest, so that a wrong high value does not replace the others."""
        return self.scale_in.age or (VictimAge.NEWEST if self.pool.autoscale else VictimAge.OLDEST)

    @property
    def keeps_shares(self) -> bool:
        """Whether the pool uses several sizes by their weights."""
        is_spread = self.pool.size_allocation is SizeAllocation.CAPACITY_SPREAD
        return is_spread and len(self.pool.sizes) > 1

    @cached_property
    def by_name(self) -> Mapping[str, Member]:
        """The VMs of the pool by name."""
        return {one.name: one for one in self.members}

    @cached_property
    def named(self) -> frozenset[str]:
        """The names in ``scaleIn.remove``, in lower case."""
        return frozenset(one.lower() for one in self.scale_in.remove)

    @cached_property
    def size_ranks(self) -> Mapping[str, int]:
        """The rank of each size of the pool, by its name in lower case."""
        return {choice.name.lower(): choice.rank for choice in self.pool.sizes}


class VictimRank(NamedTuple):
    """The rank of a VM among those in its cell. The lowest is deleted first.

    ``size_rank`` is negative, so that the least preferred size comes first. ``age`` is in seconds, with a sign that
    depends on ``scaleIn.age``. VMs of unknown age come after all others.
    """

    preference: DeletePreference
    size_rank: int
    age_unknown: bool
    age: float
    name: str

    @property
    def by_age(self) -> tuple[bool, float, str]:
        """The rank by age and name alone."""
        return self.age_unknown, self.age, self.name


def preference_of(selection: VictimSelection, member: Member) -> DeletePreference:
    """Return what counts before the spread (the tier), and what counts directly after it."""
    return rank_of(selection, member).preference


def rank_of(selection: VictimSelection, member: Member) -> VictimRank:
    """Return the rank of a VM among those in its cell."""
    if member.name not in selection.ranks:
        selection.ranks[member.name] = _rank(selection, member)
    return selection.ranks[member.name]


def _rank(selection: VictimSelection, member: Member) -> VictimRank:
    preference = DeletePreference(
        _tier(selection, member), quality_of(selection, member), member.deletion_cost
    )
    ranks = selection.size_ranks
    rank = ranks.get(member.instance.size.lower(), max(ranks.values()) + 1)
    created = member.instance.created_at
    sign = 1 if selection.age is VictimAge.OLDEST else -1
    age = sign * created.timestamp() if created else 0.0
    return VictimRank(preference, -rank, created is None, age, member.name)


def is_current(selection: VictimSelection, member: Member) -> bool:
    """Whether a VM was created from the current template. An unknown template counts as current."""
    return member.fingerprint is None or created_from(selection.pool.template, member.fingerprint)


def quality_of(selection: VictimSelection, member: Member) -> Quality:
    """Return what is wrong with a VM, apart from its place."""
    if member.name in selection.to_drain:
        return Quality.TO_DRAIN
    phase = classify(member.instance, selection.now)
    if phase is Phase.DEGRADED and selection.scale_in.order is VictimOrder.HEALTH_FIRST:
        return Quality.DEGRADED
    if not is_current(selection, member):
        return Quality.OUTDATED
    return Quality.CREATING if phase is Phase.CREATING else Quality.GOOD


def most_deleted(selection: VictimSelection) -> dict[Priority, int]:
    """Return how many Regular VMs may be deleted, so that ``baseRegular`` of them remain. Empty without a limit.

    VMs that do not serve, or are deleted by name, may always be deleted. So may those that were created for another one, if
    they are the whole surplus: no other VM goes in their place.
    """
    spot = selection.pool.spot
    if spot is None:
        return {}
    regular = [one for one in selection.members if one.instance.priority is Priority.REGULAR]
    above_base = len(regular) - min(spot.base_regular, selection.pool.count)
    tiers = {one.name: preference_of(selection, one).tier for one in regular}
    exempt = {name for name, tier in tiers.items() if tier < Tier.OUTSIDE}
    # With more doubles than surplus VMs, this many may stay: the Regular ones.
    staying = selection.pool.count - (len(selection.members) - len(selection.doubles))
    if staying < 0:
        return {Priority.REGULAR: max(above_base, len(exempt))}
    doubles = {name for name in tiers.keys() & selection.doubles if tiers[name] >= Tier.SUBSTITUTE}
    deletable = len(exempt - doubles) + max(0, len(doubles) - staying)
    return {Priority.REGULAR: max(above_base, deletable)}


def is_named(selection: VictimSelection, name: str) -> bool:
    """Whether ``scaleIn.remove`` contains a VM."""
    return name.lower() in selection.named


def _is_substitute(selection: VictimSelection, member: Member) -> bool:
    """Whether a VM was created in place of another that is kept. In a rollout, the one with the new template stays."""
    original = member.instance.tags.get(SUBSTITUTE_FOR)
    if original and (back := selection.by_name.get(original)):
        return selection.topology.domain_of(back) in selection.topology.eligible
    name = member.instance.tags.get(REPLACES, "")
    replaced = selection.by_name.get(name) or selection.restarted.get(name)
    if replaced is None:
        # Of two VMs that were created for the same one, the second is as surplus as any other substitute.
        is_second = bool(name) and member.name in selection.doubles
        return is_second and _has_only_substitutes_to_lose(selection)
    return not _is_newer(selection, member, replaced)


def _is_newer(selection: VictimSelection, member: Member, replaced: Member) -> bool:
    return is_current(selection, member) and not is_current(selection, replaced)


def _has_only_substitutes_to_lose(selection: VictimSelection) -> bool:
    """Whether the doubles are the whole surplus, and none is the successor of a rollout, which ranks by the spread."""
    vms = selection.by_name
    return len(vms) - len(selection.doubles) <= selection.pool.count and not any(
        _is_newer(selection, vms[name], replaced)
        for name in selection.doubles
        if (replaced := vms.get(vms[name].instance.tags.get(REPLACES, "")))
    )


def _tier(selection: VictimSelection, member: Member) -> Tier:
    if member.name in selection.unanswered:
        return Tier.UNANSWERED
    if is_named(selection, member.name):
        return Tier.NAMED
    phase = classify(member.instance, selection.now)
    is_by_health = selection.scale_in.order is VictimOrder.HEALTH_FIRST
    if phase in NOT_SERVING and is_by_health:
        return Tier.FAILED if phase in FAILED_OR_EVICTED else Tier.NOT_SERVING
    if member.name in selection.drained:
        return Tier.CLOSED if member.is_closed and is_by_health else Tier.DRAINED
    if _is_substitute(selection, member):
        return Tier.SUBSTITUTE
    is_eligible = selection.topology.domain_of(member) in selection.topology.eligible
    return Tier.SPREAD if is_eligible else Tier.OUTSIDE
