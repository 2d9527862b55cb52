"""The VMs to replace, drain or restart, as recorded in a tag of the scale set: ``41a 57A db1:a 58u/r@hu2x1+hu2x3``.

Each entry has the serial number of a VM, or its name if it has none, and the letter of the reason. A capital letter is a
request that waits for its turn. ``/r`` is an action other than a replacement, ``@`` the start of the drain (with ``~`` until its
first request was made, and ``!`` if a person asked for it), ``-`` a drain that is being undone, and ``+`` the time of the action's request.
A number after the action is ``sent``, ``hooks_are_done`` or ``was_down``, whichever that action has.
``<3`` after an entry says that the start of its drain was postponed by three minutes. ``?r`` after the entry of a scale-in or
a notice is the request that it has taken the place of, with ``+`` if that is a stop that was sent. ``*`` says that ``identity.lostZones``
has asked for the replacement, which can take the place of a request too. A separate ``!`` is a person's drain that has not begun.
``^`` is a provisional drain with ``--force``. These five stand apart, so that older versions skip them.

Nothing is done to a VM before an observation has shown its entry, so that two controllers or a restarted one never disrupt more
VMs at a time than allowed.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, replace
from datetime import timedelta
from functools import lru_cache
from typing import TYPE_CHECKING

from controller.core.disruption.quarantine_record import lost_requests
from controller.core.model import tag_values
from controller.core.model.reasons import REPLACEMENTS, Reason
from controller.core.model.serials import serial_of
from controller.core.model.tags import LEAVING
from controller.spec.values import Action
from providers.base import Health, PowerState, ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from datetime import datetime

    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Plan
    from providers.base import Instance
    from providers.patches import PatchResult

SETTLE_TIME = timedelta(minutes=2)
"""For this long after a request, a VM may be shown as it was before."""
START_ROUNDING = timedelta(minutes=1)
"""The recorded start of a drain is up to this much too late."""

_REASONS = {
    "a": Reason.ASKED,
    "u": Reason.UNHEALTHY,
    "t": Reason.STOPPED,
    "f": Reason.FAILED,
    "o": Reason.OPERATION,
    "m": Reason.MAINTENANCE,
    "d": Reason.DRIFTED,
    "e": Reason.EXPIRED,
    "p": Reason.MISPLACED,
    "s": Reason.SPOT_RETURN,
    "n": Reason.EVICTION_NOTICE,
    "i": Reason.SCALE_IN,
    "c": Reason.DRAIN_ENDED,
}
_ACTIONS = {
    "": Action.REPLACE,
    "r": Action.RESTART,
    "d": Action.REDEPLOY,
    "m": Action.PERFORM_MAINTENANCE,
    "p": Action.INSTALL_PATCHES,
    "u": Action.UPDATE,
    "i": Action.REIMAGE,
    "t": Action.START,
    "s": Action.STOP,
    "o": Action.DEALLOCATE,
    "x": Action.DRAIN,
}
_LETTERS = {value: letter for letter, value in (*_REASONS.items(), *_ACTIONS.items())}
_ENTRY = re.compile(
    r"(?<!\S)(?:(?P<serial>\d{1,8})|(?P<name>[\w.-]{1,64}):)(?P<reason>[A-Za-z])"
    r"(?:/(?P<action>[a-z])(?P<number>\d{0,2}))?"
    rf"(?:@(?P<drained>{tag_values.TIME})(?P<provisional>~?)(?P<stays>!?)|(?P<restoring>-))?(?:\+(?P<acted>{tag_values.TIME}))?"
    r"(?: <(?P<postponed>\d{1,6}))?"
    rf"(?: \?(?P<deferred>[a-z]?)(?:\+(?P<stopped>{tag_values.TIME}))?)?"
    r"(?P<zone> \*)?(?P<drain_waits> !)?(?P<forced> \^)?(?!\S)"
)
_BUSY = frozenset({ProvisioningState.UPDATING, ProvisioningState.MIGRATING})
_SWITCHING_OFF = frozenset({Action.STOP, Action.DEALLOCATE})


@dataclass(frozen=True, slots=True)
class DisruptionRecord:
    """What is to be done with a VM, and how far that is.

    Attributes:
        key: The serial number of the VM, or its name in lower case.
        reason: None for entries of newer versions, which have no effect and are written again as ``unknown``.
        waits: It is only requested.
        action: What is done.
        sent: How many requests of a change in place were accepted.
        drained_at: When its drain began.
        postponed: By how many minutes that is later than first recorded, because the hooks could not be called in time.
        is_provisional: The load balancers or the hooks may not know of the drain yet, so that its time has not started.
        is_forced: A person has overridden the floor for the drain.
        stays_drained: A person asked for a drain before the action, so it stays drained afterwards. That drain may still wait.
        restoring: Its drain is being undone.
        acted_at: When the action was requested. It is written before the request, which is therefore never repeated.
        unknown: The entry of a newer version.
        hooks_are_done: The action is a drain alone, and its hooks have ended it.
        was_down: The VM was down before its operation or maintenance, which is therefore not to blame if it stays down.
        deferred: What a person had requested before a scale-in, a lost zone or a notice took the VM. It is done if the VM stays after all.
        stopped_at: When ``deferred`` was sent, if it has switched the VM off. It then still holds, and is not sent again.
        is_for_zone: The spec has asked for it by giving up the zone, so it ends if that is taken back.
    """

    key: str
    reason: Reason | None
    waits: bool = False
    action: Action = Action.REPLACE
    sent: int = 0
    drained_at: datetime | None = None
    is_provisional: bool = False
    stays_drained: bool = False
    restoring: bool = False
    acted_at: datetime | None = None
    unknown: str = ""
    postponed: int = 0
    hooks_are_done: bool = False
    was_down: bool = False
    deferred: Action | None = None
    stopped_at: datetime | None = None
    is_for_zone: bool = False
    is_forced: bool = False

    @property
    def text(self) -> str:
        """The entry in ``evenkeel-leaving``."""
        if self.reason is None:
            return self.unknown
        letter, action = _LETTERS[self.reason], _LETTERS[self.action]
        number = self.sent or int(self.hooks_are_done or self.was_down)
        parts = (
            self.key if self.key.isdecimal() else f"{self.key}:",
            letter.upper() if self.waits else letter,
            f"/{action}{number or ''}" if action else "",
            f"@{tag_values.format_start(self.drained_at)}"
            if self.drained_at
            else "-" * self.restoring,
            "~" * (self.is_provisional and self.drained_at is not None),
            "!" * self.has_lasting_drain,
            f"+{tag_values.format_start(self.acted_at)}" if self.acted_at else "",
            f" <{self.postponed}" if self.postponed and self.drained_at else "",
            f" ?{_LETTERS[self.deferred]}" if self.deferred else "",
            f"+{tag_values.format_start(self.stopped_at)}" if self.stopped_at else "",
            " *" * self.is_for_zone,
            " !" * (self.stays_drained and not self.has_lasting_drain),
            " ^" * (self.is_forced and self.is_provisional and self.drained_at is not None),
        )
        return "".join(parts)

    @property
    def first_drained_at(self) -> datetime | None:
        """The start of the drain as first recorded. It identifies the drain, and hooks may have acted from then on."""
        return self.drained_at and self.drained_at - timedelta(minutes=self.postponed)

    @property
    def hooks_act_from(self) -> datetime | None:
        """The earliest time at which the hooks of its drain may be called, and so make the probe fail."""
        return self.first_drained_at and self.first_drained_at - START_ROUNDING

    @property
    def may_be_refused(self) -> bool:
        """Whether the floor is asked again before the first request of the drain."""
        return self.is_provisional and not self.is_forced

    @property
    def has_no_traffic(self) -> bool:
        """Whether the VM may have been taken out of service."""
        return self.drained_at is not None or self.restoring

    @property
    def has_lasting_drain(self) -> bool:
        """Whether a start is recorded for the drain that outlasts the action, if only a provisional one."""
        return self.stays_drained and self.drained_at is not None

    @property
    def is_requested(self) -> bool:
        """Whether it records a request that must not be sent twice. Those of a change in place can be."""
        return self.acted_at is not None and self.action is not Action.UPDATE

    @property
    def is_reopening(self) -> bool:
        """Whether the drain is being undone because the work is over, so that the VM is judged anew afterwards."""
        return self.restoring and (self.acted_at is not None or self.reason is Reason.DRAIN_ENDED)

    @property
    def asks_for_successor(self) -> bool:
        """Whether the VM is being replaced. One of a scale-in is not, and neither is one that waits for its turn."""
        return self.action is Action.REPLACE and self.reason in REPLACEMENTS and not self.waits

    @property
    def is_command(self) -> bool:
        """Whether a person has asked for it with a command."""
        return self.reason is Reason.ASKED and not self.is_for_zone

    @property
    def is_by_person(self) -> bool:
        """Whether a person has asked that the VM is switched off or drained, and stays so."""
        is_lasting = self.action in _SWITCHING_OFF or self.action is Action.DRAIN
        return self.reason is Reason.ASKED and is_lasting

    @property
    def is_drain_wanted(self) -> bool:
        """Whether a person has asked for a drain, by this request or an earlier one."""
        return self.stays_drained or (self.reason is Reason.ASKED and self.action is Action.DRAIN)

    @property
    def is_wanted_out(self) -> bool:
        """Whether a person wants the VM out of service: by this request, or by an earlier drain that outlasts it."""
        return self.is_by_person or self.stays_drained

    @property
    def is_claimed_by_person(self) -> bool:
        """Whether a person's drain or request would still apply to the VM if its scale-in were withdrawn."""
        return self.stays_drained or self.deferred is not None

    @property
    def serves_if_needed(self) -> bool:
        """Whether the VM is drained for a scale-in, or is on its way back into service with nothing to do before."""
        return self.reason in {Reason.SCALE_IN, Reason.DRAIN_ENDED} or (
            self.waits and self.restoring
        )

    @property
    def as_requested(self) -> DisruptionRecord:
        """The record with the deferred request in the place of what has deferred it, if there is one."""
        if self.deferred is None:
            return self
        return replace(
            self,
            reason=Reason.ASKED,
            waits=self.stopped_at is None,
            action=self.deferred,
            acted_at=self.stopped_at,
            deferred=None,
            stopped_at=None,
            is_for_zone=False,
        )

    def for_scale_in(self, instance: Instance) -> DisruptionRecord:
        """Return the record of a scale-in that takes the place of this one. It keeps the drain, and what a person has asked for."""
        asked = self.as_requested
        is_unsent = asked.is_command and asked.acted_at is None
        # A stop holds until the VM is seen to run again.
        may_be_off = asked.is_by_person and instance.power_state is not PowerState.RUNNING
        is_deferred = (is_unsent or may_be_off) and asked.action is not Action.DRAIN
        return DisruptionRecord(
            self.key,
            Reason.SCALE_IN,
            stays_drained=asked.is_drain_wanted,
            deferred=asked.action if is_deferred else None,
            stopped_at=asked.acted_at if is_deferred else None,
        ).with_drain_of(self)

    def for_lost_zone(self, instance: Instance, now: datetime) -> DisruptionRecord:
        """Return the record of a replacement that ``identity.lostZones`` asks for. It keeps as much of this one as a scale-in."""
        kept, asked = self.for_scale_in(instance), self.as_requested
        # Unlike a scale-in, it does not wait until Azure shows a stop.
        if asked.is_by_person and asked.is_in_progress(instance, now):
            kept = replace(kept, deferred=asked.action, stopped_at=asked.acted_at)
        return replace(kept, reason=Reason.ASKED, restoring=self.restoring, is_for_zone=True)

    def for_notice(self, instance: Instance) -> DisruptionRecord:
        """Return the record of an eviction notice that takes the place of this request until the notice ends."""
        kept = self.for_scale_in(instance)
        return replace(kept, reason=Reason.EVICTION_NOTICE, restoring=self.restoring)

    def draining(self, now: datetime) -> DisruptionRecord:
        """Return the record with which a drain begins, unless one has begun."""
        if self.drained_at is not None:
            return self
        start = tag_values.next_minute(now)
        return replace(
            self,
            drained_at=start,
            postponed=0,
            is_provisional=True,
            is_forced=False,
            restoring=False,
        )

    def with_drain_of(self, before: DisruptionRecord) -> DisruptionRecord:
        """Return the record that continues the drain of another one."""
        return replace(
            self,
            drained_at=before.drained_at,
            postponed=before.postponed,
            is_provisional=before.is_provisional,
            is_forced=before.is_forced,
        )

    def undrained(self, *, also_of_person: bool = False) -> DisruptionRecord:
        """Return the record with which a drain is undone, if one has begun. A person's stays, or with ``also_of_person`` waits again."""
        if self.stays_drained and not also_of_person:
            return self
        return replace(self, drained_at=None, restoring=self.has_no_traffic)

    def ended(self) -> DisruptionRecord | None:
        """Return what is left of a record whose reason has ended: nothing, unless traffic must be restored."""
        if self.stays_drained:
            return DisruptionRecord(
                self.key, Reason.ASKED, action=Action.DRAIN, restoring=self.restoring
            ).with_drain_of(self)
        return (
            DisruptionRecord(self.key, Reason.DRAIN_ENDED, restoring=True)
            if self.has_no_traffic
            else None
        )

    def is_in_progress(self, instance: Instance, now: datetime) -> bool:
        """Whether the action was requested and may not be complete."""
        if self.acted_at is None:
            return False
        return now < self.acted_at + SETTLE_TIME or is_busy(instance)

    def is_back_but_drained(self, instance: Instance, now: datetime) -> bool:
        """Whether the VM runs after its request, and its drain is the next thing to undo."""
        if not (self.acted_at and self.drained_at) or self.stays_drained or self.is_by_person:
            return False
        is_running = instance.power_state is PowerState.RUNNING
        return is_running and not self.is_in_progress(instance, now)

    def patch_result(self, instance: Instance) -> PatchResult | None:
        """Return the result of the patches that this record has requested, or of later ones; None if there is none yet."""
        result = instance.last_patches
        if self.action is not Action.INSTALL_PATCHES or self.acted_at is None or result is None:
            return None
        # The recorded time is rounded up, and Azure has its own clock.
        is_earlier = result.started_at and result.started_at < self.acted_at - SETTLE_TIME
        return None if is_earlier else result


def is_busy(instance: Instance) -> bool:
    """Whether Azure is changing a VM."""
    return instance.provisioning_state in _BUSY or instance.is_patching


def hides_health(instance: Instance) -> bool:
    """Whether a VM may restart for patches, or Azure does not show its health while it changes the VM."""
    is_hidden = instance.health is Health.UNKNOWN and bool(instance.extensions)
    return instance.is_patching or (is_hidden and is_busy(instance))


def key_of(member: Member) -> str:
    """Return the key of a VM. The name of an adopted one may contain a number that another VM has."""
    serial = None if member.adopted else serial_of(member.name)
    return member.name.lower() if serial is None else str(serial)


@lru_cache(maxsize=64)
def parse_records(value: str | None) -> tuple[DisruptionRecord, ...]:
    """Parse ``evenkeel-leaving``. Entries that no version can have written are left out."""
    found: dict[str, DisruptionRecord] = {}
    for entry in _ENTRY.finditer(value or ""):
        key = str(int(entry["serial"])) if entry["serial"] else entry["name"].lower()
        found.setdefault(key, _record(key, entry))
    return tuple(found.values())


def _record(key: str, entry: re.Match[str]) -> DisruptionRecord:
    reason, action = _REASONS.get(entry["reason"].lower()), _ACTIONS.get(entry["action"] or "")
    if reason is None or action is None:
        return DisruptionRecord(key, None, unknown=entry[0])
    number = int(entry["number"] or 0)
    return DisruptionRecord(
        key=key,
        reason=reason,
        waits=entry["reason"].isupper(),
        action=action,
        sent=number if action is Action.UPDATE else 0,
        hooks_are_done=number > 0 and action is Action.DRAIN,
        was_down=number > 0 and action not in {Action.UPDATE, Action.DRAIN},
        drained_at=tag_values.parse_time(entry["drained"]),
        postponed=int(entry["postponed"] or 0),
        is_provisional=bool(entry["provisional"]),
        is_forced=bool(entry["forced"]),
        stays_drained=bool(entry["stays"] or entry["drain_waits"]),
        restoring=bool(entry["restoring"]),
        acted_at=tag_values.parse_time(entry["acted"]),
        is_for_zone=bool(entry["zone"]),
        deferred=_ACTIONS.get(entry["deferred"]),
        stopped_at=tag_values.parse_time(entry["stopped"])
        if _ACTIONS.get(entry["deferred"]) in _SWITCHING_OFF
        else None,
    )


def format_records(records: Iterable[DisruptionRecord]) -> str:
    """Return the value of ``evenkeel-leaving``; empty without records."""
    return " ".join(record.text for record in records)


def read_records(observed: Observed) -> tuple[DisruptionRecord, ...]:
    """Return the records on the scale set. If it has lost them, the drains for quarantines are requested again, and others undone."""
    return observed.cached(LEAVING, lambda: _read_records(observed))


def _read_records(observed: Observed) -> tuple[DisruptionRecord, ...]:

    def known(subject: str, moment: datetime | None) -> datetime | None:
        return tag_values.not_later(
            tag_values.exact(observed, subject, moment), observed.observed_at
        )

    def with_known_times(record: DisruptionRecord) -> DisruptionRecord:
        if not (record.drained_at or record.acted_at):
            return record
        return replace(
            record,
            drained_at=known(f"{record.key}@", record.drained_at),
            acted_at=known(f"{record.key}/{record.action}", record.acted_at),
        )

    stored = tuple(map(with_known_times, parse_records(tag_values.read(observed, LEAVING))))
    lost = (key for key in lost_requests(observed) if all(key != record.key for record in stored))
    drains = (DisruptionRecord(key, Reason.ASKED, waits=True, action=Action.DRAIN) for key in lost)
    return (*stored, *drains) if observed.serials else _with_lost_drains(observed, *stored, *drains)


def _with_lost_drains(
    observed: Observed, *records: DisruptionRecord
) -> tuple[DisruptionRecord, ...]:
    """Undo the drain of each VM that may have one, also if it has lost its own tags or a command has named it since."""
    stopped = _stopped(observed)
    lost = (stopped | observed.maybe_drained) - {member.name for member in observed.with_role}
    # The certain ones come first, because the tag may not have room for all.
    ordered = sorted(
        (vm.name not in stopped, key_of(vm)) for vm in observed.members if vm.name in lost
    )
    return with_drains_undone(records, (key for _, key in ordered))


def with_drains_undone(
    records: Iterable[DisruptionRecord], keys: Iterable[str]
) -> tuple[DisruptionRecord, ...]:
    """Return the records that also undo the drains of these VMs, unless a record accounts for the drain."""
    found = {record.key: record for record in records}
    for key in keys:
        record = found.get(key, DisruptionRecord(key, Reason.DRAIN_ENDED))
        if not record.has_no_traffic:
            found[key] = replace(record, restoring=True)
    return tuple(found.values())


def records_by_name(observed: Observed) -> dict[str, DisruptionRecord]:
    """Return the records of the managed VMs that exist, by the name of the VM, in the order of ``evenkeel-leaving``."""
    records = read_records(observed)
    names = {key_of(one): one.name for one in observed.owned} if records else {}
    return {
        names[record.key]: record for record in records if record.reason and record.key in names
    }


def out_of_service(observed: Observed) -> frozenset[str]:
    """Return the VMs that do not serve whatever Azure shows of them: they are drained, or are being restarted."""
    records = records_by_name(observed)
    instances = {one.name: one.instance for one in observed.owned} if records else {}
    disrupted = (
        name
        for name, record in records.items()
        if record.has_no_traffic
        or (
            record.action is not Action.UPDATE
            and record.is_in_progress(instances[name], observed.observed_at)
        )
    )
    return frozenset((*disrupted, *without_traffic(observed)))


def without_traffic(observed: Observed) -> frozenset[str]:
    """Return the members to which one of the backend pools that were read sends no new connections."""
    stopped = _stopped(observed)
    return stopped and stopped.intersection(member.name for member in observed.owned)


def _stopped(observed: Observed) -> frozenset[str]:
    pools = observed.backend_pools.values()
    return frozenset(name for pool in pools for name, is_on in pool.enabled.items() if not is_on)


def request(
    records: Sequence[DisruptionRecord], members: Iterable[Member], action: Action = Action.REPLACE
) -> tuple[DisruptionRecord, ...]:
    """Add a person's request for an action on VMs. It takes the place of other records, and continues their drains."""
    found = {record.key: record for record in records}
    for key in map(key_of, members):
        before = found.get(key, DisruptionRecord(key, None, waits=True))
        is_repeated = before.is_command and before.action is action
        if is_repeated and (before.acted_at is None or before.is_by_person):
            continue
        # What has begun keeps its place in the budget only if it is continued.
        continues = before.action is action and before.acted_at is None
        found[key] = DisruptionRecord(
            key,
            Reason.ASKED,
            waits=before.waits or not continues or before.reason is Reason.SCALE_IN,
            action=action,
            stays_drained=before.is_drain_wanted and action is not Action.DRAIN,
            restoring=before.restoring,
        ).with_drain_of(before)
    return tuple(found.values())


def withdraw(
    records: Sequence[DisruptionRecord], members: Iterable[Member]
) -> tuple[DisruptionRecord, ...]:
    """Remove the records of VMs, also of those on which work has begun."""
    keys = {key_of(one) for one in members}
    return tuple(
        filter(None, (record.ended() if record.key in keys else record for record in records))
    )


def withdrawn(plan: Plan, fresh: Observed) -> frozenset[str]:
    """Return the VMs that a plan replaces although the scale set no longer says so."""
    named = {name for name, record in records_by_name(fresh).items() if record.asks_for_successor}
    victims = (one for step in plan.deletes if step.reason in REPLACEMENTS for one in step.victims)
    return frozenset(one.instance for one in victims if one.instance not in named)


def with_progress(value: str, sent: Iterable[Member]) -> str:
    """Return the value of ``evenkeel-leaving`` after Azure has accepted one more request of the change in place of these VMs."""
    keys = {key_of(one) for one in sent}
    return format_records(
        replace(record, sent=record.sent + 1) if record.key in keys else record
        for record in parse_records(value)
    )
