"""The tags of the scale set: their values before VMs are created, and after a pass."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.disruption import pace
from controller.core.lifecycle import naming_record as naming
from controller.core.model import interventions, manager, serials, tag_values, tags, young_spot
from controller.core.model.observed import Serials
from controller.core.model.reasons import Reason
from controller.core.model.snapshots import parse_serials
from controller.core.protection import large_removal
from controller.core.protection.approval_tokens import approved_tag
from controller.core.rollout import pause_record

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from controller.core.model.observed import Memory, Observed
    from controller.core.model.steps import MarkSet, Plan
    from controller.spec.values import Fleet


_WHILE_SERIALS_ARE_OPEN = frozenset({tags.RETRIED_AT, tags.REQUESTED})


def initial_tags(fleet: Fleet, now: datetime) -> dict[str, str]:
    """Return the tags of a new scale set."""
    own = {tags.SERIALS: "1/1", tags.FLEET: fleet.name, **_first_approval(now)}
    return {**_base(fleet, {}, now), **own}


def with_reservation(
    fleet: Fleet, observed: Observed, plan: Plan, memory: Memory, now: datetime
) -> dict[str, str]:
    """Return all tags to write before the creations of a plan: they reserve its serial numbers."""
    found = _found(observed)
    reservation = plan.reservation
    moment = now.isoformat(timespec="seconds")
    written = {
        **_base(fleet, found, now),
        **(_approvals(observed, plan, now) if observed.exists else _first_approval(now)),
        tags.SERIALS: f"{reservation.floor_to}/{reservation.reserve_to}",
        tags.RESERVED_AT: moment,
        **_unavailable(memory),
        **_from_plan(plan),
    }
    if reservation.floor_to == reservation.next:
        written = _closed(fleet, written)
    else:
        requested = (step.instance for step in plan.creates)
        written[tags.REQUESTED] = serials.format_requested(requested)
    if reservation.retried:
        written[tags.RETRIED_AT] = moment
    return _finished(written, plan)


def after_pass(
    fleet: Fleet,
    observed: Observed,
    plan: Plan,
    memory: Memory,
    *,
    never_created: frozenset[str],
    now: datetime,
) -> dict[str, str] | None:
    """Return all tags to write after a pass, or None if they need no change.

    The open serial numbers are closed when each of them has a VM in the list, is in ``never_created`` (its creation
    was refused in this pass), or is no longer needed and too old for a late request. They stay open while a repeated
    request may arrive, and in the pass that reserved them, unless all its creations were refused.
    """
    found = _found(observed)
    current = parse_serials(found.get(tags.SERIALS))
    has_records = plan.leaving is not None or plan.rollout is not None or plan.records
    if not observed.exists or naming.refusal(fleet, observed):
        return None
    if current is None and not (has_records or (plan.set_up and observed.managed)):
        first = _after_first_adoption(fleet, observed, plan)
        is_recorded = plan.approved in {"", found.get(tags.APPROVED)}
        return first if is_recorded else {**(first or found), tags.APPROVED: plan.approved}
    written = _base(fleet, found, now) | _approvals(observed, plan, now)
    written |= _unavailable(memory) | _from_plan(plan)
    following = plan.reservation.next
    if current is None or current.floor == current.next < following:
        # The tags were removed, or a VM has a higher number, which must outlast it.
        # Without the numbers, each pass would take the records for lost as well.
        current = Serials(following, following)
        written |= {tags.SERIALS: f"{current.floor}/{current.next}", tags.FLEET: fleet.name}
    seen = observed if observed.serials == current else replace(observed, serials=current)
    if current.floor < current.next and _can_close(fleet, seen, plan, never_created, now):
        following = max(following, current.next)
        written = {**_closed(fleet, written), tags.SERIALS: f"{following}/{following}"}
    written = _finished(_with_expired_entries(written, found, now), plan)
    return written if written != dict(found) else None


def _after_first_adoption(fleet: Fleet, observed: Observed, plan: Plan) -> dict[str, str] | None:
    """Name the fleet on a scale set of another tool. Without any tag of Evenkeel, a later loss of the tags would not show."""
    found = _found(observed)
    is_first = not observed.managed and any(step.reason is Reason.ADOPT for step in plan.steps)
    if not is_first or tags.FLEET in found or len(found) >= tags.TAG_LIMIT:
        return None
    return {**found, tags.FLEET: fleet.name}


def _with_expired_entries(
    written: dict[str, str], found: Mapping[str, str], now: datetime
) -> dict[str, str]:
    """Leave ``evenkeel-scarcity`` as it is if it would only lose entries that nothing reads any more: a fleet at rest changes no record."""
    name = tags.UNAVAILABLE_SIZES
    old, new = (young_spot.without_expired(side.get(name, ""), now) for side in (found, written))
    return {**written, name: found[name]} if name in found and old == new else written


def with_tombstone(
    fleet: Fleet, found: Mapping[str, str], step: MarkSet, now: datetime
) -> dict[str, str]:
    """Return the tags with the tombstone added or removed, as ``step`` asks. Other tags do not change."""
    kept = {name: value for name, value in found.items() if name != tags.TOMBSTONE}
    return {**kept, tags.TOMBSTONE: tags.tombstone_mark(fleet, now)} if step.marked else kept


def _can_close(
    fleet: Fleet, observed: Observed, plan: Plan, never_created: frozenset[str], now: datetime
) -> bool:
    window = serials.read_open_serials(fleet, observed)
    sent = {create.instance for create in plan.creates}
    names = {window.name(serial) for serial in window.missing} | sent
    pending = names - never_created
    if window.unlisted or pending & sent or serials.late_retries_until(observed, now) is not None:
        return False
    return not pending or serials.late_requests_until(observed, now) is None


def _closed(fleet: Fleet, written: Mapping[str, str]) -> dict[str, str]:
    """Return the tags after all open numbers are closed. New numbers get the current fleet name as their prefix."""
    kept = {name: value for name, value in written.items() if name not in _WHILE_SERIALS_ARE_OPEN}
    return {**kept, tags.FLEET: fleet.name}


def _found(observed: Observed) -> Mapping[str, str]:
    return observed.scale_set.tags if observed.scale_set else {}


def _base(fleet: Fleet, found: Mapping[str, str], now: datetime) -> dict[str, str]:
    """Return the present tags, overridden by those of the spec, the owner tag and the record of this controller."""
    own = {tags.OWNER: tags.owner_mark(fleet.ref), **manager.new_record(fleet, found, now)}
    return {**interventions.without_ended(fleet, found), **fleet.tags, **own, **naming.tag(fleet)}


def _approvals(observed: Observed, plan: Plan, now: datetime) -> dict[str, str]:
    """Return ``evenkeel-approved``. A lost counter starts like a new one, unless the plan shows a token, which must stay valid.

    The VMs alone give no new number: a fleet may have the same ones at each loss, or none.
    """
    is_empty = observed.serials is None and not observed.members
    is_lost = tags.APPROVED not in _found(observed) and (
        is_empty or tag_values.may_be_lost(observed)
    )
    return _first_approval(now) if is_lost and plan.approval is None else approved_tag(observed)


def _first_approval(now: datetime) -> dict[str, str]:
    return {tags.APPROVED: f"{tags.first_approval_count(now)};;"}


def _unavailable(memory: Memory) -> dict[str, str]:
    return {tags.UNAVAILABLE_SIZES: young_spot.tag_value(memory)}


def _from_plan(plan: Plan) -> dict[str, str]:
    found = {
        tags.SET_UP: plan.set_up,
        tags.APPROVED: plan.approved,
        tags.SCALED_IN: plan.scaled_in,
    }
    return {name: value for name, value in found.items() if value}


def with_records(found: Mapping[str, str], plan: Plan) -> dict[str, str]:
    """Return the tags with the disruption records, the progress of rollouts and the other records of a plan. Empty ones are removed."""
    written = dict(found)
    for name, value in ((tags.LEAVING, plan.leaving), (tags.ROLLOUT, plan.rollout), *plan.records):
        if value is not None:
            written = tag_values.with_value(written, name, value)
    return written


def _finished(written: Mapping[str, str], plan: Plan) -> dict[str, str]:
    """Add the records, and remove ``evenkeel-scarcity`` (the unavailable sizes) if it is empty. Empty tags of the spec stay.

    If there are more tags than Azure allows, those are left out without which no work stops and no limit of the spec is exceeded.
    """
    found = pause_record.without_ended(with_records(written, plan))
    if not found.get(tags.UNAVAILABLE_SIZES):
        found.pop(tags.UNAVAILABLE_SIZES, None)
    dispensable = [
        tags.ROLLOUT_PAUSE,
        tags.UNAVAILABLE_SIZES,
        tags.REQUESTED,
        tags.SUCCESSORS,
        tags.DOWN,
        tags.VACATED,
        tags.MIGRATION_ACCEPTED,
    ]
    if pace.is_dispensable(tag_values.joined(found, tags.DISRUPTIONS)):
        dispensable.append(tags.DISRUPTIONS)
    if not large_removal.parse(found.get(tags.SCALED_IN)).before:
        dispensable.append(tags.SCALED_IN)
    for name in dispensable:
        if len(found) > tags.TAG_LIMIT:
            found = tag_values.with_value(found, name, "")
    return found
