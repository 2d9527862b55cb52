"""What the writers of an audit trail last observed of a fleet.

It outlives a process, so that the next one notices VMs that were deleted meanwhile, and knows since when a VM has been in its
state. No plan depends on it.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import lru_cache
from typing import TYPE_CHECKING

from controller.core.audit.records import MAX_LAG
from controller.core.model.availability import Phase, classify
from controller.core.model.reasons import Reason
from controller.core.model.tags import REPLACES
from controller.core.status.problems import PROBLEM_PHASES

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping
    from datetime import datetime

    from controller.core.model.events import Event
    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Create, Plan
    from providers.base import Failure

MAX_UNOBSERVED = timedelta(hours=1)
"""After a longer time without an observation, the duration of a state starts again: the VM may have recovered meanwhile."""

MAX_EVENTS = 50
"""How many deleted VMs of a fleet are listed. The audit trail has all."""

_NOT_REPLACED = frozenset({Reason.SCALE_IN, Reason.POOL_REMOVED, Reason.TOMBSTONE})


@dataclass(frozen=True, slots=True)
class KnownVm:
    """One managed VM.

    Attributes:
        phase: Its phase at the last observation; ``since`` is the first observation in it.
        requested: The reason of a deletion that was accepted or not answered at ``requested_at``; empty if there was
            none, or the VM has outlived it.
        deletion_failed: Whether Azure has reported that this deletion failed.
        has_successor: Whether a VM was created in its place.
        failure: Identifies its last recorded failure; ``correlation_id`` is that of the request which has failed.
        patches: Identifies the last recorded result of an installation of patches.
    """

    phase: Phase
    since: datetime
    priority: str
    pool: str = ""
    zone: str = ""
    eviction_policy: str = ""
    requested: str = ""
    deletion_failed: bool = False
    has_successor: bool = False
    failure: str = ""
    correlation_id: str = ""
    requested_at: datetime | None = None
    patches: str = ""


@dataclass(frozen=True, slots=True)
class KnownFleet:
    """The VMs of a fleet at ``seen_at``, by name.

    ``vacancies`` are deleted VMs that still lack a successor, ``deletions`` the events of the latest deleted VMs, and
    ``drift`` the last recorded counts of ``drift_counts``. ``spec`` is the digest of the last pass; ``spec_after`` is the
    number of the last record before the first pass with this digest, and ``edits_after`` the same for the previous one.
    """

    seen_at: datetime | None = None
    vms: Mapping[str, KnownVm] = field(default_factory=dict)
    vacancies: Mapping[str, KnownVm] = field(default_factory=dict)
    deletions: tuple[Event, ...] = ()
    drift: Mapping[str, int] = field(default_factory=dict)
    spec: str = ""
    spec_after: int = 0
    edits_after: int = 0

    def is_recent(self, now: datetime, limit: timedelta = MAX_UNOBSERVED) -> bool:
        """Whether the fleet was observed a short while ago."""
        return self.seen_at is not None and abs(now - self.seen_at) <= limit

    def first_seen(self, now: datetime) -> Iterator[tuple[str, Phase, datetime]]:
        """Yield when each VM that does not work was first observed in its phase."""
        for name, one in self.vms.items() if self.is_recent(now) else ():
            if one.phase in PROBLEM_PHASES:
                yield name, one.phase, one.since

    def correlation_id(self, name: str, failure: Failure | None) -> str:
        """Return the correlation id of the request that led to a failure of a VM; empty if it is unknown."""
        found = self.vms.get(name)
        is_same = found and failure and found.failure == failure_identity(failure)
        return found.correlation_id if found and is_same else ""


@lru_cache(maxsize=256)
def shared(vm: KnownVm) -> KnownVm:
    """Return one object for equal values. Most VMs of a fleet differ only in their zone."""
    return vm


def failure_identity(failure: Failure) -> str:
    """Return a text that tells a failure from other ones of its VM."""
    return f"{failure.code} {failure.at and failure.at.isoformat()}"


def unlisted(known: KnownFleet, observed: Observed) -> list[str]:
    """Return the known VMs that an observation lacks. They count as deleted only after they were read by name."""
    present = {one.name.lower() for one in observed.members}
    return [name for name in known.vms if name.lower() not in present]


def may_be_reconciled_elsewhere(known: KnownFleet, observed: Observed, plan: Plan) -> bool:
    """Whether a fleet that has lost VMs looks as if another Evenkeel had deleted them: it has unknown ones, or lacks none."""
    has_new = any(one.name not in known.vms and not one.adopted for one in observed.owned)
    return has_new or plan.observed >= plan.desired


def after_observation(known: KnownFleet, observed: Observed, gone: Collection[str]) -> KnownFleet:
    """Update the VMs. ``gone`` were read by name and do not exist."""
    now, is_recent = observed.observed_at, known.is_recent(observed.observed_at)
    deleted_at = {one.subject: one.at for one in known.deletions}
    replaced = {one.instance.tags.get(REPLACES) for one in observed.members}
    vms = {name: one for name, one in known.vms.items() if name not in gone}
    for member in observed.members:
        before = vms.get(member.name)
        if before is None and (not member.owned or _is_outdated(member, deleted_at, now)):
            continue
        found = _observed(member, before, now, is_recent=is_recent)
        found = replace(found, has_successor=True) if member.name in replaced else found
        vms[member.name] = found if found is before else shared(found)
    vacant = {name: known.vms[name] for name in gone if _lacks_successor(known.vms[name])}
    return replace(known, seen_at=now, vms=vms, vacancies={**known.vacancies, **vacant})


def with_spec(known: KnownFleet, digest: str, last_record: int) -> KnownFleet:
    """Note the digest of the spec with which a pass is made."""
    if digest == known.spec:
        return known
    return replace(known, spec=digest, spec_after=last_record, edits_after=known.spec_after)


def _is_outdated(member: Member, deleted_at: Mapping[str, datetime | None], now: datetime) -> bool:
    """Whether a list that lags still shows a deleted VM."""
    deleted, created = deleted_at.get(member.name), member.instance.created_at
    return (
        deleted is not None and now - deleted <= MAX_LAG and (created is None or created <= deleted)
    )


def _observed(member: Member, before: KnownVm | None, now: datetime, *, is_recent: bool) -> KnownVm:
    instance, phase = member.instance, classify(member.instance, now)
    policy = str((instance.document or {}).get("evictionPolicy") or "")
    has_failed = instance.deletion_failure is not None
    if before is None:
        before = KnownVm(phase, now, str(instance.priority), zone=instance.zone or "")
    elif before.phase is not phase or not is_recent:
        before = replace(before, phase=phase, since=now)
    if phase is not Phase.DELETING and before.requested_at and now - before.requested_at > MAX_LAG:
        before = replace(before, requested="", requested_at=None)
    wanted = (member.pool or "", policy or before.eviction_policy)
    if (before.pool, before.eviction_policy) != wanted:
        before = replace(before, pool=wanted[0], eviction_policy=wanted[1])
    return replace(before, deletion_failed=True) if has_failed else before


def _lacks_successor(one: KnownVm) -> bool:
    return not one.has_successor and one.requested not in _NOT_REPLACED


def predecessors(known: KnownFleet, plan: Plan) -> dict[str, str]:
    """Return the VM in whose place each new VM is created.

    The plan says so only while the old VM exists. Other new VMs take the places of deleted VMs of their pool, preferably of
    one with the same zone and priority.
    """
    found = {one.instance: one.predecessor for one in plan.creates if one.predecessor}
    reasons = _deletion_reasons(plan)
    leaving = {
        name: replace(one, requested=reasons.get(name, one.requested))
        for name, one in known.vms.items()
        if one.requested or name in reasons or one.phase is Phase.DELETING
    }
    vacant = {
        name: one
        for name, one in {**known.vacancies, **leaving}.items()
        if _lacks_successor(one) and name not in found.values()
    }
    permanent = [one for one in plan.creates if not one.stands_in_for]
    for similarity in (2, 1, 0) if vacant else ():
        for step in (one for one in permanent if one.instance not in found):
            names = (name for name, one in vacant.items() if _similarity(step, one) == similarity)
            if name := next(names, ""):
                found[step.instance] = name
                del vacant[name]
    return found


def _similarity(step: Create, old: KnownVm) -> int:
    if step.pool != old.pool:
        return -1
    return ((step.zone or "") == old.zone) + (step.priority == old.priority)


def _deletion_reasons(plan: Plan) -> dict[str, str]:
    return {one.instance: step.reason.value for step in plan.deletes for one in step.victims}


def after_changes(
    known: KnownFleet, plan: Plan, created: Collection[str], deleted: Collection[str], now: datetime
) -> KnownFleet:
    """Add the accepted creations of a plan, and its deletions that were accepted or not answered."""
    replaced = {old for new, old in predecessors(known, plan).items() if new in created}
    reasons, vms = _deletion_reasons(plan), dict(known.vms)
    for name in vms.keys() & reasons.keys() & set(deleted):
        vms[name] = replace(
            vms[name], requested=reasons[name], requested_at=now, deletion_failed=False
        )
    for name in vms.keys() & replaced:
        vms[name] = replace(vms[name], has_successor=True)
    for step in (one for one in plan.creates if one.instance in created):
        new = KnownVm(Phase.CREATING, now, str(step.priority), step.pool, step.zone or "")
        vms[step.instance] = new
    is_complete = not plan.creates and plan.observed - len(plan.deleting) >= plan.desired
    vacancies = {name: one for name, one in known.vacancies.items() if name not in replaced}
    return replace(known, vms=vms, vacancies={} if is_complete else vacancies)


def with_events(known: KnownFleet, events: Collection[Event]) -> KnownFleet:
    """Add events of deleted VMs. Each takes the place of an earlier one about its VM."""
    by_name = {one.subject: one for one in (*known.deletions, *events)}
    return replace(known, deletions=tuple(by_name.values())[-MAX_EVENTS:])


ALL_FIELDS = ""
"""The key of the number of VMs that differ in any field."""

OLDER_TEMPLATE = "template"
"""The field of VMs that were created from another template, but differ in nothing that Azure shows."""


def drift_counts(plan: Plan) -> dict[str, int]:
    """Count the VMs that differ from their template, in total and by field; empty if none does."""
    fields = ({one.path for one in member.fields} or {OLDER_TEMPLATE} for member in plan.drift)
    counts = Counter(path for paths in fields for path in (ALL_FIELDS, *paths))
    return dict(sorted(counts.items()))
