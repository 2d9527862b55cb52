"""What ``evenkeel run`` logs about its sources."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.harness.preloaded_program import preloaded
from tests.harness.source_files import ROOT
from tests.sources.source_setup import ENVIRONMENT, Repository, spec, write


@contextmanager
def running_daemon(place: Path, *arguments: str) -> Iterator[Callable[..., dict[str, object]]]:
    """Run the daemon. The yielded function waits for a log line with the given values."""
    command = [*preloaded(), "run", *arguments]
    options = ["--state", "none", "--listen", "127.0.0.1:0"]
    with subprocess.Popen(  # noqa: S603 -- this project's own program
        [*command, *options, "--log-format", "json"],
        cwd=place,
        env={**ENVIRONMENT, "PYTHONPATH": str(ROOT)},
        stderr=subprocess.PIPE,
        text=True,
    ) as process:
        # Lines about different subjects have no fixed order.
        skipped: list[dict[str, object]] = []

        def line(**facts: object) -> dict[str, object]:
            assert process.stderr is not None
            for found in skipped:
                if facts.items() <= found.items():
                    return found
            for text in process.stderr:
                found = json.loads(text) if text.startswith("{") else {}
                if facts.items() <= found.items():
                    return found
                skipped.append(found)
            raise AssertionError(f"it ended without {facts}")

        try:
            yield line
        finally:
            process.terminate()
            process.wait()


@pytest.mark.slow
def test_source_errors_are_logged(tmp_path: Path) -> None:
    """A missing source, an error in a spec and a frozen fleet are logged."""
    write(tmp_path / "specs" / "a.yaml", spec("a", 1).replace("replicas", "replica"))
    with running_daemon(tmp_path, "specs", "none", "--state-dir", "state") as line:
        assert line(event="standing", fleet="a")["freeze"] == "SpecBroken"
        assert "`none` does not exist" in str(line(event="source", root="none")["trouble"])
        assert str(line(event="spec")["place"]).startswith("specs/a.yaml:")


@pytest.mark.slow
def test_source_options_are_used(tmp_path: Path) -> None:
    """``--source`` and ``--ref`` select the commit, the branch or the files in the work tree."""
    repository = Repository(tmp_path)
    repository.commit(a=1)
    repository.git("branch", "old")
    commit = repository.commit(a=2)
    write(tmp_path / "specs" / "a.yaml", spec("a", 3))
    old = repository.git("rev-parse", "old")
    with running_daemon(tmp_path, "specs", "--state-dir", "state") as line:
        assert line(event="standing", fleet="a")["revision"] == f"git:{commit}"
    with running_daemon(tmp_path, "specs", "--ref", "old", "--state-dir", "other") as line:
        assert line(event="standing", fleet="a")["revision"] == f"git:{old}"
    with running_daemon(tmp_path, "specs", "--source", "plain", "--state-dir", "third") as line:
        assert str(line(event="standing", fleet="a", freeze=None)["revision"]).startswith(
            "content:"
        )
