"""Nothing sends a user to an address that the project does not own, and that a stranger could take."""

from __future__ import annotations

import re
import subprocess

import pytest

from tests.harness.source_files import ROOT

NAME = "evenkeel"
UNOWNED = re.compile(
    "|".join(
        (
            rf"(github|githubusercontent|gitlab)\.com[/:]{NAME}\b",
            rf"(?<![\w./-]){NAME}/{NAME}\b",
            rf"(ghcr\.io|docker\.io|quay\.io|pypi\.org/project)/{NAME}\b",
            rf"\b{NAME}\.(com|org|net|io|dev|app|github\.io|readthedocs\.io)\b",
            rf"\b(pipx? install|pipx run|uv tool install|uvx)( -\S+)* ['\"]?{NAME}(?![\w./-])",
        )
    ),
    re.IGNORECASE,
)
"""The project's name as an account, a repository, a domain or a package of a registry."""


def test_no_file_names_an_unowned_address() -> None:
    """No file of the repository names such an address, apart from the records of released versions."""
    search = ["git", "grep", "--no-index", "--exclude-standard", "-niI", NAME]
    found = subprocess.run(  # noqa: S603 -- fixed arguments
        [*search, "--", ":!tests/released", ":!.git"],
        cwd=ROOT,
        capture_output=True,
        text=True,
        errors="replace",
        check=True,
    )
    assert [line[:200] for line in found.stdout.splitlines() if UNOWNED.search(line)] == []


@pytest.mark.parametrize(
    ("line", "is_unowned"),
    [
        ("git clone https://github.com/{0}/{0}", True),
        ("uses: {0}/{0}/deploy/github@main", True),
        ("image: ghcr.io/{0}/daemon", True),
        ("https://{0}.dev/schema.json", True),
        ("pipx install --force {0}", True),
        ("pipx install ./{0}-0.3.0-py3-none-any.whl", False),
        ("/etc/{0}/{0}.env", False),
        ("image: contoso.azurecr.io/{0}", False),
    ],
)
def test_addresses_are_recognized(line: str, is_unowned: bool) -> None:
    """Accounts, domains and packages with the project's name count; local paths and the user's registry do not."""
    assert bool(UNOWNED.search(line.format(NAME))) is is_unowned
