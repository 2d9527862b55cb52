"""VMs with Azure's instance protection are not deleted."""

from __future__ import annotations

from dataclasses import replace

from controller.core.model.reasons import Prevented
from controller.engine.execute.outcome import Verb
from providers.simulated.world.scenario import ForeignEdit
from tests.engine.reconcile_setup import converged_provider, names, one_pass, web
from tests.harness.builders import REF


def test_another_vm_is_deleted() -> None:
    """A scale-in deletes another VM instead of a protected one."""
    free = converged_provider(web(4))
    (victim,) = names(one_pass(web(3), free).outcomes, Verb.DELETE)
    provider = converged_provider(web(4))
    edit = ForeignEdit(at=provider.region.clock.elapsed, instance=victim, protected=True)
    provider.region.use(replace(provider.region.scenario, foreign_edits=(edit,)))
    (other,) = names(one_pass(web(3), provider).outcomes, Verb.DELETE)
    assert other != victim


def test_fully_protected_fleet_stays() -> None:
    """If all VMs are protected, none is deleted, and the plan says why."""
    provider = converged_provider(web(3))
    edits = tuple(
        ForeignEdit(at=provider.region.clock.elapsed, instance=one.name, protected=True)
        for one in provider.region.observe(REF).instances
    )
    provider.region.use(replace(provider.region.scenario, foreign_edits=edits))
    report = one_pass(web(1), provider)
    assert names(report.outcomes, Verb.DELETE) == []
    assert report.plan is not None
    assert {one.reason for one in report.plan.blocked} == {Prevented.PROTECTED}
