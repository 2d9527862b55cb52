"""Renders kustomizations with kubectl or kustomize."""

from __future__ import annotations

import os
import shutil
import subprocess
from functools import cache
from typing import TYPE_CHECKING, Any

import pytest

from tests.deploy.yaml_files import documents_in

if TYPE_CHECKING:
    from pathlib import Path

type Manifest = dict[str, Any]


@cache
def render(directory: Path) -> list[Manifest]:
    """Return all resources of a kustomization. Skips the test if neither program is installed."""
    command = next((found for one in _COMMANDS if (found := _found(*one))), None)
    if command is None:
        text = "neither kubectl nor kustomize is installed: the manifests are not tested"
        if os.environ.get("EVENKEEL_REQUIRE_ALL") == "1":
            pytest.fail(text)
        pytest.skip(text)
    ran = subprocess.run(  # noqa: S603 -- kustomize with our own files
        [*command, str(directory)], capture_output=True, text=True, check=False
    )
    assert ran.returncode == 0, ran.stderr
    return documents_in(ran.stdout)


_COMMANDS = (("kubectl", "kustomize"), ("kustomize", "build"))


def _found(program: str, verb: str) -> list[str] | None:
    path = shutil.which(program)
    return None if path is None else [path, verb]
