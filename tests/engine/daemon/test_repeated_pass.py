"""A pass that is repeated because another process has overtaken it reports the deleted VMs that it has noticed."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

import pytest

from controller.engine.audit.auditor import Auditor
from controller.engine.daemon.worker import PASS_SECONDS
from providers.errors import Forbidden
from providers.middleware import Call
from tests.engine.audit.history_setup import HOST
from tests.engine.audit.trails import a_trail
from tests.engine.daemon.daemon_setup import (
    DaemonSetup,
    RecordingProvider,
    accepted_specs,
    fleet_named,
    run_daemon,
)
from tests.engine.reconcile_setup import a_provider

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable
    from pathlib import Path

    from controller.engine.daemon.worker import Dependencies
    from providers.base import ScaleSet, ScaleSetRef


@dataclass(eq=False)
class OvertakenProvider(RecordingProvider):
    """Once ``before_next_list`` is set, an update of the scale set is overtaken, and it runs before the list that follows."""

    before_next_list: Callable[[], Awaitable[None]] | None = None
    is_overtaken: bool = False

    async def put_group(self, ref: ScaleSetRef, request: object, *, etag: str | None) -> ScaleSet:
        if self.before_next_list and not self.is_overtaken:
            self.is_overtaken, etag = True, '"outdated"'
        return await super().put_group(ref, request, etag=etag)

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        if call is Call.LIST and self.is_overtaken and self.before_next_list:
            action, self.before_next_list = self.before_next_list, None
            await action()
        return await super().on_read(call, call_next)


@pytest.mark.parametrize(("repetition", "reports"), [("works", 1), ("fails", 2), ("hangs", 1)])
def test_deleted_vm_is_reported(tmp_path: Path, repetition: str, reports: int) -> None:
    """A fleet at its quota loses a VM. That is reported however the repeated pass ends, and again if its successor comes later."""
    trail = a_trail(tmp_path / "audit.jsonl", host=HOST)

    def audited(deps: Dependencies) -> Dependencies:
        trail.now = lambda: deps.clock.now
        return replace(deps, wrap_provider=Auditor(trail, "ana@bastion", simulated=True, host=HOST))

    async def script(setup: DaemonSetup) -> None:
        async def disturb() -> None:
            if repetition == "fails":
                raise Forbidden("AuthorizationFailed", "the role was removed")
            if repetition == "hangs":
                # With fewer VMs there is no successor, whose creation would report the VM again.
                setup.daemon.accept(accepted_specs(fleet_named("web", 2)))
                await setup.clock.sleep(10 * PASS_SECONDS)

        fleet = fleet_named("web", 4)
        setup.daemon.accept(accepted_specs(fleet))
        await setup.clock.sleep(900)
        assert setup.state("web").report.blocked
        setup.provider.before_next_list = disturb
        setup.region.delete_one(fleet.ref, "web-000002")
        await setup.clock.sleep(1800)

    quota_for_three = a_provider(default_quota=6)
    setup, _ = run_daemon(script, quota_for_three, around=OvertakenProvider, adjust=audited)
    trail.close()
    assert setup.provider.is_overtaken
    logged = setup.store.view().log.of("web")
    assert sum(one.count for one in logged if one.event.reason.value == "Disappeared") == reports
