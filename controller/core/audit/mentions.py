"""Which VMs a record is about. One record can have a thousand, so each VM gets only its own part."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from controller.core.audit.records import SPEC_EDITS, Excerpt, text_in

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from controller.core.audit.records import Entry

_LISTS = ("because", "gone", "failures")


def asked_to_replace(entry: Entry) -> list[str]:
    """Return the VMs of an ``evenkeel replace``, in lower case. Its record has them only in its sentence."""
    found = re.match(r"requests to replace ([^:]*)", text_in(entry.row("because", ""), "why"))
    return found[1].lower().split(", ") if found else []


def replaced_by_creation(entry: Entry) -> set[str]:
    """Return the VM in whose place a record creates one, in lower case. Earlier versions have it only in the sentence."""
    if entry.text("call") != "create":
        return set()
    found = (re.match(r"replaces ([^:]*):", text_in(row, "why")) for row in entry.rows("because"))
    names = (entry.text("replaces"), *(one[1] for one in found if one))
    return {name.lower() for name in names if name}


def parts_of(entry: Entry, names: Collection[str]) -> dict[str, Entry]:
    """Return what a record says about each of these VMs that it mentions. Names are in lower case."""
    if entry.text("call") in SPEC_EDITS:
        return dict.fromkeys(names, entry)
    rows: dict[str, dict[str, list[Mapping[str, Any]]]] = {}
    for key in _LISTS:
        for row in entry.rows(key):
            if (name := text_in(row, "target").lower()) in names:
                rows.setdefault(name, {}).setdefault(key, []).append(row)
    common = {key: value for key, value in entry.body.items() if key not in {*_LISTS, "targets"}}
    found = {name: replace(entry, body=common | own) for name, own in rows.items()}
    others = (*asked_to_replace(entry), *replaced_by_creation(entry))
    return found | {name: entry for name in others if name in names}


def by_vm(excerpt: Excerpt, names: Collection[str]) -> dict[str, Excerpt]:
    """Return the records about each of these VMs, and those of edits of specs."""
    found: dict[str, list[Entry]] = {name.lower(): [] for name in names}
    for entry in excerpt.entries:
        for name, part in parts_of(entry, found).items():
            found[name].append(part)
    return {name: Excerpt(tuple(found[name.lower()]), excerpt.gaps) for name in names}
