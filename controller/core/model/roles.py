"""Which VMs are warm, kept or in quarantine.

What the scale set lists about a VM is the truth; a VM that it does not list has the role in its own tag ``evenkeel-role``.

The lists decide because they change together, conditionally, and also while a VM is locked. The tag of the VM outlasts them. So that it
cannot bring back a role that has ended, the list has the entry ``41x`` until the VM is seen without the tag. A quarantine ends
with a deletion, and a tool may restore the tags of a VM, so after a quarantine that entry stays as long as the VM.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from controller.core.model import tag_values
from controller.core.model.tags import (
    QUARANTINE,
    QUARANTINE_ENTRY,
    ROLE,
    WARM,
    WARM_ENTRY,
    parse_time,
)
from providers.base import ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from datetime import datetime

    from controller.core.model.observed import Member, Observed

_ENTRIES = {WARM: WARM_ENTRY, QUARANTINE: QUARANTINE_ENTRY}
_ENDED = re.compile(r"(?P<serial>[1-9][0-9]{0,7})x")
_WARM_ROLE = re.compile(r"(?:warm|(?P<kept>kept))(?P<drained>;drained)?")
_QUARANTINE_ROLE = re.compile(
    r"quarantined;until=(?P<until>[^;]+)(?:(?P<requested>;requested)|(?P<failed>;failed))?"
)


def read_list(observed: Observed, name: str, written: Mapping[str, str] | None = None) -> str:
    """Return the list ``evenkeel-warm`` or ``evenkeel-quarantine``, with entries for the VMs of which only their own tag tells.

    ``written`` are new values of tags of the scale set, as in a plan.
    """
    value = (written or {}).get(name, tag_values.read(observed, name))
    from_vms = _from_vms(observed, name)
    known = _named_in(value, name) if from_vms else set()
    missing = (entry for key, entry in from_vms.items() if key not in known)
    return " ".join((*value.split(), *missing))


def list_value(observed: Observed, name: str, entries: str) -> str:
    """Return what to write so that a list has exactly these entries: it also names the VMs whose role has ended."""
    ended = set(_from_vms(observed, name))
    if name == QUARANTINE:
        named = _named_in(tag_values.read(observed, name), name)
        ended |= named.intersection(map(_key, observed.members))
    ended -= _by_serial(entries, _ENTRIES[name]).keys()
    return " ".join((*entries.split(), *(f"{key}x" for key in sorted(ended, key=int))))


def members_in(
    observed: Observed, name: str, written: Mapping[str, str] | None = None
) -> tuple[Member, ...]:
    """Return the VMs that have the role of a list. One whose quarantine is only requested has none yet.

    ``written`` are new values of tags of the scale set, as in a plan.
    """
    entries = _by_serial(read_list(observed, name, written), _ENTRIES[name])
    keys = {key for key, entry in entries.items() if "?" not in entry[0]}
    return tuple(vm for vm in _candidates(observed) if _key(vm) in keys) if keys else ()


def awaiting_quarantine(observed: Observed) -> set[str]:
    """Return the names of the members whose quarantine was requested."""
    entries = _by_serial(read_list(observed, QUARANTINE), QUARANTINE_ENTRY)
    keys = {key for key, entry in entries.items() if entry["sign"] == "?"}
    return {vm.name for vm in _candidates(observed) if _key(vm) in keys} if keys else set()


def is_listed(observed: Observed, member: Member) -> bool:
    """Whether a list has an entry with the serial number of a VM."""
    return any(
        _key(member) in _by_serial(read_list(observed, name), entry)
        for name, entry in _ENTRIES.items()
    )


def drained_warm_serials(observed: Observed) -> set[str]:
    """Return the serial numbers of the warm VMs whose drain is undone when they join the fleet."""
    entries = _by_serial(read_list(observed, WARM), WARM_ENTRY)
    return {key for key, entry in entries.items() if entry["drained"]}


def outdated_tags(
    observed: Observed, written: Mapping[str, str] | None = None
) -> Iterator[tuple[Member, str | None]]:
    """Yield the VMs whose tag differs from the lists, with the value that it should have; None if they have no role."""
    warm = _by_serial(read_list(observed, WARM, written), WARM_ENTRY)
    quarantine = _by_serial(read_list(observed, QUARANTINE, written), QUARANTINE_ENTRY)
    wanted = {key: _warm_role(entry) for key, entry in warm.items()}
    wanted |= {key: _quarantine_role(entry) for key, entry in quarantine.items()}
    for member in _candidates(observed) if wanted else _tagged(observed):
        role = wanted.get(_key(member))
        if role != member.instance.tags.get(ROLE):
            yield member, role


def ended_serials(observed: Observed) -> list[int]:
    """Return the serial numbers of the VMs whose role has ended, and whose entry would be removed by this observation."""
    warm, quarantine = (_by_serial(tag_values.read(observed, name), _ENDED) for name in _ENTRIES)
    missing = quarantine.keys() - map(_key, observed.members) if quarantine else set()
    return sorted(map(int, {*warm, *missing}))


def _named_in(value: str, name: str) -> set[str]:
    """Return the serial numbers that a list names, with its role or as ended."""
    return {*_by_serial(value, _ENTRIES[name]), *_by_serial(value, _ENDED)}


def _warm_role(entry: re.Match[str]) -> str:
    return ("kept" if entry["kept"] else "warm") + (";drained" if entry["drained"] else "")


def _quarantine_role(entry: re.Match[str]) -> str:
    until = f"{tag_values.parse_time(entry['until']):%Y-%m-%dT%H:%MZ}"
    detail = ";requested" if entry["sign"] == "?" else ";failed" if entry["failed"] else ""
    return f"quarantined;until={until}{detail}"


def _entry(member: Member, name: str, now: datetime) -> str | None:
    """Return the entry for a list that the tag of a VM stands for; None if it has another role, or an invalid one."""
    key, role = _key(member), member.instance.tags[ROLE]
    if name == WARM:
        found = _WARM_ROLE.fullmatch(role)
        return found and f"{key}{'d' if found['drained'] else ''}{'k' if found['kept'] else ''}"
    found = _QUARANTINE_ROLE.fullmatch(role)
    if found is None or (until := parse_time(found["until"])) is None:
        return None
    # The VM may have been restored with an old tag, and serve. So it is drained and kept for a while before it is deleted.
    sign = "?" if found["requested"] or until <= now else "@"
    failed = "f" if found["failed"] else ""
    return f"{key}{sign}{tag_values.format_time(until)}{failed}"


def _from_vms(observed: Observed, name: str) -> dict[str, str]:
    now = observed.observed_at
    return {_key(vm): entry for vm in _tagged(observed) if (entry := _entry(vm, name, now))}


def _tagged(observed: Observed) -> tuple[Member, ...]:
    def find() -> tuple[Member, ...]:
        return tuple(
            [vm for vm in observed.managed if ROLE in vm.instance.tags and _can_have_role(vm)]
        )

    return observed.cached(ROLE, find)


def _candidates(observed: Observed) -> Iterator[Member]:
    return filter(_can_have_role, observed.managed)


def _can_have_role(member: Member) -> bool:
    is_deleting = member.instance.provisioning_state is ProvisioningState.DELETING
    return _key(member).isdecimal() and not (member.adopted or is_deleting)


def _by_serial(value: str, pattern: re.Pattern[str]) -> dict[str, re.Match[str]]:
    entries = filter(None, map(pattern.fullmatch, value.split()))
    return {entry["serial"].lstrip("0"): entry for entry in entries}


def _key(member: Member) -> str:
    return member.name.rpartition("-")[2].lstrip("0")
