"""The daemon's log while its reader takes no lines."""

from __future__ import annotations

import json
import os
from collections.abc import Callable

import pytest

from controller.engine.daemon.pass_log import PassLog
from controller.engine.system.log_stream import without_blocking
from tests.harness.builders import NOW


@pytest.mark.parametrize("connect", [os.pipe, os.openpty])
@pytest.mark.parametrize("is_blocking", [True, False])
def test_stopped_reader_gets_its_lines_later(
    connect: Callable[[], tuple[int, int]], is_blocking: bool
) -> None:
    """More lines than a pipe or terminal holds do not block, and arrive whole and in order when the reader continues."""
    reading, writing = connect()
    os.set_blocking(writing, is_blocking)
    with (
        os.fdopen(reading, "rb") as reader,
        os.fdopen(writing, "w", encoding="utf-8") as writer,
        without_blocking(writer) as stream,
    ):
        log = PassLog("json", stream=stream)
        for number in range(20):
            log.line("early", NOW, number=number, text="word " * 1000)
        assert [json.loads(reader.readline())["number"] for _ in range(20)] == list(range(20))
