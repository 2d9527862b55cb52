"""Finds who has last changed a spec file, for the audit trail.

The author of the revision would often be the wrong person, because one revision contains the specs of many fleets. So
would the last author of the file, who may have added a build number, an approval or a comment.
"""

from __future__ import annotations

import os
import re
from datetime import UTC, datetime
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING

from controller.formats.text import time_text
from controller.sources.git_command import GitError, git
from controller.sources.links import nearest_directory
from controller.spec.yaml.nodes import to_python
from controller.spec.yaml.syntax import compose
from controller.spec.yaml.text import decode

if TYPE_CHECKING:
    from collections.abc import Sequence

    from providers.base import Document, Json

_COMMIT = re.compile(r"(?:git|link):([0-9a-f]{40,64})( with changes)?")
"""git-sync names the target of its link after the commit."""

_TIMEOUT_SECONDS = 5.0
_MAX_TEXT = 200
_MAX_COMMITS = 100
_MAX_BYTES = 1024 * 1024
_FORMAT = "--format=%x00%H%x00%P%x00%at%x00%an <%ae>%x00%s"


def last_edit(source: str, revision: str, fleet: str) -> Document:
    """Return the last commit up to ``revision`` that changed the ``spec`` of a fleet, or why it is ``unknown``.

    ``source`` is ``file:line``. Blocks for some seconds at most, and raises nothing.
    """
    file = source.rpartition(":")[0] or source
    commits = _COMMIT.findall(revision)
    if not commits or file in {"", "-"}:
        return {"file": file, "unknown": "the spec was not read from git"}
    path = Path(os.path.realpath(file))
    found: Document = {}
    try:
        # A command can read specs from several repositories.
        for commit, has_changes in commits:
            found = _in_commit(path, fleet, commit, has_changes=bool(has_changes)) or found
        found = found or {"unknown": _why_not_found(path)}
    except GitError as error:
        found = {"unknown": str(error)}
    return {"file": file, **found}


def _in_commit(path: Path, fleet: str, commit: str, *, has_changes: bool) -> Document:
    def run(*words: str) -> str:
        result = git(str(nearest_directory(path)), *words, timeout_seconds=_TIMEOUT_SECONDS)
        return result.output.decode(errors="replace").strip()

    listed = run("rev-list", f"--max-count={_MAX_COMMITS}", _FORMAT, commit, "--", str(path))
    rows = (line.split("\0")[1:] for line in listed.split("\n"))
    commits = [one for one in rows if len(one) == _FORMAT.count("%x00") and one[2].isdecimal()]
    if not commits:
        return {}
    if has_changes and run("status", "--porcelain", "--", str(path)):
        return {"unknown": "the file has changes that are not committed"}
    parts = _last_change(path, fleet, commits)
    if parts is None:
        return {
            "unknown": f"the last {len(commits)} commits of the file have not changed this spec"
        }
    found, parents, seconds, author, subject = parts
    # The oldest commit of a shallow clone seems to have added every file.
    if not parents and run("rev-parse", "--is-shallow-repository") != "false":
        newest = run("rev-list", "--max-count=1", _FORMAT, commit).split("\0")[4:5]
        return {
            "unknown": "the clone is shallow, and lacks the history of the file",
            "revisionAuthor": "".join(newest)[:_MAX_TEXT],
        }
    return {
        "commit": found,
        "author": author[:_MAX_TEXT],
        "at": time_text(datetime.fromtimestamp(min(int(seconds), 2**37), UTC)),
        "subject": subject[:_MAX_TEXT],
    }


def _why_not_found(path: Path) -> str:
    """Git refuses the repositories of other users, such as that of git-sync."""
    result = git(str(nearest_directory(path)), "rev-parse", timeout_seconds=_TIMEOUT_SECONDS)
    refusal = f"git cannot read the repository: {result.reason[:_MAX_TEXT]}"
    return refusal if result.code else "no commit contains the file"


def _last_change(path: Path, fleet: str, commits: Sequence[list[str]]) -> list[str] | None:
    """Return the newest commit that has the present ``spec`` of a fleet while none of its parents has."""
    directory = nearest_directory(path)

    @cache
    def spec_in(commit: str) -> list[Json]:
        name = f"{commit}:./{path.relative_to(directory)}"
        found = git(str(directory), "cat-file", "blob", name, timeout_seconds=_TIMEOUT_SECONDS)
        return _specs(found.output, fleet) if len(found.output) <= _MAX_BYTES else []

    present = spec_in(commits[0][0])
    if not present:
        return commits[0]
    same = (one for one in commits if spec_in(one[0]) == present)
    return next((one for one in same if present not in map(spec_in, one[1].split())), None)


def _specs(content: bytes, fleet: str) -> list[Json]:
    """Return the ``spec`` of each document that has this name."""
    text = decode(content)
    documents = compose(text).documents if isinstance(text, str) else []
    found = (to_python(one.root) for one in documents if one.root is not None)
    return [
        one.get("spec")
        for one in found
        if isinstance(one, dict)
        and isinstance(metadata := one.get("metadata"), dict)
        and metadata.get("name") == fleet
    ]
