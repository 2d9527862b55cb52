"""The tag ``evenkeel-manager`` on the scale set: which controller manages the fleet, and by which spec.

It is written with other tags of the scale set, and renewed once in a while. It has two parts with lives of their own. The
claim of the controller, ``until``, ends when it stops in order, or a day after it was last renewed. The history of the specs
stays, because it shows a later process that its spec is outdated, for example that of a restored backup.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.model.tags import MANAGER, VALUE_LIMIT, parse_time

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from controller.spec.values import Controller, Fleet

VALID_FOR = timedelta(days=1)
"""How long a record is valid after its controller has crashed."""
COMMAND_VALID_FOR = timedelta(minutes=5)
"""The same for a command, from its last update of the scale set. The next run of a cancelled pipeline waits this long."""
DELIVERY_TIME = timedelta(minutes=5)
"""How long an edited spec can take to reach all processes that share leases. A ConfigMap takes up to two minutes."""
RENEW_AFTER = VALID_FOR / 2
MAX_CLOCK_SKEW = timedelta(minutes=5)
_SPEC_DIGITS = 12
_EARLIER_DIGITS = 6
"""Few digits suffice: if two specs have the same ones, an approval is needed without a reason."""
MAX_EARLIER = 10
_LONGEST_HOST = 64
_COMMAND = ";command"
_EARLIER = "|"
"""Separates the earlier specs from the host. Versions that do not know them would ignore a record with another field."""


@dataclass(frozen=True, slots=True)
class ManagerRecord:
    """A controller that manages a fleet ``until`` a time.

    ``since`` is when it first recorded this ``spec`` (the start of a digest), which it had read from ``revision``.
    ``is_command``: it is not a daemon. ``earlier`` are the specs that were recorded before, the latest first.
    """

    controller: str
    host: str
    spec: str
    revision: str
    since: datetime
    until: datetime
    is_command: bool = False
    earlier: tuple[str, ...] = ()

    def replaces(self, fleet: Fleet) -> bool:
        """Whether the spec of this fleet was in use before the recorded one."""
        return fleet.spec_digest[:_EARLIER_DIGITS] in self.earlier

    def is_for(self, digest: str) -> bool:
        """Whether this is the digest of the recorded spec."""
        return bool(digest) and self.spec == digest[:_SPEC_DIGITS]

    def is_valid(self, now: datetime) -> bool:
        """Whether its controller may still run. An end in the far future is from a wrong clock."""
        return now < self.until <= now + VALID_FOR + MAX_CLOCK_SKEW


def parse(value: str | None) -> ManagerRecord | None:
    """Parse ``controller;host[|earlier];spec;revision;since;until[;command]``. An invalid value is no record."""
    text = value or ""
    parts = text.removesuffix(_COMMAND).split(";")
    if len(parts) != 6:
        return None
    controller, place, spec, revision, *times = parts
    since, until = map(parse_time, times)
    if since is None or until is None:
        return None
    host, _, specs = place.partition(_EARLIER)
    earlier = tuple(specs.split())
    return ManagerRecord(
        controller, host, spec, revision, since, until, text.endswith(_COMMAND), earlier
    )


def format_record(record: ManagerRecord) -> str:
    """Return the value of ``evenkeel-manager``. The oldest specs are left out if it would be too long."""
    host, revision = (text.replace(";", " ") for text in (record.host, record.revision))
    times = (one.isoformat(timespec="seconds") for one in (record.since, record.until))
    start = f"{record.controller};{host[:_LONGEST_HOST].replace(_EARLIER, ' ')}"
    end = ";".join((record.spec, revision, *times)) + (_COMMAND if record.is_command else "")
    room = max(0, VALUE_LIMIT - len(f"{start};{end}")) // (_EARLIER_DIGITS + 1)
    earlier = " ".join(record.earlier[:room])
    return f"{start}{_EARLIER}{earlier};{end}" if earlier else f"{start};{end}"


def spec_of(fleet: Fleet) -> str:
    """The digest by which a record names the spec of a fleet."""
    return fleet.spec_digest[:_SPEC_DIGITS]


def new_record(fleet: Fleet, found: Mapping[str, str], now: datetime) -> dict[str, str]:
    """Return the tag ``evenkeel-manager`` to write; empty if the present one is still good.

    Controllers with the same spec do not replace each other's records, because they would do so in every pass.
    """
    own, record = fleet.controller, parse(found.get(MANAGER))
    # A frozen fleet may have moved to another controller, which waits for the end of the record.
    if own is None or not own.is_lasting or fleet.is_frozen:
        return {}
    same_spec = record is not None and record.spec == spec_of(fleet)
    if record is not None and same_spec and record.is_valid(now):
        is_fresh = record.until - now > VALID_FOR - RENEW_AFTER
        if record.controller != own.id or is_fresh:
            return {}
    new = replace(_unclaimed(fleet, own, record, now), until=now + VALID_FOR)
    return {MANAGER: format_record(new)}


def with_record(fleet: Fleet, tags: Mapping[str, str], now: datetime) -> dict[str, str]:
    """Add the record of this controller to tags that are written anyway. Only then does a command write its record."""
    own, record = fleet.controller, parse(tags.get(MANAGER))
    if own is None or own.is_lasting:
        return {**tags, **new_record(fleet, tags, now)}
    new = _unclaimed(fleet, own, record, now)
    same_spec = record is not None and record.spec == new.spec
    if not own.is_converging:
        # A single pass claims nothing, but continues the history of a fleet that nobody claims.
        is_outdated = record is not None and not same_spec and not record.is_valid(now)
        return {**tags, MANAGER: format_record(new)} if is_outdated else dict(tags)
    if record is not None and same_spec and record.is_valid(now) and not _is_own(record, own):
        return dict(tags)
    return {**tags, MANAGER: format_record(replace(new, until=now + COMMAND_VALID_FOR))}


def _unclaimed(
    fleet: Fleet, own: Controller, record: ManagerRecord | None, now: datetime
) -> ManagerRecord:
    """Return the record with this fleet's spec as the latest, and a claim that has ended."""
    since = now.replace(microsecond=0)
    if record is not None and record.spec == spec_of(fleet):
        since = min(since, record.since)  # a restart or a handover does not make a spec newer
    return ManagerRecord(
        own.id,
        own.host,
        spec_of(fleet),
        fleet.revision,
        since,
        until=since,
        is_command=not own.is_lasting,
        earlier=_earlier(fleet, record),
    )


def _earlier(fleet: Fleet, record: ManagerRecord | None) -> tuple[str, ...]:
    """Return the specs that the spec of this fleet replaces, the latest first."""
    specs = (record.spec[:_EARLIER_DIGITS], *record.earlier) if record else ()
    own = fleet.spec_digest[:_EARLIER_DIGITS]
    return tuple(one for one in specs if one and one != own)[:MAX_EARLIER]


def _is_own(record: ManagerRecord, own: Controller) -> bool:
    """Whether a controller may renew and end a record. A command leaves that of a daemon with the same leases alone."""
    return record.controller == own.id and (own.is_lasting or record.is_command)


def without_record(fleet: Fleet, found: Mapping[str, str]) -> dict[str, str] | None:
    """Return the tags after this controller has stopped and ended its claim; None if they stay the same.

    With shared leases, another process of the same controller may continue with an older copy of the specs. So the
    claim for a new spec is valid until all copies should be up to date. A command starts no history.
    """
    own, record = fleet.controller, parse(found.get(MANAGER))
    if own is None or record is None or not _is_own(record, own):
        return None
    if record.is_command and not record.earlier:
        return {name: value for name, value in found.items() if name != MANAGER}
    has_copies = own.is_shared and not record.is_command
    until = record.since + DELIVERY_TIME if has_copies else record.since
    tags = {**found, MANAGER: format_record(replace(record, until=until))}
    return tags if tags != dict(found) else None
