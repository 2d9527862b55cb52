"""Notes of a plan: what users should know about a fleet beyond the steps and the blocked changes."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.cleanup import fleet_deletion, orphan_deletion
from controller.core.context.planning_context import once_per_context
from controller.core.disruption import disruption_notes
from controller.core.disruption.remaining import is_replaced
from controller.core.lifecycle import drift, extensions
from controller.core.model.availability import (
    CREATION_TIMEOUT,
    Phase,
    classify,
    is_being_stopped,
    is_past_creation_timeout,
)
from controller.core.model.fleet_intent import desired_vms
from controller.core.model.phrases import counted, some
from controller.core.model.reasons import Prevented, Reason
from controller.core.model.steps import Create, Tag
from controller.core.model.suggestions import suggest
from controller.core.model.topology import ZONE
from controller.core.placement import network_preflight, spot_mix
from controller.core.protection import creation_stop, limits, suspension
from controller.core.rollout import (
    adopted,
    advance,
    failures,
    members,
    rollout_notes,
    several_changes,
)
from controller.core.rollout.member_tags import refusals
from controller.core.rollout.progress import State
from controller.core.stateful import scaling
from controller.core.status import spec_name_notes
from controller.core.status.spec_match import tag_differences
from providers.base import PowerState, Priority

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.disruptions import PoolRollout
    from controller.core.model.observed import Member
    from controller.core.model.steps import SpreadReport
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Pool

_NOTED_ELSEWHERE = frozenset({Prevented.LOCKS_UNREADABLE, Prevented.NOT_OURS, Prevented.SUSPENDED})
"""Reasons that apply to every VM, or that have a note of their own."""

_CREATION_TIMEOUT_MINUTES = CREATION_TIMEOUT.seconds // 60


def compute_notes(
    context: PlanningContext,
    draft: PlanDraft,
    spread: SpreadReport,
    rollouts: Sequence[PoolRollout],
) -> tuple[str, ...]:
    """All notes of a plan, the most important first."""
    return (
        *_guards(context, draft),
        *_shortages(context),
        *context.differences,
        *_undeletable(context, draft),
        *spec_name_notes.notes(context, draft),
        *_spread(context, draft, spread),
        *(context.observed.catalog.unread if context.observed.catalog else ()),
        *network_preflight.notes(context),
        *_in_progress(context, draft),
        *rollout_notes.notes(context, rollouts),
        *several_changes.notes(context, draft, rollouts),
        *disruption_notes.notes(context, draft),
        *draft.notes,
        *_slots(context, draft),
        *_unmanaged(context, draft),
        *_not_repaired(context, draft),
        *_extensions(context),
        *_extensions_of_adopted(context),
        *_spot_mix(context, draft),
        *_drift(context, draft),
        *adopted.notes(context, {one.instance for one in draft.disruptions if is_replaced(one)}),
        *_tags(context, draft),
        *orphan_deletion.notes(context),
        *_selected_sizes(context, draft),
        *_inherited(context, draft),
    )


def _selected_sizes(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    """If there is something to change, say which list the requirements in ``sizes`` became."""
    for pool in context.fleet.pools if draft.steps or draft.drift or draft.blocked else ():
        if pool.has_selected_sizes:
            where = f" of pool {pool.name}" if pool.name else ""
            yield f"sizes{where}, in order of preference: {', '.join(one.name for one in pool.sizes)}"


def _inherited(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    """If there is something to change, say which values are not in the spec's own file."""
    inherited = context.fleet.inherited if draft.steps or draft.drift or draft.blocked else ()
    for file in dict.fromkeys(file for _, file in inherited):
        yield f"from {file}: {', '.join(field for field, other in inherited if other == file)}"


def _shortages(context: PlanningContext) -> Iterator[str]:
    """Schedules that will lack VMs. Once one has begun, its blocked creations say so."""
    forecast = context.memory.scaling.forecast
    if forecast and forecast.spec_digest == context.fleet.spec_digest:
        yield from (
            f"warning: {one.message}" for one in forecast.shortages if one.starts_at > context.now
        )


def _guards(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    yield from suspension.pause_notes(context.fleet, context.observed.scale_set)
    yield from fleet_deletion.notes(context)
    yield from suspension.notes(context.fleet, context.now)
    yield from _overshoot(context, draft)
    yield from _incomplete_templates(context, draft)
    if limits.is_meltdown(context.fleet, context.by_phase):
        yield (
            f"{limits.unhealthy_words(context)}; the meltdown guard is overridden in the spec"
            if limits.overridden(context.fleet.limits, "meltdown", context.now)
            else limits.meltdown_note(context)
        )
    if context.observed.locks is None:
        yield "the locks could not be read, so no VM is deleted"


def _incomplete_templates(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    """Say it before a VM is needed. From then on, the blocked change does."""
    blocked = {one.detail for one in draft.blocked}
    for pool in context.fleet.pools:
        found = creation_stop.incomplete_template(pool)
        if found and found.detail not in blocked:
            yield f"pool {pool.name}: {found.detail}" if pool.name else found.detail


def _overshoot(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    if any(one.reason is Prevented.OVERSHOOT for one in draft.blocked):
        yield creation_stop.overshoot_block(context).detail
    elif creation_stop.is_overshot(context) and limits.overridden(
        context.fleet.limits, "overshoot", context.now
    ):
        words = creation_stop.overshoot_words(context)
        yield f"{words}; the overshoot guard is overridden in the spec"


def _undeletable(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    """VMs that must not be deleted, by reason, if the plan did not need to delete them."""
    blocked = {one.instance for one in draft.blocked}
    kept: dict[str, list[str]] = {}
    for name in sorted(context.blockers.by_name):
        blocker = context.blockers.by_name[name]
        if name in blocked or blocker.reason in _NOTED_ELSEWHERE:
            continue
        kept.setdefault(_protection(blocker.reason, blocker.detail), []).append(name)
    # A scale-in may have chosen other VMs in their place.
    scales_in = any(proposal.reason is Reason.SCALE_IN for proposal in draft.admitted.values())
    for words, names in kept.items():
        is_one = len(names) == 1
        effect = "; it does not affect this plan" if is_one else "; they do not affect this plan"
        yield f"{some(names)} {'is' if is_one else 'are'} {words}{'' if scales_in else effect}"


def _protection(reason: Prevented, detail: str) -> str:
    """``locked (CanNotDelete)``, ``held by ops``: what protects a VM, after "is"."""
    if reason is Prevented.LOCKED:
        return f"locked ({detail.removesuffix(' lock on the VM').replace(' lock on ', ' on ')})"
    if reason is Prevented.OPEN_SERIAL:
        return "not yet confirmed as created"
    if reason is Prevented.PROTECTED:
        return "protected from scale-in"
    return detail


def _spread(context: PlanningContext, draft: PlanDraft, spread: SpreadReport) -> Iterator[str]:
    if spread.domain == "region":
        yield "Azure spreads the VMs (max spreading) and does not report where they are"
        return
    if spread.skew_after <= spread.wanted_skew or not spread.after:
        return
    if context.lost or _is_surge(context, draft, spread):
        return
    cause = ""
    if any(one.reason in {Prevented.NO_CAPACITY, Prevented.SPREAD} for one in draft.blocked):
        kind = "zone" if spread.domain == ZONE else "fault domain"
        cause = f": a {kind} has no capacity"
    elif context.blockers.by_name.keys() - {one.name for one in context.adopting}:
        cause = ": some VMs must not be deleted"
    is_avoidable = spread.reachable_skew < spread.skew_after
    possible = f" ({spread.reachable_skew} would be possible)" if is_avoidable else ""
    verb = "is" if spread.skew_after == spread.skew_before else "will be"
    yield f"the skew {verb} {spread.skew_after}{possible}, above the maximum of {spread.wanted_skew}{cause}"


def _is_surge(context: PlanningContext, draft: PlanDraft, spread: SpreadReport) -> bool:
    """Whether the skew is too high only until the VMs that are being replaced are deleted."""
    leaving = disruption_notes.with_successor(draft.disruptions)
    leaving.update(one.replaces for one in draft.steps if isinstance(one, Create) and one.replaces)
    leaving -= {one.name for one in draft.deleted}
    skew = disruption_notes.skew_without(context.fleet, context.observed, spread.after, leaving)
    return bool(leaving) and skew <= spread.wanted_skew


def _in_progress(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    creating = context.by_phase.creating
    if creating:
        yield f"{_vms(len(creating))} {_is(creating)} being created"
    slow = [vm.name for vm in creating if is_past_creation_timeout(vm.instance, context.now)]
    if slow:
        verb = "has" if len(slow) == 1 else "have"
        yield (
            f"{some(slow)} {verb} been Creating for more than {_CREATION_TIMEOUT_MINUTES} minutes but "
            f"{_is(slow)} running; a running VM does not count as a failed creation"
        )
    deleting = context.by_phase.deleting
    if deleting:
        yield f"{_vms(len(deleting))} {_is(deleting)} being deleted"
    if draft.installing:
        yield f"extensions are being installed on {_vms(len(draft.installing))}"


def _slots(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    if context.fleet.identity or draft.preparing:
        yield from scaling.notes(context, draft)


def _unmanaged(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    is_blocking = any(one.reason is Prevented.UNKNOWN_MEMBER for one in draft.blocked)
    named = context.unclaimed if is_blocking else ()
    names = [member.name for member in context.by_phase.unmanaged if member not in named]
    if len(names) == 1:
        yield f"{names[0]} is not managed by Evenkeel and not counted; to take it over, add it to spec.adopt"
    elif names:
        yield f"{some(names)} are not managed by Evenkeel and not counted; to take them over, add them to spec.adopt"


_UNKNOWN_POWER, _BEING_STOPPED = "failed without a power state", "being stopped"
_STOPS_ROLLOUT, _POSTPONED = "stops the rollout", "repair is postponed"
_NOT_REPAIRED: dict[str, tuple[str, str]] = {
    Phase.FAILED: (
        "failed after it had run and may hold data; Evenkeel does not delete it",
        "failed after they had run and may hold data; Evenkeel does not delete them",
    ),
    Phase.STOPPED: (
        "is stopped; Evenkeel does not start it",
        "are stopped; Evenkeel does not start them",
    ),
    Phase.DEGRADED: (
        "is running, but its last operation or an extension failed; Evenkeel does not replace it",
        "are running, but their last operation or an extension failed; Evenkeel does not replace them",
    ),
    _UNKNOWN_POWER: (
        "failed after it had run, and Azure shows no power state for it; Evenkeel does not replace it",
        "failed after they had run, and Azure shows no power states for them; Evenkeel does not replace them",
    ),
    _BEING_STOPPED: (
        "is being deallocated or changed; Evenkeel soon checks whether it was evicted",
        "are being deallocated or changed; Evenkeel soon checks whether they were evicted",
    ),
    _POSTPONED: (
        "is unhealthy; its repair is postponed",
        "are unhealthy; their repair is postponed",
    ),
    Phase.UNHEALTHY: (
        "is unhealthy; Evenkeel does not replace it automatically",
        "are unhealthy; Evenkeel does not replace them automatically",
    ),
}
"""States in which Evenkeel leaves a VM alone, with the note for one VM and for several."""


def _not_repaired(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    if not desired_vms(context.fleet):
        return
    handled = {member.name for member in draft.deleted} | _rolled_out(context) | context.lost
    handled.update(
        one.instance for one in draft.disruptions if not (one.waits and one.waits.instance)
    )
    by_state: dict[str, list[str]] = {}
    for member in context.by_phase.active:
        if not member.is_normal and member.name not in handled:
            by_state.setdefault(_state(context, member), []).append(member.name)
    for state, (for_one, for_several) in _NOT_REPAIRED.items():
        names = by_state.get(state)
        if names:
            note = f"{some(names)} {for_one if len(names) == 1 else for_several}"
            what = (
                suggest("explain", context.fleet.title, names[0])
                if len(names) == 1
                else suggest("describe", context.fleet.title)
            )
            yield (
                f"{note}; {what} says what to do"
                if state in {Phase.UNHEALTHY, Phase.STOPPED}
                else note
            )


@once_per_context
def _rolled_out(context: PlanningContext) -> set[str]:
    """The VMs that a rollout replaces, at the latest when the suspension of the fleet ends."""
    if context.fleet.suspended:
        context = replace(context, fleet=replace(context.fleet, suspended=False))
    return {
        one.name
        for pool, progress in advance.running(context)
        for one in (
            members.active(context, pool)
            if progress.state is State.ROLLED_BACK
            else (*members.outdated(context, pool, progress), *_failing(context, pool, progress))
        )
    }


def _failing(context: PlanningContext, pool: Pool, progress: Progress) -> list[Member]:
    names = failures.failing(context, pool, progress)
    return [one for one in members.updated(context, pool, progress) if one.name in names]


def _state(context: PlanningContext, member: Member) -> str:
    """The phase of a VM, or a more precise state that has a note of its own."""
    phase = classify(member.instance, context.now)
    if phase is Phase.UNHEALTHY and context.fleet.repair and not member.is_exempt(context.fleet):
        return _POSTPONED
    if phase is Phase.STOPPED and is_being_stopped(member.instance):
        return _BEING_STOPPED
    has_no_power_state = member.instance.power_state is PowerState.UNKNOWN
    return _UNKNOWN_POWER if phase is Phase.DEGRADED and has_no_power_state else phase


def _extensions(context: PlanningContext) -> Iterator[str]:
    """Failed extensions with Azure's error code, removed ones, and VMs on which extensions cannot be installed."""
    failed: dict[str, list[str]] = {}
    removed: dict[str, list[str]] = {}
    waiting: list[str] = []
    for member in extensions.concerned(context):
        progress = extensions.extension_progress(context.pools[member.name], member)
        for one in extensions.failed(member.instance):
            code = one.failure.code if one.failure else "Azure gives no reason"
            remedy = (
                "repair it on the VM"
                if member.set_up
                else "to have it installed again, remove it from the VM"
            )
            if one.is_foreign and one.name.lower() != progress.extension.lower():
                remedy = "it is not in the spec, so that changes nothing"
            words = f"extension {one.name} failed ({code}); {remedy}"
            failed.setdefault(words, []).append(member.name)
        for name in extensions.removed(context.pools[member.name], member):
            removed.setdefault(name, []).append(member.name)
        if progress.state is extensions.ExtensionState.NOT_RUNNING:
            waiting.append(member.name)
    for words, names in sorted(failed.items()):
        yield f"{some(names)}: {words}"
    for name, names in sorted(removed.items()):
        yield f"{some(names)}: extension {name} was removed; Evenkeel does not install it a second time"
    if waiting:
        verb = "lacks" if len(waiting) == 1 else "lack"
        yield f"{some(waiting)} {verb} extensions, which can be installed only on running VMs"


def _extensions_of_adopted(context: PlanningContext) -> Iterator[str]:
    """Extensions that adopted VMs lack. If these VMs can be replaced, that is drift instead."""
    lacking: dict[str, list[str]] = {}
    for member in () if context.fleet.replaces_adopted else extensions.concerned(context):
        if drift.is_from_another_tool(member):
            for name in drift.lacking_extensions(context.pools[member.name].template, member):
                lacking.setdefault(name, []).append(member.name)
    for name, names in sorted(lacking.items()):
        yield f"{some(names)}: extension {name} is missing; Evenkeel installs none on adopted VMs"


def _spot_mix(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    deleted = {member.name for member in draft.deleted}
    for pool in context.fleet.pools:
        if pool.spot is None:
            continue
        left = [
            one
            for one in context.members_of(pool, context.by_phase.live)
            if one.name not in deleted
        ]
        spot = sum(one.instance.priority.value == "Spot" for one in left)
        spot += sum(
            choice.cell.priority == "Spot"
            for other, placed in draft.placed
            if other is pool
            for choice in placed.choices
        )
        total = len(left) + sum(
            len(placed.choices) for other, placed in draft.placed if other is pool
        )
        wanted = spot_mix.targets(pool.spot, total)[Priority.SPOT]
        if spot != wanted:
            name = f"pool {pool.name}: " if pool.name else ""
            returns = (
                spot < wanted and context.fleet.rebalance and context.fleet.rebalance.return_to_spot
            )
            later = "rebalancing" if returns else "later scaling"
            yield f"{name}{spot} of {total} VMs will be Spot instead of {wanted}; {later} corrects this"


def _drift(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    # The next pass judges the VMs that this one adopts.
    joining = context.adopting if context.fleet.replaces_adopted else ()
    replaced = _rolled_out(context) | {member.name for member in joining}
    names = [one.instance for one in draft.drift if one.instance not in replaced]
    if names:
        if len(names) == 1:
            yield f"{names[0]} differs from the template; Evenkeel does not replace it"
        else:
            yield f"{some(names)} differ from the template; Evenkeel does not replace them"


def _tags(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    if any(step.reason is Reason.DRIFTED for step in draft.steps if type(step) is Tag):
        return
    how = "only once on each VM" if context.fleet.update.rolling else "only on new VMs"
    for name, differing in tag_differences(context.fleet, context.observed).items():
        vms = sorted(set(differing) - _rolled_out(context))
        if not vms:
            continue
        wanted = context.fleet.tags[name]
        verb = "has" if len(vms) == 1 else "have"
        why = f"Evenkeel sets spec.tags {how}, so set it yourself"
        if context.fleet.update.rolling and refusals(context).keys() >= set(vms):
            why = "Azure has refused it, and Evenkeel tries again each hour"
        yield f"{some(vms)} {verb} no tag {name}={wanted}; {why}"


def _is(subjects: Sequence[object]) -> str:
    return "is" if len(subjects) == 1 else "are"


def _vms(number: int) -> str:
    return counted(number, "VM")
