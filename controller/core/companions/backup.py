"""Which VMs are protected by Azure Backup, and when the protection of deleted ones is stopped. No step deletes backups."""

from __future__ import annotations

import re
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.cleanup import fleet_deletion
from controller.core.companions import records
from controller.core.companions.work import name_of
from controller.core.model import tag_values, tags
from controller.core.model.availability import Phase, classify
from controller.core.model.companions import CompanionStep
from controller.core.model.phrases import some
from controller.core.model.serials import member_name, serial_of
from controller.core.protection import suspension
from controller.spec.values import Process
from providers.companions import VAULTS, Protect, Protection, StopProtection, parent_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from datetime import datetime

    from controller.core.companions.work import Work
    from controller.core.model.observed import Observed
    from controller.spec.values import Fleet
    from providers.companions import BackupItem, Vault

MISSING_TIME = timedelta(minutes=30)
"""How long a VM must be missing before its backups are stopped. A person may restore it under its name meanwhile."""

FRESH = timedelta(minutes=2)
"""Protection is stopped only if the VM and the vault were read this recently."""

_NOUN = "backup vault"


def plan_backups(work: Work) -> None:
    """Add the steps for the vault of the spec and for earlier ones. Without ``backup``, nothing is changed."""
    fleet = work.fleet
    if not fleet.backup_policy:
        return
    own, known = parent_of(fleet.backup_policy), records.known(fleet, work.observed, VAULTS)
    listings = {one: work.listing(one, _NOUN, is_wanted=one == own) for one in known.values()}
    vaults = {one: found.vault for one, found in listings.items() if found and found.vault}
    if own in vaults and own.lower() in work.usable and not fleet.absent:
        _protect(work, own, vaults)
    since = records.missing_since(work.observed, work.now)
    missing: set[str] = set()
    for name, vault in vaults.items():
        missing.update(_stop(work, name, vault, since))
        if name != own and not _is_in_use(work, vault):
            work.finished.add(name.lower())
    if not fleet.absent:
        serials = {serial_of(one) or 0 for one in missing}
        is_complete = len(vaults) == len(known)
        kept = {} if is_complete else since
        times = kept | {one: since.get(one, tag_values.next_minute(work.now)) for one in serials}
        names = _earlier_names(work, vaults.values(), is_complete=is_complete)
        work.records[tags.BACKUP_MISSING] = records.format_missing(times, names)


def _earlier_names(work: Work, vaults: Iterable[Vault], *, is_complete: bool) -> set[str]:
    """Return the VMs with an earlier name of a renamed fleet that exist, or may have backups."""
    fleet, observed = work.fleet, work.observed
    items = (item for vault in vaults for item in active(vault))
    own = (vm.name.lower() for vm in observed.managed if not vm.adopted and serial_of(vm.name))
    names = {*own, *without_member(fleet, observed, items)}
    if not (is_complete and observed.serials):
        names.update(
            member_name(name, last) for name, last in _given_out(fleet, observed).items() if last
        )
    return {name for name in names if name.rpartition("-")[0] != fleet.vm_prefix}


def _given_out(fleet: Fleet, observed: Observed) -> dict[str, int]:
    """Return the last serial number under each name of the fleet. Another fleet may have taken over an earlier name."""
    found = observed.scale_set.tags if observed.scale_set else {}
    last = observed.serials.next - 1 if observed.serials else 0
    earlier = {
        one.rpartition("-")[0]: serial_of(one) or 0 for one in records.earlier_names(observed)
    }
    return earlier | dict.fromkeys((fleet.vm_prefix, tags.vm_prefix(fleet, found)), last)


def without_member(fleet: Fleet, observed: Observed, items: Iterable[BackupItem]) -> list[str]:
    """Return the VMs of these items that have a name which this scale set has given out, and are not in it."""
    if observed.serials is None and (observed.exists or not fleet.absent):
        return []
    given_out = _given_out(fleet, observed)
    prefixes = "|".join(map(re.escape, given_out))
    pattern = re.escape(fleet.ref.instance_id("")) + rf"((?:{prefixes})-[0-9]{{6,8}})"
    present = {one.name.lower() for one in observed.members}
    names = (re.fullmatch(pattern, one.vm, re.IGNORECASE) for one in items)
    return sorted(
        name
        for name in {one[1].lower() for one in names if one} - present
        if observed.serials is None
        or (serial_of(name) or 0) <= given_out.get(name.rpartition("-")[0], 0)
    )


def active(vault: Vault) -> list[BackupItem]:
    """Return the items whose backups are being made."""
    return [one for one in vault.items if one.protection is Protection.ACTIVE]


def is_stop_due(fleet: Fleet, name: str, since: Mapping[int, datetime], now: datetime) -> bool:
    """Whether a VM has been missing for long enough. A deleted fleet does not wait: its record ends with the scale set."""
    start = since.get(serial_of(name) or 0)
    return fleet.absent or (start is not None and now >= start + MISSING_TIME)


def _protect(work: Work, own: str, vaults: Mapping[str, Vault]) -> None:
    policy = work.fleet.backup_policy
    items = {one.vm.lower(): one for one in vaults[own].items}
    earlier = {one.vm.lower(): name for name in vaults if name != own for one in vaults[name].items}
    backed_up = {one.vm.lower() for vault in vaults.values() for one in active(vault)}
    elsewhere: dict[str, list[str]] = {}
    stopped: dict[str, list[str]] = {}
    for member in work.members:
        key, change = work.vm_id(member.name), Protect(member.name, own, policy)
        item = items.get(key)
        if item is None and key in earlier:
            found = elsewhere if key in backed_up else stopped
            found.setdefault(earlier[key], []).append(member.name)
        elif item is None or item.protection is not Protection.ACTIVE:
            why = f"back up in vault {name_of(own)} with policy {name_of(policy)}"
            work.add(CompanionStep(change, "BackupMissing", why), _NOUN)
        elif item.policy.lower() != policy.lower():
            why = f"change the backup policy from {name_of(item.policy)} to {name_of(policy)}"
            work.add(CompanionStep(change, "BackupPolicyChanged", why), _NOUN)
    work.notes += (
        f"Azure backs up a VM in only one vault, so these stay in vault {name_of(name)}: {some(names)}"
        for name, names in elsewhere.items()
    )
    work.problems += (
        f"these VMs are not backed up, because their backups in vault {name_of(name)} were stopped: {some(names)}; "
        f"resume these backups, or delete them so that vault {name_of(own)} can take over"
        for name, names in stopped.items()
    )


def _stop(work: Work, name: str, vault: Vault, since: Mapping[int, datetime]) -> list[str]:
    """Add the steps that stop protection in one vault. Return the protected VMs that are not known to exist."""
    fleet, now, exists = work.fleet, work.now, work.memory.exists
    outside = without_member(fleet, work.observed, active(vault))
    gone = {one: exists[one][1] for one in outside if one in exists and not exists[one][0]}
    is_fresh = now - work.memory.listings[name.lower()].at < FRESH
    due = [one for one in gone if now - gone[one] < FRESH and is_stop_due(fleet, one, since, now)]
    for one in due if is_fresh and not suspension.active(fleet, Process.SWEEP, now) else ():
        work.add(_stop_step(work, one, name, vault, "the VM is deleted"), _NOUN)
    protected = {one.vm.lower() for one in active(vault)}
    for one in _deleted_with_fleet(work):
        if work.vm_id(one) in protected:
            work.add(_stop_step(work, one, name, vault, "the fleet is deleted"), _NOUN)
    stopped = (one for one in vault.items if one.protection is Protection.STOPPED)
    if kept := without_member(fleet, work.observed, stopped):
        work.notes.append(
            f"vault {name_of(name)} keeps and bills all backups of deleted VMs until a person deletes them: {some(kept)}"
        )
    # A VM that could not be read in this pass keeps its time.
    return [
        one for one in outside if one in gone or (one not in exists and serial_of(one) in since)
    ]


def _deleted_with_fleet(work: Work) -> list[str]:
    if not fleet_deletion.is_due(work.fleet, work.observed, work.now) or work.plan.awaits_approval:
        return []
    return [
        one.name
        for one in work.observed.managed
        if not one.adopted
        and (one.name in work.victims or classify(one.instance, work.now) is Phase.DELETING)
    ]


def _stop_step(work: Work, vm: str, name: str, vault: Vault, cause: str) -> CompanionStep:
    """Let recovery points expire by their policy where Azure allows that: in immutable vaults."""
    attempt = work.memory.attempts.get((name.lower(), vm.lower()))
    last = attempt.change if attempt else None
    was_refused = isinstance(last, StopProtection) and (
        last.protection is Protection.STOPPED or bool(attempt and attempt.is_refused)
    )
    expires = not was_refused if vault.is_immutable is None else vault.is_immutable
    change = StopProtection(vm, name, Protection.SUSPENDED if expires else Protection.STOPPED)
    kept = "expire by the policy, except the last" if expires else "are all kept"
    why = f"stop backups in vault {name_of(name)}, because {cause}; its recovery points {kept}"
    return CompanionStep(change, "BackupEnded", why)


def _is_in_use(work: Work, vault: Vault) -> bool:
    members = {work.vm_id(one.name) for one in work.observed.managed if not one.adopted}
    has_member = any(one.vm.lower() in members for one in vault.items)
    is_unknown = work.observed.serials is None
    return (
        has_member or is_unknown or bool(without_member(work.fleet, work.observed, active(vault)))
    )
