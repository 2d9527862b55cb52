"""Starts the server to which VMs post eviction notices."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.cli.output.exit_codes import CommandError
from controller.engine.spot_notices.intake import Intake, Trust
from controller.engine.spot_notices.nonces import Nonces
from controller.engine.system.clock import WallClock
from controller.web.allowed_hosts import ANY, AllowedHosts
from controller.web.server import StatusServer
from controller.web.spot_notices import NoticeRoutes

if TYPE_CHECKING:
    from controller.cli.options.spot_notices import NoticeOptions
    from controller.engine.daemon.pass_log import PassLog
    from controller.engine.daemon.service import Service
    from controller.engine.spot_notices.inbox import Inbox
    from controller.web.server import ServerSettings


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
