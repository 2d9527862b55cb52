"""Changes of associations and protected items as JSON, for plans and the audit trail."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.companions import Associate, Dissociate, Protect

if TYPE_CHECKING:
    from controller.core.model.companions import CompanionStep
    from providers.base import Json
    from providers.companions import CompanionChange


def change_entry(change: CompanionChange) -> dict[str, Json]:
    """Return what a change does, and in which rule or vault."""
    if isinstance(change, Associate | Dissociate):
        operation = "associate" if isinstance(change, Associate) else "dissociate"
        return {"operation": operation, "rule": change.resource, "association": change.name}
    if isinstance(change, Protect):
        return {"operation": "protect", "vault": change.resource, "policy": change.policy}
    return {
        "operation": "stopProtection",
        "vault": change.resource,
        "state": str(change.protection),
    }


def companion_entry(step: CompanionStep) -> dict[str, Json]:
    """Return a step of a plan."""
    about = {"instance": step.change.instance, "reason": step.reason, "why": step.why}
    return {**change_entry(step.change), **about}
