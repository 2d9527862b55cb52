"""Whole daemons that share leases, specs and a region, each with its HTTP server on loopback, in virtual time."""

from __future__ import annotations

import asyncio
import json
from contextlib import AsyncExitStack
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

from aiohttp import ClientSession, ClientTimeout

from controller.cli.handlers.run import ServedDescriptions
from controller.engine.actions.daemon_actions import DaemonActions
from controller.engine.audit.history_store import HistoryStore
from controller.engine.lease.held_leases import HeldLeases, LeaseTimes
from controller.engine.lease.sharded_lease import DaemonShardLease
from controller.engine.observe.document_files import DocumentFiles
from controller.engine.observe.template_stores import DocumentTemplateStore
from controller.engine.setup.sources import open_source
from controller.web.action_offers import Offers
from controller.web.action_pages import ActionSetup
from controller.web.identity import Access
from controller.web.metrics import Metrics, MetricsSnapshot
from controller.web.replicas import Replicas
from controller.web.routes import ServerContext, middlewares_of, pages_of, routes_of
from controller.web.server import ServerSettings, StatusServer
from controller.web.vouchers import Vouchers
from providers.simulated.leases import LeaseFault, LeaseTable, SimulatedLeases
from providers.simulated.world.clock import VirtualClock
from tests.engine.daemon.service_setup import FakeHost, ReadingClock, service_setup
from tests.engine.lease.lease_processes import a_holder
from tests.engine.reconcile_setup import a_provider
from tests.harness.builders import NOW
from tests.harness.fakes.daemon_process import write_spec
from tests.harness.virtual_time import run_in_time_of
from tests.web.action_setup import Answer, token_file

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence
    from pathlib import Path

    from aiohttp import web

    from tests.engine.daemon.service_setup import ServiceSetup

TAKEOVER_SECONDS = 70
REBALANCED_SECONDS = 120


@dataclass
class Replica:
    """One daemon. While ``is_cut``, it does not reach the lease store."""

    name: str
    setup: ServiceSetup = field(init=False)
    lease: DaemonShardLease = field(init=False)
    server: StatusServer = field(init=False)
    running: asyncio.Task[bool] = field(init=False)
    stopping: asyncio.Event = field(default_factory=asyncio.Event)
    is_cut: bool = False

    @property
    def fleets(self) -> list[str]:
        """The names of the fleets whose leases it has."""
        return sorted(key.rpartition("/")[2] for key in self.lease.fleets)

    async def request(self, method: str, path: str, **options: Any) -> Answer:
        async with (
            ClientSession(timeout=ClientTimeout()) as session,
            session.request(method, self.server.url + path, **options) as response,
        ):
            return Answer(response.status, await response.text())

    async def get(self, path: str) -> Answer:
        return await self.request("GET", path)

    async def json(self, path: str) -> Any:
        return json.loads((await self.get(path)).page)

    async def post(self, path: str, headers: Any = None, **form: str) -> Answer:
        return await self.request("POST", path, data=form, headers=headers)

    async def stop(self) -> None:
        """Shut down cleanly."""
        self.stopping.set()
        await self.running
        await self.server.stop()

    async def disconnect(self) -> None:
        """Be to the others as if it had crashed."""
        self.is_cut = True
        await self.server.stop()


class Cluster:
    """What the daemons share."""

    def __init__(self, directory: Path, clock: VirtualClock, stack: AsyncExitStack) -> None:
        self.directory, self.provider, self.host = directory, a_provider(), FakeHost()
        self.documents = DocumentFiles(directory / "blobs")
        self.replicas: list[Replica] = []
        self._leases, self._stack = LeaseTable(clock), stack

    async def start(
        self,
        name: str,
        access: Access | None = None,
        routes: Sequence[web.RouteDef] = (),
        specs: str = "specs",
        *,
        is_old: bool = False,
        is_cut: bool = False,
        **more: Any,
    ) -> Replica:
        """Start a daemon. One that ``is_old`` publishes neither an address nor its history, like version 0.2."""
        one, holder = Replica(name, is_cut=is_cut), replace(a_holder(name), pid=len(self.replicas))
        store = SimulatedLeases(self._leases, lambda _: LeaseFault(refused=one.is_cut))
        one.lease = DaemonShardLease(HeldLeases(store, holder, self.host, LeaseTimes()))
        history = None if is_old else HistoryStore(self.documents)
        more["services"] = {"templates": DocumentTemplateStore(self.documents), "history": history}
        one.setup = self._stack.enter_context(
            service_setup(
                self.directory / name, self.provider, 1.0, lease=one.lease, actor=name, **more
            )
        )
        access = access or Access(token_file(self.directory))
        one.server = await _serve(one, access, routes, Vouchers(self.documents))
        if not is_old:
            one.lease.advertise(one.server.url, f"secret of {name}")
        source = open_source(str(self.directory / specs), ReadingClock(), kind="plain")
        one.running = asyncio.create_task(one.setup.service.run([source], one.stopping))
        self._stack.push_async_callback(one.stop)
        self.replicas.append(one)
        await self.host.sleep(10)
        return one

    def spec(self, name: str, replicas: int) -> None:
        """Write the spec of a fleet, and have all daemons read it."""
        write_spec(self.directory / "specs", name, replicas)
        self.rescan()

    def rescan(self) -> None:
        """Have all daemons read the specs."""
        for one in self.replicas:
            one.setup.service.rescan()


async def _serve(
    one: Replica, access: Access, routes: Sequence[web.RouteDef], vouchers: Vouchers
) -> StatusServer:
    service, clock = one.setup.service, one.setup.host
    context = ServerContext(
        service.store,
        service.liveness,
        clock,
        clock,
        deletions=service.deletions,
        offers=Offers(enabled=True),
        actions=ActionSetup(DaemonActions(service), access, service.log_action),
        replicas=Replicas(one.lease),
        vouchers=vouchers,
    )
    pages = pages_of(context)
    metrics = Metrics("1", lambda: MetricsSnapshot(service.store.view(), 0, 0))
    routes = (*routes_of(context, ServedDescriptions(), metrics, pages), *routes)
    settings = ServerSettings(middlewares=middlewares_of(context, pages))
    return await StatusServer.start("127.0.0.1", 0, routes, settings)


def run_cluster(
    directory: Path, story: Callable[[Cluster], Awaitable[None]], **fleets: int
) -> None:
    """Run a story with the specs of these fleets, each with its number of VMs."""
    clock = VirtualClock(NOW)
    for name, replicas in fleets.items():
        write_spec(directory / "specs", name, replicas)

    async def run() -> None:
        async with AsyncExitStack() as stack:
            await story(Cluster(directory, clock, stack))

    run_in_time_of(clock, run())
