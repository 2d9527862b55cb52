"""An edit may be the first part of a larger one, so the daemon deletes no VM until the rest could have been read."""

from __future__ import annotations

from dataclasses import dataclass
from textwrap import indent
from typing import TYPE_CHECKING

import pytest

from controller.engine.daemon.worker import MAX_SETTLE_SECONDS, SETTLE_SECONDS
from controller.engine.hooks.hook_runners import DoneHooks
from controller.sources.plain_source import STEP_SECONDS
from tests.engine.daemon.service_setup import ReadingClock, ServiceSetup, run_service
from tests.harness.fakes.daemon_process import write_spec
from tests.harness.thorough import one_in

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from controller.core.model.hooks import HookAnswer, HookCall
    from controller.spec.values import Fleet

pytestmark = pytest.mark.slow

NO_DELETION = (
    "  suspend: [{process: delete, until: 2030-01-01T00:00:00Z, owner: ann, reason: audit}]\n"
)
DUE_DELETIONS = pytest.mark.parametrize(
    ("sku", "replicas"), [("server", 2), ("minimal", 3)], ids=["scale-in", "replacement"]
)


def _write(directory: Path, sku: str, replicas: int, end: str = "") -> None:
    write_spec(directory / "specs", "web", replicas)
    file = directory / "specs" / "web.yaml"
    text = file.read_text().replace("sku: server", f"sku: {sku}")
    file.write_text(f"{text}  update: {{maxSurge: 0, maxUnavailable: 1}}\n{end}")


async def _edit(setup: ServiceSetup, sku: str, replicas: int) -> None:
    """Make an edit whose pass deletes a VM: it lowers ``replicas``, or follows the start of a rollout."""
    await setup.until(lambda: setup.converged("web"))
    _write(setup.directory, sku, 3)
    setup.service.rescan()
    await setup.host.sleep(SETTLE_SECONDS - 1)
    _write(setup.directory, sku, replicas, "  limits: {maxDelete: 2}\n")
    setup.service.rescan()


def _deleted_at(setup: ServiceSetup) -> list[float]:
    return [at for at, _, call in setup.provider.writes if call == "delete"]


@DUE_DELETIONS
@pytest.mark.parametrize(
    ("reading", "waited"), [(0, SETTLE_SECONDS), (10, 10), (1000, MAX_SETTLE_SECONDS)]
)
def test_deletion_waits(
    tmp_path: Path, sku: str, replicas: int, reading: int, waited: float
) -> None:
    """No VM is deleted soon after an edit, nor while further edits are being read, up to a limit."""

    async def script(setup: ServiceSetup) -> float:
        await _edit(setup, sku, replicas)
        started = setup.host.elapsed
        setup.service.store.is_behind = lambda: setup.host.elapsed < started + reading
        await setup.until(lambda: bool(_deleted_at(setup)))
        return _deleted_at(setup)[0] - started

    _write(tmp_path, "server", 3)
    assert waited <= run_service(tmp_path, script)[1] < waited + 1


@DUE_DELETIONS
def test_rest_of_a_copy_without_notification(tmp_path: Path, sku: str, replicas: int) -> None:
    """If the rest of a file follows without a notification, the daemon reads it in time and keeps its VMs."""

    async def script(setup: ServiceSetup) -> None:
        await _edit(setup, sku, replicas)
        await setup.host.sleep(STEP_SECONDS)
        _write(tmp_path, sku, replicas, NO_DELETION)
        await setup.host.sleep(60)

    _write(tmp_path, "server", 3)
    assert _deleted_at(run_service(tmp_path, script)[0]) == []


@dataclass
class _CopyingClock(ReadingClock):
    """While ``file`` is set, it grows whenever the source waits, so that the directory does not settle."""

    file: Path | None = None

    def wait(self, seconds: float) -> None:
        super().wait(seconds)
        if self.file is not None:
            self.file.write_text(f"# {self.elapsed}\n")


def _append(setup: ServiceSetup, text: str) -> None:
    with (setup.directory / "specs" / "web.yaml").open("a") as file:
        file.write(text)
    setup.service.rescan()


@pytest.mark.parametrize("seconds", one_in(2, [6, 50], 1))
def test_copy_that_continues_with_other_files(tmp_path: Path, seconds: int) -> None:
    """The first part of a file deletes nothing while its rest cannot be accepted, because other files are still being copied."""
    clock = _CopyingClock()

    async def script(setup: ServiceSetup) -> None:
        await _edit(setup, "server", 2)
        await setup.host.sleep(STEP_SECONDS)
        clock.file = tmp_path / "specs" / "other.yaml"
        _append(setup, NO_DELETION)
        await setup.host.sleep(seconds)
        clock.file = None
        await setup.host.sleep(120)

    _write(tmp_path, "server", 3)
    assert _deleted_at(run_service(tmp_path, script, reading_clock=clock)[0]) == []


def test_deletion_after_a_long_copy(tmp_path: Path) -> None:
    """A deletion that the complete edit also asks for is made after the copy has ended."""
    clock = _CopyingClock()

    async def script(setup: ServiceSetup) -> float:
        await _edit(setup, "server", 2)
        await setup.host.sleep(STEP_SECONDS)
        clock.file = tmp_path / "specs" / "other.yaml"
        clock.file.write_text("# begun\n")
        await setup.host.sleep(MAX_SETTLE_SECONDS + 10)
        clock.file = None
        assert _deleted_at(setup) == []
        return await setup.until(lambda: bool(_deleted_at(setup)))

    _write(tmp_path, "server", 3)
    assert run_service(tmp_path, script, reading_clock=clock)[1] < 70


def test_shutdown_during_a_copy(tmp_path: Path) -> None:
    """A daemon that stops before it has read the rest of a file deletes nothing, and ends in order."""

    async def script(setup: ServiceSetup) -> None:
        await _edit(setup, "server", 2)
        await setup.host.sleep(STEP_SECONDS)

    _write(tmp_path, "server", 3)
    assert _deleted_at(run_service(tmp_path, script)[0]) == []


def test_shutdown_while_edits_are_read(tmp_path: Path) -> None:
    """A pass does not delay the shutdown for edits that are no longer read, and deletes nothing without them."""

    async def script(setup: ServiceSetup) -> None:
        await _edit(setup, "server", 2)
        setup.service.store.is_behind = lambda: True
        await setup.host.sleep(SETTLE_SECONDS + 1)

    _write(tmp_path, "server", 3)
    assert _deleted_at(run_service(tmp_path, script)[0]) == []


@pytest.mark.parametrize(
    "first", ["  update: {maxSurge: 1}\n", "  quorum: {admit: votes}\n"], ids=["rollout", "hook"]
)
def test_first_part_starts_nothing(tmp_path: Path, first: str) -> None:
    """The first part of a file whose rest suspends the fleet causes no change and no call of a hook."""
    called: list[HookCall] = []

    class RecordingHooks(DoneHooks):
        async def call(self, fleet: Fleet, calls: Sequence[HookCall]) -> tuple[HookAnswer, ...]:
            called.extend(calls)
            return await super().call(fleet, calls)

    async def script(setup: ServiceSetup) -> list[str]:
        await setup.until(lambda: setup.converged("web"))
        await setup.host.sleep(100)
        before, file = len(setup.provider.writes), tmp_path / "specs" / "web.yaml"
        file.write_text(file.read_text().replace("sku: server", "sku: minimal"))
        _append(setup, first)
        await setup.host.sleep(STEP_SECONDS)
        _append(setup, "  suspend: true\n")
        await setup.host.sleep(60)
        assert setup.state("web").accepted_spec.freeze is None
        return [call for _, _, call in setup.provider.writes[before:]]

    write_spec(tmp_path / "specs", "web", 3)
    assert (run_service(tmp_path, script, hook_runner=RecordingHooks)[1], called) == ([], [])


def test_scale_out_does_not_wait(tmp_path: Path) -> None:
    """More VMs and other tags follow as soon as the edit is accepted."""

    async def script(setup: ServiceSetup) -> float:
        await setup.until(lambda: setup.converged("web"))
        await setup.host.sleep(100)
        before, started = len(setup.provider.writes), setup.host.elapsed
        write_spec(tmp_path / "specs", "web", 4)
        _append(setup, "  tags: {team: platform}\n")
        await setup.host.sleep(10)
        return setup.provider.writes[before][0] - started

    write_spec(tmp_path / "specs", "web", 3)
    assert run_service(tmp_path, script)[1] < STEP_SECONDS


def test_first_part_that_ends_a_freeze(tmp_path: Path) -> None:
    """The first part of a repaired file deletes nothing, although it equals the last valid spec."""

    async def script(setup: ServiceSetup) -> None:
        await _edit(setup, "server", 2)
        file = tmp_path / "specs" / "web.yaml"
        first_part = file.read_text()
        await setup.host.sleep(1)
        _append(setup, NO_DELETION.replace("process", "proces"))
        await setup.host.sleep(60)
        assert setup.state("web").accepted_spec.freeze is not None
        file.write_text(first_part)
        setup.service.rescan()
        await setup.host.sleep(STEP_SECONDS)
        _append(setup, NO_DELETION)
        await setup.host.sleep(60)

    _write(tmp_path, "server", 3)
    assert _deleted_at(run_service(tmp_path, script)[0]) == []


def test_first_part_keeps_the_approval(tmp_path: Path) -> None:
    """An approved deletion that waits for holds continues after a copy whose first part lacks a pool."""
    write_spec(tmp_path / "specs", "web", 3)
    file = tmp_path / "specs" / "web.yaml"
    start, sizes, rest = file.read_text().replace("  replicas: 3\n", "").partition("  sizes:")
    holds = ", ".join(f"{{name: web-{n:06}, owner: ann, reason: audit}}" for n in range(1, 15))
    held = f"  protection: {{instances: [{holds}]}}\n"

    def pool(name: str, replicas: int) -> str:
        return f"    - name: {name}\n      replicas: {replicas}\n{indent(sizes + rest, '    ')}"

    async def save(setup: ServiceSetup, text: str, seconds: float) -> None:
        file.write_text(text)
        setup.service.rescan()
        await setup.host.sleep(seconds)

    async def script(setup: ServiceSetup) -> list[str]:
        await setup.until(lambda: setup.converged("web"))
        emptied, other = f"  pools:\n{pool('big', 0)}", pool("small", 1)
        await save(setup, start + held + emptied + other, 20)
        report = setup.state("web").report
        assert report
        assert report.plan
        assert report.plan.approval
        annotation = f"annotations: {{evenkeel/approve: '{report.plan.approval.token}'}}"
        approved = start.replace("{name: web}", f"{{name: web, {annotation}}}")
        await save(setup, approved + held + emptied + other, 300)
        assert len(_deleted_at(setup)) == 1
        await save(setup, approved + held + emptied, STEP_SECONDS)
        await save(setup, approved + held + emptied + other, 60)
        await save(setup, approved + emptied + other, 300)
        report = setup.state("web").report
        assert report
        assert report.observed
        return [one.pool or "" for one in report.observed.members]

    file.write_text(f"{start}  pools:\n{pool('big', 26)}{pool('small', 1)}")
    assert run_service(tmp_path, script)[1] == ["small"]
