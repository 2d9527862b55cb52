"""Which VMs are warm, kept or in quarantine.

What the scale set lists about a VM is the truth; a VM that it does not list has the role in its own tag ``evenkeel-role``.

The lists decide because they change together, conditionally, and also while a VM is locked. The tag of the VM outlasts them. So that it
cannot bring back a role that has ended, the list has the entry ``41x`` until the VM is seen without the tag.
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
    known = _by_serial(value, _ENTRIES[name]).keys() | _by_serial(value, _ENDED).keys()
    missing = (entry for key, entry in _from_vms(observed, name).items() if key not in known)
    return " ".join((*value.split(), *missing))


def list_value(observed: Observed, name: str, entries: str) -> str:
    """Return what to write so that a list has exactly these entries: it also names the VMs whose tag has a role that has ended."""
    listed = _by_serial(entries, _ENTRIES[name])
    ended = (f"{key}x" for key in _from_vms(observed, name) if key not in listed)
    return " ".join((*entries.split(), *ended))


def members_in(observed: Observed, name: str) -> tuple[Member, ...]:
    """Return the VMs that have the role of a list. One whose quarantine is only requested has none yet."""
    entries = _by_serial(read_list(observed, name), _ENTRIES[name])
    keys = {key for key, entry in entries.items() if "?" not in entry[0]}
    return tuple(vm for vm in _candidates(observed) if _key(vm) in keys) if keys else ()


def is_listed(observed: Observed, member: Member) -> bool:
    """Whether a list has an entry with the serial number of a VM."""
    return any(
        _key(member) in _by_serial(read_list(observed, name), entry)
        for name, entry in _ENTRIES.items()
    )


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
    """Return the serial numbers of the VMs whose role has ended, and whose tag may still have it."""
    values = (tag_values.read(observed, name) for name in _ENTRIES)
    return [int(key) for value in values for key in _by_serial(value, _ENDED)]


def _warm_role(entry: re.Match[str]) -> str:
    return ("kept" if entry["kept"] else "warm") + (";drained" if entry["drained"] else "")


def _quarantine_role(entry: re.Match[str]) -> str:
    until = f"{tag_values.parse_time(entry['until']):%Y-%m-%dT%H:%MZ}"
    detail = ";requested" if entry["sign"] == "?" else ";failed" if entry["failed"] else ""
    return f"quarantined;until={until}{detail}"


def _entry(member: Member, name: str) -> str | None:
    """Return the entry for a list that the tag of a VM stands for; None if it has another role, or an invalid one."""
    key, role = _key(member), member.instance.tags[ROLE]
    if name == WARM:
        found = _WARM_ROLE.fullmatch(role)
        return found and f"{key}{'d' if found['drained'] else ''}{'k' if found['kept'] else ''}"
    found = _QUARANTINE_ROLE.fullmatch(role)
    if found is None or (until := parse_time(found["until"])) is None:
        return None
    sign, failed = "?" if found["requested"] else "@", "f" if found["failed"] else ""
    return f"{key}{sign}{tag_values.format_time(until)}{failed}"


def _from_vms(observed: Observed, name: str) -> dict[str, str]:
    return {_key(vm): entry for vm in _tagged(observed) if (entry := _entry(vm, name))}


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
    return not (member.adopted or is_deleting)


def _by_serial(value: str, pattern: re.Pattern[str]) -> dict[str, re.Match[str]]:
    entries = filter(None, map(pattern.fullmatch, value.split()))
    return {entry["serial"].lstrip("0"): entry for entry in entries}


def _key(member: Member) -> str:
    return member.name.rpartition("-")[2].lstrip("0")
