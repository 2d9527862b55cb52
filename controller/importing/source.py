"""Reads a document and remembers what was taken from it, so that all the rest can be reported.

A property is thus lost silently only if the code takes it and does not use it. Whatever nobody thought of is left over.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, NamedTuple

from controller.importing.inventory import at, flag, number
from providers.arm_templates.values import Unknown

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

type Place = tuple[str, ...]

_EMPTY: tuple[object, ...] = (None, "", [], {})
_DECIMAL = re.compile(r"-?[0-9]{1,9}(?:\.[0-9]+)?(?:e-[0-9]{1,2})?")
_ENVELOPE = ("id", "name", "type", "location", "apiVersion", "dependsOn", "comments")
"""What identifies a resource, and says nothing about its settings."""


class Remark(NamedTuple):
    """What new VMs do not get.

    Attributes:
        field: The field of the spec beside which it is written.
        words: A sentence without a full stop.
        path: The property in the source.
        missing: The entry for ``template.missing``, if new VMs would not work as the existing ones do.
    """

    field: str
    words: str
    path: str = ""
    missing: str = ""


@dataclass(slots=True)
class Account:
    """What became of the values of a resource, and of those that it refers to. ``unknown`` were needed, by path."""

    documents: list[Source] = field(default_factory=list)
    taken: set[str] = field(default_factory=set)
    unknown: dict[str, Unknown] = field(default_factory=dict)
    remarks: list[Remark] = field(default_factory=list)


@dataclass(frozen=True, slots=True)
class Source:
    """A part of a document. Its methods take values; looking at ``value`` takes nothing.

    A value of the wrong type is not taken. Paths are as for ``at``, and the empty one means the part itself.
    """

    value: Any
    place: Place
    account: Account

    @classmethod
    def of(cls, document: object) -> Source:
        """Begin the account of a document."""
        source = cls(document, (), Account())
        source.account.documents.append(source)
        return source

    def __getitem__(self, path: str) -> Source:
        found = self
        for name in filter(None, path.split(".")):
            if isinstance(found.value, Unknown):
                break
            found = Source(at(found.value, name), (*found.place, name), self.account)
        return found

    def __bool__(self) -> bool:
        return self.value not in _EMPTY

    @property
    def path(self) -> str:
        """Where this part is in the document."""
        return ".".join(self.place)

    def follow(self, document: object) -> Source:
        """Add the resource that this part refers to. Its paths continue that of the reference."""
        source = replace(self, value=document)
        self.text("id")
        self.account.documents.append(source)
        return source.resource()

    def resource(self) -> Source:
        """Take what identifies a resource. In a template, it can be unknown whether the resource exists.

        A source names in ``unknown`` what it could not give a place.
        """
        self.whole("unknown")
        self.flag("condition")
        self.skip(*_ENVELOPE)
        return self

    def skip(self, *paths: str) -> None:
        """Take values that are accounted for in another way."""
        self.account.taken.update(self[path].path.lower() for path in paths)

    def text(self, path: str = "") -> str:
        """Take a text; empty if there is none."""
        return self._take(path, lambda value: value if isinstance(value, str) else None) or ""

    def choice(self, path: str, *options: str) -> str:
        """Take a text that is one of the options, in any case, and return that option; empty for another value."""
        by_key = {option.lower(): option for option in options}
        return self._take(path, lambda value: by_key.get(str(value).lower())) or ""

    def number(self, path: str) -> int | None:
        """Take a whole number; None if there is none."""
        found: int | None = self._take(path, lambda value: number([value], "0"))
        return found

    def decimal(self, path: str) -> float | None:
        """Take a number that can have a fraction, which templates write as text; None if there is none."""
        found: float | None = self._take(
            path, lambda value: float(value) if _DECIMAL.fullmatch(str(value)) else None
        )
        return found

    def flag(self, path: str) -> bool | None:
        """Take a truth value; None if there is none."""
        found: bool | None = self._take(path, lambda value: flag([value], "0"))
        return found

    def entries(self, path: str) -> list[Source]:
        """Return the entries of a list, whose values are still to be taken."""
        part = self[path]
        self._take(path, lambda _: None)
        indexes = range(len(part.value)) if isinstance(part.value, list) else ()
        return [entry for index in indexes if (entry := part[str(index)])]

    def whole(self, path: str = "", keep: Callable[[Source], bool] = lambda _: True) -> Any:
        """Take a value with all that is in it. The copy lacks the parts that are unknown, and those not to ``keep``."""
        part = self[path]
        if not isinstance(part.value, Mapping | list):
            return self._take(path, lambda value: value)
        kept = {name: inner for name, inner in part.parts().items() if keep(inner)}
        copies = {name: inner.whole(keep=keep) for name, inner in kept.items()}
        known = {name: copies[name] for name in kept if not isinstance(kept[name].value, Unknown)}
        return known if isinstance(part.value, Mapping) else list(known.values())

    def parts(self) -> dict[str, Source]:
        """Return the members of a mapping or the entries of a list, by name or index."""
        found: Any = enumerate(self.value) if isinstance(self.value, list) else ()
        found = self.value.items() if isinstance(self.value, Mapping) else found
        return {
            str(name): Source(value, (*self.place, str(name)), self.account)
            for name, value in found
        }

    def report(self, field: str, words: str, missing: str = "") -> None:
        """Take this part, and say what new VMs get in its place."""
        self.skip("")
        self.account.remarks.append(Remark(field, words, self.path, missing))

    def left_over(self, is_harmless: Callable[[Source], bool]) -> Iterator[Source]:
        """Yield each value of all documents in the account that was not taken, and matters."""
        waiting = self.account.documents[::-1]
        while waiting:
            part = waiting.pop()
            if not part or part.path.lower() in self.account.taken or is_harmless(part):
                continue
            if inner := part.parts():
                waiting += reversed(inner.values())
            else:
                yield part

    def _take(self, path: str, convert: Callable[[Any], Any]) -> Any:
        part = self[path]
        if isinstance(part.value, Unknown):
            self.account.unknown[part.path] = part.value
            part.skip("")
            return None
        found = convert(part.value)
        if found is not None:
            part.skip("")
        return found
