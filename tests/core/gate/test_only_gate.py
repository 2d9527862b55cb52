"""Only the gate builds steps that take VMs out of service, and only for VMs that it has admitted."""

from __future__ import annotations

import ast

import pytest

from controller.core.context.plan_draft import PlanDraft
from controller.core.gate import steps
from controller.core.gate.proposal import Kind, Proposal
from controller.core.model.reasons import Reason
from controller.spec.values import Action
from providers.base import PowerOperation
from tests.harness.builders import a_member
from tests.harness.source_files import sources, spelled

DISRUPTIVE_STEPS = {"Delete", "Operate", "Traffic", "Migrate"}
NEVER_EXECUTED = {
    "controller.core.disruption.remaining",  # the forecast of later passes
    "controller.core.guard.warm_pool",  # the guard's own view of a finished plan
}


def test_only_the_gate_builds_disruptive_steps() -> None:
    """No module outside the gate builds a step that deletes, deallocates, restarts or drains a VM."""
    builders = {
        source.name
        for source in sources("controller")
        if any(found.module.startswith("controller.core.model") for found in source.imports)
        for node in source.nodes
        if isinstance(node, ast.Call) and spelled(node.func).rpartition(".")[2] in DISRUPTIVE_STEPS
    }
    assert builders - NEVER_EXECUTED == {
        "controller.core.gate.commands",
        "controller.core.gate.old_set",
        "controller.core.gate.steps",
    }


def test_no_step_without_an_admission() -> None:
    """A restart or drain of a VM that has not passed the gate is an error, and adds no step."""
    draft, member = PlanDraft(), a_member(1, "1")
    restart = Proposal(member, Kind.DISRUPTION, Reason.ASKED, action=Action.RESTART)
    with pytest.raises(LookupError, match="has not passed the gate"):
        steps.add_operation(draft, restart, "restart", PowerOperation.RESTART)
    with pytest.raises(LookupError, match="has not passed the gate"):
        steps.stop_traffic(draft, member.name, ("web",))
    assert list(draft.steps) == []
