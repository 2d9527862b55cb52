"""Whether this controller may change a fleet that another one manages.

Two controllers with different specs would undo each other's changes without end. So a controller that finds the valid record
of another one changes nothing, unless its own spec is certainly the newer one or a person approves the takeover.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model import manager
from controller.core.model.manager import DELIVERY_TIME
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.tags import MANAGER
from controller.core.protection.approval_tokens import takeover_token

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from controller.core.model.manager import ManagerRecord
    from controller.core.model.observed import Observed
    from controller.spec.values import Controller, Fleet


def block(fleet: Fleet, observed: Observed, now: datetime) -> Blocked | None:
    """Return why this controller must not change the fleet; None if it may."""
    tags: Mapping[str, str] = observed.scale_set.tags if observed.scale_set else {}
    record = manager.parse(tags.get(MANAGER))
    if record is None or may_change(fleet, record, now):
        return None
    own = fleet.controller
    if own is not None and _has_missed_edit(own, record, now):
        words = (
            f"the process on {record.host} has used a newer spec since {_time(record.since)}. Update the specs on "
            f"{own.host}, or approve this one with `evenkeel/approve: {_token(fleet, record)}`"
        )
        return Blocked(Prevented.OTHER_CONTROLLER, words)
    if own is not None and _is_replaced(fleet, own, record, now):
        words = (
            f"this spec was in use before the one that {record.host} has used since {_time(record.since)}. Update the specs "
            f"on {own.host}, or approve the return to this one with `evenkeel/approve: {_token(fleet, record)}`"
        )
        return Blocked(Prevented.OTHER_CONTROLLER, words)
    if own is not None and own.id == record.controller:
        words = (
            f"another process has used a different spec since {_time(record.since)}, and this one may be older. It is used if "
            f"it stays the same until {_time(record.since + DELIVERY_TIME)}"
        )
        return Blocked(Prevented.OTHER_CONTROLLER, words, until=record.since + DELIVERY_TIME)
    if record.is_command:
        words = (
            f"the command `reconcile` on {record.host} has been applying another spec since {_time(record.since)}. Approve "
            f"the takeover with `evenkeel/approve: {_token(fleet, record)}`, or wait for that command"
        )
        return Blocked(Prevented.OTHER_CONTROLLER, words, until=record.until)
    source = f" from {record.revision}" if record.revision else ""
    words = (
        f"the controller on {record.host} manages this fleet with another spec{source} since {_time(record.since)}, which may "
        "be newer than this one. Stop that controller, use the same spec, or approve the takeover with "
        f"`evenkeel/approve: {_token(fleet, record)}`"
    )
    return Blocked(Prevented.OTHER_CONTROLLER, words)


def may_change(fleet: Fleet, record: ManagerRecord, now: datetime) -> bool:
    """Whether a controller may change a fleet for which it finds this record."""
    own = fleet.controller
    if own is None or record.spec == manager.spec_of(fleet):
        return True
    is_newer = record.revision in own.older_revisions or (
        own.edited_at is not None and own.edited_at > record.since
    )
    if is_newer or _token(fleet, record) in (fleet.approval or "").split():
        return True
    if _has_missed_edit(own, record, now) or _is_replaced(fleet, own, record, now):
        return False
    if not record.is_valid(now):
        return True
    # Only one process at a time has the lock or lease. With leases, the next one may have an older copy of the specs.
    is_same = own.id == record.controller
    return is_same and (
        not own.is_shared or record.is_command or now >= record.since + DELIVERY_TIME
    )


def _has_missed_edit(own: Controller, record: ManagerRecord, now: datetime) -> bool:
    """Whether the recorded spec was first used long after this daemon, or the one whose state it has, read another one.

    That stays true when the claim ends. Within the delivery time, either of them may have been late.
    """
    return own.read_at is not None and own.read_at + DELIVERY_TIME < record.since <= now


def _is_replaced(fleet: Fleet, own: Controller, record: ManagerRecord, now: datetime) -> bool:
    """Whether the recorded spec has replaced this one, and this process has not seen that edit being undone.

    For a daemon that stays true when the claim ends. A command cannot see edits, so it only respects the claim of a daemon.
    """
    if not own.is_lasting and (record.is_command or not record.is_valid(now)):
        return False
    # The process that made the record may have been late, so that an edit shortly before it can still be the newer one.
    has_seen_edit = own.edited_at is not None and own.edited_at + DELIVERY_TIME >= record.since
    return record.replaces(fleet) and not (has_seen_edit or record.is_for(own.previous_spec))


def _token(fleet: Fleet, record: ManagerRecord) -> str:
    return takeover_token(fleet, f"{record.controller} {record.since.isoformat()}")


def _time(moment: datetime) -> str:
    return f"{moment:%Y-%m-%d %H:%M:%S} UTC"
