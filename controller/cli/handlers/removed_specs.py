"""Finds fleets that had a spec in an earlier git commit and have none now, for plans of pull requests."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from controller.cli.output.exit_codes import CommandError
from controller.core.acceptance.accepted_specs import key_of
from controller.core.acceptance.claims import is_forgotten_at_once, removal_words
from controller.core.acceptance.labels import unique_labels
from controller.formats.views.plan_rows import Unplanned
from controller.sources.base import SourceErrorCode, SourceReadError
from controller.sources.git_command import GitError, git
from controller.sources.git_source import GitSource
from controller.sources.links import nearest_directory

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.cli.handlers.load_specs import Loaded
    from controller.spec.values import Fleet

_NO_SPECS = {SourceErrorCode.NOT_IN_COMMIT, SourceErrorCode.EMPTY}


def removed_specs(commit: str, paths: Sequence[str], specs: Loaded) -> tuple[Unplanned, ...]:
    """Return the fleets whose specs are at ``paths`` in this commit, but not in ``specs``. Raises ``CommandError``.

    A fleet is its scale set: a renamed fleet with the same scale set keeps its spec.
    """
    before = {key_of(fleet): (fleet, path) for path in paths for fleet in fleets_in(commit, path)}
    labels = unique_labels({key: fleet.name for key, (fleet, _) in before.items()})
    keys = {*map(key_of, specs.fleets), *(one.scale_set_id for one in specs.broken)}
    # Only a spec that is not for one of the earlier scale sets can be the edited spec of another fleet with its name.
    moved = {fleet.name for fleet in specs.fleets if key_of(fleet) not in before}
    broken = {one.name for one in specs.broken if one.scale_set_id not in before}
    return tuple(
        Unplanned(
            labels[key],
            _moved_words(fleet) if fleet.name in moved else removal_words(fleet, path),
            removed=True,
        )
        for key, (fleet, path) in before.items()
        if key not in keys and fleet.name not in broken and not is_forgotten_at_once(fleet)
    )


def _moved_words(fleet: Fleet) -> str:
    return (
        f"its spec was for the scale set {fleet.ref.id} and is now for another one. The VMs of the first one keep running "
        "but are no longer managed"
    )


def fleets_in(commit: str, path: str) -> Iterator[Fleet]:
    """Yield the fleets whose specs are at a path in the commit of ``--base``. Raises ``CommandError``."""
    try:
        found = git(
            str(nearest_directory(Path(path))),
            *("rev-parse", "--verify", "--quiet", "--end-of-options", f"{commit}^{{commit}}"),
        )
    except GitError as error:
        raise CommandError(f"{commit} cannot be read: {error}") from error
    if found.code != 0:
        raise CommandError(
            f"{commit} is not a commit in the git repository of {path}",
            hint="fetch it first, or omit --base",
        )
    snapshot = GitSource(path, ref=found.output.decode().strip()).read()
    if not isinstance(snapshot, SourceReadError):
        yield from snapshot.specs.fleets
    elif snapshot.code not in _NO_SPECS:
        raise CommandError(snapshot.message)
