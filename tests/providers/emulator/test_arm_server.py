"""The emulator as a server: TLS, time, saving, traffic files, and its command."""

from __future__ import annotations

import asyncio
import json
import os
import signal
import socket
import ssl
import subprocess
from pathlib import Path
from typing import Any
from urllib.request import Request, urlopen

import aiohttp
import pytest
from click.testing import CliRunner

from controller.cli.main import cli
from providers.emulator.http.emulator import Settings
from providers.emulator.server import Saver, ScaledClock, Server
from providers.emulator.services import make_emulator
from providers.emulator.traffic import Traffic
from tests.harness.fakes.arm_clients import (
    RESOURCE_GROUP,
    SCALE_SET,
    VM,
    VMS,
    a_client,
    a_client_with_scale_set,
    a_scale_set,
    a_vm,
)
from tests.harness.fakes.arm_server import client_context, serve_https
from tests.harness.preloaded_program import preloaded
from tests.providers.region_setup import an_empty_region, run

pytestmark = pytest.mark.slow

AUTHORIZED = {"Authorization": "Bearer any"}
QUERY = "?api-version=2024-07-01"


async def put_status(session: aiohttp.ClientSession, url: str, body: object) -> int:
    """PUT a JSON body and return the status."""
    async with session.put(url + QUERY, json=body, headers=AUTHORIZED) as answer:
        await answer.read()
        return answer.status


def test_certificate_needs_its_ca(tmp_path: Path) -> None:
    """Only clients that trust the emulator's CA accept its certificate."""

    async def story() -> None:
        async with (
            serve_https(Server(a_client().emulator), tmp_path) as (url, ca_file),
            aiohttp.ClientSession() as session,
        ):
            for host in (url, url.replace("localhost", "127.0.0.1")):
                async with session.get(
                    f"{host}/metadata/endpoints", ssl=client_context(ca_file)
                ) as answer:
                    assert answer.status == 200
            with pytest.raises(aiohttp.ClientConnectorCertificateError):
                await session.get(f"{url}/metadata/endpoints", ssl=ssl.create_default_context())

    run(story())


def test_private_key_is_not_stored(tmp_path: Path) -> None:
    """No private key remains on disk."""

    async def story() -> None:
        async with serve_https(Server(a_client().emulator), tmp_path):
            pass

    run(story())
    assert [path.name for path in tmp_path.iterdir()] == ["ca.pem"]
    assert "PRIVATE" not in (tmp_path / "ca.pem").read_text()


def test_long_polling_urls_work(tmp_path: Path) -> None:
    """A polling URL of 3,000 characters works over a real connection."""

    async def story() -> None:
        async with (
            serve_https(Server(a_client_with_scale_set().emulator), tmp_path) as (url, ca_file),
            aiohttp.ClientSession(
                connector=aiohttp.TCPConnector(ssl=client_context(ca_file))
            ) as session,
        ):
            async with session.put(url + VM + QUERY, json=a_vm(), headers=AUTHORIZED) as creation:
                polling = creation.headers["Azure-AsyncOperation"]
                assert polling.startswith(f"{url}/subscriptions/")
            async with session.get(polling, headers=AUTHORIZED) as poll:
                assert (await poll.json())["status"] == "InProgress"
            async with session.delete(url + VM + QUERY, headers=AUTHORIZED) as deletion:
                assert (deletion.status, await deletion.read()) == (202, b"")

    run(story())


def test_time_follows_the_speed() -> None:
    """The region's time follows the machine's clock, multiplied by the speed, and never goes back."""
    emulator = make_emulator(an_empty_region(), Settings(speed=60))
    readings = iter([100.0, 101.0, 100.5, 103.0])
    clock = ScaledClock(emulator, lambda: next(readings))
    times = []
    for _ in range(3):
        clock.sync()
        times.append(emulator.now)
    assert times == [60.0, 60.0, 210.0]


def test_control_route_advances_time() -> None:
    """The control route returns the region's time and can advance it."""
    client = a_client(Settings(speed=0))
    assert client.send("GET", "/evenkeel/clock", authorization="").json["elapsedSeconds"] == 0
    response = client.send("POST", "/evenkeel/clock", {"advance": 90}, authorization="")
    assert response.json["now"] == "2026-11-21T12:01:30.0000000+00:00"
    for invalid in (-1, "soon", True, None):
        assert client.send("POST", "/evenkeel/clock", {"advance": invalid}).status == 400


def test_requests_share_one_save(tmp_path: Path) -> None:
    """A response is sent after the region was saved; concurrent requests share one save."""
    emulator = a_client_with_scale_set().emulator
    saved_counts: list[int] = []

    async def story() -> None:
        saver = Saver(emulator, lambda: saved_counts.append(len(list(emulator.world.vms))))
        async with (
            serve_https(Server(emulator, saver=saver), tmp_path) as (url, ca_file),
            aiohttp.ClientSession(
                connector=aiohttp.TCPConnector(ssl=client_context(ca_file))
            ) as session,
        ):
            urls = [f"{url}{VMS}/web-{number:06d}" for number in range(20)]
            statuses = await asyncio.gather(*(put_status(session, one, a_vm()) for one in urls))
            assert statuses == [201] * 20
            assert saved_counts[-1] == 20
            before = len(saved_counts)
            async with session.get(url + VMS + QUERY, headers=AUTHORIZED) as listed:
                assert len((await listed.json())["value"]) == 20
            assert len(saved_counts) == before

    run(story())
    assert len(saved_counts) <= 20


def test_failed_save_is_reported(tmp_path: Path) -> None:
    """If the region cannot be saved, the request fails, and the server continues."""
    emulator = a_client().emulator
    full = [OSError("No space left on device")]

    def save() -> None:
        if full:
            raise full.pop()

    async def story() -> None:
        async with (
            serve_https(Server(emulator, saver=Saver(emulator, save)), tmp_path) as (url, ca_file),
            aiohttp.ClientSession(
                connector=aiohttp.TCPConnector(ssl=client_context(ca_file))
            ) as session,
        ):
            place = {"location": "westeurope"}
            assert [await put_status(session, url + RESOURCE_GROUP, place) for _ in range(2)] == [
                500,
                200,
            ]

    run(story())


def test_traffic_is_written_to_files(tmp_path: Path) -> None:
    """Each exchange is written to a file in the format of Microsoft's validator, without secrets."""
    client = a_client_with_scale_set()

    async def story() -> None:
        server = Server(client.emulator, traffic=Traffic(tmp_path / "traffic"))
        async with (
            serve_https(server, tmp_path) as (url, ca_file),
            aiohttp.ClientSession(
                connector=aiohttp.TCPConnector(ssl=client_context(ca_file))
            ) as session,
        ):
            assert await put_status(session, url + VM, a_vm()) == 201
            await (await session.get(f"{url}/metadata/endpoints")).read()

    run(story())
    (file,) = (tmp_path / "traffic").iterdir()
    assert file.name == "000001-PUT-virtualMachines-web-000001.json"
    exchange = json.loads(file.read_text())
    request, response = exchange["liveRequest"], exchange["liveResponse"]
    assert (request["method"], response["statusCode"]) == ("PUT", "201")
    assert request["url"].endswith(f"{VM}{QUERY}")
    assert request["headers"]["authorization"] == "REDACTED"
    assert request["body"]["properties"]["osProfile"]["adminPassword"] == "REDACTED"
    assert response["body"]["properties"]["provisioningState"] == "Creating"


def start(folder: Path, *words: str) -> tuple[subprocess.Popen[str], dict[str, Any]]:
    """Start the command in a directory; return the process and its first line of output."""
    process = subprocess.Popen(  # noqa: S603 -- our own program
        [*preloaded(), "emulator", "--port", "0", *words],
        cwd=folder,
        env=dict(os.environ, PYTHONPATH=str(Path.cwd())),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    assert process.stdout is not None
    return process, json.loads(process.stdout.readline())


def send_request(url: str, method: str, path: str, body: object = None) -> int:
    """Send one request over HTTP and return its status."""
    content = None if body is None else json.dumps(body).encode()
    request = Request(url + path + QUERY, content, AUTHORIZED, method=method)  # noqa: S310 -- http
    with urlopen(request) as answer:  # noqa: S310 -- a loopback server
        return int(answer.status)


def test_command_serves_until_sigterm(tmp_path: Path) -> None:
    """The command prints one line, serves until SIGTERM, and continues from its file when restarted."""
    for status in (201, 200):
        process, ready = start(tmp_path, "--http")
        try:
            assert list(ready) == ["url", "caFile", "subscription", "tenant", "location"]
            assert ready["caFile"] is None
            assert send_request(ready["url"], "PUT", SCALE_SET, a_scale_set()) == status
        finally:
            process.send_signal(signal.SIGTERM)
            out, err = process.communicate(timeout=20)
        assert (process.returncode, out) == (0, "")
        assert err == "evenkeel: simulated region kept in .evenkeel/region.json\n"


def test_command_creates_a_certificate(tmp_path: Path) -> None:
    """Without --http the command serves HTTPS and prints the path of its CA certificate."""
    process, ready = start(tmp_path, "--state", "none")
    try:
        ca_file = Path(ready["caFile"])
        assert ca_file == (tmp_path / ".evenkeel/emulator/ca.pem").resolve()
        url = f"{ready['url']}/metadata/endpoints?api-version=2022-09-01"
        with urlopen(url, context=client_context(ca_file)) as answer:  # noqa: S310 -- a loopback server
            assert json.load(answer)["resourceManager"] == ready["url"]
    finally:
        process.terminate()
        _, err = process.communicate(timeout=20)
    assert err == "evenkeel: simulated region in memory only\n"


def test_locked_file_is_refused(tmp_path: Path) -> None:
    """A second emulator with the same file ends with exit code 75."""
    process, _ = start(tmp_path, "--http")
    try:
        state = str(tmp_path / ".evenkeel/region.json")
        second = CliRunner().invoke(cli, ["emulator", "--http", "--state", state])
    finally:
        process.terminate()
        process.communicate(timeout=20)
    assert second.exit_code == 75
    assert "in use by another command" in second.output


def test_used_port_is_reported() -> None:
    """If the port is in use, the error names it and the option to change it."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = str(listener.getsockname()[1])
        arguments = ["emulator", "--http", "--state", "none", "--port", port]
        result = CliRunner().invoke(cli, arguments)
    assert result.exit_code == 1
    assert f"cannot listen on 127.0.0.1:{port}" in result.output
    assert "--port" in result.output


@pytest.mark.parametrize(
    ("words", "code", "message"),
    [
        (["--speed", "-1"], 64, "--speed"),
        (["--throttle", "sometimes"], 64, "--throttle"),
        (["--scenario", "missing.yaml"], 1, "missing.yaml: "),
    ],
)
def test_invalid_options_are_reported(words: list[str], code: int, message: str) -> None:
    """An invalid option is reported before the command serves requests."""
    result = CliRunner().invoke(cli, ["emulator", "--state", "none", *words])
    assert (result.exit_code, "Traceback" in result.output) == (code, False)
    assert message in result.output


def test_bug_is_reported_without_traceback(tmp_path: Path) -> None:
    """A bug in the emulator causes a 500 with one sentence; the next request is answered."""
    emulator = a_client().emulator
    del emulator.region.world.own_locks

    async def story() -> None:
        async with (
            serve_https(Server(emulator), tmp_path) as (url, ca_file),
            aiohttp.ClientSession(
                connector=aiohttp.TCPConnector(ssl=client_context(ca_file))
            ) as session,
        ):
            url_of_group = url + RESOURCE_GROUP + QUERY
            async with session.put(
                url_of_group, json={"location": "westus"}, headers=AUTHORIZED
            ) as answer:
                error = (await answer.json())["error"]
            assert (answer.status, error["code"]) == (500, "InternalServerError")
            assert error["message"].startswith("Internal error of the emulator: AttributeError at ")
            async with session.get(url + VMS + QUERY, headers=AUTHORIZED) as listed:
                assert (await listed.json())["error"]["code"] == "ResourceGroupNotFound"

    run(story())
