"""The resource groups that a spec uses, such as that of a network or an identity, and patterns for those that it may use."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from os.path import normpath
from pathlib import PurePath
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.values import Fleet
    from providers.base import Json

_ARM_ID = re.compile(
    r"/subscriptions/([^/]+)/resourceGroups/([^/]+)/providers/[^/]+/(.+)", re.IGNORECASE
)


class Group(NamedTuple):
    """A resource group, in lower case."""

    subscription: str
    name: str


def own_group(fleet: Fleet) -> Group:
    """Return the resource group of a fleet."""
    return Group(fleet.ref.subscription.lower(), fleet.ref.resource_group.lower())


def used_groups(fleet: Fleet) -> Mapping[Group, Sequence[str]]:
    """Return the resources that a fleet and its templates use, such as ``disks/data``, by resource group."""
    found: dict[Group, dict[str, str]] = {}
    for text in _texts(fleet):
        if parts := _ARM_ID.fullmatch(text):
            subscription, group, resource = parts.groups()
            resources = found.setdefault(Group(subscription.lower(), group.lower()), {})
            resources.setdefault(resource.lower(), resource)
    return {group: sorted(resources.values()) for group, resources in sorted(found.items())}


def used_resources(fleet: Fleet) -> list[str]:
    """Return the ARM ids that a fleet and its templates use."""
    return [text for text in dict.fromkeys(_texts(fleet)) if _ARM_ID.fullmatch(text)]


def _texts(fleet: Fleet) -> Iterator[str]:
    yield from (*fleet.data_collection_rules, fleet.backup_policy)
    if fleet.migration:
        yield fleet.migration.source
    for pool in fleet.pools:
        yield from (*pool.template.identity_ids, *pool.subnets)
        yield from (rule for rules in pool.nat_rules for rule in rules)
        yield from _texts_in(pool.template.document, [])


def _texts_in(value: Json, found: list[str]) -> list[str]:
    """Add the texts in a value to ``found``, and return it."""
    match value:
        case str():
            found.append(value)
        case dict() | Mapping():
            for one in value.values():
                _texts_in(one, found)
        case Sequence():
            for one in value:
                _texts_in(one, found)
    return found


@dataclass(frozen=True, slots=True)
class AllowedGroup:
    """Resource groups that specs at ``path`` or below it may use; those in any path if it is empty.

    ``pattern`` is a name or ``SUBSCRIPTION/NAME``, with ``*`` for any characters.
    """

    pattern: str
    path: str = ""

    def __str__(self) -> str:
        """Return the form that ``parse`` reads."""
        return f"{self.path}={self.pattern}" if self.path else self.pattern

    @classmethod
    def parse(cls, text: str) -> AllowedGroup:
        """Parse ``[PATH=]GROUP``."""
        path, _, pattern = text.rpartition("=")
        return cls(pattern.strip().lower(), path.strip())

    def applies_to(self, file: str) -> bool:
        """Whether this is for specs in a file."""
        return not self.path or PurePath(normpath(file)).is_relative_to(normpath(self.path))

    def matches(self, group: Group) -> bool:
        """Whether a resource group is allowed."""
        name = f"{group.subscription}/{group.name}" if "/" in self.pattern else group.name
        return fnmatchcase(name, self.pattern)
