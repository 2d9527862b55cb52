"""What every command and the status page show of one instance."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.disruption import disruption_notes
from controller.core.disruption.disruption_records import out_of_service
from controller.core.lifecycle import drift, extensions
from controller.core.model.availability import LEAVING, Phase, classify, depends_on_unknown_power
from controller.core.model.disruptions import Stage
from controller.core.model.pools import assign_pools
from controller.core.model.reasons import Reason
from controller.core.rollout import adopted
from controller.core.rollout.members import is_updated
from controller.core.rollout.progress import key_of_pool, read_progress
from controller.core.rollout.versions import has_digest, version_of
from controller.core.stateful.names import slot_key
from controller.formats.text import time_text
from controller.formats.views.phrases import lock_word, moment, place_word, state_word
from controller.formats.views.plan_rows import awaits_fleet_deletion
from controller.spec.values import Action
from providers.base import Priority

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.model.availability import Availability
    from controller.core.model.disruptions import Disruption, FieldDrift
    from controller.core.model.observed import Member
    from controller.core.model.steps import Plan
    from controller.core.protection.deletion_blockers import DeletionBlocker
    from controller.formats.views.observed_fleet import ObservedFleet
    from controller.spec.values import Pool
    from providers.base import Failure, Json


@dataclass(frozen=True, slots=True)
class InstanceFacts:
    """One instance as it was observed.

    ``owned``: Evenkeel manages it. ``updated``: Evenkeel created it with the current template and a size of its pool.
    ``obstacle``: what prevents its deletion, None if nothing does.
    ``failure``: why its last operation or an extension failed. ``out_of_service``: it runs, but is drained or being restarted.
    ``power_unknown``: its phase is Running, but Azure shows no power state. ``doubt``: its phase is Running, but its
    availability is unknown.
    """

    name: str
    fleet: str
    zone: str | None
    fault_domain: int | None
    size: str
    priority: str
    phase: Phase
    health: str
    owned: bool
    updated: bool
    obstacle: DeletionBlocker | None
    created_at: datetime | None
    failure: Failure | None
    pool: str = ""
    out_of_service: bool = False
    adopted: bool = False
    slot: str = ""
    warm: bool = False
    quarantined: bool = False
    power_unknown: bool = False
    doubt: Availability | None = None

    @property
    def state(self) -> str:
        """The phase, and whether the VM is out of service or in the warm pool."""
        return state_word(
            self.phase,
            out_of_service=self.out_of_service,
            warm=self.warm,
            quarantined=self.quarantined,
            is_unknown=self.power_unknown or self.doubt is not None,
        )

    @property
    def place(self) -> str:
        """``1`` for a zone, ``FD0`` for a fault domain."""
        return place_word(self.zone, self.fault_domain)

    @property
    def lock(self) -> str:
        """One word for what prevents its deletion."""
        obstacle = self.obstacle
        found = None if obstacle is None else (str(obstacle.reason), obstacle.detail)
        return lock_word(found, owned=self.owned)

    def document(self) -> dict[str, Json]:
        """The facts as JSON."""
        created = time_text(self.created_at) if self.created_at else None
        obstacle = self.obstacle
        return {
            "name": self.name,
            "fleet": self.fleet,
            "zone": self.zone,
            "faultDomain": self.fault_domain,
            "size": self.size,
            "priority": self.priority,
            "state": str(self.phase),
            "health": self.health,
            "owned": self.owned,
            "updated": self.updated,
            "deletable": self.owned and obstacle is None,
            "obstacle": None
            if obstacle is None
            else {"reason": str(obstacle.reason), "detail": obstacle.detail},
            "createdAt": created,
            "failure": None
            if self.failure is None
            else {"code": self.failure.code, "message": self.failure.message},
            "pool": self.pool,
            **({"slot": self.slot} if self.slot else {}),
            **({"outOfService": True} if self.out_of_service else {}),
            **({"warm": True} if self.warm else {}),
            **({"quarantined": True} if self.quarantined else {}),
            **({"powerUnknown": True} if self.power_unknown else {}),
            **({"availabilityUnknown": _doubt_entry(self.doubt)} if self.doubt else {}),
        }


def _doubt_entry(doubt: Availability) -> dict[str, Json]:
    return {"source": str(doubt.source), "cause": doubt.cause}


def instances_of(observed_fleet: ObservedFleet, plan: Plan | None) -> tuple[InstanceFacts, ...]:
    """Return the facts of all instances of a scale set by name, including unmanaged ones."""
    blockers, observed = observed_fleet.blockers(), observed_fleet.observed
    pools = assign_pools(observed_fleet.fleet, observed.owned, observed.observed_at)
    out = out_of_service(observed)
    found = (
        _facts(member, observed_fleet, pools.get(member.name), blockers.by_name.get(member.name))
        for member in observed.members
    )
    not_available = plan.not_available.items() if plan else ()
    if doubts := {
        name: judged
        for name, judged in not_available
        if judged.is_unknown and judged.is_unconfirmed
    }:
        found = (replace(facts, doubt=doubts.get(facts.name)) for facts in tuple(found))
    if warm := {member.name for member in observed.warm}:
        found = (replace(one, warm=one.name in warm) for one in tuple(found))
    if kept := {member.name for member in observed.quarantined}:
        found = (replace(one, quarantined=one.name in kept) for one in tuple(found))
    return tuple(
        replace(one, out_of_service=True) if one.name in out and one.phase is Phase.RUNNING else one
        for one in found
    )


@dataclass(frozen=True, slots=True)
class InstanceTotals:
    """How many VMs of a fleet are up to date and Spot, and when the oldest was created."""

    updated: int
    spot: int
    oldest: datetime | None


def totals_of(observed_fleet: ObservedFleet) -> InstanceTotals:
    """Count the managed VMs. Those that are being deleted or replaced, and warm ones, do not count."""
    observed = observed_fleet.observed
    now, owned, warm = observed.observed_at, observed.owned, {one.name for one in observed.warm}
    pools = assign_pools(observed_fleet.fleet, owned, now)
    counted = [
        one for one in owned if one.name not in warm and classify(one.instance, now) not in LEAVING
    ]
    return InstanceTotals(
        updated=sum(
            one.name in pools and _is_updated(observed_fleet, pools[one.name], one)
            for one in counted
        ),
        spot=sum(one.instance.priority is Priority.SPOT for one in counted),
        oldest=min(filter(None, (one.instance.created_at for one in counted)), default=None),
    )


def drift_of(observed_fleet: ObservedFleet, plan: Plan, name: str) -> tuple[FieldDrift, ...]:
    """Return the fields in which a VM differs from its template; for an adopted one, all that a rollout would look at."""
    fleet, observed = observed_fleet.fleet, observed_fleet.observed
    pools = assign_pools(fleet, observed.owned, observed.observed_at)
    for member in observed.owned:
        if member.name.lower() == name.lower() and member.adopted and member.name in pools:
            return drift.of_adopted(fleet, pools[member.name], member)
    return next((one.fields for one in plan.drift if one.instance.lower() == name.lower()), ())


def replacement_words(plan: Plan, facts: InstanceFacts | None) -> str:
    """Say that a VM is being replaced, or that a later pass replaces or deletes it, and what that waits for; otherwise empty."""
    if facts is None:
        return ""
    if facts.owned and not facts.obstacle and awaits_fleet_deletion(plan):
        return "it is deleted with the fleet, after the hold time"
    found = next((one for one in plan.disruptions if one.instance == facts.name), None)
    if found is None:
        return ""
    if found.reason is Reason.DRIFTED and found.stage is Stage.PENDING:
        return _rollout_words(plan, facts, found)
    return f"it {disruption_notes.describe(found, None)}"


def _rollout_words(plan: Plan, facts: InstanceFacts, found: Disruption) -> str:
    is_replaced = found.action is Action.REPLACE
    if facts.obstacle and is_replaced:
        return "a rollout will replace it when it can be deleted"
    waits = (one.waits for one in plan.rollouts if one.pool == facts.pool and one.waits)
    what = "replace it" if is_replaced else "update it in place"
    return "; the rollout waits: ".join([f"a rollout will {what}", *waits])


def deletable_words(facts: InstanceFacts) -> str:
    """Return ``yes``, or ``no`` with what prevents the deletion, and until when."""
    if not facts.owned:
        return "no: NotOurs: it has no owner tag of this fleet, so Evenkeel never changes it"
    obstacle = facts.obstacle
    if obstacle is None:
        return "yes"
    end = f", until {moment(obstacle.until)}" if obstacle.until else ""
    return f"no: {obstacle.reason}: {obstacle.detail}{end}"


def _facts(
    member: Member,
    observed_fleet: ObservedFleet,
    pool: Pool | None,
    obstacle: DeletionBlocker | None,
) -> InstanceFacts:
    found = member.instance
    phase = classify(found, observed_fleet.observed.observed_at)
    return InstanceFacts(
        slot=slot_key(observed_fleet.fleet, member.instance),
        name=found.name,
        fleet=observed_fleet.fleet.title,
        zone=found.zone,
        fault_domain=found.fault_domain,
        size=found.size,
        priority=str(found.priority),
        phase=phase,
        health=str(found.health),
        owned=member.owned,
        updated=pool is not None and _is_updated(observed_fleet, pool, member),
        obstacle=obstacle,
        created_at=found.created_at,
        failure=found.failure or extensions.failure_of(found),
        pool=member.pool or "",
        adopted=member.adopted,
        power_unknown=phase is Phase.RUNNING and depends_on_unknown_power(found),
    )


def _is_updated(observed_fleet: ObservedFleet, pool: Pool, member: Member) -> bool:
    """Whether a VM is up to date. After ``rollout restart``, only VMs that were created since are."""
    fleet = observed_fleet.fleet
    entries = read_progress(observed_fleet.observed) if fleet.update.rolling else {}
    entry = entries.get(key_of_pool(pool.name)) if entries else None
    if entry is None or not has_digest(version_of(pool), entry.target):
        return is_updated(pool, member)
    if member.adopted and fleet.replaces_adopted:
        return bool(adopted.judge(fleet, pool, entry, [member]).current)
    return is_updated(pool, member, entry.oldest)
