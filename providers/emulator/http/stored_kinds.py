"""Describes a resource type whose resources are stored as documents."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request


@dataclass(frozen=True, slots=True)
class Change:
    """A PUT, or a PATCH that was merged with the resource.

    Attributes:
        properties: The requested properties, without nulls.
        before: The stored properties; empty for a new resource.
    """

    id: str
    location: str
    properties: Mapping[str, object]
    before: Mapping[str, object]

    @property
    def name(self) -> str:
        """The resource's name."""
        return self.id.rpartition("/")[2]

    @property
    def parent_id(self) -> str:
        """Id of the parent of a child resource."""
        return self.id.rsplit("/", 2)[0]


@dataclass(frozen=True, slots=True)
class Kind:
    """A resource type.

    Attributes:
        type: Namespace and type; for a child, with the types of its parents.
        build: Checks a change and returns the properties to store.
        show: Returns properties that are shown but not stored, such as the resources that use this one.
        check_delete: Raises an error if a resource cannot be deleted.
        seconds: Duration of a change or deletion; 0 if Azure answers without an operation.
        created: Status of the answer to a creation.
        tracked: Whether resources have a location and tags.
        names: A pattern for valid names.
        fields: Parts of a body besides ``properties`` that are stored.
    """

    type: str
    build: Callable[[Emulator, Change], Mapping[str, object]]
    show: Callable[[Emulator, Request, Mapping[str, object]], Mapping[str, object]] | None = None
    check_delete: Callable[[Emulator, Mapping[str, object]], None] | None = None
    seconds: float = 0.0
    created: int = 201
    tracked: bool = True
    names: str = r"\w([\w.-]{0,78}\w)?"
    fields: tuple[str, ...] = ()

    @property
    def path(self) -> str:
        """The path of a resource below its resource group, with the parameters ``name``, ``name1`` and so on."""
        namespace, *types = self.type.split("/")
        parts = (f"{one}/{{name{depth or ''}}}" for depth, one in enumerate(types))
        return "/".join(("providers", namespace, *parts))

    @property
    def is_child(self) -> bool:
        """Whether resources are inside other resources."""
        return self.type.count("/") > 1
