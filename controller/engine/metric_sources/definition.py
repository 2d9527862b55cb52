"""Metrics as the operator's config file defines them, and which fleets may use them."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.acceptance.accepted_specs import key_of
from controller.core.acceptance.labels import forms_of
from controller.engine.hooks.hook_definition import HookDefinition

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from controller.spec.values import Fleet

DEFAULT_TIMEOUT_SECONDS = 10
PLACEHOLDER = re.compile(r"\{(fleet|set|pool)\}")


class SourceKind(StrEnum):
    """Where a metric comes from. The values are keys of the config file."""

    PROMETHEUS = "prometheus"
    AZURE_MONITOR = "azureMonitor"
    FILE = "file"
    EXEC = "exec"


@dataclass(frozen=True, slots=True)
class MetricDefinition:
    """A metric that specs can name.

    Attributes:
        access: The program or URL with its timeout and credentials, which have the same form as those of a hook.
        location: The path of the file, or the ARM id of the resource.
        query: The PromQL expression, or the name of the metric in Azure Monitor.
        condition: Azure Monitor's filter.
        per_member: The label, dimension or key that names members; empty if the source has one value.
        is_average: Whether that one value is the average of the members, and not their total.
        fleets: Who may use it, by name, ``GROUP/NAME`` or id of the scale set; None for all.
    """

    kind: SourceKind
    access: HookDefinition = field(default_factory=HookDefinition)
    location: str = ""
    query: str = field(default="", repr=False)
    aggregation: str = "Average"
    namespace: str = ""
    condition: str = ""
    per_member: str = ""
    is_average: bool = False
    fleets: tuple[str, ...] | None = None

    @property
    def target(self) -> str:
        """What is read, without the parts that may be secret."""
        return self.location or self.access.target

    @property
    def is_total(self) -> bool:
        """Whether the source has the total of the fleet, which is also known while it has no members."""
        return not (self.per_member or self.is_average)

    @property
    def placeholders(self) -> frozenset[str]:
        """The names of the placeholders that it uses."""
        texts = (self.location, self.query, self.condition, *self.access.command)
        return frozenset(name for text in texts for name in PLACEHOLDER.findall(text))

    def allows(self, fleet: Fleet) -> bool:
        """Whether a fleet may use it."""
        forms = forms_of(fleet.name.lower(), key_of(fleet))
        return self.fleets is None or any(one.lower() in forms for one in self.fleets)


def placeholder_values(fleet: Fleet, pool: str) -> dict[str, str]:
    """Return what the placeholders stand for."""
    return {"fleet": fleet.name, "set": fleet.ref.id, "pool": pool}


def fill(text: str, values: Mapping[str, str], escape: Callable[[str], str] = str) -> str:
    """Replace the placeholders, in one pass, so that a value is never read as a placeholder."""
    return PLACEHOLDER.sub(lambda found: escape(values[found[1]]), text)
