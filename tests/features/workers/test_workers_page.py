"""The example of docs/concepts/workers.md, with a daemon, its metric in a file, and its program as the hook."""

from __future__ import annotations

import asyncio
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace
from typing import TYPE_CHECKING

import pytest

from controller.cli.config.config_file import read_config
from controller.cli.main import cli
from controller.engine.hooks.hook_runners import ConfiguredHooks
from tests.docs.pages import DOCS, blocks
from tests.features.autoscale.sampled_daemon import members, publish_for, run_sampled
from tests.harness.fakes.daemon_process import write_spec
from tests.harness.running_fleet import vm

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.model.hooks import HookAnswer, HookCall
    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet
    from tests.engine.daemon.service_setup import ServiceSetup


@dataclass
class InRealTime:
    """Runs the hooks of a config file while virtual time stands still."""

    config: Path
    clock: Clock

    async def call(self, fleet: Fleet, calls: Sequence[HookCall]) -> tuple[HookAnswer, ...]:
        clock, variables = (
            SimpleNamespace(now=self.clock.now),
            {"PATH": str(Path(sys.executable).parent)},
        )
        hooks = ConfiguredHooks(read_config(self.config, cli).hooks, clock, variables)
        with ThreadPoolExecutor(1) as pool:
            return pool.submit(asyncio.run, hooks.call(fleet, calls)).result()


@pytest.mark.slow
def test_example(tmp_path: Path) -> None:
    """The idle VM is closed, ends the job that it got meanwhile, is deleted, and its registration is removed."""
    fields, config, program = [one.text for one in blocks(DOCS / "concepts/workers.md")][:3]
    (tmp_path / "runner.py").write_text(program)
    (tmp_path / "runner.py").chmod(0o700)
    (tmp_path / "runners").mkdir()
    for name in (vm(1), vm(2)):
        (tmp_path / "runners" / name).touch()

    def spec(replicas: int) -> None:
        write_spec(tmp_path / "specs", "web", replicas)
        with (tmp_path / "specs" / "web.yaml").open("a") as file:
            file.write(fields)

    async def story(setup: ServiceSetup) -> None:
        # A worker is available only when the metric shows it.
        await publish_for(setup, 9, lambda: setup.converged("web"), jobs={vm(1): 1, vm(2): 1})
        assert setup.converged("web")
        spec(1)
        setup.service.rescan()
        closed, registered = tmp_path / "closed" / vm(2), tmp_path / "runners" / vm(2)
        waited = await publish_for(setup, 9, closed.exists, jobs={vm(1): 1, vm(2): 0})
        assert 2 <= waited < 5
        await publish_for(setup, 3, jobs={vm(1): 0, vm(2): 1})
        assert (closed.exists(), members(setup)) == (True, [vm(1), vm(2)])
        await publish_for(setup, 9, lambda: not registered.exists(), jobs={vm(1): 0, vm(2): 0})
        await setup.until(lambda: members(setup) == [vm(1)], within=30)

    spec(2)
    run_sampled(
        tmp_path,
        story,
        config,
        hook_runner=lambda clock: InRealTime(tmp_path / "config.yaml", clock),
    )
    assert [one.name for one in tmp_path.glob("*/web-0*")] == [vm(1)]
