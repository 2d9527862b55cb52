"""Metrics from real files and real programs."""

from __future__ import annotations

import asyncio
import json
import os
from datetime import timedelta
from typing import TYPE_CHECKING, Any

import pytest

from controller.engine.hooks.hook_definition import HookDefinition
from controller.engine.metric_sources.definition import MetricDefinition, SourceKind
from controller.engine.metric_sources.local_sources import ExecSource, FileSource
from controller.engine.metric_sources.reading import MAX_BYTES, MetricError, Reading, parse_document
from controller.sources.threads import run_in_thread
from tests.harness.builders import NOW

if TYPE_CHECKING:
    from pathlib import Path

VALUES = {"fleet": "web", "set": "/subscriptions/s/a (b)/{fleet}", "pool": ""}
EARLIER = NOW - timedelta(minutes=7)


def from_file(directory: Path, name: str) -> Reading:
    definition = MetricDefinition(SourceKind.FILE, HookDefinition(directory=directory), name)
    return asyncio.run(FileSource(definition, VALUES, run_in_thread).read(NOW))


def program(*command: str, **more: Any) -> ExecSource:
    definition = MetricDefinition(SourceKind.EXEC, HookDefinition(command=command, **more))
    environment = {"PATH": os.environ["PATH"], "ACL": "canary-1", "AZURE_CLIENT_SECRET": "7"}
    return ExecSource(definition, VALUES, environment)


@pytest.mark.parametrize(
    ("content", "reading"),
    [
        ("12\n", Reading(NOW, 12)),
        ('{"value": -1.5}', Reading(NOW, -1.5)),
        (json.dumps({"value": 3, "time": EARLIER.isoformat()}), Reading(EARLIER, 3)),
        (json.dumps({"value": 3, "time": EARLIER.timestamp()}), Reading(EARLIER, 3)),
        ("9" * 5000, Reading(NOW, float("inf"))),
    ],
    ids=range(5),
)
def test_forms_of_a_value(content: str, reading: Reading) -> None:
    """A document is a number, or an object with a value and perhaps its time."""
    assert parse_document(content.encode(), NOW, "it", per_member=False) == reading


def test_values_of_members() -> None:
    """Members whose value is not a number are left out."""
    content = b'{"members": {"a": 1, "b": null, "c": true, "d": "2"}}'
    assert parse_document(content, NOW, "it", per_member=True).by_label == {"a": 1}


@pytest.mark.parametrize(
    ("content", "words"),
    [
        (b"", "is empty"),
        (b"canary", "is not JSON"),
        (b"\xff\xfe\x00", "is not JSON"),
        (b"[" * 100_000, "is not JSON"),
        (b"true", "not in the expected form"),
        (b'{"value": "12"}', "not in the expected form"),
        (b'{"members": {"a": 1}}', "not in the expected form"),
        (b'{"value": 1, "time": "2026-11-21T12:00:00"}', "`time`"),
        (b'{"value": 1, "time": 1e300}', "`time`"),
        (b'{"value": 1, "time": NaN}', "`time`"),
        (b" " * MAX_BYTES + b"1", "more than 1 MiB"),
    ],
    ids=range(11),
)
def test_invalid_document(content: bytes, words: str) -> None:
    """Anything else is an error that does not quote the content, and never a zero."""
    with pytest.raises(MetricError, match=words) as caught:
        parse_document(content, NOW, "it", per_member=False)
    assert "canary" not in str(caught.value)


def test_file_is_dated_by_its_change(tmp_path: Path) -> None:
    """A file is as old as its last change, and the id of the scale set is one part of its path."""
    path = tmp_path / "web-%2Fsubscriptions%2Fs%2Fa%20%28b%29%2F%7Bfleet%7D"
    path.write_text("5")
    os.utime(path, (0, EARLIER.timestamp()))
    assert from_file(tmp_path, "{fleet}-{set}") == Reading(EARLIER, 5)


@pytest.mark.parametrize(
    ("name", "words"), [("gone", "No such file"), (".", "a directory"), ("pipe", "not a regular")]
)
def test_unreadable_file(tmp_path: Path, name: str, words: str) -> None:
    """A missing file, a directory and a named pipe are errors at once."""
    os.mkfifo(tmp_path / "pipe")
    with pytest.raises(MetricError, match=words):
        from_file(tmp_path, name)


@pytest.mark.slow
def test_program_gets_text_and_no_credentials(tmp_path: Path) -> None:
    """Placeholders become plain arguments, stderr is no part of the value, and Azure's variables are withheld."""
    script = 'printf "%s|" "$@" > got; echo note >&2; echo 4$AZURE_CLIENT_SECRET'
    source = program("sh", "-c", script, "sh", "{set}", "$HOME {fleet}", directory=tmp_path)
    assert asyncio.run(source.read(NOW)) == Reading(NOW, 4)
    assert (tmp_path / "got").read_text() == f"{VALUES['set']}|$HOME web|"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "words"),
    [
        (("sh", "-c", "echo 0; echo bad $ACL >&2; exit 3"), r"exit code 3: bad \*\*\*$"),
        (("sh", "-c", "echo 0; kill -9 $$"), "ended by signal 9"),
        (("yes", "1"), "more than 1 MiB"),
        (("/no/such/program",), "cannot run /no/such/program: No such file"),
    ],
)
def test_failed_program(command: tuple[str, ...], words: str) -> None:
    """The output of a program that fails or never stops printing is not used, and its secrets are masked."""
    with pytest.raises(MetricError, match=words):
        asyncio.run(program(*command, pass_env=("ACL",)).read(NOW))


@pytest.mark.slow
def test_cancelled_program_is_killed(tmp_path: Path) -> None:
    """When its read is cancelled, a program and its children end, which closes the pipe that they hold."""
    os.mkfifo(tmp_path / "held")
    source = program("sh", "-c", "(echo; tail -f /dev/null) > held", directory=tmp_path)

    async def story() -> bytes:
        reading = asyncio.create_task(source.read(NOW))
        with await asyncio.to_thread((tmp_path / "held").open, "rb") as held:
            await asyncio.to_thread(held.readline)
            reading.cancel()
            await asyncio.wait([reading])
            return held.read()

    assert asyncio.run(story()) == b""


def test_members_without_any_number_are_malformed() -> None:
    """If no VM has a number, the document is named as malformed, unless all are null."""
    with pytest.raises(MetricError, match="it is malformed"):
        parse_document(b'{"members": {"a": "1", "b": null}}', NOW, "it", per_member=True)
    assert parse_document(b'{"members": {"b": null}}', NOW, "it", per_member=True).by_label == {}
