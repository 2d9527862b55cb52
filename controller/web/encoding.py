"""Compresses answers for clients that accept gzip, and sends long ones in parts."""

from __future__ import annotations

import re
import zlib
from typing import TYPE_CHECKING

from aiohttp import web

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping

MIN_BYTES = 1024
"""Shorter answers fit into one packet anyway."""

PART_BYTES = 256 * 1024
"""A longer answer is sent in parts of this size while it is produced."""

_LEVEL, _GZIP_FORMAT = 1, 31
"""JSON and metrics shrink to less than a tenth even at the fastest level."""

_REFUSED = re.compile(r"q=0(\.0*)?")


def accepts_gzip(request: web.BaseRequest) -> bool:
    """Return whether ``Accept-Encoding`` allows gzip."""
    entries = request.headers.get("Accept-Encoding", "").lower().replace(" ", "").split(",")
    weights = dict(entry.partition(";")[::2] for entry in entries)
    return not _REFUSED.fullmatch(weights.get("gzip", weights.get("*", "q=0")))


def compress(request: web.BaseRequest, response: web.Response) -> None:
    """Compress the body of a response if it is long enough and the client accepts that."""
    body = response.body
    if not isinstance(body, bytes) or len(body) < MIN_BYTES:
        return
    response.headers["Vary"] = "Accept-Encoding"
    if accepts_gzip(request) and "Content-Encoding" not in response.headers:
        response.body = zlib.compress(body, _LEVEL, _GZIP_FORMAT)
        response.headers["Content-Encoding"] = "gzip"


async def send(
    request: web.Request, pieces: AsyncIterator[bytes], headers: Mapping[str, str]
) -> web.StreamResponse:
    """Answer with the joined pieces. At most one part of them is in memory, however slowly the client reads."""
    part = await _next_part(pieces)
    if len(part) < PART_BYTES:
        response = web.Response(body=part, headers=headers)
        compress(request, response)
        return response
    stream = web.StreamResponse(headers={**headers, "Vary": "Accept-Encoding"})
    packer = zlib.compressobj(_LEVEL, wbits=_GZIP_FORMAT) if accepts_gzip(request) else None
    if packer is not None:
        stream.headers["Content-Encoding"] = "gzip"
    try:
        await stream.prepare(request)
        if request.method == "HEAD":
            return stream
        while part:
            packed = packer.compress(part) + packer.flush(zlib.Z_SYNC_FLUSH) if packer else part
            await stream.write(packed)
            part = await _next_part(pieces)
        await stream.write_eof(packer.flush() if packer else b"")
    except ConnectionError:
        pass  # The client has left.
    return stream


async def _next_part(pieces: AsyncIterator[bytes]) -> bytes:
    taken, size = [], 0
    async for piece in pieces:
        taken.append(piece)
        size += len(piece)
        if size >= PART_BYTES:
            break
    return b"".join(taken)
