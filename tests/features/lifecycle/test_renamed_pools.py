"""Stories about VMs that a renamed pool had no place for."""

from __future__ import annotations

import pytest

from providers.base import SingleDelete
from providers.simulated.world.scenario import CreationFault, CreationOutcome
from tests.features.lifecycle.test_promises import Web
from tests.harness.running_fleet import pools, vm

pytestmark = pytest.mark.slow


def test_failed_creation_holds_no_place() -> None:
    """A VM that was left out of a renamed pool takes the place of a creation that hangs, and no new VM does."""
    web = Web(**pools(blue=3))
    web.edit(**pools(front=2))
    web.run(2)
    web.scenario(creations=(CreationFault(CreationOutcome.STUCK),))
    web.ask(vm(1))
    web.until(lambda: vm(4) in web.vms)
    web.by_hand(vm(1), SingleDelete())
    web.run(40)
    assert (web.names("create"), web.serving) == ([vm(4)], {vm(2), vm(3)})
