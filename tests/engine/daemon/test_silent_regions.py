"""A region that does not answer delays no fleets of others."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

import pytest

from providers.errors import Forbidden, Transient
from tests.engine.daemon.daemon_setup import (
    DaemonSetup,
    RecordingProvider,
    accepted_specs,
    fleet_named,
    run_daemon,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.spec.values import Fleet
    from providers.base import InstanceRequest, OrphanQuery, ScaleSetRef, ScaleSetSnapshot

pytestmark = pytest.mark.slow

SILENT = "northeurope"
TIMEOUT_SECONDS = 120.0


@dataclass(eq=False)
class SilentLists(RecordingProvider):
    """Lists in one region end with a timeout."""

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        await time_out(self, ref)
        return await super().observe(ref, names, leftovers)


@dataclass(eq=False)
class SilentCreations(RecordingProvider):
    """Only creations in this region end with a timeout."""

    async def create(self, ref: ScaleSetRef, request: InstanceRequest) -> None:
        await time_out(self, ref)
        await super().create(ref, request)


async def time_out(provider: RecordingProvider, ref: ScaleSetRef) -> None:
    """Wait until the timeout if the region does not answer."""
    if ref.location == SILENT:
        await provider.clock.sleep(TIMEOUT_SECONDS)
        raise Transient("NoAnswer", "no answer")


def far_fleet(number: int) -> Fleet:
    """A fleet in the region that does not answer."""
    fleet = fleet_named(f"far{number:02d}")
    return replace(fleet, ref=replace(fleet.ref, location=SILENT))


@pytest.mark.parametrize("kind", [SilentLists, SilentCreations])
def test_other_regions_are_not_delayed(kind: type[RecordingProvider]) -> None:
    """While forty fleets of one region wait for answers, a fleet in another one gets its VMs as usual."""

    async def script(setup: DaemonSetup) -> float:
        far = [far_fleet(number) for number in range(40)]
        setup.daemon.accept(accepted_specs(fleet_named("web", 3), *far))
        await setup.clock.sleep(300)
        started = setup.clock.elapsed
        setup.daemon.accept(accepted_specs(fleet_named("web", 6), *far))
        await setup.clock.sleep(300)
        created = [
            at for at, name, call in setup.provider.writes if (name, call) == ("web", "create")
        ]
        assert len(created) == 6
        return created[-1] - started

    _, seconds = run_daemon(script, around=kind)
    assert seconds < 30


@dataclass(eq=False)
class SilentListsAndOneRefusal(SilentLists):
    """In addition, the next observation of another region is refused if ``refuses`` is set."""

    refuses: bool = False

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        if self.refuses and ref.location != SILENT:
            self.refuses = False
            raise Forbidden("ExpiredAuthenticationToken", "expired")
        return await super().observe(ref, names, leftovers)


def test_retries_of_other_regions_are_not_delayed() -> None:
    """A fleet whose pass has failed once does not queue behind the failing fleets of another region."""

    async def script(setup: DaemonSetup) -> float:
        far = [far_fleet(number) for number in range(40)]
        setup.daemon.accept(accepted_specs(fleet_named("web", 3), *far))
        await setup.clock.sleep(1200)
        assert isinstance(setup.provider, SilentListsAndOneRefusal)
        setup.provider.refuses = True
        await setup.until(lambda: setup.state("web").failures > 0)
        started = setup.clock.elapsed
        await setup.until(lambda: setup.state("web").failures == 0)
        return setup.clock.elapsed - started

    assert run_daemon(script, around=SilentListsAndOneRefusal)[1] < 45
