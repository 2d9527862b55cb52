"""Fills placeholders into PromQL, and derives the query for the age of its data. It knows tokens, not the grammar."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING

from controller.engine.metric_sources.definition import PLACEHOLDER, fill

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

_STRING = r""""(?:[^"\\]|\\.)*+"|'(?:[^'\\]|\\.)*+'|`[^`]*+`"""
_COMMENT = r"\#[^\n]*+"
_TEXT = re.compile(rf"{_COMMENT}|(?P<regex>[=!]~\s*+)?(?P<string>{_STRING})", re.DOTALL)
_MATCHERS = rf"\{{(?:{_STRING}|[^}}\"'`])*+\}}"
_TOKEN = re.compile(
    rf"""{_STRING} | \[[^\]]*+\] | [0-9.][\w.]*+
    | (?i:by|without|on|ignoring|group_left|group_right)\s*+\([^)]*+\)
    | (?P<function>[a-zA-Z_]\w*+)\s*+(?=\(|(?i:by|without)\b)
    | (?P<selector>[a-zA-Z_:][\w:]*+(?:\s*+{_MATCHERS})?|{_MATCHERS})
      (?P<shifted>\s*+(?:\[[^\]]*+\]\s*+)?(?:(?i:offset)\b|@))?""",
    re.VERBOSE | re.DOTALL,
)
_KEYWORDS = frozenset(
    {"and", "or", "unless", "atan2", "bool", "offset", "group_left", "group_right", "inf", "nan"}
)
_WITHOUT_DATA = frozenset({"vector", "absent", "absent_over_time"})
_SPECIAL_IN_REGEX = re.compile(r"[\\.+*?()|\[\]{}^$]")
_SPECIAL_IN_STRING = re.compile(r"[\\\"']")


def misplaced_placeholder(query: str) -> str | None:
    """Return a placeholder that is not between ``"`` or ``'``, where its value could be read as PromQL; or None."""
    rest = _TEXT.sub(lambda found: found[0] if _is_raw(found) else " ", query)
    found = PLACEHOLDER.search(rest)
    return found[0] if found else None


def filled(query: str, values: Mapping[str, str]) -> str:
    """Return the query without comments, and with values that match only themselves in place of the placeholders."""

    def replace(found: re.Match[str]) -> str:
        if not found["string"]:
            return ""
        return fill(found[0], values, _in_regex if found["regex"] else _in_string)

    return _TEXT.sub(replace, query)


def name_queries(query: str) -> dict[str, str]:
    """Return a query for the names of the metrics of each selector that can select several, such as ``{job="a"}``."""
    nameless = (selector for selector in _selectors(query) if selector.startswith("{"))
    return {selector: f"count by (__name__) ({selector})" for selector in nameless}


def data_time_query(query: str, names: Mapping[str, Sequence[str]] | None = None) -> str | None:
    """Return a query for the time of the data of another one; None if that selects no current series.

    Prometheus dates a result by the time of the query, even if nothing was scraped for minutes. Each selector is as new
    as its newest series, and the query as old as its oldest selector. ``names`` are the results of ``name_queries``.
    """
    selectors = dict.fromkeys(_selectors(query))
    times = [_newest(selector, (names or {}).get(selector, ())) for selector in selectors]
    return f"min({_union(times)})" if times else None


def _newest(selector: str, names: Sequence[str]) -> str:
    """``timestamp`` drops the name, so that series of several metrics would collide. After ``label_replace`` it loses the time."""
    if len(names) <= 1:
        return f"max(timestamp({selector}))"
    named = (f"{{__name__={json.dumps(name, ensure_ascii=False)},{selector[1:]}" for name in names)
    return f"max({_union([_newest(one, ()) for one in named])})"


def _union(queries: Sequence[str]) -> str:
    return " or ".join(
        f'label_replace({one}, "selector", "{number}", "", "")'
        for number, one in enumerate(queries)
    )


def has_default(query: str) -> bool:
    """Whether the query says what its value is without data, as ``or vector(0)`` does."""
    return any(found["function"] in _WITHOUT_DATA for found in _TOKEN.finditer(query))


def _selectors(query: str) -> Iterator[str]:
    for found in _TOKEN.finditer(query):
        selector = found["selector"]
        # `or {job="a"}` looks like a metric with the name `or`.
        name, brace, matchers = (selector or "").partition("{")
        if name.strip().lower() in _KEYWORDS:
            selector = brace + matchers
        if selector and not found["shifted"]:
            yield selector


def _is_raw(found: re.Match[str]) -> bool:
    return (found["string"] or "").startswith("`")


def _in_string(value: str) -> str:
    return _SPECIAL_IN_STRING.sub(lambda found: f"\\x{ord(found[0]):02x}", value)


def _in_regex(value: str) -> str:
    return _in_string(_SPECIAL_IN_REGEX.sub(r"\\\g<0>", value))
