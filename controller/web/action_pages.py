"""The pages of an action: its form, the plan to confirm, and the result."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Protocol
from urllib.parse import parse_qsl, quote

from aiohttp import web

from controller.engine.actions.requests import ActionError, BusyError
from controller.engine.actions.table import ACTIONS, MAX_TEXT_LENGTH, ActionName, Kind
from controller.formats.views import plan_rows
from controller.web.action_desk import (
    NO_TOKENS,
    TICKET_SECONDS,
    ActionDesk,
    ActionSetup,
    Visit,
    read_body,
)
from controller.web.identity import NotAllowedError, TokenFileError

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.engine.actions.table import Parameter
    from controller.web.action_desk import Outcome

__all__ = ["TICKET_SECONDS", "ActionPages", "ActionSetup", "Renderer", "read_form"]

_FORCED = frozenset({ActionName.HOLD, ActionName.RELEASE})
"""Their plan warns about the hold of another owner, so that its confirmation stands for ``force``."""


class Renderer(Protocol):
    """Renders a template for a page two levels below the start page."""

    def __call__(self, template: str, /, **values: object) -> str:
        """Return the HTML."""
        ...


class ActionPages:
    """The routes of actions. Without this object, the page has none."""

    def __init__(self, setup: ActionSetup, render: Renderer) -> None:
        self.desk = ActionDesk(setup)
        self._render = render

    def routes(self) -> Sequence[web.RouteDef]:
        """Return all routes."""
        path = "/actions/{fleet}/{action}"
        return web.get(path, self._get), web.post(path, self._post)

    async def _get(self, request: web.Request) -> web.Response:
        visit = self._visit(request, None)
        # A link may fill in the form, but it gives no consent.
        keys = [one.key for one in _fields(visit.action) if one.kind is not Kind.FLAG]
        return self._form(visit, {key: request.query.get(key, "") for key in (*keys, "cancel")})

    async def _post(self, request: web.Request) -> web.Response:
        if self.desk.is_from_other_site(request):
            raise web.HTTPForbidden(text="actions are accepted only from the status page itself\n")
        form = await read_form(request)
        visit = self._visit(request, None if "ticket" in form else form.get("token", ""))
        try:
            if "ticket" in form:
                return self._outcome(visit, form, await self.desk.confirm(visit, form["ticket"]))
            asked = form_parameters(visit.action, form)
            return self._outcome(visit, form, await self.desk.propose(visit, asked))
        except NotAllowedError as error:
            return self._form(visit, form, str(error), 403)
        except TokenFileError:
            return self._form(visit, form, NO_TOKENS, 503)
        except BusyError as error:
            ticket = form.get("ticket", "")
            return self._page("action_busy.html", visit, form, 409, error=error, ticket=ticket)
        except ActionError as error:
            return self._form(visit, form, _with_labels(str(error), visit.action), 409)

    def _visit(self, request: web.Request, token: str | None) -> Visit:
        state = self.desk.deps.store.view().only_fleet(request.match_info["fleet"])
        action = request.match_info["action"]
        if state is None or action not in ACTIONS:
            page = self._render("missing.html", title="Not found", why="no such fleet or action")
            raise web.HTTPNotFound(text=page, content_type="text/html")
        return Visit(request, state, ActionName(action), token, "on the status page")

    def _outcome(self, visit: Visit, form: Mapping[str, str], outcome: Outcome) -> web.Response:
        proposal, view = outcome.proposal, outcome.proposal.view
        if not proposal.is_needed:
            words = " ".join(("there is nothing to do.", *proposal.notes))
            return self._form(visit, form, words, 409)
        if outcome.is_done:
            return self._page("action_done.html", visit, form, proposal=proposal)
        return self._page(
            "action_plan.html",
            visit,
            form,
            409 if outcome.has_changed else 200,
            proposal=proposal,
            ticket=outcome.ticket,
            has_changed=outcome.has_changed,
            rows=(*plan_rows.rows_of(view), *plan_rows.later_rows(view)) if view else (),
            totals=plan_rows.totals_of([view.plan]) if view else None,
            blocked=plan_rows.blocked_sentences(view.plan) if view else (),
        )

    def _form(
        self, visit: Visit, form: Mapping[str, str], error: str = "", status: int = 200
    ) -> web.Response:
        try:
            person = self.desk.named_by_proxy(visit.http)
        except NotAllowedError as refusal:
            person, error, status = None, str(refusal), 403
        return self._page(
            "action_form.html",
            visit,
            form,
            status,
            error=error,
            person=person,
            needs_token=person is None and self.desk.access.token_file is not None,
            summary=ACTIONS[visit.action].summary,
            fields=_fields(visit.action),
            max_length=MAX_TEXT_LENGTH,
        )

    def _page(
        self,
        template: str,
        visit: Visit,
        form: Mapping[str, str],
        status: int = 200,
        **values: object,
    ) -> web.Response:
        state, action = visit.state, visit.action
        kept = {one.key: form.get(one.key, "") for one in _fields(action)}
        vms = kept.get("instance") or kept.get("instances")
        text = self._render(
            template,
            title=f"{action.label}{' of' * (len(action.words) > 1)} {(vms or state.label)[:80]}",
            state=state,
            path=quote(state.label, safe=""),
            action=action,
            form=kept,
            **values,
        )
        return web.Response(text=text, status=status, content_type="text/html")


async def read_form(request: web.Request) -> dict[str, str]:
    """Return the fields of a form. Raises an HTTP error for any other body."""
    return dict(parse_qsl(await read_body(request, "application/x-www-form-urlencoded")))


def _fields(action: ActionName) -> list[Parameter]:
    """Return the parameters that the form asks for. The plan shows which approval waits."""
    hidden = {"approval", *(("force", "cancel") if action in _FORCED else ())}
    return [one for one in ACTIONS[action].inputs if one.key not in hidden]


def form_parameters(action: ActionName, form: Mapping[str, str]) -> dict[str, object]:
    """Return the fields of a form as the JSON API gets them."""
    given = ((one, form.get(one.key, "").strip()) for one in _fields(action))
    found = {one.key: _value(one.kind, text) for one, text in given if text}
    return found | {"force": True} if action in _FORCED else found


def _value(kind: Kind, text: str) -> object:
    if kind is Kind.FLAG:
        return {"on": True, "true": True, "false": False}.get(text, text)
    if kind is Kind.NAMES:
        return text.replace(",", " ").split()
    return int(text) if kind is Kind.COUNT and re.fullmatch(r"[0-9]{1,6}", text) else text


def _with_labels(message: str, action: ActionName) -> str:
    """Name the fields of the form in place of the options of the command."""
    for one in _fields(action):
        verb = "tick" if one.kind is Kind.FLAG else "fill in"
        message = message.replace(f"add {one.option}", f"{verb} {one.option}")
        message = re.sub(rf"such as {one.option} ", "such as ", message)
        message = re.sub(rf"(?:{one.option}\b(?!`)|^{one.key}(?=:))", f"“{one.label}”", message)
    return message.replace("--owner", "your name")
