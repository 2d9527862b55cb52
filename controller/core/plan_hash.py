"""The hash of a plan, by which a saved plan is recognized as outdated.

It covers the steps and every fact that they depend on, but no times: two observations with the same facts give the
same hash.
"""

from __future__ import annotations

import hashlib
import json
from dataclasses import fields
from functools import cache, lru_cache
from json.encoder import encode_basestring_ascii
from operator import attrgetter
from typing import TYPE_CHECKING

from controller.core.model.reasons import Reason
from controller.core.model.steps import Create, Delete, Tag

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.companions import CompanionStep
    from controller.core.model.observed import UnavailableOffering
    from controller.core.model.steps import Step
    from providers.base import Extension

_LEFT_OUT = frozenset(
    {"why", "runner_up", "request", "next_vm", "is_temporary", "nat_rules", "former_pool"}
)
_OPTIONAL = frozenset(
    {"unmarks", "version", "image_version", "slot", "attached", "subnet", "substitute_for"}
)
"""Fields that version 0.1.0 did not have. If they are empty, its saved plans keep their hash."""

_json = json.JSONEncoder(sort_keys=True, separators=(",", ":"), check_circular=False).encode


def plan_hash(
    context: PlanningContext, steps: Sequence[Step], companions: Sequence[CompanionStep] = ()
) -> str:
    """The hash of ``steps`` and of the facts they depend on: ``sha256:`` and 64 hex digits."""
    observed = context.observed
    # Like the records of the scale set, their copies do not count, so that plans of earlier versions keep their hash.
    changes = [step for step in steps if step.reason is not Reason.RECORD_COPIED]
    facts: dict[str, object] = {
        "set": context.fleet.ref.id.lower(),
        "spec": context.fleet.spec_digest,
        "exists": observed.exists,
        "serials": [context.open_serials.serials.floor, context.open_serials.serials.next],
        "locks": None
        if observed.locks is None
        else sorted(f"{lock.level}|{lock.scope.lower()}" for lock in observed.locks),
        "scarcity": sorted(_refusal(one) for one in context.memory.unavailable),
    }
    if companions:
        facts["companions"] = [repr(one.change) for one in companions]
    if context.memory.half_open:
        facts["probing"] = sorted(_refusal(one) for one in context.memory.half_open)
    # One JSON object with sorted keys. Its two long lists are joined from texts that most entries share.
    before = _json({key: value for key, value in facts.items() if key < "members"})[:-1]
    after = _json({key: value for key, value in facts.items() if key > "members"})[1:-1]
    members, listed = ",".join(_member_texts(context)), ",".join(_texts(changes))
    text = f'{before},"members":[{members}],{after},"steps":[{listed}]}}'
    return "sha256:" + hashlib.sha256(text.encode()).hexdigest()


def _texts(steps: Sequence[Step]) -> list[str]:
    """Return the identity of each step as JSON."""
    after_name = _after_name()
    return [
        f'["Create",{encode_basestring_ascii(step.instance)},{_of_creation(after_name(step))}'
        if isinstance(step, Create)
        else _json(_identity(step))
        for step in steps
    ]


def _refusal(one: UnavailableOffering) -> str:
    template = f"|{one.template}" if one.template else ""
    return f"{one.zone}|{one.size}|{one.priority}|{one.includes_larger}{template}"


def _identity(step: Step) -> list[object]:
    """The fields of a step that decide what is done. Sentences are left out: a new version may word them differently."""
    if isinstance(step, Delete):
        return ["Delete", step.reason, [victim.instance for victim in step.victims], step.inferred]
    if isinstance(step, Tag):
        return ["Tag", step.instance, step.reason, sorted(step.tags.items())]
    kind: type = type(step)
    values_of, required = _fields_of(kind)
    return [kind.__name__, *_counted(values_of(step), required)]


@lru_cache(maxsize=256)  # most creations differ only in their names
def _of_creation(after_name: tuple[object, ...]) -> str:
    return _json(_counted(after_name, _fields_of(Create)[1][1:]))[1:]


@cache
def _after_name() -> Callable[[Create], tuple[object, ...]]:
    return attrgetter(*[one.name for one in fields(Create)[1:] if one.name not in _LEFT_OUT])


def _counted(values: Sequence[object], required: Sequence[bool]) -> tuple[object, ...]:
    return tuple(
        one for one, is_required in zip(values, required, strict=True) if is_required or one
    )


@cache
def _fields_of(kind: type) -> tuple[Callable[[Step], tuple[object, ...]], tuple[bool, ...]]:
    """Return a function that reads the fields of a kind of step, and whether each counts when it is empty."""
    names = [one.name for one in fields(kind) if one.name not in _LEFT_OUT]
    read = attrgetter(*names)
    values_of = read if names[1:] else lambda step: (read(step),)
    return values_of, tuple(name not in _OPTIONAL for name in names)


def _member_texts(context: PlanningContext) -> list[str]:
    """Return the facts about each VM as JSON."""
    blockers, texts = context.blockers.by_name, []
    for member in context.observed.members:
        found, blocker = member.instance, blockers.get(member.name)
        facts = _of_member(
            found.zone,
            found.fault_domain,
            found.size,
            found.priority,
            found.provisioning_state,
            found.power_state,
            found.health,
            found.extensions and tuple(sorted(map(_extension, found.extensions))),
            member.owned,
            member.fingerprint,
            blocker.reason if blocker else None,
        )
        texts.append(f"[{encode_basestring_ascii(member.name)},{facts}")
    return texts


@lru_cache(maxsize=256)  # most VMs differ only in their names
def _of_member(*after_name: object) -> str:
    return _json(after_name)[1:]


def _extension(one: Extension) -> str:
    return f"{one.name.lower()}|{one.state}"
