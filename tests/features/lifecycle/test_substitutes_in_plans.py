"""Plans call a new VM a replacement only if another one is deleted for it."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from controller.core.context.planning_context import Decisions
from controller.core.lifecycle import naming
from controller.core.model.observed import Memory
from controller.core.model.reasons import Reason
from controller.core.model.tags import REPLACES
from controller.core.plan import observe_context
from controller.core.scaling import scaling
from controller.core.status.step_reasons import reasons_of
from controller.formats.documents.plan_document import fleet_entry
from controller.formats.views.plan_rows import PlanView, rows_of, totals_of
from providers.base import PowerState, ProvisioningState
from tests.core.guard.test_guard_agrees import with_leaving
from tests.features.lifecycle.test_zone_loss import Web
from tests.harness.builders import NOW, a_fleet, a_member, observed
from tests.harness.running_fleet import RunningFleet, vm

if TYPE_CHECKING:
    from collections.abc import Callable

pytestmark = pytest.mark.slow


def _lost_zone() -> RunningFleet:
    web = Web(replicas=3)
    web.lose_zone()
    return web


def _restart() -> RunningFleet:
    web = RunningFleet()
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": "all"}])
    return web


@pytest.mark.parametrize("story", [_lost_zone, _restart])
def test_substitute_is_an_addition(story: Callable[[], RunningFleet]) -> None:
    """The row, the summary, the JSON and the audit trail show a substitute as an added VM, with the VM that stays."""
    web = story()
    web.until(lambda: web.sent("create"), 10)
    (row,), (entry,) = rows_of(PlanView(web.plan)), fleet_entry(web.plan)["steps"]
    assert (row.symbol, totals_of([web.plan]).replace, "replaces" in entry) == ("+", 0, False)
    assert row.why.startswith(f"substitute for {entry['substituteFor']}: ")
    assert reasons_of(web.plan)["create", row.name].why == row.why


def test_eviction_during_the_outage() -> None:
    """If one plan has a substitute and the successor of an evicted VM, each is shown as what it is."""
    web = Web(spot={"evictionPolicy": "Deallocate"})
    web.lose_zone()
    web.run(2)
    evicted = min(web.original - web.in_zone)
    web.evict(evicted)
    web.skip(3)
    found = {(one.predecessor, one.stands_in_for) for one in web.one_pass().plan.creates}
    assert found == {(evicted, None), *((None, name) for name in web.in_zone)}


def test_successor_beside_a_vacated_place() -> None:
    """A new VM names its marked VM, not a failed attempt, also while another successor makes up for a VM that was deleted first."""
    vms = [a_member(serial, "3") for serial in (1, 2, 3)]
    vms[2] = replace(
        vms[2], instance=replace(vms[2].instance, tags={**vms[2].instance.tags, REPLACES: vm(1)})
    )
    failed = a_member(
        4,
        "1",
        provisioning_state=ProvisioningState.FAILED,
        power_state=PowerState.UNKNOWN,
        created_at=NOW,
    )
    seen = with_leaving(observed([*vms, failed]), "1a 2a")
    context = observe_context(a_fleet(3), seen, Memory(), NOW)
    context = context.with_decisions(Decisions(replacing={vm(2): Reason.ASKED}))
    (change,) = scaling.scale(context, [vms[0], vms[2]])
    (step,) = naming.creations(context, [(change.pool, change.placed)], [failed])
    assert step.replaces == vm(2)
