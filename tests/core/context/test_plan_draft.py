"""How the steps of a draft are added, replaced and withdrawn."""

from __future__ import annotations

from controller.core.context.plan_draft import PlanDraft
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, DeleteSet, Tag, Victim

TAG = Tag("a", {"team": "web"}, Reason.DRIFTED, "its tags differ")
DELETE_SET = DeleteSet(Reason.TOMBSTONE, "it is empty")


def deletion(*names: str) -> Delete:
    return Delete(Reason.SCALE_IN, tuple(Victim(name, "surplus") for name in names), inferred=False)


def test_withdrawn_deletions_leave_other_steps() -> None:
    """Withdrawn VMs leave each deletion, an empty deletion disappears, and the other steps keep their order."""
    draft = PlanDraft()
    draft.add_steps([deletion("a"), TAG, deletion("b", "c")])
    draft.withdraw_deletions({"a", "b"})
    assert list(draft.steps) == [TAG, deletion("c")]


def test_steps_are_replaced_and_withdrawn_by_kind() -> None:
    """A replaced step keeps its position, and withdrawing one kind leaves the others."""
    draft = PlanDraft()
    draft.add_steps([deletion("a"), DELETE_SET])
    draft.add_step(TAG)
    draft.replace_step(0, deletion("b"))
    draft.withdraw_steps(DeleteSet)
    assert list(draft.steps) == [deletion("b"), TAG]
