"""Associations of VMs with data collection rules, in whole passes."""

from __future__ import annotations

from itertools import count
from typing import Any

import pytest

from providers.base import LockLevel, TagChange
from providers.simulated import data_collection
from tests.features.companions.companion_fleet import ARM_FIRST, BOTH, RULE, CompanionFleet
from tests.harness.running_fleet import vm

pytestmark = pytest.mark.slow

SAME_NAME = RULE.replace("/ops/", "/security/")
ALL = [vm(1), vm(2), vm(3)]


@BOTH
def test_new_vm_is_associated(connect: Any) -> None:
    """D1: A new VM has its association two passes after it is up, by one request."""
    fleet = CompanionFleet(connect, dataCollectionRules=[RULE])
    assert sorted(fleet.associated().values()) == ALL
    fleet.edit(replicas=4)
    fleet.until(lambda: vm(4) in fleet.serving)
    fleet.run(2)
    assert vm(4) in fleet.associated().values()
    fleet.run(25)
    assert fleet.names("companion") == [vm(4)]
    assert fleet.last.converged


@ARM_FIRST
def test_removed_rule_is_removed(connect: Any) -> None:
    """D2: A new process removes a rule from each VM, replaces none, and leaves a rule of the same name and others' associations."""
    fleet = CompanionFleet(connect, dataCollectionRules=[RULE, SAME_NAME], update={})
    fleet.scenario(page_size=2, empty_pages=1)
    data_collection.associate(
        fleet.region.world, fleet.fleet.ref.instance_id(vm(1)), "policy", RULE
    )
    fleet.edit(dataCollectionRules=[SAME_NAME])
    fleet.new_process()
    fleet.converge()
    assert list(fleet.associated()) == [f"{vm(1)}/policy"]
    assert sorted(fleet.associated(SAME_NAME).values()) == ALL
    assert fleet.tags["evenkeel-companions"] == "r:security/vminsights"
    fleet.edit(dataCollectionRules=None)
    fleet.converge()
    assert fleet.associated(SAME_NAME) == {}
    assert "evenkeel-companions" not in fleet.tags
    assert {one.kind for one in fleet.requests} == {"companion"}


@BOTH
def test_failed_list_removes_nothing(connect: Any) -> None:
    """D2: While a removed rule cannot be listed, its associations and its record stay; afterwards they are removed."""
    fleet = CompanionFleet(connect, dataCollectionRules=[RULE])
    fleet.fail("unavailable")
    fleet.edit(dataCollectionRules=None)
    fleet.new_process()
    fleet.run(15)
    assert (fleet.requests, "evenkeel-companions" in fleet.tags) == ([], True)
    fleet.fail(None)
    fleet.until(lambda: not fleet.associated(), 15)


def test_crash_leads_to_same_state() -> None:
    """D3: After a crash behind any request, even with a rule that was only briefly in the spec, the VMs have the last rule only."""
    for changes in count(1):
        fleet = CompanionFleet(replicas=2)
        fleet.edit(dataCollectionRules=[RULE])
        has_crashed = fleet.crash_after(changes, 3)
        fleet.edit(dataCollectionRules=[SAME_NAME])
        has_crashed |= fleet.crash_after(changes, 4)
        fleet.converge()
        assert (fleet.associated(), len(fleet.associated(SAME_NAME))) == ({}, 2), changes
        if not has_crashed:
            break
    assert changes > 5


@BOTH
@pytest.mark.parametrize("problem", ["missing", "writeForbidden"])
def test_broken_rule_stops_nothing(connect: Any, problem: str) -> None:
    """D4: An unknown or forbidden rule is reported with Azure's message and tried less and less often, while the fleet scales."""
    fleet = CompanionFleet(connect)
    fleet.fail(problem, RULE)
    fleet.edit(dataCollectionRules=[RULE, SAME_NAME], replicas=4)
    fleet.run(30)
    assert (len(fleet.serving), len(fleet.associated(SAME_NAME))) == (4, 4)
    assert "data collection rule vminsights" in fleet.said
    assert (
        "was not found" if problem == "missing" else "does not have authorization"
    ) in fleet.said
    outcomes = [one for each in fleet.passes for one in each.report.outcomes if one.error]
    assert len(outcomes) < 12
    assert not any(one.has_failed for one in outcomes)
    fleet.fail(None)
    fleet.until(lambda: len(fleet.associated()) == 4, 12)


def test_only_own_vms_are_associated() -> None:
    """D1: Adopted VMs get no association, and neither does any VM of a suspended fleet."""
    fleet = CompanionFleet()
    fleet.by_hand(vm(1), TagChange({"evenkeel-adopted": vm(1)}))
    fleet.edit(dataCollectionRules=[RULE], suspend=True)
    fleet.run(5)
    assert fleet.associated() == {}
    fleet.edit(suspend=None)
    fleet.converge()
    assert sorted(fleet.associated().values()) == ALL[1:]


def test_deleted_association_returns() -> None:
    """D1: An association that somebody deletes is back after the next list."""
    fleet = CompanionFleet(dataCollectionRules=[RULE])
    name, _, association = next(iter(fleet.associated())).partition("/")
    data_collection.dissociate(fleet.region.world, fleet.fleet.ref.instance_id(name), association)
    fleet.run(16)
    assert fleet.names("companion") == [name]


def test_record_comes_first() -> None:
    """D3: No association is made while its rule cannot be recorded on the scale set."""
    fleet = CompanionFleet(replicas=1)
    fleet.region.add_lock(LockLevel.READ_ONLY, fleet.fleet.ref.id)
    fleet.edit(dataCollectionRules=[RULE])
    fleet.run(3)
    assert fleet.associated() == {}
    fleet.region.remove_lock(fleet.fleet.ref.id)
    fleet.until(fleet.associated, 6)
