"""The time of day of the host is changed while the daemon runs."""

from __future__ import annotations

from collections import Counter
from datetime import timedelta
from typing import TYPE_CHECKING

import pytest

from controller.engine.system.trusted_clock import SETTLED_SECONDS
from tests.engine.daemon.service_setup import ServiceSetup, run_service
from tests.harness.builders import NOW
from tests.harness.fakes.daemon_process import write_spec
from tests.harness.thorough import one_in

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.slow

HOURS = timedelta(hours=2)


@pytest.mark.parametrize(("jump", "direction"), [(HOURS, "forward"), (-HOURS, "back")])
def test_clock_jump_during_a_scale_out(tmp_path: Path, jump: timedelta, direction: str) -> None:
    """After a jump no change is sent until the new time has run evenly; then the scale-out continues.

    No VM is deleted or created twice, and log and state say why the changes stopped.
    """
    write_spec(tmp_path / "specs", "web", 4)

    async def script(setup: ServiceSetup) -> tuple[float, float, tuple[str, ...]]:
        await setup.until(lambda: setup.converged("web"))
        setup.spec("web", 20)
        await setup.until(lambda: created(setup) > 4)
        jumped_at = setup.host.elapsed
        setup.host.offset = jump
        await setup.host.sleep(SETTLED_SECONDS / 2)
        problems = setup.service.store.view().problems
        setup.spec("web", 24)
        await setup.until(lambda: not setup.service.store.view().problems)
        resumed_at = setup.host.elapsed
        await setup.until(lambda: setup.converged("web"))
        await setup.host.sleep(1200)
        return jumped_at, resumed_at, problems

    setup, (jumped_at, resumed_at, problems) = run_service(tmp_path, script)
    (sentence,) = problems
    assert f"jumped {direction} by 7200 s" in sentence
    assert [one["why"] for one in setup.lines.named("trouble")] == [sentence]
    assert len(setup.lines.named("recovered")) == 1
    assert SETTLED_SECONDS <= resumed_at - jumped_at < SETTLED_SECONDS + 10
    assert [one for one in setup.provider.writes if jumped_at < one[0] < resumed_at] == []
    assert verbs(setup)["create"] == 24
    assert verbs(setup)["delete"] == verbs(setup)["deleteGroup"] == 0
    names = [one.name for one in setup.state("web").report.observed.owned]  # type: ignore[union-attr]  # it has converged
    assert len(set(names)) == len(names) == 24
    # Later reports have the new time.
    assert (setup.state("web").report.ended_at - NOW > HOURS) is (direction == "forward")  # type: ignore[union-attr]


@pytest.mark.parametrize("jump", one_in(2, [HOURS, -HOURS]))
def test_clock_jump_does_not_affect_idle_fleet(tmp_path: Path, jump: timedelta) -> None:
    """An idle fleet is not changed after a jump: no VM counts as old, hanging or expired."""
    write_spec(tmp_path / "specs", "web", 6)

    async def script(setup: ServiceSetup) -> None:
        await setup.until(lambda: setup.converged("web"))
        setup.provider.writes.clear()
        setup.host.offset = jump
        await setup.host.sleep(3600)

    setup, _ = run_service(tmp_path, script)
    assert setup.provider.writes == []
    assert setup.converged("web")
    # About one observation per minute for an hour, with and without the jump.
    assert 50 <= setup.state("web").passes <= 75


def test_clock_jump_does_not_shorten_deletion_delay(tmp_path: Path) -> None:
    """The ten minutes before a fleet is deleted are measured by the monotonic clock."""
    write_spec(tmp_path / "specs", "web", 2)
    path = tmp_path / "specs" / "web.yaml"

    async def script(setup: ServiceSetup) -> float:
        await setup.until(lambda: setup.converged("web"))
        text = path.read_text()
        path.write_text(
            text.replace("spec:\n", "spec:\n  deletionPolicy: Delete\n  state: Absent\n")
        )
        setup.service.rescan()
        setup.provider.writes.clear()
        await setup.until(lambda: bool(setup.provider.writes))
        started = setup.host.elapsed
        setup.host.offset = HOURS
        await setup.until(lambda: verbs(setup)["delete"] > 0, within=7200)
        return setup.host.elapsed - started

    _, waited = run_service(tmp_path, script)
    assert waited >= 600


def created(setup: ServiceSetup) -> int:
    return verbs(setup)["create"]


def verbs(setup: ServiceSetup) -> Counter[str]:
    return Counter(verb for _, _, verb in setup.provider.writes)
