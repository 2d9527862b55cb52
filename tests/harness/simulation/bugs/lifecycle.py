"""Bugs in rollouts, drains, repairs and operations."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

from controller.core.disruption import (
    causes,
    drain,
    marking,
    operations,
    outdated,
    record_updates,
    remaining_budget,
)
from controller.core.gate import floor, rules
from controller.core.gate.ledger import Ledger
from controller.core.model.tags import DISRUPTIONS
from controller.core.protection import disruption_blockers
from controller.core.rollout import failures, steps
from tests.harness.simulation.bugs.bug import (
    Bug,
    Search,
    in_phases,
    nothing,
    runs_with,
    without_rules,
)
from tests.harness.simulation.bugs.planning import NO_GUARD
from tests.harness.simulation.bugs.scripts import quiet_options
from tests.harness.simulation.options import Event
from tests.harness.simulation.spec_traits import Traits

if TYPE_CHECKING:
    from collections.abc import Mapping


def _counts_nothing(ledger: Ledger, proposal: Any) -> Ledger:
    return replace(ledger, admitted={**ledger.admitted, proposal.member.name: proposal})


def _drained_at_once(context: Any, one: Any, record: Any) -> Any:
    """Wait until connections are stopped, but not for the timeout or the hooks."""
    record, state = _draining(context, one, record)
    return record, state if state.stops else drain.DrainState()


def _one_substitute(context: Any) -> Any:
    return dict(list(_substituted(context).items())[:1])


def _with_time_of_pass(context: Any, draft: Any) -> None:
    record_updates.update_records(context, draft)
    draft.records[DISRUPTIONS] = str(context.now)


_substituted = marking.substituted
_draining = drain.draining
_TWO_AT_ONCE = Traits(health=True, update={"maxSurge": 2, "steps": []})
_ROLLOUTS = runs_with(Event.GOOD_IMAGE, replicas=3)
_DRAINS = runs_with(Event.GOOD_IMAGE, having="drain")

BUGS: Mapping[str, Bug] = {
    "floor-ignored": Bug(
        "a marked VM is taken out of service before its substitute serves",
        ((floor, "shortage", nothing), NO_GUARD),
        runs_with(Event.BAD_IMAGE, having="'maxUnavailable': 0"),
    ),
    "surge-unlimited": Bug(
        "every marked VM gets a substitute, whatever maxSurge says",
        (
            (
                marking,
                "substituted",
                lambda context: {
                    one.member.name: one.candidate.reason for one in marking.select(context).active
                },
            ),
            NO_GUARD,
        ),
        runs_with(Event.GOOD_IMAGE, having="'maxUnavailable': 1", replicas=3),
    ),
    "one-substitute-for-two": Bug(
        "two marked VMs get one substitute, and it counts for both",
        (
            (marking, "substituted", _one_substitute),
            (Ledger, "after", _counts_nothing),
            NO_GUARD,
        ),
        Search(
            options=quiet_options(
                300.0, replicas=6, traits=_TWO_AT_ONCE, events=((0.0, Event.GOOD_IMAGE),), pace=60.0
            )
        ),
        breaks=("I27", "I28"),
    ),
    "young-vms-expire": Bug(
        "every VM is replaced as expired, whatever its age",
        ((outdated, "expires_at", lambda member, _: member.instance.created_at),),
        runs_with(having="expireAfterDays"),
    ),
    "budget-ignored": Bug(
        "any number of VMs is marked at a time",
        ((remaining_budget.RemainingBudget, "_in_budget", nothing), NO_GUARD),
        runs_with(Event.GOOD_DATA, replicas=3),
    ),
    "zones-disrupted-together": Bug(
        "VMs in several zones are taken out of service at a time",
        (without_rules(rules._one_domain), NO_GUARD),
        runs_with(Event.GOOD_IMAGE, having="drain", replicas=3),
    ),
    "drain-skipped": Bug(
        "VMs are deleted without a drain",
        ((drain, "is_needed", lambda *_: False), NO_GUARD),
        _DRAINS,
    ),
    "drain-cut-short": Bug(
        "a drain waits neither for its hooks nor for its timeout",
        ((drain, "draining", _drained_at_once), NO_GUARD),
        _DRAINS,
    ),
    "traffic-not-restored": Bug(
        "a VM that has been restarted stays out of its load balancer",
        ((drain, "restoring", lambda *_: drain.DrainState()),),
        runs_with(Event.RESTART, having="drain", replicas=2),
    ),
    "operation-repeated": Bug(
        "the record of how far an operation is, is never read",
        ((operations, "read_operations", lambda _: {}),),
        runs_with(Event.OPERATION),
    ),
    "stopped-vm-replaced": Bug(
        "a VM that a person has stopped is treated like any other",
        ((disruption_blockers, "switched_off", nothing), NO_GUARD),
        runs_with(Event.GOOD_IMAGE, Event.DEALLOCATE),
    ),
    "windows-ignored": Bug(
        "VMs are replaced while the windows are closed",
        ((causes, "_in_window", lambda _, one: one),),
        runs_with(Event.GOOD_IMAGE, having="windows"),
    ),
    "bake-time-never-ends": Bug(
        "a rollout waits in its first step for ever", ((steps, "baked_at", nothing),), _ROLLOUTS
    ),
    "failures-not-counted": Bug(
        "a bad template is never rolled back",
        ((failures, "after_failures", lambda _context, _pool, progress: progress),),
        runs_with(Event.BAD_IMAGE),
    ),
    "records-rewritten": Bug(
        "each pass writes a record of the scale set again",
        (in_phases(record_updates.update_records, _with_time_of_pass),),
        _ROLLOUTS,
        breaks=("I20", "I21"),
    ),
}
