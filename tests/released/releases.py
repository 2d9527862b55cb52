"""The releases whose promises are tested: one folder each."""

from __future__ import annotations

import json
import shutil
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any

from tests.released.comparing import differences

if TYPE_CHECKING:
    from collections.abc import Callable

    Probe = Callable[[Path], dict[str, Any]]
    """Collects facts about the current program, given a copy of a release's folder that it may change."""


def _version(folder: Path) -> list[int]:
    return [int(number) for number in folder.name[1:].split(".")]


FOLDERS = sorted(Path(__file__).parent.glob("v*"), key=_version)
"""The folder of each release, the newest last."""


@dataclass(frozen=True)
class Release:
    """One release. ``copy`` is its folder, copied for one test."""

    copy: Path

    @cached_property
    def expected(self) -> dict[str, Any]:
        """Its facts by the name of the probe that collected them."""
        found: dict[str, Any] = json.loads((self.copy / "expected.json").read_text())
        return found

    def broken(self, probe: Probe) -> list[str]:
        """Run a probe and return a sentence for each fact of the release that is no longer true.

        A release that is older than the subject of a probe has no facts for it, and lacks the files that it reads.
        """
        name = probe.__name__
        if not self.expected[name]:
            return []
        now = json.loads(json.dumps(probe(self.copy)))
        return list(differences(self.expected[name], now, name))


def copied(folder: Path, place: Path) -> Release:
    """Copy a release's folder to a place where it may be changed."""
    return Release(shutil.copytree(folder, place / folder.name))
