"""A plan as rows and sentences, for the text and Markdown output and the status page."""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.disruption import disruption_notes
from controller.core.model.disruptions import Migrate, Stage
from controller.core.model.reasons import Prevented
from controller.core.model.steps import (
    Create,
    Delete,
    DeleteSet,
    EnsureSet,
    Install,
    MarkSet,
    Operate,
    Prepare,
    SetLock,
    Sweep,
    Tag,
    Traffic,
)
from controller.core.rollout import rollout_notes
from controller.core.status.status import compute_status
from controller.core.status.step_reasons import explain_creation
from controller.formats.views.disruption_rows import (
    action_words,
    change_sentences,
    changed_in_place,
    disruption_rows,
    hook_sentences,
    substitute_sentences,
)
from controller.formats.views.phrases import counted, moment, place_of
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from controller.core.model.disruptions import Disruption
    from controller.core.model.steps import Plan, SpreadReport, Step, Victim
    from controller.core.status.status import Status
    from controller.formats.views.disruption_rows import DisruptionRow
    from controller.formats.views.observed_fleet import ObservedFleet
    from providers.base import Instance


class Symbol(StrEnum):
    """What the plan does with an instance, with Terraform's symbols."""

    CREATE = "+"
    DELETE = "-"
    CHANGE = "~"
    REPLACE = "-/+"


MEANINGS: Mapping[Symbol, str] = {
    Symbol.CREATE: "create",
    Symbol.DELETE: "delete",
    Symbol.CHANGE: "change",
    Symbol.REPLACE: "replace",
}

_CHANGES = (Tag, Install, Operate, Traffic)
_CREATE = Symbol.CREATE


@dataclass(frozen=True, slots=True)
class Row:
    """One planned change of an instance, an orphaned resource or the scale set. Unknown columns are empty."""

    symbol: Symbol
    name: str
    place: str
    size: str
    priority: str
    reason: str
    why: str
    runner_up: str = ""

    @property
    def columns(self) -> tuple[str, ...]:
        """The columns after the symbol."""
        return (self.name, self.place, self.size, self.priority, self.reason)


@dataclass(frozen=True, slots=True)
class PlanView:
    """A plan with the observation that it was made from, if available, and the status that the pass found."""

    plan: Plan
    observed_fleet: ObservedFleet | None = None
    status: Status | None = None

    @property
    def mismatch(self) -> str:
        """Why the fleet does not match its spec; empty if it does, or without an observation."""
        if self.observed_fleet is None:
            return ""
        # The status was computed before the later passes were added.
        if self.status is not None and not self.plan.later:
            return self.status.mismatch
        fleet, observed = self.observed_fleet.fleet, self.observed_fleet.observed
        return compute_status(fleet, observed, self.plan).mismatch

    @property
    def disruptions(self) -> tuple[DisruptionRow, ...]:
        """The work on single VMs."""
        seen = self.observed_fleet
        return disruption_rows(self.plan, seen.observed.observed_at if seen else None)

    @property
    def notes(self) -> list[str]:
        """The notes without what ``disruptions`` shows, with what rollouts change and which hooks are called."""
        plan, seen = self.plan, self.observed_fleet
        now = seen.observed.observed_at if seen else None
        shown = set(disruption_notes.waiting_notes(plan.disruptions, (), now)) if now else set()
        details = tuple(one.waits.detail for one in plan.disruptions if one.waits)
        shorter = {
            rollout_notes.describe(one): rollout_notes.describe(replace(one, waits=""))
            for one in plan.rollouts
            if one.waits.endswith(details) and one.state != "Paused"
        }
        return [
            *(shorter.get(note, note) for note in notes_of(plan) if note not in shown),
            *change_sentences(plan),
            *substitute_sentences(seen, plan),
            *hook_sentences(seen.fleet if seen else None, plan),
        ]


@dataclass(frozen=True, slots=True)
class Unplanned:
    """A fleet for which no plan could be made, and the reason. ``removed``: its spec was removed."""

    fleet: str
    why: str
    removed: bool = False


@dataclass(frozen=True, slots=True)
class Totals:
    """Counts over all plans and their later passes, so that they cover everything that a change of the specs leads to.

    ``delete`` counts VMs, scale sets and orphaned resources (``swept``). A replacement counts in ``create`` and in
    ``delete``. ``later`` are the changes of later passes, ``released`` fleets that are no longer managed.
    ``obstacles`` are the blocked changes without which a fleet does not match its spec. ``new_sets`` are the scale sets to
    create; ``create`` counts only VMs.
    """

    create: int
    change: int
    delete: int
    replace: int
    unchanged: int
    blocked: int
    waiting: int
    swept: int = 0
    later: int = 0
    released: int = 0
    obstacles: int = 0
    new_sets: int = 0

    @property
    def nothing(self) -> bool:
        """Whether no change is planned, and none is blocked that a fleet needs."""
        changes = self.create or self.change or self.delete or self.swept or self.released
        return not (changes or self.new_sets or self.obstacles)

    @property
    def line(self) -> str:
        """The summary line in Terraform's words, such as ``Plan: 2 to add, 0 to change, 0 to destroy.``."""
        line = f"Plan: {self.create} to add, {self.change} to change, {self.delete} to destroy."
        released = f" {counted(self.released, 'fleet')} no longer managed." if self.released else ""
        if self.new_sets and not self.create:
            line += f" {counted(self.new_sets, 'empty scale set')} to create."
        return line + released

    @property
    def rest(self) -> str:
        """The counts that the summary line lacks, such as ``4 unchanged, 1 blocked.``; empty if there are none."""
        parts = (
            (self.later, "in later passes"),
            (self.replace, "replacing another VM"),
            (self.unchanged, "unchanged"),
            (self.blocked, "blocked"),
            (self.waiting, "waiting for approval"),
        )
        texts = [f"{count} {text}" for count, text in parts if count]
        texts += [f"{counted(self.swept, 'orphaned resource')} to clean up"] if self.swept else []
        return f"{', '.join(texts)}." if texts else ""


def rows_of(view: PlanView) -> tuple[Row, ...]:
    """Return one row for each change of this pass, in the plan's order."""
    seen = view.observed_fleet if view.plan.companions.steps else None
    known = {one.name: one.instance for one in seen.observed.members} if seen else {}
    companions = (
        _vm_row(one.change.instance, known.get(one.change.instance), one.reason, one.why)
        for one in view.plan.companions.steps
    )
    return (*_rows_of(view, view.plan.steps), *companions)


def later_rows(view: PlanView) -> tuple[Row, ...]:
    """Return one row for each creation and deletion of later passes, and for each VM that they change in place."""
    changed = _changed_later(view.plan)
    seen = view.observed_fleet if changed else None
    known = {one.name: one.instance for one in seen.observed.members} if seen else {}
    changes = (
        _vm_row(
            one.instance, known.get(one.instance), one.reason, f"{action_words(one)}: {one.why}"
        )
        for one in changed
    )
    return (*_rows_of(view, view.plan.later), *changes)


def _changed_later(plan: Plan) -> list[Disruption]:
    """Return the work on VMs that stay for which a later pass sends a request. Only a change in place has several."""
    if not plan.disruptions:
        return []
    now = {step.instance for step in plan.steps if isinstance(step, _CHANGES)}
    handled = now | _deleted(plan)
    return [
        one
        for one in changed_in_place(plan)
        if one.instance not in handled
        and (one.action is Action.UPDATE or one.stage not in {Stage.IN_PROGRESS, Stage.RESTORING})
    ]


def _deleted(plan: Plan) -> set[str]:
    steps = (step for step in (*plan.steps, *plan.later) if isinstance(step, Delete))
    return {one.instance for step in steps for one in step.victims}


def _changed(plan: Plan) -> set[str]:
    """Return the VMs that this pass or a later one changes. The drain of a VM is part of its deletion."""
    changes = [
        step for step in plan.steps if type(step) is not Create and isinstance(step, _CHANGES)
    ]
    found = {step.instance for step in changes if not isinstance(step, Traffic)}
    others = {step.instance for step in changes if isinstance(step, Traffic)}
    others |= {one.change.instance for one in plan.companions.steps}
    others |= {step.instance for step in plan.lock_changes}
    return (
        found
        | (others and others - _deleted(plan))
        | {one.instance for one in _changed_later(plan)}
    )


def _rows_of(view: PlanView, steps: Sequence[Step]) -> tuple[Row, ...]:
    if not steps:
        return ()
    observed_fleet = view.observed_fleet
    known = {m.name: m.instance for m in observed_fleet.observed.members} if observed_fleet else {}
    return tuple([row for step in steps for row in _rows(step, known)])


def totals_of(plans: Sequence[Plan]) -> Totals:
    """Add up plans. The changes of a plan that waits for approval are included."""
    steps = [step for plan in plans for step in (*plan.steps, *plan.later)]
    creates = [step for step in steps if isinstance(step, Create)]
    steps = [step for step in steps if not isinstance(step, Create)]
    changed = {(plan.fleet, name) for plan in plans for name in _changed(plan)}
    victims = sum(len(step.victims) for step in steps if isinstance(step, Delete))
    sets = sum(isinstance(step, DeleteSet) for step in steps)
    orphans = {step.leftover for step in steps if isinstance(step, Sweep) and not step.marks}
    prepared = [step.is_new for step in steps if isinstance(step, Prepare)]
    return Totals(
        create=len(creates) + sum(prepared),
        change=len(changed)
        + sum(len(plan.migrations) for plan in plans)
        + prepared.count(False)
        + sum(isinstance(step, MarkSet) for step in steps),
        delete=victims + sets + len(orphans),
        replace=sum(step.predecessor is not None for step in creates if step.replaces is not None),
        unchanged=sum(_unchanged(plan) for plan in plans),
        blocked=sum(len(plan.blocked) for plan in plans),
        waiting=sum(plan.awaits_approval for plan in plans),
        swept=len({step.leftover for step in steps if isinstance(step, Sweep)}),
        later=sum(_count(plan.later) + len(_changed_later(plan)) for plan in plans),
        released=sum(plan.released for plan in plans),
        obstacles=sum(len(plan.obstacles) for plan in plans),
        new_sets=sum(isinstance(step, EnsureSet) for step in steps),
    )


def _unchanged(plan: Plan) -> int:
    """Count the VMs that neither this pass nor a later one changes."""
    affected = _changed(plan) | {
        one.instance for step in plan.later if isinstance(step, Delete) for one in step.victims
    }
    if not affected:
        return plan.unchanged
    steps, kinds = (*plan.steps, *plan.later), (Create, Tag, SetLock, Install, Operate)
    counted_already = {step.instance for step in steps if isinstance(step, kinds)}
    # A VM whose backups are stopped is deleted, and not among the unchanged ones.
    counted_already.update(
        one.change.instance for one in plan.companions.steps if one.reason == "BackupEnded"
    )
    return plan.unchanged - len(affected - counted_already)


def _count(steps: Iterable[Step]) -> int:
    return sum(len(step.victims) if isinstance(step, Delete) else 1 for step in steps)


def awaits_fleet_deletion(plan: Plan) -> bool:
    """Whether the fleet is deleted when its hold time ends."""
    return any(one.reason is Prevented.TOMBSTONE_HOLD for one in plan.blocked)


def has_later_changes(plan: Plan) -> bool:
    """Whether later passes replace VMs or delete the fleet. This is known without a forecast."""
    is_replacing = plan.rolling or any(one.is_outstanding for one in plan.disruptions)
    return bool(is_replacing or plan.leaving or awaits_fleet_deletion(plan))


def unchanged_title(views: Sequence[PlanView]) -> str:
    """``No changes``, which people read as "as specified", unless a fleet does not match its spec."""
    return "Nothing planned" if any(view.mismatch for view in views) else "No changes"


def why_unchanged(views: Sequence[PlanView]) -> str:
    """Say why there is nothing to change: fleets match their specs, or what is missing cannot be changed by Evenkeel."""
    plans = [view.plan for view in views]
    if any(
        plan.creating or plan.deleting or plan.installing or plan.is_migrating for plan in plans
    ):
        return "Earlier changes are still in progress"
    others = [
        f"{view.plan.fleet} does not match its spec: {_short_mismatch(view)}"
        for view in views
        if view.mismatch
    ]
    if others:
        return "; ".join(others)
    return "The fleet matches its spec" if len(views) == 1 else "All fleets match their specs"


def _short_mismatch(view: PlanView) -> str:
    """Return why a fleet does not match its spec, without the details of rollouts, which are a note."""
    text = view.mismatch
    for one in view.plan.rollouts:
        if words := rollout_notes.describe(one):
            where = f" of pool {one.pool}" if one.pool else ""
            state = "is paused" if one.state == "Paused" else "is not complete"
            state = "was rolled back" if one.is_rolled_back else state
            text = text.replace(words, f"the rollout{where} {state}")
    return text


def spread_sentence(spread: SpreadReport) -> str:
    """Describe the skew now and after the plan, and its limit."""
    if spread.domain == "region":
        return "chosen by Azure, cannot be observed"
    now = (
        f"skew {spread.skew_before} now, {spread.skew_after} after this plan"
        if spread.skew_before != spread.skew_after
        else f"skew {spread.skew_before}"
    )
    return f"{now} (maximum {spread.wanted_skew})"


def blocked_sentences(plan: Plan, *, by_instance: bool = False) -> list[str]:
    """Describe blocked changes, such as ``web-000001, web-000002: Locked: CanNotDelete on the resource group web-rg``.

    Instances with the same obstacle share a sentence, unless ``by_instance``. The end of an obstacle is added if known.
    """
    instances: dict[tuple[str, str], list[str]] = {}
    for one in plan.blocked:
        end = f", until {moment(one.until)}" if one.until else ""
        name = one.instance or ""
        key = (f"{one.reason}: {one.detail}{end}", name if by_instance else "")
        instances.setdefault(key, []).append(name)
    return [_blocked_sentence(reason, names) for (reason, _), names in instances.items()]


def notes_of(plan: Plan) -> list[str]:
    """Return the notes of a plan without the text that is already in its blocked changes."""
    blocked = blocked_sentences(plan)
    notes = (note for note in plan.notes if not any(note in sentence for sentence in blocked))
    return [without_blocked(plan, note) for note in notes]


def without_blocked(plan: Plan, text: str) -> str:
    """Return the text without the obstacles of rollouts that are listed as blocked changes."""
    for one in plan.rollouts:
        if one.waits and any(one.waits.endswith(blocked.detail) for blocked in plan.blocked):
            short = rollout_notes.describe(replace(one, waits="it is blocked"))
            text = text.replace(rollout_notes.describe(one), short)
    return text


def _blocked_sentence(reason: str, instances: Sequence[str]) -> str:
    names = ", ".join(dict.fromkeys(name for name in instances if name))
    if names:
        return f"{names}: {reason}"
    return f"{reason} ({len(instances)} VMs)" if len(instances) > 1 else reason


def _rows(step: Step, known: Mapping[str, Instance]) -> list[Row]:
    match step:
        case Create():
            return [_create_row(step)]
        case EnsureSet():
            return [_set_row(step)]
        case Delete():
            return [_victim_row(one, step, known.get(one.instance)) for one in step.victims]
        case Tag() | SetLock() | Install() | Operate() | Traffic() | Migrate():
            return [_change_row(step, known.get(step.instance))]
        case MarkSet() | DeleteSet():
            symbol = Symbol.DELETE if isinstance(step, DeleteSet) else Symbol.CHANGE
            return [Row(symbol, "scale set", "", "", "", step.reason, step.why)]
        case Sweep() | Prepare():
            return [_resource_row(step)]


def _resource_row(step: Sweep | Prepare) -> Row:
    if isinstance(step, Sweep):
        symbol = Symbol.CHANGE if step.marks else Symbol.DELETE
        return Row(symbol, step.name, "", "", "", step.reason, step.why)
    symbol = Symbol.CREATE if step.is_new else Symbol.CHANGE
    zone = getattr(step.request, "zone", None)
    why = f"slot {step.slot}: {step.what}: {step.why}"
    return Row(symbol, step.name, place_of(zone, None) if zone else "", "", "", step.reason, why)


def _set_row(step: EnsureSet) -> Row:
    count = step.fault_domain_count
    place = f"in zones {', '.join(step.zones)}" if step.zones else f"with {count} fault domains"
    if not step.zones and count == 1:
        place = "with maximum spreading"
    return Row(Symbol.CREATE, f"scale set {place}", "", "", "", step.reason, step.why)


def _create_row(step: Create) -> Row:
    why = explain_creation(step)
    why += f"; image version {step.image_version}" if step.image_version else ""
    return Row(
        Symbol.REPLACE if step.replaces and step.predecessor else _CREATE,
        step.instance,
        place_of(step.zone, step.fault_domain),
        step.size,
        step.priority,
        step.reason,
        why,
        step.runner_up,
    )


def _victim_row(victim: Victim, step: Delete, instance: Instance | None) -> Row:
    return Row(
        Symbol.DELETE,
        victim.instance,
        place_of(instance.zone, instance.fault_domain) if instance else "",
        instance.size if instance else "",
        instance.priority if instance else "",
        step.reason,
        victim.why,
        victim.runner_up,
    )


def _change_row(
    step: Tag | SetLock | Install | Operate | Traffic | Migrate, instance: Instance | None
) -> Row:
    if isinstance(step, Migrate):
        words = f"{step.what} (old set): {step.why}"
        return Row(Symbol.CHANGE, step.instance, "", step.request.vm.size, "", step.reason, words)
    why = step.why
    if isinstance(step, Operate):
        why = f"{step.what}: {why}"
    elif isinstance(step, Traffic):
        why = f"{'stop' if step.stops else 'allow'} new connections: {why}"
    return _vm_row(step.instance, instance, step.reason, why)


def _vm_row(name: str, instance: Instance | None, reason: str, why: str) -> Row:
    return Row(
        Symbol.CHANGE,
        name,
        place_of(instance.zone, instance.fault_domain) if instance else "",
        instance.size if instance else "",
        instance.priority if instance else "",
        reason,
        why,
    )
