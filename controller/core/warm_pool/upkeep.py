"""Keeps warm pools as their specs ask: installs and deallocates new VMs, and deletes outdated and surplus ones.

Only deallocated VMs are deleted here. Any other that is not wanted becomes a member, so that the usual rules apply to it.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.disruption import disruption_records
from controller.core.gate.counts import count_serving
from controller.core.gate.gate import Gate
from controller.core.gate.proposal import Kind, Proposal
from controller.core.lifecycle import extensions, serving
from controller.core.lifecycle.availability import availability_of, first_boot_ends
from controller.core.model.availability import LEAVING, Phase, classify
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.protection import suspension
from controller.core.warm_pool import fitness, starting
from controller.core.warm_pool.record import WarmStage, is_deallocated, is_named
from controller.spec.values import Process
from providers.base import PowerState, ProvisioningState

if TYPE_CHECKING:
    from controller.core.model.observed import Member
    from controller.core.warm_pool.draft import WarmPoolDraft
    from controller.spec.values import Pool

_SURPLUS = "the warm pool has more VMs than the spec wants"
_FOR_ROOM = "a missing VM or a replacement needs its quota or address"
_NEXT_ATTEMPT = timedelta(hours=6)
"""A new VM that does not serve is kept this long: the next one from the same template would probably fail as well."""


def keep_up(warm_draft: WarmPoolDraft) -> list[Member]:
    """Take the next step with each VM that no scale-out has taken. Return those that are deleted."""
    unwanted = _unwanted(warm_draft)
    victims: list[tuple[Member, str]] = []
    for member in [
        one for one in warm_draft.members.values() if one.name not in warm_draft.joining
    ]:
        pool, stage = warm_draft.context.pool_of(member), warm_draft.entry(member).stage
        if is_deallocated(member) and stage is not WarmStage.NEW:
            warm_draft.set_stage(member, WarmStage.WARM)
            victims += [(member, unwanted[member.name])] if member.name in unwanted else []
        elif stage is WarmStage.NEW and pool is not None and member.name not in unwanted:
            _prepare(warm_draft, pool, member)
        else:
            _follow(warm_draft, member)
    proposals = (
        Proposal(member, Kind.CLEAN_UP, Reason.WARM_POOL, why)
        for member, why in victims
        if not _is_still_needed(warm_draft, member)
    )
    gate = Gate.for_clean_up(warm_draft.context, warm_draft.draft)
    return gate.admit_and_delete(proposals, optional=True)


def _unwanted(warm_draft: WarmPoolDraft) -> dict[str, str]:
    """Return why VMs are not wanted, by name. Of a surplus, those that are not deallocated yet go first."""
    context = warm_draft.context
    found = {one.name: _objection(warm_draft, one) for one in warm_draft.members.values()}
    for pool in context.fleet.pools:
        good = [one for one in warm_draft.of_pool(pool) if not found[one.name]]
        good.sort(key=lambda one: (not is_deallocated(one), context.blockers.may_delete(one.name)))
        # A kept VM whose start has failed is tried again, but no VM that works is given up for it.
        good.sort(key=lambda one: (fitness.has_failed(one), not warm_draft.entry(one).is_kept))
        found |= {one.name: _SURPLUS for one in good[fitness.wanted(pool) :]}
    kept = {one.name for one in warm_draft.members.values() if _keeps_disks(warm_draft, one)}
    unwanted = {name: why for name, why in found.items() if why and name not in kept}
    return dict.fromkeys(warm_draft.draft.giving_way, _FOR_ROOM) | unwanted


def _objection(warm_draft: WarmPoolDraft, member: Member) -> str | None:
    if starting.is_late(warm_draft, member):
        return "it did not start in time"
    context = warm_draft.context
    # A new VM with a failed boot or extension waits for the next attempt, like any other that does not serve.
    is_degraded = classify(member.instance, context.now) is Phase.DEGRADED
    is_on_trial = is_degraded and warm_draft.entry(member).stage is WarmStage.NEW
    judge = fitness.misfit if is_on_trial else fitness.defect
    return judge(context, context.pool_of(member), member)


def _keeps_disks(warm_draft: WarmPoolDraft, member: Member) -> bool:
    return warm_draft.entry(member).is_kept and not is_named(warm_draft.context.fleet, member)


def _is_still_needed(warm_draft: WarmPoolDraft, member: Member) -> bool:
    context = warm_draft.context
    pool = context.pool_of(member)
    # Its pool may have been removed by mistake, so it stays as long as the members.
    is_of_removed_pool = any(vm.pool == member.pool for vm in context.by_phase.outside)
    is_suspended = suspension.active(context.fleet, Process.CREATE, context.now)
    cannot_be_replaced = is_suspended or (pool and pool.missing)
    return is_of_removed_pool or bool(pool and fitness.wanted(pool) and cannot_be_replaced)


def _follow(warm_draft: WarmPoolDraft, member: Member) -> None:
    """Wait for a start or deallocation, repeat a deallocation that was not sent, or release a VM that is on."""
    context, entry, found = warm_draft.context, warm_draft.entry(member), member.instance
    is_changing = disruption_records.is_busy(found) or found.power_state in {
        PowerState.STARTING,
        PowerState.DEALLOCATING,
    }
    # A VM without an instance view has not been started.
    is_changing |= (
        found.power_state is PowerState.UNKNOWN
        and found.provisioning_state is ProvisioningState.SUCCEEDED
    )
    if (
        entry.stage is not WarmStage.NEW
        and is_changing
        and not starting.is_late(warm_draft, member)
    ):
        return
    pool = context.pool_of(member)
    is_wanted = (
        entry.stage is WarmStage.DEALLOCATING and pool and (entry.is_kept or fitness.wanted(pool))
    )
    if (
        not is_wanted
        or fitness.defect(context, pool, member)
        or fitness.must_keep_running(context, member)
    ):
        warm_draft.release(member)
    elif pool and not entry.was_drained and _is_needed(warm_draft, pool, member):
        _let_serve(warm_draft, member)
    elif context.observed.locks is not None:
        warm_draft.deallocate(
            member,
            "it is listed for the warm pool, but still runs",
            was_drained=entry.was_drained,
            is_kept=entry.is_kept,
        )


def _is_needed(warm_draft: WarmPoolDraft, pool: Pool, member: Member) -> bool:
    """Whether the floor of a scale-in would keep a VM, if it was a member."""
    context = replace(warm_draft.context, pools={**warm_draft.context.pools, member.name: pool})
    found = availability_of(context, pool, member)
    as_member = replace(
        context,
        availability={**context.availability, member.name: found},
        serving={**context.serving, member.name: serving.answer(found)},
    )
    counts = count_serving(as_member, (*warm_draft.draft.remaining, member))
    wanted = {pool.name: pool.count, None: context.fleet.count}
    return counts.shortage(member, lambda where, _: wanted[where]) is not None


def _let_serve(warm_draft: WarmPoolDraft, member: Member) -> None:
    words = "it is deallocated for the warm pool when enough others serve"
    warm_draft.standing_in.add(member.name)
    warm_draft.draft.blocked.append(
        Blocked(Prevented.AVAILABILITY, words, member.name, optional=True)
    )


def _prepare(warm_draft: WarmPoolDraft, pool: Pool, member: Member) -> None:
    """Install the extensions of a new VM, and take it out of service when it has shown that it serves."""
    context = warm_draft.context
    has_failed = classify(member.instance, context.now) in LEAVING or is_deallocated(member)
    broken_since = fitness.broken_since(context, pool, member)
    retry_at = broken_since + _NEXT_ATTEMPT if broken_since else None
    is_given_up = retry_at is not None and retry_at <= context.now
    availability = availability_of(context, pool, member)
    if has_failed or is_given_up or fitness.must_keep_running(context, member):
        warm_draft.release(member)
    elif retry_at:
        warm_draft.broken.add(member.name)
        detail = f"it was created for the warm pool, but does not serve: {availability.cause}"
        warm_draft.draft.blocked.append(
            Blocked(Prevented.NOT_SERVING, detail, member.name, retry_at, optional=True)
        )
    elif not availability.is_available or first_boot_ends(context, pool, member):
        extensions.install_next(
            starting.with_pools(context, {member.name: pool}), warm_draft.draft, member
        )
    elif context.fleet.drain is not None and _is_needed(warm_draft, pool, member):
        # The scale-in would delete the member that is down instead of draining this VM.
        _let_serve(warm_draft, member)
    elif context.fleet.drain is not None:
        # It gets connections by now. With this disruption record, the scale-in drains it before any VM that serves.
        warm_draft.release(member)
        record = disruption_records.DisruptionRecord(
            disruption_records.key_of(member), Reason.SCALE_IN
        )
        warm_draft.new_disruption_records.append(record.draining(context.now))
    elif context.observed.locks is not None:
        warm_draft.deallocate(member, "it is set up, and waits for a scale-out", was_drained=False)
