"""``POST /notices/v1/nonce`` and ``POST /notices/v1/notice``. They have a server of their own, so that VMs cannot read the status."""

from __future__ import annotations

import asyncio
import json
from http import HTTPStatus
from typing import TYPE_CHECKING

from aiohttp import web

from controller.core.model.spot_notices import NoticeType
from controller.engine.spot_notices.intake import RefusedError

if TYPE_CHECKING:
    from collections.abc import Callable

    from controller.engine.spot_notices.intake import Intake

MAX_BYTES = 16_384
"""Azure's documents have about 4,000 bytes."""
_READ_SECONDS = 5.0
_CHECKS_PER_SECOND = 100
"""Limits the CPU time that clients without proof can take from the passes."""
_LOG_SECONDS = 60.0


class NoticeRoutes:
    """The routes. ``seconds`` is a monotonic clock, and ``log`` writes a line with facts."""

    def __init__(
        self, intake: Intake, seconds: Callable[[], float], log: Callable[..., None]
    ) -> None:
        self._intake = intake
        self._seconds = seconds
        self._log = log
        self._second, self._checks = 0, 0
        self._logged_at: dict[HTTPStatus, float] = {}

    def routes(self) -> tuple[web.RouteDef, ...]:
        """Return both routes."""
        return (
            web.post("/notices/v1/nonce", self._nonce),
            web.post("/notices/v1/notice", self._notice),
        )

    async def _nonce(self, request: web.Request) -> web.Response:
        try:
            kind, _ = await _read(request)
        except RefusedError as error:
            return self._refused(request, error)
        return web.json_response({"nonce": self._intake.nonces.give(kind)})

    async def _notice(self, request: web.Request) -> web.Response:
        try:
            kind, signature = await _read(request)
            self._count_check()
            fleet, name, is_new = self._intake.accept(kind, signature)
        except RefusedError as error:
            return self._refused(request, error)
        if is_new:
            self._log(fleet=fleet, instance=name, type=str(kind))
        return web.json_response({"instance": name}, status=HTTPStatus.ACCEPTED)

    def _count_check(self) -> None:
        second = int(self._seconds())
        self._second, self._checks = second, self._checks + 1 if second == self._second else 1
        if self._checks > _CHECKS_PER_SECOND:
            raise RefusedError(HTTPStatus.TOO_MANY_REQUESTS, "too many notices; try again")

    def _refused(self, request: web.Request, error: RefusedError) -> web.Response:
        """Answer with the reason. Each status is logged once a minute, because anybody can cause it."""
        now, before = self._seconds(), self._logged_at.get(error.status)
        if before is None or now >= before + _LOG_SECONDS:
            self._logged_at[error.status] = now
            self._log(warning=True, refused=str(error), client=request.remote)
        return web.json_response({"error": str(error)}, status=error.status)


async def _read(request: web.Request) -> tuple[NoticeType, str]:
    length = request.content_length
    if length is None or length > MAX_BYTES or "Content-Encoding" in request.headers:
        why = f"send an uncompressed body with a Content-Length of at most {MAX_BYTES}"
        raise RefusedError(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, why)
    try:
        async with asyncio.timeout(_READ_SECONDS):
            body = json.loads(await request.content.readexactly(length))
        return NoticeType(body["type"]), str(body.get("signature", ""))
    except (ValueError, KeyError, TypeError, RecursionError, EOFError, OSError) as error:
        why = f"send a JSON object whose type is {' or '.join(NoticeType)}"
        raise RefusedError(HTTPStatus.BAD_REQUEST, why) from error
