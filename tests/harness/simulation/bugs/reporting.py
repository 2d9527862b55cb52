"""Planted bugs in reports and conditions, in the isolation of specs, and in deletions that no spec asks for."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Mapping
from dataclasses import replace
from datetime import timedelta
from typing import Any

from controller.core import plan
from controller.core.acceptance import claims
from controller.core.acceptance.accepted_specs import Freeze, FreezeReason
from controller.core.autoscale import schedules
from controller.core.gate.proposal import Kind, Proposal
from controller.core.lifecycle import failed_instances
from controller.core.model.availability import Phase, classify
from controller.core.model.conditions import Condition, ConditionStatus
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, Victim
from controller.core.scaling import deletion_check
from controller.core.status import conditions, lasting_waits, status
from controller.engine.daemon import worker
from tests.harness.simulation.bugs.bug import Bug, Search, in_phases, only, runs_with
from tests.harness.simulation.bugs.planning import NO_GUARD
from tests.harness.simulation.bugs.scripts import (
    earlier_replicas_restored,
    quiet_options,
    two_per_zone,
)
from tests.harness.simulation.options import Event, Fault

_FROZEN = claims.frozen
_NOTE_NEXT = worker._schedule_next
_OBSERVED = conditions._observed
_OCCURRENCES = schedules.occurrences
_WHOLE = claims._accepted_content

_known_before: dict[str, set[str]] = {}


def _ready_when_created(_fleet: Any, _observed: Any, plan: Any, *_others: Any) -> Condition:
    truth = ConditionStatus.TRUE if plan.observed >= plan.desired else ConditionStatus.FALSE
    return Condition("Ready", truth, "AsDesired", f"{plan.desired} desired")


def _unknown_is_false(facts: Any) -> Any:
    if facts.status is not None:
        return _OBSERVED(facts)
    return [
        Condition(name, ConditionStatus.FALSE, "Clear", "nothing is known")
        for name in conditions.TYPES
    ]


def _freeze_whole_source(reading: Any, mine: Any, claim_context: Any) -> Iterator[Any]:
    for claim in _WHOLE(reading, mine, claim_context):
        if reading.broken and claim.freeze is None:
            freeze = Freeze(FreezeReason.SPEC_BROKEN, "another spec is invalid")
            yield _FROZEN(claim, claim_context.known.get(claim.key), freeze)
        else:
            yield claim


def _ignore_freeze(claim: Any, was: Any, freeze: Any) -> Any:
    found = _FROZEN(claim, was, freeze)
    return replace(found, freeze=None) if freeze.reason is FreezeReason.SPEC_BROKEN else found


def _freeze_earlier_specs(reading: Any, mine: Any, claim_context: Any) -> Iterator[Any]:
    if not claim_context.known:
        _known_before.clear()
    for claim in _WHOLE(reading, mine, claim_context):
        was, digest = mine.get(claim.key), claim.fleet.spec_digest if claim.fleet else ""
        seen = _known_before.setdefault(claim.key, set())
        old = was is not None and was.fleet is not None and was.fleet.spec_digest != digest
        freeze = Freeze(FreezeReason.REVISION_NOT_DESCENDANT, "an earlier version")
        yield _FROZEN(claim, was, freeze) if old and digest in seen else claim
        seen.add(digest)


def _leak_task(*given: Any, **named: Any) -> Any:
    asyncio.ensure_future(asyncio.Event().wait())  # noqa: RUF006 -- the bug is that the task is lost
    return _NOTE_NEXT(*given, **named)


def _replace_all(context: Any, draft: Any) -> None:
    """Delete all running VMs at once to replace them, as a rollout without limits would."""
    failed_instances.plan_removal(context, draft)
    running = [
        one
        for one in context.by_phase.active
        if classify(one.instance, context.now) is Phase.RUNNING
    ]
    if len(running) < 6:
        return
    victims = tuple(Victim(one.name, "is replaced") for one in running)
    draft.add_step(Delete(Reason.FAILED_CREATE, victims, inferred=False))
    draft.deleted += running
    draft.admitted |= {vm.name: Proposal(vm, Kind.DECIDED, Reason.FAILED_CREATE) for vm in running}


BUGS: Mapping[str, Bug] = {
    "all-zones-at-once": Bug(
        "all running VMs are replaced at once, and the guard and the final check are disabled",
        (
            in_phases(failed_instances.plan_removal, _replace_all),
            (deletion_check, "_why_unsuitable", lambda *_: ""),
            NO_GUARD,
        ),
        Search(options=quiet_options()),
        two_per_zone,
    ),
    "one-invalid-freezes-all": Bug(
        "one invalid spec freezes all fleets of its source",
        ((claims, "_accepted_content", _freeze_whole_source),),
        Search({Fault.TORN: 5.0}, {"fleets": 2}),
    ),
    "invalid-spec-not-frozen": Bug(
        "a fleet with an invalid spec is not frozen",
        ((claims, "frozen", _ignore_freeze),),
        Search({Fault.TORN: 30.0, Fault.EDIT: 40.0}),
    ),
    "earlier-spec-frozen": Bug(
        "a fleet is frozen when its spec is reverted to an earlier version",
        ((claims, "_accepted_content", _freeze_earlier_specs),),
        Search(options=quiet_options()),
        earlier_replicas_restored,
        breaks=("I18",),
    ),
    "ready-before-running": Bug(
        "a fleet is reported as ready before its VMs run",
        ((status, "_ready", _ready_when_created),),
    ),
    "unknown-reported-as-false": Bug(
        "conditions are False instead of Unknown without an observation",
        ((conditions, "_observed", _unknown_is_false),),
    ),
    "freeze-not-reported": Bug(
        "a freeze by the source is not reported",
        ((conditions, "_frozen", lambda *_: ()),),
    ),
    "approval-not-reported": Bug(
        "a fleet that waits for an approval is not reported as stalled, as if its surplus left by itself",
        ((plan, "surplus_is_leaving", lambda *_: True),),
        breaks=("I21",),
    ),
    "stalled-during-progress": Bug(
        "a fleet is reported as stalled while a VM waits for its successor",
        (
            (lasting_waits, "_is_in_progress", lambda _: False),
            (lasting_waits, "_ends", lambda *_: ()),
        ),
        runs_with(Event.GOOD_IMAGE, having="update", replicas=3),
        breaks=("I37",),
    ),
    "schedule-begins-at-ready-at": Bug(
        "the VMs of a schedule are created only at the time at which they must serve",
        ((schedules, "occurrences", lambda own, now, _: _OCCURRENCES(own, now, timedelta())),),
        runs_with(having="schedule"),
        breaks=("I45",),
    ),
    "task-leak": Bug(
        "each pass leaves a task that never ends",
        ((worker, "_schedule_next", _leak_task),),
        only({}),
    ),
}
"""Bugs by name."""
