"""Planted bugs in the execution of plans: observations, leases, audit trail, tags of the scale set, and intervals."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Any

from controller.core.cleanup import orphan_deletion, orphans
from controller.core.context import pending_deletions, scale_set_tags
from controller.core.lifecycle import unlisted
from controller.core.model import serials, tags
from controller.core.model.observed import Observed
from controller.core.requeue import schedule
from controller.core.scaling import deletion_check
from controller.engine.audit import recorded_provider, trail, trail_files
from controller.engine.audit.hash_chain import CHAIN_START, next_record
from controller.engine.daemon import worker
from controller.engine.execute import deletion, instance_requests, steps
from controller.engine.execute.outcome import ExecutionContext, Progress
from controller.engine.lease import held_leases, sharded_lease
from controller.engine.middleware import lease_fence
from controller.spec.values import DeletionMode
from providers import clock_skew
from providers.errors import NotRecorded, OutcomeUnknown, ProviderError
from providers.middleware import Call
from tests.harness.simulation.bugs.bug import Bug, Search, in_phases, only
from tests.harness.simulation.bugs.scripts import (
    annotation_changes,
    clock_changes_during_deletion,
    locks_keep_changing,
    order_changes_during_deletion,
    paused_before_deletion,
    quiet_options,
)
from tests.harness.simulation.guard_scenarios_in_pass import LEASE_NEARLY_OVER
from tests.harness.simulation.options import Coordination, Fault

_AFTER_PASS = scale_set_tags.after_pass
_INTEND = recorded_provider._AuditMiddleware._record_intent
_RECORDED = recorded_provider._AuditMiddleware.on_change
_MAY_WRITE = sharded_lease.ShardLease.write_refusal
_MEMBER_TAGS = tags.member_tags
_CHANGING = lease_fence.LeaseMiddleware.on_change


async def _reserve_nothing(_work: ExecutionContext, progress: Progress) -> Progress:
    return replace(progress, reserved=True)


async def _send_without_check(_self: Any, _change: Any, call_next: Callable[[], Any]) -> Any:
    return await call_next()


async def _send_again(self: Any, change: Any, call_next: Callable[[], Any]) -> Any:
    """Send an unanswered change again, as SDKs do, below all checks."""
    try:
        return await _CHANGING(self, change, call_next)
    except OutcomeUnknown:
        return await call_next()


def _pending_names_only(fleet: Any, observed: Any, _memory: Any) -> tuple[str, ...]:
    return (*serials.missing_names(fleet, observed), *unlisted._deleting(observed))


async def _no_observation_before_deletion(
    work: ExecutionContext, progress: Progress, names: tuple[str, ...]
) -> Progress:
    seen = work.observed
    return await deletion._send_confirmed(work, progress, seen, names, seen.observed_at)


async def _delete_remaining(
    work: ExecutionContext, progress: Progress, fresh: Observed, names: tuple[str, ...], _: datetime
) -> Progress:
    """Send the remaining names, even if none is left."""
    verdict = deletion_check.confirm_victims(work.fleet, work.plan, fresh, names, work.clock.now)
    return await deletion._delete_batch(work, progress, fresh, verdict.confirmed)


@asynccontextmanager
async def _unrecorded(*_: Any) -> AsyncIterator[None]:
    yield


@asynccontextmanager
async def _recorded_afterwards(
    self: Any, call: Any, because: Any, asked: Any
) -> AsyncIterator[None]:
    try:
        yield
    except ProviderError as error:
        outcome = "unknown" if isinstance(error, OutcomeUnknown) else "refused"
        await self._record_result(await self._record_intent(call, because, asked, {}), outcome)
        raise
    await self._record_result(await self._record_intent(call, because, asked, {}), "accepted")


async def _ignore_write_error(self: Any, *intent: Any) -> Any:
    """Treat an intent that could not be written as written."""
    try:
        return await _INTEND(self, *intent)
    except NotRecorded:
        return next_record({"kind": "intent"}, CHAIN_START)


async def _recorded_twice(self: Any, *intent: Any) -> Any:
    await _INTEND(self, *intent)
    return await _INTEND(self, *intent)


async def _record_deletion_only(self: Any, change: Any, call_next: Callable[[], Any]) -> Any:
    """Record the deletion of an orphaned resource without sending it."""
    if change.call is not Call.SWEEP:
        return await _RECORDED(self, change, call_next)
    async with self._recorded(str(change.call), self._reasons(change), {}):
        return None


def _never_expires(self: Any, name: str) -> float:
    return 1e9 if name in self._held else 0.0


def _without_margin(self: Any, key: str, _need: float) -> Any:
    return _MAY_WRITE(self, key, 0.0)


def _tags_with_revision(fleet: Any, pool: Any, step: Any) -> dict[str, str]:
    """Include the revision in the template fingerprint."""
    found = _MEMBER_TAGS(fleet, pool, step)
    return {**found, "evenkeel-template": f"{found['evenkeel-template']}{fleet.revision[-4:]}"}


def _write_tags_always(fleet: Any, observed: Any, plan: Any, memory: Any, **more: Any) -> Any:
    """Write the tags even if they have not changed."""
    wanted = _AFTER_PASS(fleet, observed, plan, memory, **more)
    return dict(observed.scale_set.tags) if wanted is None and observed.scale_set else wanted


def _no_interval(summary: Any, resync: Any, share: Any) -> Any:
    return replace(schedule.next_pass(summary, resync, share), seconds=0.2)


_PART = trail_files.TrailFile

_PAUSED = Search(
    {Fault.PAUSE: 8.0, Fault.EDIT: 40.0, Fault.THROTTLED: 0.2, Fault.LEASE_BUSY: 0.2},
    {"coordination": Coordination.LEASED, "controllers": 2, "seconds": 2400.0, "max_replicas": 5},
    exclusive=True,
)
_DISK_FULL = Search(
    {Fault.DISK_FULL: 4.0, Fault.EDIT: 40.0}, {"seconds": 2400.0, "max_replicas": 16}
)
_TRUST_LIST = (
    (unlisted, "names_to_read", _pending_names_only),
    (unlisted, "recent_names", lambda *_: ()),
    (orphans, "unlisted_owners", lambda *_: ()),
)

BUGS: Mapping[str, Bug] = {
    # Observations.
    "no-read-before-deletion": Bug(
        "VMs and locks are not read again before a deletion",
        (
            (deletion, "_observe_and_send", _no_observation_before_deletion),
            (lease_fence.FreshObservationMiddleware, "on_change", _send_without_check),
            (deletion_check, "needs_fresh_observation", lambda *_: False),
        ),
        only({}),
    ),
    "short-list-used": Bug(
        "VMs that are missing in the list count as deleted",
        _TRUST_LIST,
        only({Fault.SHORT: 0.3, Fault.ZONE_MISSING: 0.3}),
    ),
    "half-list-used": Bug(
        "a list with half of the VMs counts as complete, also after a restart",
        _TRUST_LIST,
        Search(
            {
                Fault.SHORT: 0.3,
                Fault.CRASH_ANSWERED: 0.15,
                Fault.CRASH_READING: 0.03,
                Fault.EDIT: 40.0,
            },
            {"max_replicas": 8},
            exclusive=True,
        ),
    ),
    "unanswered-deletion-forgotten": Bug(
        "an unanswered deletion is forgotten, and another VM is deleted instead",
        ((deletion, "note_unanswered_deletes", lambda memory, *_: memory),),
        Search(options=quiet_options()),
        order_changes_during_deletion,
    ),
    "empty-batch-sent": Bug(
        "a batch deletion is sent without names, which Azure may read as all VMs",
        ((deletion, "_send_confirmed", _delete_remaining),),
        Search(options=quiet_options()),
        locks_keep_changing,
    ),
    # The scale set and its tags.
    "serials-not-reserved": Bug(
        "serial numbers are used without being reserved in the tags of the scale set",
        ((steps, "reserve", _reserve_nothing),),
        only({}),
    ),
    "batch-cut-short": Bug(
        "tags of the scale set are written during a batch deletion",
        (
            (steps, "batch_may_run", lambda *_: False),
            (pending_deletions, "STUCK_AFTER", timedelta(0)),
        ),
        only({}, deletion=DeletionMode.BATCH, max_replicas=8),
    ),
    "tags-always-written": Bug(
        "the tags of the scale set are written in every pass",
        ((scale_set_tags, "after_pass", _write_tags_always),),
        breaks=("I18", "I20"),
    ),
    "template-includes-revision": Bug(
        "an edit without effect makes every VM look outdated",
        ((instance_requests, "member_tags", _tags_with_revision),),
        Search(options=quiet_options()),
        annotation_changes,
    ),
    "orphans-never-deleted": Bug(
        "orphaned resources are never deleted",
        (in_phases(orphan_deletion.plan_cleanup, lambda *_: None),),
        only({Fault.ORPHANS: 4.0}),
    ),
    "orphans-only-marked": Bug(
        "orphaned resources are marked and never deleted",
        ((orphan_deletion, "_deletions_allowed", lambda *_: 0),),
        only({Fault.ORPHANS: 4.0}),
    ),
    # Clocks, leases and the lease check.
    "times-kept-after-clock-change": Bug(
        "times from before a clock change are still used, and the clock is not compared with Azure's",
        (
            (worker, "after_clock_change", lambda memory, *_: memory),
            (clock_skew, "check", lambda *_: None),
        ),
        Search(options=quiet_options()),
        clock_changes_during_deletion,
    ),
    "lease-not-checked": Bug(
        "the lease is not checked before a change",
        ((lease_fence.LeaseMiddleware, "on_change", _send_without_check),),
        _PAUSED,
    ),
    "old-observation-used": Bug(
        "a deletion is sent however old its observation is",
        ((lease_fence.FreshObservationMiddleware, "on_change", _send_without_check),),
        Search(options=quiet_options()),
        paused_before_deletion,
    ),
    "unanswered-change-resent": Bug(
        "an unanswered change is sent again automatically, as SDKs do",
        ((lease_fence.LeaseMiddleware, "on_change", _send_again),),
    ),
    "lease-never-expires": Bug(
        "a lease never expires",
        ((held_leases.HeldLeases, "seconds_left", _never_expires),),
        _PAUSED,
    ),
    "lease-used-to-last-second": Bug(
        "a lease is used until its last second, although a change takes longer",
        ((sharded_lease.ShardLease, "write_refusal", _without_margin),),
        Search(options=LEASE_NEARLY_OVER.options),
        LEASE_NEARLY_OVER.script,
    ),
    "shard-lease-ignored": Bug(
        "a process changes fleets whose lease another process holds",
        (
            (sharded_lease.ShardLease, "write_refusal", lambda *_: None),
            (sharded_lease.DaemonShardLease, "write_refusal", lambda *_: None),
            (sharded_lease.DaemonShardLease, "pass_refusal", lambda *_: None),
        ),
    ),
    # The audit trail.
    "no-intent-recorded": Bug(
        "changes are sent without a recorded intent",
        ((recorded_provider._AuditMiddleware, "_recorded", _unrecorded),),
    ),
    "intent-recorded-late": Bug(
        "the intent is written after the change",
        ((recorded_provider._AuditMiddleware, "_recorded", _recorded_afterwards),),
    ),
    "audit-error-ignored": Bug(
        "a change is sent although its intent could not be written",
        ((recorded_provider._AuditMiddleware, "_record_intent", _ignore_write_error),),
        _DISK_FULL,
    ),
    "intent-recorded-twice": Bug(
        "the intent of a change is written twice",
        ((recorded_provider._AuditMiddleware, "_record_intent", _recorded_twice),),
    ),
    "orphan-deletion-only-recorded": Bug(
        "the deletion of an orphaned resource is recorded but not sent",
        ((recorded_provider._AuditMiddleware, "on_change", _record_deletion_only),),
        Search({Fault.ORPHANS: 4.0, Fault.EDIT: 40.0}),
    ),
    "hash-chain-restarted": Bug(
        "every process starts a new hash chain in the audit trail",
        ((trail, "TrailFile", lambda path, _last: _PART(path, CHAIN_START)),),
    ),
    # Intervals.
    "hot-loop": Bug(
        "a fleet is reconciled again immediately",
        ((worker, "next_pass", _no_interval),),
    ),
}
