"""Commands that a daemon prints in its log and on its status page work when they are copied into a shell."""

from __future__ import annotations

import re
import urllib.error
import urllib.request
from html import unescape
from typing import TYPE_CHECKING

import pytest

from tests.harness.fakes.daemon_process import daemon
from tests.sources.source_setup import Repository, run

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.slow
_COMMAND = re.compile(r"`((?:git|evenkeel) .*?)`")
_ON_PAGE = re.compile(r"<code[^>]*>((?:git|evenkeel) .*?)</code>")


def _page_with(url: str, name: str, words: str) -> str:
    """Return the page of a fleet as soon as it contains these words. The daemon announces each change of its pages."""
    with urllib.request.urlopen(f"{url}/events", timeout=30) as changes:  # noqa: S310 -- loopback
        for line in changes:
            if line.startswith(b"data:"):
                try:
                    with urllib.request.urlopen(f"{url}/fleets/{name}", timeout=10) as answer:  # noqa: S310 -- loopback
                        text: str = answer.read().decode()
                except urllib.error.HTTPError as error:  # the fleet is not on the pages yet
                    error.close()
                    continue
                if words in text:
                    return text
    raise AssertionError(f"no page with {words!r}")


def test_merge_after_a_reset_is_copied(tmp_path: Path) -> None:
    """After a reset, the command to merge works in another directory than the checkout, and the daemon continues."""
    repository = Repository(tmp_path / "my specs")
    repository.commit(web=1)
    accepted = repository.commit(web=2)
    with daemon(tmp_path, "my specs/specs", "--speed", "30") as process:
        url = process.url()
        process.event("pass", fleet="web")
        repository.git("reset", "--quiet", "--hard", "HEAD~1")
        frozen = process.event("standing", fleet="web", freeze="RevisionNotDescendant")
        [command] = _COMMAND.findall(frozen["detail"])
        page = _page_with(url, "web", "RevisionNotDescendant")
        assert {unescape(one) for one in _ON_PAGE.findall(page)} == {command}
        elsewhere = tmp_path / "elsewhere"
        elsewhere.mkdir()
        run("/bin/bash", "-c", f"cd '{elsewhere}' && {command}")
        process.event("standing", fleet="web", freeze=None)
    repository.git("merge-base", "--is-ancestor", accepted, "HEAD")
