"""Two controllers that share neither leases nor a state directory work on one fleet."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field, replace
from functools import partial
from random import Random
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.model import tags
from controller.core.model.hooks import HookCall, HookPhase, HookResult
from controller.core.status.alerts import find_alerts
from controller.engine.audit.auditor import Auditor
from controller.engine.observe.template_stores import MemoryTemplateStore
from controller.engine.pass_report import Verdict
from controller.engine.reconciler import run_pass
from controller.spec.values import Action, Controller
from providers.base import Health, PowerOperation, ProvisioningState
from providers.errors import OutcomeUnknown, Transient
from providers.middleware import Call, Middleware
from providers.operations import SingleDelete
from providers.simulated.world.scenario import BadTemplate
from tests.engine.altered_provider import TurnTakingProvider
from tests.engine.audit.trails import a_trail
from tests.features.lifecycle.test_adopted_vms import adopted, image
from tests.harness.running_fleet import NEW, OLD, RunningFleet, quick, template, vm
from tests.harness.tangled_fleet import set_health

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable
    from pathlib import Path

    from controller.core.model.observed import Memory
    from controller.engine.pass_report import PassReport
    from providers.base import Provider, ScaleSet, ScaleSetRef, ScaleSetRequest
    from providers.errors import ProviderError
    from providers.middleware import Change

RESTART = {"id": "restart-1", "do": "Restart", "members": "all"}


@dataclass
class Process:
    """A daemon, or else one ``reconcile`` after the other. It has only the templates that it has seen itself."""

    web: RunningFleet
    host: str
    provider: Provider
    is_daemon: bool = True
    store: MemoryTemplateStore = field(default_factory=MemoryTemplateStore)
    memory: Memory | None = None

    async def one_pass(self) -> PassReport:
        web = self.web
        own = Controller(self.host, self.host, is_lasting=self.is_daemon)
        report = await run_pass(
            replace(web.fleet, controller=own),
            self.provider,
            web.region.clock,
            memory=self.memory if self.is_daemon else None,
            services=replace(web.services, templates=self.store),
        )
        assert not report.incident, report.incident.trace
        assert not report.violations, report.violations
        self.memory = report.memory
        return report


def two(web: RunningFleet, seed: int, *, are_daemons: bool) -> tuple[Process, Process]:
    """Return a daemon that has managed the fleet so far, and a newcomer. Their requests interleave at random."""
    provider = TurnTakingProvider(web.provider, turns=Random(seed))
    first = Process(web, "a", provider, store=web.services.templates, memory=web.memory)
    return first, Process(web, "b", provider, is_daemon=are_daemons)


def run(web: RunningFleet, processes: tuple[Process, ...], seed: int, minutes: int) -> None:
    """Make passes twice a minute: with seed 0 in turns, otherwise by one process or by all at the same time, at random."""
    print("seed", seed)  # shown if the test fails
    turns = Random(seed)

    async def story() -> None:
        for number in range(2 * minutes):
            at_random = turns.sample(processes, turns.randint(1, len(processes)))
            chosen = at_random if seed else [processes[number % len(processes)]]
            await asyncio.gather(*(process.one_pass() for process in chosen))
            web.region.clock.advance(30)

    asyncio.run(story())


SEEDS = pytest.mark.parametrize(("seed", "are_daemons"), [(0, False), (2, True)])


def with_user_data(text: str) -> dict[str, Any]:
    return template(userData={"inline": text})


@dataclass(eq=False)
class FailingOnce(Middleware):
    """Fails the first change for which ``applies`` is true. With ``arrives``, Azure carries it out nevertheless."""

    applies: Callable[[Change], bool]
    error: ProviderError
    arrives: bool = False
    has_failed: bool = False

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        if self.has_failed or not self.applies(change):
            return await call_next()
        self.has_failed = True
        if self.arrives:
            await call_next()
        raise self.error


def records_a_request(change: Change) -> bool:
    return change.call is Call.PUT_GROUP and "+" in change.request.tags.get(tags.LEAVING, "")


def is_restart(change: Change) -> bool:
    return change.request is PowerOperation.RESTART


FAULTS = {
    "record lost": (records_a_request, OutcomeUnknown("Timeout", "no answer"), False),
    "answer to record lost": (records_a_request, OutcomeUnknown("Timeout", "no answer"), True),
    "restart refused": (is_restart, Transient("RetryableError", "try again"), False),
}


@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("other", ["daemon", "reconcile", "none"])
def test_operation_is_sent_once(fault: str, other: str) -> None:
    """After an error, each VM is restarted exactly once, whether or not another process goes on with it first."""
    web = RunningFleet(replicas=2, update=quick(maxSurge=0, maxUnavailable=1))
    first, second = two(web, 0, are_daemons=other == "daemon")
    first.provider = failing = FailingOnce(first.provider, *FAULTS[fault])
    web.edit(operations=[RESTART])
    while not failing.has_failed:
        web.skip(1)
        asyncio.run(first.one_pass())
    if other != "none":
        asyncio.run(second.one_pass())
    web.skip(4)
    run(web, (first,), 0, minutes=12)
    assert web.names("restart") == [vm(1), vm(2)]


@SEEDS
def test_failed_rollout_is_rolled_back(seed: int, *, are_daemons: bool) -> None:
    """A rollout whose VMs fail is rolled back, although only one process has the earlier template."""
    web = RunningFleet(replicas=2, update=quick())
    processes = two(web, seed, are_daemons=are_daemons)
    web.region.add(BadTemplate(image=NEW))
    web.edit(NEW)
    run(web, processes, seed, minutes=22)
    assert (web.images, web.disruption_records) == ({OLD: 2}, {})


TWO_SIZES = ["Standard_D2s_v5", "Standard_D2as_v5"]
"""No VM gets the second, so after an edit of the sizes, tags do not show which template was proven."""


def _undone_after_two_edits(**second_edit: Any) -> RunningFleet:
    """Return a fleet that goes back after a second edit. The first had reached one of its two VMs."""
    update = quick(0, steps=[{"members": 1, "bakeMinutes": 60}])
    web = RunningFleet(replicas=2, update=update, sizes=TWO_SIZES)
    web.edit("1.5.0")
    web.run(10)
    web.command("pause")
    web.edit(NEW, **second_edit)
    web.one_pass()
    web.command("undo")
    assert web.images == {OLD: 1, "1.5.0": 1}
    return web


def _lose_templates(web: RunningFleet) -> None:
    web.services = replace(web.services, templates=MemoryTemplateStore())
    web.new_process()


@pytest.mark.parametrize("sizes", [TWO_SIZES, ["Standard_D4s_v5"]])
def test_rollback_of_two_edits_ends(sizes: list[str]) -> None:
    """The process without the earlier template keeps the other's mark on a VM from the first of two edits."""
    web = _undone_after_two_edits(sizes=sizes)
    run(web, two(web, 0, are_daemons=True), 0, minutes=25)
    assert (web.images, web.disruption_records) == ({OLD: 2}, {})


def test_rollback_of_two_edits_lacks_template() -> None:
    """A rollback whose template is lost says so, if only a VM from the first of two edits is left to change."""
    web = _undone_after_two_edits()
    _lose_templates(web)
    web.run(20)
    assert web.plan.rolling == (vm(3),)
    assert "the earlier template is not stored here" in web.said


def test_undone_rollout_needs_no_template() -> None:
    """A rollout of other sizes is undone before it has deleted a VM: its new VM goes, although the earlier template is lost."""
    web = RunningFleet(replicas=2, update=quick(), sizes=TWO_SIZES)
    web.edit(NEW, sizes=["Standard_D4s_v5"])
    web.until(lambda: web.sent("create"))
    web.command("undo")
    _lose_templates(web)
    web.run(20)
    assert (web.images, web.disruption_records) == ({OLD: 2}, {})


@pytest.mark.parametrize("is_edited_again", [False, True])
def test_mark_of_undone_rollout_goes(*, is_edited_again: bool) -> None:
    """A VM with the proven template loses the rollout's mark, also if it has no successor, or one from an edit in between."""
    web = RunningFleet(replicas=2, update=quick(), sizes=TWO_SIZES)
    web.edit(NEW, sizes=["Standard_D4s_v5"])
    web.until(lambda: web.disruption_records)
    if is_edited_again:
        web.until(lambda: web.sent("create"))
        web.edit("3.0.0")
        web.one_pass()
    web.command("undo")
    _lose_templates(web)
    web.run(20)
    assert (web.images, web.disruption_records, web.stalled) == ({OLD: 2}, {}, "RolledBack")


def test_rollback_without_a_proven_vm_ends() -> None:
    """The process without the earlier template keeps the other's marks if all VMs are from the first of two edits."""
    update = quick(0, steps=[{"members": "100%", "bakeMinutes": 60}])
    web = RunningFleet(replicas=2, update=update, sizes=TWO_SIZES)
    web.edit("1.5.0")
    web.run(20)
    for name in [name for name, one in web.vms.items() if one.image_version == OLD]:
        web.by_hand(name, SingleDelete())
    web.run(8)
    web.command("pause")
    web.edit(NEW, sizes=["Standard_D4s_v5"])
    web.one_pass()
    web.command("undo")
    assert web.images == {"1.5.0": 2}
    run(web, two(web, 0, are_daemons=True), 0, minutes=30)
    assert (web.images, web.disruption_records) == ({OLD: 2}, {})


def _undone_with_drains() -> RunningFleet:
    web = RunningFleet(replicas=2, update=quick(0), drain={"timeoutMinutes": 1})
    web.edit(NEW)
    web.converge()
    web.command("undo")
    return web


def test_rollback_with_drains_ends() -> None:
    """The process without the earlier template does not undo the drains that the other records, although they take turns."""
    web = _undone_with_drains()
    run(web, two(web, 0, are_daemons=True), 0, minutes=25)
    assert (web.images, web.disruption_records) == ({OLD: 2}, {})


def test_rollback_keeps_substitute_of_a_restart() -> None:
    """A rollback goes on with the substitute of a restart: the process without the earlier template does not take that for surplus."""
    web = _undone_with_drains()
    web.until(lambda: web.images == {OLD: 1, NEW: 1})
    web.edit(operations=[RESTART | {"members": [max(web.vms)]}])
    web.until(lambda: web.sent("restart"))
    substitute, (outdated,) = max(web.vms), web.preview().plan.rolling
    web.until(lambda: outdated in web.disruption_records)

    run(web, two(web, 0, are_daemons=True)[::-1], 0, minutes=25)

    assert (web.images, web.disruption_records, substitute in web.vms) == ({OLD: 2}, {}, True)


def test_no_deletion_without_earlier_template() -> None:
    """The earlier template is lost while a rollback drains two VMs: only the one that has a successor is deleted."""
    busy: set[str] = set()

    def runner(call: HookCall) -> HookResult:
        is_busy = call.member in busy and call.phase is not HookPhase.CANCEL
        return HookResult.PENDING if is_busy else HookResult.DONE

    web = RunningFleet(
        hooks={"runner": runner},
        placement={"zones": ["1"]},
        update=quick(0, maxSurge=1, maxUnavailable=1),
        drain={"timeoutMinutes": 30, "hooks": ["runner"]},
    )
    web.edit(NEW)
    web.converge()
    web.command("undo")
    web.forget()
    busy.update(web.vms)
    web.until(lambda: len(web.sent("drain")) == 2)
    web.run(1)

    _lose_templates(web)
    busy.clear()
    web.run(20)

    assert len(web.serving) == 3, web.transcript()


def test_abandoned_drain_is_undone() -> None:
    """If the process with the earlier template never continues the drain that it has recorded, the other one undoes it."""
    web = _undone_with_drains()
    web.until(lambda: any(record.drained_at for record in web.disruption_records.values()))
    web.forget()
    run(web, two(web, 0, are_daemons=True)[1:], 0, minutes=20)
    assert not any(record.has_no_traffic for record in web.disruption_records.values())
    assert web.sent("drain", "delete") == []


def test_pause_for_a_template_ends() -> None:
    """If the process without the earlier template sees the failure first and pauses, the other one rolls back."""
    web = RunningFleet(replicas=2, update=quick())
    first, second = two(web, 0, are_daemons=True)
    web.region.add(BadTemplate(image=NEW))
    web.edit(NEW)
    run(web, (second,), 0, minutes=16)
    assert web.preview().plan.rollouts[0].state == "RolledBack"
    run(web, (first, second), 0, minutes=8)
    assert web.images == {OLD: 2}


@SEEDS
def test_rollback_in_place_ends(seed: int, *, are_daemons: bool) -> None:
    """The process without the earlier template leaves the other's rollback alone, so that it ends without a new VM."""
    web = RunningFleet(replicas=2, update=quick(0), template=with_user_data("a"))
    before = {record.tags[tags.TEMPLATE] for record in web.vms.values()}
    web.edit(template=with_user_data("b"))
    web.converge()
    web.command("undo")
    run(web, two(web, seed, are_daemons=are_daemons), seed, minutes=18)
    assert {record.tags[tags.TEMPLATE] for record in web.vms.values()} == before
    assert web.sent("create", "delete") == []


@pytest.mark.parametrize("policy", [{}, {"replace": "Never"}])
def test_repair_leaves_rollback_in_place_alone(policy: dict[str, str]) -> None:
    """The process without the earlier template does not put its repair in place of the other's change of an unhealthy VM."""
    repair = {"graceMinutes": 1, "actions": ["Restart"]}
    update = quick(0, **policy)
    web = RunningFleet(replicas=3, update=update, template=with_user_data("a"), repair=repair)
    before = web.vms[vm(1)].tags[tags.TEMPLATE]
    web.edit(template=with_user_data("b"))
    web.converge()
    web.command("undo")
    web.region.make_unhealthy(vm(1))
    web.skip(2)
    web.missing = 1
    first, second = two(web, 0, are_daemons=True)
    run(web, (first, second), 0, minutes=40)
    assert web.vms[vm(1)].tags[tags.TEMPLATE] == before


def _marked_for_rollback() -> tuple[RunningFleet, Process, Process, str]:
    """Return a fleet whose unhealthy VM the first daemon has marked for a change in place, and the template to return to."""
    update = quick(0, replace="Never") | {"progressDeadlineMinutes": 30}
    repair = {"graceMinutes": 1, "actions": ["Restart"]}
    web = RunningFleet(replicas=3, update=update, template=with_user_data("a"), repair=repair)
    before = web.vms[vm(1)].tags[tags.TEMPLATE]
    web.edit(template=with_user_data("b"))
    web.converge()
    first, second = two(web, 0, are_daemons=True)
    web.missing = 1
    web.region.make_unhealthy(vm(1))
    web.command("undo")
    web.skip(2)
    asyncio.run(first.one_pass())
    return web, first, second, before


def test_displaced_mark_that_comes_back() -> None:
    """A new daemon puts its repair in place of a mark that it finds, but leaves the VM alone when the other marks it again."""
    web, first, second, before = _marked_for_rollback()
    run(web, (second, second, second, first), 0, minutes=2)
    run(web, (second, first), 0, minutes=25)
    assert web.vms[vm(1)].tags[tags.TEMPLATE] == before


def test_failed_write_delays_no_repair() -> None:
    """A mark that is still there because the repair could not be recorded is not taken for the work of another process."""
    web, _, second, _ = _marked_for_rollback()
    second.provider = failing = FailingOnce(
        web.provider,
        lambda change: change.call is Call.PUT_GROUP and "u/r" in change.request.tags[tags.LEAVING],
        Transient("RetryableError", "try again"),
    )
    run(web, (second,), 0, minutes=6)
    assert (failing.has_failed, web.names("restart")) == (True, [vm(1)])


def test_repair_leaves_replacement_alone() -> None:
    """The process that would change an unhealthy VM in place, and last, does not put its repair in place of the other's replacement."""
    repair = {"graceMinutes": 1, "actions": ["Restart"]}
    web = RunningFleet(replicas=3, update=quick(0), template=with_user_data("a"), repair=repair)
    web.region.make_unhealthy(vm(1))
    web.missing = 1
    processes = two(web, 0, are_daemons=True)
    web.edit(template=with_user_data("b"))
    run(web, processes, 0, minutes=40)
    assert vm(1) not in web.vms


@SEEDS
def test_change_in_place_ends(seed: int, *, are_daemons: bool) -> None:
    """An edit that one process can make in place, and the other only by new VMs, reaches all VMs within the budget."""
    web = RunningFleet(replicas=2, update=quick(0), template=with_user_data("a"))
    processes = two(web, seed, are_daemons=are_daemons)
    web.edit(template=with_user_data("b"))
    run(web, processes, seed, minutes=18)
    assert web.preview().converged
    assert 1 <= len(web.sent("create")) <= 2


def test_replace_never_waits_for_the_other() -> None:
    """The process without the earlier template is stalled, except while the other is changing a VM in place."""
    update = quick(0, replace="Never")
    web = RunningFleet(replicas=2, update=update, template=with_user_data("a"))
    first, second = two(web, 0, are_daemons=True)
    web.edit(template=with_user_data("b"))

    def is_stalled() -> bool:
        conditions = asyncio.run(second.one_pass()).status.conditions
        return any(one.type == "Stalled" and one.status == "True" for one in conditions)

    run(web, (second,), 0, minutes=1)
    assert is_stalled()
    run(web, (first,), 0, minutes=1)
    assert (web.kinds(vm(1)), is_stalled()) == (["tag"], False)
    run(web, (first, second), 0, minutes=18)
    assert (web.preview().converged, web.sent("create", "delete")) == (True, [])


@SEEDS
def test_rollout_keeps_its_budget(seed: int, *, are_daemons: bool) -> None:
    """A rollout with drains creates one VM for each old one; no request exceeds the surge or takes a VM too many out of service."""
    web = RunningFleet(update=quick(0, maxSurge=1), drain={"timeoutMinutes": 1})
    processes = two(web, seed, are_daemons=are_daemons)
    web.edit(NEW)
    run(web, processes, seed, minutes=22)
    assert (web.images, len(web.sent("create"))) == ({NEW: 3}, 3)
    assert set(web.names("delete")) == {vm(1), vm(2), vm(3)}


@SEEDS
def test_approval_counts_once(seed: int, *, are_daemons: bool) -> None:
    """Neither process makes a large deletion without an approval, and the same token does not allow a second one."""
    web = RunningFleet(replicas=14)
    processes = two(web, seed, are_daemons=are_daemons)
    web.edit(replicas=2)
    run(web, processes, seed, minutes=2)
    assert web.requests == []
    web.metadata["annotations"] = {"evenkeel/approve": web.preview().plan.approval.token}
    web.edit()
    run(web, processes, seed, minutes=4)
    assert (len(web.vms), len(set(web.names("delete")))) == (2, 12)
    web.edit(replicas=14)
    run(web, processes, seed, minutes=4)
    web.edit(replicas=2)
    run(web, processes, seed, minutes=2)
    assert (len(web.vms), len(web.sent("create"))) == (14, 12)


@dataclass(eq=False)
class Overtaken(Middleware):
    """Azure shows the scale set as Updating after a change, and meanwhile another process changes its tags."""

    meanwhile: Callable[[], None]
    has_happened: bool = False

    async def put_group(
        self, ref: ScaleSetRef, request: ScaleSetRequest, *, etag: str | None
    ) -> ScaleSet:
        written = await super().put_group(ref, request, etag=etag)
        if self.has_happened:
            return written
        self.has_happened = True
        self.meanwhile()
        return replace(written, provisioning_state=ProvisioningState.UPDATING)


def test_waiting_pass_overwrites_nothing() -> None:
    """A pass that waits for the scale set does not write its older plan over what another process has recorded meanwhile."""
    web = RunningFleet(replicas=2, update=quick())
    inner = web.provider

    def record() -> None:
        web.write_tags(web.tags | {tags.LEAVING: "2A"})

    web.provider = Overtaken(inner, record)
    web.edit(NEW, replicas=3, update=quick(steps=[{"members": 3}]))
    web.one_pass()
    assert "2A" in web.tags[tags.LEAVING].split()


@dataclass(eq=False)
class Delayed(Middleware):
    """Lets something happen after a process has decided on its first request for a single VM, and before Azure gets it."""

    meanwhile: Callable[[], Awaitable[object]]
    has_happened: bool = False

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        if change.call is Call.OPERATE and not self.has_happened:
            self.has_happened = True
            await self.meanwhile()
        return await call_next()


def test_scale_in_can_delete_twice() -> None:
    """If a VM fails between the decisions of the two, each deletes another VM for the same scale-in, and one is created again."""
    web = RunningFleet(replicas=4, deletion="Single")
    first, second = two(web, 0, are_daemons=True)
    web.missing = 1

    async def fail_and_decide() -> None:
        web.region.make_unhealthy(vm(2))
        await second.one_pass()

    first.provider = Delayed(first.provider, fail_and_decide)
    web.edit(replicas=3)
    run(web, (first, second), 0, minutes=8)
    assert (len(set(web.names("delete"))), len(web.sent("create")), len(web.serving)) == (
        2,
        1,
        3,
    ), web.transcript()


@dataclass(eq=False)
class SlowReader(Middleware):
    """Lets something happen after a process has listed the VMs, and before it reads anything else."""

    meanwhile: Callable[[], Awaitable[object]]

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        found = await call_next()
        if call is Call.LIST:
            await self.meanwhile()
        return found


def test_slow_pass_reuses_no_name() -> None:
    """A process does not create its new VM again, if the other has deleted that while it was still reading."""
    web = RunningFleet(replicas=1)
    web.scenario(list_lag=60)
    first, second = two(web, 0, are_daemons=True)
    web.edit(replicas=2)
    asyncio.run(first.one_pass())

    async def replace_it() -> None:
        for _ in range(20):
            web.region.clock.advance(30)
            await second.one_pass()
            if web.kinds(vm(2)) == ["create", "install"] and not web.disruption_records:
                web.write_tags(web.tags | {tags.LEAVING: "2A"})

    first.provider = SlowReader(first.provider, replace_it)
    asyncio.run(first.one_pass())
    assert web.kinds(vm(2)) == ["create", "install", "delete"]


def test_extension_can_be_requested_twice() -> None:
    """Both can request the same extension for a new VM, which then serves as usual."""
    web = RunningFleet(replicas=1)
    first, second = two(web, 0, are_daemons=True)
    first.provider = Delayed(first.provider, second.one_pass)
    web.edit(replicas=2)
    run(web, (first,), 0, minutes=5)
    assert (web.kinds(vm(2)), len(web.serving)) == (["create", "install", "install"], 2)


@dataclass(eq=False)
class _Overtaken(Middleware):
    """Lets another process make a pass before the first change."""

    other: Callable[[], Awaitable[PassReport]] | None

    async def on_change[T](self, _change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        other, self.other = self.other, None
        if other:
            await other()
        return await call_next()


def test_overtaken_pass_asks_for_no_approval() -> None:
    """The count falls while the other process deletes the adopted VM, without which no approval is needed."""
    web = adopted((image("0.9.0"), {}, {}))
    web.edit(adopt=["anna"], adoptionPolicy="Replace")
    web.until(lambda: "step 2 of 2; the new VMs must serve" in web.said)
    web.skip(4)
    clock = web.region.clock
    other = partial(
        run_pass, web.fleet, web.provider, clock, memory=web.memory, services=web.services
    )
    web.edit(replicas=2)
    assert web.preview().awaits_approval
    web.provider = _Overtaken(web.provider, other)
    report = web.one_pass()
    assert "anna" not in web.vms
    alerts, _ = find_alerts(report.status.conditions, report.plan, None)
    assert (report.verdict, web.stalled, alerts) == (Verdict.CHANGES, None, ())
    web.converge()


def test_overtaken_pass_keeps_its_news(tmp_path: Path) -> None:
    """A pass that has noticed a deleted VM is repeated too, and reports that VM once."""
    web = adopted((image("0.9.0"), {}, {}))
    clock, trail = web.region.clock, a_trail(tmp_path / "audit.jsonl")
    trail.now = lambda: clock.now
    auditor = Auditor(trail, "ana@bastion", simulated=True)
    audited = partial(run_pass, clock=clock, services=web.services, wrap_provider=auditor)
    asyncio.run(audited(web.fleet, web.provider))
    web.region.delete_one(web.fleet.ref, "bert")
    web.run(30)
    web.edit(adopt=["anna"], adoptionPolicy="Replace")
    web.until(lambda: "step 2 of 2; the new VMs must serve" in web.said)
    web.skip(4)
    other = partial(
        run_pass, web.fleet, web.provider, clock, memory=web.memory, services=web.services
    )
    web.edit(replicas=2)
    assert web.preview().awaits_approval
    report = asyncio.run(audited(web.fleet, _Overtaken(web.provider, other), memory=web.memory))
    trail.close()
    assert "anna" not in web.vms
    assert not report.awaits_approval
    assert [one.subject for one in report.new_deletions].count("bert") == 1


@pytest.mark.parametrize("drain", [None, {"timeoutMinutes": 20}])
def test_reimage_needs_only_one_template(drain: dict[str, int] | None) -> None:
    """A process that lacks the template of a VM does not undo the reimage that the other one has begun."""
    web = RunningFleet(update=quick(replace="Never"), drain=drain)
    web.edit(NEW)
    web.one_pass()
    web.missing = 1
    web.ask(vm(1), action=Action.REIMAGE)
    run(web, two(web, 0, are_daemons=True), 0, 30)
    assert web.names("reimage") == [vm(1)]


def lose_template_of_reimage() -> RunningFleet:
    """Return a fleet whose only process has lost the template of a VM, while that is drained for a reimage."""
    web = RunningFleet(update=quick(replace="Never"), drain={"timeoutMinutes": 5})
    web.edit(NEW)
    web.missing = 1
    web.ask(vm(1), action=Action.REIMAGE)
    web.until(lambda: web.sent("drain"))
    _lose_templates(web)
    return web


def test_reimage_loses_its_template() -> None:
    """If no process has the template any more, the drained VM serves again a quarter of an hour after the end of its drain."""
    web = lose_template_of_reimage()
    web.run(30)
    assert web.kinds(vm(1)) == ["drain", "restore"]


def test_needed_vm_awaits_no_other_process() -> None:
    """If another VM fails meanwhile, it serves again at once."""
    web = lose_template_of_reimage()
    set_health(web, vm(2), Health.UNHEALTHY)
    web.run(4)
    assert web.serving == {vm(1), vm(3)}


def test_drain_needs_no_template() -> None:
    """A person's drain that the floor has undone is carried out later, although the reimage after it has lost its template."""
    web = lose_template_of_reimage()
    web.write_tags({**web.tags, tags.LEAVING: "1a/i- !"})
    web.run(15)
    assert web.kinds(vm(1)) == ["drain", "restore", "drain"]
