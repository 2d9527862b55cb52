"""Tests of features in ``feature_proofs.tsv`` that no other test covers."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace

from controller.core.model.observed import Memory, Observed
from controller.core.model.reasons import Prevented
from controller.core.model.steps import Plan
from controller.core.plan import plan
from controller.spec.compile import compile_specs
from controller.spec.values import Fleet, Placement, SizeAllocation, SizeChoice
from controller.spec.yaml.source import SourceFile
from tests.harness.builders import D2AS, D2S, NOW, a_catalog, a_fleet, a_pool, a_scale_set, observed
from tests.spec.spec_texts import WEB

BOTH = (SizeChoice(D2S, 0), SizeChoice(D2AS, 1))


def planned(fleet: Fleet, seen: Observed | None = None) -> Plan:
    """Return the plan for a fleet. By default its scale set exists and is empty."""
    return plan(fleet, seen or observed(), Memory(), NOW)


def test_uniform_scale_set_is_not_changed() -> None:
    """A1: a scale set with Uniform orchestration is not changed."""
    made = planned(a_fleet(6), observed(scale_set=replace(a_scale_set(), flexible=False)))
    assert made.steps == ()
    assert [one.reason for one in made.blocked] == [Prevented.UNIFORM_SET]


def test_preferred_size_comes_first() -> None:
    """B2: the first size is used in zones that offer it, and the next one elsewhere."""
    fleet = a_fleet(6, pools=(a_pool(6, sizes=BOTH),))
    made = planned(fleet, observed(catalog=a_catalog(d2s=frozenset({"1", "3"}))))
    sizes = {(step.zone, step.size) for step in made.creates}
    assert sizes == {("1", D2S), ("2", D2AS), ("3", D2S)}


def test_sizes_are_distributed_by_weight() -> None:
    """B2: with CapacitySpread, VMs are distributed over the sizes by weight."""
    sizes = (SizeChoice(D2S, 0, weight=2), SizeChoice(D2AS, 1, weight=1))
    pool = a_pool(9, sizes=sizes, size_allocation=SizeAllocation.CAPACITY_SPREAD)
    made = planned(a_fleet(9, pools=(pool,)), observed(catalog=a_catalog()))
    assert Counter(step.size for step in made.creates) == {D2S: 6, D2AS: 3}


def test_max_spreading_chooses_no_domain() -> None:
    """D3: with max spreading Azure chooses the fault domains, and a note says that they are unknown."""
    where = Placement(fault_domains=1)
    made = planned(a_fleet(3, placement=where), observed(placement=where))
    assert {(step.zone, step.fault_domain) for step in made.creates} == {(None, None)}
    assert "Azure spreads the VMs (max spreading) and does not report where they are" in made.notes


def test_large_user_data_is_refused() -> None:
    """B13: user data of more than 65,535 bytes is an error (EK0604)."""

    def codes(size: int) -> list[str]:
        text = WEB.replace(
            "    os: Linux", f"    os: Linux\n    userData: {{inline: {'x' * size}}}"
        )
        found = compile_specs([SourceFile("web.yaml", text.encode())], lambda *_: b"")
        return [one.code for one in found.errors]

    assert (codes(65_535), codes(65_536)) == ([], ["EK0604"])
