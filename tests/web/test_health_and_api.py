"""The routes for health checks and the JSON API."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Any

import aiohttp
import pytest

from controller.core.acceptance.accepted_specs import Freeze, FreezeReason
from controller.engine.daemon.liveness import Liveness
from controller.engine.daemon.state_store import StateStore
from controller.engine.system.clock import LoopClock
from controller.web.allowed_hosts import AllowedHosts
from controller.web.api import api_routes, fleet_item
from controller.web.health import health_routes
from controller.web.server import ServerSettings, StatusServer
from providers.simulated.world.scenario import Call, CallFailure, CallFault
from tests.engine.daemon.daemon_setup import (
    DaemonSetup,
    accepted_spec,
    accepted_specs,
    fleet_named,
    run_daemon,
)
from tests.engine.daemon.service_setup import ServiceSetup, run_service
from tests.engine.reconcile_setup import a_provider
from tests.harness.builders import NOW

if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path

FREEZE = Freeze(FreezeReason.SPEC_BROKEN, "api.yaml:3: not a number", token="0123456789ab")  # noqa: S106 -- an approval


@dataclass
class ManualClock:
    """A clock that the test advances."""

    elapsed: float = 0.0

    @property
    def now(self) -> datetime:
        return NOW + timedelta(seconds=self.elapsed)

    async def sleep(self, seconds: float) -> None:
        self.elapsed += seconds


@dataclass
class Api:
    """Serves the health checks and the API of a state store."""

    store: StateStore
    clock: ManualClock = field(default_factory=ManualClock)
    hosts: AllowedHosts = field(default_factory=AllowedHosts)

    def request(
        self,
        *paths: str,
        method: str = "GET",
        blocked_seconds: float = 0.0,
        headers: Mapping[str, str] | None = None,
    ) -> list[tuple[int, Any]]:
        """Return status and body of each path. The event loop is blocked for ``blocked_seconds`` before."""

        async def send() -> list[tuple[int, Any]]:
            liveness = Liveness(self.clock)
            self.clock.elapsed += blocked_seconds
            routes = (*health_routes(self.store, liveness), *api_routes(self.store, self.clock))
            settings = ServerSettings(self.hosts)
            server = await StatusServer.start("127.0.0.1", 0, routes, settings)
            found: list[tuple[int, Any]] = []
            async with aiohttp.ClientSession() as session:
                for path in paths:
                    async with session.request(
                        method, server.url + path, headers=headers
                    ) as answer:
                        assert answer.headers["X-Content-Type-Options"] == "nosniff"
                        is_json = answer.content_type == "application/json"
                        found.append(
                            (answer.status, await (answer.json() if is_json else answer.text()))
                        )
            await server.stop()
            return found

        return asyncio.run(send())


def finished_daemon() -> StateStore:
    """Return the state store of a daemon that has shut down, with a ready and a frozen fleet."""

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(
            accepted_specs(fleet_named("web"), accepted_spec(fleet_named("api"), FREEZE))
        )
        await setup.until(lambda: setup.converged("web"))

    return run_daemon(script)[0].store


@pytest.fixture(name="store", scope="module")
def _store() -> StateStore:
    return finished_daemon()


def test_new_daemon_is_live_but_not_ready() -> None:
    """A new daemon is live and not ready; ``?verbose`` lists the result of each check."""
    store = StateStore(NOW)
    live, ready, verbose = Api(store).request("/livez", "/readyz", "/readyz?verbose")
    assert live == (200, "ok")
    assert ready[0] == 503
    assert verbose[1].splitlines() == [
        "[+]loop ok",
        "[-]specs failed: the specs have not been read yet",
        "[+]leases ok",
        "[+]fleets ok",
        "[+]provider ok",
        "[+]changes ok",
        "[+]stopping ok",
        "readyz check failed",
    ]


def test_checks_can_be_excluded() -> None:
    """``?exclude`` skips a check; an unknown name only causes a warning."""
    without_specs, without_fleets, with_unknown = Api(StateStore(NOW)).request(
        "/readyz?exclude=specs",
        "/readyz?exclude=fleets",
        "/readyz?verbose&exclude=specs&exclude=etcd",
    )
    assert without_specs == (200, "ok")
    assert without_fleets[0] == 503
    assert with_unknown[0] == 200
    assert with_unknown[1].splitlines() == [
        "[+]loop ok",
        "[+]leases ok",
        "[+]fleets ok",
        "[+]provider ok",
        "[+]changes ok",
        "[+]stopping ok",
        "[+]specs excluded: ok",
        "warn: some health checks cannot be excluded: no matches for etcd",
        "readyz check passed",
    ]


def test_blocked_event_loop_is_not_live() -> None:
    """A daemon whose event loop has been blocked for more than ten seconds is not live."""
    ((status, text),) = Api(StateStore(NOW)).request("/livez", blocked_seconds=11.0)
    assert status == 503
    assert "has been blocked for 11 s" in text


def test_daemon_is_not_ready_during_shutdown() -> None:
    """A frozen fleet does not affect readiness; a shutdown does."""
    store = finished_daemon()
    assert store.view().stopping
    ((status, text),) = Api(store).request("/readyz?verbose")
    assert status == 503
    assert "[+]fleets ok" in text
    assert "[-]stopping failed" in text


def test_fleets_are_listed(store: StateStore) -> None:
    """The list has what ``get fleets`` prints, and the daemon's status of each fleet."""
    ((status, found),) = Api(store).request("/api/v1/fleets")
    assert (status, found["kind"], found["apiVersion"]) == (200, "List", "evenkeel/v1alpha1")
    api, web = found["items"]
    assert (web["name"], web["ready"], web["desired"], web["status"]) == ("web", 3, 3, "Ready")
    assert web["daemon"]["freeze"] is None
    assert web["daemon"]["nextLook"].endswith("Z")
    assert api["daemon"]["freeze"]["reason"] == "SpecBroken"
    conditions = {one["type"]: one["status"] for one in api["conditions"]}
    assert (conditions["Frozen"], conditions["SpecValid"]) == ("True", "False")


def test_unread_specs_are_not_an_empty_list() -> None:
    """Until the specs have been read, lists say that the fleets are unknown, in a form that released clients can read."""
    unread, error = StateStore(NOW), "the specs have not been read yet"
    fleets, instances, web = Api(unread).request(
        "/api/v1/fleets", "/api/v1/instances", "/api/v1/fleets/web"
    )
    for status, found in (fleets, instances):
        assert (status, found["kind"], found["items"], found["error"]) == (200, "List", [], error)
    assert web == (404, {"error": error})
    unread.set_accepted_specs(accepted_specs())
    ((status, found),) = Api(unread).request("/api/v1/fleets")
    assert (status, found["items"], "error" in found) == (200, [], False)


def test_fleet_has_plan_instances_and_events(store: StateStore) -> None:
    """A fleet is found by name or by the ARM id of its scale set, with its plan, VMs and events."""
    view = store.view()
    key = view.fleets[1].key
    by_name, by_key, unknown = Api(store).request(
        "/api/v1/fleets/web", f"/api/v1/fleets/{key.replace('/', '%2F')}", "/api/v1/fleets/other"
    )
    assert by_name == by_key
    assert [one["name"] for one in by_name[1]["instances"]] == [
        "web-000001",
        "web-000002",
        "web-000003",
    ]
    assert by_name[1]["plan"]["desired"] == 3
    assert {one["reason"] for one in by_name[1]["events"]} >= {"Created", "Running", "Ready"}
    assert unknown == (404, {"error": "fleet 'other' not found"})


def test_unreachable_fleet_is_not_ready() -> None:
    """A fleet that was ready is ``NotSeen`` while Azure cannot be reached, and has no number of ready VMs."""
    outage = CallFault(Call.OBSERVE, CallFailure.TRANSIENT, times=10_000, at=600)

    async def script(setup: DaemonSetup) -> tuple[Any, Any]:
        setup.daemon.accept(accepted_specs(fleet_named("web")))
        await setup.clock.sleep(590)
        before = fleet_item(setup.state("web"))
        await setup.clock.sleep(1500)
        return before, fleet_item(setup.state("web"))

    _, (before, after) = run_daemon(script, a_provider(outage))
    assert (before["status"], before["ready"]) == ("Ready", 3)
    assert (after["status"], after["ready"], after["desired"]) == ("NotSeen", None, 3)
    assert (after["updated"], after["spread"]) == (None, None)


def test_edited_spec_is_pending() -> None:
    """After an edit, ``specPending`` is true until a pass was made with the new spec."""

    async def script(setup: DaemonSetup) -> list[Any]:
        found: list[Any] = []
        for replicas in (3, 6):
            fleet = fleet_named("web", replicas, spec_digest=str(replicas))
            setup.daemon.accept(accepted_specs(fleet))
            found.append(fleet_item(setup.state("web")))
            await setup.until(lambda: not setup.state("web").has_new_spec)
            await setup.until(lambda: setup.converged("web"))
            found.append(fleet_item(setup.state("web")))
        return found

    _, (_, ready, edited, done) = run_daemon(script)
    assert [one["daemon"]["specPending"] for one in (ready, edited, done)] == [False, True, False]
    assert [one["ready"] for one in (ready, edited, done)] == [3, 3, 6]


def test_unread_edit_is_pending(tmp_path: Path) -> None:
    """``specPending`` is already true before the daemon has read the changed file."""

    async def script(setup: ServiceSetup) -> list[bool]:
        setup.spec("web", 3)
        await setup.until(lambda: setup.converged("web"))
        found = [setup.service.store.is_behind()]
        setup.spec("web", 4)
        found.append(setup.service.store.is_behind())
        await setup.until(lambda: setup.state("web").has_new_spec)
        await setup.until(lambda: setup.converged("web"))
        return [*found, setup.service.store.is_behind()]

    assert run_service(tmp_path, script)[1] == [False, True, False]


def test_errors_of_libraries_are_log_lines(tmp_path: Path) -> None:
    """What the HTTP server or the event loop reports becomes one line of the log, without a stack trace."""

    async def script(setup: ServiceSetup) -> list[dict[str, Any]]:
        setup.spec("web", 1)
        await setup.until(lambda: setup.converged("web"))
        loop = asyncio.get_running_loop()
        loop.call_exception_handler({"message": "lost", "exception": OSError("no files left")})
        return setup.lines.named("mistake")

    (line,) = run_service(tmp_path, script)[1]
    assert (line["part"], line["error"]) == ("asyncio", "lost: OSError: no files left")


def test_events_can_be_filtered_by_fleet(store: StateStore) -> None:
    """The list has the events of all fleets, or those of ``?fleet=NAME``."""
    all_events, api_events = Api(store).request("/api/v1/events", "/api/v1/events?fleet=api")
    assert {one["fleet"] for one in all_events[1]["items"]} == {"web", "api"}
    assert {one["fleet"] for one in api_events[1]["items"]} == {"api"}


def test_daemon_status_is_served(store: StateStore) -> None:
    """The daemon's status has its spec sources, problems and resync intervals."""
    ((_, found),) = Api(store).request("/api/v1/daemon")
    assert [one["root"] for one in found["sources"]] == ["specs"]
    assert found["trouble"] == []
    assert [one["seconds"] for one in found["resync"]] == [60.0]


@pytest.mark.parametrize(
    ("host", "status"),
    [
        ("127.0.0.1:8080", 200),
        ("[::1]:8080", 200),
        ("10.244.1.7:8080", 200),
        ("LocalHost", 200),
        ("evenkeel:8080", 200),
        ("evenkeel.evenkeel.svc.cluster.local.", 200),
        ("Evenkeel.Example.com:443", 200),
        ("a.b.example.net", 200),
        ("example.net", 421),
        ("shop.example:8080", 421),
        ("127.0.0.1.shop.example", 421),
        ("$(reboot).shop.example", 421),
    ],
)
def test_foreign_host_names_are_refused(store: StateStore, host: str, status: int) -> None:
    """Addresses, names without a public website and configured names are answered, all others get 421 with the remedy."""
    allowed = AllowedHosts(frozenset({"evenkeel.example.com", "*.example.net"}))
    for path in ("/livez", "/api/v1/fleets", "/unknown"):
        ((found, text),) = Api(store, hosts=allowed).request(path, headers={"Host": host})
        assert found == (404 if (status, path) == (200, "/unknown") else status)
        if status == 421:
            name = "HOST" if "$" in host else host.partition(":")[0]
            assert f"EVENKEEL_ALLOWED_HOSTS={name}\n" in text


@pytest.mark.parametrize("method", ["POST", "PUT", "PATCH", "DELETE"])
def test_api_is_read_only(store: StateStore, method: str) -> None:
    """All methods that could change something are answered with 405."""
    paths = ("/livez", "/readyz", "/api/v1/fleets", "/api/v1/fleets/web", "/api/v1/daemon")
    assert {status for status, _ in Api(store).request(*paths, method=method)} == {405}


def test_loop_clock_starts_at_given_time() -> None:
    """The clock of an event loop advances from the time that it was created with."""

    async def difference() -> float:
        clock = LoopClock(NOW)
        return (clock.now - NOW).total_seconds() - clock.elapsed

    assert asyncio.run(difference()) == pytest.approx(0.0, abs=0.01)
