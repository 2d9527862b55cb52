"""Decides which specs are in force, from those accepted before and what the sources contain now.

An unreadable source, an invalid or missing spec, or a revision that is not a descendant of the last one freezes the
fleets it concerns, and no others. A frozen fleet is observed but not changed. A missing spec never deletes a fleet:
only ``state: Absent`` does.
"""

from __future__ import annotations

import hashlib
import shlex
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.acceptance.accepted_specs import (
    AcceptedSpec,
    AcceptedSpecs,
    BrokenClaim,
    Freeze,
    FreezeReason,
    SourceContent,
    SourceContents,
    SourceError,
    SourceStatus,
    key_of,
)
from controller.core.acceptance.claims import CheckedSource, ClaimContext, gather_claims
from controller.core.model.fleet_intent import is_deletion_requested

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.acceptance.claims import Claim

__all__ = [
    "AcceptedSpec",
    "AcceptedSpecs",
    "BrokenClaim",
    "Freeze",
    "FreezeReason",
    "SourceContent",
    "SourceContents",
    "SourceError",
    "SourceStatus",
    "accept",
    "key_of",
    "revision_token",
]

WRITE_GRACE_PERIOD = timedelta(seconds=60)
"""How long a source may be incomplete, because it is being written to, before its fleets are frozen."""


def accept(before: AcceptedSpecs, contents: SourceContents, now: datetime) -> AcceptedSpecs:
    """Recompute the status of every fleet and spec source.

    ``contents`` has one entry for each configured source. Fleets from other sources are frozen until they are released.
    """
    checked = tuple(_check_source(before, one, contents.approvals, now) for one in contents.sources)
    known = {one.key: one for one in before.specs}
    context = ClaimContext(known, contents.approvals, now, contents.empty, contents.unapproved)
    claims = gather_claims(checked, context)
    return AcceptedSpecs(
        specs=tuple(
            _accepted_spec(claims[key], known.get(key), before.source(claims[key].root), now)
            for key in sorted(claims)
        ),
        sources=tuple(one.status for one in checked),
    )


def revision_token(root: str, older: str, newer: str) -> str:
    """The token that approves the change of a source from one revision to another."""
    return hashlib.sha256(f"{root}|{older}|{newer}".encode()).hexdigest()[:12]


def _check_source(
    before: AcceptedSpecs, one: SourceContent, approvals: frozenset[str], now: datetime
) -> CheckedSource:
    """Decide whether the content of a source is accepted, ignored for the moment, or freezes its fleets."""
    was = before.source(one.root) or SourceStatus(one.root, "", now)
    if one.error is not None:
        status = _since(SourceStatus(one.root, was.revision, now, error=one.error), was)
        # Editors and `git pull` write files one after the other. That is no reason to freeze a fleet.
        if one.error.transient and now - status.since < WRITE_GRACE_PERIOD:
            return CheckedSource(one, status, unchanged=True)
        return CheckedSource(one, status, Freeze(FreezeReason.SOURCE_UNREADABLE, one.error.message))
    if was.revision and one.revision != was.revision and one.descends is False:
        token = revision_token(one.root, was.revision, one.revision)
        if token not in approvals:
            status = SourceStatus(one.root, was.revision, now, unapproved_revision=one.revision)
            return CheckedSource(
                one, _since(status, was), _not_descendant(one, was.revision, token)
            )
    return CheckedSource(one, _since(SourceStatus(one.root, one.revision, now), was))


def _not_descendant(one: SourceContent, accepted: str, token: str) -> Freeze:
    merge = (
        f"git -C {shlex.quote(one.work_tree)} merge -s ours {_short(accepted).partition(':')[2]}"
    )
    how = f" (`{merge}` does this and keeps the files)" if one.work_tree else ""
    detail = (
        f"{one.root} is at {_short(one.revision)}, which is not a descendant of the last accepted revision "
        f"{_short(accepted)}: it was reset, force-pushed or switched to another branch. Its specs are not used until "
        f"it contains that revision again{how}, or until the token `{token}` approves the change"
    )
    return Freeze(FreezeReason.REVISION_NOT_DESCENDANT, detail, token)


def _short(revision: str) -> str:
    kind, _colon, name = revision.partition(":")
    return f"{kind}:{name[:12]}" if kind == "git" else revision


def _since(new: SourceStatus, was: SourceStatus) -> SourceStatus:
    """The new status, with the time of the old one if nothing has changed."""
    is_same = (new.revision, new.unapproved_revision, new.error and new.error.code) == (
        was.revision,
        was.unapproved_revision,
        was.error and was.error.code,
    )
    return replace(new, since=was.since) if is_same else new


def _accepted_spec(
    claim: Claim, was: AcceptedSpec | None, source: SourceStatus | None, now: datetime
) -> AcceptedSpec:
    """The spec in force that follows from a claim, with the times and the previous name from before."""
    is_same = was is not None and _state(was) == _state(claim)
    renamed = ""
    if was is not None and was.fleet is not None:
        renamed = was.renamed_from if was.name == claim.name else was.name
    return AcceptedSpec(
        key=claim.key,
        name=claim.name,
        root=claim.root,
        fleet=claim.fleet,
        freeze=claim.freeze,
        revision=claim.revision,
        since=was.since if is_same and was is not None else now,
        renamed_from=renamed,
        in_force_since=_in_force_since(claim, was, source, now),
    )


def _in_force_since(
    claim: Claim, was: AcceptedSpec | None, source: SourceStatus | None, now: datetime
) -> datetime | None:
    """Since when the spec has been in force without a known interruption. A restart alone is none.

    A time in the future is from a wrong clock, and is replaced by ``now``.
    """
    if was is None:
        # An earlier reading of its source lacked it, also one that failed or found nothing.
        return now if source is not None else None
    kept = was.in_force_since and min(was.in_force_since, now)
    # After a restart every fleet is frozen until its source is read. If that counted as an interruption, a process
    # that restarts often would never delete a fleet.
    was_frozen = was.freeze is not None and was.freeze.reason is not FreezeReason.NOT_READ_YET
    if claim.freeze is not None:
        return kept if was_frozen else now
    is_same = _digest(was) == _digest(claim) or (_is_deleting(was) and _is_deleting(claim))
    return kept if is_same and not was_frozen else now


def _is_deleting(one: AcceptedSpec | Claim) -> bool:
    """Whether the spec asks for the deletion of the fleet. Its hold time does not start again after other edits."""
    return one.fleet is not None and is_deletion_requested(one.fleet)


def _digest(one: AcceptedSpec | Claim) -> str | None:
    return one.fleet.spec_digest if one.fleet is not None else None


def _state(one: AcceptedSpec | Claim) -> tuple[str | None, str | None, str]:
    reason = str(one.freeze.reason) if one.freeze is not None else None
    return _digest(one), reason, one.name
