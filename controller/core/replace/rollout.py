"""Rollouts: after an edit of their template or sizes, the VMs of a pool are replaced in steps.

A tag of the scale set has one entry for each pool, such as ``3f2a:9fa0c1R0@t4k2p<41``: a digest of the pool's name, one of its
template and sizes, the state, the step, since when its VMs serve, and the number below which all VMs are outdated. With it, a
new process continues a rollout, and VMs that differed before ``update`` was added are only reported.
"""

from __future__ import annotations

import hashlib
import re
from collections import Counter
from dataclasses import dataclass, replace
from datetime import timedelta
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.model.phase import CREATION_TIMEOUT, Answer, Phase, classify
from controller.core.model.serials import serial_of
from controller.core.model.tags import ROLLOUT, VALUE_LIMIT, created_from
from controller.core.protection import suspension
from controller.core.safety import limits
from controller.spec.values import Process

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Fleet, Pool

_ENTRY = re.compile(
    r"([0-9a-f]{4}):([0-9a-f]{6})([IRDPN])(\d{1,2})(?:@([0-9a-f]{1,8}))?(?:<(\d{1,8}))?"
)


class State(StrEnum):
    """The state of a rollout."""

    IDLE = "I"
    """Nothing was edited since ``update`` was added. Outdated VMs are only reported."""
    ROLLING = "R"
    PAUSED = "P"
    PAUSED_IDLE = "N"
    """Paused before anything was edited. If nothing is edited meanwhile, it is idle again afterwards."""
    DONE = "D"

    @property
    def word(self) -> str:
        """The state in outputs."""
        return "Paused" if self is State.PAUSED_IDLE else self.name.capitalize()


_PAUSED = frozenset({State.PAUSED, State.PAUSED_IDLE})
_RESUMED = {State.PAUSED: State.ROLLING, State.PAUSED_IDLE: State.IDLE}


@dataclass(frozen=True, slots=True)
class Progress:
    """How far the rollout of one pool is.

    ``target`` identifies the template and sizes. ``serving_since`` is when the VMs of the step all served, in minutes since 1970.
    VMs with a serial number below ``oldest`` are outdated, whatever their template is.
    """

    key: str
    target: str
    state: State
    step: int = 0
    serving_since: int | None = None
    oldest: int = 0

    @property
    def text(self) -> str:
        """The entry in the tag."""
        since = "" if self.serving_since is None else f"@{self.serving_since:x}"
        oldest = f"<{self.oldest}" if self.oldest else ""
        return f"{self.key}:{self.target}{self.state}{self.step}{since}{oldest}"


def key_of_pool(pool: Pool) -> str:
    """Identify a pool in the tag."""
    return _key(pool.name)


def _key(name: str) -> str:
    return hashlib.sha256(name.encode()).hexdigest()[:4]


def target_of(pool: Pool) -> str:
    """Identify the template and sizes of a pool."""
    text = "|".join((pool.template.fingerprint, *sorted(one.name.lower() for one in pool.sizes)))
    return hashlib.sha256(text.encode()).hexdigest()[:6]


def parse_progress(value: str | None) -> dict[str, Progress]:
    """Parse the tag. Invalid entries are left out, so that their pools start again in state Idle."""
    entries = filter(None, map(_ENTRY.fullmatch, (value or "").split()))
    return {
        one[1]: Progress(
            key=one[1],
            target=one[2],
            state=State(one[3]),
            step=int(one[4]),
            serving_since=int(one[5], 16) if one[5] else None,
            oldest=int(one[6] or 0),
        )
        for one in entries
    }


def format_progress(entries: Iterable[Progress]) -> str:
    """Return the value of the tag. If it has no room for all pools, the last ones are only reported."""
    text = ""
    for entry in entries:
        longer = f"{text} {entry.text}".strip()
        if len(longer) > VALUE_LIMIT:
            break
        text = longer
    return text


def is_outdated(pool: Pool, member: Member, oldest: int = 0) -> bool:
    """Whether a VM has another template or size than its pool.

    The template of an adopted VM, and one from another version of Evenkeel, are unknown and count as current.
    """
    if member.adopted or member.fingerprint is None:
        return False
    if _is_below(member, oldest):
        return True
    version = pool.template.fingerprint.partition(":")[0]
    is_known = member.fingerprint.partition(":")[0] == version
    has_size = member.instance.size.lower() in {one.name.lower() for one in pool.sizes}
    return not has_size or (is_known and not created_from(pool.template, member.fingerprint))


def is_updated(pool: Pool, member: Member, oldest: int = 0) -> bool:
    """Whether a VM surely has the template and size of its pool. Adopted VMs prove nothing about a new template."""
    is_known = not member.adopted and created_from(pool.template, member.fingerprint)
    return is_known and not is_outdated(pool, member, oldest)


def _is_below(member: Member, oldest: int) -> bool:
    return oldest > 0 and (serial_of(member.name) or 0) < oldest


@once_per_context
def advance(context: PlanningContext) -> Mapping[str, Progress]:
    """Return the progress of each pool after this observation, by pool name; empty if the spec wants no rollouts.

    A scale set that does not exist yet has one as well: it is created with the tag, so that an edit before the second pass is
    seen as one.
    """
    if not context.fleet.update.rolling:
        return {}
    known = parse_progress(tag_value(context))
    return {pool.name: _advance(context, pool, known) for pool in context.fleet.pools}


def tag_value(context: PlanningContext) -> str:
    """Return the present value of the tag."""
    scale_set = context.observed.scale_set
    return scale_set.tags.get(ROLLOUT, "") if scale_set else ""


def outdated(context: PlanningContext, pool: Pool, progress: Progress) -> Sequence[Member]:
    """Return the VMs of a pool that the rollout replaces."""

    def find() -> Sequence[Member]:
        members = context.members_of(pool, context.by_phase.staying)
        return [one for one in members if one.owned and is_outdated(pool, one, progress.oldest)]

    return context.cached((outdated, pool.name, progress.oldest), find)


@once_per_context
def all_outdated(context: PlanningContext) -> tuple[Member, ...]:
    """Return the VMs that the rollouts of all pools replace, now or later."""
    if context.fleet.absent or limits.is_observe_only(context.fleet):
        return ()
    progress = advance(context)
    running = {State.ROLLING, State.PAUSED, State.DONE}
    return tuple(
        member
        for pool in context.fleet.pools
        if pool.name in progress and progress[pool.name].state in running
        for member in outdated(context, pool, progress[pool.name])
    )


def new_tag_value(context: PlanningContext) -> str | None:
    """Return the new value of the tag; None if it stays as it is."""
    if context.fleet.absent or limits.is_observe_only(context.fleet):
        return None
    text = format_progress(advance(context).values())
    return None if text == tag_value(context) else text


def obstacle(context: PlanningContext, pool: Pool, progress: Progress) -> str:
    """Return why no other VM of a pool is replaced for now, or an empty text."""
    if progress.state in _PAUSED:
        return "it is paused"
    if context.fleet.suspended:
        return suspension.SUSPENDED_FLEET
    suspended = suspension.active(context.fleet, Process.DRIFT, context.now)
    if suspended:
        return suspension.describe(suspended)
    if limits.is_meltdown(context.fleet, context.by_phase):
        return limits.unhealthy_words(context)
    for member in _updated(context, pool, progress):
        if _may_serve(context, member):
            continue
        if classify(member.instance, context.now) is not Phase.CREATING:
            return f"{member.name} has the new template and does not serve"
    return ""


def may_mark(context: PlanningContext, pool: Pool, progress: Progress) -> int:
    """Return how many outdated VMs may be replaced now or are being replaced, by the step of the rollout."""
    if progress.state not in {State.ROLLING, State.DONE}:
        return 0
    old = len(outdated(context, pool, progress))
    # VMs with an unknown template are neither replaced nor count as new.
    unknown = len(context.members_of(pool, context.by_phase.staying)) - old
    unknown -= len(_updated(context, pool, progress))
    kept = max(0, pool.replicas - unknown - allowed(context.fleet, pool, progress))
    return max(0, old - kept)


def allowed(fleet: Fleet, pool: Pool, progress: Progress) -> int:
    """Return how many VMs may have the new template in the present step."""
    steps = fleet.update.steps
    if progress.state is State.DONE or progress.step >= len(steps):
        return pool.replicas
    # An empty pool proves nothing, so at least one VM is needed.
    return max(1, min(pool.replicas, steps[progress.step].members.rounded_up(pool.replicas)))


def _advance(context: PlanningContext, pool: Pool, known: Mapping[str, Progress]) -> Progress:
    key, target = key_of_pool(pool), target_of(pool)
    progress = known.get(key) or _of_former_name(context, pool, known)
    if progress is None:
        return Progress(key, target, State.IDLE)
    if progress.target != target:
        state = State.PAUSED if progress.state in _PAUSED else State.ROLLING
        progress = Progress(key, target, state)
    # It ended early, because no other VM could be deleted. The remaining steps are made when one can be.
    if progress.state is State.DONE and progress.step < len(context.fleet.update.steps):
        progress = replace(progress, state=State.ROLLING)
    if progress.state is not State.ROLLING:
        return progress
    old = outdated(context, pool, progress)
    if not any(context.blockers.may_delete(one.name) for one in old):
        return replace(progress, state=State.DONE, serving_since=None)
    new = [
        one for one in _updated(context, pool, progress) if context.serving[one.name] is Answer.YES
    ]
    progress = _skip_proven_steps(context, pool, progress, new)
    return _next_step(context, pool, progress, len(new))


def _of_former_name(
    context: PlanningContext, pool: Pool, known: Mapping[str, Progress]
) -> Progress | None:
    """Return the progress of a renamed pool, whose VMs have a tag with its former name."""
    members = context.members_of(pool, context.by_phase.staying)
    names = Counter(one.pool or "" for one in members)
    former = (known.get(_key(name)) for name, _ in names.most_common())
    found = next((one for one in former if one is not None), None)
    return replace(found, key=key_of_pool(pool)) if found else None


def _skip_proven_steps(
    context: PlanningContext, pool: Pool, progress: Progress, new: Sequence[Member]
) -> Progress:
    """Skip steps whose VMs have served for long already, as after an edit was undone."""
    steps = context.fleet.update.steps
    while progress.step < len(steps):
        long_ago = context.now - CREATION_TIMEOUT
        long_ago -= timedelta(minutes=steps[progress.step].bake_minutes)
        created = (one.instance.created_at for one in new)
        proven = sum(moment is not None and moment < long_ago for moment in created)
        if proven < allowed(context.fleet, pool, progress):
            break
        progress = replace(progress, step=progress.step + 1, serving_since=None)
    return progress


def _next_step(context: PlanningContext, pool: Pool, progress: Progress, new: int) -> Progress:
    """Start the next step if the VMs of the present one have served long enough."""
    steps, now = context.fleet.update.steps, _minutes(context.now)
    if progress.step >= len(steps):
        return progress
    wanted = allowed(context.fleet, pool, progress)
    since = progress.serving_since
    if since is None:
        return replace(progress, serving_since=now) if new >= wanted else progress
    # If most of these VMs were lost, the others have not been tried long enough.
    if 2 * new < wanted:
        return replace(progress, serving_since=None)
    # A time in the future is that of another clock.
    if new >= wanted and now - min(since, now) >= steps[progress.step].bake_minutes:
        return replace(progress, step=progress.step + 1, serving_since=None)
    return progress


def _updated(context: PlanningContext, pool: Pool, progress: Progress) -> Sequence[Member]:
    """Return the VMs of a pool that surely have its template and sizes."""

    def find() -> Sequence[Member]:
        members = context.members_of(pool, context.by_phase.staying)
        return [one for one in members if is_updated(pool, one, progress.oldest)]

    return context.cached((_updated, pool.name, progress.oldest), find)


def _may_serve(context: PlanningContext, member: Member) -> bool:
    return context.serving[member.name] is not Answer.NO


def _minutes(moment: datetime) -> int:
    return int(moment.timestamp()) // 60


class Action(StrEnum):
    """What a person can do with the rollouts of a fleet."""

    PAUSE = "pause"
    RESUME = "resume"
    RESTART = "restart"


def after_action(context: PlanningContext, action: Action) -> str:
    """Return the value of the tag after an action on all pools."""
    return format_progress(
        _after_action(context, entry, action) for entry in advance(context).values()
    )


def _after_action(context: PlanningContext, entry: Progress, action: Action) -> Progress:
    match action:
        case Action.PAUSE:
            was_idle = entry.state in {State.IDLE, State.PAUSED_IDLE}
            state = State.PAUSED_IDLE if was_idle else State.PAUSED
            return replace(entry, state=state, serving_since=None)
        case Action.RESUME:
            return replace(entry, state=_RESUMED.get(entry.state, entry.state))
        case Action.RESTART:
            following = context.open_serials.serials.next
            return Progress(entry.key, entry.target, State.ROLLING, oldest=following)
