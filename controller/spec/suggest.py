"""Suggestions in diagnostics: the field, value or type that was probably intended."""

from __future__ import annotations

import re
from difflib import SequenceMatcher, get_close_matches
from functools import lru_cache

from controller.spec.model.lookup import SYNONYMS, field_locations, fields_at
from controller.spec.yaml.nodes import Node, Path, ScalarNode, SequenceNode, format_path, is_null
from controller.spec.yaml.spelling import YAML_1_1_BOOLEANS, unit_of

_ON_IF_PRESENT = frozenset(("spec", name) for name in ("update", "drain", "repair", "rebalance"))
_HOOK_FIELDS = frozenset({"command", "exec", "script", "url", "webhook"})
_IN_UNIT = {
    "minutes": "convert it to a whole number of minutes",
    "seconds": "convert it to a whole number of seconds",
    "days": "convert it to a whole number of days",
    "gib": "convert it to a whole number of GiB",
    "percent": "write a whole percentage, such as `30` for 30%",
}
"""Hints by the unit of a field. Only removing another unit would change the value."""


def describe_value(node: Node | None) -> str:
    """Describe a value with its type."""
    if node is None or is_null(node):
        return "nothing"
    if isinstance(node, ScalarNode):
        if isinstance(node.value, str):
            return f"string `{shorten(node.text)}`"
        if isinstance(node.value, bool):
            return f"`{node.text}`"
        return f"number {shorten(node.text)}"
    return "a list" if isinstance(node, SequenceNode) else "a mapping"


def shorten(text: str) -> str:
    """Shorten text so that it fits into a message."""
    line = text.splitlines()[0] if text else ""
    return line if line == text and len(line) <= 40 else f"{line[:36]}…"


@lru_cache(maxsize=1024)
def closest_field(name: str, known: tuple[str, ...]) -> str:
    """Return the ``known`` field that an unknown one most likely stands for; empty if there is none."""
    if SYNONYMS.get(name) in known:
        return SYNONYMS[name]
    by_lower_case = {field.lower(): field for field in known}
    close = get_close_matches(name.lower(), by_lower_case, n=1, cutoff=0.72)
    return by_lower_case[close[0]] if close else ""


def suggest_field(name: str, parent: Path, known: tuple[str, ...]) -> str:
    """Suggest the intended field, or where the field belongs."""
    if name == "enabled" and parent in _ON_IF_PRESENT:
        return _how_to_switch(parent)
    if name in _HOOK_FIELDS and (field := next((f for f in ("hooks", "gate") if f in known), "")):
        return f"hooks are defined in the operator's configuration file; name one in `{field}`"
    closest = closest_field(name, known)
    elsewhere = SYNONYMS.get(name, name)
    place = "" if elsewhere in known else _place_of(elsewhere, parent)
    if closest:
        # A field that exists elsewhere may be either in the wrong place or mistaken for a similar one.
        return f"did you mean `{closest}`? {place}".rstrip()
    if place:
        return place
    return "valid fields: " + ", ".join(known) if known else ""


def _place_of(name: str, parent: Path) -> str:
    """Say where a field belongs, preferably below ``parent``; empty if no such field exists."""
    places = field_locations().get(name)
    if not places:
        return ""
    here = format_path(parent)
    place = next((p for p in places if p.startswith(here)), places[0])
    return f"`{name}` belongs in `{place}`" if place else f"`{name}` is a top-level field"


def suggest_type_fix(expected: str, path: Path, node: Node | None) -> str:
    """Suggest how to change a value to the ``expected`` type; empty if there is no useful suggestion."""
    if isinstance(node, ScalarNode):
        if path in _ON_IF_PRESENT and node.text.lower() in YAML_1_1_BOOLEANS:
            return _how_to_switch(path)
        return _fix_scalar(expected, path, node)
    if expected != "a string":
        return ""
    if isinstance(node, SequenceNode) and len(node.items) == 1:
        return "write a single value without brackets"
    return "quote strings that contain braces or brackets"


def _how_to_switch(path: Path) -> str:
    return f"to turn it on, write `{path[-1]}: {{}}`; to turn it off, remove `{path[-1]}`"


def _fix_number(expected: str, path: Path, node: ScalarNode) -> str:
    if unit := unit_of(path):
        return _IN_UNIT[unit]
    if node.text.endswith("%"):
        return "this field does not accept a percentage: convert it to an absolute number"
    if expected == "an integer":
        return "write a whole number, in digits only"
    return "write it in digits, with a point before the decimals"


def _fix_scalar(expected: str, path: Path, node: ScalarNode) -> str:
    if expected == "a mapping":
        if path and path[-1] == "image":
            return "write `publisher:offer:sku:version` or an ARM id"
        fields = fields_at(path)
        if node.text.endswith(":") or re.search(r":\S", node.text):
            return "add a space after the colon"
        return "valid fields: " + ", ".join(fields) if fields else ""
    if expected in {"an integer", "a number"}:
        return _fix_number(expected, path, node)
    return f"write `[{_entries(node.text)}]`" if expected == "a list" else ""


def _entries(text: str) -> str:
    """Return the entries of a list that was written as a range of digits, or without commas."""
    if found := re.fullmatch(r"(\d) *(?:-|\N{EN DASH}|\.\.+|to) *(\d)", text):
        first, last = sorted(map(int, found.groups()))
        return ", ".join(map(str, range(first, last + 1)))
    return ", ".join(re.findall(r"[^\s,;]+", text))


def suggest_value(value: str, allowed: list[str]) -> str:
    """Suggest one of the allowed values."""
    choices = ", ".join(f"`{word}`" for word in allowed)
    if len(several := _entries(value).split(", ")) > 1 and set(several) <= set(allowed):
        return f"write each as an entry of a list: `{', '.join(several)}`"
    if value.lower() in YAML_1_1_BOOLEANS:
        return f"write one of {choices}"
    by_lower_case = {word.lower(): word for word in allowed}
    close = get_close_matches(value.lower(), by_lower_case)
    ratios = [SequenceMatcher(None, word, value.lower()).ratio() for word in close]
    # With several that are equally similar, one of them would be a guess.
    if close and ratios.count(ratios[0]) == 1:
        return f"did you mean `{by_lower_case[close[0]]}`?"
    return f"write {choices}" if len(allowed) == 1 else f"write one of {choices}"
