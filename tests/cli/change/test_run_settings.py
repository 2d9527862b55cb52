"""The settings with which ``evenkeel run`` starts its daemon."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.engine.daemon.service import Service

if TYPE_CHECKING:
    import pytest

    from tests.cli.command_line import Shell


def test_run_starts_24_workers(shell: Shell, monkeypatch: pytest.MonkeyPatch) -> None:
    """The command starts enough workers for eight fleets in each of three regions."""
    workers: list[int] = []

    async def end_at_once(service: Service, *_: object) -> bool:
        workers.append(service.daemon._workers)
        return True

    monkeypatch.setattr(Service, "run", end_at_once)
    own_heap = {"MALLOC_ARENA_MAX": "8"}  # or the command would configure that of the tests
    ran = shell.run("run", shell.spec("web"), "--listen", "127.0.0.1:0", env=own_heap)
    assert (ran.code, workers) == (0, [24])
