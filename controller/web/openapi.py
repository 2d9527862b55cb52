"""The OpenAPI document of the JSON API. The actions in it are generated from ``ACTIONS``."""

from __future__ import annotations

import json
from collections import defaultdict
from typing import TYPE_CHECKING, Any

from aiohttp import web

from controller.engine.actions.table import ACTIONS, MAX_COUNT, MAX_TEXT_LENGTH, Kind
from controller.web.action_api import CODES, PATH
from controller.web.action_desk import TICKET_SECONDS

if TYPE_CHECKING:
    from controller.engine.actions.table import ActionName, Definition

_Object = dict[str, Any]

_DESCRIPTION = f"""Reading needs no token. Actions are off unless the daemon has `--action-tokens` or `--user-header`.

An action takes two requests to the same path. The first has the parameters, changes nothing, and returns the plan with a \
`ticket`. The second has only that ticket, and carries out the plan unless it would now do more than was shown. A ticket is \
valid once, for {TICKET_SECONDS / 60:.0f} minutes and for one person. Messages name parameters like the options of the commands: \
`--delete-data-disks` is `deleteDataDisks`. Each replica passes a request about one fleet on to the one that has its lease."""

_LIST = ("fleet", "labelSelector", "fieldSelector", "limit", "continue")
_READS: dict[str, tuple[str, tuple[str, ...]]] = {
    "/api/v1/daemon": ("The status of the daemon and of its spec sources.", ()),
    "/api/v1/fleets": ("All fleets, like `get fleets -o json`.", _LIST),
    "/api/v1/instances": ("All VMs, like `get vms -o json`.", _LIST),
    "/api/v1/events": ("The latest events, like `get events -o json`.", ("fleet",)),
    "/api/v1/fleets/{fleet}": ("One fleet, like `describe -o json`.", ()),
    "/api/v1/fleets/{fleet}/describe": ("The text of `describe`.", ("width",)),
    "/api/v1/fleets/{fleet}/explain": (
        "The reasons for the plan, or for the state or the deletion of a VM, like `explain`.",
        ("instance", "form", "width"),
    ),
    "/api/v1/fleets/{fleet}/rollout": ("Like `rollout status`.", ("form", "width")),
    "/api/v1/fleets/{fleet}/rollout/history": ("Like `rollout history -o json`.", ()),
    "/api/v1/openapi.json": ("This document.", ()),
}
_QUERY = {
    "fleet": "Only this fleet.",
    "labelSelector": "Only fleets with these labels, as in `-l`.",
    "fieldSelector": "Only items with these values, such as `state=Running`.",
    "limit": "The most items in the answer.",
    "continue": "`metadata.continue` of the page before.",
    "instance": "The name of a VM.",
    "form": "`text` for the text of the command in place of JSON.",
    "width": "The columns of the text.",
}

_TEXT, _FLAG, _NUMBER = {"type": "string"}, {"type": "boolean"}, {"type": "integer"}
_LINE = {**_TEXT, "maxLength": MAX_TEXT_LENGTH}
_TEXTS = {"type": "array", "items": _TEXT}
_TYPES: dict[Kind, _Object] = {
    Kind.TEXT: _LINE,
    Kind.NAMES: {"type": "array", "items": _LINE, "minItems": 1},
    Kind.FLAG: _FLAG,
    Kind.COUNT: {**_NUMBER, "minimum": 0, "maximum": MAX_COUNT},
    Kind.DURATION: {**_TEXT, "pattern": r"^(\d+d)?(\d+h)?(\d+m)?$"},
    Kind.TIME: _LINE,
}


def openapi_routes() -> tuple[web.RouteDef, ...]:
    """Return the route of the document."""

    async def document(_request: web.Request) -> web.Response:
        return web.Response(text=openapi_text(), content_type="application/json")

    return (web.get("/api/v1/openapi.json", document),)


def openapi_text() -> str:
    """Return the document as JSON."""
    reads = {path: _read(path, *row) for path, row in _READS.items()}
    actions = {PATH.replace("{action}", name): _action(name, one) for name, one in ACTIONS.items()}
    document = {
        "openapi": "3.1.0",
        "info": {"title": "Evenkeel", "version": "v1", "description": _DESCRIPTION},
        "paths": reads | actions,
        "components": {
            "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}},
            "parameters": {
                "fleet": {
                    "name": "fleet",
                    "in": "path",
                    "required": True,
                    "description": "The name of a fleet, or `GROUP%2FNAME` if several have it.",
                    "schema": _TEXT,
                }
            },
            "responses": _responses(),
            "schemas": _schemas(),
        },
    }
    return json.dumps(document, indent=1) + "\n"


def _ref(section: str, name: str) -> _Object:
    return {"$ref": f"#/components/{section}/{name}"}


def _json(schema: _Object) -> _Object:
    return {"content": {"application/json": {"schema": schema}}}


def _object(properties: _Object, *, optional: tuple[str, ...] = ()) -> _Object:
    required = [name for name in properties if name not in optional]
    return {"type": "object", "properties": properties, "required": required}


def _or_null(schema: _Object) -> _Object:
    return {**schema, "type": [schema["type"], "null"]}


def _said(schema: _Object, description: str) -> _Object:
    return {**schema, "description": description}


def _read(path: str, summary: str, query: tuple[str, ...]) -> _Object:
    parameters = [_ref("parameters", "fleet")] if "{fleet}" in path else []
    parameters += [
        {"name": name, "in": "query", "description": _QUERY[name], "schema": _TEXT}
        for name in query
    ]
    responses = {"200": {"description": "OK"}, "default": _ref("responses", "Error")}
    return {"get": {"summary": summary, "parameters": parameters, "responses": responses}}


def _action(name: ActionName, definition: Definition) -> _Object:
    inputs = definition.inputs
    parameters = _object(
        {one.key: _said(_TYPES[one.kind], one.help) for one in inputs},
        optional=tuple(one.key for one in inputs if not one.is_required),
    )
    body = {"oneOf": [{**parameters, "additionalProperties": False}, _ref("schemas", "Ticket")]}
    operation = {
        "operationId": name,
        "summary": definition.summary,
        "description": f"Writes {definition.writes}.",
        # Without a token, a proxy names the user.
        "security": [{"token": []}, {}],
        "parameters": [_ref("parameters", "fleet")],
        "requestBody": {"required": True, **_json(body)},
        "responses": {"200": _ref("responses", "Action"), "default": _ref("responses", "Error")},
    }
    return {"post": operation}


def _responses() -> _Object:
    by_status = defaultdict(list)
    for code, (status, meaning) in CODES.items():
        by_status[status].append(f"- {status} `{code}`: {meaning}")
    codes = "\n".join(line for lines in by_status.values() for line in lines)
    others = "Without a `code`: 404 for an unknown fleet, and 503 if the daemon with its lease does not answer."
    return {
        "Action": {"description": "The plan, or the result.", **_json(_ref("schemas", "Action"))},
        "Error": {"description": f"{codes}\n\n{others}", **_json(_ref("schemas", "Error"))},
    }


def _schemas() -> _Object:
    texts = ("name", "place", "size", "priority", "reason", "why")
    change = {
        "symbol": {"enum": ["+", "-", "~", "-/+"]},
        **dict.fromkeys(texts, _TEXT),
        "later": _said(_FLAG, "It is a step of a later pass."),
    }
    plan = {
        "summary": _TEXT,
        **dict.fromkeys(("add", "change", "destroy"), _NUMBER),
        "changes": {"type": "array", "items": _object(change)},
        "blocked": _TEXTS,
        "approval": _or_null(_object({"token": _TEXT, "why": _TEXT, "given": _FLAG})),
    }
    action = {
        **dict.fromkeys(("apiVersion", "kind", "action", "fleet"), _TEXT),
        "parameters": _said(
            {"type": "object"}, "Those of the request, with a duration as `until`."
        ),
        "by": _said(_TEXT, "The name in the audit trail."),
        "what": _said(_TEXT, "The sentence in the audit trail."),
        "changed": _said(_FLAG, "False if there is nothing to do. Then there is no ticket."),
        "done": _said(_FLAG, "It was carried out."),
        "headline": _TEXT,
        "warnings": _TEXTS,
        "notes": _TEXTS,
        "edit": _or_null(_object({"file": _TEXT, "diff": _TEXT})),
        "plan": _said(_or_null(_object(plan)), "The plan after the action; null for `pause`."),
        "details": _said({"type": "object"}, "What the command prints with `-o json`."),
        "ticket": _TEXT,
    }
    error = {"error": _TEXT, "hint": _TEXT, "code": {"enum": list(CODES)}}
    return {
        "Ticket": {**_object({"ticket": _TEXT}), "additionalProperties": False},
        "Action": _object(action, optional=("ticket",)),
        "Error": _object(error, optional=("hint", "code")),
    }
