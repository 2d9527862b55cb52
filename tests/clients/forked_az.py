"""Runs az commands against a new emulator, each in a fork of this process, so that modules are imported once."""

from __future__ import annotations

import gc
import importlib
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import traceback
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

from tests.clients.command_lists import Answer

if TYPE_CHECKING:
    from collections.abc import Iterator

TIMEOUT = 180
SPEED = 600

SETTINGS = {
    "AZURE_CORE_AUTO_UPGRADE": "no",
    "AZURE_CORE_COLLECT_TELEMETRY": "false",
    "AZURE_CORE_ENCRYPT_TOKEN_CACHE": "false",
    "AZURE_CORE_INSTANCE_DISCOVERY": "false",
    "AZURE_CORE_NO_COLOR": "1",
    "AZURE_CORE_OUTPUT": "json",
    "AZURE_CORE_SURVEY_MESSAGE": "no",
    "AZURE_EXTENSION_USE_DYNAMIC_INSTALL": "no",
}
_used_once: set[str] = set()


@contextmanager
def confined(home: Path) -> Iterator[None]:
    """Keep az's files in ``home``, which becomes the working directory, and its requests on this machine."""
    with socket.socket() as closed:
        # A port that is ours and accepts nothing is the proxy for all other hosts.
        closed.bind(("127.0.0.1", 0))
        proxy = f"http://127.0.0.1:{closed.getsockname()[1]}"
        proxies = {"HTTPS_PROXY": proxy, "HTTP_PROXY": proxy, "NO_PROXY": "localhost,127.0.0.1"}
        os.environ.update(SETTINGS | proxies | {key.lower(): one for key, one in proxies.items()})
        os.environ.update(
            HOME=str(home),
            AZURE_CONFIG_DIR=str(home / "az"),
            REQUESTS_CA_BUNDLE=str(home / "certificates" / "ca.pem"),
        )
        os.chdir(home)
        yield


@contextmanager
def logged_in(evenkeel: Path) -> Iterator[None]:
    """Start an emulator on a free port and log az in. Its log is ``emulator.log``."""
    options = f"--port 0 --state none --throttle off --speed {SPEED} --certificates certificates"
    with (
        Path("emulator.log").open("a") as log,
        subprocess.Popen(  # noqa: S603 - our own program
            [evenkeel, "emulator", *options.split()], stdout=subprocess.PIPE, stderr=log
        ) as process,
    ):
        try:
            ready = json.loads(process.stdout.readline() or "null")
            if ready is None:
                raise SystemExit(f"the emulator did not start: {Path(log.name).read_text()}")
            _log_in(ready["url"], ready["tenant"])
            yield
        finally:
            process.terminate()


def _log_in(url: str, tenant: str) -> None:
    cloud = f"LOCAL{url.rpartition(':')[2]}"
    for command in (
        f"cloud register -n {cloud} --endpoint-resource-manager {url}",
        f"cloud set -n {cloud}",
        f"login --service-principal -u 33333333-3333-3333-3333-333333333333 -p s --tenant {tenant}",
    ):
        answer = az(command.split())
        if answer.code:
            raise SystemExit(f"az {command}: {answer.error}")


def az(arguments: list[str]) -> Answer:
    """Run az. A command that takes longer than ``TIMEOUT`` seconds is ended."""
    sys.stdout.flush()
    with tempfile.TemporaryDirectory() as folder:
        out, err, modules = (Path(folder, name) for name in ("out", "err", "modules"))
        modules.touch()
        child = os.fork()
        if child == 0:
            _run_as_child(arguments, out, err, modules)
        code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        _import_recurring(modules.read_text().split())
        late = f"ERROR: no answer within {TIMEOUT} seconds" if code == -signal.SIGALRM else ""
        return Answer(code, out.read_text(), late or err.read_text())


def _run_as_child(arguments: list[str], out: Path, err: Path, modules: Path) -> NoReturn:
    code = 1
    try:
        gc.disable()
        signal.alarm(TIMEOUT)
        for number, path in enumerate((os.devnull, out, err)):
            os.dup2(os.open(path, os.O_RDWR | os.O_CREAT), number)
        sys.argv = ["az", *arguments]
        code = importlib.import_module("azure.cli.core").get_default_cli().invoke(arguments) or 0
    except SystemExit as stop:
        code = stop.code if isinstance(stop.code, int) else 1
    except Exception:  # noqa: BLE001 - a crash of az is a result
        traceback.print_exc()
    finally:
        sys.stdout.flush()
        sys.stderr.flush()
        modules.write_text("\n".join(sys.modules))
        os._exit(code)


def _import_recurring(names: list[str]) -> None:
    """Import the modules that a second command has used, so that later commands inherit them."""
    for name in names:
        if name in _used_once and name not in sys.modules:
            with suppress(Exception):
                importlib.import_module(name)
    _used_once.update(names)
    gc.freeze()
