"""Runs ``evenkeel`` commands in forks of a process that has imported the program once.

Importing takes nine tenths of a short command, and situations start hundreds of them. Each command has a process of its
own, with the directory, environment and files of its caller. ``make thorough`` starts the program itself.
"""

from __future__ import annotations

import atexit
import contextlib
import fcntl
import functools
import gc
import io
import marshal
import os
import pkgutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import TYPE_CHECKING

from tests.harness.source_files import ROOT
from tests.harness.thorough import THOROUGH

if TYPE_CHECKING:
    from collections.abc import Iterator

IMPORTED = (
    "controller.cli.config.apply",
    "controller.cli.simulate.run_rollout",
    "controller.engine.setup.azure_provider",
    "controller.engine.setup.simulated_provider",
    "providers.azure.http.identity",
    "providers.azure.leases",
    "azure.mgmt.compute.aio",
)
"""What commands import late, besides their handlers."""
INSTALLED = Path(sys.executable).parent
_SHARED = "PYTEST_PRELOADED_PROGRAM"

CLIENT = """#!{python} -IS
import marshal, os, signal, socket, sys

DEFAULTS = {{b"PYTHONUNBUFFERED", b"PYTHONDONTWRITEBYTECODE"}}
env = dict(os.environb)
locale = env.get(b"LC_ALL") or env.get(b"LC_CTYPE") or env.get(b"LANG") or b"C.UTF-8"
if env.get(b"PYTHONPATH") == {root!r}:
    DEFAULTS.add(b"PYTHONPATH")
if locale != b"C.UTF-8" or any(name.startswith(b"PYTHON") for name in env.keys() - DEFAULTS):
    os.execv({program!r}, [{program!r}, *sys.argv[1:]])  # this locale or option takes effect at the start only
server = socket.socket(socket.AF_UNIX)
server.connect({address!r})
request = marshal.dumps([sys.argv[1:], os.getcwd(), env])
socket.send_fds(server, [len(request).to_bytes(4, "big")], [0, 1, 2])
server.sendall(request)
answers = open(server.fileno(), "rb")
process = int(answers.readline())
for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGUSR1):
    signal.signal(number, lambda number, frame: os.kill(process, number))
server.send(b"!")  # signals can be sent from now on
os._exit(int(answers.readline() or 137))
"""


@functools.cache
def program_directory() -> Path:
    """Return the directory of the command ``evenkeel`` for the tests of this process."""
    if THOROUGH:
        return INSTALLED
    folder = Path(os.environ[_SHARED]) if _SHARED in os.environ else _start()
    # The first command waits for the imports, which must not count against the time limits of a test.
    subprocess.run([folder / "evenkeel", "--version"], env={}, capture_output=True, check=True)  # noqa: S603 -- our own program
    return folder


def share_with_workers() -> None:
    """Start one process for all workers of this run. It imports the program while they collect tests."""
    if not THOROUGH:
        os.environ[_SHARED] = str(_start())


def _start() -> Path:
    resources = contextlib.ExitStack()
    atexit.register(resources.close)
    folder = Path(resources.enter_context(tempfile.TemporaryDirectory()))
    return resources.enter_context(preloaded_program(folder))


@contextlib.contextmanager
def preloaded_program(folder: Path) -> Iterator[Path]:
    """Start the process, and return a directory for the search path that contains the command."""
    address, program = folder / "socket", INSTALLED / "evenkeel"
    command = folder / "bin" / "evenkeel"
    command.parent.mkdir()
    command.write_text(
        CLIENT.format(
            python=sys.executable, program=str(program), address=str(address), root=bytes(ROOT)
        ),
        encoding="utf-8",
    )
    command.chmod(0o755)
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(address))
        listener.listen(64)
        server = subprocess.Popen(  # noqa: S603 -- this module
            [sys.executable, "-m", "tests.harness.preloaded_program", str(listener.fileno())],
            cwd=ROOT,
            env=os.environ | {"LC_ALL": "C.UTF-8"},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            pass_fds=[listener.fileno()],
        )
    with server:
        try:
            yield command.parent
        finally:
            server.terminate()


def preloaded() -> list[str]:
    """Return the command ``evenkeel`` for the tests of this process."""
    return [str(program_directory() / "evenkeel")]


def preload() -> None:
    """Do what each command would do first: import modules, and build the validators of specs."""
    import click

    from controller.cli import handlers
    from controller.cli.main import cli
    from controller.engine.setup import preloading
    from controller.spec.compile import compile_specs
    from controller.spec.yaml.source import SourceFile

    found = pkgutil.iter_modules(handlers.__path__, f"{handlers.__name__}.")
    preloading.preload(*preloading.OF_DAEMON, *IMPORTED, *(module.name for module in found))
    context = click.Context(cli)
    for name in cli.list_commands(context):
        cli.get_command(context, name)
    compile_specs([SourceFile("web.yaml", (ROOT / "specs" / "web.yaml").read_bytes())])


def serve(listening: int) -> None:
    """Run each command that arrives in a fork of this process."""
    gc.disable()
    preload()
    gc.freeze()
    gc.enable()
    signal.signal(signal.SIGCHLD, _reap)
    with socket.socket(fileno=listening) as listener:
        while True:
            client, _ = listener.accept()
            if os.fork() == 0:
                listener.close()
                os._exit(answer(client))
            client.close()


def _reap(_number: int, _frame: object) -> None:
    """Wait for ended commands, so that their CPU time counts as that of the tests."""
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass


def answer(client: socket.socket) -> int:
    """Run the command of a client in this process, and send it the process id and the exit code."""
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    signal.signal(signal.SIGINT, signal.default_int_handler)
    size, files, _, _ = socket.recv_fds(client, 4, 3)
    with client.makefile("rb") as reader:
        request = reader.read(int.from_bytes(size, "big"))
    arguments, directory, environment = marshal.loads(request)  # noqa: S302 -- from our own client
    for number, file in enumerate(files):
        os.dup2(file, number)
        os.close(file)
    os.chdir(directory)
    os.environ.clear()
    os.environb.update(environment)
    time.tzset()
    sys.stdin = io.TextIOWrapper(
        io.BufferedReader(io.FileIO(0, closefd=False)), "utf-8", "surrogateescape"
    )
    sys.stdout = _writer(1, "surrogateescape")
    sys.stderr = _writer(2, "backslashreplace")
    sys.argv = ["evenkeel", *arguments]
    client.sendall(f"{os.getpid()}\n".encode())
    if not client.recv(1):
        return 1  # the client was killed
    _end_with(client)
    code = _run()
    client.sendall(f"{code}\n".encode())
    return code


def _end_with(client: socket.socket) -> None:
    """Let the kernel kill this process when the client is killed, so that ``kill -9`` has its usual effect."""
    fcntl.fcntl(client, fcntl.F_SETSIG, signal.SIGKILL)
    fcntl.fcntl(client, fcntl.F_SETOWN, os.getpid())
    fcntl.fcntl(client, fcntl.F_SETFL, fcntl.fcntl(client, fcntl.F_GETFL) | os.O_ASYNC)


def _writer(number: int, errors: str) -> io.TextIOWrapper:
    by_line = number == 2 or os.isatty(number)
    file = io.BufferedWriter(io.FileIO(number, "wb", closefd=False))
    return io.TextIOWrapper(file, "utf-8", errors, line_buffering=by_line)


def _run() -> int:
    from controller.cli.main import main

    try:
        main()
    except SystemExit as error:
        code = error.code
        if isinstance(code, str):
            print(code, file=sys.stderr)
        result = 0 if code is None else code if isinstance(code, int) else 1
    else:
        result = 0
    for file in (sys.stdout, sys.stderr):
        with contextlib.suppress(OSError, ValueError):
            file.flush()
    return result


if __name__ == "__main__":
    serve(int(sys.argv[1]))
