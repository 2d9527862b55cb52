"""Every number that the product shows, counted again for random states."""

from __future__ import annotations

import random
from collections.abc import Iterable, Mapping
from dataclasses import replace

import pytest

from controller.core.model.steps import Plan
from controller.core.status import conditions, sla, spec_match, status
from controller.formats.views import fleet_view, instance_facts
from tests.harness.recount import surfaces
from tests.harness.recount.contradictions import (
    contradictions,
    contradictions_in_rollout,
    old_answers,
)
from tests.harness.recount.raw_states import RawPool, RawState, RawVm, random_state
from tests.harness.recount.recount import recount
from tests.harness.simulation.bugs.bug import Bug, apply_bug
from tests.harness.thorough import one_in

STATES = range(5_000)


def first_contradiction(seeds: Iterable[int]) -> str:
    """Return the first state in which a number is wrong, with its seed; empty if there is none."""
    for seed in seeds:
        state = random_state(random.Random(seed))
        found = contradictions(state)
        if any(vm.older_template or vm.condition == "creating" for vm in state.vms):
            found += contradictions_in_rollout(state)
        if seed % 10 == 0:
            # These take three times as long, and depend less on the state of the VMs.
            found += old_answers(state)
        if found:
            return "\n".join([f"seed {seed}: {state}", *found])
    return ""


@pytest.mark.slow
def test_numbers_are_true_on_all_surfaces() -> None:
    """Text, Markdown, JSON, exit status, conditions, metrics and page show what the VMs and the spec really are."""
    assert first_contradiction(one_in(100, STATES)) == ""


FAULTS: Mapping[str, Bug] = {
    bug.description: bug
    for bug in (
        Bug(
            "adopted VMs count as updated",
            ((instance_facts, "_is_updated", lambda *_given: True),),
        ),
        Bug(
            "the SLA is that of the best pool",
            ((sla, "_lacks_sla", lambda *_given: ""),),
        ),
        Bug(
            "surplus VMs of one pool hide missing ones of another",
            (
                (
                    status,
                    "_missing",
                    lambda fleet, running, *_more: max(0, fleet.replicas - len(running.certain)),
                ),
            ),
        ),
        Bug(
            "a fleet with VMs from an earlier template is ready",
            ((spec_match, "_outdated", lambda *_given: ()),),
        ),
        Bug(
            "stopped and failed VMs need no manual action",
            ((spec_match, "_needing_person", lambda *_given: ()),),
        ),
        Bug(
            "VMs without a power state certainly run",
            ((spec_match, "_without_power_state", lambda *_given: ()),),
        ),
        Bug(
            "an edited region that cannot be changed is no difference",
            ((spec_match, "unchangeable", lambda *_given: ()),),
        ),
        Bug(
            "VMs in a zone that was removed from the spec are no difference",
            ((spec_match, "_outside", lambda *_given: ()),),
        ),
        Bug(
            "edited tags are no difference",
            ((spec_match, "tag_differences", lambda *_given: {}),),
        ),
        Bug(
            "a fleet is ready by its last valid spec",
            ((conditions, "_frozen", lambda *_given: ()),),
        ),
        Bug(
            "a fleet is ready by its last observation",
            ((fleet_view.FleetView, "is_outdated", property(lambda _view: False)),),
        ),
        Bug(
            "old numbers do not name their time",
            ((fleet_view.FleetView, "last_seen", ""),),
        ),
        Bug(
            "VMs that are being deleted or replaced count as updated",
            ((instance_facts, "LEAVING", frozenset()),),
        ),
        Bug(
            "all blocked changes make a fleet differ from its spec",
            ((Plan, "obstacles", property(lambda plan: plan.blocked)),),
        ),
        Bug(
            "a fleet is not ready, and no reason is given",
            ((status, "_differences", lambda *_given: ()),),
        ),
        Bug(
            "a summary is only about this pass",
            ((surfaces, "with_later_steps", lambda _fleet, _seen, _memory, plan: plan),),
        ),
    )
}


@pytest.mark.slow
@pytest.mark.parametrize("fault", one_in(4, list(FAULTS)))
def test_false_numbers_are_found(fault: str) -> None:
    """A fault of this kind in the product is found within a few hundred states."""
    with apply_bug(FAULTS[fault]):
        assert first_contradiction(range(400)) != ""


def test_single_database_has_no_sla() -> None:
    """A database of one VM has no SLA, although the fleet has VMs in all zones."""
    pools = (RawPool("front", 3), RawPool("db", 1))
    front = tuple(RawVm(number, "front", str(number)) for number in (1, 2, 3))
    state = RawState(pools, (*front, RawVm(4, "db", "1")))
    assert surfaces.surfaces(state)["describe"]["sla"] is None
    assert contradictions(state) == []


REPLACED = RawVm(9, "", "1", spot=True, condition="deallocated", older_template=True, team="b")


@pytest.mark.parametrize(
    ("suspended", "vm"),
    [
        (True, REPLACED),
        (True, replace(REPLACED, adopted=True)),
        (False, replace(REPLACED, adopted=True)),
        (False, replace(REPLACED, held=True)),
    ],
)
def test_replaced_evicted_vm_does_not_count(suspended: bool, vm: RawVm) -> None:
    """A fleet matches its spec although an evicted VM stays that it no longer needs."""
    running = tuple(RawVm(number, "", str(number), spot=True) for number in (1, 2, 3))
    state = RawState((RawPool("", 3, spot=True),), (*running, vm), suspended=suspended)
    assert recount(state)["matches"] == "True"
    assert contradictions(state) == []
