"""What becomes of a fleet is sent once when it lasts, and once when it ends."""

from __future__ import annotations

import json
import re
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

import pytest

from controller.core.acceptance.accepted_specs import (
    AcceptedSpecs,
    Freeze,
    FreezeReason,
    SourceError,
)
from controller.core.model.conditions import ACTIVE, Condition, ConditionStatus
from controller.core.model.reasons import Blocked, Prevented
from controller.core.status.alerts import Alert, FleetAlerts, Kind
from controller.core.status.conditions import StopCause
from controller.core.status.notifications import Sent
from controller.core.status.outcomes import (
    LASTING,
    SHORT_FOR,
    LastPass,
    Starts,
    find_lasting,
    find_outcomes,
)
from controller.engine.daemon.recorder import EventRecorder
from controller.engine.daemon.state_store import StateStore
from controller.engine.lease.held_leases import HeldLeases, LeaseTimes
from controller.engine.lease.sharded_lease import DaemonShardLease
from controller.engine.notifications.current_alerts import alerts_of, alerts_of_daemon
from controller.engine.notifications.sent_file import format_sent, parse_sent
from providers.errors import Throttled, Transient
from providers.leases import Holder
from providers.simulated.leases import LeaseFault, LeaseTable, SimulatedLeases
from providers.simulated.world.clock import VirtualClock
from providers.simulated.world.scenario import BadTemplate, CapacityLimit, HealthFault
from tests.engine.daemon.daemon_setup import accepted_spec, accepted_specs, fleet_named
from tests.engine.daemon.service_setup import FakeHost, ServiceSetup, run_service
from tests.engine.daemon.test_unable_daemons import Network, Replicas
from tests.features.notifications.test_notified_daemon import MINUTE, Inbox
from tests.harness.builders import NOW
from tests.harness.running_fleet import NEW, RunningFleet, quick
from tests.harness.source_files import ROOT

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from controller.engine.pass_report import PassReport

pytestmark = pytest.mark.slow


async def converged(setup: ServiceSetup) -> Inbox:
    setup.spec("web", 1)
    await setup.until(lambda: setup.converged("web"))
    return Inbox(setup)


def test_state_directory_is_lost(tmp_path: Path) -> None:
    """A daemon that cannot write its state says so once, although its fleet is also short of VMs, and once at the end."""

    async def script(setup: ServiceSetup) -> None:
        inbox = await converged(setup)
        with inbox.running():
            (tmp_path / "state").rename(tmp_path / "lost")
            (tmp_path / "state").write_text("")
            await inbox.sleep(MINUTE)
            setup.spec("web", 2)
            await inbox.sleep(40 * MINUTE)
            (tmp_path / "state").unlink()
            (tmp_path / "lost").rename(tmp_path / "state")
            await inbox.sleep(15 * MINUTE)
        assert inbox.states() == ["Firing Stalled", "Resolved Stalled"]
        assert "state directory" in inbox.got[0][1].message

    run_service(tmp_path, script, resync_seconds=600)


def test_observations_fail(tmp_path: Path) -> None:
    """A short outage of Azure is not sent, and a long one once."""

    async def script(setup: ServiceSetup) -> None:
        inbox = await converged(setup)
        with inbox.running():
            for minutes in (5, 25):
                assert inbox.got == []
                setup.provider.is_cut = True
                await inbox.sleep(minutes * MINUTE)
                setup.provider.is_cut = False
                await inbox.sleep(17 * MINUTE)
        assert inbox.states() == ["Firing NotObserved", "Resolved NotObserved"]

    run_service(tmp_path, script, around=Network)


def test_unhealthy_vm(tmp_path: Path) -> None:
    """A VM that is unhealthy and that nothing repairs is sent once, and not again as a missing one."""

    async def script(setup: ServiceSetup) -> None:
        setup.spec("web", 2)
        with (tmp_path / "specs" / "web.yaml").open("a") as file:
            file.write("    health: {protocol: http, port: 8080, path: /healthz}\n")
        inbox = Inbox(setup)
        with inbox.running():
            await inbox.sleep(60 * MINUTE)
        assert inbox.states() == ["Firing Stalled"]
        assert "web-000001" in inbox.got[0][1].message

    run_service(tmp_path, script, scenario={"unhealthy": (HealthFault(instance="web-000001"),)})


def test_no_capacity(tmp_path: Path) -> None:
    """A fleet that gets no VMs for lack of capacity is sent once with that cause, and once when it has them."""

    async def script(setup: ServiceSetup) -> None:
        setup.spec("web", 1)
        inbox = Inbox(setup)
        with inbox.running():
            await inbox.sleep(80 * MINUTE)
        assert inbox.states() == ["Firing Stalled", "Resolved Stalled"]
        assert "capacity" in inbox.got[0][1].message.lower()

    scenario = {"capacity": (CapacityLimit(0, until=35 * MINUTE),)}
    run_service(tmp_path, script, scenario=scenario, resync_seconds=600)


def test_lease_store_fails(tmp_path: Path) -> None:
    """While no lease can be had, the fleet is sent with the error of the store, and it is resolved when it is held."""
    fault = [LeaseFault(refused=True)]

    async def script(setup: ServiceSetup) -> None:
        setup.spec("web", 1)
        inbox = Inbox(setup)
        with inbox.running():
            await inbox.sleep(17 * MINUTE)
            fault[0] = LeaseFault()
            await inbox.sleep(12 * MINUTE)
        assert inbox.states() == ["Firing NotHeld", "Resolved NotHeld"]
        assert "cannot be read" in inbox.got[0][1].message

    def lease(clock: FakeHost) -> DaemonShardLease:
        store = SimulatedLeases(LeaseTable(VirtualClock(NOW)), lambda _: fault[0])
        return DaemonShardLease(
            HeldLeases(store, Holder("a", "a", 1, "run", ""), clock, LeaseTimes())
        )

    run_service(tmp_path, script, make_lease=lease)


def test_one_replica_reports() -> None:
    """Of three replicas only one has an alert for a fleet that none can observe, and for a spec that was never valid."""
    replicas = Replicas()
    broken = accepted_spec(fleet_named("db"), Freeze(FreezeReason.SPEC_BROKEN, "invalid"))

    async def script() -> None:
        for setup in replicas.all:
            setup.provider.is_cut = True
            setup.daemon.accept(accepted_specs(fleet_named("web", 1), replace(broken, fleet=None)))
        await replicas.holders(400)
        found = [
            (state.name, alert.kind)
            for setup in replicas.all
            for state in setup.store.view().fleets
            for alert in alerts_of(state, setup.store.view(), setup.clock.now).alerts
        ]
        assert sorted(found) == [("db", Kind.STALLED), ("web", Kind.NOT_OBSERVED)]

    replicas.run("abc", script)


@pytest.mark.parametrize("ids", ["ab", "ba"])
def test_store_fails_after_a_takeover(ids: str) -> None:
    """The replica that has got a fleet from one that has stopped reports it when the lease store fails."""
    replicas = Replicas()

    async def script() -> None:
        first = (await replicas.holders(150))[-1]
        replicas.all[first].stop.set()
        await replicas.holders(30)
        replicas.lease_fault = LeaseFault(refused=True)
        await replicas.holders(150)
        left = replicas.all[1 - first]
        found = alerts_of(left.state("web"), left.store.view(), left.clock.now)
        assert [one.kind for one in found.alerts] == [Kind.NOT_HELD]

    replicas.run(ids, script)


def test_passing_trouble_hides_no_shortage() -> None:
    """VMs that stay missing are sent, although an alert that would explain them comes and goes without being sent."""
    missing = Alert(Kind.INSTANCES_MISSING, "", "", SHORT_FOR)
    throttled, starts = Alert(Kind.NEEDS_ATTENTION, "", "", LASTING), Starts()
    sent = set()
    for minute in range(60):
        alerts = (missing, throttled) if minute % 20 == 5 else (missing,)
        now = NOW + timedelta(minutes=minute)
        due, starts = find_lasting(FleetAlerts("web", alerts=alerts), starts, now)
        sent |= {one.kind for one in due.alerts}
    assert sent == {Kind.INSTANCES_MISSING}


def test_need_lasts_while_its_reason_changes() -> None:
    """A fleet that needs a person all the time, for reasons that alternate, gives one notification."""
    conditions = {one.type: one for one in Shown().store.view().fleets[0].conditions}
    starts, causes = Starts(), set()
    for minute in range(0, 60, 5):
        reason = "InstancesFailed" if minute % 10 else "InstancesUnhealthy"
        conditions["NeedsAttention"] = Condition("NeedsAttention", ConditionStatus.TRUE, reason, "")
        alerts = tuple(find_outcomes(LastPass(tuple(conditions.values()), None)))
        now = NOW + timedelta(minutes=minute)
        due, starts = find_lasting(FleetAlerts("web", alerts=alerts), starts, now)
        causes |= {one.cause for one in due.alerts}
    assert len(causes) == 1


@pytest.mark.parametrize(("minute", "is_sent"), [(5, False), (60, True)])
def test_later_trouble_is_news(minute: int, *, is_sent: bool) -> None:
    """An outcome that begins with a stall is left out, and one that begins an hour later is sent."""
    stalled, starts = Alert(Kind.STALLED, "SpecBroken", ""), Starts()
    for at in range(0, 120, 5):
        alerts = (stalled, Alert(Kind.NOT_OBSERVED, "", "")) if at >= minute else (stalled,)
        now = NOW + timedelta(minutes=at)
        due, starts = find_lasting(FleetAlerts("web", alerts=alerts), starts, now)
    assert (Kind.NOT_OBSERVED in {one.kind for one in due.alerts}) is is_sent


def test_records_for_the_earlier_version() -> None:
    """The key that version 0.2 reads has only the events that it knows, and this version reads all."""
    sent = {"team": {("key", kind): Sent("key", kind, "web", (), NOW, NOW) for kind in Kind}}
    text = format_sent(sent)
    events = [one["event"] for one in json.loads(text)["receivers"]["team"]]
    assert events == ["ApprovalNeeded", "RolledBack", "Stalled", "Retiring"]
    assert parse_sent(text.encode()) == sent


class Shown:
    """The state that a daemon exports as metrics, for a fleet in the middle of a rollout."""

    def __init__(self, *, is_bad: bool = False) -> None:
        self.web = RunningFleet(replicas=2, update=quick(5))
        if is_bad:
            self.web.region.add(BadTemplate(image=NEW))
        self.web.edit(NEW)
        self.web.until(lambda: self.web.sent("create"))
        self.store, self.specs = StateStore(NOW), accepted_specs(self.web.fleet)
        self.store.set_accepted_specs(self.specs)
        self.key = self.specs.specs[0].key
        self.recorder = EventRecorder(self.store, self.web.region.clock, None)
        self.record()

    def record(self, failures: int = 0, **changes: object) -> None:
        """Record the last pass with some changes."""
        report: PassReport = replace(self.web.last, **changes)
        later = NOW + timedelta(days=1)
        self.store.update_fleet(self.key, report=report, failures=failures, next_pass_at=later)
        self.recorder.pass_finished(self.store.fleet(self.key), report)

    def add_condition(self, condition: Condition) -> None:
        history = self.store.fleet(self.key).condition_history
        history = replace(history, conditions=(*history.conditions, condition))
        self.store.update_fleet(self.key, condition_history=history)

    def sent(self) -> set[Kind]:
        """The kinds that are due if this state lasts for five hours."""
        view, now = self.store.view(), self.web.region.clock.now
        fleet = alerts_of(view.fleets[0], view, now)
        kinds = set()
        for found in (fleet, alerts_of_daemon(view, "host", [fleet])):
            _, starts = find_lasting(found, {}, now)
            due, _ = find_lasting(found, starts, now + timedelta(hours=5))
            kinds |= {one.kind for one in due.alerts}
        return kinds


def changes_stop(shown: Shown) -> None:
    shown.store.set_problems("the disk is full")
    why = StopCause("ChangesStopped", "the disk is full")
    shown.recorder.set_inability(shown.store.fleet(shown.key), why)


def frozen(reason: FreezeReason) -> Callable[[Shown], None]:
    def freeze(shown: Shown) -> None:
        spec = replace(shown.specs.specs[0], freeze=Freeze(reason, "why"))
        shown.store.set_accepted_specs(accepted_specs(spec))
        shown.record()

    return freeze


def rolled_back(shown: Shown) -> None:
    shown.web.settle("RolledBack")
    shown.record()


def paused(shown: Shown) -> None:
    shown.web.command("pause")
    shown.web.until(lambda: shown.web.plan.rollouts[0].state == "Paused")
    shown.record()


def rollout_stuck(shown: Shown) -> None:
    shown.add_condition(Condition("Stalled", ConditionStatus.TRUE, "RolloutStuck", "why"))


def drain_stuck(shown: Shown) -> None:
    work = replace(shown.web.plan.disruptions[0], waits=Blocked(Prevented.DRAIN_STUCK, "why"))
    shown.record(plan=replace(shown.web.plan, disruptions=(work,)))


def source_bad(shown: Shown) -> None:
    source = replace(shown.specs.sources[0], error=SourceError("Missing", "gone"))
    shown.store.set_accepted_specs(AcceptedSpecs(shown.specs.specs, (source,)))


NO_METRIC = Condition(ACTIVE, ConditionStatus.FALSE, "MetricMissing", "why")
LONG_AGO = NOW - timedelta(hours=1)

PROMETHEUS: dict[str, tuple[Callable[[Shown], None], Kind]] = {
    "EvenkeelChangesStopped": (changes_stop, Kind.STALLED),
    "EvenkeelFleetNotHeld": (
        lambda shown: shown.store.update_fleet(shown.key, has_lease=False),
        Kind.NOT_HELD,
    ),
    "EvenkeelFleetStalled": (frozen(FreezeReason.SPEC_BROKEN), Kind.STALLED),
    "EvenkeelFleetFrozen": (frozen(FreezeReason.SOURCE_INCOMPLETE), Kind.NEEDS_ATTENTION),
    "EvenkeelInstancesMissing": (
        lambda shown: shown.record(status=replace(shown.web.last.status, missing=2)),
        Kind.INSTANCES_MISSING,
    ),
    "EvenkeelRolledBack": (rolled_back, Kind.ROLLED_BACK),
    "EvenkeelRolloutPaused": (paused, Kind.NEEDS_ATTENTION),
    "EvenkeelRolloutStuck": (rollout_stuck, Kind.STALLED),
    "EvenkeelDrainStuck": (drain_stuck, Kind.NEEDS_ATTENTION),
    "EvenkeelFleetNotSeen": (
        lambda shown: shown.record(5, plan=None, status=None, error=Transient("Timeout", "why")),
        Kind.NOT_OBSERVED,
    ),
    "EvenkeelFleetOverdue": (
        lambda shown: shown.store.update_fleet(shown.key, next_pass_at=LONG_AGO),
        Kind.NOT_OBSERVED,
    ),
    "EvenkeelMetricMissing": (lambda shown: shown.add_condition(NO_METRIC), Kind.NEEDS_ATTENTION),
    "EvenkeelThrottled": (
        lambda shown: shown.record(error=Throttled("TooManyRequests", "why", until=NOW)),
        Kind.NEEDS_ATTENTION,
    ),
    "EvenkeelSourceBad": (source_bad, Kind.DAEMON_IMPAIRED),
    "EvenkeelMistake": (lambda shown: shown.record(1, violations=("a rule",)), Kind.STALLED),
}
"""For each shipped alert: what makes it fire, and its event."""


def shipped_alerts() -> list[str]:
    """All except ``EvenkeelDown``. It fires only when no replica is left, and while one is, that takes over the fleets."""
    names = re.findall(r"- alert: (\w+)", (ROOT / "deploy/prometheus/alerts.yaml").read_text())
    names.remove("EvenkeelDown")
    return names


@pytest.mark.parametrize("name", shipped_alerts())
def test_prometheus_alert_has_its_notification(name: str) -> None:
    """The state in which a shipped alert fires gives exactly one notification, and the state before it none."""
    cause, kind = PROMETHEUS[name]
    shown = Shown(is_bad=cause is rolled_back)
    assert shown.sent() == set()
    cause(shown)
    assert shown.sent() == {kind}
