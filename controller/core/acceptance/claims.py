"""Decides which spec source defines which fleet, and freezes fleets whose definition is invalid, missing or ambiguous.

A claim is what one source says about one scale set. If two sources claim the same one, neither spec is used. A missing
spec never deletes a fleet: the fleet is frozen and reported.
"""

from __future__ import annotations

import hashlib
from collections import defaultdict
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.acceptance.accepted_specs import Freeze, FreezeReason, key_of
from controller.core.model.fleet_intent import is_deletion_requested
from controller.core.protection.approval_tokens import is_token_of, second_fleet_token
from controller.core.protection.limits import approval_token

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence
    from datetime import datetime

    from controller.core.acceptance.accepted_specs import (
        AcceptedSpec,
        BrokenClaim,
        SourceContent,
        SourceStatus,
    )
    from controller.spec.values import Fleet

FORGET_AFTER = timedelta(hours=24)
"""How long a fleet is reported after its spec with ``state: Absent`` was removed before the deletion had finished."""


@dataclass(frozen=True, slots=True)
class CheckedSource:
    """The content of a source, and whether it can be used.

    ``freeze`` freezes all fleets of the source. ``unchanged``: the content is ignored for now, and the specs accepted
    before stay in force.
    """

    content: SourceContent
    status: SourceStatus
    freeze: Freeze | None = None
    unchanged: bool = False


@dataclass(frozen=True, slots=True)
class Claim:
    """What one source says about one fleet.

    ``fleet`` is the spec to use: the new one, or the last valid one if the fleet is frozen. ``missing``: the source no
    longer has a spec for it.
    """

    key: str
    name: str
    root: str
    fleet: Fleet | None
    freeze: Freeze | None
    revision: str
    missing: bool = False


@dataclass(frozen=True, slots=True)
class ClaimContext:
    """The specs accepted before, by key, the approval tokens, the time, and the fleets as in ``SourceContents``."""

    known: Mapping[str, AcceptedSpec]
    approvals: frozenset[str]
    now: datetime
    empty: frozenset[str] = frozenset()
    unapproved: frozenset[str] = frozenset()


def gather_claims(
    checked: Iterable[CheckedSource], claim_context: ClaimContext
) -> dict[str, Claim]:
    """Combine the claims of all sources to one for each key. Forgotten fleets have none."""
    found: dict[str, list[Claim]] = defaultdict(list)
    known = claim_context.known
    roots: set[str] = set()
    for source in checked:
        roots.add(source.content.root)
        for claim in _claims_of(source, claim_context):
            found[claim.key].append(claim)
    for one in known.values():
        if one.root not in roots and one.fleet is not None:
            for claim in _without_source(one, one.fleet, claim_context):
                found[one.key].append(claim)
    claims = {key: _combined(several, known.get(key)) for key, several in found.items()}
    # A fleet that was never created leaves nothing behind, so the correction of its spec is no move.
    withdrawn = {key for key in claim_context.unapproved if key in claims and claims[key].missing}
    claims = {key: one for key, one in claims.items() if key not in withdrawn}
    known = {key: one for key, one in known.items() if key not in withdrawn}
    return _check_unique_names(_check_moved_names(claims, known, roots), known)


def frozen(claim: Claim, was: AcceptedSpec | None, freeze: Freeze) -> Claim:
    """The claim frozen on the last valid spec, if there is one."""
    fleet, revision = (was.fleet, was.revision) if was else (None, "")
    return replace(claim, fleet=fleet, freeze=freeze, revision=revision)


def is_approved(fleet: Fleet, former: str) -> bool:
    """Whether the spec has an approval for a second fleet beside the ``former`` scale set."""
    # The tokens of version 0.1.0 are those of the text of a spec.
    tokens = {second_fleet_token(fleet, former), approval_token(fleet)}
    return not tokens.isdisjoint((fleet.approval or "").split())


def _claims_of(source: CheckedSource, claim_context: ClaimContext) -> Iterator[Claim]:
    known = claim_context.known
    mine = {key: one for key, one in known.items() if one.root == source.content.root}
    if source.unchanged:
        yield from (_unchanged(one, one.freeze) for one in mine.values())
    elif source.freeze is not None:
        yield from (_unchanged(one, source.freeze) for one in mine.values())
        yield from _new_fleets(source.content, source.freeze, known)
    else:
        yield from _accepted_content(source.content, mine, claim_context)


def _without_source(
    one: AcceptedSpec, fleet: Fleet, claim_context: ClaimContext
) -> Iterator[Claim]:
    """Report a fleet whose source is no longer given to the daemon, until a person releases it."""
    token = hashlib.sha256(f"release|{one.key}|{one.revision}".encode()).hexdigest()[:12]
    if token in claim_context.approvals or _is_forgotten(one, fleet, claim_context):
        return
    detail = (
        f"the daemon was started without {one.root}, which has its spec. Its VMs keep running but are no longer managed. "
        f"Start the daemon with this path, or release the fleet with the token `{token}`"
    )
    yield replace(_unchanged(one, Freeze(FreezeReason.SPEC_VANISHED, detail, token)), missing=True)


def _unchanged(one: AcceptedSpec, freeze: Freeze | None) -> Claim:
    return Claim(one.key, one.name, one.root, one.fleet, freeze, one.revision)


def _new_fleets(
    content: SourceContent, freeze: Freeze, known: Mapping[str, AcceptedSpec]
) -> Iterator[Claim]:
    """Fleets that exist only in a revision that is not accepted. They are reported, without a spec to use."""
    for fleet in content.fleets:
        key = key_of(fleet)
        if key not in known:
            yield Claim(key, fleet.name, content.root, None, freeze, "")


def _accepted_content(
    content: SourceContent, mine: Mapping[str, AcceptedSpec], claim_context: ClaimContext
) -> Iterator[Claim]:
    """The claims of an accepted revision: its valid and invalid specs, and those that are missing from it."""
    claims: dict[str, Claim] = {}
    for fleet in content.fleets:
        key, spec = key_of(fleet), _with_approval(fleet, claim_context.approvals)
        claims[key] = Claim(key, fleet.name, content.root, spec, None, content.revision)
    unidentified = ""
    for one in content.broken:
        key_or_none = _key_of_broken(one, mine, claims)
        if key_or_none is None:
            # It may be any of the missing specs, so it is not certain that one of them was removed.
            unidentified = unidentified or one.where
        elif key_or_none not in claims:
            was = claim_context.known.get(key_or_none)
            claims[key_or_none] = _broken(one, key_or_none, content.root, was)
    yield from claims.values()
    for key, absent in mine.items():
        if key not in claims:
            yield from _missing(absent, content, unidentified, claim_context)


def _with_approval(fleet: Fleet, approvals: frozenset[str]) -> Fleet:
    # The file may still have a used token of this fleet, so the one in the spec counts as well.
    given = {token for token in approvals if is_token_of(fleet, token)}
    tokens = given.union((fleet.approval or "").split())
    return replace(fleet, approval=" ".join(sorted(tokens))) if given else fleet


def _key_of_broken(
    one: BrokenClaim, mine: Mapping[str, AcceptedSpec], claims: Mapping[str, Claim]
) -> str | None:
    """The scale set of an invalid spec: the one it names, else the one that had a fleet of its name."""
    if one.key is not None and one.key in mine:
        return one.key
    for key, was in mine.items():
        if one.name is not None and was.name == one.name and key not in claims:
            return key
    return one.key


def _broken(one: BrokenClaim, key: str, root: str, was: AcceptedSpec | None) -> Claim:
    name = one.name or (was.name if was else key.rpartition("/")[2])
    detail = f"{one.where} is invalid: {one.detail}. The fleet is frozen until this is fixed"
    freeze = Freeze(FreezeReason.SPEC_BROKEN, detail)
    return frozen(Claim(key, name, root, None, freeze, ""), was, freeze)


def _missing(
    was: AcceptedSpec, content: SourceContent, unidentified: str, claim_context: ClaimContext
) -> Iterator[Claim]:
    """Keep a fleet whose spec is missing, unless it can be forgotten.

    ``unidentified`` is an invalid file that may be the missing spec, or empty.
    """
    if unidentified:
        detail = (
            f"its spec is not in {content.root}, but may be the invalid file {unidentified}. "
            f"The fleet is frozen until that file is fixed"
        )
        yield _unchanged(was, Freeze(FreezeReason.SOURCE_INCOMPLETE, detail))
    elif was.fleet is not None and not _is_forgotten(was, was.fleet, claim_context):
        freeze = Freeze(FreezeReason.SPEC_VANISHED, removal_words(was.fleet, content.root))
        yield replace(_unchanged(was, freeze), missing=True)


def _is_forgotten(was: AcceptedSpec, fleet: Fleet, claim_context: ClaimContext) -> bool:
    """Whether a removed spec needs no report: the fleet was retained, it is deleted, or its deletion was long ago."""
    if not is_deletion_requested(fleet):
        return is_forgotten_at_once(fleet)
    vanished = was.freeze is not None and was.freeze.reason is FreezeReason.SPEC_VANISHED
    is_old = vanished and claim_context.now - was.since >= FORGET_AFTER
    return is_old or was.key in claim_context.empty


def is_forgotten_at_once(fleet: Fleet) -> bool:
    """Whether the spec can be removed without a report: it already said that the fleet is no longer managed."""
    return fleet.absent and not is_deletion_requested(fleet)


def removal_words(fleet: Fleet, root: str) -> str:
    """Return what the removal of a spec means, and what to do."""
    if fleet.absent:
        hours = f"{FORGET_AFTER.total_seconds() / 3600:.0f}"
        return (
            f"its spec with `state: Absent` has been removed from {root}, so nothing more is deleted. If it still has "
            f"VMs, restore the spec until they are deleted. {hours} hours after the removal the fleet is forgotten"
        )
    return (
        f"its spec has been removed from {root}. Its VMs keep running but are no longer managed. Restore the spec; "
        "to delete the fleet, restore it with `state: Absent` and `deletionPolicy: Delete`; to keep the VMs without "
        "managing them, restore it with `state: Absent` and remove it afterwards"
    )


def _combined(several: list[Claim], was: AcceptedSpec | None) -> Claim:
    """The one claim that is not about a missing spec. If there are several, the fleet is frozen."""
    # A spec that was moved to another source is missing in the first and present in the second.
    present = [one for one in several if not one.missing] or several
    if len(present) == 1:
        return present[0]
    roots = " and ".join(one.root for one in present)
    detail = f"{roots} both define its scale set. Keep its spec in only one of them"
    first = next((one for one in present if was and one.root == was.root), present[0])
    return frozen(first, was, Freeze(FreezeReason.CLAIMED_TWICE, detail))


def _check_moved_names(
    claims: dict[str, Claim], known: Mapping[str, AcceptedSpec], roots: set[str]
) -> dict[str, Claim]:
    """Freeze new scale sets with the name of an existing fleet. An edited id would create a second fleet."""
    # A path that is no longer given may be of another installation with fleets of the same names.
    owners: dict[str, list[AcceptedSpec]] = defaultdict(list)
    for was in sorted(known.values(), key=_last_seen, reverse=True):
        is_managed = was.root in roots and was.fleet and not was.fleet.absent
        if is_managed and _may_have_moved(was, claims.get(was.key)):
            owners[was.name].append(was)
    checked = {key: _check_moved_name(one, known, owners[one.name]) for key, one in claims.items()}
    missing = [one.fleet for one in claims.values() if one.missing and one.fleet]
    return _reported_once(
        {key: _check_new_name(one, known, missing) for key, one in checked.items()}, known
    )


def _last_seen(was: AcceptedSpec) -> tuple[bool, datetime, str]:
    """Sort key that puts the fleet last whose spec went missing last."""
    vanished = was.freeze is not None and was.freeze.reason is FreezeReason.SPEC_VANISHED
    return not vanished, was.since, was.key


def _may_have_moved(was: AcceptedSpec, now: Claim | None) -> bool:
    """Whether the spec of a fleet may now name another scale set: it has neither kept its name nor been renamed."""
    return now is None or now.missing or (now.name != was.name and now.freeze is not None)


def _reported_once(claims: dict[str, Claim], known: Mapping[str, AcceptedSpec]) -> dict[str, Claim]:
    """Report a fleet once if its spec now names another scale set: with its VMs, and frozen for that reason."""
    without_spec = (known[key] for key, one in claims.items() if one.missing)
    missing = {one.name: one.key for one in sorted(without_spec, key=_last_seen)}
    result = dict(claims)
    for key, one in claims.items():
        is_moved = one.freeze is not None and one.freeze.reason is FreezeReason.NAME_MOVED
        if is_moved and one.name in missing:
            former = missing.pop(one.name)
            result[former] = replace(claims[former], freeze=one.freeze)
            del result[key]
    return result


def _check_new_name(
    one: Claim, known: Mapping[str, AcceptedSpec], missing: Sequence[Fleet]
) -> Claim:
    """Freeze a new fleet that is probably a missing one under another name: its VMs would be created a second time."""
    was = known.get(one.key)
    is_new = one.freeze is None and (was is None or was.fleet is None)
    if not is_new or one.fleet is None or one.fleet.absent:
        return one
    alike = [other for other in missing if _is_alike(one.fleet, other)]
    if not alike or any(is_approved(one.fleet, other.ref.id) for other in alike):
        return one
    former = alike[0]
    token = second_fleet_token(one.fleet, former.ref.id)
    detail = (
        f"fleet {one.name} is new and has the template of fleet {former.name}, whose spec is missing. If it is the same "
        f"fleet under another name, keep its VMs with `spec.azure.scaleSet: {former.ref.name}`. To create a second fleet, "
        f"approve it with `evenkeel/approve: {token}`"
    )
    return frozen(one, None, Freeze(FreezeReason.NAME_MOVED, detail, token))


def _is_alike(new: Fleet, former: Fleet) -> bool:
    """Whether two fleets are in the same resource group and share a template."""
    templates = {pool.template.fingerprint for pool in former.pools}
    same_group = new.ref.resource_group_id.lower() == former.ref.resource_group_id.lower()
    is_shared = any(pool.template.fingerprint in templates for pool in new.pools)
    return same_group and is_shared and not former.absent


def _check_moved_name(
    one: Claim, known: Mapping[str, AcceptedSpec], owners: Sequence[AcceptedSpec]
) -> Claim:
    """Freeze a new fleet if it may be one of ``owners``, which had its name. The first is the most likely one."""
    was = known.get(one.key)
    is_new = one.freeze is None and (was is None or was.fleet is None)
    if not is_new or one.fleet is None or not owners:
        return one
    if any(is_approved(one.fleet, owner.key) for owner in owners):
        return one
    owner = owners[0]
    token = second_fleet_token(one.fleet, owner.key)
    detail = (
        f"the spec of fleet {one.name} was for scale set {owner.key} and is now for {one.key}. That would create a "
        "second fleet and leave the first one unmanaged. Restore the old scale set, give the new fleet another name, "
        f"or approve the change with `evenkeel/approve: {token}`"
    )
    return frozen(one, None, Freeze(FreezeReason.NAME_MOVED, detail, token))


def _check_unique_names(
    claims: dict[str, Claim], known: Mapping[str, AcceptedSpec]
) -> dict[str, Claim]:
    """Freeze fleets whose name another scale set of the resource group has: their VMs would have the same names.

    The fleet that had it first stays managed: a new spec never freezes it.
    """
    users: dict[tuple[str, str], list[Claim]] = defaultdict(list)
    for one in claims.values():
        if not one.missing:
            users[one.key.partition("/providers/")[0], one.name].append(one)
    result = dict(claims)
    for (_, name), several in users.items():
        first = next((one for one in several if _has_name(known.get(one.key), name)), None)
        for one in several if len(several) > 1 else ():
            if one.freeze is None and one is not first:
                freeze = Freeze(FreezeReason.CLAIMED_TWICE, _name_words(name, several, first))
                result[one.key] = frozen(one, known.get(one.key), freeze)
    return _check_unique_patterns(result, known)


def _check_unique_patterns(
    claims: dict[str, Claim], known: Mapping[str, AcceptedSpec]
) -> dict[str, Claim]:
    """Do the same for fleets that `template.naming` gives the same VM names or host names."""
    if not any(one.fleet and one.fleet.naming for one in claims.values()):
        return claims
    users: dict[tuple[str, tuple[str, str]], list[Claim]] = defaultdict(list)
    for one in claims.values():
        for pattern in _patterns(one):
            users[one.key.partition("/providers/")[0], pattern].append(one)
    result = dict(claims)
    for (_, pattern), several in users.items():
        first = next((one for one in several if pattern in _patterns(known.get(one.key))), None)
        for one in several if len(several) > 1 else ():
            if one.freeze is None and one is not first:
                other = first or next(other for other in several if other is not one)
                detail = (
                    f"fleet {other.name} of the same resource group has the {pattern[0]} {pattern[1]}, too. "
                    "Give each fleet its own template.naming"
                )
                freeze = Freeze(FreezeReason.CLAIMED_TWICE, detail)
                result[one.key] = frozen(one, known.get(one.key), freeze)
    return result


def _patterns(one: Claim | AcceptedSpec | None) -> tuple[tuple[str, str], ...]:
    return one.fleet.name_patterns if one and one.fleet else ()


def _has_name(was: AcceptedSpec | None, name: str) -> bool:
    """Whether the last valid spec of a scale set has this name."""
    return was is not None and was.fleet is not None and was.fleet.name == name


def _name_words(name: str, several: Iterable[Claim], first: Claim | None) -> str:
    if first is not None:
        return f"{first.key} in {first.root} is named {name} already. Give this fleet another name"
    roots = ", ".join(sorted(one.root for one in several))
    return f"more than one fleet is named {name} ({roots}). Give each its own name"
