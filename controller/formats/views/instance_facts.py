"""The one view of a VM, which every command and the status page render."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.core.disruption import disruption_notes
from controller.core.disruption.disruption_records import out_of_service
from controller.core.lifecycle import drift, extensions
from controller.core.model.availability import LEAVING, Phase, classify, depends_on_unknown_power
from controller.core.model.disruptions import Stage
from controller.core.model.pools import read_pools
from controller.core.model.reasons import Reason
from controller.core.rollout import adopted
from controller.core.rollout.members import is_updated
from controller.core.rollout.progress import key_of_pool, read_progress
from controller.core.rollout.versions import has_digest, version_of
from controller.core.stateful.names import slot_key
from controller.core.status.spec_match import running_vms
from controller.formats.text import time_text
from controller.formats.views.disruption_entries import disruption_entry
from controller.formats.views.phrases import moment
from controller.formats.views.plan_rows import awaits_fleet_deletion
from controller.spec.values import Action
from providers.base import Priority
from providers.documents import mapping_in

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from controller.core.model.availability import Availability
    from controller.core.model.disruptions import Disruption, FieldDrift
    from controller.core.model.observed import Member
    from controller.core.model.steps import Plan
    from controller.core.protection.deletion_blockers import DeletionBlocker
    from controller.formats.views.observed_fleet import ObservedFleet
    from controller.spec.values import Pool
    from providers.base import Failure, Instance, Json
    from providers.companions import NatPort


@dataclass(frozen=True, slots=True)
class InstanceFacts:
    """One instance as it was observed.

    ``owned``: Evenkeel manages it. ``updated``: Evenkeel created it with the current template and a size of its pool.
    ``obstacle``: what prevents its deletion, None if nothing does.
    ``failure``: why its last operation or an extension failed. ``out_of_service``: it runs, but is drained or being restarted.
    ``power_unknown``: its phase is Running, but Azure shows no power state. ``doubt``: its phase is Running, but its
    availability is unknown. ``ready``: it serves, and counts in ``FleetFacts.ready``. ``replacing``: another VM is
    created in its place. ``work``: what is being done with it. ``address``, ``host_name`` and ``image_version`` are
    None if unknown, and ``ports`` are empty unless they were read.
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
    ready: bool = False
    replacing: bool = False
    work: Disruption | None = None
    address: str | None = None
    host_name: str | None = None
    image_version: str | None = None
    ports: Sequence[NatPort] = ()

    def document(self) -> dict[str, Json]:
        """The facts as JSON, from which all tables are made. Rare facts have a key only while they apply."""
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
            "replacing": self.replacing,
            **({"disruption": disruption_entry(self.work)} if self.work else {}),
            **({"ports": [_port_entry(one) for one in self.ports]} if self.ports else {}),
            "ready": self.ready,
            "address": self.address,
            "hostName": self.host_name,
            "imageVersion": self.image_version,
        }


def _doubt_entry(doubt: Availability) -> dict[str, Json]:
    return {"source": str(doubt.source), "cause": doubt.cause}


def _port_entry(port: NatPort) -> Json:
    return {"rule": port.rule, "address": port.address or None, "port": port.port}


@dataclass(frozen=True, slots=True)
class Endpoints:
    """Where VMs are reached, which a pass does not read. ``addresses`` are by name in lower case, ``ports`` by name."""

    addresses: Mapping[str, str] = field(default_factory=dict)
    ports: Mapping[str, Sequence[NatPort]] = field(default_factory=dict)


NO_ENDPOINTS = Endpoints()


def instances_of(
    observed_fleet: ObservedFleet, plan: Plan | None = None, endpoints: Endpoints = NO_ENDPOINTS
) -> tuple[InstanceFacts, ...]:
    """Return the facts of all VMs of a scale set by name, including unmanaged ones."""
    fleet, observed = observed_fleet.fleet, observed_fleet.observed
    blockers, out = observed_fleet.blockers().by_name, out_of_service(observed)
    pools = read_pools(fleet, observed)
    warm, kept = ({one.name for one in some} for some in (observed.warm, observed.quarantined))
    not_available = plan.not_available if plan else {}
    ready = {one.name for one in running_vms(fleet, observed, plan).certain} if plan else ()
    work = {one.instance: one for one in plan.disruptions} if plan else {}
    replacing = frozenset(plan.replacing if plan else ())

    def facts(member: Member) -> InstanceFacts:
        name, found, judged = member.name, member.instance, not_available.get(member.name)
        phase = classify(found, observed.observed_at)
        return InstanceFacts(
            name=name,
            fleet=fleet.title,
            zone=found.zone,
            fault_domain=found.fault_domain,
            size=found.size,
            priority=str(found.priority),
            phase=phase,
            health=str(found.health),
            owned=member.owned,
            updated=name in pools and _is_updated(observed_fleet, pools[name], member),
            obstacle=blockers.get(name),
            created_at=found.created_at,
            failure=found.failure or extensions.failure_of(found),
            pool=member.pool or "",
            out_of_service=name in out and phase is Phase.RUNNING,
            adopted=member.adopted,
            slot=slot_key(fleet, found),
            warm=name in warm,
            quarantined=name in kept,
            power_unknown=phase is Phase.RUNNING and depends_on_unknown_power(found),
            doubt=judged if judged and judged.is_unknown and judged.is_unconfirmed else None,
            ready=name in ready,
            replacing=name in replacing,
            work=work.get(name),
            address=endpoints.addresses.get(name.lower()),
            host_name=_host_name(found),
            image_version=found.image_version,
            ports=endpoints.ports.get(name, ()),
        )

    return tuple(map(facts, observed.members))


def _host_name(instance: Instance) -> str | None:
    name = instance.host_name or mapping_in(instance.document or {}, "osProfile").get(
        "computerName"
    )
    return name if isinstance(name, str) else None


@dataclass(frozen=True, slots=True)
class InstanceTotals:
    """How many VMs of a fleet are up to date and Spot, and when the oldest was created."""

    updated: int
    spot: int
    oldest: datetime | None


def totals_of(observed_fleet: ObservedFleet) -> InstanceTotals:
    """Count the managed VMs. Those that are being deleted or replaced, warm or in quarantine do not count.

    As in a rollout, a VM is up to date when its creation has ended, whether it serves or not.
    """
    observed = observed_fleet.observed
    now, apart = observed.observed_at, {one.name for one in observed.warm + observed.quarantined}
    pools = read_pools(observed_fleet.fleet, observed)
    phases = {one.name: classify(one.instance, now) for one in observed.owned}
    counted = [
        one for one in observed.owned if one.name not in apart and phases[one.name] not in LEAVING
    ]
    created = (
        one for one in counted if one.name in pools and phases[one.name] is not Phase.CREATING
    )
    return InstanceTotals(
        updated=sum(_is_updated(observed_fleet, pools[one.name], one) for one in created),
        spot=sum(one.instance.priority is Priority.SPOT for one in counted),
        oldest=min(filter(None, (one.instance.created_at for one in counted)), default=None),
    )


def drift_of(observed_fleet: ObservedFleet, plan: Plan, name: str) -> tuple[FieldDrift, ...]:
    """Return the fields in which a VM differs from its template; for an adopted one, all that a rollout would look at."""
    fleet, observed = observed_fleet.fleet, observed_fleet.observed
    pools = read_pools(fleet, observed)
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
    found = facts.work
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
