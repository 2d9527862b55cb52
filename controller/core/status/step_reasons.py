"""The reason of each action in a plan, for events and the audit trail."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.model.disruptions import Migrate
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
from providers.base import TagChange

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from controller.core.model.steps import Plan, Step

SET = ""
"""Used in place of a VM name for actions on the scale set."""

_VERBS = {
    EnsureSet: "ensureSet",
    Create: "create",
    Delete: "delete",
    Tag: "tag",
    SetLock: "lock",
    Install: "operate",
    Operate: "operate",
    Traffic: "traffic",
    Migrate: "migrate",
    Sweep: "sweep",
    Prepare: "prepare",
    MarkSet: "mark",
    DeleteSet: "deleteSet",
}


@dataclass(frozen=True, slots=True)
class StepReason:
    """Why an action is taken: a CamelCase reason and a sentence."""

    reason: str
    why: str


def reasons_of(plan: Plan) -> Mapping[tuple[str, str], StepReason]:
    """The reason of each action, by the executor's verb and the name of the VM or resource (``SET`` for the scale set)."""
    found = {key: reason for step in plan.steps for key, reason in _of(step)}
    for one in plan.companions.steps:
        found[f"companion {one.change.resource}", one.change.instance] = StepReason(
            one.reason, one.why
        )
    return found


def explain_creation(step: Create) -> str:
    """Say in whose place a VM is created, and why there."""
    if not (step.replaces or step.substitute_for):
        return step.why
    relations = (("replaces", step.predecessor), ("substitute for", step.stands_in_for))
    return "".join(f"{words} {name}: " for words, name in relations if name) + step.why


def _of(step: Step) -> Iterator[tuple[tuple[str, str], StepReason]]:
    reason, verb = step.reason.value, _VERBS[type(step)]
    if isinstance(step, Operate) and isinstance(step.request, TagChange):
        verb = _VERBS[Tag]
    match step:
        case Create():
            yield (verb, step.instance), StepReason(reason, explain_creation(step))
            if step.attached:
                # The drain of the slot's last VM stays with its NIC, so a creation begins by undoing it.
                why = f"the NIC of slot {step.slot} must get connections for the new VM"
                yield (_VERBS[Traffic], step.instance), StepReason(reason, why)
        case Delete():
            for victim in step.victims:
                yield (verb, victim.instance), StepReason(reason, victim.why)
        case Tag() | SetLock() | Install() | Operate() | Traffic() | Migrate():
            yield (verb, step.instance), StepReason(reason, step.why)
        case Sweep() | Prepare():
            yield (verb, step.name), StepReason(reason, step.why)
        case EnsureSet() | MarkSet() | DeleteSet():
            yield (verb, SET), StepReason(reason, step.why)
