"""Hooks as the operator's config file defines them, and the warning about those that it does not."""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from controller.spec.values import Fleet

MAX_SECONDS = 20
"""The longest time that a hook may take: that of one change under a lease."""


@dataclass(frozen=True, slots=True)
class HookDefinition:
    """A hook: either a ``command`` or a ``url``. Both may contain secrets; show ``target`` instead.

    ``directory`` is that of the config file: commands run there, and relative paths start there. ``pass_env`` names
    variables that a command gets in addition. ``token_file`` or the variable ``token_env`` has the bearer token for the
    URL, and ``ca_file`` has signed its certificate.
    """

    command: tuple[str, ...] = field(default=(), repr=False)
    url: str = field(default="", repr=False)
    timeout_seconds: float = MAX_SECONDS
    quiet_seconds: int = 0
    directory: Path = Path("/")
    pass_env: tuple[str, ...] = ()
    token_file: str = ""
    token_env: str = ""
    ca_file: str = ""

    @property
    def target(self) -> str:
        """The program without its arguments, or the URL without its path and query."""
        if self.command:
            return self.command[0]
        parts = urlsplit(self.url)
        return f"{parts.scheme}://{parts.netloc}"


def not_defined(name: str) -> str:
    """Return the sentence that says where to define a hook."""
    return (
        f"hook {name} is not defined; add it below `hooks` in the config file "
        "(--config, by default /etc/evenkeel/config.yaml)"
    )


def undefined_hooks(fleets: Iterable[Fleet], defined: Collection[str]) -> list[str]:
    """Return a warning for each hook that a fleet names and that is not defined."""
    return [
        f"fleet {fleet.title}: {not_defined(name)}"
        for fleet in fleets
        for name in hooks_of(fleet)
        if name not in defined
    ]


def hooks_of(fleet: Fleet) -> Iterable[str]:
    """Return the names of all hooks in a spec."""
    gates = (step.gate for step in fleet.update.steps if step.gate)
    drains = fleet.drain.hooks if fleet.drain else ()
    return dict.fromkeys((*drains, *gates, *filter(None, [fleet.admit_hook]), *fleet.gone_hooks))
