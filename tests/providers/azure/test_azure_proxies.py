"""What requests to Azure take from the environment: the proxy, but no password from ``~/.netrc``."""

from __future__ import annotations

import http.server
import subprocess
import sys
from typing import TYPE_CHECKING, ClassVar

import pytest

from controller.engine.system.clock import WallClock
from providers.emulator.certificate import make_certificates
from tests.harness.loopback import serving
from tests.harness.source_files import ROOT

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.slow

LOG_IN = """\
import asyncio, sys
from azure.core import AzureClouds
from providers.azure.http.identity import Cloud, credential_of

async def main():
    authority = sys.argv[1].removeprefix("https://")
    cloud = Cloud(AzureClouds.AZURE_PUBLIC_CLOUD, "", (), authority)
    names = ("AZURE_TENANT_ID", "AZURE_CLIENT_ID", "AZURE_CLIENT_SECRET")
    async with credential_of(dict.fromkeys(names, "a"), cloud) as credential:
        await credential.get_token("a/.default")

asyncio.run(main())
"""
LIST_LEASES = """\
import asyncio, sys
from providers.azure.leases import AzureLeases, LeaseAccess
from providers.leases import LeaseAddress

async def main():
    address = LeaseAddress.parse(f"{sys.argv[1]}/account/leases")
    leases = AzureLeases(address, LeaseAccess(key="a2V5"), call_seconds=30)
    await leases.list_leases()
    await leases.close()

asyncio.run(main())
"""


class Recorder(http.server.BaseHTTPRequestHandler):
    """Answers as a proxy, a login endpoint or an empty storage account, and keeps the headers of all requests."""

    requests: ClassVar[list[dict[str, str]]] = []

    def _answer(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length") or 0))
        self.requests.append({name.lower(): value for name, value in self.headers.items()})
        token = "/token" in self.path
        body = (
            b'{"access_token": "a", "expires_in": 3600}'
            if token
            else b"<Results><Blobs/></Results>"
        )
        self.send_response(200)
        self.send_header("Content-Type", "application/json" if token else "application/xml")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = _answer  # noqa: N815 -- names required by http.server

    def log_message(self, *_args: object) -> None:
        """Log nothing."""


@pytest.fixture(name="home")
def _home(tmp_path: Path) -> Path:
    """A home directory whose .netrc has a password for every host."""
    (tmp_path / ".netrc").write_text("default login anonymous password me@example.com\n")
    (tmp_path / ".netrc").chmod(0o600)
    Recorder.requests.clear()
    return tmp_path


def run(script: str, url: str, home: Path, **variables: str) -> None:
    """Run a script that sends requests to this URL."""
    ran = subprocess.run(  # noqa: S603 -- a script of this test
        [sys.executable, "-c", script, url],
        env={"HOME": str(home), "PYTHONPATH": str(ROOT), **variables},
        capture_output=True,
        text=True,
        check=False,
    )
    assert ran.returncode == 0, ran.stderr


def test_login_gets_no_password(home: Path) -> None:
    """A ``default`` entry in ~/.netrc is not sent to the login endpoint."""
    ca_file, context = make_certificates(home, "127.0.0.1", WallClock().now)
    with serving(Recorder, context) as url:
        run(LOG_IN, url, home, SSL_CERT_FILE=str(ca_file))
    assert Recorder.requests
    assert not any("authorization" in headers for headers in Recorder.requests)


def test_leases_use_the_key(home: Path) -> None:
    """Requests for leases are signed with the account key, whatever ~/.netrc contains."""
    with serving(Recorder) as url:
        run(LIST_LEASES, url, home)
    assert [one["authorization"].split()[0] for one in Recorder.requests] == ["SharedKey"]


def test_proxy_of_the_environment_is_used(home: Path) -> None:
    """Requests go through the proxy in HTTP_PROXY, with its password, unless NO_PROXY lists the host."""
    with serving(Recorder) as url:
        proxy = url.replace("http://", "http://me:secret@")
        run(LIST_LEASES, url, home, HTTP_PROXY=proxy)
        run(LIST_LEASES, url, home, HTTP_PROXY=proxy, NO_PROXY="127.0.0.1")
    through, direct = Recorder.requests
    assert through["proxy-authorization"] == "Basic bWU6c2VjcmV0"
    assert "proxy-authorization" not in direct
