"""What a command or a URL has replied, and the line of it that people are shown."""

from __future__ import annotations

import re
from dataclasses import dataclass

from controller.core.model.hooks import HookResult
from controller.formats.redact import redact_text
from controller.spec.yaml.secrets import MASK

MAX_OUTPUT_BYTES = 4096
"""How much of the output of a hook is kept."""

MAX_MESSAGE = 200
"""Characters of the output in a message."""

_MIN_SECRET = 4
"""Shorter values, such as the 1 of ``?v=1``, are no secrets, and masking them would hide numbers."""

_COLOURS = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")


@dataclass(frozen=True, slots=True)
class Reply:
    """The result of one call. ``problem`` says why it has failed; ``secrets`` are values that ``output`` may repeat."""

    result: HookResult
    problem: str = ""
    output: bytes = b""
    secrets: tuple[str, ...] = ()

    @property
    def message(self) -> str:
        """The problem and the first line of the output, without secrets and control characters."""
        lines = map(_printable, self.output.decode(errors="replace").splitlines())
        line = next(filter(None, lines), "")
        for secret in sorted(map(_printable, self.secrets), key=len, reverse=True):
            if len(secret) >= _MIN_SECRET:
                line = line.replace(secret, MASK)
        # Secrets are removed first: a part of one would not be recognized.
        line = redact_text(line)
        if len(line) > MAX_MESSAGE:
            line = f"{line[: MAX_MESSAGE - 3]}..."
        return ": ".join(filter(None, (redact_text(_printable(self.problem)), line)))


def failure(problem: str) -> Reply:
    """Return the reply of a hook that could not be called, or did not answer."""
    return Reply(HookResult.FAILED, problem)


def _printable(text: str) -> str:
    plain = _COLOURS.sub("", text).replace("\t", " ")
    return "".join(filter(str.isprintable, plain)).strip()
