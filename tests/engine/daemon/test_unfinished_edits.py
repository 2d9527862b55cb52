"""An edit may be the first part of a larger one, so the daemon deletes no VM until the rest could have been read."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from controller.engine.daemon.spec_watcher import RECHECK_SECONDS
from controller.engine.daemon.worker import MAX_SETTLE_SECONDS, SETTLE_SECONDS
from tests.engine.daemon.service_setup import ServiceSetup, run_service
from tests.harness.fakes.daemon_process import write_spec

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.slow(seconds=0.1)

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
    await setup.host.sleep(15)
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
        await setup.host.sleep(RECHECK_SECONDS / 2)
        _write(tmp_path, sku, replicas, NO_DELETION)
        await setup.host.sleep(60)

    _write(tmp_path, "server", 3)
    assert _deleted_at(run_service(tmp_path, script)[0]) == []
