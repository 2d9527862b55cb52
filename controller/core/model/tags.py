"""Azure tags in which a fleet keeps its state, and the format of their values.

On a VM: its owner, serial number, pool, template fingerprint, intended zone or fault domain, role, and a hold. On the
scale set: serial numbers, unavailable sizes and a tombstone. On an orphaned resource: when it was first found.
"""

from __future__ import annotations

import hashlib
import re
from dataclasses import dataclass
from datetime import MAXYEAR, UTC, datetime, timedelta
from functools import lru_cache
from typing import TYPE_CHECKING

from controller.core.model.reasons import REPLACEMENTS, Reason
from controller.spec.values import Hold

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.model.steps import Create
    from controller.spec.values import Fleet, Pool, Template
    from providers.base import ScaleSetRef

_PREFIX = "evenkeel"
OWNER = "evenkeel-owner"
FLEET = "evenkeel-fleet"
NAMING = "evenkeel-naming"
SERIAL = "evenkeel-serial"
POOL = "evenkeel-pool"
TEMPLATE = "evenkeel-template"
PLACE = "evenkeel-place"
REVISION = "evenkeel-revision"
ROLE = "evenkeel-role"
NEEDS = "evenkeel-needs"
FORMER_POOL = "evenkeel-former-pool"
HOLD = "evenkeel-hold"
DELETION_COST = "evenkeel-deletion-cost"
LEFT_OVER = "evenkeel-left-over-since"
SERIALS = "evenkeel-serials"
RESERVED_AT = "evenkeel-reserved-at"
RETRIED_AT = "evenkeel-retried-at"
REQUESTED = "evenkeel-requested"
UNAVAILABLE_SIZES = "evenkeel-scarcity"
TOMBSTONE = "evenkeel-tombstone"
ADOPTED = "evenkeel-adopted"
SURPLUS = "evenkeel-surplus"
SET_UP = "evenkeel-set-up"
APPROVED = "evenkeel-approved"
APPROVAL = "evenkeel-approval"
PAUSE = "evenkeel-pause"
SCALED_IN = "evenkeel-scaled-in"
MANAGER = "evenkeel-manager"
LEAVING = "evenkeel-leaving"
REPLACES = "evenkeel-replaces"
SUBSTITUTE_FOR = "evenkeel-substitute-for"
ROLLOUT = "evenkeel-rollout"
ROLLOUT_PAUSE = "evenkeel-rollout-pause"
OPERATIONS = "evenkeel-operation"
DISRUPTIONS = "evenkeel-disruptions"
COMPANIONS = "evenkeel-companions"
BACKUP_MISSING = "evenkeel-backup-missing"
ADMITTED = "evenkeel-admitted"
SLOT = "evenkeel-slot"
SLOTS = "evenkeel-slots"
SLOT_DISKS = "evenkeel-slot-disks"
SLOT_NETWORK = "evenkeel-slot-network"
NAT_RULES = "evenkeel-nat-rules"
BACKEND_POOLS = "evenkeel-backend-pools"
REPLICAS = "evenkeel-replicas"
WARM = "evenkeel-warm"
GONE = "evenkeel-gone"
VACATED = "evenkeel-vacated"
WAVE = "evenkeel-wave"
IMAGES = "evenkeel-images"
COST = "evenkeel-cost"
SUCCESSORS = "evenkeel-successors"
DOWN = "evenkeel-down"
QUARANTINE = "evenkeel-quarantine"
MIGRATION = "evenkeel-migration"
MIGRATION_ACCEPTED = "evenkeel-migration-accepted"
MIGRATE_TO = "evenkeel-migrate-to"

RELEASED = "none"
"""The value of the owner tag of a VM that a person has taken out of its fleet."""
VALUE_LIMIT = 256
"""Azure's maximum length of a tag value."""
TAG_LIMIT = 50
"""Azure's maximum number of tags on a resource."""
COST_LIMIT = 2**31 - 1
FIRST_COUNT = 1000
"""Approval counters of scale sets that were created without one start at 0 and stay below this."""
WARM_ENTRY = re.compile(
    r"(?P<serial>[0-9]{1,8})(?P<drained>d?)(?P<kept>k?)(?P<stage>n|-|\+(?:[0-9a-z]{5})?|)"
)
QUARANTINE_ENTRY = re.compile(
    r"(?P<serial>[1-9][0-9]{0,7})(?P<sign>[?@])(?P<until>[0-9a-z]{5})(?P<failed>f?)"
)
_HOLD_FIELD = re.compile(r"(?:^|;)\s*(owner|until|reason)\s*=", re.IGNORECASE)


# Cached, because each observation needs it once for each VM.
@lru_cache(maxsize=1024)
def owner_mark(ref: ScaleSetRef) -> str:
    """The value of the owner tag: a digest of the ARM ID of the scale set, so that copies of a VM elsewhere do not match."""
    return "ek-" + hashlib.sha256(ref.id.lower().encode()).hexdigest()[:16]


def created_from(template: Template, fingerprint: str | None) -> bool:
    """Whether a VM or disk with this fingerprint in its tag was created from the template."""
    return fingerprint is not None and (
        fingerprint in (template.fingerprint, template.exact_fingerprint)
        or fingerprint in template.earlier_fingerprints
    )


def is_owned(ref: ScaleSetRef, tags: Mapping[str, str]) -> bool:
    """Whether the tags of a VM name the fleet of this scale set as its owner."""
    return tags.get(OWNER) == owner_mark(ref)


def is_released(tags: Mapping[str, str]) -> bool:
    """Whether a person has marked a VM as one that must not be managed."""
    return tags.get(OWNER, "").lower() == RELEASED


def vm_prefix(fleet: Fleet, set_tags: Mapping[str, str]) -> str:
    """What VM names began with when serial numbers were last reserved: a fleet without ``naming`` can be renamed."""
    return fleet.naming.prefix if fleet.naming else set_tags.get(FLEET, fleet.name)


_FOR_SUCCESSORS = REPLACEMENTS | {Reason.SCALE_IN}
"""Reasons for a new VM that names its predecessor. A scale-in creates one to keep ``baseRegular``."""


def member_tags(fleet: Fleet, pool: Pool, step: Create) -> dict[str, str]:
    """The tags of a new VM: those of the spec, overridden by Evenkeel's own."""
    place = step.zone if step.zone is not None else str(step.fault_domain)
    own = {
        OWNER: owner_mark(fleet.ref),
        FLEET: fleet.name,
        SERIAL: str(int(step.instance.rpartition("-")[2])),
        TEMPLATE: pool.template.fingerprint,
        PLACE: "" if step.zone is None and step.fault_domain is None else place,
        REVISION: fleet.revision,
        POOL: pool.name,
        FORMER_POOL: step.former_pool,
        SLOT: step.slot,
        NAT_RULES: step.nat_rules,
        REPLACES: (step.replaces or "") if step.reason in _FOR_SUCCESSORS else "",
        SUBSTITUTE_FOR: step.substitute_for,
    }
    return {**fleet.tags, **{name: value for name, value in own.items() if value}}


def adoption_tags(fleet: Fleet, pool: Pool, vm: str | None) -> dict[str, str | None]:
    """The tags that adopt an existing VM. There is no fingerprint, because its template is unknown.

    ``vm`` is its name, by which copies of it are recognized; None if Evenkeel created it.
    """
    own = {OWNER: owner_mark(fleet.ref), FLEET: fleet.name, POOL: pool.name or None}
    return own if vm is None else own | {ADOPTED: vm}


def first_approval_count(now: datetime) -> int:
    """The first value of the approval counter of a scale set that is created ``now``."""
    return number_of(now.isoformat())


def number_of(text: str) -> int:
    """A number for a text, at least ``FIRST_COUNT`` and below 2 ** 25."""
    return FIRST_COUNT + int.from_bytes(hashlib.sha256(text.encode()).digest()[:3])


def lower_case(tags: Mapping[str, str]) -> Mapping[str, str]:
    """The tags with the names of Evenkeel's own in lower case, because Azure ignores the case of names."""
    names = "".join(tags)
    if names == names.lower():
        return tags
    if all(name == name.lower() or not name.lower().startswith(_PREFIX) for name in tags):
        return tags
    return {
        name.lower() if name.lower().startswith(_PREFIX) else name: value
        for name, value in tags.items()
    }


def parse_hold(value: str | None) -> Hold | None:
    """Parse ``owner=…;until=…;reason=…``. The reason may contain semicolons.

    A hold that is empty or has invalid fields stays in effect, without an end if that is invalid: ignoring it could delete
    a VM and its disks.
    """
    if value is None:
        return None
    found = list(_HOLD_FIELD.finditer(value))
    ends = [one.start() for one in found[1:]] + [len(value)]
    fields = {
        one[1].lower(): value[one.end() : end].strip()
        for one, end in zip(found, ends, strict=False)
    }
    end = fields.get("until")
    until = _parse_end(end)
    reasons = [fields.get("reason", "" if found else value.strip())]
    if end and until is None:
        reasons.append(f"its end time {end!r} is invalid")
    if not value.strip():
        reasons = ["the tag is empty"]
    if until is not None and until.year == MAXYEAR:
        # It means "for ever", and calculations with it would overflow.
        until = None
    reason = "; ".join(one for one in reasons if one)
    return Hold(owner=fields.get("owner") or "unknown", reason=reason, until=until)


def _parse_end(text: str | None) -> datetime | None:
    """Parse the end of a hold. A date is inclusive. Without a time zone it is UTC."""
    try:
        moment = datetime.fromisoformat(text or "")
    except ValueError:
        return None
    moment = moment if moment.tzinfo else moment.replace(tzinfo=UTC)
    is_date = len(text or "") == len("2026-11-21")
    return moment + timedelta(days=1) if is_date and moment.year < MAXYEAR else moment


@dataclass(frozen=True, slots=True)
class Tombstone:
    """When a scale set was marked for deletion, and a digest of what is to be deleted."""

    since: datetime
    digest: str

    def is_for(self, fleet: Fleet) -> bool:
        """Whether the mark is for this fleet. Version 0.1.0 wrote the digest of its spec."""
        return self.digest in {_tombstone_digest(fleet), fleet.spec_digest[:16]}


def _tombstone_digest(fleet: Fleet) -> str:
    """Identifies the scale set. Other values of the spec do not matter: it must ask for the deletion all the time."""
    return hashlib.sha256(f"delete {fleet.ref.id.lower()}".encode()).hexdigest()[:16]


def tombstone_mark(fleet: Fleet, now: datetime) -> str:
    """The value of the tombstone tag: ``2026-11-21T12:00:00+00:00;`` and a digest.

    The time is rounded up to a second, so that the fleet is never deleted too early.
    """
    since = now.replace(microsecond=0) + timedelta(seconds=1 if now.microsecond else 0)
    return f"{since.isoformat()};{_tombstone_digest(fleet)}"


def parse_tombstone(value: str | None) -> Tombstone | None:
    """Parse the value of ``tombstone_mark``. Return None if it is invalid; the deletion delay then starts again."""
    moment, _, digest = (value or "").partition(";")
    since = parse_time(moment)
    return Tombstone(since, digest) if since and digest else None


@dataclass(frozen=True, slots=True)
class OrphanMark:
    """When an orphaned resource was marked, and the deleted VM that it belonged to."""

    since: datetime
    vm: str


def orphan_tags(ref: ScaleSetRef, vm: str, now: datetime) -> dict[str, str]:
    """The tags that mark a resource as orphaned: ``2026-11-21T12:00:00+00:00;web-000003``, and the owner."""
    moment = now.replace(microsecond=0).isoformat()
    return {LEFT_OVER: f"{moment};{vm}", OWNER: owner_mark(ref)}


def without_orphan_mark(resource_id: str) -> dict[str, None]:
    """The changes of tags that undo ``orphan_tags``. A disk has had the owner tag since its creation."""
    return dict.fromkeys((LEFT_OVER,) if "/disks/" in resource_id.lower() else (LEFT_OVER, OWNER))


def parse_orphan_mark(tags: Mapping[str, str]) -> OrphanMark | None:
    """Parse the mark of an orphaned resource. Return None if it is missing or invalid.

    Version 0.1 named no VM, because it chose resources by their names. Its marks prove nothing.
    """
    moment, _, vm = tags.get(LEFT_OVER, "").partition(";")
    since = parse_time(moment)
    return OrphanMark(since, vm) if since and vm else None


def parse_cost(value: str | None) -> int:
    """Parse a deletion cost, an integer as in Kubernetes. Anything else is 0.

    It is limited to 32 bits, as in Kubernetes, so that no cost outweighs a more important criterion.
    """
    if not value:
        return 0
    text = value.strip()
    digits = text.removeprefix("-")
    if not (digits.isascii() and digits.isdecimal()):
        return 0
    size = min(int(digits[:20]), COST_LIMIT)
    return -size if text.startswith("-") else size


def parse_time(text: str | None) -> datetime | None:
    """Parse an RFC 3339 time. Return None if it is missing, invalid or has no time zone."""
    try:
        moment = datetime.fromisoformat(text or "")
    except ValueError:
        return None
    return moment if moment.tzinfo else None
