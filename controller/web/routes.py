"""All HTTP routes of the daemon."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.web.action_api import action_routes
from controller.web.action_pages import ActionPages
from controller.web.api import api_routes
from controller.web.descriptions import description_routes
from controller.web.forwarding import Forwarding
from controller.web.health import health_routes
from controller.web.metrics import metrics_routes
from controller.web.openapi import openapi_routes
from controller.web.replicas import ALONE
from controller.web.status_pages import StatusPages
from providers.moved import forward

if TYPE_CHECKING:
    from aiohttp import web
    from aiohttp.typedefs import Middleware

    from controller.core.model.waves import Policy
    from controller.engine.audit.deletion_lookup import DeletionLookup
    from controller.engine.daemon.liveness import Liveness
    from controller.engine.daemon.state_store import StateStore
    from controller.engine.system.clock import Clock, MonotonicClock
    from controller.web.action_desk import ActionSetup
    from controller.web.action_offers import Offers
    from controller.web.descriptions import DescriptionSource
    from controller.web.metrics import Metrics
    from controller.web.replicas import Replicas
    from controller.web.vouchers import Vouchers


@dataclass(frozen=True, slots=True)
class ServerContext:
    """What the routes read. ``clock`` is the time of the fleets, which differs from real time in a simulated region.

    ``pace`` is the number of seconds that pass on ``clock`` in one second of real time. ``deletions`` reads the audit trail.
    """

    store: StateStore
    liveness: Liveness
    clock: Clock
    monotonic_clock: MonotonicClock
    pace: float = 1.0
    deletions: DeletionLookup | None = None
    offers: Offers | None = None
    actions: ActionSetup | None = None
    replicas: Replicas = ALONE
    vouchers: Vouchers | None = None
    waves: Policy | None = None


def pages_of(context: ServerContext) -> StatusPages:
    """Return the status page of a daemon."""
    clocks = context.clock, context.monotonic_clock
    return StatusPages(
        context.store,
        *clocks,
        context.pace,
        context.deletions,
        context.offers,
        replicas=context.replicas,
        waves=context.waves,
    )


def middlewares_of(context: ServerContext, pages: StatusPages) -> tuple[Middleware, ...]:
    """Return what requests pass before their handler."""
    access = context.actions.access if context.actions else None
    forwarding = Forwarding(
        context.replicas, context.store, pages.no_answer, access, context.vouchers
    )
    return (forwarding.middleware(),)


def routes_of(
    context: ServerContext,
    descriptions: DescriptionSource,
    metrics: Metrics,
    pages: StatusPages | None = None,
) -> tuple[web.RouteDef, ...]:
    """Return the routes of health checks, API, descriptions, metrics, status page and, if they are on, its actions."""
    store, clock = context.store, context.clock
    pages = pages or pages_of(context)
    action_pages = ActionPages(context.actions, pages.render) if context.actions else None
    return (
        *health_routes(store, context.liveness),
        *api_routes(store, clock, context.replicas),
        *description_routes(store, clock, descriptions, context.deletions),
        *metrics_routes(metrics),
        *pages.routes(),
        *(action_pages.routes() if action_pages else ()),
        *action_routes(action_pages.desk if action_pages else None),
        *openapi_routes(),
    )


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
