"""What the tags of a scale set record about rules and vaults, so that a new process can continue.

``evenkeel-companions`` lists each rule and vault before its first use, and until nothing is left to remove or stop in it:
``r:SUBSCRIPTION/GROUP/NAME`` or ``v:…``, without the subscription if it is that of the fleet.
``evenkeel-backup-missing`` says since when VMs with backups have not existed: ``TIME:3,7-9``. ``=web-000007`` is the last VM
with an earlier name of the fleet that exists or has backups.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from controller.core.model import tag_values
from controller.core.model.serials import format_ranges, parse_ranges, serial_of
from controller.core.model.tags import BACKUP_MISSING, COMPANIONS, VALUE_LIMIT
from providers.companions import RULES, VAULTS, Associate, Protect, is_id_of, parent_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from datetime import datetime

    from controller.core.model.observed import Observed
    from controller.spec.values import Fleet
    from providers.base import ScaleSet
    from providers.companions import CompanionChange

_KINDS = {"r": RULES, "v": VAULTS}
_ENTRY = re.compile(r"([rv]):(?:([^/]+)/)?([^/]+)/([^/]+)")
_MAX_NAMES = 2
_GROUP = re.compile(rf"({tag_values.TIME}):([\d,-]+)")


def is_used(fleet: Fleet, observed: Observed) -> bool:
    """Whether a fleet has, or has had, rules or a vault."""
    return bool(
        fleet.data_collection_rules or fleet.backup_policy or tag_values.read(observed, COMPANIONS)
    )


def wanted(fleet: Fleet) -> dict[str, str]:
    """Return the ids of the rules and the vault of the spec, by their lower case."""
    vaults = [parent_of(fleet.backup_policy)] if fleet.backup_policy else []
    return {one.lower(): one for one in (*fleet.data_collection_rules, *vaults)}


def recorded(fleet: Fleet, scale_set: ScaleSet | None) -> list[str]:
    """Return the recorded ids in lower case. Anything that is not the id of a rule or a vault is ignored."""
    found, value = [], tag_values.joined(scale_set.tags if scale_set else {}, COMPANIONS)
    for entry in filter(None, map(_ENTRY.fullmatch, value.split())):
        kind, subscription = _KINDS[entry[1]], entry[2] or fleet.ref.subscription
        text = (
            f"/subscriptions/{subscription}/resourceGroups/{entry[3]}/providers/{kind}/{entry[4]}"
        )
        found += [text.lower()] * is_id_of(kind, text)
    return found


def may_send(fleet: Fleet, scale_set: ScaleSet | None, change: CompanionChange) -> bool:
    """Whether a change can be sent: it creates nothing that a new process would not find."""
    creates = isinstance(change, Associate | Protect)
    return not creates or change.resource.lower() in recorded(fleet, scale_set)


def known(fleet: Fleet, observed: Observed, kind: str) -> dict[str, str]:
    """Return the wanted and the recorded rules or vaults, by their lower case."""
    every = {one: one for one in recorded(fleet, observed.scale_set)} | wanted(fleet)
    return {key: one for key, one in every.items() if is_id_of(kind, one)}


def fitting(fleet: Fleet, ids: Iterable[str]) -> dict[str, str]:
    """Return the entry of each of the first ids for which ``evenkeel-companions`` has room."""
    entries: dict[str, str] = {}
    for one in ids:
        _, _, subscription, _, group, *_, name = one.split("/")
        where = (
            group if subscription == fleet.ref.subscription.lower() else f"{subscription}/{group}"
        )
        entry = f"{'r' if is_id_of(RULES, one) else 'v'}:{where}/{name}"
        if len(tag_values.split(" ".join((*entries.values(), entry)))) <= tag_values.MAX_PARTS:
            entries[one] = entry
    return entries


def missing_since(observed: Observed, now: datetime) -> dict[int, datetime]:
    """Return since when each VM has not existed, by its serial number."""
    groups = filter(None, map(_GROUP.fullmatch, tag_values.read(observed, BACKUP_MISSING).split()))
    return {
        serial: tag_values.not_later(tag_values.parse_time(group[1]), now) or now
        for group in groups
        for serial in parse_ranges(group[2].replace(",", " "))
    }


def earlier_names(observed: Observed) -> set[str]:
    """Return the last VM that may still be backed up for each earlier name of the fleet."""
    words = tag_values.read(observed, BACKUP_MISSING).split()
    return {word[1:] for word in words if word.startswith("=")}


def format_missing(since: Mapping[int, datetime], names: Iterable[str] = ()) -> str:
    """Format earlier names and these times, the oldest first. Those that do not fit into one tag are recorded when there is room."""
    last = {
        name.rpartition("-")[0]: name for name in sorted(names, key=lambda one: serial_of(one) or 0)
    }
    text = " ".join(f"={name}" for name in sorted(last.values())[:_MAX_NAMES])
    for moment in sorted(set(since.values())):
        head = f"{text} {tag_values.format_time(moment)}:"
        serials = (serial for serial, one in since.items() if one == moment)
        if ranges := format_ranges(serials, max(0, VALUE_LIMIT - len(head))):
            text = head + ranges.replace(" ", ",")
    return text.strip()
