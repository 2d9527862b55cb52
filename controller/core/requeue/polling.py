"""When to check again whether Azure has finished a change.

``suggested`` is the ``Retry-After`` of the last change that Azure accepted, in seconds; None if there was none. Short
waits are used only if Azure suggests them, because each check costs requests.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from controller.core.model.steps import Plan

POLL_SECONDS = 15
"""The longest wait while VMs are being created or deleted."""

SETTLED_SECONDS = 1
"""The longest wait after an update of the tags of the scale set."""

READY_POLL_SECONDS = 2.0
"""The usual wait for a scale set that is being created or updated."""

_WAITS = (1, 2, 4, 8, POLL_SECONDS)
_SHORTEST_SECONDS = 0.25
_NEW_SECONDS, _UPDATED_SECONDS, _STEP_SECONDS = 0.1, 0.05, 0.5
_SHARE_OF_WAITED = 0.4
_LONGEST_READY_SECONDS = 2 * READY_POLL_SECONDS
_SHARE_OF_SCALE_SET = 0.25
"""A scale set has no hardware to wait for, and is usually ready long before the time that Azure suggests."""


@dataclass(frozen=True, slots=True)
class Polling:
    """How long the changes of a fleet take, in seconds.

    ``waited`` is the sum of the waits since the last change, ``unfinished`` the longest time after which it was still in
    progress, and ``before`` the same for the change before it.
    """

    waited: float = 0.0
    unfinished: float = 0.0
    before: float = 0.0

    def after_pass(self, *, changed: bool, in_progress: bool) -> Polling:
        """Return the state after a pass that has ``changed`` something, or has seen changes ``in_progress``."""
        unfinished = self.waited if in_progress else self.unfinished
        if changed:
            return Polling(before=unfinished)
        return Polling(self.waited, unfinished, self.before)

    def after_wait(self, seconds: float) -> Polling:
        """Return the state after a wait."""
        return Polling(self.waited + seconds, self.unfinished, self.before)

    def wait_seconds(self, suggested: float | None) -> float:
        """Return the next of the waits 1, 2, 4, 8, 15, without those that Azure or the previous change show to be too short."""
        if suggested is None:
            return POLL_SECONDS
        if suggested <= _WAITS[0] and max(self.waited, self.before) < _WAITS[0]:
            return _WAITS[0] - self.waited
        useful = (one for one in _WAITS if one >= suggested and one > max(self.waited, self.before))
        return next(useful, POLL_SECONDS)


def settled_seconds(suggested: float | None) -> float:
    """Return the wait after an update of the tags of the scale set."""
    return SETTLED_SECONDS if suggested is None else min(SETTLED_SECONDS, _first_check(suggested))


def ready_seconds(suggested: float | None, waited: float, *, is_new: bool) -> float:
    """Return the next wait for a new or updated scale set that is not ready after ``waited`` seconds."""
    if suggested is None:
        return READY_POLL_SECONDS
    if waited:
        step = waited * _SHARE_OF_WAITED if waited < _SHORTEST_SECONDS else waited
        return min(step, max(waited * _SHARE_OF_SCALE_SET, _STEP_SECONDS), READY_POLL_SECONDS)
    if suggested <= _WAITS[0]:
        # The header has whole seconds, so its lowest value also stands for much shorter times.
        return _NEW_SECONDS if is_new else _UPDATED_SECONDS
    return _first_check(suggested)


def only_waits(plan: Plan) -> bool:
    """Whether a plan changes nothing but the tags of the scale set, and waits for nothing but new VMs."""
    companions = plan.companions.steps or plan.companions.is_pending
    return not (
        plan.steps
        or plan.hook_calls
        or plan.blocked
        or plan.undecided
        or plan.deleting
        or plan.disruptions
        or plan.is_migrating
        or plan.scale_set_deleting
        or companions
    )


def _first_check(suggested: float) -> float:
    return min(max(suggested * _SHARE_OF_SCALE_SET, _SHORTEST_SECONDS), _LONGEST_READY_SECONDS)
