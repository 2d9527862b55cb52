"""The site that ``make docs`` builds."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.docs.pages import ROOT

pytestmark = pytest.mark.slow


def build(config: Path, site: Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(  # noqa: S603 -- our own tool
        [sys.executable, "-m", "mkdocs", "build", "-f", str(config), "-d", str(site)],
        capture_output=True,
        text=True,
        check=False,
    )


def test_site_has_search(tmp_path: Path) -> None:
    """The manual builds without a warning, and its search index has the sections of the pages."""
    built = build(ROOT / "mkdocs.yml", tmp_path)
    assert built.returncode == 0, built.stderr
    index = json.loads((tmp_path / "search/search_index.json").read_text())
    assert "concepts/disruptions.html#repair" in {one["location"] for one in index["docs"]}


@pytest.mark.parametrize("target", ["gone.md", "README.md#gone", "../gone.yaml"])
def test_broken_link_fails(target: str, tmp_path: Path) -> None:
    """A link to a missing page, heading or file of the repository fails the build."""
    (tmp_path / "docs").mkdir()
    (tmp_path / "docs/README.md").write_text(f"# Manual\n\nSee [this]({target}).\n")
    for name in ("mkdocs.yml", "docs/site_hooks.py"):
        shutil.copy(ROOT / name, tmp_path / name)
    built = build(tmp_path / "mkdocs.yml", tmp_path / "site")
    assert built.returncode == 1
    assert "gone" in built.stderr
