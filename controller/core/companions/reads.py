"""When rules, vaults and missing VMs are read, and what is remembered of reads and requests."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.companions import backup, records
from controller.core.model.companions import INTERVAL, Attempt, pause_after
from controller.core.protection.limits import is_observe_only
from providers.companions import (
    RULES,
    VAULTS,
    Associate,
    Association,
    Dissociate,
    Protect,
    Protection,
    StopProtection,
)

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.model.companions import CompanionMemory, Listing
    from controller.core.model.observed import Observed
    from controller.spec.values import Fleet
    from providers.companions import CompanionChange, Vault

_WHILE_CHANGING = timedelta(seconds=55)
_MOST_VMS = 50
"""VMs that one pass reads by name."""


def in_use(fleet: Fleet, observed: Observed) -> dict[str, str]:
    """Return the rules and vaults whose content matters, by their ids in lower case."""
    if is_observe_only(fleet):
        return {}
    rules = {} if fleet.absent else records.known(fleet, observed, RULES)
    return rules | (records.known(fleet, observed, VAULTS) if fleet.backup_policy else {})


def is_due(fleet: Fleet, observed: Observed, memory: CompanionMemory, key: str) -> bool:
    """Whether to list a rule or vault in this pass."""
    listing, now = memory.listings.get(key), observed.observed_at
    if listing is None or now + _WHILE_CHANGING < listing.at:
        return True
    if listing.error:
        return now - listing.at >= pause_after(listing.failures)
    is_changing = any(
        resource == key and not one.error for (resource, _), one in memory.attempts.items()
    )
    is_ending = listing.vault is not None and (
        (fleet.absent and observed.exists) or bool(_to_stop(fleet, observed, memory, key))
    )
    return now - listing.at >= (_WHILE_CHANGING if is_changing or is_ending else INTERVAL)


def vms_to_read(fleet: Fleet, observed: Observed, memory: CompanionMemory) -> list[str]:
    """Return the VMs with backups that are not in the scale set, and may be deleted or only detached from it."""
    now = observed.observed_at
    urgent = (one for key in memory.listings for one in _to_stop(fleet, observed, memory, key))
    others = (
        one
        for one in _outside(fleet, observed, memory)
        if one not in memory.exists or abs(now - memory.exists[one][1]) >= INTERVAL
    )
    return list(dict.fromkeys((*urgent, *others)))[:_MOST_VMS]


def forget_unused(fleet: Fleet, observed: Observed, memory: CompanionMemory) -> CompanionMemory:
    """Forget rules, vaults and VMs that no longer matter."""
    used = in_use(fleet, observed)
    memory = replace(
        memory, listings={key: one for key, one in memory.listings.items() if key in used}
    )
    outside = _outside(fleet, observed, memory)
    names = {*outside, *(one.name.lower() for one in observed.managed)}
    attempts = {
        (resource, name): one
        for (resource, name), one in memory.attempts.items()
        if resource in used and (name in names or observed.observed_at < one.until + INTERVAL)
    }
    exists = {name: memory.exists[name] for name in outside if name in memory.exists}
    return replace(memory, attempts=attempts, exists=exists)


def after_list(
    fleet: Fleet, memory: CompanionMemory, key: str, listing: Listing
) -> CompanionMemory:
    """Remember a list, and what it says about earlier requests."""
    attempts = dict(memory.attempts)
    if listing.error and key in memory.listings:
        listing = replace(listing, failures=memory.listings[key].failures + 1)
    for (resource, name), one in memory.attempts.items() if listing.vault else ():
        if resource != key or listing.vault is None:
            continue
        if error := listing.vault.failures.get(name):
            attempts[key, name] = _failed(one, one.change, error, listing.at, is_refused=True)
        elif _is_done(fleet, one.change, listing.vault):
            del attempts[key, name]
        elif not one.error and listing.at >= one.until:
            error = "Azure accepted the request, but the vault does not show its result"
            attempts[key, name] = _failed(one, one.change, error, listing.at, is_refused=True)
    return replace(memory, listings={**memory.listings, key: listing}, attempts=attempts)


def after_acceptance(
    fleet: Fleet, memory: CompanionMemory, change: CompanionChange, now: datetime
) -> CompanionMemory:
    """Remember a request that Azure has accepted. An association is changed at once, a protected item later."""
    key, name = change.resource.lower(), change.instance.lower()
    attempts = dict(memory.attempts)
    before = attempts.pop((key, name), None)
    if not isinstance(change, Associate | Dissociate):
        attempts[key, name] = Attempt(
            change, now + INTERVAL, failures=before.failures if before else 0
        )
        return replace(memory, attempts=attempts)
    listing, changed = (
        memory.listings[key],
        Association(fleet.ref.instance_id(name).lower(), change.name),
    )
    found = [
        one
        for one in listing.associations
        if (one.vm.lower(), one.name.lower()) != (changed.vm, changed.name)
    ]
    listing = replace(listing, associations=(*found, *[changed] * isinstance(change, Associate)))
    return replace(memory, attempts=attempts, listings={**memory.listings, key: listing})


def after_failure(
    memory: CompanionMemory, change: CompanionChange, error: str, now: datetime, *, is_refused: bool
) -> CompanionMemory:
    """Remember a request that has failed."""
    key = (change.resource.lower(), change.instance.lower())
    attempt = _failed(memory.attempts.get(key), change, error, now, is_refused=is_refused)
    return replace(memory, attempts={**memory.attempts, key: attempt})


def _failed(
    before: Attempt | None, change: CompanionChange, error: str, now: datetime, *, is_refused: bool
) -> Attempt:
    failures = 1 + (before.failures if before else 0)
    return Attempt(change, now + pause_after(failures), error, failures, is_refused)


def _is_done(fleet: Fleet, change: CompanionChange, vault: Vault) -> bool:
    vm = fleet.ref.instance_id(change.instance).lower()
    item = next((one for one in vault.items if one.vm.lower() == vm), None)
    if item is None or item.protection is not Protection.ACTIVE:
        return isinstance(change, StopProtection)
    return isinstance(change, Protect) and item.policy.lower() == change.policy.lower()


def _outside(fleet: Fleet, observed: Observed, memory: CompanionMemory) -> list[str]:
    vaults = (one.vault for one in memory.listings.values() if one.vault)
    return backup.without_member(
        fleet, observed, (item for one in vaults for item in backup.active(one))
    )


def _to_stop(fleet: Fleet, observed: Observed, memory: CompanionMemory, key: str) -> list[str]:
    """Return the VMs whose protection is stopped now if they are still missing."""
    vault, now = memory.listings[key].vault, observed.observed_at
    since = records.missing_since(observed, now)
    return [
        one
        for one in backup.without_member(fleet, observed, backup.active(vault) if vault else ())
        if backup.is_stop_due(fleet, one, since, now)
        and not memory.exists.get(one, (False, now))[0]
        and ((key, one) not in memory.attempts or now >= memory.attempts[key, one].until)
    ]
