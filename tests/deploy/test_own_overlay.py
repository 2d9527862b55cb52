"""The kustomization that docs/guides/deploy.md gives to users without a clone."""

from __future__ import annotations

import os
import re
from typing import TYPE_CHECKING

import pytest

from tests.cli.command_line import Shell
from tests.deploy.kustomize import render
from tests.docs.pages import DOCS, ROOT

if TYPE_CHECKING:
    from pathlib import Path


@pytest.mark.slow
def test_own_overlay_replaces_all_placeholders(tmp_path: Path) -> None:
    """With this checkout in the place of the URL, the manifests have the user's spec and no placeholder."""
    [text] = re.findall(
        r"cat > kustomization.yaml <<'END'\n(.*?)END\n",
        (DOCS / "guides/deploy.md").read_text(),
        re.DOTALL,
    )
    shell = Shell(tmp_path)
    shell.write(
        "kustomization.yaml",
        re.sub(
            r"https://git.example.com/\S+?//(\S+)\?ref=\w+",
            rf"{os.path.relpath(ROOT, tmp_path)}/\1",
            text,
        ),
    )
    spec = (tmp_path / shell.spec()).read_text()
    manifests = render(tmp_path)
    assert "REPLACE" not in repr(manifests)
    by_name = {one["metadata"]["name"]: one for one in manifests if one["kind"] == "ConfigMap"}
    assert by_name["evenkeel-specs"]["data"] == {"web.yaml": spec}
