"""What may be done for an edit that could still turn out to be the first part of a larger one."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.reasons import Reason
from controller.core.model.steps import Create, Tag

if TYPE_CHECKING:
    from controller.core.model.steps import Plan, Step


def is_harmless(plan: Plan) -> bool:
    """Whether a plan does nothing but add VMs and correct tags.

    The answer of a hook can lead to any other step in the same pass, and a record can do so in a later one.
    """
    has_records = plan.leaving is not None or plan.rollout is not None or bool(plan.records)
    # The rest of the edit would not undo these, such as the end of an approval.
    is_lasting = bool(plan.approved or plan.scaled_in or plan.set_up)
    if has_records or is_lasting or plan.hook_calls or plan.companions.steps:
        return False
    return all(map(_is_harmless_step, plan.steps))


def _is_harmless_step(step: Step) -> bool:
    if isinstance(step, Create):
        return step.reason is Reason.SCALE_OUT
    return isinstance(step, Tag) and step.reason is Reason.DRIFTED
