"""In a plain directory, an edit of one file waits less, and least if it would be harmless as a part of a larger one."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from controller.sources.plain_source import (
    ONE_FILE_SHARE,
    SETTLE_SECONDS,
    STEP_SECONDS,
    PlainSource,
)
from tests.sources.source_setup import ScriptedClock, snapshot, write
from tests.spec.spec_texts import WEB

if TYPE_CHECKING:
    from pathlib import Path

ONE_FILE_SECONDS = ONE_FILE_SHARE * SETTLE_SECONDS
MORE = WEB.replace("replicas: 6", "replicas: 7")
API = WEB.replace("name: web\n", "name: api\n")
HOLD = "  protection: {instances: [{name: web-000001, owner: ann, reason: debugging}]}\n"
PAUSE = "  suspend: [{process: delete, until: 2030-01-01T00:00:00Z, owner: ann, reason: audit}]\n"
LAST = WEB.replace("  replicas: 6\n", "") + "  replicas: "
DEFAULTS = "apiVersion: evenkeel/v1alpha1\nkind: FleetDefaults\nspec:\n  tags: {release: %s}\n"


def wait_after(specs: Path, before: str, **edits: str) -> float:
    """The seconds for which these edits wait, if the spec of ``web`` was ``before``."""
    write(specs / "web.yaml", before)
    write(specs / "api.yaml", API)
    clock = ScriptedClock()
    source = PlainSource(str(specs), clock)
    assert not snapshot(source.read()).specs.broken
    for name, text in edits.items():
        write(specs / f"{name}.yaml", text)
    assert not snapshot(source.read()).specs.broken
    return clock.elapsed - SETTLE_SECONDS


@pytest.mark.parametrize(
    "after",
    [MORE, WEB + HOLD, WEB + PAUSE, WEB + "  suspend: true\n"],
    ids=["replicas", "hold", "suspension", "suspend"],
)
def test_additions_are_quick(tmp_path: Path, after: str) -> None:
    """More VMs, a hold and a suspension are accepted after one step, and their removal like other edits."""
    assert wait_after(tmp_path, WEB, web=after) == STEP_SECONDS
    assert wait_after(tmp_path, after, web=WEB) == ONE_FILE_SECONDS


@pytest.mark.parametrize(
    ("before", "after"),
    [
        pytest.param(WEB + HOLD, MORE, id="end of the file is missing"),
        pytest.param(WEB, MORE.replace("64", "128"), id="template changes too"),
        pytest.param(WEB, MORE + "  state: Absent\n", id="fleet is deleted"),
        pytest.param(WEB, WEB + "# more may follow\n", id="no effect"),
    ],
)
def test_other_edits_of_one_file(tmp_path: Path, before: str, after: str) -> None:
    """An edit of one file that changes or lacks anything else waits a second."""
    assert wait_after(tmp_path, before, web=after) == 1


@pytest.mark.parametrize(
    ("before", "edits"),
    [
        pytest.param(LAST + "6\n", {"web": LAST + "8"}, id="number is cut off"),
        pytest.param(WEB, {"web": MORE, "api": API + "# copied\n"}, id="two files"),
        pytest.param(WEB, {"web": MORE, "db": API.replace("api\n", "db\n")}, id="new file"),
    ],
)
def test_copies_wait(tmp_path: Path, before: str, edits: dict[str, str]) -> None:
    """An incomplete last line and changes of several files wait for the whole time."""
    assert wait_after(tmp_path, before, **edits) == SETTLE_SECONDS


def test_copy_that_continues(tmp_path: Path) -> None:
    """If another file changes during the short wait, both are accepted together after the whole one."""
    write(tmp_path / "web.yaml", WEB)
    write(tmp_path / "api.yaml", API)
    quiet = [lambda: None] * round(SETTLE_SECONDS / STEP_SECONDS)
    fewer = API.replace("replicas: 6", "replicas: 5")
    clock = ScriptedClock(*quiet, lambda: write(tmp_path / "api.yaml", fewer))
    source = PlainSource(str(tmp_path), clock)
    source.read()
    write(tmp_path / "web.yaml", MORE)
    assert [one.replicas for one in snapshot(source.read()).specs.fleets] == [5, 7]
    assert clock.elapsed == 2 * SETTLE_SECONDS + STEP_SECONDS


@pytest.mark.parametrize(
    ("reference", "name", "text"),
    [
        ("    customData: {file: boot.txt}\n", "boot.txt", "install %s\n"),
        ("  defaults: [shared.yaml]\n", "shared.yaml", DEFAULTS),
    ],
    ids=["first boot", "defaults"],
)
def test_referenced_file_follows(tmp_path: Path, reference: str, name: str, text: str) -> None:
    """More VMs are not accepted with the old version of a file that is copied half a second later. A hold stays quick."""
    write(tmp_path / "web.yaml", WEB + reference)
    write(tmp_path / name, text % "old")
    quiet = [lambda: None] * (round(SETTLE_SECONDS / STEP_SECONDS) + 1)
    clock = ScriptedClock(*quiet, lambda: write(tmp_path / name, text % "new"))
    source = PlainSource(str(tmp_path), clock)
    (before,) = snapshot(source.read()).specs.fleets
    write(tmp_path / "web.yaml", MORE + reference)
    (after,) = snapshot(source.read()).specs.fleets
    assert after.replicas == 7
    assert (after.pools[0].template, after.tags) != (before.pools[0].template, before.tags)
    since = clock.elapsed
    write(tmp_path / "web.yaml", MORE + reference + HOLD)
    assert snapshot(source.read()).specs.fleets[0].holds
    assert clock.elapsed - since == STEP_SECONDS
