"""The guides work as written, without any file that they do not show."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING

import pytest

from providers.simulated.region_file import encode
from tests.cli.commands.test_azure_commands import serving
from tests.docs.guides import follow, saved_files
from tests.docs.pages import DOCS, ROOT
from tests.importing.existing_sets import Shop
from tests.importing.test_image_drift_story import create_drifted_vms

if TYPE_CHECKING:
    from pathlib import Path

GUIDES = DOCS / "guides"


@pytest.mark.parametrize("guide", ["gateway", "on-call", "spot-workers", "stateful", "take-over"])
def test_examples_are_the_files_of_the_guide(guide: str) -> None:
    """A guide shows exactly the files of its folder in ``examples``."""
    folder = ROOT / "examples" / guide
    files = [*folder.glob("[!.]*.*"), *folder.glob("specs/*")]
    found = {file.relative_to(folder).as_posix(): file.read_text() for file in files}
    assert found
    assert saved_files(GUIDES / f"{guide}.md") == found


@pytest.mark.slow
@pytest.mark.parametrize("guide", ["gateway", "gitops", "on-call", "spot-workers", "stateful"])
def test_guide_works(guide: str, tmp_path: Path) -> None:
    """In an empty directory, the commands print what the guide shows."""
    follow(GUIDES / f"{guide}.md", tmp_path)


@pytest.mark.slow
def test_take_over_works(tmp_path: Path) -> None:
    """With six VMs that another tool has created, the commands print what the guide shows.

    ``import`` reads the emulator. The others use a copy of its region, in which bake times take no real time.
    """
    with serving() as arm:
        create_drifted_vms(Shop(arm.emulator))
        (tmp_path / ".evenkeel").mkdir()
        (tmp_path / ".evenkeel/region.json").write_text(encode(arm.emulator.region))
        to_emulator = f'[ "$1" = import ] && set -- "$@" {shlex.join(arm.options())}'
        prelude = f'evenkeel() {{ {to_emulator}; command evenkeel "$@"; }}\n'
        follow(GUIDES / "take-over.md", tmp_path, prelude)
