"""Keeps workers fast, distributes tests to them, and lists at the end of a run what was skipped."""

from __future__ import annotations

import fcntl
import gc
import os
import signal
import sys
from functools import partial
from typing import TYPE_CHECKING

import pytest

from tests.cli.command_line import Shell
from tests.harness.distribution import SLOW_SECONDS, Cost, distribute
from tests.harness.preloaded_program import share_with_workers

if TYPE_CHECKING:
    from collections.abc import Generator
    from pathlib import Path

LEFT_OUT = "were left out"
BYTECODE = f"{sys.implementation.cache_tag}-pytest-{pytest.__version__}.pyc"


@pytest.fixture
def shell(tmp_path: Path) -> Shell:
    """Runs commands in an empty directory."""
    return Shell(tmp_path)


def pytest_sessionstart() -> None:
    """Pause garbage collection while tests are collected, and keep ``asyncio.run`` from handling SIGINT.

    To restore the default handler, Python 3.11 formats the result of each ``asyncio.run`` twice.
    """
    if "PYTEST_XDIST_WORKER" in os.environ:
        gc.disable()
        signal.signal(signal.SIGINT, partial(signal.default_int_handler))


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


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector) -> Generator[None, object, object]:
    """Let one worker compile a new test file while the others wait for its bytecode."""
    path = collector.path
    bytecode = path.parent / "__pycache__" / f"{path.stem}.{BYTECODE}"
    if not isinstance(collector, pytest.Module) or bytecode.exists():
        return (yield)
    with path.open("rb") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        return (yield)


@pytest.hookimpl(wrapper=True, specname="pytest_collection_modifyitems")
def pytest_read_constants_once(config: pytest.Config) -> Generator[None, object, object]:
    """In a new checkout, let one worker parse all modules for hypothesis while the others wait for its cache."""
    with config.inipath.open("rb") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        if not (config.rootpath / ".hypothesis" / "constants").exists():
            return (yield)
    return (yield)


def pytest_collection_finish() -> None:
    """Collect garbage less often. Modules and tests live until the end."""
    gc.freeze()
    gc.set_threshold(50_000, 20, 20)
    gc.enable()


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Order the tests so that each of several workers begins with long ones."""
    workers = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
    if workers > 1:
        items[:] = [items[at] for at in distribute([cost_of(one) for one in items], workers)]


def cost_of(item: pytest.Item) -> Cost:
    """Return what the mark ``slow`` says about a test."""
    mark, file = item.get_closest_marker("slow"), item.nodeid.partition("::")[0]
    if mark is None:
        return Cost(0.0, file)
    return Cost(mark.kwargs.get("seconds", SLOW_SECONDS), file, mark.kwargs.get("waits", False))


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Write a line for each group of tests that was skipped because a tool or a file is missing."""
    reasons = [str(report.longrepr) for report in terminalreporter.stats.get("skipped", [])]
    texts = {
        reason.partition("Skipped: ")[2].rstrip("')\"") for reason in reasons if LEFT_OUT in reason
    }
    for text in sorted(texts):
        terminalreporter.write_line(text, yellow=True)
