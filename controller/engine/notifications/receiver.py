"""A receiver of notifications, as the operator's config file defines it."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from controller.engine.hooks.hook_definition import HookDefinition


class Format(StrEnum):
    """The body that a receiver expects."""

    JSON = "Json"
    SLACK = "Slack"
    TEAMS = "Teams"
    PAGER_DUTY = "PagerDuty"


@dataclass(frozen=True, slots=True)
class Receiver:
    """Where notifications are sent. ``access`` has the URL, unless the variable ``url_env`` has it.

    ``events`` are the kinds of alerts that it gets, and ``selects`` chooses fleets by their labels; None means all.
    """

    access: HookDefinition
    format: Format = Format.JSON
    url_env: str = ""
    events: frozenset[str] | None = None
    selects: Callable[[Mapping[str, str]], bool] | None = field(default=None, compare=False)

    @property
    def target(self) -> str:
        """The URL without its path and query, or the name of its variable."""
        return f"${self.url_env}" if self.url_env else self.access.target
