"""What a client without proof can cost the daemon."""

from __future__ import annotations

import asyncio
from collections import Counter
from pathlib import Path
from typing import Any, cast

import aiohttp
import pytest

from controller.engine.spot_notices.intake import Intake, Trust
from controller.engine.spot_notices.nonces import Nonces
from controller.web.server import StatusServer
from controller.web.spot_notices import NoticeRoutes
from tests.features.spot_notices.stand_ins import authority_file
from tests.harness.builders import NOW


@pytest.mark.slow
def test_checks_and_log_lines_are_limited(tmp_path: Path) -> None:
    """A hundred notices are checked in a second, each status is logged once, and a lost file of authorities refuses all."""
    seconds, lines = 0, []
    trust = Trust(authority_file(tmp_path), "metadata.azure.com", lambda: NOW)
    intake = Intake(cast("Any", None), cast("Any", None), Nonces(lambda: seconds), trust)
    routes = NoticeRoutes(intake, lambda: seconds, lambda **facts: lines.append(facts))

    async def post(number: int) -> Counter[int]:
        server, found = await StatusServer.start("127.0.0.1", 0, routes.routes()), Counter[int]()
        async with aiohttp.ClientSession(server.url) as client:
            for _ in range(number):
                async with client.post("/notices/v1/notice", json={"type": "Preempt"}) as answer:
                    found[answer.status] += 1
        await server.stop()
        return found

    assert (asyncio.run(post(102)), len(lines)) == ({403: 100, 429: 2}, 2)
    seconds = 1
    trust.authorities.unlink()
    assert asyncio.run(post(1)) == {503: 1}
