"""The commands that Evenkeel suggests. All are built here, so that they run as they are printed.

A message is made without knowing who reads it, so ``suggest`` names only the command and its subject. Whatever shows
the message adds the options that lead to the same fleets, with ``Invocation.complete``.
"""

from __future__ import annotations

import re
import shlex
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator, Mapping, Sequence

PROGRAM = "evenkeel"
SUGGESTION = re.compile(rf"`{PROGRAM} ([a-z][^`\n]*)`")
COMMAND = re.compile(rf"`{PROGRAM} [^`\n]*`")
"""A suggestion, also after it was completed."""
FLEET, VM = "FLEET", "VM"
"""Stand for the names in a text that applies to any fleet; see ``with_names``."""

_READING = re.compile(r"(describe|explain|get|top|wait|rollout (status|history))\b")


def suggest(command: str, fleet: str = "", vm: str = "", *, more: Sequence[str] = ()) -> str:
    """Return a command in backticks, for a sentence: ``suggest("drain --cancel", "web", "web-000001")``.

    The subject is put before the options of ``command``, and the words in ``more`` after them.
    """
    name, hyphens, options = command.partition(" --")
    subject = [f"{fleet}/{vm}" if vm else fleet] if fleet else []
    return f"`{shell_command(*name.split(), *subject, *(hyphens + options).split(), *more)}`"


def with_names(text: str, fleet: str, vm: str | None = None) -> str:
    """Put names in place of ``FLEET`` and ``VM``. Of a command that lacks its VM, only the name is left."""

    def named(found: re.Match[str]) -> str:
        if vm is None and f" {FLEET}/{VM}" in found[1]:
            return f"`{found[1].replace(f' {FLEET}/{VM}', '')}`"
        names = {FLEET: fleet, f"{FLEET}/{VM}": f"{fleet}/{vm}"}
        return f"`{shell_command(*(names.get(word, word) for word in found[1].split()))}`"

    return SUGGESTION.sub(named, text)


def shell_command(*words: str) -> str:
    """Return a command with the program's name, quoted for a shell."""
    return " ".join([PROGRAM, *map(_quoted, words)])


@dataclass(frozen=True, slots=True)
class Invocation:
    """How the reader of a message reaches the fleets.

    Attributes:
        accepted: Returns the long options that can be added to a command with these words.
        config: The config file, if it was named.
        options: Values of long options, for a command that uses the provider. That of a flag is empty.
        server: The same for a command that uses a daemon; empty if there is none.
        server_acts: Whether that daemon is also for commands that change something.
        is_elsewhere: Whether the reader may be on another machine, which does not have the config file.
    """

    accepted: Callable[[Sequence[str]], Collection[str]] = lambda _: ()
    config: str = ""
    options: Mapping[str, Sequence[str]] = field(default_factory=dict)
    server: Mapping[str, Sequence[str]] = field(default_factory=dict)
    server_acts: bool = True
    is_elsewhere: bool = False

    def command(self, *words: str, options: Sequence[str] = ()) -> str:
        """Return a whole command, for a line of its own. ``options`` are what it is about, and come last."""
        before, after = self._around([*words, *options])
        return shell_command(*before, *words, *after, *options)

    def complete(self, text: str) -> str:
        """Add the options to each command of ``suggest`` in a text, unless it has them."""

        def completed(found: re.Match[str]) -> str:
            before, after = self._around(found[1].split())
            return f"`{' '.join([shell_command(*before), found[1], *map(_quoted, after)])}`"

        return SUGGESTION.sub(completed, text)

    def with_options(self, changes: Mapping[str, Sequence[str]]) -> Invocation:
        """Return a copy with other values of some options. One without values is left out."""
        return replace(self, options={**self.options, **changes})

    @property
    def server_option(self) -> str:
        """``--server`` with its value, as commands have it; empty without a daemon."""
        return " ".join(map(_quoted, _words("--server", self.server.get("--server", ()))))

    def _around(self, words: Sequence[str]) -> tuple[list[str], list[str]]:
        """Return the words to put before those of a command, and after them."""
        accepted = self.accepted(words) if self.options or self.server else ()
        present = {word.partition("=")[0] for word in words}
        may_ask = self.server_acts or _READING.match(" ".join(words))
        is_remote = "--server" in present or (self.server and may_ask and "--server" in accepted)
        has_config = self.config and not (is_remote and self.is_elsewhere)
        return list(_words("--config", [self.config] if has_config else [])), [
            word
            for option, values in (self.server if is_remote else self.options).items()
            if option in accepted and option not in present
            for word in _words(option, values)
        ]


def _words(option: str, values: Sequence[str]) -> Iterator[str]:
    for value in values:
        yield from [f"{option}={value}"] if value.startswith("-") else filter(None, [option, value])


def _quoted(word: str) -> str:
    """Quote a word for a shell.

    Bytes that are not UTF-8 and control characters are escaped, as bash and zsh read them. So is a backtick, which
    would end the command in a text.
    """
    if word.isprintable() and "`" not in word:
        return shlex.quote(word)
    escaped = (
        one
        if one.isprintable() and one not in "'\\`"
        else "".join(f"\\x{byte:02x}" for byte in one.encode(errors="surrogateescape"))
        for one in word
    )
    return f"$'{''.join(escaped)}'"
