"""The pages of an action: its form, the plan to confirm, and the result.

The page with the plan has a random ticket, which no other site can read. It stands for one person, one action and
one plan, and is valid once.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Protocol
from urllib.parse import parse_qsl, quote

from aiohttp import web

from controller.engine.actions.proposals import (
    ActionError,
    ActionName,
    ActionRequest,
    PlanChangedError,
)
from controller.engine.system.passwords import new_password
from controller.formats.views import plan_rows
from controller.web.identity import NotAllowedError, TokenFileError, from_other_site, token_digest

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from controller.engine.actions.daemon_actions import DaemonActions
    from controller.engine.actions.proposals import Person, Proposal
    from controller.engine.daemon.state_store import FleetState
    from controller.web.identity import Access

TICKET_SECONDS = 600.0
MAX_TICKETS = 256
"""Plans that wait for confirmation. At this limit, a new one replaces the oldest."""

_KEPT_FIELDS = ("instance", "pool", "replicas", "until", "reason")

MAX_FORM_BYTES = 8 * 1024
MAX_REASON_LENGTH = 200
_FORM = "application/x-www-form-urlencoded"
_TIME = re.compile(r"[2-8]\d{3}-\d\d-\d\dT\d\d:\d\d(?::\d\d)?", re.ASCII)


class Renderer(Protocol):
    """Renders a template for a page two levels below the start page."""

    def __call__(self, template: str, /, **values: object) -> str:
        """Return the HTML."""
        ...


@dataclass(frozen=True, slots=True)
class ActionSetup:
    """What the daemon does for actions, and for whom. ``log`` gets the facts of each one, and of each refused sender."""

    actions: DaemonActions
    access: Access
    log: Callable[..., None]


@dataclass(frozen=True, slots=True)
class _Ticket:
    """A plan that was shown. ``token`` is the digest of the token that asked for it."""

    request: ActionRequest
    digest: str
    token: bytes
    ends: float


@dataclass(frozen=True, slots=True)
class _Visit:
    """A request for the page of an action."""

    http: web.Request
    state: FleetState
    action: ActionName
    form: Mapping[str, str]


class ActionPages:
    """The routes of actions. Without this object, the server has none."""

    def __init__(self, setup: ActionSetup, render: Renderer) -> None:
        self._actions, self._access, self._log = setup.actions, setup.access, setup.log
        self._deps = setup.actions.deps
        self._render = render
        self._tickets: dict[str, _Ticket] = {}

    def routes(self) -> Sequence[web.RouteDef]:
        """Return all routes."""
        path = "/actions/{fleet}/{action}"
        return web.get(path, self._get), web.post(path, self._post)

    async def _get(self, request: web.Request) -> web.Response:
        return self._form(self._visit(request, {"instance": request.query.get("instance", "")}))

    async def _post(self, request: web.Request) -> web.Response:
        if from_other_site(request.headers):
            self._log(warning=True, peer=request.remote, refused="cross-site request")
            raise web.HTTPForbidden(text="actions are accepted only from the status page itself\n")
        visit = self._visit(request, await read_form(request))
        try:
            return await (self._confirm(visit) if "ticket" in visit.form else self._propose(visit))
        except NotAllowedError as error:
            self._log(warning=True, peer=request.remote, refused=str(error))
            return self._form(visit, str(error), 403)
        except TokenFileError as error:
            self._log(warning=True, peer=request.remote, refused=str(error))
            return self._form(
                visit, "the daemon cannot use its file of tokens; its log says why", 503
            )
        except ActionError as error:
            return self._form(visit, str(error), 409)

    def _visit(self, request: web.Request, form: Mapping[str, str]) -> _Visit:
        state = self._deps.store.view().fleet(request.match_info["fleet"])
        action = request.match_info["action"]
        if state is None or action not in set(ActionName):
            page = self._render("missing.html", title="Not found", why="no such fleet or action")
            raise web.HTTPNotFound(text=page, content_type="text/html")
        return _Visit(request, state, ActionName(action), form)

    def _named_by_proxy(self, request: web.Request) -> Person | None:
        header = self._access.header
        values = request.headers.getall(header, []) if header else []
        return self._access.named_by_proxy(request.remote, values)

    def _person(self, visit: _Visit, token: bytes) -> Person:
        return self._named_by_proxy(visit.http) or self._access.owner_of(token)

    async def _propose(self, visit: _Visit) -> web.Response:
        token = token_digest(visit.form.get("token", ""))
        asked = request_of(visit.action, visit.state.key, self._person(visit, token), visit.form)
        return self._plan(visit, await self._actions.propose(asked), token)

    async def _confirm(self, visit: _Visit) -> web.Response:
        ticket = self._tickets.pop(visit.form["ticket"], None)
        if ticket is None or ticket.ends <= self._deps.monotonic_clock.elapsed:
            raise ActionError(
                "this confirmation was used before, has expired, or was issued by another daemon; show the plan again"
            )
        asked = ticket.request
        sent = (self._person(visit, ticket.token), visit.state.key, visit.action)
        if sent != (asked.person, asked.key, asked.action):
            raise NotAllowedError("this confirmation is for another person or action")
        try:
            done = await self._actions.carry_out(asked, ticket.digest)
        except PlanChangedError as changed:
            return self._plan(visit, changed.proposal, ticket.token, has_changed=True)
        self._log(
            fleet=visit.state.label, by=asked.person.name, what=done.what, peer=visit.http.remote
        )
        return self._page("action_done.html", visit, proposal=done)

    def _plan(
        self, visit: _Visit, proposal: Proposal, token: bytes, *, has_changed: bool = False
    ) -> web.Response:
        ticket = "" if proposal.by_hand else new_password()
        if ticket:
            ends = self._deps.monotonic_clock.elapsed + TICKET_SECONDS
            self._tickets[ticket] = _Ticket(proposal.request, proposal.digest, token, ends)
            if len(self._tickets) > MAX_TICKETS:
                del self._tickets[next(iter(self._tickets))]
        view = proposal.view
        return self._page(
            "action_plan.html",
            visit,
            409 if has_changed else 200,
            proposal=proposal,
            ticket=ticket,
            has_changed=has_changed,
            rows=(*plan_rows.rows_of(view), *plan_rows.later_rows(view)) if view else (),
            totals=plan_rows.totals_of([view.plan]) if view else None,
            blocked=plan_rows.blocked_sentences(view.plan) if view else (),
        )

    def _form(self, visit: _Visit, error: str = "", status: int = 200) -> web.Response:
        try:
            person = self._named_by_proxy(visit.http)
        except NotAllowedError as refusal:
            person, error, status = None, str(refusal), 403
        return self._page(
            "action_form.html",
            visit,
            status,
            error=error,
            person=person,
            needs_token=person is None and self._access.token_file is not None,
            max_reason=MAX_REASON_LENGTH,
        )

    def _page(
        self, template: str, visit: _Visit, status: int = 200, **values: object
    ) -> web.Response:
        state, action = visit.state, visit.action
        form = {name: visit.form.get(name, "") for name in _KEPT_FIELDS}
        subject = form["instance"][:80] if action.is_for_instance else state.label
        text = self._render(
            template,
            title=f"{action.capitalize()} {subject}",
            state=state,
            path=quote(state.label, safe=""),
            action=action,
            form=form,
            **values,
        )
        return web.Response(text=text, status=status, content_type="text/html")


async def read_form(request: web.Request) -> dict[str, str]:
    """Return the fields of a form. Raises an HTTP error for any other body."""
    if request.content_type != _FORM or "Content-Encoding" in request.headers:
        raise web.HTTPUnsupportedMediaType(text=f"send a form as {_FORM}\n")
    body = b""
    while chunk := await request.content.read(MAX_FORM_BYTES):
        body += chunk
        if len(body) > MAX_FORM_BYTES:
            raise web.HTTPRequestEntityTooLarge(MAX_FORM_BYTES, len(body))
    return dict(parse_qsl(body.decode("utf-8", "replace")))


def request_of(
    action: ActionName, key: str, person: Person, form: Mapping[str, str]
) -> ActionRequest:
    """Return what a form asks for. Raises ``ActionError``."""
    reason = form.get("reason", "").strip()
    if len(reason) > MAX_REASON_LENGTH or not reason.isprintable():
        raise ActionError(f"the reason must be one line of at most {MAX_REASON_LENGTH} characters")
    replicas = form.get("replicas", "").strip() if action is ActionName.SCALE else "0"
    if not re.fullmatch(r"[0-9]{1,6}", replicas):
        raise ActionError("the number of VMs must be a whole number, such as 6")
    return ActionRequest(
        action=action,
        key=key,
        person=person,
        reason=reason,
        instance=form.get("instance", "")[:MAX_REASON_LENGTH],
        pool=form.get("pool", "")[:MAX_REASON_LENGTH],
        replicas=int(replicas),
        until=_time(form.get("until", "").strip()),
    )


def _time(text: str) -> datetime | None:
    if not text:
        return None
    try:
        return datetime.fromisoformat(text if _TIME.fullmatch(text) else "").replace(tzinfo=UTC)
    except ValueError:
        raise ActionError("the end must be a time in UTC, such as 2030-12-24T18:00") from None
