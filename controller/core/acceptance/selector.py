"""Label selectors with the syntax of kubectl's ``-l``, applied to the labels of specs."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping

_KEY = r"[A-Za-z0-9][\w./-]*"
_TERM = re.compile(
    rf"\s*(?:(?P<key>{_KEY})\s*(?:(?P<sign>==?|!=)\s*(?P<value>[\w.-]*)"
    rf"|\s(?P<word>in|notin)\s*\((?P<set>[\w.,\s-]*)\))?|!\s*(?P<absent>{_KEY}))\s*(?:,|$)"
)


@dataclass(frozen=True, slots=True)
class _Term:
    """One requirement on a label. ``values`` None: any value. ``wanted`` False: the requirement is negated."""

    key: str
    values: tuple[str, ...] | None
    wanted: bool

    def matches(self, labels: Mapping[str, str]) -> bool:
        found = self.key in labels and (self.values is None or labels[self.key] in self.values)
        return found is self.wanted

    def __str__(self) -> str:
        if self.values is None:
            return self.key if self.wanted else f"!{self.key}"
        return f"{self.key} {'in' if self.wanted else 'notin'} ({','.join(self.values)})"


@dataclass(frozen=True, slots=True)
class Selector:
    """A selector: all its requirements must match."""

    terms: tuple[_Term, ...] = ()

    def matches(self, labels: Mapping[str, str]) -> bool:
        """Whether a fleet with these labels is selected."""
        return all(term.matches(labels) for term in self.terms)

    def may_match(self, labels: Mapping[str, str] | None) -> bool:
        """Whether a fleet is selected, or may be because its labels are unknown."""
        return labels is None or self.matches(labels)

    def __str__(self) -> str:
        """The selector in the syntax of ``parse_selector``."""
        return ",".join(map(str, self.terms))


def parse_selector(text: str) -> Selector:
    """Parse ``team=payments,tier!=web,env in (test,prod),!old``. Raises ValueError with a message for the user."""
    terms: list[_Term] = []
    at = 0
    while at < len(text):
        found = _TERM.match(text, at)
        if found is None:
            raise ValueError(
                f"`{text[at:]}` is not a label selector such as team=payments,tier!=web,env in (a,b),!old"
            )
        terms.append(_term(found))
        at = found.end()
    return Selector(tuple(terms))


def _term(found: re.Match[str]) -> _Term:
    if found["absent"]:
        return _Term(found["absent"], None, wanted=False)
    if found["sign"]:
        return _Term(found["key"], (found["value"],), wanted=found["sign"] != "!=")
    if found["word"]:
        values = tuple(one.strip() for one in found["set"].split(","))
        return _Term(found["key"], values, wanted=found["word"] == "in")
    return _Term(found["key"], None, wanted=True)
