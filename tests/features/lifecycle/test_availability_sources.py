"""A VM is available only if every source that applies to it says so, and a doubt alone destroys no VM."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.gate import commands
from controller.core.lifecycle import health_reads
from controller.core.model import tag_values, tags
from controller.core.model.hooks import HookResult
from controller.core.model.tags import POOL
from controller.core.plan import observe_context
from controller.core.status.conditions import PassFacts, conditions_after
from controller.spec.values import Action
from providers.base import Extension, Failure, Health, PowerOperation, ProvisioningState
from providers.middleware import Middleware
from providers.operations import RemoveExtension
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world.scenario import BadTemplate
from tests.harness.running_fleet import (
    DISRUPTIVE,
    NEW,
    OLD,
    RunningFleet,
    pools,
    quick,
    template,
    vm,
)
from tests.harness.scaling_fleet import ScalingFleet, autoscale
from tests.harness.worker_fleet import WorkerFleet

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from providers.base import Instance, OrphanQuery, ScaleSetRef, ScaleSetSnapshot

pytestmark = pytest.mark.slow
FIRST_BOOT = template(health=None, customData={"inline": "#cloud-config\npackages: [nginx]\n"})


@dataclass(eq=False)
class Reports(Middleware):
    """Changes what Azure shows of each VM: ``always``, and besides ``in_lists``. ``named`` are the VMs read by name."""

    always: Callable[[Instance], Instance] = lambda instance: instance
    in_lists: Callable[[Instance], Instance] = lambda instance: instance
    named: list[str] = field(default_factory=list)

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        found = await super().observe(ref, names, leftovers)
        self.named += names or ()
        shown = map(self.always, found.instances)
        return replace(
            found, instances=tuple(shown if names is not None else map(self.in_lists, shown))
        )


def old_fleet(**spec: Any) -> tuple[RunningFleet, Reports]:
    """A converged fleet whose VMs are past their progress deadline."""
    web = RunningFleet(connect=lambda region: Reports(SimulatedProvider(region)), **spec)
    web.skip(30)
    return web, web.provider.inner


def without_report(instance: Instance) -> Instance:
    return replace(instance, health=Health.UNKNOWN)


def silent(*names: str) -> Callable[[Instance], Instance]:
    return lambda instance: without_report(instance) if instance.name in names else instance


def states(web: RunningFleet) -> dict[str, str]:
    return {name: found.state for name, found in web.plan.not_available.items()}


def attention(web: RunningFleet) -> str:
    """The reason and the message of NeedsAttention; empty if it is not true."""
    history = conditions_after(None, PassFacts(status=web.last.status), web.region.clock.now)
    found = history.condition("NeedsAttention")
    return f"{found.reason}: {found.message}" if found.status == "True" else ""


@pytest.mark.parametrize("is_daemon", [True, False])
def test_silent_vm_needs_a_person(is_daemon: bool) -> None:
    """A VM without a health report is unknown, is not repaired, and needs a person after the grace period, also in single passes."""
    web, reports = old_fleet(repair={"graceMinutes": 10})
    reports.always = silent(vm(2))
    asked = []
    for _ in range(4):
        web.memory = web.memory if is_daemon else None
        web.one_pass()
        asked.append(bool(attention(web)))
        web.skip(6)
    assert (asked, states(web)) == ([False, False, True, True], {vm(2): "Unknown"})
    assert (web.requests, web.last.status.ready, web.stalled) == ([], 2, "AvailabilityUnknown")
    assert f"{vm(2)}: the Application Health extension has no report" in attention(web)
    assert web.last.needs_person
    reports.always = silent()
    web.converge(5)


def test_new_vm_starts_until_the_deadline() -> None:
    """A new VM without a health report is starting until the progress deadline, and unknown after it."""
    web, reports = old_fleet()
    reports.always = silent(vm(4))
    web.edit(replicas=4)
    web.run(15)
    assert states(web) == {vm(4): "Starting"}
    web.run(12)
    assert (states(web), attention(web)) == ({vm(4): "Unknown"}, "")


def test_silent_template_is_rolled_back() -> None:
    """New VMs that never report their health replace no old VM, and their template fails."""
    web, reports = old_fleet(update=quick())
    reports.always = lambda found: without_report(found) if found.image_version == NEW else found
    web.edit(NEW)
    web.settle("RolledBack")
    assert set(web.vms) == {vm(1), vm(2), vm(3)}


@pytest.mark.parametrize("work", ["rollout", "replace", "restart", "scale-in"])
def test_unknown_vm_blocks_no_request(work: str) -> None:
    """What a person has asked for is done with a VM that stays unknown."""
    web, reports = old_fleet(update=quick(0))
    reports.always = silent(vm(2))
    web.missing = 1
    web.run(15)
    if work in {"replace", "restart"}:
        web.ask(vm(2), action=Action.REPLACE if work == "replace" else Action.RESTART)
    else:
        web.edit(NEW) if work == "rollout" else web.edit(replicas=2)
    web.until(lambda: vm(2) in web.names(*DISRUPTIVE), 30)


@pytest.mark.parametrize("missing", [0, 1])
def test_rollout_replaces_a_silent_template(missing: int) -> None:
    """If no VM reports its health any more, an edit still replaces all of them."""
    web, reports = old_fleet(update=quick(0, maxUnavailable=missing))
    reports.always = lambda found: without_report(found) if found.image_version == OLD else found
    web.run(15)
    web.edit(NEW)
    web.converge()
    assert web.images == {NEW: 3}


def test_commands_take_unknown_vms() -> None:
    """A command may restart an unknown VM although others are unknown too, but not the only available one."""
    web, reports = old_fleet()
    reports.always = silent(vm(2), vm(3))
    seen = web.one_pass()
    context = observe_context(web.fleet, seen.observed, seen.memory, web.region.clock.now)
    refused = [
        bool(commands.refusal(context, member, Action.RESTART)) for member in seen.observed.owned
    ]
    assert refused == [True, False, False]


def test_list_without_health() -> None:
    """If only a read by name shows health, each VM gets it from one, and later passes repeat a limited number of them."""
    count = health_reads.READS_PER_PASS + 5
    web, reports = old_fleet(replicas=count)
    reports.in_lists = without_report
    reads = []
    for _ in range(2):
        reports.named.clear()
        assert web.one_pass().converged
        reads.append(len(reports.named))
        web.skip(1)
    assert reads == [count, health_reads.READS_PER_PASS]
    reports.always = lambda found: replace(found, health=Health.UNHEALTHY)
    web.run(2)
    assert list(states(web).values()) == ["Unavailable"] * count


def test_older_vms_are_judged_without_health() -> None:
    """VMs that were built before the spec asked for the health extension need no report."""
    web, _ = old_fleet(template=template(health=None))
    web.edit(template=template())
    web.run(40)
    assert (states(web), web.last.status.ready) == ({}, 3)


@pytest.mark.parametrize("fails_the_vm", [False, True])
def test_foreign_extension_changes_nothing(fails_the_vm: bool) -> None:
    """A failed extension that the spec does not have is reported, and a rollout over such VMs ends."""
    failure = Failure("VMExtensionProvisioningError", "onboarding failed")

    def with_foreign(instance: Instance) -> Instance:
        if instance.provisioning_state is not ProvisioningState.SUCCEEDED:
            return instance
        foreign = Extension("MDE.Linux", ProvisioningState.FAILED, failure)
        instance = replace(instance, extensions=(*instance.extensions, foreign))
        failed = replace(instance, provisioning_state=ProvisioningState.FAILED, failure=failure)
        return failed if fails_the_vm else instance

    web, reports = old_fleet(update=quick(0))
    reports.always = with_foreign
    assert web.one_pass().converged
    assert "extension MDE.Linux failed" in web.said
    web.edit(NEW)
    web.converge()
    assert web.images == {NEW: 3}


@pytest.mark.parametrize(("blamed", "ready"), [("mde.linux", 3), ("HealthExtension", 2)])
def test_foreign_extension_hides_no_failure(blamed: str, ready: int) -> None:
    """A failed VM with a failed extension of others serves if Azure blames that one, and not if it blames one of the spec."""
    message = f"VM has reported a failure when processing extension '{blamed}'."

    def failed(instance: Instance) -> Instance:
        return replace(
            instance,
            extensions=(*instance.extensions, Extension("MDE.Linux", ProvisioningState.FAILED)),
            provisioning_state=ProvisioningState.FAILED,
            failure=Failure("VMExtensionProvisioningError", message),
        )

    web, reports = old_fleet()
    reports.always = lambda instance: failed(instance) if instance.name == vm(1) else instance
    assert web.one_pass().status.ready == ready


def test_foreign_health_report_is_ignored() -> None:
    """Without health in the spec, the report of another health extension leads to no repair."""
    web, reports = old_fleet(template=template(health=None), repair={})
    foreign = {"health": Health.UNHEALTHY, "extensions": (Extension("Probe"),)}
    reports.always = lambda found: replace(found, **foreign) if found.name == vm(1) else found
    web.run(30)
    assert (web.requests, web.last.converged) == ([], True)


@pytest.mark.parametrize(
    "foreign",
    [
        {"health": Health.UNHEALTHY, "extensions": (Extension("Probe"),)},
        {"extensions": (Extension("HealthExtension", ProvisioningState.FAILED),)},
    ],
)
def test_other_pool_owns_nothing(foreign: dict[str, Any]) -> None:
    """The health extension of one pool does not make that of a neighbour count in another pool."""
    spec = pools(a=3, b=3)
    spec["pools"][1]["template"] = template(health=None)
    web, reports = old_fleet(**spec, repair={"actions": ["Replace"]})
    name = next(vm.name for vm in web.last.observed.owned if vm.pool == "b")
    reports.always = lambda found: replace(found, **foreign) if found.name == name else found
    web.run(30)
    assert (web.requests, web.last.converged) == ([], True)


def test_voter_without_vote_needs_a_person() -> None:
    """A healthy voter that the hook no longer admits is not repaired, and the fleet names the hook."""
    out: set[str] = set()
    hooks = {"etcd": lambda call: HookResult.FAILED if call.member in out else HookResult.DONE}
    web, _ = old_fleet(hooks=hooks, quorum={"admit": "etcd"}, repair={})
    out.add(vm(2))
    web.run(40)
    assert web.requests == []
    assert f"{vm(2)}: it is not admitted: hook etcd failed" in attention(web)


def test_scale_in_keeps_the_available_worker() -> None:
    """The only worker that the metric has is not removed so that two others can stay."""
    web = WorkerFleet()
    web.jobs = {vm(2): None, vm(3): None}
    web.run(30)
    web.edit(replicas=1)
    web.run(30)
    assert (web.sent(*DISRUPTIVE), web.stalled) == ([], "IdleUnknown")
    assert "metric jobs has no value for it" in web.said


def test_broken_metric_fails_no_template() -> None:
    """While the metric cannot be read, no new worker counts as failed, and the rollout continues afterwards."""
    web = WorkerFleet(update=quick(0))
    web.problem = "no connection"
    web.edit(NEW)
    web.run(45)
    assert (web.rollout.state, web.sent("delete"), bool(attention(web))) == ("Rolling", [], True)
    web.problem = ""
    web.converge()


def test_returning_metric_fails_no_template() -> None:
    """A metric that shows a new worker three minutes later than the others after a long outage rolls nothing back."""
    web = WorkerFleet(update=quick(0))
    web.problem = "no connection"
    web.edit(NEW)
    web.run(45)
    web.problem, web.jobs[vm(4)] = "", None
    web.run(3)
    web.jobs.clear()
    web.converge()
    assert web.images == {NEW: 3}


def test_broken_metric_excuses_no_unhealthy_worker() -> None:
    """User data that makes a worker unhealthy is rolled back, although the metric cannot be read."""
    web = WorkerFleet(update=quick(0))
    web.region.add(BadTemplate(contains="mode=fast"))
    web.edit(template=template(userData={"inline": "mode=fast"}))
    web.until(lambda: web.sent("userData"))
    web.problem = "no connection"
    web.run(30)
    assert (web.rollout.state, len(web.serving)) == ("RolledBack", 3)


def test_flaky_metric_excuses_no_missing_worker() -> None:
    """A new worker that the metric never shows fails its template, although every ninth read fails."""
    web = WorkerFleet(update=quick(0, progressDeadlineMinutes=20))
    web.jobs[vm(4)] = None
    web.edit(NEW)
    for _ in range(6):
        web.problem = "no connection"
        web.run(1)
        web.problem = ""
        web.run(8)
    assert web.rollout.state == "RolledBack"


def test_awaited_reading_needs_few_passes() -> None:
    """A reading from a second before the deadline of a missing worker does not ask for a pass every second."""
    web = WorkerFleet(update=quick())
    web.jobs[vm(4)] = None
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    web.run(4)
    clock = web.region.clock
    clock.advance((web.rollout.until - clock.now).total_seconds() - 1)
    web.one_pass()
    web.frozen = asyncio.run(web.read(clock.now))
    web.forget()
    end = web.minute + 1
    while web.minute < end:
        clock.advance(web.last.next_pass_seconds)
        web.one_pass()
    assert len(web.passes) < 8
    web.frozen = None
    web.run(1)
    assert web.rollout.state == "RolledBack"


def test_frozen_metric_fails_no_template() -> None:
    """Values from before a worker was created stall its rollout, which continues with new ones."""
    web = WorkerFleet(update=quick(0))
    web.frozen = asyncio.run(web.read(web.region.clock.now))
    web.edit(NEW)
    web.run(45)
    assert (web.rollout.state, web.stalled) == ("Rolling", "Availability")
    assert "(metric jobs has no current values); look for a common cause" in web.said
    web.frozen = None
    web.converge()
    assert web.images == {NEW: 3}


def test_metric_freezes_on_a_gap() -> None:
    """One reading that lacks a baking worker fails no template, however long the source repeats it."""
    web = WorkerFleet(update=quick(30))
    web.edit(NEW)
    web.run(12)
    web.jobs[vm(4)] = None
    web.frozen = asyncio.run(web.read(web.region.clock.now))
    web.run(45)
    assert web.rollout.state == "Rolling"
    assert web.stalled
    web.frozen, web.jobs = None, {}
    web.converge()
    assert web.images == {NEW: 3}


@pytest.mark.parametrize("minutes", [5, 10])
def test_slow_metric_excuses_no_missing_worker(minutes: int) -> None:
    """A new worker that the metric never shows fails its template, although each reading gets too old before the next."""
    web = WorkerFleet(update=quick(0))
    web.jobs[vm(4)] = None
    web.edit(NEW)
    for minute in range(40):
        if minute % minutes == 0:
            web.frozen = None
            web.frozen = asyncio.run(web.read(web.region.clock.now))
        web.run(1)
    assert web.rollout.state == "RolledBack"


def test_returning_metric_fails_no_replacements() -> None:
    """Three new workers that the metric shows three minutes later than the others after a long outage stall nothing."""
    web = WorkerFleet(
        replicas=6, update=quick(maxSurge=3, steps=[{"members": 6, "bakeMinutes": 0}])
    )
    web.problem = "no connection"
    web.edit(NEW)
    web.run(45)
    web.problem, web.jobs = "", dict.fromkeys(web.names("create"))
    web.run(3)
    assert web.stalled is None
    web.jobs.clear()
    web.converge(60)


@pytest.mark.parametrize("is_daemon", [True, False])
def test_returning_hook_fails_no_template(is_daemon: bool) -> None:
    """A new voter that is admitted three minutes later than the others after a long outage rolls nothing back, also in single passes."""

    def passes(count: int) -> None:
        for _ in range(count):
            web.memory = web.memory if is_daemon else None
            web.run(1)

    out: set[str] = set()
    hooks = {"etcd": lambda call: HookResult.FAILED if call.member in out else HookResult.DONE}
    web = RunningFleet(hooks, quorum={"admit": "etcd"}, update=quick(0))
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    out.update(web.vms)
    passes(30)
    assert attention(web)
    out.intersection_update({vm(4)})
    passes(3)
    out.clear()
    passes(3)
    assert ("RolledBack" in web.states, vm(4) in web.vms) == (False, True)


@pytest.mark.parametrize("is_daemon", [True, False])
def test_flaky_hook_excuses_no_missing_voter(is_daemon: bool) -> None:
    """New voters that are never admitted fail their template, although the hook fails in every ninth minute, also in single passes."""
    out = {vm(4), vm(5)}
    hooks = {"etcd": lambda call: HookResult.FAILED if call.member in out else HookResult.DONE}
    web = RunningFleet(hooks, quorum={"admit": "etcd"}, update=quick(0, progressDeadlineMinutes=20))
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    for minute in range(80):
        (out.difference_update if minute % 9 else out.update)({vm(1), vm(2), vm(3)})
        web.memory = web.memory if is_daemon else None
        web.run(1)
    assert web.rollout.state == "RolledBack"


def test_broken_metric_excuses_no_silent_worker() -> None:
    """A new worker that never reports its health fails its template, although the metric cannot be read."""
    web = WorkerFleet(connect=lambda region: Reports(SimulatedProvider(region)), update=quick(0))
    web.provider.inner.always = silent(vm(4))
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    web.problem = "no connection"
    for _ in range(25):
        web.run(2)
    assert web.rollout.state == "RolledBack"


def test_unregistered_worker_fails_its_template() -> None:
    """A new worker that the metric never shows ends the rollout, and is kept like the old ones, because it may have a job."""
    web = WorkerFleet(update=quick(0))
    web.jobs[vm(4)] = None
    web.edit(NEW)
    web.run(60)
    assert (web.rollout.state, web.sent("delete"), bool(attention(web))) == ("RolledBack", [], True)


def test_warm_vm_ends_its_first_boot() -> None:
    """Without a health extension, a VM with first-boot data runs until the progress deadline before it is deallocated."""
    web = ScalingFleet(3, template=FIRST_BOOT, autoscale=autoscale())
    web.edit(autoscale=autoscale(warm={"members": 1}))
    web.until(lambda: web.sent("deallocate"), 40)
    assert web.sent("deallocate")[0].minute - web.sent("create")[0].minute >= 20


def test_kept_vm_ends_its_first_boot() -> None:
    """A scale-in that keeps disks waits for the first boot, too."""
    web = ScalingFleet(3, template=FIRST_BOOT, scaleIn={"how": "Deallocate"}, autoscale=autoscale())
    web.needs = 2
    web.until(lambda: web.sent("deallocate"), 40)
    assert web.minute >= 20


@pytest.mark.parametrize("is_upgrade", [False, True])
def test_failed_extension_shortens_no_grace_period(is_upgrade: bool) -> None:
    """A VM whose extension failed long ago gets the whole grace period when it turns unhealthy, also by the record of 0.2.0."""

    def failing(health: Health) -> Callable[[Instance], Instance]:
        def shown(instance: Instance) -> Instance:
            if instance.name != vm(1):
                return instance
            own = (replace(own, state=ProvisioningState.FAILED) for own in instance.extensions)
            extensions = (*instance.extensions, foreign) if is_upgrade else tuple(own)
            return replace(instance, extensions=extensions, health=health)

        return shown

    def single_passes(count: int) -> None:
        for _ in range(count):
            web.new_process()
            web.run(1)

    foreign = Extension("MDE.Linux", ProvisioningState.FAILED)
    web, reports = old_fleet(repair={"actions": ["Restart"], "graceMinutes": 10})
    web.missing = 1
    if is_upgrade:
        since = tag_values.format_time(web.region.clock.now)
        web.write_tags(web.tags | {tags.DISRUPTIONS: f"?1:{since}"})
    else:
        reports.always = failing(Health.HEALTHY)
        single_passes(1)
    web.skip(60)
    reports.always = failing(Health.UNHEALTHY)
    single_passes(9)
    assert web.sent("restart") == []
    single_passes(6)
    assert web.names("restart") == [vm(1)]


@pytest.mark.parametrize("other_image", [OLD, NEW])
def test_unknown_vm_stops_no_other_pool(other_image: str) -> None:
    """A VM with an available successor does not wait for an old VM of another pool that stays unknown, outdated or not."""
    web, reports = old_fleet(**pools(front=2, back=2), update=quick(0, maxSurge=1))
    web.skip(1500)
    web.spec["pools"][0]["template"] = template(NEW)
    web.edit()
    web.until(lambda: web.sent("create"))
    unknown = next(name for name, found in web.vms.items() if found.tags[POOL] == "back")
    reports.always = silent(unknown)
    web.spec["pools"][1]["template"] = template(other_image)
    web.edit()
    web.until(lambda: web.images[OLD] == (2 if other_image == OLD else 0), 90)


def test_starting_vm_is_not_ready() -> None:
    """A fleet is not ready while Azure starts a VM that was down for longer than the progress deadline."""
    web = RunningFleet(update=quick(), repair={"actions": ["Replace"], "graceMinutes": 10})
    web.by_hand(vm(1), PowerOperation.POWER_OFF)
    web.skip(60)
    web.new_process()
    web.run(12)
    web.by_hand(vm(1), PowerOperation.START)
    web.one_pass()
    assert (web.last.status.ready, bool(web.last.status.mismatches)) == (2, True)


def test_removed_health_extension_is_named() -> None:
    """If a person removes the health extension, the status says that it is not installed, and not that it is silent."""
    web, _ = old_fleet()
    web.run(5)
    web.by_hand(vm(1), RemoveExtension("HealthExtension"))
    web.run(5)
    assert f"{vm(1)}: the Application Health extension is not installed" in web.said


@pytest.mark.parametrize("state", [ProvisioningState.UPDATING, ProvisioningState.SUCCEEDED])
def test_blamed_foreign_extension_recovers(state: ProvisioningState) -> None:
    """A VM that has failed for an extension of others still serves when they try that one again."""
    message = "VM has reported a failure when processing extension 'Monitor'."
    foreign = Extension("MDE.Linux", ProvisioningState.FAILED), Extension("Monitor", state)

    def failed(instance: Instance) -> Instance:
        return replace(
            instance,
            extensions=(*instance.extensions, *foreign),
            provisioning_state=ProvisioningState.FAILED,
            failure=Failure("VMExtensionProvisioningError", message),
        )

    web, reports = old_fleet()
    reports.always = lambda instance: failed(instance) if instance.name == vm(1) else instance
    assert web.one_pass().status.ready == 3
