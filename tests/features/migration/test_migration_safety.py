"""What keeps a migration from changing an old set: consent, protections, failed reads, crashes, other processes, the guard."""

from __future__ import annotations

import asyncio
import json
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.core import guard
from controller.core.model.snapshots import read_member
from controller.core.plan import plan
from controller.engine.reconciler import apply_plan, run_pass
from controller.formats.documents.observation import observation_document, read_observation
from controller.spec.compile import compile_specs
from controller.spec.values import Direction
from controller.spec.yaml.source import SourceFile
from providers.base import Lock, LockLevel, PowerOperation, SingleDelete
from providers.errors import Forbidden, Transient
from providers.middleware import Call, Middleware
from tests.features.lifecycle.test_adopted_vms import create_by_hand
from tests.harness.fakes.fake_arm import Reply
from tests.harness.migrating_fleet import AVAILABILITY_SET, GROUP, UNIFORM, MigratingFleet
from tests.harness.running_fleet import NEW, pools, quick, template, vm
from tests.harness.thorough import THOROUGH

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from controller.engine.pass_report import PassReport
    from providers.middleware import Change

pytestmark = pytest.mark.slow


def before_deallocation(**spec: Any) -> tuple[MigratingFleet, PassReport]:
    """Return a fleet, and a plan that deallocates legacy_0 and is not carried out yet."""
    fleet = MigratingFleet(**spec)
    fleet.until(lambda: "next: legacy_0" in fleet.said)
    planned = fleet.preview()
    assert [one.action for one in planned.plan.migrations] == ["deallocate"]
    return fleet, planned


@pytest.mark.parametrize("tags", [{}, {"evenkeel-migrate-to": "other-rg/web"}])
def test_no_migration_without_consent(tags: dict[str, str]) -> None:
    """Until the old set has the tag that names this fleet, no VM is created or changed, and the plan gives the command."""
    fleet = MigratingFleet()
    fleet.owner.send("PATCH", UNIFORM, {"tags": tags})
    fleet.run(10)
    assert (fleet.vms, fleet.old_requests, fleet.stalled) == ({}, [], "NoConsent")
    assert f"--tags 'evenkeel-migrate-to=web-rg/web' --resource-id '{UNIFORM}'" in fleet.said


def test_old_vm_waits_for_an_adoption() -> None:
    """A VM that is to be adopted takes the place of an old one only when it has its tags."""
    fleet, planned = before_deallocation()
    own = planned.observed.owned[0]
    stranger = read_member(fleet.fleet.ref, replace(own.instance, name="db1", tags={}))
    seen, spec = (
        replace(planned.observed, members=(stranger,)),
        replace(fleet.fleet, adopt=("db1",)),
    )
    made = plan(spec, seen, planned.memory, seen.observed_at)
    assert (made.migrations, guard.check(spec, seen, made, seen.observed_at)) == ((), ())


def test_stopped_adopted_vm_stalls_migration() -> None:
    """If a migration waits for an adopted VM that is stopped, a rollout without any VM to try is not taken for progress."""
    fleet = MigratingFleet(replicas=2, update=quick())
    fleet.until(lambda: fleet.vms)
    create_by_hand(fleet, "db1", "2", {})
    fleet.by_hand("db1", PowerOperation.DEALLOCATE)
    fleet.edit(adopt=["db1"])
    fleet.by_hand(vm(1), SingleDelete())
    fleet.run(5)
    fleet.edit(NEW)
    fleet.run(60)
    assert (set(fleet.vms), fleet.stalled) == ({"db1"}, "InstancesStopped")


def test_spec_cannot_give_the_consent() -> None:
    """The tags of a spec cannot contain the consent, so its author cannot have the controller write it."""
    fleet = MigratingFleet()
    with pytest.raises(AssertionError, match="evenkeel-"):
        fleet.edit(tags={"Evenkeel-Migrate-To": "web-rg/web"})


def test_withdrawn_consent_undoes_the_drain() -> None:
    """If the owner removes the tag during a drain, the VM gets its connections back and nothing else happens."""
    fleet = MigratingFleet(drain={"timeoutMinutes": 5})
    fleet.until(lambda: fleet.old_requests)
    fleet.owner.send("PATCH", UNIFORM, {"tags": {}})
    fleet.run(15)
    assert fleet.old_requests == [("stopTraffic", "legacy_0"), ("allowTraffic", "legacy_0")]


@pytest.mark.parametrize("through_sdk", [False, True])
def test_azure_must_not_fight_back(*, through_sdk: bool) -> None:
    """An enabled autoscale setting in any group, and automatic repairs, stop the migration until they are turned off."""
    fleet = MigratingFleet(1, through_sdk=through_sdk)
    fleet.owner.autoscale(enabled=True)
    fleet.owner.send(
        "PATCH", UNIFORM, {"properties": {"automaticRepairsPolicy": {"enabled": True}}}
    )
    fleet.run(3)
    assert "az monitor autoscale update --enabled false" in fleet.said
    fleet.owner.autoscale(enabled=False)
    fleet.run(3)
    assert ("--enable-automatic-repairs false" in fleet.said, fleet.vms) == (True, {})
    fleet.owner.send(
        "PATCH", UNIFORM, {"properties": {"automaticRepairsPolicy": {"enabled": False}}}
    )
    fleet.converge()
    assert fleet.old_on == set()


@pytest.mark.parametrize("through_sdk", [False, True])
def test_protected_vms_stay_on(*, through_sdk: bool) -> None:
    """A VM with instance protection and one with a lock keep running, and the plan names both when the others are off."""
    fleet = MigratingFleet(through_sdk=through_sdk)
    policy = {"protectionPolicy": {"protectFromScaleSetActions": True}}
    fleet.owner.send("PUT", f"{UNIFORM}/virtualMachines/0", {"properties": policy})
    fleet.region.add_lock(LockLevel.CAN_NOT_DELETE, f"{UNIFORM}/virtualMachines/2")
    fleet.until(lambda: fleet.stalled)
    blocked = {one.instance: one.reason for one in fleet.plan.blocked}
    assert blocked == {"legacy_0": "Protected", "legacy_2": "Locked"}
    assert fleet.old_on == blocked.keys()


def test_flexible_and_missing_sets_are_refused() -> None:
    """A set that does not exist, or has Flexible orchestration, is reported, and no VM is created."""
    fleet = MigratingFleet(migrateFrom=f"{UNIFORM}2")
    fleet.run(2)
    assert "legacy2 does not exist" in fleet.said
    flexible = {"orchestrationMode": "Flexible", "platformFaultDomainCount": 1}
    fleet.owner.send("PUT", f"{UNIFORM}2", {"location": "westeurope", "properties": flexible})
    fleet.run(2)
    assert ("the command `import`" in fleet.said, fleet.vms) == (True, {})


@dataclass(eq=False)
class Failing(Middleware):
    """Fails each read of the old set, or each change of it."""

    error: Exception
    call: Call = Call.READ_OLD_SET

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        if call is self.call:
            raise self.error
        return await call_next()

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        return await self.on_read(change.call, call_next)


@pytest.mark.parametrize("direction", ["Forward", "Back"])
@pytest.mark.parametrize(
    "error", [Transient("Busy", "try again"), Forbidden("AuthorizationFailed", "no right")]
)
def test_failed_read_changes_nothing(error: Exception, direction: str) -> None:
    """While the old set cannot be read, no VM of either set is changed."""
    fleet, _ = before_deallocation()
    fleet.edit(migration=direction)
    fleet.provider, fleet.requests = Failing(fleet.provider, error), []
    fleet.run(5)
    assert (fleet.requests, fleet.old_requests) == ([], [])
    assert error.message in (fleet.said if fleet.plan else fleet.last.error_messages[0])


def test_refused_deallocation_is_reported() -> None:
    """Without the right to deallocate, the plan says so, and the request is not repeated in every pass."""
    fleet, _ = before_deallocation()
    fleet.provider = Failing(
        fleet.provider, Forbidden("AuthorizationFailed", "no right"), Call.MIGRATE
    )
    fleet.forget()
    fleet.run(10)
    assert sum(bool(one.report.error_messages) for one in fleet.passes) == 1
    assert "Azure refused to deallocate" in fleet.plan.blocked[0].detail


@pytest.mark.parametrize(
    ("source", "path", "alter"),
    [
        (UNIFORM, "legacy/virtualMachines", lambda body: {"value": body["value"][1:]}),
        (UNIFORM, "legacy/virtualMachines", lambda body: {"value": [body["value"][0]] * 3}),
        (
            UNIFORM,
            "legacy/virtualMachines",
            lambda body: json.loads(json.dumps(body).replace("Sets/legacy/v", "Sets/db/v")),
        ),
        (AVAILABILITY_SET, "LEGACY_1", None),
    ],
    ids=["short", "twice", "foreign", "missing"],
)
def test_short_answer_changes_nothing(source: str, path: str, alter: Any) -> None:
    """A list that lacks a VM, repeats one or has one of another set fails the pass."""
    fleet = MigratingFleet(3, source, through_sdk=True)
    transport = fleet.cloud.transport
    answer = fleet.cloud._answer

    def altered(sent: Any) -> Reply:
        reply = answer(sent)
        if not sent.path.endswith(path):
            return reply
        if alter is None:
            return Reply(
                404, b'{"error": {"code": "ResourceNotFound", "message": "gone"}}', reply.headers
            )
        return Reply(200, json.dumps(alter(json.loads(reply.content))).encode(), reply.headers)

    transport.answer = altered
    report = fleet.one_pass()
    assert (report.error.code in {"ShortList", "TornList"}, report.outcomes) == (True, ())


class CrashError(BaseException):
    """The end of a process."""


@dataclass(eq=False)
class Crashing(Middleware):
    """Ends the process before or after the change with this number."""

    number: int
    is_sent: bool

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        self.number -= 1
        if self.number != -1:
            return await call_next()
        if self.is_sent:
            await call_next()
        raise CrashError(change.call)


def survive_crash(number: int, *, is_sent: bool) -> bool:
    """Migrate and return with a crash at one change. False if there are fewer changes."""
    fleet = MigratingFleet(2, drain={"timeoutMinutes": 1}, template=template(health=None))
    crashing = fleet.provider = Crashing(fleet.provider, number, is_sent)
    for direction, old, new in (("Forward", 0, 2), ("Back", 2, 0)):
        fleet.edit(migration=direction)
        try:
            fleet.converge()
        except CrashError:
            fleet.new_process()
            fleet.converge()
        assert (len(fleet.old_on), len(fleet.old_serving), len(fleet.vms)) == (old, old, new), (
            number
        )
    assert (fleet.lowest, fleet.highest) == (2, 3), number
    return crashing.number < 0


@pytest.mark.slow
@pytest.mark.parametrize("is_sent", [False, True])
def test_crash_at_each_change(*, is_sent: bool) -> None:
    """After a crash before or after any request, a new process completes the migration and the way back within the floor."""
    number, stride = (0, 1) if THOROUGH else (6 + 7 * is_sent, 16)
    while survive_crash(number, is_sent=is_sent):
        number += stride
    assert number > 20


def test_two_processes_at_once() -> None:
    """Two processes that plan from the same observation and both act keep the floor and the surge."""
    fleet, memories = MigratingFleet(drain={"timeoutMinutes": 1}), [None, None]
    provider, clock = fleet.provider, fleet.region.clock

    async def both() -> bool:
        planned = [
            await run_pass(fleet.fleet, provider, clock, dry_run=True, memory=one)
            for one in memories
        ]
        reports = [await apply_plan(fleet.fleet, one, provider, clock) for one in planned]
        assert not any(one.incident or one.violations for one in reports)
        memories[:] = (one.memory for one in reports)
        clock.advance(60)
        return all(one.converged for one in reports)

    assert any(asyncio.run(both()) for _ in range(120))
    assert (fleet.old_on, len(fleet.serving), fleet.lowest, fleet.highest) == (set(), 3, 3, 4)


@pytest.mark.parametrize("meanwhile", ["lock", "failure", "pause"])
def test_outdated_plan_deallocates_nothing(meanwhile: str) -> None:
    """A lock, a failed new VM, or a pause by another process after the plan was made keeps the old VM."""
    fleet, planned = before_deallocation()
    spec = fleet.fleet
    if meanwhile == "lock":
        fleet.region.add_lock(LockLevel.CAN_NOT_DELETE, UNIFORM)
    elif meanwhile == "failure":
        fleet.region.make_unhealthy("web-000001")
    else:
        fleet.edit(migration="Paused")
        fleet.one_pass()
    report = asyncio.run(apply_plan(spec, planned, fleet.provider, fleet.region.clock))
    assert (fleet.old_requests, report.outcomes[0].sentence[:9]) == ([], "not sent:")


def test_guard_checks_each_rule() -> None:
    """The guard accepts a planned deallocation, and rejects it if any one fact forbids it."""
    fleet, planned = before_deallocation()
    observed, old = planned.observed, planned.observed.old_set

    def objections(spec: Any = fleet.fleet, **changed: Any) -> str:
        return " ".join(
            guard.check(spec, replace(observed, **changed), planned.plan, observed.observed_at)
        )

    def first(**changed: Any) -> Any:
        return replace(old, vms=(replace(old.vms[0], **changed), *old.vms[1:]))

    assert objections() == ""
    for words, other in (
        ("no old set", None),
        ("not observed", replace(old, vms=old.vms[1:])),
        ("not allowed", replace(old, tags={})),
        ("locked", replace(old, locks=None)),
        ("locked", replace(old, locks=(Lock(LockLevel.CAN_NOT_DELETE, GROUP.upper()),))),
        ("scale or repair", replace(old, autoscale=None)),
        ("scale or repair", replace(old, repairs_itself=True)),
        ("protected", first(is_protected=True)),
        ("protected", first(tags={"Evenkeel-Hold": "owner=ops"})),
        ("OS disk", first(is_ephemeral=True)),
        ("differs from the step", first(id=f"{UNIFORM}/virtualMachines/9")),
    ):
        assert words in objections(old_set=other)
    assert "only 0 new and 2 old VMs" in objections(members=())
    assert "not recorded" in objections(scale_set=replace(observed.scale_set, tags={}))
    back = replace(fleet.fleet.migration, direction=Direction.BACK)
    assert "does not ask" in objections(replace(fleet.fleet, migration=back))


def test_saved_observation_gives_the_same_plan() -> None:
    """The old set is part of a saved observation."""
    fleet, planned = before_deallocation()
    now = planned.observed.observed_at
    text = json.dumps(observation_document(now, {"web": planned.observed}))
    saved = read_observation(text, "observed.json", [fleet.fleet])["web"]
    assert plan(fleet.fleet, saved, planned.memory, now).steps == planned.plan.steps


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"migrateFrom": f"{GROUP}/providers/Microsoft.Compute/disks/a"}, "availability set"),
        ({"migrateFrom": UNIFORM.replace("Compute", "Web")}, "Microsoft.Compute"),
        (
            {"migrateFrom": UNIFORM.replace("0000-0000-0000", "0000-1111-0000")},
            "another subscription",
        ),
        ({"migrateFrom": UNIFORM.replace("legacy", "WEB")}, "old set itself"),
        ({"migrateFrom": None, "migration": "Back"}, "needs `migrateFrom`"),
        ({"quorum": {}}, "which old VMs vote"),
        (
            {
                "replicas": None,
                "autoscale": {
                    "minReplicas": 1,
                    "maxReplicas": 3,
                    "metrics": [{"name": "cpu", "target": 60}],
                },
            },
            "`autoscale`",
        ),
    ],
)
def test_invalid_specs(fields: dict[str, Any], words: str) -> None:
    """A spec that cannot be migrated to is rejected with the reason."""
    document = json.loads(MigratingFleet(0).text)
    spec = document["spec"] | {"replicas": 3} | fields
    document["spec"] = {name: value for name, value in spec.items() if value is not None}
    errors = compile_specs([SourceFile("web.yaml", json.dumps(document).encode())]).errors
    assert words in " ".join(one.message for one in errors)


def test_removed_field_warns_of_drains() -> None:
    """If migrateFrom is removed during a drain, the plan says so, and adding it again with a pause ends the drain."""
    fleet = MigratingFleet(drain={"timeoutMinutes": 30})
    fleet.until(lambda: fleet.old_requests)
    fleet.edit(migrateFrom=None)
    fleet.converge()
    assert "1 old VM may have been drained" in fleet.said
    fleet.edit(migrateFrom=UNIFORM, migration="Paused", drain=None)
    fleet.run(5)
    assert len(fleet.old_serving) == 3


def test_guard_keeps_a_removed_pool() -> None:
    """On the way back, the guard rejects the approved deletion of a pool while no old VM serves in its place."""
    fleet = MigratingFleet(1, **pools(a=1))
    fleet.converge()
    fleet.scenario(quotas={"standardDSv5Family": 4})
    other = pools(NEW, b=1)["pools"][0] | {"sizes": ["Standard_D4s_v5"]}
    fleet.edit(migration="Back", pools=[other])
    all_off = fleet.one_pass().observed.old_set
    fleet.approve()
    fleet.until(lambda: fleet.plan.deletes)
    observed = replace(fleet.last.observed, old_set=all_off)
    found = guard.check(fleet.fleet, observed, fleet.plan, observed.observed_at)
    assert "only 0 new and 0 old VMs would serve in place of 1" in found


def test_guard_keeps_added_replicas() -> None:
    """The guard rejects a step of the way back in which old VMs would stand in for replicas that were added later."""
    fleet = MigratingFleet(1)
    fleet.converge()
    fleet.edit(migration="Back")
    fleet.until(lambda: fleet.plan.deletes)
    observed = fleet.last.observed
    fleet.edit(replicas=3)
    found = guard.check(fleet.fleet, observed, fleet.plan, observed.observed_at)
    assert "only 0 new and 1 old VMs would serve in place of 3" in found
