"""Tells ``core/requeue/due_answers.py`` what a pass has sent, and puts the time of the next pass into its report."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model.steps import Install
from controller.core.model.waits import Awaiting
from controller.core.requeue import due_answers
from controller.engine.execute.outcome import Verb
from controller.engine.observe.autoscale import seconds_to_next_change

if TYPE_CHECKING:
    from controller.core.model.steps import Plan
    from controller.engine.pass_report import PassReport


def with_due_answer(report: PassReport, plan: Plan) -> PassReport:
    """Return the report of an executed plan with the wait until its next answer is due. After an error, the usual wait stays."""
    sent, now = {one.verb for one in report.outcomes if one.accepted}, report.ended_at
    installs = Verb.OPERATE in sent and any(isinstance(step, Install) for step in plan.steps)
    kinds = {
        Awaiting.CREATION: Verb.CREATE in sent,
        Awaiting.SET_UP: installs,
        Awaiting.DELETION: Verb.DELETE in sent,
    }
    has_marked = plan.leaving is not None and bool(sent & {Verb.SETTLE, Verb.RESERVE})
    memory = due_answers.after_pass(
        report.memory,
        plan,
        [kind for kind, is_sent in kinds.items() if is_sent],
        now,
        has_recorded=has_marked or Verb.TRAFFIC in sent,
    )
    report = replace(report, memory=memory)
    has_failed = report.violations or any(one.error for one in report.outcomes)
    seconds = None if has_failed else due_answers.seconds_to_answer(memory, plan, now)
    if seconds is None:
        return report
    seconds = seconds_to_next_change(report.decisions, now, seconds)
    # Nobody knows when a hook will answer differently.
    return replace(report, next_pass_seconds=seconds, is_timed=not plan.hook_calls)
