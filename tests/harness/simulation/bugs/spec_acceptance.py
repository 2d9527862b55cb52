"""Planted bugs in the acceptance of specs: sources, revisions, approvals and deletions of fleets."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from dataclasses import replace
from datetime import timedelta
from typing import Any

from controller.core.acceptance import acceptance, claims
from controller.core.acceptance.accepted_specs import SourceContent, SourceError
from controller.core.cleanup import fleet_deletion
from controller.core.model.reasons import Reason
from controller.core.model.steps import DeleteSet
from controller.core.protection import approvals, large_removal
from controller.engine.daemon import daemon, spec_watcher
from controller.sources.base import SourceReadError, parse_revision
from controller.spec import compile as compiling
from controller.spec import resolve as resolving
from controller.spec.values import DeletionPolicy
from tests.harness.simulation.bugs.bug import INTERNAL_ERROR, Bug, Search, in_phases, only
from tests.harness.simulation.bugs.planning import LARGE, NO_GUARD
from tests.harness.simulation.bugs.scripts import (
    CRASHING,
    all_fleets_shrink,
    deletion_policy_is_omitted,
    fleet_is_deleted,
    old_commit_is_pushed,
    quiet_options,
    replicas_typo,
    spec_crashes_reader,
    unreadable_source,
)
from tests.harness.simulation.options import Fault

_APPROVAL = approvals.approval
_DELETE_FLEET = fleet_deletion.delete_fleet
_RESOLVE = resolving.resolve
_TO_READING = spec_watcher.source_content
_ACCEPTED_CONTENT = claims._accepted_content


def _missing_means_zero(was: Any, reading: Any, _untold: str, _now: Any) -> Any:
    """Treat a missing spec as one with 0 replicas."""
    if was.fleet is not None:
        fleet = replace(
            was.fleet, pools=tuple(replace(pool, replicas=0) for pool in was.fleet.pools)
        )
        yield replace(claims._unchanged(was, None), fleet=fleet, revision=reading.revision)


def _error_is_empty(before: Any, one: Any, approvals: Any, now: Any) -> Any:
    """Treat an unreadable source as an empty one."""
    was = before.source(one.root)
    if one.error is not None and was is not None and was.revision:
        one = replace(one, error=None, fleets=(), broken=(), revision=was.revision)
    return _CHECK_SOURCE(before, one, approvals, now)


_CHECK_SOURCE = acceptance._check_source


def _any_token(fleet: Any, *numbers: Any, **adopted: Any) -> Any:
    found = _APPROVAL(fleet, *numbers, **adopted)
    return replace(found, given=bool(fleet.approval)) if found else None


def _delete_set_first(context: Any, draft: Any) -> None:
    """Delete the scale set before its VMs."""
    if context.observed.exists and fleet_deletion.is_due(
        context.fleet, context.observed, context.now
    ):
        draft.add_step(DeleteSet(Reason.TOMBSTONE, "the fleet is deleted"))
        return
    _DELETE_FLEET(context, draft)


def _delete_by_default(document: Any, origin: Any, payloads: Any) -> Any:
    """Use ``deletionPolicy: Delete`` as the default."""
    fleet = _RESOLVE(document, origin, payloads)
    if "deletionPolicy" in origin.raw["spec"]:
        return fleet
    return replace(fleet, deletion_policy=DeletionPolicy.DELETE)


def _one_revision_late(reading: Any, mine: Any, claim_context: Any) -> Any:
    """Use a changed spec one revision late."""
    for claim in _ACCEPTED_CONTENT(reading, mine, claim_context):
        was = mine.get(claim.key)
        is_new = was is not None and was.fleet is not None and was.revision != reading.revision
        yield replace(claim, fleet=was.fleet) if is_new and claim.freeze is None else claim


def _crash_on_file(found: Any, descends: Any) -> Any:
    """Read a snapshot, and crash on one file."""
    if any(CRASHING in source.content for source in found.files):
        raise TypeError("an empty field has no length")
    return _TO_READING(found, descends)


def _read_without_error_handling(self: Any, source: Any) -> Any:
    """Read a source without handling internal errors."""
    found = source.read()
    if isinstance(found, SourceReadError):
        error = SourceError(str(found.code), found.message, transient=found.is_transient)
        return spec_watcher._Reading(SourceContent(source.root, error=error))
    was = self.accepted.source(source.root)
    older = parse_revision(was.revision) if was else None
    descends = source.descends(older, found.revision) if older else None
    content = spec_watcher.source_content(found, descends)
    return spec_watcher._Reading(content, found.specs.diagnostics)


async def _stop_after_error(_self: Any, _part: str, begin: Any, stop: asyncio.Event) -> None:
    """Stop the whole daemon after an internal error in one part."""
    try:
        await begin()
    except Exception:  # noqa: BLE001 -- any exception
        stop.set()


async def _load_nothing(_watcher: Any) -> None:
    return None


_DELETED = Search(
    {Fault.TOMBSTONE: 3.0, Fault.EDIT: 6.0},
    {"seconds": 2400.0, "fleets": 2, "max_replicas": 5},
    exclusive=True,
)
_DELETED_TWICE = Search(
    {Fault.TOMBSTONE: 3.0}, {"seconds": 2400.0, "fleets": 1, "max_replicas": 3}, exclusive=True
)
_DELETED_AND_GONE = Search(
    {Fault.TOMBSTONE: 2.0, Fault.VANISHED: 4.0, Fault.TORN: 5.0},
    {"seconds": 2400.0, "fleets": 1, "max_replicas": 3},
    exclusive=True,
)
_MISSING = Search({Fault.VANISHED: 4.0, Fault.EDIT: 6.0}, {"max_replicas": 5})
_TWICE = Search({Fault.OVERLAPPING: 4.0, Fault.EDIT: 40.0}, {"max_replicas": 5})
_REVERTED = Search(
    {Fault.REVERTED: 4.0, Fault.CRASH_READING: 0.03, Fault.CRASH_ANSWERED: 0.15, Fault.EDIT: 40.0},
    {"max_replicas": 5, "seconds": 2400.0},
)

BUGS: Mapping[str, Bug] = {
    "older-revision-accepted": Bug(
        "an older revision counts as a newer one",
        ((spec_watcher, "source_content", lambda found, _: _TO_READING(found, None)),),
        only({Fault.REVERTED: 4.0}),
    ),
    "old-commit-used": Bug(
        "an old commit is used after a forced push",
        ((spec_watcher, "source_content", lambda found, _: _TO_READING(found, None)),),
        Search(options=quiet_options()),
        old_commit_is_pushed,
    ),
    "memory-lost-at-restart": Bug(
        "a restarted process does not know which revisions were used",
        ((spec_watcher.SpecWatcher, "_load", _load_nothing),),
        _REVERTED,
    ),
    "missing-spec-means-zero": Bug(
        "a missing spec counts as one with 0 replicas",
        ((claims, "_missing", _missing_means_zero),),
        _MISSING,
    ),
    "unreadable-source-is-empty": Bug(
        "an unreadable source counts as empty, and a missing spec as one with 0 replicas",
        ((acceptance, "_check_source", _error_is_empty), (claims, "_missing", _missing_means_zero)),
        Search(options=quiet_options()),
        unreadable_source,
    ),
    "double-claim-accepted": Bug(
        "if two specs claim a scale set, the last one is used",
        ((compiling, "check_duplicates", lambda _: None),),
        _TWICE,
    ),
    "any-token-approves": Bug(
        "any token counts as an approval, also that of an earlier spec",
        (
            (approvals, "approval", _any_token),
            (claims, "is_approved", lambda fleet, _former: bool(fleet.approval)),
        ),
        LARGE,
    ),
    "tombstone-without-hold": Bug(
        "a tombstone has no hold time",
        ((fleet_deletion, "hold_time", lambda _: timedelta(0)),),
        _DELETED,
    ),
    "tombstone-without-hold-unguarded": Bug(
        "a tombstone has no hold time, and the guard is disabled",
        ((fleet_deletion, "hold_time", lambda _: timedelta(0)), NO_GUARD),
        _DELETED,
    ),
    "tombstone-not-removed": Bug(
        "a cancelled deletion leaves its tombstone, so that the next one has no hold time",
        (
            in_phases(fleet_deletion.cancel_deletion, lambda *_: None),
            (fleet_deletion, "_is_interrupted", lambda *_: False),
        ),
        _DELETED_TWICE,
    ),
    "tombstone-kept-without-spec": Bug(
        "a tombstone counts although the spec was missing or invalid in the meantime",
        ((fleet_deletion, "_is_interrupted", lambda *_: False),),
        _DELETED_AND_GONE,
    ),
    "set-deleted-before-vms": Bug(
        "a scale set is deleted with its VMs",
        (in_phases(fleet_deletion.delete_fleet, _delete_set_first), NO_GUARD),
        Search(options=quiet_options()),
        fleet_is_deleted,
    ),
    "removals-not-added-up": Bug(
        "a commit that shrinks all fleets is checked for each fleet alone",
        ((large_removal, "must_wait", lambda *_, **__: False),),
        Search(options=quiet_options(fleets=2)),
        all_fleets_shrink,
    ),
    "approval-never-needed": Bug(
        "a large removal needs no approval, neither in the planner nor in the guard",
        (
            (approvals, "approval", lambda *_, **__: None),
            NO_GUARD,
        ),
        Search(options=quiet_options()),
        replicas_typo,
    ),
    "delete-by-default": Bug(
        "the default deletion policy deletes the VMs",
        ((compiling, "resolve", _delete_by_default),),
        Search(options=quiet_options()),
        deletion_policy_is_omitted,
    ),
    "spec-one-revision-late": Bug(
        "an edited spec is used one revision late",
        ((claims, "_accepted_content", _one_revision_late),),
    ),
    "reader-crash-not-handled": Bug(
        "the reader crashes on one file, and the error is not handled",
        (
            (spec_watcher, "source_content", _crash_on_file),
            (spec_watcher.SpecWatcher, "_read_source", _read_without_error_handling),
        ),
        Search(options=quiet_options(fleets=2)),
        spec_crashes_reader,
        breaks=(INTERNAL_ERROR,),
    ),
    "reader-crash-stops-daemon": Bug(
        "the reader crashes on one file, and the daemon stops",
        (
            (spec_watcher, "source_content", _crash_on_file),
            (spec_watcher.SpecWatcher, "_read_source", _read_without_error_handling),
            (daemon.Daemon, "_supervise", _stop_after_error),
        ),
        Search(options=quiet_options(fleets=2)),
        spec_crashes_reader,
        breaks=(INTERNAL_ERROR,),
    ),
}
