"""VMs whose deletion fails after Azure has accepted it."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from controller.core.context.failed_deletions import FIRST_DELAY, LONGEST_DELAY, remember
from controller.core.model.observed import Memory
from controller.core.model.reasons import Prevented
from controller.core.plan import plan
from providers.base import Failure
from tests.harness.builders import NOW, a_fleet, members_in, observed

if TYPE_CHECKING:
    from controller.core.model.observed import Observed

FIVE = members_in({"1": 2, "2": 2, "3": 1})


def with_failure(name: str, at: datetime) -> Observed:
    """Five VMs, one of which could not be deleted."""
    failure = Failure("OperationNotAllowed", "its disk is being exported", at)
    return observed(
        [
            replace(one, instance=replace(one.instance, deletion_failure=failure))
            if one.name == name
            else one
            for one in FIVE
        ]
    )


def test_failed_deletion_is_reported_and_waits() -> None:
    """A failed deletion is reported with Azure's reason, and no other VM is deleted in its place."""
    (victim,) = plan(a_fleet(4), observed(FIVE), Memory(), NOW).victims
    seen = with_failure(victim, NOW)
    memory = remember(Memory(), seen, NOW)
    waiting = plan(a_fleet(4), seen, memory, NOW)
    (blocked,) = waiting.blocked
    assert (waiting.victims, waiting.deletes) == ((), ())
    assert (blocked.reason, blocked.instance) == (Prevented.STUCK, victim)
    assert blocked.until == NOW + FIRST_DELAY
    assert "OperationNotAllowed: its disk is being exported" in blocked.detail
    assert plan(a_fleet(4), seen, memory, NOW + FIRST_DELAY).victims == (victim,)


def test_delay_grows_with_each_failure() -> None:
    """The delay doubles with each failure, up to an hour. The same failure counts once."""
    memory, delays = Memory(), []
    for number in range(8):
        at = NOW + number * timedelta(hours=2)
        for _ in range(2):
            memory = remember(memory, with_failure(FIVE[0].name, at), at)
        delays.append(memory.failed_deletes[0].until - at)
    assert delays[:3] == [FIRST_DELAY, 2 * FIRST_DELAY, 4 * FIRST_DELAY]
    assert delays[-1] == LONGEST_DELAY
    assert remember(memory, observed(FIVE[1:]), NOW).failed_deletes == ()
