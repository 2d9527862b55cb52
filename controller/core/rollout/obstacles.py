"""What keeps a rollout from changing more VMs: a pause, or a new VM that does not serve."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.availability import Answer, Phase, classify
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.tags import created_from
from controller.core.rollout import failures, members, versions
from controller.core.rollout.progress import Pause, State

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Pool

_PAUSES = {
    Pause.ASKED: "it is paused",
    Pause.FAILED: "it is paused, because new VMs have failed",
    Pause.TEMPLATE_UNKNOWN: "it is paused, because new VMs have failed and the earlier template is not stored here",
    Pause.IMAGE_MISSING: "it is paused, because new VMs have failed and the earlier image no longer exists",
    Pause.NEEDS_REPLACEMENT: "it is paused, because Azure refused a change in place; set update.replace to Always",
    Pause.ROLLBACK_FAILED: "the rollback is paused, because VMs with the earlier template have failed, too",
}
_ASSUMED_PAUSE = "it is paused, because the scale set lacked the tags of Evenkeel, which may have recorded a pause or an undo"


def pause_of(progress: Progress | None) -> Blocked | None:
    """Say that a rollout is paused, and why; None if it is not."""
    if progress is None or progress.pause is None:
        return None
    words = _ASSUMED_PAUSE if progress.is_pause_assumed else _PAUSES[progress.pause]
    return Blocked(Prevented.PAUSED, words)


def _is_left_broken(context: PlanningContext, pool: Pool, member: Member) -> bool:
    """Whether a VM is down, and its change in place has not ended. It cannot fail the template: it may have got only a tag."""
    earlier, _, latest = (member.fingerprint or "").rpartition(versions.CHANGING)
    is_down = context.health[member.name] is Answer.NO
    has_part = bool(earlier) and created_from(pool.template, latest)
    return is_down and has_part and not failures.is_excused(context, member)


def not_serving(context: PlanningContext, pool: Pool, progress: Progress) -> Blocked | None:
    """Return that a new VM has started and does not serve, and when it counts as failed; None if all serve or start."""
    old = members.outdated(context, pool, progress) if progress.state is State.ROLLING else ()
    halted = (member for member in old if _is_left_broken(context, pool, member))
    for member in (*members.updated(context, pool, progress), *halted):
        if context.health[member.name] is Answer.YES or not members.is_new(member, progress):
            continue
        phase = classify(member.instance, context.now)
        is_deallocated = phase is Phase.STOPPED and failures.is_excused(context, member)
        if phase not in {Phase.CREATING, Phase.RUNNING} and not is_deallocated:
            which = "earlier" if progress.state is State.ROLLED_BACK else "new"
            has = "is being changed to" if members.is_half_changed(member) else "has"
            words = f"{member.name} {has} the {which} template and does not serve"
            until = failures.failing(context, pool, progress).get(member.name)
            return Blocked(Prevented.NOT_SERVING, words, until=until)
    return None
