"""Plans call a new VM a replacement only if another one is deleted for it."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from controller.core.status.step_reasons import reasons_of
from controller.formats.documents.plan_document import fleet_entry
from controller.formats.views.plan_rows import PlanView, rows_of, totals_of
from tests.features.lifecycle.test_zone_loss import Web
from tests.harness.running_fleet import RunningFleet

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
