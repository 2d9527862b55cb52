"""Detect whether git is changing a work tree, for directories that are read directly."""

from __future__ import annotations

import os
from pathlib import Path

_IN_PROGRESS_FILES = (
    "index.lock",
    "HEAD.lock",
    "rebase-merge",
    "rebase-apply",
    "sequencer",
    "MERGE_HEAD",
    "CHERRY_PICK_HEAD",
    "REVERT_HEAD",
    "BISECT_LOG",
)


def find_repository(path: Path) -> Path | None:
    """Return the work tree or bare repository that contains ``path``; None if there is none."""
    return next(
        (one for one in (path, *path.parents) if _has_git_entry(one) or _is_bare(one)), None
    )


def git_directory(top: Path) -> Path:
    """Return the git directory of the work tree at ``top``. A linked work tree has its own."""
    entry = top / ".git"
    try:
        text = entry.read_text(errors="surrogateescape") if entry.is_file() else ""
    except OSError:
        return entry
    return top / text.removeprefix("gitdir:").strip() if text else entry


def operation_in_progress(path: Path) -> Path | None:
    """Return the file that shows that git is changing the work tree of ``path``; None if there is none."""
    own = _git_directory_of(path)
    if own is None:
        return None
    return next((own / name for name in _IN_PROGRESS_FILES if os.path.lexists(own / name)), None)


def checkout_fingerprint(path: Path) -> str:
    """Return a value that changes whenever git changes the work tree of ``path``; empty without git."""
    own = _git_directory_of(path)
    if own is None:
        return ""
    facts = []
    for name in ("HEAD", "index"):
        try:
            status = (own / name).stat()
        except OSError:
            facts.append("absent")
        else:
            facts.append(f"{status.st_ino} {status.st_mtime_ns} {status.st_size}")
    return " ".join(facts)


def _git_directory_of(path: Path) -> Path | None:
    top = next((one for one in _real_path_and_parents(path) if _has_git_entry(one)), None)
    return None if top is None else git_directory(top)


def _real_path_and_parents(path: Path) -> tuple[Path, ...]:
    real = Path(os.path.realpath(path))
    return (real, *real.parents)


def _has_git_entry(path: Path) -> bool:
    return os.path.lexists(path / ".git")


def _is_bare(path: Path) -> bool:
    return (path / "HEAD").is_file() and (path / "objects").is_dir() and (path / "refs").is_dir()
