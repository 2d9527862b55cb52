"""``/livez`` and ``/readyz``, with the semantics of kube-apiserver: the status code is the answer, ``?verbose`` explains it.

The daemon is live while its event loop runs and passes finish. It is ready when it has read the specs and the lease
store has worked; only in its first seconds does it also wait for a pass over each fleet.
An Azure outage, a full disk or a frozen fleet changes neither, because a restart would not help.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from aiohttp import web

from controller.core.status.inability import DRY_RUN
from controller.formats.redact import redact_text
from controller.formats.views.phrases import counted
from controller.web.api import SPECS_NOT_READ

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.engine.daemon.liveness import Liveness
    from controller.engine.daemon.state_store import StateSnapshot, StateStore


class Check(NamedTuple):
    """A health check. ``problem`` is empty if it passed; ``note`` is information that does not fail it."""

    name: str
    problem: str = ""
    note: str = ""


def health_routes(store: StateStore, liveness: Liveness) -> tuple[web.RouteDef, ...]:
    """Return the routes for liveness and readiness probes."""

    async def live(request: web.Request) -> web.Response:
        return checks_response(request, "livez", live_checks(liveness))

    async def ready(request: web.Request) -> web.Response:
        checks = [*live_checks(liveness), *ready_checks(store.view())]
        return checks_response(request, "readyz", checks)

    return (web.get("/livez", live), web.get("/healthz", live), web.get("/readyz", ready))


def live_checks(liveness: Liveness) -> list[Check]:
    """Return the checks of ``/livez``; a failure means that the process should be restarted."""
    return [Check("loop", liveness.problem or "")]


def ready_checks(view: StateSnapshot) -> list[Check]:
    """Return the checks that ``/readyz`` adds to those of ``/livez``."""
    unvisited = sum(not state.processed for state in view.fleets)
    waiting = f"no pass yet for {counted(unvisited, 'fleet')}" if unvisited else ""
    return [
        Check("specs", "" if view.accepted else SPECS_NOT_READ),
        Check("leases", view.lease_problem),
        Check("fleets", waiting if view.waits_for_passes else "", note=waiting),
        Check("provider", note=_unobserved(view)),
        Check("changes", note=_stopped(view)),
        Check("stopping", "the daemon is shutting down" if view.stopping else ""),
    ]


def _stopped(view: StateSnapshot) -> str:
    if view.problems:
        return f"no changes are made: {view.problems[0]}"
    return DRY_RUN.detail if view.dry_run else ""


def _unobserved(view: StateSnapshot) -> str:
    failed = [state for state in view.fleets if state.report and state.report.plan is None]
    if not failed:
        return ""
    return f"{len(failed)} of {counted(len(view.fleets), 'fleet')} cannot be observed; a restart does not help"


def checks_response(request: web.Request, name: str, checks: Sequence[Check]) -> web.Response:
    """Return 200 if all checks pass, else 503. ``?exclude=CHECK`` skips a check and may be repeated.

    As in kube-apiserver, excluding an unknown check only warns: probes may be older or newer than the daemon.
    """
    excluded = set(request.query.getall("exclude", []))
    unknown = sorted(excluded - {check.name for check in checks})
    checks = [check for check in checks if check.name not in excluded]
    failed = any(check.problem for check in checks)
    status = 503 if failed else 200
    if "verbose" not in request.query and not failed:
        return web.Response(text="ok")
    lines = [_line(check) for check in checks]
    lines += [f"[+]{one} excluded: ok" for one in sorted(excluded - set(unknown))]
    if unknown:
        lines.append(
            f"warn: some health checks cannot be excluded: no matches for {', '.join(unknown)}"
        )
    lines.append(f"{name} check {'failed' if failed else 'passed'}")
    return web.Response(status=status, text=redact_text("\n".join(lines)) + "\n")


def _line(check: Check) -> str:
    if check.problem:
        return f"[-]{check.name} failed: {check.problem}"
    return f"[+]{check.name} ok" + (f": {check.note}" if check.note else "")
