"""Planted bugs in the number of requests."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from controller.engine.daemon import daemon
from controller.engine.middleware import retry_after
from providers.errors import Forbidden
from tests.harness.simulation.bugs.bug import Bug, Search
from tests.harness.simulation.bugs.scripts import DENIED_SECONDS, one_fleet_is_denied, quiet_options
from tests.harness.simulation.options import Fault

_READING = retry_after.RetryAfterMiddleware.on_read


async def _read_three_times(self: Any, call: Any, call_next: Callable[[], Any]) -> Any:
    """Retry a rejected read immediately, as SDKs do."""
    for _ in range(2):
        try:
            return await _READING(self, call, call_next)
        except Forbidden:
            continue
    return await _READING(self, call, call_next)


_DENIED = Search(options=quiet_options(DENIED_SECONDS + 300, fleets=2))

BUGS: Mapping[str, Bug] = {
    "retry-after-ignored": Bug(
        "Retry-After times are ignored",
        ((retry_after.RetryAfterTimes, "refusal", lambda *_: None),),
        Search({Fault.BAD_RETRY: 0.05, Fault.THROTTLED: 0.2, Fault.EDIT: 40.0}),
    ),
    "rejected-read-retried": Bug(
        "a rejected read is retried twice immediately",
        ((retry_after.RetryAfterMiddleware, "on_read", _read_three_times),),
        _DENIED,
        one_fleet_is_denied,
    ),
    "edit-reconciles-all-fleets": Bug(
        "an edit of one spec starts a pass of every fleet of its source",
        ((daemon, "_is_same", lambda *_: False),),
        _DENIED,
        one_fleet_is_denied,
    ),
}
"""Bugs by name."""
