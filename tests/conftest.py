"""Keeps workers fast, and lists at the end of a run what was skipped."""

from __future__ import annotations

import gc
import os
import signal
from typing import TYPE_CHECKING

import pytest

from tests.cli.command_line import Shell
from tests.harness.preloaded_program import share_with_workers

if TYPE_CHECKING:
    from pathlib import Path

LEFT_OUT = "were left out"


@pytest.fixture
def shell(tmp_path: Path) -> Shell:
    """Runs commands in an empty directory."""
    return Shell(tmp_path)


def pytest_sessionstart() -> None:
    """Pause garbage collection while tests are collected, and handle SIGINT, which a run in the background would ignore."""
    if "PYTEST_XDIST_WORKER" in os.environ:
        gc.disable()
    signal.signal(signal.SIGINT, signal.default_int_handler)


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_setupnodes(config: pytest.Config) -> None:
    """Import the program once for the slow tests of all workers."""
    if config.option.markexpr != "not slow":
        share_with_workers()


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """With ``-m 'not slow'``, do not import files that have only slow tests."""
    if config.option.markexpr != "not slow" or not collection_path.match("test_*.py"):
        return None
    return b"\npytestmark = pytest.mark.slow" in collection_path.read_bytes() or None


def pytest_collection_finish() -> None:
    """Collect garbage less often. Modules and tests live until the end."""
    gc.freeze()
    gc.set_threshold(50_000, 20, 20)
    gc.enable()


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Write a line for each group of tests that was skipped because a tool or a file is missing."""
    reasons = [str(report.longrepr) for report in terminalreporter.stats.get("skipped", [])]
    texts = {
        reason.partition("Skipped: ")[2].rstrip("')\"") for reason in reasons if LEFT_OUT in reason
    }
    for text in sorted(texts):
        terminalreporter.write_line(text, yellow=True)
