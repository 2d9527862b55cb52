"""Which hooks and which template store a command gets."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.model.hooks import HookCall, HookPhase, HookResult
from controller.engine.hooks.fenced import fenced_services
from controller.engine.observe.template_stores import MemoryTemplateStore
from controller.engine.services import Services
from controller.engine.setup.compose import Composition, Settings
from controller.engine.setup.leases import LeaseSettings
from controller.engine.setup.services import with_services
from controller.spec.values import PoolVersion, Template
from providers.errors import LeaseLost
from providers.simulated.world.clock import VirtualClock
from tests.engine.reconcile_setup import a_provider, web
from tests.harness.builders import NOW, REF
from tests.harness.fakes.scripted_hooks import ScriptedHooks
from tests.harness.virtual_time import LoopClock, run_in_time_of

if TYPE_CHECKING:
    from pathlib import Path

VERSIONS = (PoolVersion(Template({}, "v1:a"), ()),)
CALLS = [HookCall("h", HookPhase.DRAIN, "d-1", member="web-000001")]


def services(directory: Path, **settings: Any) -> Any:
    provider = a_provider()
    composition = Composition(provider, provider.region.clock)
    lease = LeaseSettings("file", "run", directory)
    return with_services(composition, Settings(**settings), lease, {}).services


def test_dry_run_only_reads(tmp_path: Path) -> None:
    """A command that only reads gets the stored templates, creates nothing, and has no hooks."""
    state = tmp_path / "state"
    reader = services(state, provider="azure", read_only=True)
    assert (reader.hooks, asyncio.run(reader.templates.read(REF))) == (None, ())
    with pytest.raises(LeaseLost):
        asyncio.run(reader.templates.write(REF, VERSIONS))
    assert not state.exists()
    asyncio.run(services(state, provider="azure").templates.write(REF, VERSIONS))
    assert asyncio.run(reader.templates.read(REF)) == VERSIONS


def test_trials_are_kept_apart(tmp_path: Path) -> None:
    """Azure, an emulator and a simulated region have separate templates, and hooks are told which VMs are not real."""
    real = services(tmp_path, provider="azure")
    emulated = services(tmp_path, provider="azure", arm_url="https://localhost")
    simulated = services(tmp_path, state=tmp_path / "region.json")
    for one in (real, emulated, simulated):
        assert asyncio.run(one.templates.read(REF)) == ()
        asyncio.run(one.templates.write(REF, VERSIONS))
    assert [one.hooks.simulated for one in (real, emulated, simulated)] == [False, True, True]


def test_region_in_memory_writes_no_file(tmp_path: Path) -> None:
    """The templates of a simulated region without a file are in memory."""
    store = services(tmp_path).templates
    asyncio.run(store.write(REF, VERSIONS))
    assert (asyncio.run(store.read(REF)), list(tmp_path.iterdir())) == (VERSIONS, [])


def test_lost_lease_ends_hooks_and_writes() -> None:
    """When the lease is lost, running hooks are cancelled within a second, no others are called, and nothing is stored."""
    virtual = VirtualClock(NOW)
    clock, store = LoopClock(virtual), MemoryTemplateStore()
    hooks = ScriptedHooks(clock, {"h": HookResult.DONE}, seconds=10)
    fenced: Any = fenced_services(
        Services(hooks, store), lambda _: "lost" if clock.elapsed > 12.5 else None, clock
    )

    async def story() -> list[tuple[HookResult, str, float]]:
        found = []
        for _ in range(3):
            (answer,) = await fenced.hooks.call(web(), CALLS)
            found.append((answer.result, answer.message, round(clock.elapsed)))
        with pytest.raises(LeaseLost):
            await fenced.templates.write(REF, VERSIONS)
        return found

    assert run_in_time_of(virtual, story()) == [
        (HookResult.DONE, "", 10),
        (HookResult.PENDING, "cancelled: lost", 13),
        (HookResult.PENDING, "not called: lost", 13),
    ]
    assert (len(hooks.called), store.versions) == (2, {})
