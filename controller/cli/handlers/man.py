"""Generates the manual page from click's command objects, so that it always describes the installed version."""

from __future__ import annotations

from collections import Counter
from textwrap import dedent
from typing import TYPE_CHECKING

import click

from controller.cli.output.exit_codes import EXIT_CODES
from controller.spec.error_codes import MEANINGS

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

_ESCAPES = {
    "\\": r"\e",
    "-": r"\-",
    "'": r"\(aq",
    "`": r"\(ga",
    '"': r"\(dq",
    "~": r"\(ti",
    "^": r"\(ha",
}
"""Without these, man shows typographic characters, which do not work in a shell."""
_SHARED_BY = 5
"""An option of this many commands is described only once."""


def man_page(root: click.Context, version: str) -> str:
    """Return the page of the program of this context, in roff."""
    commands = list(_commands(root))
    uses = Counter(row for context in commands for row in _options(context))
    shared = [row for row, count in uses.items() if count >= _SHARED_BY]
    summary, _, rest = (root.command.help or "").partition("\n\n")
    lines = [
        f'.TH EVENKEEL 1 "" "Evenkeel {version}" "User Commands"',
        *(".nh", ".ad l"),
        *(".SH NAME", rf"evenkeel \- {_escaped(summary[0].lower() + summary[1:].rstrip('.'))}"),
        *(".SH SYNOPSIS", _usage(root)),
        *(".SH DESCRIPTION", *_help(f"{summary}\n\n{rest}")),
        *(".SH OPTIONS", *_list(_options(root))),
        ".SH COMMANDS",
    ]
    for context in commands:
        rows = _options(context)
        lines += [
            f".SS {_escaped(context.command_path)}",
            _usage(context),
            *_help(context.command.help or ""),
        ]
        lines += _list(row for row in rows if row not in shared)
        if names := [
            name.split()[0].rstrip(",") for name, words in rows if (name, words) in shared
        ]:
            lines += [".PP", _escaped(f"Shared options: {', '.join(names)}.")]
    lines += [".SH SHARED OPTIONS", *_list(shared)]
    lines += [".SH EXIT STATUS", *_verbatim(EXIT_CODES.partition("\n")[2])]
    lines += [
        ".SH DIAGNOSTICS",
        "Errors in specs have these codes.",
        r"\fBevenkeel explain\fR \fICODE\fR says what to do.",
    ]
    lines += _list(MEANINGS.items())
    return "\n".join(lines)


def _commands(context: click.Context) -> Iterator[click.Context]:
    group = context.command
    if not isinstance(group, click.Group):
        yield context
        return
    for name in group.list_commands(context):
        if command := group.get_command(context, name):
            yield from _commands(click.Context(command, context, info_name=name))


def _options(context: click.Context) -> list[tuple[str, str]]:
    found = []
    for one in context.command.params:
        if isinstance(one, click.Option) and (record := one.get_help_record(context)):
            variable = f" Environment: {one.envvar}" if isinstance(one.envvar, str) else ""
            found.append((record[0], f"{record[1].rstrip('.')}.{variable}"))
    return found


def _usage(context: click.Context) -> str:
    pieces = " ".join(context.command.collect_usage_pieces(context))
    return rf"\fB{_escaped(context.command_path)}\fR {_escaped(pieces)}"


def _help(text: str) -> Iterator[str]:
    for paragraph in text.strip().split("\n\n"):
        yield ".PP"
        if paragraph.startswith("\b\n"):
            title, _, rest = paragraph.removeprefix("\b\n").partition("\n")
            yield from (_escaped(title), ".RS 2", *_verbatim(rest), ".RE")
        else:
            yield _escaped(" ".join(paragraph.split()))


def _verbatim(text: str) -> list[str]:
    return [".nf", *map(_escaped, dedent(text).splitlines()), ".fi"]


def _list(rows: Iterable[tuple[str, str]]) -> list[str]:
    return [
        line
        for name, words in rows
        for line in (".TP", rf"\fB{_escaped(name)}\fR", _escaped(words))
    ]


def _escaped(text: str) -> str:
    """Return text that roff reads as nothing else. A line that began with a dot would be a request."""
    found = "".join(
        _ESCAPES.get(one, one) if one.isascii() else rf"\[u{ord(one):04X}]" for one in text
    )
    return rf"\&{found}" if found.startswith(".") else found
