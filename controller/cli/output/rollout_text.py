"""The output of ``rollout status``, as text and as JSON."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING

from controller.cli.output.columns import pad
from controller.cli.output.plan_text import cost_lines
from controller.cli.output.screen import Paint, legible
from controller.core.disruption import disruption_notes
from controller.core.model.availability import Answer, Phase
from controller.core.model.conditions import ConditionStatus
from controller.core.model.disruptions import Stage
from controller.core.model.phrases import some, time_of_day
from controller.core.model.reasons import Prevented, Reason
from controller.core.model.suggestions import suggest
from controller.core.rollout import advance
from controller.core.rollout.progress import Pause
from controller.core.rollout.rollout_notes import describe_end, image_notes, way_out
from controller.formats.text import time_text
from controller.formats.views import cost as costs
from controller.formats.views.phrases import place_of
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.cli.output.screen import Screen
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.disruptions import Disruption, PoolRollout
    from controller.core.model.observed import Member
    from controller.core.model.steps import Plan
    from controller.core.status.status import Status
    from providers.base import Document, Json

_BAR = 20
_DETAIL = " " * 8
_TENSES = {Stage.MARKED: "to be ", Stage.DRAINING: "to be ", Stage.IN_PROGRESS: "being "}
_IN_LINE = frozenset({Prevented.BUDGET, Prevented.ROLLOUT_STEP})


@dataclass(frozen=True)
class RolloutStatus:
    """What one pass has found."""

    context: PlanningContext
    plan: Plan
    status: Status

    @cached_property
    def members(self) -> dict[str, Member]:
        """All VMs by name."""
        return {one.name: one for one in self.context.observed.members}

    @property
    def adopted(self) -> list[str]:
        """The VMs that were adopted."""
        return [one.name for one in self.context.observed.owned if one.adopted]

    @property
    def stalled(self) -> str:
        """Why a person has to act; empty if no action is needed."""
        found = next(one for one in self.status.conditions if one.type == "Stalled")
        return f"{found.reason}: {found.message}" if found.status is ConditionStatus.TRUE else ""

    def state_of(self, member: Member) -> str:
        """Return ``Available`` for a VM that serves, otherwise its state."""
        if self.context.serving.get(member.name) is Answer.YES:
            return "Available"
        found = self.context.availability[member.name]
        if found.phase is not Phase.RUNNING:
            return str(found.phase)
        return "Unknown" if found.is_unknown else "Starting"


def progress_bar(done: int, total: int) -> str:
    """Return a bar that is full only if all is done."""
    filled = _BAR * min(done, total) // total if total else _BAR
    return f"[{'#' * filled}{'.' * (_BAR - filled)}]"


def status_lines(found: RolloutStatus, screen: Screen) -> Iterator[str]:
    """Return the numbers, the rollout of each pool, the VMs that are worked on, and those that wait."""
    plan, fleet = found.plan, found.context.fleet
    name = screen.paint(legible(fleet.title), Paint.STRONG)
    yield f"{name}   {plan.desired} desired, {plan.observed} total, {found.status.ready - found.status.unreached} available"
    for rollout in plan.rollouts:
        yield from _pool_lines(found, rollout, screen)
    yield from _work_lines(found, screen)
    for note in image_notes(found.context):
        yield screen.wrap(note, "    ", first="  ")
    for line in _last_lines(found):
        yield screen.wrap(line, "    ", first="  ")
    if plan.cost:
        sentences = [*costs.cost_sentences(plan.cost), *costs.total_sentences([plan.cost])]
        yield from cost_lines(sentences, screen)


def _pool_lines(found: RolloutStatus, one: PoolRollout, screen: Screen) -> Iterator[str]:
    head = [f"pool {one.pool}"] * bool(one.pool) + [
        one.state + (f" ({one.cause})" if one.cause else "")
    ]
    is_edited = one.source not in {"", one.target}
    first, second = (one.target, one.source) if one.is_rolled_back else (one.source, one.target)
    head.append(f"template {first} -> {second}" if is_edited else f"template {one.target}")
    if (one.outdated or one.proving) and one.state in {"Rolling", "Paused"}:
        head.append(f"step {one.step} of {one.steps}")
    head += filter(None, [describe_end([one], found.context.now)])
    yield screen.flow(head, "    ", first="  ")
    words = "on the earlier template" if one.is_rolled_back else f"up to date, {one.failed} failed"
    bar = progress_bar(one.updated, one.desired or int(one.state == "Waiting"))
    yield f"  {bar}  {min(one.updated, one.desired)} of {one.desired} {words}"
    waits = one.waits
    if waits and one.until and time_of_day(one.until, found.context.now) not in waits:
        waits += f", until {time_of_day(one.until, found.context.now)}"
    details = {
        "undone" if one.is_rolled_back else "changes": ", ".join(one.changes),
        "image": one.image_version
        and one.state != "Waiting"
        and f"new VMs get version {one.image_version} in place of latest",
        "waiting": waits,
    }
    yield from (
        screen.wrap(f"{name}: {text}", "    ", first="  ") for name, text in details.items() if text
    )


def _work_lines(found: RolloutStatus, screen: Screen) -> Iterator[str]:
    """Return two lines for each VM on which work has begun, and one for the VM that is created in its place."""
    members, now = found.members, found.context.now
    begun = [
        one
        for one in found.plan.disruptions
        if one.stage is not Stage.PENDING and one.instance in members
    ]
    width = max((len(name) for one in begun for name in (one.instance, one.successor)), default=0)

    def row(sign: str, member: Member, state: str, words: str) -> str:
        place = place_of(member.instance.zone, member.instance.fault_domain)
        cells = (pad(member.name, width), place, pad(state, len(Stage.IN_PROGRESS)), words)
        return legible(f"  {sign:>3} {'  '.join(filter(None, cells))}")

    for one in sorted(begun, key=lambda one: one.instance):
        done = disruption_notes.done_to(one)
        sign = {"deleted": "-", "replaced": "-/+"}.get(done, "~")
        is_only_drain = one.stage is Stage.DRAINING and one.action is Action.DRAIN
        tense = "being " if is_only_drain else _TENSES.get(one.stage, "")
        words = "back into service" if one.stage is Stage.RESTORING else tense + done
        yield row(sign, members[one.instance], one.stage, words)
        yield screen.wrap(one.why + _waits(one, now, "; "), _DETAIL)
        if one.stage is not Stage.RESTORING and (successor := members.get(one.successor)):
            yield row(
                "+", successor, found.state_of(successor), f"takes the place of {one.instance}"
            )


def _waits(one: Disruption, now: datetime, before: str) -> str:
    if one.waits is None:
        return ""
    until = one.waits.until
    return (
        before
        + one.waits.detail
        + (f", until {time_of_day(until, now)}" if until and until > now else "")
    )


def _last_lines(found: RolloutStatus) -> Iterator[str]:
    yield from _pending(found)
    fleet, plan = found.context.fleet, found.plan
    if found.adopted:
        how = "replaced if they differ" if fleet.replaces_adopted else "changed only by commands"
        yield f"adopted, and {how}: {some(found.adopted)}"
    if not fleet.update.rolling:
        why = "update.type is OnDelete" if fleet.update.is_given else "the spec has no update"
        yield f"no rollouts, because {why}: edits of the template reach only new VMs"
    if any(one.idle and one.outdated for one in plan.rollouts):
        yield f"outdated VMs are only reported; to replace them: {suggest('rollout restart', fleet.title)}"
    paused = [one for one in advance.advance(found.context).values() if one.pause is Pause.ASKED]
    if plan.rollouts and paused:
        why = "as a precaution" if any(one.is_pause_assumed for one in paused) else "by a person"
        who = next((one.pause for one in plan.rollouts if one.pause), f"paused {why}")
        yield f"{who}; to continue: {suggest('rollout resume', fleet.title)}"
    if any(one.state == "Waiting" and (one.outdated or one.proving) for one in plan.rollouts):
        yield f"to start it without waiting for other fleets: {suggest('rollout promote', fleet.title)}"
    if failed := next((one for one in plan.rollouts if one.is_rolled_back), None):
        yield f"The fleet does not match its spec. {way_out(failed).capitalize()}, or try it again with {suggest('rollout restart', fleet.title)}."
    if found.stalled and not found.stalled.startswith("RolledBack"):
        yield f"Stalled by {found.stalled}"
    elif not found.status.mismatches:
        yield "The fleet matches its spec."
    elif not (
        plan.disruptions
        or any(one.outdated or one.proving or one.is_rolled_back for one in plan.rollouts)
    ):
        yield f"The fleet does not match its spec: {next(one.message for one in found.status.conditions if one.type == 'Ready')}"


def _pending(found: RolloutStatus) -> Iterator[str]:
    """Describe the VMs that wait for their turn, those with the same reasons together."""
    groups: dict[str, list[str]] = {}
    said = {one.waits for one in found.plan.rollouts}
    for one in found.plan.disruptions:
        if one.stage is Stage.PENDING:
            is_plain = (
                one.waits is None
                or one.waits.detail in said
                or (one.reason is Reason.DRIFTED and one.waits.reason in _IN_LINE)
            )
            words = f"to be {disruption_notes.done_to(one)} ({one.reason}){'' if is_plain else _waits(one, found.context.now, '; ')}"
            groups.setdefault(words, []).append(one.instance)
    for words, names in groups.items():
        yield f"later: {some(sorted(names))} {words}"


def status_document(found: RolloutStatus) -> Document:
    """Return the same facts as JSON. It lists every VM that waits."""
    plan = found.plan
    return {
        "fleet": found.context.fleet.title,
        "desired": plan.desired,
        "total": plan.observed,
        "available": found.status.ready - found.status.unreached,
        "matchesSpec": not found.status.mismatches,
        "stalled": found.stalled or None,
        "pools": [_pool_entry(one) for one in plan.rollouts],
        "instances": [
            _instance_entry(found, one)
            for one in sorted(plan.disruptions, key=lambda one: one.instance)
        ],
        "adopted": found.adopted,
        **({"cost": costs.cost_entry(plan.cost)} if plan.cost else {}),
    }


def _pool_entry(one: PoolRollout) -> Json:
    return {
        "pool": one.pool,
        "state": one.state,
        "cause": one.cause or None,
        "source": one.source or None,
        "target": one.target,
        "changes": list(one.changes),
        "imageVersion": one.image_version or None,
        "step": one.step,
        "steps": one.steps,
        "updated": one.updated,
        "outdated": one.outdated,
        "failed": one.failed,
        "desired": one.desired,
        "waits": one.waits,
        "until": time_text(one.until) if one.until else None,
        "expectedEnd": time_text(one.expected_end) if one.expected_end else None,
    }


def _instance_entry(found: RolloutStatus, one: Disruption) -> Json:
    waits = one.waits
    instance = found.members[one.instance].instance
    successor = found.members.get(one.successor)
    return {
        "name": one.instance,
        "pool": one.pool,
        "zone": instance.zone,
        "faultDomain": instance.fault_domain,
        "reason": str(one.reason),
        "why": one.why,
        "action": str(one.action),
        "inPlace": one.action is not Action.REPLACE,
        "stage": str(one.stage),
        "waits": {
            "reason": str(waits.reason),
            "detail": waits.detail,
            "until": time_text(waits.until) if waits.until else None,
        }
        if waits
        else None,
        "successor": {"name": successor.name, "state": found.state_of(successor)}
        if successor
        else None,
    }
