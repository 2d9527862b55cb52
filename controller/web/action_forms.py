"""Reads the forms of actions."""

from __future__ import annotations

import re
from datetime import UTC, datetime
from typing import TYPE_CHECKING
from urllib.parse import parse_qsl

from aiohttp import web

from controller.engine.actions.proposals import ActionError, ActionName, ActionRequest

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.engine.actions.proposals import Person

MAX_FORM_BYTES = 8 * 1024
MAX_REASON_LENGTH = 200
_FORM = "application/x-www-form-urlencoded"
_TIME = re.compile(r"[2-8]\d{3}-\d\d-\d\dT\d\d:\d\d(?::\d\d)?", re.ASCII)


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
