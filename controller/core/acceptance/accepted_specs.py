"""Values that describe spec sources: what they contain, which specs are accepted, and which fleets are frozen."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.spec.values import DeletionPolicy

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from datetime import datetime

    from controller.spec.values import Fleet


class FreezeReason(StrEnum):
    """Why a fleet is frozen. Programs may match these words in conditions and events."""

    NOT_READ_YET = "NotReadYet"
    """The daemon has just started."""
    SOURCE_UNREADABLE = "SourceUnreadable"
    """The source is missing, empty, unreadable, does not respond, or has been changing for a minute."""
    REVISION_NOT_DESCENDANT = "RevisionNotDescendant"
    """The Git branch was reset, force-pushed or replaced."""
    CLAIMED_TWICE = "ClaimedTwice"
    """Two sources have, or may have, a spec for its scale set or name."""
    SPEC_BROKEN = "SpecBroken"
    """Its spec is invalid."""
    SPEC_VANISHED = "SpecVanished"
    """Its spec has been removed, or the daemon was started without the path of its spec."""
    SOURCE_INCOMPLETE = "SourceIncomplete"
    """Its spec is missing, and may be in a file that cannot be read."""
    NAME_MOVED = "NameMoved"
    """Its name belonged to another scale set, or it has the template of a fleet whose spec is missing: a second fleet would be created."""


_UNREAD = frozenset({FreezeReason.NOT_READ_YET, FreezeReason.SOURCE_UNREADABLE})
_UNCERTAIN = frozenset(
    {FreezeReason.NOT_READ_YET, FreezeReason.CLAIMED_TWICE, FreezeReason.NAME_MOVED}
)
"""It is not known whether the last valid spec is the one for this scale set."""


@dataclass(frozen=True, slots=True)
class Freeze:
    """Why a fleet is frozen, that is observed but not changed.

    ``detail`` also says how to end it; ``token`` approves the change that was stopped, if it can be approved.
    """

    reason: FreezeReason
    detail: str
    token: str | None = None


@dataclass(frozen=True, slots=True)
class AcceptedSpec:
    """The spec in force for one scale set.

    ``key`` is the ARM id of the scale set in lower case, ``root`` the spec source. ``fleet`` is the last valid spec,
    read from ``revision``; None if there has been none. ``freeze`` is set while the fleet is frozen. ``since`` is when
    the spec or the reason of the freeze last changed. ``renamed_from`` is the previous name of the fleet, or empty.
    ``in_force_since``: before this time the spec was missing, frozen or different; None if that is unknown.
    """

    key: str
    name: str
    root: str
    fleet: Fleet | None
    freeze: Freeze | None
    revision: str
    since: datetime
    renamed_from: str = ""
    in_force_since: datetime | None = None

    @property
    def digest(self) -> str | None:
        """The digest of the last valid spec; None if there has been none."""
        return self.fleet.spec_digest if self.fleet is not None else None

    @property
    def is_read(self) -> bool:
        """Whether this follows from what its source contains now."""
        outdated = {*_UNREAD, FreezeReason.REVISION_NOT_DESCENDANT}
        return self.freeze is None or self.freeze.reason not in outdated

    @property
    def still_scales(self) -> bool:
        """Whether the fleet is frozen, but gets the VMs that the ``autoscale`` of its last valid spec asks for."""
        fleet, freeze = self.fleet, self.freeze
        if fleet is None or freeze is None or freeze.reason in _UNCERTAIN or fleet.absent:
            return False
        return any(pool.autoscale for pool in fleet.pools)

    @property
    def is_only_reported(self) -> bool:
        """Whether this process has no spec to manage the fleet by: it is missing, unreadable, or gives the fleet up."""
        if self.freeze is not None:
            return self.freeze.reason in {*_UNREAD, FreezeReason.SPEC_VANISHED}
        fleet = self.fleet
        return fleet is None or (fleet.absent and fleet.deletion_policy is DeletionPolicy.RETAIN)


@dataclass(frozen=True, slots=True)
class SourceError:
    """Why a source could not be read. ``transient``: it is being written to, so the next attempt may succeed."""

    code: str
    message: str
    transient: bool = False


@dataclass(frozen=True, slots=True)
class SourceStatus:
    """The state of one source. ``revision`` is the last accepted one, empty if there is none.

    ``error`` and ``unapproved_revision`` (empty if there is none) have been so since ``since``.
    """

    root: str
    revision: str
    since: datetime
    error: SourceError | None = None
    unapproved_revision: str = ""


@dataclass(frozen=True, slots=True)
class AcceptedSpecs:
    """The specs in force, one for each scale set, ordered by key, and the state of each source."""

    specs: tuple[AcceptedSpec, ...] = ()
    sources: tuple[SourceStatus, ...] = ()

    def accepted_spec(self, key: str) -> AcceptedSpec | None:
        """The spec in force for the scale set with this key."""
        return next((one for one in self.specs if one.key == key), None)

    def source(self, root: str) -> SourceStatus | None:
        """The state of a source."""
        return next((one for one in self.sources if one.root == root), None)


@dataclass(frozen=True, slots=True)
class BrokenClaim:
    """An invalid spec at ``where``. ``key`` and ``name`` are those of its fleet, None if they cannot be read."""

    key: str | None
    name: str | None
    where: str
    detail: str


@dataclass(frozen=True, slots=True)
class SourceContent:
    """What one source contains now: all specs of its revision, or an error.

    ``descends``: whether the revision descends from the last accepted one; None if that is unknown or does not apply.
    ``work_tree`` is the top of the git checkout of this revision, empty if there is none.
    """

    root: str
    revision: str = ""
    fleets: tuple[Fleet, ...] = ()
    broken: tuple[BrokenClaim, ...] = ()
    descends: bool | None = None
    error: SourceError | None = None
    work_tree: str = ""


@dataclass(frozen=True, slots=True)
class SourceContents:
    """What all sources contain now, and the approval tokens that were given outside the specs.

    ``empty`` are the keys of fleets that have neither VMs nor a scale set any more, as last observed. ``unapproved``
    are those of new fleets whose creation waits for approval.
    """

    sources: tuple[SourceContent, ...]
    approvals: frozenset[str] = frozenset()
    empty: frozenset[str] = frozenset()
    unapproved: frozenset[str] = frozenset()


def key_of(fleet: Fleet) -> str:
    """The key of a fleet: the ARM id of its scale set in lower case. It stays the same if the fleet is renamed."""
    return fleet.ref.id.lower()


def unknown_specs(accepted: AcceptedSpecs, contents: Iterable[SourceContent]) -> Iterator[str]:
    """Name the sources, files and fleets that may have a spec of which no valid version is known."""
    known = {spec.key for spec in accepted.specs if spec.fleet is not None}
    invalid: set[str | None] = set()
    for content in contents:
        if content.error is not None:
            yield content.root
        yield from (claim.where for claim in content.broken if claim.key not in known)
        invalid.update(claim.key for claim in content.broken)
    # Such as a fleet that two sources define.
    without_spec = (spec for spec in accepted.specs if spec.fleet is None)
    yield from (spec.name for spec in without_spec if spec.key not in invalid)


def superseded(begun: AcceptedSpec, now: AcceptedSpec | None) -> str | None:
    """Why a pass that started with the spec ``begun`` must not change anything more; None if it may continue.

    A pass can take minutes, because throttled reads and creations wait. A spec that was withdrawn in the meantime must
    not be carried out. The next pass uses the new spec.
    """
    if now is None or now.fleet is None:
        return "its spec no longer exists"
    if now.freeze is not None and begun.freeze is None:
        return f"the fleet was frozen during the pass: {now.freeze.detail}"
    if now.fleet != begun.fleet or now.in_force_since != begun.in_force_since:
        return "its spec has changed during the pass; the next pass uses the new one"
    return None
