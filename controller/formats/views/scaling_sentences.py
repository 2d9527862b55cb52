"""Says in numbers why a pool has its count. Commands and the status page show the same sentences."""

from __future__ import annotations

from datetime import UTC, timedelta
from typing import TYPE_CHECKING

from controller.core.autoscale.decision import Cause
from controller.core.autoscale.events import override_text
from controller.core.autoscale.off_hours import limit_at
from controller.core.model.phrases import counted

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime, tzinfo

    from controller.core.autoscale.decision import Decision, Need, Occurrence
    from controller.formats.views.pool_scaling import PoolScaling


def headline(one: PoolScaling) -> str:
    """Return the count with its time and limits: ``7 members since 08:41 UTC; the spec allows 3 to 40.``."""
    rules, since = one.rules, one.state.since
    start = f" since {clock(since, one.at)}" if since and one.count == one.state.count else ""
    limits = (
        f"the spec has {rules.max_replicas}"
        if rules.is_fixed
        else f"the spec allows {rules.min_replicas} to {rules.max_replicas}"
    )
    pool = f"Pool {one.pool}: " if one.pool else ""
    return f"{pool}{counted(one.count, 'VM')}{start}; {limits}."


def sentences(one: PoolScaling) -> list[str]:
    """Return what sets the count, what keeps it from falling, and what comes next."""
    override = one.state.override
    return [
        *([f"Override: {override_text(override).rstrip('.')}."] if override else []),
        *(_decided(one, one.decision) if one.decision else _recorded(one)),
        *_schedules(one),
    ]


def warnings(one: PoolScaling) -> list[str]:
    """Return what a person should look at."""
    decision = one.decision
    found = [
        f"{need.name} is missing: {need.missing}. No VM is removed meanwhile."
        for need in (decision.missing if decision else ())
        if not need.is_pending
    ]
    found += [
        f"{need.name} still has its earlier value: {need.problem}."
        for need in (decision.needs if decision else ())
        if need.problem
    ]
    if decision and decision.is_limited:
        found.append(f"{decision.wanted} VMs are needed, but maxReplicas is {one.count}.")
    return found + [
        f'The date of schedule "{name}" has passed; remove it from the spec.'
        for name in one.past_schedules
    ]


def clock(at: datetime, now: datetime, zone: tzinfo = UTC) -> str:
    """Return a time with its zone, and with its day unless that is today: ``08:55 CET on Monday``."""
    local, today = at.astimezone(zone), now.astimezone(zone)
    if local.date() == today.date():
        return f"{local:%H:%M %Z}"
    is_near = timedelta(0) < local - today < timedelta(days=6)
    return f"{local:%H:%M %Z} on " + (f"{local:%A}" if is_near else f"{local:%Y-%m-%d}")


def _recorded(one: PoolScaling) -> Iterator[str]:
    if not one.rules.is_fixed:
        yield (
            "This is the count that the scale set has recorded. Only a running daemon changes it; "
            "its metrics are shown with --server."
        )


def _decided(one: PoolScaling, decision: Decision) -> Iterator[str]:
    usable = [need for need in decision.needs if not need.missing]
    if usable:
        is_used = len(usable) > 1 and decision.cause is Cause.METRIC
        needs = ", ".join(map(_needs, usable))
        yield f"{needs}{': the highest is used' if is_used else ''}."
    yield from filter(None, (_expectation(need, one) for need in usable))
    yield from filter(None, map(_coverage, usable))
    yield from filter(None, map(_new_members, usable))
    for need in (need for need in decision.missing if need.is_pending):
        yield f"{need.name} is not used yet: {need.missing}."
    if decision.cause in {Cause.MINIMUM, Cause.FALLBACK}:
        yield f"{decision.reason}."
    if decision.cause is Cause.KEPT and decision.wait is None:
        yield "Demand is too close to the target for a change."
    if (wait := decision.wait) and not (decision.missing and wait.until is None):
        before = f" before {clock(wait.until, one.at)}" if wait.until else ""
        at = f" at {clock(wait.needed_at, one.at)}" if wait.needed_at else ""
        yield f"No {'further ' * (decision.count < decision.previous)}scale-in{before}: {wait.reason}{at}."


def _needs(need: Need) -> str:
    verb = "does" if need.added == 1 else "do"
    extra = f", plus {need.added} that {verb} not serve" if need.added else ""
    return (
        f"{need.name} needs {need.wish} ({_amount(need.expected)} / {_amount(need.target)}{extra})"
    )


def _expectation(need: Need, one: PoolScaling) -> str | None:
    now, expected = _amount(need.demand), _amount(need.expected)
    if now == expected:
        return None
    why = "as in past weeks" if need.expected == need.learned else "from its growth and fluctuation"
    minutes = counted(round(one.state.startup.typical.total_seconds() / 60), "minute")
    return f"{need.name} is {now} now; {expected} is expected when a new VM serves in {minutes}, {why}."


def _coverage(need: Need) -> str | None:
    sample = need.sample
    if sample is None or sample.covered == sample.serving:
        return None
    return f"{need.name} has values of {sample.covered} of {sample.serving} serving VMs; their average counts for all."


def _new_members(need: Need) -> str | None:
    if need.sample is None or not need.sample.new:
        return None
    return f"{need.name} does not include {counted(need.sample.new, 'new VM')} yet."


def _schedules(one: PoolScaling) -> Iterator[str]:
    def local(occurrence: Occurrence, at: datetime, now: datetime = one.at) -> str:
        zone = next(found.zone for found in one.rules.schedules if found.name == occurrence.name)
        return clock(at, now, zone)

    if found := limit_at(one.rules, one.at):
        zone = next(off.zone for off in one.rules.off_hours if off.name == found.name)
        members = counted(found.replicas, "running VM")
        yield f'Schedule "{found.name}": at most {members} until {clock(found.until, one.at, zone)}.'
    if found := one.schedule:
        members = counted(found.replicas, "VM")
        yield f'Schedule "{found.name}": at least {members} until {local(found, found.until)}.'
    if found := one.next_schedule:
        ready, start = local(found, found.ready_at), local(found, found.starts_at, found.ready_at)
        members = counted(found.replicas, "VM")
        quota = " Quota is sufficient." if one.has_quota else ""
        yield f'Next: "{found.name}", {members} ready at {ready}, created from {start}.{quota}'


def _amount(value: float | None) -> str:
    value = value or 0.0
    return f"{value:,.0f}" if 100 <= value < 1e15 else f"{value:.3g}"
