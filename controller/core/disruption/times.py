"""Updates the times in the tag ``evenkeel-disruptions``."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context.hook_answers import last_answer, silent_in_drain
from controller.core.context.memory_updates import hooks_act_since
from controller.core.disruption import (
    causes,
    closed_vms,
    drain,
    drain_hooks,
    hung,
    late_stops,
    progress,
    rebalance,
)
from controller.core.disruption.candidate import begun, present_records
from controller.core.disruption.disruption_notes import PROGRESS_DEADLINE
from controller.core.disruption.disruption_records import key_of, read_records
from controller.core.disruption.pace import MAX_NOT_SERVING, read_pace, sender_of
from controller.core.disruption.work import successors
from controller.core.lifecycle.availability import is_ordinary_start
from controller.core.model import tag_values
from controller.core.model.availability import (
    UNHEALTHY_PHASES,
    Answer,
    Phase,
    is_also_degraded,
    is_off,
)
from controller.core.model.reasons import Prevented, Reason
from controller.core.model.serials import number_of
from controller.core.protection.disruption_blockers import is_off_on_purpose
from controller.core.rollout import advance, outage
from controller.core.rollout.progress import State
from controller.core.warm_pool import failures as warm_failures
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.candidate import Candidate
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.disruption.pace import Pace
    from controller.core.model.observed import Member

_DOWN = frozenset({*UNHEALTHY_PHASES, Phase.STOPPED})
_MAX_PARTS = 2


def new_tag_value(
    context: PlanningContext, marked: Sequence[Candidate], records: Sequence[DisruptionRecord]
) -> str:
    """Return the value of ``evenkeel-disruptions`` after a plan has marked these VMs, and has left these records."""
    before = read_pace(context.observed)
    pace = replace(
        _with_down_times(context, before),
        recovered=tuple(sorted(outage.recoveries(context).items())),
        unknown=_unknown(context, dict(before.unknown)),
        refused_at=_refused_at(context, before.refused_at),
        served_closed=hung.served_closed(context, before.served_closed),
        streaks=(
            *progress.streaks_after(context, causes.all_candidates(context), marked),
            *warm_failures.streaks_after(context),
        ),
        sender=_sender(context, records, before.sender),
        drain_hooks=tuple(drain_hooks.entries_after(context, records)),
        may_have_stopped_traffic=drain_hooks.may_have_stopped_traffic(context, records),
        undrained=late_stops.watched_after(context, records),
        cancelling=_cancelling(context, records, dict(before.cancelling)),
        closing=tuple(closing_after(context, records, closed_vms.read_closing(context.observed))),
    )
    if given_up := _moves_given_up(context, records):
        pace = pace.without_marked(given_up)
    scheduled = sum(candidate.is_scheduled for candidate in marked)
    if scheduled and context.fleet.update.per_hour is not None:
        pace = pace.with_marked(scheduled, context.now)
    if ended := _ended_notices(context, records):
        pace = pace.with_noticed(ended, context.now)
    return fitting(pace).text


def _sender(context: PlanningContext, records: Sequence[DisruptionRecord], stored: str) -> str:
    """Two processes write the same record for the same request. Only this tells whose it is after a write without an answer."""
    requested = {(record.key, record.acted_at) for record in records if record.is_requested}
    before = {(record.key, record.acted_at) for record in present_records(context).values()}
    if requested - before:
        return sender_of(context.fleet)
    return stored if requested else ""


def _refused_at(context: PlanningContext, stored: datetime | None) -> datetime | None:
    """Return when rebalancing last found no capacity, for as long as its cooldown lasts."""
    if rebalance.is_refused(context):
        return tag_values.next_minute(context.now)
    wanted = context.fleet.rebalance
    cooldown = timedelta(minutes=wanted.cooldown_minutes if wanted else 0)
    return stored if stored and context.now < stored + cooldown else None


def _moves_given_up(context: PlanningContext, records: Sequence[DisruptionRecord]) -> int:
    """Count the moves that end without a successor. Attempts in a full zone would use up ``perHour`` for good.

    A move with a successor may have been marked more than an hour ago, so that the mark of other work would go in its place.
    """
    if not rebalance.is_refused(context):
        return 0
    recorded = {record.key for record in records}
    return sum(
        record.key not in recorded and member.name not in successors(context)
        for reason in rebalance.REASONS
        for member, record in begun(context, reason)
    )


def fitting(pace: Pace) -> Pace:
    """Leave out times of hooks, watched VMs, drained ones and then the shortest streaks, until the value fits the tags kept free."""
    while pace.cancelling and len(tag_values.split(pace.text)) > _MAX_PARTS:
        pace = replace(pace, cancelling=pace.cancelling[:-1])
    while pace.undrained and len(tag_values.split(pace.text)) > _MAX_PARTS:
        pace = replace(pace, undrained=pace.undrained[:-1])
    while pace.closing and len(tag_values.split(pace.text)) > _MAX_PARTS:
        pace = replace(pace, closing=pace.closing[:-1])
    while (pace.served_closed or pace.streaks) and len(tag_values.split(pace.text)) > _MAX_PARTS:
        streaks = pace.streaks if pace.served_closed else pace.streaks[:-1]
        pace = replace(pace, served_closed=pace.served_closed[:-1], streaks=streaks)
    return pace


def _ended_notices(context: PlanningContext, records: Sequence[DisruptionRecord]) -> int:
    """Count the records for eviction notices that end, unless their VMs stay. Both tags are written in one request."""
    before = (one for one in read_records(context.observed) if one.reason is Reason.EVICTION_NOTICE)
    ended = {one.key for one in before}
    if not ended:
        return 0
    reasons = {one.key: one.reason for one in records}
    active = (key_of(one) for one in context.by_phase.active)
    ended -= {key for key in active if reasons.get(key) in {None, Reason.DRAIN_ENDED}}
    return sum(reasons.get(key) is not Reason.EVICTION_NOTICE for key in ended)


def _with_down_times(context: PlanningContext, before: Pace) -> Pace:
    """Record since when VMs have not served, as far as the next process may need that."""
    is_rolling = any(rollout.state is State.ROLLING for _, rollout in advance.running(context))
    has_work = context.disruption_records or causes.all_candidates(context)
    needs_times = bool(context.fleet.repair or has_work or is_rolling)
    # With these times, commands beside a daemon find that the fleet is stalled, too.
    long_ago = context.now - PROGRESS_DEADLINE
    is_long_down = any(since <= long_ago for *_, since in context.memory.not_serving_since)
    may_stall = is_long_down or context.memory.lasting_wait
    records_all = needs_times and (context.memory.is_first_pass or may_stall)
    keeps_stored = needs_times and bool(before.not_serving or before.unhealthy)
    # A daemon records these too, so that a dry run or its successor creates the substitutes at the same time.
    failing_zones = outage.half_down(context) if context.fleet.grows_after_zone_loss else ()
    if not (records_all or keeps_stored or failing_zones):
        return replace(before, not_serving=(), unhealthy=())
    times: list[tuple[datetime, int, bool]] = []
    for member in _down_members(context):
        stored = before.down_since(member, context.now)
        if records_all or stored or member.instance.zone in failing_zones:
            since = stored or tag_values.next_minute(context.since(member))
            is_degraded = is_also_degraded(member.instance, context.now)
            times.append((since, number_of(member), is_degraded))
    oldest = sorted(times)[:MAX_NOT_SERVING]
    return replace(
        before,
        not_serving=tuple((serial, since) for since, serial, degraded in oldest if not degraded),
        unhealthy=tuple((serial, since) for since, serial, degraded in oldest if degraded),
    )


def _unknown(
    context: PlanningContext, stored: Mapping[int, datetime]
) -> tuple[tuple[int, datetime], ...]:
    """Return since when VMs are unknown, so that single passes, and commands beside a daemon, see when that is overdue."""
    times: list[tuple[datetime, int]] = []
    for member in context.by_phase.active:
        found = context.availability[member.name]
        if not (found.since and found.is_unconfirmed) or member.is_exempt(context.fleet):
            continue
        # The next process would count this time against the template. The old VMs show it how long the outage has lasted.
        if member.name in outage.unheard_new_vms(context):
            continue
        serial = number_of(member)
        # An ordinary start costs no write: the next process knows its deadline, too.
        is_news = context.memory.is_first_pass and not is_ordinary_start(context, member)
        if serial in stored or is_news or found.is_overdue(context.now):
            times.append((stored.get(serial) or tag_values.next_minute(found.since), serial))
    return tuple((serial, since) for since, serial in sorted(times)[:MAX_NOT_SERVING])


def _cancelling(
    context: PlanningContext, records: Sequence[DisruptionRecord], stored: Mapping[int, datetime]
) -> tuple[tuple[int, datetime], ...]:
    """Return since when VMs wait for hooks to put them back, so that all hooks and later processes have the same deadline."""
    restoring = {record.key for record in records if record.restoring}
    members = (vm for vm in context.by_phase.active if key_of(vm) in restoring) if restoring else ()
    times: list[tuple[bool, datetime, int]] = []
    for member in members:
        calls, serial = drain.restoring(context, member).calls, number_of(member)
        was_asked = any(last_answer(context.memory, call) for call in calls)
        if calls and (serial in stored or was_asked):
            # The repair of a VM that is down waits for its deadline, so these come first.
            may_work = context.health[member.name] is not Answer.NO
            since = stored.get(serial) or tag_values.next_minute(context.now)
            times.append((may_work, since, serial))
    return tuple((serial, since) for _, since, serial in sorted(times)[:MAX_NOT_SERVING])


def closing_after(
    context: PlanningContext,
    records: Sequence[DisruptionRecord],
    stored: Mapping[int, datetime | None],
) -> Iterator[tuple[int, datetime | None]]:
    """Yield the VMs whose probe a drain hook may make fail, each with the time at which ``Cancel`` was done."""
    drains = {record.key: record for record in records if record.has_no_traffic}
    for member in context.observed.owned if drains else ():
        record, serial = drains.get(key_of(member)), number_of(member)
        if record is None:
            continue
        if _may_be_closed_next(context, member, record):
            yield serial, None
        elif serial in stored and _may_still_be_closed(context, member):
            is_undone = context.disruption_records[member.name].restoring
            is_on = not is_off(member.instance, context.now)
            is_cancelled = is_undone and is_on and not drain.restoring(context, member).calls
            yield (
                serial,
                stored[serial] or (tag_values.next_minute(context.now) if is_cancelled else None),
            )
    if stored:
        # A VM needs its entry when it returns: from a quarantine, or after the loss of its tags, which leaves the record of its drain.
        has_untagged = drains.keys() - map(key_of, context.observed.owned)
        owned = set(map(number_of, context.observed.owned))
        quarantined = set(map(number_of, context.observed.quarantined))
        away = stored.keys() - owned if has_untagged else quarantined
        yield from (entry for entry in stored.items() if entry[0] in away)


def _may_be_closed_next(context: PlanningContext, member: Member, record: DisruptionRecord) -> bool:
    """Whether hooks are about to be called for a VM that is not down."""
    before = context.disruption_records.get(member.name)
    begins = record.is_provisional or (before is not None and before.is_provisional)
    is_down = context.health.get(member.name) is Answer.NO
    was_down = is_down and not hung.failed_after_call(context, member)
    return bool(begins and record.drained_at and not was_down and drain_hooks.of_spec(context))


def _may_still_be_closed(context: PlanningContext, member: Member) -> bool:
    """Whether a listed VM has neither passed its probe despite the hooks, nor is down for another reason."""
    before = context.disruption_records.get(member.name)
    if before is None:
        return False
    if member.instance.power_state is not PowerState.RUNNING:
        # What a hook has done may outlast the next start, and ``Cancel`` cannot be called before that.
        return True
    if context.health.get(member.name) is Answer.NO:
        return not (closed_vms.can_close(before) or _is_broken_by_request(context, member, before))
    return not (before.drained_at and hung.passes_despite_hooks(context, member))


def _is_broken_by_request(
    context: PlanningContext, member: Member, record: DisruptionRecord
) -> bool:
    """Whether a VM is down after its request, and its hooks fail to put it back."""
    state = drain.restoring(context, member) if record.acted_at and record.restoring else None
    return bool(
        state and state.calls and state.waits and state.waits.reason is Prevented.DRAIN_STUCK
    )


def _down_members(context: PlanningContext) -> Iterator[Member]:
    """Yield the VMs that are down, although nobody wants that."""
    grows = context.fleet.grows_after_zone_loss
    in_outage = {member.name for member in outage.down_members(context)} if grows else set()
    hooked = hooks_act_since(context.observed)
    # Nothing repairs an adopted VM, but a rollout takes it for a sign of an outage for some time.
    is_rolling = any(rollout.state is State.ROLLING for _, rollout in advance.running(context))
    silent, pace = silent_in_drain(context.observed), read_pace(context.observed)
    for member in context.by_phase.active:
        is_down = context.availability[member.name].phase in _DOWN or member.name in in_outage
        if member.name in silent and context.health[member.name] is not Answer.YES:
            is_down = is_down or pace.down_since(member, context.now) is not None
        is_ignored = member.is_exempt(context.fleet) and not is_rolling
        if not is_down or is_ignored or is_off_on_purpose(context, member):
            continue
        record = context.disruption_records.get(member.name)
        # After a request, the time starts again.
        is_requested = record is not None and (
            record.is_in_progress(member.instance, context.now)
            or drain_hooks.awaits_cancel(context, member, record)
        )
        phase, since = context.availability[member.name].phase, context.since(member)
        may_be_due_to_hook = phase is Phase.UNHEALTHY and since > hooked.get(member.name, since)
        # A person may cure the VM during their drain, and the hooks would hide that.
        may_be_cured = phase is Phase.UNHEALTHY and drain_hooks.hold_for_person(context, member)
        if not (is_requested or may_be_due_to_hook or may_be_cured):
            yield member
