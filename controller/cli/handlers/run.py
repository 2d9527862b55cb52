"""The command ``run``: starts the daemon with its HTTP server, and shuts both down on a signal."""

from __future__ import annotations

import asyncio
import contextlib
import os
import resource
import signal
import socket
import sys
from dataclasses import dataclass, field, replace
from functools import partial
from typing import TYPE_CHECKING, TextIO

from controller.cli.command_table import COMMANDS
from controller.cli.config.current import configured_hooks, configured_metrics, configured_receivers
from controller.cli.handlers.open_provider import FAILURE_CODES, open_provider
from controller.cli.handlers.receivers import check_urls, start_notifications
from controller.cli.handlers.rollout_status import status_of
from controller.cli.options.advertised_address import advertised_url
from controller.cli.output.daemon_text import DaemonDescriptions
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.rollout_text import status_document, status_lines
from controller.cli.output.screen import Screen
from controller.engine.actions.daemon_actions import DaemonActions
from controller.engine.daemon.address_watch import AddressWatch
from controller.engine.daemon.daemon import WORKERS
from controller.engine.daemon.pass_log import PassLog
from controller.engine.daemon.service import Service, ServiceSettings, version_of_this
from controller.engine.daemon.summary_watch import ProviderWatch
from controller.engine.lease.sharded_lease import DaemonShardLease
from controller.engine.metric_sources.sampler import MetricSettings
from controller.engine.metric_sources.spec_check import check_metrics
from controller.engine.middleware.call_counts import MeteringMiddleware
from controller.engine.setup.compose import CompositionError
from controller.engine.setup.leases import (
    daemon_lease,
    mutation_seconds,
    this_controller,
    this_process,
)
from controller.engine.setup.preloading import OF_DAEMON, preload
from controller.engine.setup.sources import open_source, reads_files
from controller.engine.spot_notices.inbox import Inbox
from controller.engine.spot_notices.intake import Intake, Trust
from controller.engine.spot_notices.nonces import Nonces
from controller.engine.system.clock import WallClock
from controller.engine.system.heap import limit_heaps, short_pauses
from controller.engine.system.log_stream import without_blocking
from controller.engine.system.passwords import new_password
from controller.engine.system.programs import reap_orphans
from controller.engine.system.state_directory import (
    AUDIT_FILE,
    StateDirectoryError,
    StateDirectoryHeldError,
    locked_directory,
)
from controller.engine.system.systemd import Notifier
from controller.engine.system.users import actor_of
from controller.formats.views.phrases import moment
from controller.sources.allowed_groups import RestrictedSource
from controller.web.action_desk import ActionSetup
from controller.web.action_offers import Offers
from controller.web.allowed_hosts import ANY, AllowedHosts, host_of
from controller.web.api import fleet_text, fleet_work
from controller.web.fleet_cards import card_of, fleet_rows, health_in
from controller.web.fleet_pages import PAGE_FLEETS
from controller.web.metrics import Metrics, MetricsSnapshot
from controller.web.replicas import Replicas
from controller.web.routes import ServerContext, middlewares_of, pages_of, routes_of
from controller.web.server import MAX_CONNECTIONS, ServerSettings, StatusServer
from controller.web.slices import SLICE_VMS, in_slices
from controller.web.spot_notices import NoticeRoutes
from controller.web.vouchers import Vouchers
from providers.observation import ScaleSetLister

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence
    from datetime import timedelta
    from pathlib import Path

    from controller.cli.handlers.leases import LeaseOptions
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.options.spot_notices import NoticeOptions
    from controller.cli.output.printer import Printer
    from controller.core.model.suggestions import Invocation
    from controller.engine.daemon.state_store import FleetState, StateStore
    from controller.engine.lease.fleet_lease import FleetLease
    from controller.engine.setup.compose import Composition
    from controller.engine.setup.leases import LeaseSettings
    from controller.engine.setup.sources import SourceKind
    from controller.engine.system.clock import MonotonicClock
    from controller.engine.system.state_directory import StateDirectory
    from controller.sources.base import SpecSource
    from controller.spec.compile import CompileCache
    from controller.spec.used_groups import AllowedGroup
    from controller.web.identity import Access
    from controller.web.status_pages import StatusPages
    from providers.base import Document

_LOOPBACK = frozenset({"127.0.0.1", "::1", "localhost"})

INTERVAL_SECONDS = 10.0
MANY_FLEETS = 100
"""Fewer fleets are rendered quickly enough at the first request."""


@dataclass(frozen=True, slots=True)
class RunRequest:
    """The options of ``run``."""

    paths: tuple[str, ...]
    source: ProviderOptions
    leasing: LeaseOptions
    printer: Printer
    listen: tuple[str, int]
    allowed_hosts: frozenset[str]
    resync_seconds: float
    kind: SourceKind
    ref: str
    dry_run: bool
    audit: Path | None
    tokens: tuple[str, ...]
    speed: float
    allowed_groups: tuple[AllowedGroup, ...] = ()
    access: Access | None = None
    notices: NoticeOptions | None = None
    audit_retention: timedelta | None = None
    advertise_address: str = ""


def run(request: RunRequest) -> int:
    """Run the daemon and return the exit code."""
    printer = request.printer
    printer.message(f"evenkeel: {request.source.sentence}")
    lease = request.leasing.settings(request.source, "run", dry_run=request.dry_run)
    if configured_receivers() and not request.dry_run:
        check_urls(configured_receivers())
    raise_open_file_limit()
    limit_heaps(os.environ)
    with (
        short_pauses(WallClock()),
        _state_directory(request) as state,
        open_provider(
            request.source,
            read_only=request.dry_run,
            mutation_seconds=mutation_seconds(lease),
            speed=request.speed,
            # A dry run takes no lease, but reads the templates beside them.
            lease=request.leasing.settings(request.source, "run"),
            hooks=True,
        ) as composition,
        without_blocking(sys.stderr) as log_stream,
    ):
        # Pages and notifications look up the options of the commands that they suggest.
        preload(*OF_DAEMON, *(one.module_name for one in COMMANDS.values()))
        composition.preload()
        return composition.run(_Run(request, composition, state, lease).run(log_stream))


def offers_of(request: RunRequest, server: Mapping[str, Sequence[str]] | None = None) -> Offers:
    """Return the offers of the status page. ``server`` are the options that lead to the daemon."""
    is_on = request.access is not None
    return Offers(
        is_on, invocation=_invocation(request, {} if server is None else server, acts=is_on)
    )


def _invocation(
    request: RunRequest, server: Mapping[str, Sequence[str]], *, acts: bool
) -> Invocation:
    """Return how readers reach the fleets: through the daemon, and for what it cannot do, as on its host."""
    return replace(request.printer.invocation, server=server, server_acts=acts, is_elsewhere=True)


def raise_open_file_limit() -> None:
    """Allow as many open files as the system permits. Each fleet's lock and each socket needs one."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft != hard:
        with contextlib.suppress(OSError, ValueError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))


@contextlib.contextmanager
def _state_directory(request: RunRequest) -> Iterator[StateDirectory]:
    try:
        directory = request.leasing.state_directory
        holder, specs = this_process("run"), () if request.dry_run else request.paths
        plain = [one for one in specs if reads_files(one, request.kind)]
        with locked_directory(
            directory, holder, audit=request.audit, specs=specs, plain=plain
        ) as state:
            yield state
    except StateDirectoryHeldError as error:
        raise CommandError(str(error), code=Exit.THROTTLED) from error
    except StateDirectoryError as error:
        raise CommandError(str(error)) from error


@dataclass(slots=True)
class _Run:
    """One run of the daemon, from start to shutdown."""

    request: RunRequest
    composition: Composition
    state: StateDirectory
    lease: LeaseSettings
    received: signal.Signals | None = None
    _stop: asyncio.Event = field(default_factory=asyncio.Event)
    _server_options: dict[str, Sequence[str]] = field(default_factory=dict)
    """Set as soon as the port is known, before a page is rendered."""

    async def run(self, log_stream: TextIO) -> int:
        printer = self.request.printer
        log = PassLog(
            "json" if printer.log_format == "json" else "console",
            details=printer.verbose > 0,
            stream=log_stream,
        )
        inbox = self._inbox()
        service, metrics = self._service(log, inbox)
        server, pages = await self._serve(service, metrics)
        self._listen_to_signals(service)
        sources = self._sources(service.saved_specs)
        async with contextlib.AsyncExitStack() as running:
            running.push_async_callback(server.stop)
            if notices := await self._serve_notices(service, inbox, log):
                running.push_async_callback(notices.stop)
            if notifying := self._notify(service, log):
                running.callback(notifying.cancel)
            rendering = keep_rendered(service.store, pages, self.composition.monotonic_clock)
            running.callback(asyncio.create_task(rendering).cancel)
            addresses = AddressWatch(
                service.store,
                service.deps.provider,
                self.composition.clock,
                lambda problem: log.line(
                    "addresses", self.composition.clock.now, warning=True, trouble=problem
                ),
            )
            reading = addresses.run(self.composition.monotonic_clock)
            running.callback(asyncio.create_task(reading).cancel)
            running.callback(asyncio.create_task(reap_orphans()).cancel)
            completed = await service.run(sources, self._stop)
        return self._code(completed=completed)

    def _service(self, log: PassLog, inbox: Inbox | None) -> tuple[Service, Metrics]:
        service: Service

        def snapshot() -> MetricsSnapshot:
            queue = service.daemon.queue
            return MetricsSnapshot(
                service.store.view(), waiting=len(queue), working=len(queue.running)
            )

        metrics = Metrics(version_of_this(), snapshot)
        provider = MeteringMiddleware(self.composition.provider, self.composition.clock, metrics)
        services = replace(self.composition.services, notices=inbox.of if inbox else None)
        service = Service(
            replace(self.composition, provider=provider, services=services),
            self._fleet_lease,
            self.state,
            self._settings(),
            log=log,
            notifier=Notifier(os.environ),
            counts=metrics,
        )
        return service, metrics

    def _sources(self, saved: CompileCache) -> list[SpecSource]:
        request = self.request
        check = partial(check_metrics, defined=configured_metrics() or {})
        return [
            RestrictedSource(
                open_source(path, WallClock(), kind=request.kind, ref=request.ref, saved=saved),
                request.allowed_groups,
                check,
            )
            for path in request.paths
        ]

    def _inbox(self) -> Inbox | None:
        if self.request.notices is None:
            return None
        return Inbox(self.composition.clock, self.request.notices.early_percent)

    async def _serve_notices(
        self, service: Service, inbox: Inbox | None, log: PassLog
    ) -> StatusServer | None:
        if self.request.notices is None or inbox is None:
            return None
        settings = self._server_settings()
        server = await serve_notices(self.request.notices, service, inbox, log, settings)
        self.request.printer.message(f"evenkeel: eviction notices at {server.url}")
        return server

    def _notify(self, service: Service, log: PassLog) -> asyncio.Task[None] | None:
        if self.request.dry_run or not (receivers := configured_receivers()):
            return None
        simulated = not self._is_azure or bool(self.request.source.arm_url)
        # A proxy that names users is not at the daemon's own address.
        has_tokens = bool(self.request.access and self.request.access.token_file)
        return start_notifications(
            receivers,
            service.store,
            self.composition,
            self.state,
            log,
            simulated=simulated,
            invocation=_invocation(self.request, self._server_options, acts=has_tokens),
        )

    def _settings(self) -> ServiceSettings:
        request, provider = self.request, self.composition.provider
        return ServiceSettings(
            resync_seconds=request.resync_seconds,
            actor=actor_of("evenkeel run", os.environ),
            audit=request.audit or self.state.path / AUDIT_FILE,
            audit_retention=request.audit_retention,
            dry_run=request.dry_run,
            tokens=request.tokens,
            # Daemons that start together must not make their passes at the same times.
            seed=os.getpid(),
            workers=WORKERS,
            hooks=frozenset(configured_hooks()),
            metrics=MetricSettings(
                configured_metrics() or {}, os.environ, None if self._is_azure else WallClock()
            ),
            watch=ProviderWatch(provider),
            lister=provider if isinstance(provider, ScaleSetLister) else None,
            # The file of a simulated region has one process at a time.
            controller=this_controller(self.lease) if self._is_azure else None,
        )

    @property
    def _is_azure(self) -> bool:
        return self.request.source.provider == "azure"

    @property
    def _speed(self) -> float:
        """Seconds on the provider's clock for each real second; only a simulated region can differ from 1."""
        return 1.0 if self._is_azure else self.request.speed

    def _fleet_lease(self, on_problem: Callable[[str], None]) -> FleetLease:
        try:
            return daemon_lease(self.lease, on_problem)
        except CompositionError as error:
            code = FAILURE_CODES.get(error.verdict, Exit.ERROR)
            raise CommandError(str(error), code=code) from error

    async def _serve(self, service: Service, metrics: Metrics) -> tuple[StatusServer, StatusPages]:
        host, port = self.request.listen
        lease, waves = service.deps.fleet_lease, self.composition.services.waves
        history = self.composition.services.history
        shared = lease if isinstance(lease, DaemonShardLease) else None
        shown = ServerContext(
            service.store,
            service.liveness,
            self.composition.clock,
            self.composition.monotonic_clock,
            self._speed,
            deletions=service.deletions,
            replicas=Replicas(shared),
            vouchers=Vouchers(history.documents) if history else None,
            waves=waves.policy if waves else None,
        )
        access = self.request.access
        shown = replace(
            shown,
            offers=offers_of(self.request, self._server_options),
            actions=ActionSetup(DaemonActions(service), access, service.log_action)
            if access
            else None,
        )
        pages = pages_of(shown)
        routes = routes_of(shown, ServedDescriptions(), metrics, pages)
        settings = replace(self._server_settings(), middlewares=middlewares_of(shown, pages))
        try:
            server = await StatusServer.start(host, port, routes, settings)
        except OSError as error:
            what = error.strerror or str(error)
            hint = "choose another address with --listen, or port 0 for any free one"
            raise CommandError(f"cannot listen on {host}:{port}: {what}", hint=hint) from error
        url = advertised_url(self.request.advertise_address, host, server.port)
        self._server_options["--server"] = [url]
        if shared is not None:
            shared.advertise(url, new_password())
        self._say_where(server)
        return server, pages

    def _say_where(self, server: StatusServer) -> None:
        host, access, message = server.host, self.request.access, self.request.printer.message
        message(f"evenkeel: status at {server.url}")
        if host not in _LOOPBACK:
            message(
                f"evenkeel: warning: everyone who can reach {host} can read the state of all fleets"
            )
        if access and access.token_file and host not in _LOOPBACK:
            message(
                "evenkeel: warning: the server has no HTTPS; send tokens only through an HTTPS proxy"
            )

    def _server_settings(self) -> ServerSettings:
        """Allow also the machine's own names, and use a quarter of the file descriptors at most."""
        request = self.request
        own = {socket.gethostname().lower(), request.listen[0], host_of(request.advertise_address)}
        names = request.allowed_hosts | own
        open_files, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
        if open_files == resource.RLIM_INFINITY:
            return ServerSettings(AllowedHosts(names))
        return ServerSettings(AllowedHosts(names), min(MAX_CONNECTIONS, open_files // 4))

    def _listen_to_signals(self, service: Service) -> None:
        loop = asyncio.get_running_loop()
        for one in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(one, self._end, one)
        loop.add_signal_handler(signal.SIGHUP, service.rescan)

    def _end(self, received: signal.Signals) -> None:
        """Shut down cleanly. A second signal has its default effect and ends the program at once."""
        self.received = received
        loop = asyncio.get_running_loop()
        for one, default in (
            (signal.SIGTERM, signal.SIG_DFL),
            (signal.SIGINT, signal.default_int_handler),
        ):
            loop.remove_signal_handler(one)
            signal.signal(one, default)
        self._stop.set()

    def _code(self, *, completed: bool) -> int:
        if completed:
            return Exit.DONE
        return Exit.INTERRUPTED if self.received is signal.SIGINT else Exit.TERMINATED


async def keep_rendered(store: StateStore, pages: StatusPages, clock: MonotonicClock) -> None:
    """Prepare the start page once the daemon is ready, and render the fleets that have changed, until cancelled."""
    while True:
        await clock.sleep(INTERVAL_SECONDS)
        if store.view().ready:
            await pages.prepare()
        if len(store.view().fleets) >= MANY_FLEETS:
            await render_changed(store)


async def render_changed(store: StateStore) -> None:
    """Render each fleet that has changed since it was last rendered, and the pictures of the first page."""
    keys = [state.key for state in store.view().fleets]
    async for state in in_slices(filter(None, map(store.fleet, keys)), fleet_work):
        fleet_text(state, is_behind=False)
        health_in(state)
    first_page = [row.state for row in fleet_rows(store.view())[:PAGE_FLEETS]]
    async for state in in_slices(first_page, lambda _: SLICE_VMS // 5):
        card_of(state)


class ServedDescriptions(DaemonDescriptions):
    """Adds the status of rollouts, from the last pass of the daemon."""

    def rollout(self, state: FleetState, width: int) -> tuple[str, Document]:
        """Return the text and the document of ``rollout status``. Raises LookupError if there is no plan."""
        fleet, report = state.accepted_spec.fleet, state.last_plan_report
        if fleet is None or report is None or report.status is None:
            raise LookupError(f"fleet {state.label} has not been observed yet")
        screen, freeze = Screen().with_columns(width), state.accepted_spec.freeze
        notes = [f"The fleet is frozen: {freeze.detail}"] if freeze else []
        if state.has_new_spec or report is not state.report:
            notes.append(
                f"This is the state of {moment(report.ended_at)}; no pass has succeeded since."
            )
        status = status_of(replace(fleet, label=state.label), report)
        lines = [*status_lines(status, screen), *(screen.wrap(one, "  ") for one in notes)]
        return "\n".join(lines), {**status_document(status), "notes": [*notes]}


async def serve_notices(
    options: NoticeOptions, service: Service, inbox: Inbox, log: PassLog, settings: ServerSettings
) -> StatusServer:
    """Start listening. Raises ``CommandError``."""
    real, (host, port) = WallClock(), options.listen
    trust = Trust(options.authorities, options.signer, lambda: real.now)
    routes = NoticeRoutes(
        Intake(service, inbox, Nonces(lambda: real.elapsed), trust),
        lambda: real.elapsed,
        lambda **facts: log.line("notice", service.deps.clock.now, **facts),
    )
    # It shows nothing that a website could read through a browser, so VMs may use any name for it.
    settings = replace(settings, hosts=AllowedHosts(frozenset({ANY})))
    try:
        return await StatusServer.start(host, port, routes.routes(), settings)
    except OSError as error:
        words = f"cannot listen on {host}:{port}: {error.strerror or error}"
        raise CommandError(words, hint="choose another address with --notice-listen") from error
