"""How the steps of a draft are added, replaced and withdrawn."""

from __future__ import annotations

from controller.core.context.plan_draft import PlanDraft
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, DeleteSet, Tag, Victim

TAG = Tag("a", {"team": "web"}, Reason.DRIFTED, "its tags differ")
DELETE_SET = DeleteSet(Reason.TOMBSTONE, "it is empty")


def deletion(*names: str) -> Delete:
    return Delete(Reason.SCALE_IN, tuple(Victim(name, "surplus") for name in names), inferred=False)


def test_batches_keep_their_places() -> None:
    """The steps of a batch go where it was added, and an empty batch leaves no gap."""
    draft = PlanDraft()
    draft.add_batch(["a"])
    draft.add_batch([])
    draft.add_step(TAG)
    draft.add_batch(["b", "c"])
    draft.fill_batches(lambda names: [deletion(*names)] if names else [])
    assert list(draft.steps) == [deletion("a"), TAG, deletion("b", "c")]


def test_steps_are_replaced_and_withdrawn_by_kind() -> None:
    """A replaced step keeps its position, and withdrawing one kind leaves the others."""
    draft = PlanDraft()
    draft.add_steps([deletion("a"), DELETE_SET])
    draft.add_step(TAG)
    draft.replace_step(0, deletion("b"))
    draft.withdraw_steps(DeleteSet)
    assert list(draft.steps) == [deletion("b"), TAG]
