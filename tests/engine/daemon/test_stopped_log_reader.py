"""The daemon's log while its reader takes no lines."""

from __future__ import annotations

import json
import os

from controller.engine.daemon.pass_log import PassLog
from controller.engine.system.log_stream import without_blocking
from tests.harness.builders import NOW


def test_stopped_reader_gets_its_lines_later() -> None:
    """More lines than a pipe holds do not block, and arrive whole and in order when the reader continues."""
    reading, writing = os.pipe()
    with (
        os.fdopen(reading, "rb", buffering=0) as reader,
        os.fdopen(writing, "w", encoding="utf-8") as writer,
    ):
        log = PassLog("json", stream=without_blocking(writer, wait_seconds=0))
        for number in range(20):
            log.line("early", NOW, number=number, text="word " * 1000)
        received = b""
        while b"late" not in received:
            received += reader.read(2**20)
            log.line("late", NOW)
    assert [json.loads(one)["number"] for one in received.splitlines()[:20]] == list(range(20))
