"""The rules of version 0.2.0 that failed where features meet. They are searched for in the runs of ``make simulate``, seed by seed."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

from controller.core.autoscale import edits
from controller.core.disruption import marking, progress
from controller.core.disruption.remaining_budget import RemainingBudget
from controller.core.gate import successor
from controller.core.gate.promises import Promises
from controller.core.migration import share
from controller.core.protection import approvals
from tests.harness.simulation.bugs.bug import EVERY_RUN, Bug, nothing
from tests.harness.simulation.bugs.planning import NO_GUARD

if TYPE_CHECKING:
    from collections.abc import Mapping

_judged_removal, _judge = approvals.judged_removal, edits.judge
_IDLE_IN_A_PASS = 4


def _removal_of_one_pass(context: Any) -> int:
    """Count only the workers that become idle at the same time."""
    removal = _judged_removal(context)
    return min(removal, _IDLE_IN_A_PASS) if context.fleet.scale_in.idle_metric else removal


def _as_falling_demand(rules: Any, _earlier: Any, entry: Any, decision: Any) -> Any:
    return _judge(rules, rules, replace(entry, basis=None), decision)


BUGS: Mapping[str, Bug] = {
    "successor-not-checked": Bug(
        "for a size without quota, serving VMs are deleted although no successor can be created",
        (
            (successor, "obstacle", nothing),
            (successor, "obstacle_to_marking", nothing),
            (progress, "with_waits", lambda _context, candidates: candidates),
            NO_GUARD,
        ),
        EVERY_RUN,
        breaks=("I38",),
    ),
    "pools-wait-for-each-other": Bug(
        "the repair of a dead VM waits for the budget of a rollout, which waits for that VM",
        ((RemainingBudget, "_is_down", lambda *_: False), (marking, "state_rank", lambda *_: 0)),
        EVERY_RUN,
        breaks=("I20", "I37"),
    ),
    "successor-in-any-zone": Bug(
        "while a zone is full, a rollout moves its VMs to other zones",
        ((Promises, "broken_by_move", nothing), NO_GUARD),
        EVERY_RUN,
        breaks=("I39",),
    ),
    "approval-for-idle-workers-only": Bug(
        "a typing error removes nearly all workers without an approval, as their jobs end",
        ((approvals, "judged_removal", _removal_of_one_pass), NO_GUARD),
        EVERY_RUN,
        breaks=("I9",),
    ),
    "lost-metrics-are-lower-demand": Bug(
        "a fleet whose metrics were lost in a merge shrinks to its minimum without an approval",
        ((edits, "judge", _as_falling_demand), NO_GUARD),
        EVERY_RUN,
        breaks=("I9",),
    ),
    "old-vms-need-no-approval": Bug(
        "a migration to far fewer VMs switches the old ones off without an approval",
        ((share, "old_vms_in_place", lambda *_: 0), NO_GUARD),
        EVERY_RUN,
        breaks=("I9",),
    ),
}
