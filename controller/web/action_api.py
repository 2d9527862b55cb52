"""Actions in the JSON API. A request with parameters returns the plan and a ticket; a second one with the ticket carries it out."""

from __future__ import annotations

import json
from functools import partial
from typing import TYPE_CHECKING

from aiohttp import web

from controller.engine.actions.requests import ActionError, BadRequestError, BusyError
from controller.engine.actions.table import ACTIONS, ActionName
from controller.formats.views import plan_rows
from controller.web.action_desk import NO_TOKENS, Visit, read_body
from controller.web.api import API_VERSION, fleet_not_found, json_response
from controller.web.identity import NotAllowedError, OtherTeamError, TokenFileError

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.engine.daemon.state_store import StateSnapshot
    from controller.formats.views.plan_rows import PlanView
    from controller.web.action_desk import ActionDesk, Outcome
    from providers.base import Document, Json

PATH = "/api/v1/fleets/{fleet}/actions/{action}"

CODES: Mapping[str, tuple[int, str]] = {
    "BadRequest": (400, "A parameter or the body is invalid."),
    "Unauthorized": (401, "Neither a valid token nor a user who may act."),
    "Forbidden": (403, "The fleet is not among those of the person, or another site has sent the request."),
    "ActionsOff": (403, "The daemon was started without actions."),
    "UnknownAction": (404, "There is no such action."),
    "Refused": (409, "The state of the fleet does not allow it, the ticket is no longer valid, or Azure has refused."),
    "EditByHand": (409, "The daemon cannot write the spec. The answer has the edit and the plan."),
    "PlanChanged": (409, "The plan would now do more than was shown. The answer has the new plan and ticket."),
    "Busy": (503, "A deletion is running. Send the same ticket again."),
    "Unavailable": (503, "The daemon cannot read its tokens."),
}  # fmt: skip
"""The ``code`` of each refusal, with its status and its meaning."""

_TIMED = "Until then, add an end to scale the fleet at once:"


def action_routes(desk: ActionDesk | None) -> tuple[web.RouteDef, ...]:
    """Return the route of all actions. Without a desk it only says that they are off."""
    return (web.post(PATH, partial(_post, desk)),)


async def _post(desk: ActionDesk | None, request: web.Request) -> web.Response:
    if desk is None:
        hint = "start it with --action-tokens or --user-header"
        return _refusal("ActionsOff", "the daemon accepts no actions", hint)
    if desk.is_from_other_site(request):
        return _refusal("Forbidden", "actions are not accepted from other sites")
    view, name = desk.deps.store.view(), request.match_info["fleet"]
    action = request.match_info["action"]
    if action not in ACTIONS:
        return _refusal("UnknownAction", "no such action", f"there are {', '.join(ACTIONS)}")
    state = view.only_fleet(name)
    if state is None:
        return _without_fleet(view, name)
    scheme, _, token = request.headers.get("Authorization", "").partition(" ")
    token = token if scheme.lower() == "bearer" else ""
    visit = Visit(request, state, ActionName(action), token, "through the API")
    try:
        return _answer(await _outcome(desk, visit))
    except (NotAllowedError, TokenFileError, ActionError) as error:
        return _failure(error)


def _without_fleet(view: StateSnapshot, name: str) -> web.Response:
    labels = ", ".join(one.label for one in view.fleets_called(name))
    if not labels:
        return fleet_not_found(view, name)
    return _refusal(
        "BadRequest", f"several fleets are called {name}", f"name one of them: {labels}"
    )


async def _outcome(desk: ActionDesk, visit: Visit) -> Outcome:
    # A form cannot have this type, and a script of another site cannot send it without a permission that it never gets.
    text = await read_body(visit.http, "application/json")
    try:
        body = json.loads(text or "{}")
    except ValueError, RecursionError:
        body = None
    if not isinstance(body, dict):
        raise BadRequestError("the body must be a JSON object")
    if "ticket" not in body:
        return await desk.propose(visit, body)
    if len(body) > 1 or not isinstance(body["ticket"], str):
        raise BadRequestError("a confirmation has only the ticket of its plan, as text")
    return await desk.confirm(visit, body["ticket"])


def _failure(error: Exception) -> web.Response:
    if isinstance(error, ActionError):
        code = {BadRequestError: "BadRequest", BusyError: "Busy"}.get(type(error), "Refused")
        return _refusal(code, error.message, error.hint)
    if isinstance(error, TokenFileError):
        return _refusal("Unavailable", NO_TOKENS)
    return _refusal(
        "Forbidden" if isinstance(error, OtherTeamError) else "Unauthorized", str(error)
    )


def _refusal(code: str, error: str, hint: str = "", more: Document | None = None) -> web.Response:
    document = {**(more or {}), "code": code, "error": error, "hint": hint}
    response = json_response(document, status=CODES[code][0])
    if code == "Unauthorized":
        response.headers["WWW-Authenticate"] = "Bearer"
    return response


def _answer(outcome: Outcome) -> web.Response:
    document = _document(outcome)
    if by_hand := outcome.proposal.by_hand:
        return _refusal("EditByHand", by_hand, _TIMED, document)
    if outcome.has_changed:
        return _refusal("PlanChanged", "the plan has changed since it was shown", "", document)
    return json_response(document)


def _document(outcome: Outcome) -> Document:
    proposal = outcome.proposal
    request, edit = proposal.request, proposal.edit
    return {
        "apiVersion": API_VERSION,
        "kind": "Action",
        "action": str(request.action),
        "fleet": proposal.fleet.title,
        "parameters": request.parameters(),
        "by": request.person.name,
        "what": proposal.what,
        "changed": proposal.is_needed,
        "done": outcome.is_done,
        "headline": proposal.headline,
        "warnings": list(proposal.warnings),
        "notes": list(proposal.notes),
        "edit": {"file": edit.file, "diff": edit.diff} if edit else None,
        "plan": _plan(proposal.view) if proposal.view else None,
        "details": proposal.decided.change.document if proposal.decided else {},
        **({"ticket": outcome.ticket} if outcome.ticket else {}),
    }


def _plan(view: PlanView) -> Json:
    totals, approval = plan_rows.totals_of([view.plan]), view.plan.approval
    rows = [(row, False) for row in plan_rows.rows_of(view)]
    rows += [(row, True) for row in plan_rows.later_rows(view)]
    keys = ("symbol", "name", "place", "size", "priority", "reason", "why")
    return {
        "summary": f"{totals.line} {totals.rest}".strip(),
        "add": totals.create,
        "change": totals.change,
        "destroy": totals.delete,
        "changes": [
            {**{key: str(getattr(row, key)) for key in keys}, "later": is_later}
            for row, is_later in rows
        ],
        "blocked": [*plan_rows.blocked_sentences(view.plan)],
        "approval": {"token": approval.token, "why": approval.why, "given": approval.given}
        if approval
        else None,
    }
