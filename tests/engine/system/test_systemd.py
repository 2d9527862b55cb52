"""Messages to systemd: the datagrams of ``sd_notify``."""

from __future__ import annotations

import os
import re
import socket
from contextlib import contextmanager
from typing import TYPE_CHECKING

import pytest

from controller.engine.system.systemd import Notifier

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path


@contextmanager
def systemd(address: str) -> Iterator[socket.socket]:
    """A socket like that of systemd."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as listener:
        listener.bind(address)
        listener.settimeout(5)
        yield listener


def test_messages_have_the_expected_format(tmp_path: Path) -> None:
    """Start, status, reload, watchdog and shutdown are reported in systemd's format."""
    path = str(tmp_path / "notify")
    with systemd(path) as listener:
        notifier = Notifier({"NOTIFY_SOCKET": path, "WATCHDOG_USEC": "30000000"})
        notifier.ready("watching")
        notifier.status("two\nlines")
        notifier.reloading()
        for _ in range(10):
            notifier.alive()
        notifier.stopping(20)
        messages = [listener.recv(4096).decode() for _ in range(5)]
    assert notifier.watchdog_seconds == 10
    assert messages[0] == "READY=1\nSTATUS=watching"
    assert messages[1] == "STATUS=two lines"
    assert re.fullmatch(r"RELOADING=1\nMONOTONIC_USEC=\d{6,}", messages[2])
    assert messages[3:] == [
        "WATCHDOG=1",
        "STOPPING=1\nEXTEND_TIMEOUT_USEC=20000000\nSTATUS=stopping",
    ]


def test_abstract_address_is_supported() -> None:
    """An address that begins with @ is an abstract socket."""
    name = f"evenkeel-test-{os.getpid()}"
    with systemd(f"\0{name}") as listener:
        Notifier({"NOTIFY_SOCKET": f"@{name}"}).ready("watching")
        assert listener.recv(4096) == b"READY=1\nSTATUS=watching"


def test_missing_systemd_is_ignored(tmp_path: Path) -> None:
    """Without systemd, or if its socket no longer exists, a message does nothing and raises nothing."""
    for environment in ({}, {"NOTIFY_SOCKET": str(tmp_path / "gone")}):
        notifier = Notifier(environment)
        notifier.ready("watching")
        assert notifier.watchdog_seconds is None


@pytest.mark.parametrize(
    ("variables", "seconds"),
    [
        ({"WATCHDOG_USEC": "3000000", "WATCHDOG_PID": str(os.getpid())}, 1.0),
        ({"WATCHDOG_USEC": "3000000", "WATCHDOG_PID": "1"}, None),
        ({"WATCHDOG_USEC": "soon"}, None),
        ({"WATCHDOG_USEC": "0"}, None),
    ],
)
def test_watchdog_messages_are_for_this_process(
    variables: dict[str, str], seconds: float | None
) -> None:
    """Three watchdog messages are due in each period, and only from the process that systemd names."""
    notifier = Notifier({"NOTIFY_SOCKET": "@unused", **variables})
    assert notifier.watchdog_seconds == seconds
