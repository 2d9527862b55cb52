"""Tells an edit of ``autoscale`` that lowers the count from demand that falls.

The entry of a pool records the rules that its count follows. If the spec has others, the autoscaler records how many VMs
these leave in the end, and the count does not fall until a plan has found that this needs no approval, or has one.
``maxReplicas`` is not among these rules: it limits the count at once, like ``replicas``.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.autoscale.decision import Cause, Wait
from controller.core.autoscale.demand import members_for
from controller.core.autoscale.replicas import Edit, basis_of

if TYPE_CHECKING:
    from controller.core.autoscale.decision import Decision
    from controller.core.autoscale.replicas import PoolCount
    from controller.spec.values import Autoscale

_UNAPPROVED = Wait("an edit of autoscale lowers the count, and may need an approval")


def judge(
    rules: Autoscale, earlier: Autoscale | None, entry: PoolCount, decision: Decision
) -> tuple[PoolCount, Decision]:
    """Return the entry with what an edit leaves, and the decision without a scale-in that is not accepted yet.

    ``earlier`` are the rules that the count follows; None if this process has not seen them.
    """
    basis = basis_of(rules)
    if decision.missing and decision.off_hours is None:
        return replace(entry, basis=entry.basis or basis), decision
    count, left, override = entry.count, decision.count, entry.state.override
    if override and not override.is_minimum:
        # It may end before its VMs are gone, and then the edit would take them.
        count = left = entry.highest
    left = min(left, max([decision.minimum, *(need.wish or 0 for need in decision.needs)]))
    is_edited = entry.basis is not None and basis.may_need_fewer_than(entry.basis)
    if is_edited:
        needed = _lasting_need(rules, count, decision)
        fewer = _lasting_need(earlier, count, decision) - needed
        is_edited = fewer > 0 or not _keeps_schedules(rules, earlier)
        # An override or a schedule may hold the count for now, and would only delay the deletions.
        left = min(left, max(needed, count - fewer))
    if left >= count or not (is_edited or entry.edit):
        return replace(entry, basis=basis, edit=None), decision
    # Demand that falls after the edit is not part of it.
    edit = Edit(max(left, entry.edit.left if entry.edit else 0), basis)
    if not is_edited:
        return replace(entry, basis=basis, edit=edit if edit.left < count else None), decision
    kept = replace(
        decision,
        count=entry.count,
        wanted=entry.count,
        cause=Cause.KEPT,
        state=entry.state,
        wait=_UNAPPROVED,
    )
    goes_ahead = decision.is_edit or decision.count > entry.count
    return replace(entry, edit=edit), decision if goes_ahead else kept


def accepted(entry: PoolCount, *, is_approved: bool) -> PoolCount:
    """Return the entry whose count may follow its edit. Other fleets add an edit to their own, unless a person has approved it."""
    if entry.edit is None:
        return entry
    return replace(entry, basis=entry.edit.basis, edit=None if is_approved else entry.edit)


def _lasting_need(rules: Autoscale | None, count: int, decision: Decision) -> int:
    """Return what ``minReplicas`` and the metrics need for the present demand; the count if that is unknown."""
    demand = {need.name: need.expected or 0 for need in decision.needs if not need.missing}
    if rules is None or any(metric.name not in demand for metric in rules.metrics):
        return count
    needs = (members_for(demand[each.name], each.target_per_member, 0) for each in rules.metrics)
    return max([rules.min_replicas, *needs])


def _keeps_schedules(rules: Autoscale, earlier: Autoscale | None) -> bool:
    """Whether an edit has certainly removed no minimum of a schedule, and changed no off-hours."""
    if earlier is None or rules.off_hours != earlier.off_hours:
        return False
    return all(schedule in rules.schedules for schedule in earlier.schedules)
