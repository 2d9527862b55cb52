"""What the audit trail says about approvals: that one was needed, how it was given, and by whom."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.interventions import approval_of

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from controller.core.model.steps import Approval
    from controller.spec.values import Fleet
    from providers.base import Json, ScaleSet

type ApprovalOrigin = Callable[[str], Mapping[str, Json] | None]
"""Returns how an approval token was given outside of the specs, and ``by`` whom; None if it was not."""

SPEC: Mapping[str, Json] = {"from": "spec"}
_EARLIER: Mapping[str, Json] = {"from": "earlier pass"}


def not_given(_token: str) -> Mapping[str, Json] | None:
    """The origin of all approvals if only specs can give them."""
    return None


def approval_record(
    fleet: Fleet,
    approval: Approval | None,
    origin: ApprovalOrigin,
    scale_set: ScaleSet | None = None,
) -> dict[str, Json]:
    """Return what the records of approved deletions say about the approval; empty if none was needed."""
    if approval is None:
        return {}
    in_spec = approval.token in (fleet.approval or "").split()
    given = origin(approval.token) or (SPEC if in_spec else _EARLIER)
    if (tagged := approval_of(fleet, scale_set)) and tagged.what == approval.token:
        given = {"from": "an action of the daemon", "by": tagged.owner}
    return {"token": approval.token, "why": approval.why, **given}
