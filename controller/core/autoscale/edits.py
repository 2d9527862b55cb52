"""Tells an edit of ``autoscale`` that lowers the count from demand that falls.

The entry of a pool records the rules that its count follows. If the spec has others, the autoscaler records how many VMs
these leave in the end, and the count does not fall until a plan has found that this needs no approval, or has one.
``maxReplicas`` is not among these rules: it limits the count at once, like ``replicas``.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.autoscale.decision import Cause, Wait
from controller.core.autoscale.replicas import Edit, basis_of

if TYPE_CHECKING:
    from controller.core.autoscale.decision import Decision
    from controller.core.autoscale.replicas import PoolCount
    from controller.spec.values import Autoscale

_UNAPPROVED = Wait("an edit of autoscale lowers the count, and may need an approval")


def judge(rules: Autoscale, entry: PoolCount, decision: Decision) -> tuple[PoolCount, Decision]:
    """Return the entry with what an edit leaves, and the decision without a scale-in that is not accepted yet."""
    basis, left = basis_of(rules), _left_in_the_end(decision)
    is_edited = entry.basis is not None and basis.may_need_fewer_than(entry.basis)
    if left is None:
        return replace(entry, basis=entry.basis or basis), decision
    if left >= entry.count or not (is_edited or entry.edit):
        return replace(entry, basis=basis, edit=None), decision
    # Demand that falls after the edit is not part of it.
    edit = Edit(max(left, entry.edit.left if entry.edit else 0), basis)
    if not is_edited:
        return replace(entry, basis=basis, edit=edit if edit.left < entry.count else None), decision
    kept = replace(
        decision,
        count=entry.count,
        wanted=entry.count,
        cause=Cause.KEPT,
        state=entry.state,
        wait=_UNAPPROVED,
    )
    return replace(entry, edit=edit), decision if decision.is_edit else kept


def accepted(entry: PoolCount, *, is_approved: bool) -> PoolCount:
    """Return the entry whose count may follow its edit. Other fleets add an edit to their own, unless a person has approved it."""
    if entry.edit is None:
        return entry
    return replace(entry, basis=entry.edit.basis, edit=None if is_approved else entry.edit)


def _left_in_the_end(decision: Decision) -> int | None:
    """Return the count without the delays of a scale-in; None while a metric is unknown."""
    if decision.missing and decision.off_hours is None:
        return None
    return min(
        decision.count, max([decision.minimum, *(need.wish or 0 for need in decision.needs)])
    )
