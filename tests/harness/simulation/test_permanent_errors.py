"""Azure rejects all requests for one of two fleets for hours."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.core.requeue.schedule import LONGEST_BACKOFF_SECONDS
from tests.harness.simulation.bugs.scripts import DENIED_SECONDS, one_fleet_is_denied, quiet_options
from tests.harness.simulation.options import Coordination, Options
from tests.harness.simulation.request_rates import FIRST_TRIES
from tests.harness.simulation.world import failure_report, simulate
from tests.harness.thorough import one_in

_QUIET = quiet_options(DENIED_SECONDS + 300, fleets=2)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("calls", "options"),
    one_in(
        3,
        [
            pytest.param((), _QUIET, id="everything"),
            pytest.param(
                ("create",),
                replace(_QUIET, coordination=Coordination.LEASED, controllers=2),
                id="creations",
            ),
            pytest.param(("putGroup",), _QUIET, id="writes of the set"),
        ],
    ),
)
def test_rejected_requests_are_rarely_retried(calls: tuple[str, ...], options: Options) -> None:
    """Few requests are sent for that fleet, the other fleet follows each edit, and both converge in the end."""
    result = simulate(0, options, lambda world: one_fleet_is_denied(world, *calls))
    assert result.ok, failure_report(result)
    sometimes = result.record.sometimes
    refused = sum(times for what, times in sometimes.items() if what.startswith("denied "))
    most = FIRST_TRIES + DENIED_SECONDS / LONGEST_BACKOFF_SECONDS
    assert DENIED_SECONDS / LONGEST_BACKOFF_SECONDS / 2 < refused <= most
