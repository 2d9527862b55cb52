"""Shell completion of fleet names from local spec files.

It must answer within a keystroke, so names are found by a regular expression without parsing the files. Neither the
provider nor a daemon is queried.
"""

from __future__ import annotations

import os
import re
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Any

from click.shell_completion import CompletionItem

from controller.cli.options.definitions import DEFAULT_SPECS

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    import click

MAX_FILES = 1_000
MAX_BYTES = 64 * 1024
"""Bytes read of each file: the name of a fleet is near the top of its document."""

_SUFFIXES = (".yaml", ".yml", ".json")
_NAME = re.compile(
    r"^metadata:[ \t]*(?:#.*)?\n(?:[ \t]+.*\n|[ \t]*(?:#.*)?\n)*?[ \t]+name:[ \t]*[\"']?([a-z0-9-]+)"
    r"|^metadata:[ \t]*\{[^}\n]*?\bname:[ \t]*[\"']?([a-z0-9-]+)",
    re.MULTILINE,
)


def complete_fleets(
    context: click.Context, _parameter: click.Parameter, typed: str
) -> list[CompletionItem]:
    """Return the fleet names that start with the typed text."""
    given: Any = context.params.get("paths") or os.environ.get("EVENKEEL_SPECS", DEFAULT_SPECS)
    paths = given.split(os.pathsep) if isinstance(given, str) else given
    return [CompletionItem(name) for name in names_in(paths) if name.startswith(typed)]


def names_in(paths: Iterable[str]) -> list[str]:
    """Return the fleet names found in the files at these paths, sorted."""
    found = {name for file in islice(_files(paths), MAX_FILES) for name in _names_of(file)}
    return sorted(found)


def _files(paths: Iterable[str]) -> Iterator[Path]:
    for path in map(Path, paths):
        if path.is_dir():
            yield from (one for one in path.rglob("*") if one.suffix in _SUFFIXES)
        else:
            yield path


def _names_of(file: Path) -> Iterator[str]:
    try:
        with file.open("rb") as opened:
            text = opened.read(MAX_BYTES).decode("utf-8", errors="replace")
    except OSError:
        return
    yield from (found[1] or found[2] for found in _NAME.finditer(text))
