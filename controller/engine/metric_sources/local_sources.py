"""Metrics from a file and from a program."""

from __future__ import annotations

import os
import stat
import threading
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import partial
from typing import TYPE_CHECKING
from urllib.parse import quote

from controller.core.model.hooks import HookResult
from controller.engine.hooks.hook_reply import MAX_OUTPUT_BYTES, Reply
from controller.engine.metric_sources.definition import fill
from controller.engine.metric_sources.reading import MAX_BYTES, MetricError, parse_document
from controller.engine.system.programs import Capture, run_program

if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path

    from controller.engine.metric_sources.definition import MetricDefinition
    from controller.engine.metric_sources.reading import Reading
    from controller.sources.threads import ThreadRunner

_CAPTURE = Capture(MAX_BYTES + 1, error_bytes=MAX_OUTPUT_BYTES, needs_whole_output=True)
"""One byte more than the limit shows that the output is too long."""


@dataclass(slots=True)
class FileSource:
    """A JSON file. Without a ``time`` in it, its data is as old as its last change."""

    definition: MetricDefinition
    values: Mapping[str, str]
    run_in_thread: ThreadRunner
    _reading: threading.Event = field(default_factory=threading.Event)

    async def read(self, now: datetime) -> Reading:
        """Read the file in a thread. While one hangs, no other is started."""
        del now
        name = fill(self.definition.location, self.values, partial(quote, safe=""))
        path = self.definition.access.directory / name
        if self._reading.is_set():
            raise MetricError(f"an earlier read of {path} has not ended")
        return await self.run_in_thread(partial(self._read, path))

    def _read(self, path: Path) -> Reading:
        self._reading.set()
        try:
            # Without O_NONBLOCK, opening a named pipe would wait for a writer.
            with open(path, "rb", opener=lambda p, how: os.open(p, how | os.O_NONBLOCK)) as stream:
                status = os.fstat(stream.fileno())
                if not stat.S_ISREG(status.st_mode):
                    raise MetricError(f"{path} is not a regular file")
                content = stream.read(MAX_BYTES + 1)
        except OSError as error:
            raise MetricError(f"cannot read {path}: {error.strerror}") from error
        finally:
            self._reading.clear()
        at = datetime.fromtimestamp(status.st_mtime, UTC)
        return parse_document(content, at, str(path), per_member=bool(self.definition.per_member))


@dataclass(frozen=True, slots=True)
class ExecSource:
    """A program that prints a JSON document. It runs without a shell, with few of the variables of ``environment``."""

    definition: MetricDefinition
    values: Mapping[str, str]
    environment: Mapping[str, str]

    async def read(self, now: datetime) -> Reading:
        """Run the program. If this is cancelled, its process group is killed."""
        access = self.definition.access
        try:
            finished = await run_program(
                [fill(word, self.values) for word in access.command],
                directory=access.directory,
                environment=self.environment,
                pass_env=access.pass_env,
                capture=_CAPTURE,
            )
        except OSError as error:
            raise MetricError(f"cannot run {access.target}: {error.strerror}") from error
        output, code = finished.output, finished.code
        is_too_long = len(output) > MAX_BYTES
        if code and not is_too_long:
            how = f"was ended by signal {-code}" if code < 0 else f"ended with exit code {code}"
            secrets = (*finished.secrets, *access.command[1:])
            reply = Reply(HookResult.FAILED, f"{access.target} {how}", finished.errors, secrets)
            raise MetricError(reply.message)
        origin = f"the output of {access.target}"
        return parse_document(output, now, origin, per_member=bool(self.definition.per_member))
