"""Sorts the outcomes of a pass into progress and failures, for ``controller.core.status.failing_requests``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.reasons import Prevented, Reason
from controller.core.model.unavailable_offerings import is_for_capacity
from controller.core.status.failing_requests import (
    NEW_VMS,
    SCALE_SET,
    RequestResults,
    between_attempts,
)
from controller.core.status.spec_match import is_moving
from controller.engine.daemon.error_reasons import reason_of
from controller.engine.execute.outcome import PASS_ENDING_ERRORS, Verb
from providers.errors import OfferingError

if TYPE_CHECKING:
    from controller.core.model.steps import Plan
    from controller.engine.execute.outcome import Outcome
    from controller.engine.pass_report import PassReport

_CHANGES_OF_VMS = frozenset({Verb.CREATE, Verb.DELETE, Verb.TAG, Verb.OPERATE, Verb.MIGRATE})
_FOR_VMS = _CHANGES_OF_VMS | {Verb.TRAFFIC}
_FOR_NEW_VMS = frozenset({Verb.CREATE, Verb.PREPARE})


def request_results(report: PassReport) -> RequestResults | None:
    """Return what became of the requests of a pass; None if the fleet matches its spec without them."""
    plan, memory = report.plan, report.memory
    if plan is None or report.status is None or report.error:
        return RequestResults()
    if not report.status.mismatches:
        return None
    failed = _failed_reads(report, plan)
    accepted: list[Outcome] = []
    failed_later = _failed_after_acceptance(report, plan)
    for outcome in report.outcomes:
        name = outcome.instance or SCALE_SET
        if outcome.error is not None and _holds_up_fleet(outcome, plan):
            subject = NEW_VMS if outcome.verb in _FOR_NEW_VMS else name
            failed[subject] = (reason_of(outcome.error).value, _words(outcome))
        elif outcome.accepted and outcome.verb is Verb.DELETE and name in failed_later:
            subject, reason, words = failed_later[name]
            failed[subject] = (reason, f"{name}: {words}")
        elif outcome.accepted:
            accepted.append(outcome)
    # After a failed creation, the next one is only another attempt.
    attempts = {Verb.CREATE} if memory.unavailable or memory.half_open else set()
    is_cut_short = any(isinstance(sent.error, PASS_ENDING_ERRORS) for sent in report.outcomes)
    undecided = None if is_cut_short else between_attempts(plan)
    needed = (sent for sent in accepted if sent.verb in _FOR_VMS) if is_moving(plan) else ()
    changes = (sent for sent in accepted if sent.verb in _CHANGES_OF_VMS - attempts)
    return RequestResults(
        failed, undecided, tuple(map(_words, needed)), frozenset(map(_words, changes))
    )


def _words(outcome: Outcome) -> str:
    return f"{outcome.verb} {outcome.instance or SCALE_SET}: {outcome.sentence}"


def _holds_up_fleet(outcome: Outcome, plan: Plan) -> bool:
    """Whether a request that the fleet needs has failed. Lack of capacity and throttling have their own conditions."""
    is_aside = outcome.verb in {Verb.COMPANION, Verb.SWEEP} or outcome.is_refused_lock
    is_reported_otherwise = isinstance(outcome.error, (OfferingError, *PASS_ENDING_ERRORS))
    is_needed = outcome.instance is None or is_moving(plan)
    return outcome.is_reported and is_needed and not (is_aside or is_reported_otherwise)


def _failed_reads(report: PassReport, plan: Plan) -> dict[str, tuple[str, str]]:
    """Return the backend pools for whose reading a drain waits, with reason and words. Such an error does not fail the pass."""
    pools = report.observed.backend_pools if report.observed else {}
    return {
        key: (Prevented.DRAIN_STUCK.value, f"{work.instance}: {work.waits.detail}")
        for key, pool in pools.items()
        if pool.error and not pool.is_lasting
        for work in plan.disruptions
        if work.waits and pool.error in work.waits.detail
    }


def _failed_after_acceptance(report: PassReport, plan: Plan) -> dict[str, tuple[str, str, str]]:
    """Return the VMs whose creation or deletion Azure accepted and then failed, with subject, reason and words. Both are deleted next."""
    deletes = (step for step in plan.deletes if step.reason is Reason.FAILED_CREATE)
    found = {
        victim.instance: (NEW_VMS, Reason.FAILED_CREATE.value, victim.why)
        for step in deletes
        for victim in step.victims
    }
    for member in report.observed.owned if found and report.observed else ():
        if member.instance.failure and is_for_capacity(member.instance.failure.code):
            found.pop(member.name, None)
    for delete in report.memory.failed_deletes:
        found[delete.instance] = (delete.instance, Prevented.STUCK.value, delete.detail)
    return found
