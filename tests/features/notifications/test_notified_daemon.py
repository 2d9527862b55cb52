"""A daemon in virtual time, whose fleets come to need a person, and the receivers that it tells."""

from __future__ import annotations

import asyncio
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from datetime import timedelta
from typing import TYPE_CHECKING

import pytest

from controller.core.status.alerts import Kind, find_alerts
from controller.engine.hooks.hook_definition import HookDefinition
from controller.engine.notifications.notifier import Notifications, Surroundings
from controller.engine.notifications.receiver import Format, Receiver
from controller.engine.observe.document_files import DocumentFiles
from providers.simulated.world.scenario import BadTemplate
from tests.engine.daemon.service_setup import ServiceSetup, run_service
from tests.engine.daemon.test_moving_fleets import MovableLease
from tests.harness.running_fleet import NEW, RunningFleet, quick

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime
    from pathlib import Path

    from controller.core.status.notifications import Notification

pytestmark = pytest.mark.slow

MINUTE = 60


@dataclass
class Inbox:
    """What receivers have accepted. ``down`` refuse all requests, and ``hanging`` never answer."""

    setup: ServiceSetup
    down: set[str] = field(default_factory=set)
    hanging: set[str] = field(default_factory=set)
    later: timedelta = timedelta(0)
    got: list[tuple[str, Notification]] = field(default_factory=list)
    logged: list[dict[str, object]] = field(default_factory=list)
    documents: DocumentFiles | None = None

    @property
    def now(self) -> datetime:
        return self.setup.host.now + self.later

    async def sleep(self, seconds: float) -> None:
        await self.setup.host.sleep(seconds)

    async def deliver(self, receiver: Receiver, batch: Sequence[Notification]) -> str:
        name = receiver.access.url
        if name in self.hanging:
            await asyncio.Event().wait()
        if name in self.down:
            return "HTTP 503"
        self.got += [(name, one) for one in batch]
        return ""

    def states(self, name: str = "team") -> list[str]:
        return [f"{one.state} {one.record.kind}" for to, one in self.got if to == name]

    @contextmanager
    def running(self, **receivers: dict[str, object]) -> Iterator[None]:
        service, file = self.setup.service, self.setup.directory / "state" / "notifications.json"
        around = Surroundings(
            service.store.view, self.deliver, self, self.setup.host, service.host, file, self.log
        )
        around = replace(around, documents=self.documents)
        named = (receivers or {"team": {}}).items()
        defined = {name: Receiver(HookDefinition(url=name), **more) for name, more in named}
        task = asyncio.create_task(Notifications(defined, around).run())
        try:
            yield
        finally:
            task.cancel()

    def log(self, **facts: object) -> None:
        self.logged.append(facts)


async def with_broken_spec(setup: ServiceSetup) -> Inbox:
    setup.spec("web", 1)
    await setup.until(lambda: setup.converged("web"))
    file = setup.directory / "specs" / "web.yaml"
    file.write_text(file.read_text().replace("replicas: 1", "replicas: many"))
    setup.service.rescan()
    return Inbox(setup)


def test_once_then_daily_then_resolved(tmp_path: Path) -> None:
    """An invalid spec is sent once, not again after a restart, then after a day, and as resolved when it is corrected."""

    async def script(setup: ServiceSetup) -> None:
        inbox = await with_broken_spec(setup)
        for _ in range(2):
            with inbox.running():
                await inbox.sleep(15 * MINUTE)
        assert inbox.states() == ["Firing Stalled"]
        assert "web.yaml" in inbox.got[0][1].message
        with inbox.running():
            inbox.later = timedelta(days=1)
            await inbox.sleep(5 * MINUTE)
            setup.spec("web", 1)
            await inbox.sleep(30 * MINUTE)
        assert inbox.states()[1:] == ["Reminder Stalled", "Resolved Stalled"]

    run_service(tmp_path, script)


def test_quick_correction_is_silent(tmp_path: Path) -> None:
    """A spec that is corrected within five minutes is not sent."""

    async def script(setup: ServiceSetup) -> None:
        inbox = await with_broken_spec(setup)
        with inbox.running():
            await inbox.sleep(4 * MINUTE)
            setup.spec("web", 1)
            await inbox.sleep(20 * MINUTE)
        assert inbox.got == []

    run_service(tmp_path, script)


def test_approval_has_its_token(tmp_path: Path) -> None:
    """A large scale-in is sent at once with its token, to the receivers that want the event and the fleet."""

    async def script(setup: ServiceSetup) -> None:
        setup.spec("web", 24)
        await setup.until(lambda: setup.converged("web"))
        inbox = Inbox(setup)
        others = {"pager": {"events": {"Stalled"}}, "db": {"selects": lambda found: "db" in found}}
        with inbox.running(team={}, **others):
            setup.spec("web", 1)
            await inbox.sleep(MINUTE)
            assert inbox.states() == ["Firing ApprovalNeeded"]
            await inbox.sleep(10 * MINUTE)
        ((_, sent),) = inbox.got
        assert sent.record.causes[0] in sent.message

    run_service(tmp_path, script)


def test_failing_receivers_delay_nothing(tmp_path: Path) -> None:
    """While one receiver hangs and one refuses, a third is notified and fleets are created; the second is notified later."""

    async def script(setup: ServiceSetup) -> None:
        inbox = await with_broken_spec(setup)
        inbox.hanging, inbox.down = {"slow"}, {"down"}
        with inbox.running(slow={}, down={}, team={}):
            await inbox.sleep(10 * MINUTE)
            setup.spec("db", 1)
            await inbox.sleep(20 * MINUTE)
            assert setup.converged("db")
            assert (inbox.states(), inbox.states("down")) == (["Firing Stalled"], [])
            inbox.down = set()
            await inbox.sleep(10 * MINUTE)
        assert inbox.states("down") == ["Firing Stalled"]
        warnings = [one["trouble"] for one in inbox.logged if one.get("warning")]
        assert warnings[0] == "cannot notify down: HTTP 503; retrying in 20 s"
        assert len(warnings) < 10

    run_service(tmp_path, script)


@pytest.mark.parametrize("content", ["", "[]", '{"receivers": {"team": [{"event": "New"}]}}'])
def test_damaged_record_is_reported(tmp_path: Path, content: str) -> None:
    """If the record of sent alerts is damaged, the log says so and open alerts are sent."""

    async def script(setup: ServiceSetup) -> None:
        inbox = await with_broken_spec(setup)
        (tmp_path / "state" / "notifications.json").write_text(content)
        with inbox.running():
            await inbox.sleep(7 * MINUTE)
        assert "open alerts are sent again" in str(inbox.logged[0]["trouble"])
        assert inbox.states() == ["Firing Stalled"]

    run_service(tmp_path, script)


@pytest.mark.parametrize("is_undone", [False, True])
def test_only_failed_rollouts_are_sent(*, is_undone: bool) -> None:
    """An automatic rollback is one alert, and a person's undo is none."""
    web = RunningFleet(replicas=2, update=quick(5))
    if not is_undone:
        web.region.add(BadTemplate(image=NEW))
    web.edit(NEW)
    if is_undone:
        web.until(lambda: web.sent("create"))
        web.command("undo")
    web.settle("RolledBack")
    alerts, _ = find_alerts(web.last.status.conditions, web.plan, None)
    assert [one.kind for one in alerts] == ([] if is_undone else [Kind.ROLLED_BACK])


def test_unknown_labels_match(tmp_path: Path) -> None:
    """A fleet whose spec was never valid is sent to a receiver with a selector too."""

    async def script(setup: ServiceSetup) -> None:
        setup.spec("web", -1)
        inbox = Inbox(setup)
        with inbox.running(team={"selects": lambda found: "db" in found}):
            await inbox.sleep(7 * MINUTE)
        assert inbox.states() == ["Firing Stalled"]

    run_service(tmp_path, script)


def one_daemon(folder: Path, shared: Path, *, is_broken: bool) -> Inbox:
    """Run a daemon with its own state directory for a quarter of an hour."""

    async def script(setup: ServiceSetup) -> Inbox:
        inbox = await with_broken_spec(setup)
        inbox.documents = DocumentFiles(shared)
        if not is_broken:
            setup.spec("web", 1)
        with inbox.running():
            await inbox.sleep(15 * MINUTE)
        return inbox

    (folder / "specs").mkdir(parents=True)
    return run_service(folder, script)[1]


def test_alert_ends_during_a_takeover(tmp_path: Path) -> None:
    """Daemons that follow each other send an alert once, and one that has never seen it resolves it."""
    daemons = [
        one_daemon(tmp_path / name, tmp_path / "shared", is_broken=name in "ab") for name in "abc"
    ]
    assert [one.states() for one in daemons] == [["Firing Stalled"], [], ["Resolved Stalled"]]
    assert list((tmp_path / "shared").rglob("*.json")) == []


def test_shared_store_is_down(tmp_path: Path) -> None:
    """If the open alerts cannot be shared, they are sent nevertheless, and the log says so once."""
    (tmp_path / "shared").write_text("no directory")
    inbox = one_daemon(tmp_path / "a", tmp_path / "shared", is_broken=True)
    (warning,) = (str(one["trouble"]) for one in inbox.logged if one.get("warning"))
    assert warning.startswith("cannot share the open alerts of team with other daemons: ")
    assert inbox.states() == ["Firing Stalled"]


def test_fleet_comes_back(tmp_path: Path) -> None:
    """An alert that another daemon has resolved is sent again when its fleet comes back with it."""
    lease = MovableLease()

    async def script(setup: ServiceSetup) -> None:
        inbox = await with_broken_spec(setup)
        inbox.documents = DocumentFiles(tmp_path / "shared")
        with inbox.running():
            await inbox.sleep(7 * MINUTE)
            lease.moved_away = {setup.state("web").key}
            await inbox.sleep(3 * MINUTE)
            (document,) = (tmp_path / "shared").rglob("*.json")
            document.unlink()
            lease.move_away()
            await inbox.sleep(7 * MINUTE)
        assert inbox.states() == ["Firing Stalled"] * 2

    run_service(tmp_path, script, lease=lease)


def test_store_comes_back(tmp_path: Path) -> None:
    """An alert that was sent while the shared store was down is not sent again when it is back."""

    async def script(setup: ServiceSetup) -> None:
        inbox = await with_broken_spec(setup)
        (tmp_path / "shared").write_text("no directory")
        inbox.documents = DocumentFiles(tmp_path / "shared")
        with inbox.running():
            await inbox.sleep(7 * MINUTE)
            (tmp_path / "shared").unlink()
            await inbox.sleep(12 * MINUTE)
        assert inbox.states() == ["Firing Stalled"]
        assert len(list((tmp_path / "shared").rglob("*.json"))) == 1

    run_service(tmp_path, script)


@pytest.mark.slow
def test_takeover_of_many_alerts(tmp_path: Path) -> None:
    """A daemon that takes over more open alerts than it reads in one check repeats none of them."""

    async def script(setup: ServiceSetup) -> None:
        for number in range(101):
            setup.spec(f"web{number}", -1)
        inbox = Inbox(setup, documents=DocumentFiles(tmp_path / "shared"))
        await inbox.sleep(6 * MINUTE)
        for _ in range(2):
            with inbox.running(team={"format": Format.SLACK}):
                await inbox.sleep(MINUTE)
            (tmp_path / "state" / "notifications.json").unlink(missing_ok=True)
        assert inbox.states() == ["Firing Stalled"] * 101

    run_service(tmp_path, script)
