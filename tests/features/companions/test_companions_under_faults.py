"""Backend health, NAT ports and backups when answers are missing, specs are edited again, and services refuse."""

from __future__ import annotations

import pytest

from controller.core.context.pending_deletions import after_clock_change
from controller.engine.setup.replay import replay
from providers.companions import BackupItem, Protection
from providers.simulated import backup
from providers.simulated.world.companions import FailedProbe, NatRange, ServiceFault, ServiceProblem
from tests.features.companions.companion_fleet import BACKUP, RULE, VAULT, CompanionFleet
from tests.harness.running_fleet import NETWORK, NEW, OLD, quick, vm

pytestmark = pytest.mark.slow

POOL = f"{NETWORK}/loadBalancers/shop/backendAddressPools/web"


def unreachable_from(serial: int) -> tuple[FailedProbe, ...]:
    return tuple(FailedProbe(instance=vm(one)) for one in range(serial, 20))


def test_standby_vms_do_not_fail() -> None:
    """If only the leader of a cluster passes the probe, no new VM is deleted, and the plan says what to do."""
    fleet = CompanionFleet(update=quick())
    fleet.scenario(failed_probes=unreachable_from(2))
    fleet.edit(NEW)
    fleet.run(20)
    assert not fleet.sent("delete")
    assert "set update.backendHealth: Ignore" in fleet.said


def test_pool_that_answers_every_second_pass() -> None:
    """A rollout with a drain ends although each second request for the pool's health fails."""
    fleet = CompanionFleet(replicas=1, update=quick(), drain={})
    fleet.edit(NEW)
    for minute in range(26):
        fleet.fail("unavailable" if minute % 2 else None)
        fleet.skip(1)
        fleet.one_pass()
    assert fleet.images == {NEW: 1}


def test_missing_answer_keeps_bake_time() -> None:
    """A process that cannot read the pool neither ends the bake time nor starts it again."""
    fleet = CompanionFleet(replicas=2, update=quick(5))
    fleet.edit(NEW)
    fleet.until(lambda: ";s" in fleet.tags["evenkeel-rollout"])
    recorded = fleet.tags["evenkeel-rollout"]
    fleet.new_process()
    fleet.fail("unavailable")
    fleet.run(8)
    assert fleet.tags["evenkeel-rollout"] == recorded


def test_failed_probe_restarts_bake_time() -> None:
    """A step does not end while one of its VMs fails the probe."""
    update = {"steps": [{"members": 2, "bakeMinutes": 4}], "maxSurge": 2}
    fleet = CompanionFleet(replicas=4, update=update)
    fleet.edit(NEW)
    fleet.until(lambda: ";s" in fleet.tags["evenkeel-rollout"])
    fleet.scenario(failed_probes=(FailedProbe(instance=vm(5)),))
    fleet.run(9)
    assert fleet.names("create") == [vm(5), vm(6)]


def test_second_edit_keeps_reachable_vms() -> None:
    """After another edit, the unreachable VMs of the first are deleted, and stand in for no old VM."""
    fleet = CompanionFleet(replicas=4, update={"maxSurge": 3, "steps": []})
    fleet.scenario(failed_probes=unreachable_from(5))
    fleet.edit(NEW)
    fleet.run(5)
    fleet.edit("3.0.0")
    fleet.run(8)
    assert sorted(fleet.names("delete")) == [vm(5), vm(6), vm(7)]


def test_undo_replaces_unreachable_voters() -> None:
    """Voters that fail the probe still count for the majority, so that their rollout can be undone."""
    fleet = CompanionFleet(quorum={}, update=quick(0))
    fleet.edit(NEW)
    fleet.converge()
    fleet.scenario(failed_probes=(FailedProbe(image=NEW),))
    fleet.command("undo")
    fleet.until(lambda: fleet.images == {OLD: 3}, 40)


@pytest.mark.parametrize("surge", [0, 1])
def test_replacements_stop_at_unreachable_vm(surge: int) -> None:
    """With `maxUnavailable: 1`, a series of replacements stops when the first new VM fails the probe."""
    fleet = CompanionFleet(update=quick(maxSurge=surge, maxUnavailable=1))
    fleet.scenario(failed_probes=unreachable_from(4))
    fleet.ask(vm(1), vm(2), vm(3))
    fleet.run(12)
    assert len(fleet.sent("delete")) == 1
    fleet.scenario(failed_probes=())
    fleet.converge()


def test_clock_change_fails_no_vm() -> None:
    """A clock that is set forward does not count as time in which a VM has failed its probe."""
    fleet = CompanionFleet(update=quick())
    fleet.scenario(failed_probes=unreachable_from(4))
    fleet.edit(NEW)
    fleet.until(lambda: "does not show" in fleet.said)
    fleet.skip(60)
    fleet.memory = after_clock_change(fleet.memory, -1, fleet.region.clock.now)
    fleet.one_pass()
    assert not fleet.rollout.failed


def test_saved_observation_has_no_probes() -> None:
    """A plan from a saved observation says that it assumes that new VMs pass their probes."""
    fleet = CompanionFleet(replicas=1, update=quick())
    fleet.scenario(failed_probes=unreachable_from(2))
    fleet.edit(NEW)
    fleet.until(lambda: "does not show" in fleet.said)
    (replayed,) = replay([fleet.fleet], {"web": fleet.last.observed})
    assert "assumes that new VMs pass their probes" in "\n".join(replayed.plan.notes)


def test_replacement_without_spare_port() -> None:
    """Without `update`, a replacement also deletes first if the NAT rule has no spare port."""
    fleet = CompanionFleet()
    fleet.missing = 1
    fleet.scenario(nat_rules=(NatRange("ssh", POOL, 50000, 50002),))
    fleet.ask(vm(1))
    fleet.converge(20)
    assert sorted(fleet.vms) == [vm(2), vm(3), vm(4)]


def test_refusing_rules_do_not_keep_out_backups() -> None:
    """With more changes than fit into a pass, rules that refuse all of them leave room for backups."""
    fleet, rules = CompanionFleet(replicas=11), [f"{RULE}{one}" for one in range(10)]
    fleet.scenario(
        services=tuple(ServiceFault(ServiceProblem.WRITE_FORBIDDEN, one) for one in rules)
    )
    fleet.edit(dataCollectionRules=rules, backup=BACKUP)
    first = fleet.preview().plan
    for _ in range(4):
        fleet.new_process()
        fleet.skip(10)
        fleet.one_pass()
    assert len(fleet.backups()) == 11
    assert "follow in later passes: 21" in "\n".join(first.notes)


def test_stopped_backup_in_earlier_vault() -> None:
    """A VM whose backups were stopped in an earlier vault is reported as not backed up."""
    fleet = CompanionFleet(replicas=1, backup=BACKUP)
    fleet.run(5)
    fleet.edit(backup={**BACKUP, "vault": f"{VAULT}2"})
    item = BackupItem(fleet.fleet.ref.instance_id(vm(1)), Protection.STOPPED)
    backup.change(fleet.region.world, VAULT, item)
    fleet.run(20)
    assert f"not backed up, because their backups in vault main were stopped: {vm(1)}" in fleet.said
