"""Check I10 counts a successor and its own substitute as one VM."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, Victim
from controller.core.model.tags import REPLACES
from providers.base import PowerOperation, TagChange
from tests.harness.running_fleet import RunningFleet, vm
from tests.harness.simulation.plan_checks import not_running_deleted_first

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(("desired", "is_reported"), [(3, False), (2, True)])
def test_stopped_vm_stays_only_beside_substitutes(desired: int, *, is_reported: bool) -> None:
    """The second successor of a deleted VM may go before a stopped VM, unless fewer VMs are wanted than there are places."""
    web = RunningFleet(replicas=5)
    for name, original in {vm(2): "gone-1", vm(3): "gone-2", vm(4): vm(2), vm(5): "gone-2"}.items():
        web.by_hand(name, TagChange({REPLACES: original}))
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.skip(5)
    seen = web.preview()
    deletion = Delete(Reason.SCALE_IN, (Victim(vm(5), "surplus"),), inferred=False)
    plan = replace(seen.plan, desired=desired, steps=(deletion,))
    assert any(not_running_deleted_first(seen.observed, plan, web.fleet)) is is_reported
