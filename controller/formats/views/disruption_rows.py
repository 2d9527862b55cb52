"""The work on single VMs as rows and sentences, for plans, ``describe``, ``explain`` and the status page."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.disruption import disruption_notes
from controller.core.disruption.budget import restarts_with_substitute
from controller.core.model.disruptions import Stage
from controller.core.model.hooks import HookPhase
from controller.core.model.phrases import some
from controller.core.model.reasons import Reason
from controller.core.protection.locks import scale_set_deletion_lock
from controller.core.rollout import rollout_notes
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.core.model.disruptions import Disruption
    from controller.core.model.steps import Plan
    from controller.formats.views.observed_fleet import ObservedFleet
    from controller.spec.values import Fleet

_VERBS = {
    Action.PERFORM_MAINTENANCE: "move to a maintained host",
    Action.INSTALL_PATCHES: "install patches",
    Action.UPDATE: "update in place",
}
_OTHER_VERBS = {
    Reason.SCALE_IN: "delete",
    Reason.POOL_REMOVED: "delete",
    Reason.DRAIN_ENDED: "put back into service",
}
_CALLS = {
    HookPhase.DRAIN: "to drain",
    HookPhase.CANCEL: "to undo the drain of",
    HookPhase.ADMIT: "to confirm the vote of",
    HookPhase.GONE: "to clean up after",
}


@dataclass(frozen=True, slots=True)
class DisruptionRow:
    """VMs with the same action, reason, stage and obstacle. ``waits`` is the reason of the obstacle; empty without one.

    ``is_own``: the obstacle is on these VMs themselves, such as a hold.
    """

    names: tuple[str, ...]
    action: str
    reason: Reason
    stage: Stage
    waits: str
    detail: str
    needs_person: bool
    is_own: bool

    @property
    def subject(self) -> str:
        """The first names, and the number of the others."""
        return some(self.names)


def disruption_rows(plan: Plan, now: datetime | None) -> tuple[DisruptionRow, ...]:
    """Return the work that has begun, then the work that waits for its turn. Blocked changes are not repeated."""
    blocked = {one.instance for one in plan.blocked} | set(plan.victims)
    groups: dict[tuple[object, ...], list[Disruption]] = {}
    for one in sorted(plan.disruptions, key=lambda one: one.stage is Stage.PENDING):
        if one.instance not in blocked:
            waits = one.waits and (one.waits.reason, one.waits.detail, one.waits.until)
            groups.setdefault((one.stage, one.reason, action_words(one), waits), []).append(one)
    return tuple(_row(group, now) for group in groups.values())


def _row(group: list[Disruption], now: datetime | None) -> DisruptionRow:
    first = group[0]
    return DisruptionRow(
        names=tuple(one.instance for one in group),
        action=action_words(first),
        reason=first.reason,
        stage=first.stage,
        waits=first.waits.reason if first.waits else "",
        detail=disruption_notes.wait_words(first, now, plural=len(group) > 1),
        needs_person=first.needs_person,
        is_own=first.waits is not None and first.waits.instance is not None,
    )


def action_words(one: Disruption) -> str:
    """Return what is done with a VM, as an imperative: ``replace``, ``update in place``."""
    if one.is_kept:
        return "deallocate"
    return _OTHER_VERBS.get(one.reason) or _VERBS.get(one.action, one.action.lower())


def changed_in_place(plan: Plan) -> tuple[Disruption, ...]:
    """Return the work on VMs that stay, without that which is optional or which a lock or hold forbids for good."""
    return tuple(
        one
        for one in plan.disruptions
        if (one.is_kept or (one.action is not Action.REPLACE and one.reason not in _OTHER_VERBS))
        and one.is_outstanding
        and not disruption_notes.is_forbidden(one)
    )


def later_hooks(fleet: Fleet, plan: Plan) -> tuple[tuple[str, HookPhase], ...]:
    """Return the hooks that only later passes call, each with what it is asked."""
    drains = fleet.drain is not None and any(
        one.is_outstanding
        and one.stage in {Stage.PENDING, Stage.MARKED, Stage.DRAINING}
        and one.action not in {Action.START, Action.UPDATE}
        and not disruption_notes.is_forbidden(one)
        for one in plan.disruptions
    )
    found = [(hook, HookPhase.DRAIN) for hook in fleet.drain.hooks if drains] if fleet.drain else []
    for one in plan.rollouts:
        ahead = fleet.update.steps[one.step - 1 :] if one.state in {"Rolling", "Paused"} else ()
        found += [(step.gate, HookPhase.GATE) for step in ahead if step.gate]
    present = {(call.hook, call.phase) for call in plan.hook_calls}
    return tuple(one for one in dict.fromkeys(found) if one not in present)


def hook_sentences(fleet: Fleet | None, plan: Plan) -> Iterator[str]:
    """Say which hooks this pass and later ones call."""
    subjects: dict[tuple[str, HookPhase], list[str]] = {}
    for call in plan.hook_calls:
        where = f" of pool {call.pool}" if call.pool else ""
        subject = call.member or f"step {call.step}{where}"
        subjects.setdefault((call.hook, call.phase), []).append(subject)
    for (hook, phase), names in subjects.items():
        yield f"hook {hook} is called {_CALLS.get(phase, 'as the gate after')} {some(sorted(names))}"
    for hook, phase in later_hooks(fleet, plan) if fleet else ():
        what = "to drain VMs" if phase is HookPhase.DRAIN else "as a gate of the rollout"
        yield f"hook {hook} is called in later passes {what}"


def substitute_sentences(seen: ObservedFleet | None, plan: Plan) -> Iterator[str]:
    """Name the VMs that serve during operations and maintenance, which the forecast leaves out."""
    planned = {Reason.OPERATION, Reason.MAINTENANCE}
    has_work = any(one.reason in planned for one in changed_in_place(plan))
    if not (seen and has_work and restarts_with_substitute(seen.fleet)):
        return
    if scale_set_deletion_lock(seen.fleet.ref, seen.observed.locks or ()) is None:
        yield "additional VMs within maxSurge serve meanwhile and are deleted afterwards; the summary may not count them"


def change_sentences(plan: Plan) -> Iterator[str]:
    """Say what each rollout that is not complete changes."""
    for one in plan.rollouts:
        if one.changes and rollout_notes.describe(one):
            where = f" of pool {one.pool}" if one.pool else ""
            verb = "that was rolled back changed" if one.is_rolled_back else "changes"
            yield f"the rollout{where} {verb} {', '.join(one.changes)}"
