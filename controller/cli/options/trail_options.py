"""Options of commands that read the audit trail, if there is one."""

from __future__ import annotations

from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING

import click

from controller.cli.options.recording import STATE_DIRECTORY_OPTION
from controller.engine.system.state_directory import trail_of

if TYPE_CHECKING:
    from collections.abc import Callable

_OPTIONS = (
    click.option(
        "--audit",
        envvar="EVENKEEL_AUDIT",
        type=click.Path(path_type=Path),
        help="Audit trail to read. Default: that of the daemon in --state-dir",
    ),
    STATE_DIRECTORY_OPTION,
)


def trail_options(function: Callable[..., int]) -> Callable[..., int]:
    """Add ``--audit`` and ``--state-dir``; passed on as ``trail``, which is None without one or with ``--server``."""

    @wraps(function)
    def collected(**values: object) -> int:
        trail, directory = values.pop("audit"), values.pop("state_dir")
        if trail is None and values.get("server") is None:
            trail = trail_of(Path(str(directory)))
        return function(trail=trail, **values)

    for option in reversed(_OPTIONS):
        collected = option(collected)
    return collected
