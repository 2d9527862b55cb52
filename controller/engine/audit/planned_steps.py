"""Which step of a plan a request belongs to, if a VM or a name has several steps with the same verb."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.disruptions import Migrate
from controller.core.model.steps import Install, Operate, Prepare, SetLock, Sweep, Tag, Traffic
from controller.core.status.step_reasons import StepReason
from providers.base import InstallExtension, TagChange, TrafficChange
from providers.middleware import Call

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.model.steps import Step
    from providers.middleware import Change

_WithRequest = Tag | SetLock | Install | Operate | Traffic | Migrate | Sweep | Prepare


def reason_for(change: Change, name: str, steps: Sequence[Step]) -> StepReason | None:
    """Return the reason of the step that asks for exactly this change of ``name``; None if no step has the request."""
    for step in steps:
        if isinstance(step, _WithRequest) and _target(step) == name and _asks_for(step, change):
            return StepReason(step.reason.value, step.why)
    return None


def _target(step: _WithRequest) -> str:
    if isinstance(step, Sweep):
        return step.leftover
    return step.resource if isinstance(step, Prepare) else step.instance


def _asks_for(step: _WithRequest, change: Change) -> bool:
    request = change.request
    match step:
        case Tag():
            return change.call is Call.OPERATE and request == TagChange(step.tags)
        case Install():
            return isinstance(request, InstallExtension) and request.name == step.extension
        case Traffic():
            return isinstance(request, TrafficChange) and request.pool.lower() in step.backend_pools
        case Sweep():
            return change.call is Call.SWEEP
        case _:
            return request == step.request
