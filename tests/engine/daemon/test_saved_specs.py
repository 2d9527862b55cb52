"""The accepted specs are saved for the next process, which uses them."""

from __future__ import annotations

import cProfile
from typing import TYPE_CHECKING

import pytest

from controller.engine.daemon.last_good_specs import FILE_NAME
from controller.spec.validate import validate_document
from tests.engine.daemon.service_setup import ServiceSetup, run_service
from tests.harness.fakes.daemon_process import write_spec
from tests.sources.source_setup import Repository, replace_link

if TYPE_CHECKING:
    from pathlib import Path

    from controller.engine.setup.sources import SourceKind


def test_specs_are_saved_after_an_error(tmp_path: Path) -> None:
    """If the accepted specs cannot be saved, this is reported until they are, without another change of the specs."""
    write_spec(tmp_path / "specs", "web", 2)
    saved = tmp_path / "state" / FILE_NAME
    obstacle = saved.with_suffix(".new")
    obstacle.mkdir(parents=True)

    async def script(setup: ServiceSetup) -> bool:
        await setup.until(lambda: bool(warnings(setup)))
        assert "cannot be saved" in warnings(setup)[0]
        obstacle.rmdir()
        await setup.until(lambda: not warnings(setup), within=120)
        return saved.exists()

    assert run_service(tmp_path, script)[1]


@pytest.mark.parametrize("kind", ["plain", "link", "git"])
def test_restart_validates_each_spec_once(tmp_path: Path, kind: SourceKind) -> None:
    """A restart validates the saved specs, and of those in the source only the one that was edited meanwhile."""
    repository = Repository(tmp_path) if kind == "git" else None

    def validations(**fleets: int) -> int:
        folder = f"specs-{sum(fleets.values())}" if kind == "link" else "specs"
        for name, replicas in fleets.items():
            write_spec(tmp_path / folder, name, replicas)
        if kind == "link":
            replace_link(tmp_path / "specs", folder)
        if repository:
            repository.git("add", "specs")
            repository.git("commit", "--message", "specs")

        async def script(setup: ServiceSetup) -> dict[str, int]:
            await setup.until(lambda: setup.service.store.view().accepted)
            states = setup.service.store.view().fleets
            return {one.name: one.accepted_spec.fleet.replicas for one in states}

        with cProfile.Profile() as profile:
            assert run_service(tmp_path, script, kind=kind)[1] == fleets
        code = validate_document.__code__
        return sum(one.callcount for one in profile.getstats() if one.code is code)

    assert [validations(a=1, b=1, c=1), validations(a=1, b=1, c=2)] == [3, 3 + 1]


def warnings(setup: ServiceSetup) -> tuple[str, ...]:
    """The warnings that the status page shows."""
    return setup.service.store.view().warnings
