"""Which template new VMs get: that of the spec as far as the step of the rollout allows, otherwise the last proven one.

This applies to all new VMs, also to those of a scale-out and to replacements of evicted ones. If the last proven template
cannot be used, that of the spec stands in, unless it has failed or its wave still waits. Then no VM is created, and none is replaced.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context.planning_context import Source
from controller.core.cost.planning import rollout_obstacle
from controller.core.disruption import windows
from controller.core.model import tag_values
from controller.core.model.availability import Answer
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.suggestions import suggest
from controller.core.protection import suspension
from controller.core.rollout import advance, failures, members, steps, versions, wave_turn
from controller.core.rollout.progress import State
from controller.spec.values import Process

if TYPE_CHECKING:
    from collections.abc import Collection
    from datetime import datetime

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Pool, PoolVersion, Template

_CHECK_TIME = 2 * wave_turn.WRITE_TIME
"""By then the other fleets have been read again."""


def choose_sources(context: PlanningContext, draft: PlanDraft) -> None:
    """Decide what the new VMs of this plan are created from."""
    sources = find_sources(context, context.decisions.replacing)
    draft.decisions = replace(draft.decisions, sources=sources)


def find_sources(context: PlanningContext, leaving: Collection[str]) -> dict[str, Source]:
    """Return what new VMs are created from, by pool name. ``leaving`` are VMs that are being replaced."""
    progress = advance.advance(context)
    pools = (pool for pool in context.fleet.pools if pool.name in progress)
    return {
        pool.name: replace(
            _source(context, pool, progress[pool.name], leaving),
            proven=_proven(context, pool, progress[pool.name]),
        )
        for pool in pools
    }


def has_earlier(context: PlanningContext, pool: Pool) -> bool:
    """Whether new VMs of a pool can get the last proven template and sizes."""
    progress = advance.advance(context).get(pool.name)
    return progress is not None and _earlier(context, pool, progress) is not None


def successor_template(context: PlanningContext, member: Member) -> Template:
    """Return the template that the successor of a VM would get now."""
    pool = context.pools[member.name]
    source = find_sources(context, (member.name,)).get(pool.name)
    earlier = source.earlier if source and source.allowed == 0 else None
    return (earlier or pool).template


def successor_obstacle(context: PlanningContext, member: Member) -> Blocked | None:
    """Say why no template is permitted for the successor of a VM; None if one is."""
    pool = context.pools[member.name]
    missing, progress = missing_template(context, pool), advance.advance(context).get(pool.name)
    if missing or progress is None or not _is_unread(context, progress):
        return missing
    is_step_full = _allowed(context, pool, progress, (member.name,)) == 0
    return unknown_template(context) if is_step_full else None


def missing_template(context: PlanningContext, pool: Pool) -> Blocked | None:
    """Say that the template of the spec has failed or waits, and that the earlier one cannot be used; otherwise None."""
    progress = advance.advance(context).get(pool.name)
    if (
        progress is None
        or not _is_withheld(context, pool, progress)
        or _earlier(context, pool, progress)
    ):
        return None
    is_known = members.good_version(context, progress) is not None
    lack = "has an image that no longer exists" if is_known else _why_unknown(context)
    is_first = _awaits_first_proof(context, pool, progress) or not progress.good
    lack = "no template is proven yet" if is_first else f"the earlier template {lack}"
    other = (
        "has failed or was undone; undo the edit in the spec"
        if progress.has_failed
        else f"waits for other fleets; undo the edit, or run {suggest('rollout promote', context.fleet.title)}"
    )
    words = f"{lack}, and that of the spec {other}"
    return Blocked(Prevented.TEMPLATE_UNKNOWN, words, until=_next_turn(context, progress))


def _next_turn(context: PlanningContext, progress: Progress) -> datetime | None:
    """Return when a rollout that waits may have its turn; None if it does not wait, or a person has to act first."""
    waits = progress.waits
    if waits is None or progress.pause:
        return None
    return tag_values.next_minute(context.now) + _CHECK_TIME if waits.passes else waits.until


def _is_withheld(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether no new VM may get the template of the spec."""
    if progress.state is State.ROLLED_BACK or _awaits_first_proof(context, pool, progress):
        return True
    return progress.has_earlier and (progress.has_failed or progress.waits is not None)


def _awaits_first_proof(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether a pool without a proven template waits for a wave. Only that wait, which proves one, is worth a missing VM."""
    if progress.waits is None or progress.waits.reason is not Prevented.WAVE:
        return False
    return not progress.good or wave_turn.good_needs_turn(context, pool, progress)


def _is_unread(context: PlanningContext, progress: Progress) -> bool:
    """Whether the last proven template may be in a store that does not answer."""
    return bool(context.observed.versions_error) and not members.good_version(context, progress)


def _earlier(context: PlanningContext, pool: Pool, progress: Progress) -> PoolVersion | None:
    """Return the last proven template and sizes, if VMs can be created from them."""
    if _awaits_first_proof(context, pool, progress):
        return None
    good = members.good_version(context, progress)
    if good is None or failures.rollback_obstacle(context, progress) is None:
        return good
    # The version of its image is gone. `latest` may stand in, unless a new version is what has failed or waits.
    takes_latest = versions.is_floating(good.template) and not progress.changes_image
    return good if takes_latest and _is_withheld(context, pool, progress) else None


def _proven(context: PlanningContext, pool: Pool, progress: Progress) -> frozenset[str]:
    if not progress.is_new or steps.present_step(context.fleet, progress) is None:
        return frozenset()
    old = members.outdated(context, pool, progress)
    return frozenset(one.name for one in old if context.health[one.name] is Answer.YES)


def _source(
    context: PlanningContext, pool: Pool, progress: Progress, leaving: Collection[str]
) -> Source:
    only_spec = Source(existing_version(context, pool.template, progress.image))
    allowed = (
        0 if _is_withheld(context, pool, progress) else _allowed(context, pool, progress, leaving)
    )
    if allowed is None:
        return only_spec
    prefers_earlier = _is_withheld(context, pool, progress) or _has_too_many(
        context, pool, progress
    )
    kept = members.proven_version(context, pool, progress) if prefers_earlier else None
    limited = replace(only_spec, allowed=allowed, kept=kept)
    if earlier := _earlier(context, pool, progress):
        image_version = existing_version(context, earlier.template, progress.good_image)
        return replace(limited, earlier=earlier, earlier_image_version=image_version)
    if missing := missing_template(context, pool):
        return replace(limited, blocked=missing)
    if _is_unread(context, progress):
        return replace(limited, blocked=unknown_template(context))
    return replace(only_spec, kept=kept)


def _has_too_many(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether more VMs have an unproven template than the step allows, or a scale-in would leave only those."""
    if progress.step >= len(context.fleet.update.steps):
        return False
    new = len(members.updated(context, pool, progress))
    return new > steps.allowed(context.fleet, pool, progress) or new >= pool.count


def _allowed(
    context: PlanningContext, pool: Pool, progress: Progress, leaving: Collection[str]
) -> int | None:
    """Return how many more VMs may get the template of the spec; None if all may."""
    if progress.state is State.DONE or not progress.has_earlier:
        return None
    if progress.state is State.IDLE:
        is_known = members.good_version(context, progress) is not None
        return 0 if is_known and members.outdated(context, pool, progress) else None
    if cost_obstacle(context, pool):
        return 0
    # An empty pool is filled with the new template, or nearly all VMs would have to be replaced at once.
    if not members.outdated(context, pool, progress) and not progress.pause:
        return None
    new = sum(one.name not in leaving for one in members.updated(context, pool, progress))
    room = max(
        0,
        steps.allowed(context.fleet, pool, progress)
        + steps.count_out_of_service(context, pool, progress)
        - new,
    )
    if not _is_stopped(context, progress):
        return room
    # Only replacements that have begun are completed.
    return min(room, sum(context.pools[name] is pool for name in leaving))


def cost_obstacle(context: PlanningContext, pool: Pool) -> Blocked | None:
    """Return that a cost limit blocks the new sizes. All new VMs of the pool, also successors, then get the earlier ones."""
    progress = advance.advance(context).get(pool.name)
    may_be_blocked = context.observed.costs and progress and progress.has_earlier
    return rollout_obstacle(context, pool) if may_be_blocked else None


def _is_stopped(context: PlanningContext, progress: Progress) -> bool:
    wanted, now = context.fleet.update.windows, context.now
    is_closed = wanted is not None and windows.next_slot(wanted, now, timedelta()) != now
    return bool(is_closed or progress.pause or suspension.active(context.fleet, Process.DRIFT, now))


def existing_version(context: PlanningContext, template: Template, version: str) -> str:
    """Return the recorded version of an image, or an empty text for ``latest`` if that version no longer exists."""
    if not version or not versions.is_floating(template):
        return ""
    is_missing = (
        versions.image_key(versions.image_of(template, version)) in context.observed.missing_images
    )
    return "" if is_missing else version


def unknown_template(context: PlanningContext) -> Blocked:
    """Say that the last proven template is needed and unknown."""
    remedy = "" if context.observed.versions_error else "; undo the edit in the spec"
    words = f"the earlier template {_why_unknown(context)}{remedy}"
    return Blocked(Prevented.TEMPLATE_UNKNOWN, words)


def _why_unknown(context: PlanningContext) -> str:
    error = context.observed.versions_error
    return f"cannot be read: {error}" if error else "is not stored here"
