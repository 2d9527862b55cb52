"""The commands that a daemon suggests work for a reader who has nothing but its address."""

from __future__ import annotations

import asyncio
import shlex
from typing import TYPE_CHECKING

import pytest
from aiohttp import ClientSession, web
from aiohttp.test_utils import TestServer

from tests.cli.command_line import Shell
from tests.harness.fakes.browser import running_chromium
from tests.harness.fakes.daemon_process import daemon
from tests.web.action_setup import ANA, token_file

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.slow


def test_remedy_runs_behind_a_proxy(tmp_path: Path) -> None:
    """A remedy has the address and the path of the proxy through which it is read, and runs in an empty directory."""
    host, laptop = Shell(tmp_path / "host"), Shell(tmp_path / "laptop")
    laptop.folder.mkdir()
    host.converged(replicas=3)
    assert host.run("stop", "web-000001").code == 0
    options = (
        "--state",
        ".evenkeel/region.json",
        "--speed",
        "60",
        "--action-tokens",
        str(token_file(host.folder)),
    )

    async def relay(request: web.Request) -> web.Response:
        if request.match_info["path"] == "events":
            return web.Response(status=204)
        address = f"{url}/{request.match_info['path']}?{request.query_string}"
        headers = {
            name: request.headers[name]
            for name in ("Authorization", "Content-Type")
            if name in request.headers
        }
        async with (
            ClientSession() as session,
            session.request(
                request.method, address, data=await request.read() or None, headers=headers
            ) as answer,
        ):
            return web.Response(
                body=await answer.read(), status=answer.status, content_type=answer.content_type
            )

    async def follow() -> None:
        proxy = web.Application()
        proxy.router.add_route("*", "/ops/{path:.*}", relay)
        async with TestServer(proxy) as server:
            address = str(server.make_url("/ops"))
            async with chromium.opened(f"{address}/fleets/web") as page:
                code = page.locator("code", has_text="evenkeel start").first
                while not await code.count():
                    await page.reload()
                words = shlex.split(await code.text_content() or "")
            assert words == ["evenkeel", "start", "web/web-000001", "--server", address]
            ran = await asyncio.to_thread(
                laptop.run, *words[1:], "--yes", env={"EVENKEEL_TOKEN": ANA}
            )
            assert ran.code == 0, ran.err

    with daemon(host.folder, "specs", *options) as running, running_chromium() as chromium:
        url = running.url()
        running.event("pass")
        chromium.run(asyncio.wait_for(follow(), 120))
