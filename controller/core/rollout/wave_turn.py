"""Whether the rollouts of a fleet may begin, and what it records for the other fleets.

A fleet first records that it waits. It begins only after the tags of all fleets were read again, so that two processes never
take the same turn.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.disruption import windows
from controller.core.model import tag_values
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.tags import WAVE
from controller.core.protection import suspension
from controller.core.rollout import image_history, members
from controller.core.rollout.progress import State, read_progress
from controller.core.rollout.wave_record import Record, Status, parse_record
from controller.core.scaling.kept_workers import is_switched_off
from controller.spec.values import Process

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import OtherRollouts, Waves
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Pool

WRITE_TIME = timedelta(seconds=30)
"""How long after the time in its record another fleet may still be writing it."""

CHECKING = Blocked(
    Prevented.WAVE, "it starts when the rollouts of the other fleets were checked", passes=True
)
_UNCONFIGURED = Blocked(
    Prevented.WAVE,
    "it waits for other fleets; the config file of this command has no waves or maxFleetsRolling",
)


@dataclass(frozen=True, slots=True)
class Turn:
    """The pools that wait, by name, and why. ``record`` is the stored one after this decision."""

    record: Record | None
    waiting: frozenset[str] = frozenset()
    obstacle: Blocked | None = None


def stored_record(context: PlanningContext) -> Record | None:
    """Return the record on the scale set."""
    found = parse_record(tag_values.read(context.observed, WAVE), context.now)
    if found is None:
        return None
    # If the record of the rollouts was lost, their numbers have begun again.
    latest = max((one.edit for one in read_progress(context.observed).values()), default=0)
    return replace(found, admitted=min(found.admitted, latest))


def is_waiting(context: PlanningContext, progress: Progress) -> bool:
    """Whether the scale set records that a rollout has not begun."""
    record = stored_record(context)
    return bool(record and record.status is Status.WAITING and _waits(progress, record.admitted))


def lacks_turn(context: PlanningContext, progress: Progress) -> bool:
    """Whether the waves have yet to admit an edit, also one that the scale set does not record yet."""
    if context.observed.waves is None:
        return is_waiting(context, progress)
    record = stored_record(context)
    return _waits(progress, record.admitted if record else _begun_before(context))


def _waits(progress: Progress, admitted: int) -> bool:
    """An edit that is undone never waits. An untried one does, although it has started no rollout."""
    is_undone = progress.good == progress.target and not (progress.oldest or progress.is_new)
    is_change = progress.is_untried or (progress.state is State.ROLLING and not is_undone)
    return is_change and progress.edit > admitted


def decide(context: PlanningContext, progress: Mapping[str, Progress]) -> Turn:
    """Decide which pools wait. ``progress`` is by pool name."""
    waves, stored = context.observed.waves, stored_record(context)
    record = stored or Record(Status.DONE, _begun_before(context))
    waiting = {name: one for name, one in progress.items() if _waits(one, record.admitted)}
    latest = max((one.edit for one in progress.values()), default=0)
    if waves is None:
        # Only a daemon without these settings shows that they were removed.
        controller = context.fleet.controller
        if controller and controller.is_lasting and not controller.is_converging:
            return Turn(None)
        is_kept = waiting and record.status is Status.WAITING
        return Turn(stored, frozenset(waiting), _UNCONFIGURED) if is_kept else Turn(stored)
    if not waiting:
        return Turn(replace(record, admitted=latest, edit=0, queued_at=None))
    if record.status is not Status.WAITING or record.edit != latest:
        since = tag_values.next_minute(context.now)
        record = replace(record, status=Status.WAITING, edit=latest, since=since, queued_at=None)
    obstacle, queued_at = _obstacle(context, waves, record, waiting)
    if obstacle is None:
        return Turn(replace(record, admitted=latest, edit=0, queued_at=None))
    return Turn(replace(record, queued_at=queued_at), frozenset(waiting), obstacle)


def _begun_before(context: PlanningContext) -> int:
    """Return the last edit whose rollout began before waves were configured. It continues."""
    has_disruptions = any(
        one.reason is Reason.DRIFTED for one in context.disruption_records.values()
    )
    begun = (
        one.edit
        for one in read_progress(context.observed).values()
        if one.state is not State.ROLLING or one.step or one.serving_since or has_disruptions
    )
    return max(begun, default=0)


def _obstacle(
    context: PlanningContext, waves: Waves, record: Record, waiting: Mapping[str, Progress]
) -> tuple[Blocked | None, datetime | None]:
    """Return why the fleet waits, and since when it only waits for the limit."""
    overview, wave = waves.overview, waves.policy.wave_of(context.fleet.labels)
    if wave and overview and (found := next(_earlier(context, overview, wave, waiting), None)):
        return found, None
    # Without a rollout no VM is replaced, so only the waves count.
    has_rollout = not all(one.is_untried for one in waiting.values())
    # A fleet that could not work would keep others from it, and would miss a later failure in an earlier wave.
    if has_rollout and (stop := _stop(context, waiting)):
        return stop, None
    if wave and not _is_read_after(overview, record.since):
        return CHECKING, None
    if waves.policy.max_rolling is None or record.is_rolling or not has_rollout:
        return None, None
    queued_at = record.queued_at or tag_values.next_minute(context.now)
    found = overview.limit_obstacle(context.fleet, queued_at) if overview else None
    is_sure = record.queued_at is not None and _is_read_after(overview, queued_at)
    return found or (None if is_sure else CHECKING), queued_at


def _is_read_after(overview: OtherRollouts | None, moment: datetime | None) -> bool:
    return overview is not None and moment is not None and overview.read_at >= moment + WRITE_TIME


def _earlier(
    context: PlanningContext, overview: OtherRollouts, wave: int, waiting: Mapping[str, Progress]
) -> Iterator[Blocked]:
    for pool in (one for one in context.fleet.pools if one.name in waiting):
        progress = waiting[pool.name]
        found = (
            overview.image_obstacle(wave, image_history.image_id(pool.template), progress.image)
            if progress.is_followed
            else overview.edit_obstacle(wave)
        )
        if found:
            yield found


def _stop(context: PlanningContext, waiting: Mapping[str, Progress]) -> Blocked | None:
    fleet, now = context.fleet, context.now
    # A frozen fleet must still grow. Without a proven template, it needs its turn for that.
    pools = [pool for pool in fleet.pools if pool.name in waiting]
    if fleet.is_frozen and all(_has_proven(context, pool, waiting[pool.name]) for pool in pools):
        return Blocked(Prevented.WAVE, "it starts when its spec is accepted")
    if all(one.pause for one in waiting.values()):
        return Blocked(Prevented.PAUSED, "it is paused")
    if all(is_switched_off(context, one) for one in fleet.pools if one.name in waiting):
        return Blocked(Prevented.WAVE, "it starts when its deallocated VMs run again")
    is_put_off = any(members.waits_for_migration(context, one, waiting[one.name]) for one in pools)
    if is_put_off and all(members.has_no_place(context, one, waiting[one.name]) for one in pools):
        return Blocked(Prevented.WAVE, "it starts when its migration goes forward")
    for process in (Process.DRIFT, Process.CREATE, Process.DELETE):
        if suspended := suspension.block(fleet, process, now):
            return suspended
    opens = (
        windows.next_slot(fleet.update.windows, now, timedelta()) if fleet.update.windows else now
    )
    return None if opens == now else Blocked(Prevented.WINDOW, "the window is closed", until=opens)


def good_needs_turn(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether the template and sizes to return to have neither served here nor passed the waves with an earlier edit."""
    if progress.is_good_admitted:
        return False
    return progress.was_good_untried or members.is_good_a_stand_in(context, pool, progress)


def was_admitted(context: PlanningContext, before: Progress, good: str) -> bool:
    """Whether ``good``, to which the rollout after ``before`` returns, had its turn while no VM had it. A new pool needs none."""
    if before.is_untried and good == before.target:
        record = stored_record(context)
        return before.edit <= (record.admitted if record else _begun_before(context))
    return before.is_good_admitted and good == before.good


def as_untried(context: PlanningContext, pool: Pool, progress: Progress) -> Progress:
    """Return the entry of a pool that is back at an untried template. Done would count as a trial, and let later waves begin.

    If new VMs could get that template while the withdrawn rollout waited, it needs no turn now.
    """
    idle, record = progress.as_idle(is_new=True), stored_record(context)
    if record is None or good_needs_turn(context, pool, progress):
        return idle
    return replace(idle, edit=min(idle.edit, record.admitted))


def _has_proven(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    is_known = members.good_version(context, progress) is not None
    return is_known and not good_needs_turn(context, pool, progress)


def can_try(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether a pool has a place for a VM with the template of its spec, now or when its VMs run again or its migration goes on."""
    is_put_off = is_switched_off(context, pool) or members.waits_for_migration(
        context, pool, progress
    )
    return is_put_off or not members.has_no_place(context, pool, progress)


def new_tag_value(context: PlanningContext, turn: Turn, progress: Mapping[str, Progress]) -> str:
    """Return the value of ``evenkeel-wave`` after the rollouts have advanced; empty for a fleet that never had one."""
    record, stored = turn.record, stored_record(context)
    if record is None or context.observed.waves is None:
        return tag_values.read(context.observed, WAVE) if record else ""
    is_rolling = any(
        one.state is State.ROLLING and not one.has_failed
        for pool in context.fleet.pools
        if pool.name not in turn.waiting and (one := progress.get(pool.name))
        if can_try(context, pool, one)
    )
    was_untried = {key for key, one in read_progress(context.observed).items() if one.is_untried}
    has_ended = (record.is_rolling and not is_rolling) or any(
        one.key in was_untried and not one.is_new for one in progress.values()
    )
    status = Status.ROLLING if is_rolling else Status.DONE
    if turn.waiting:
        status = Status.WAITING
    elif any(one.has_failed for one in progress.values()):
        status = Status.FAILED
    if (
        stored is None
        and status is Status.DONE
        and not (has_ended or _has_admitted(context, record))
    ):
        return ""
    minute = tag_values.next_minute(context.now)
    return replace(
        record,
        status=status,
        since=record.since if status is record.status else minute,
        done_at=minute if has_ended else record.done_at,
        is_rolling=is_rolling,
        awaits_migration=_awaits_migration(context, progress),
    ).text


def _awaits_migration(context: PlanningContext, progress: Mapping[str, Progress]) -> bool:
    return any(
        members.waits_for_migration(context, pool, one)
        for pool in context.fleet.pools
        if (one := progress.get(pool.name)) and one.state is State.ROLLING
    )


def _has_admitted(context: PlanningContext, record: Record) -> bool:
    return record.admitted > _begun_before(context)


def promoted(context: PlanningContext, progress: Mapping[str, Progress]) -> str:
    """Return the value of ``evenkeel-wave`` with which all waiting rollouts of the fleet begin."""
    record, latest = stored_record(context), max(one.edit for one in progress.values())
    return Record(
        Status.ROLLING,
        latest,
        since=tag_values.next_minute(context.now),
        done_at=record.done_at if record else None,
        is_rolling=True,
    ).text
