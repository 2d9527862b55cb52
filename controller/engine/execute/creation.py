"""Creates VMs in waves of 1, 2, 4, 8 …, so that an error that affects all of them costs one request.

The requests of a wave run in parallel; outcomes are in the order of the plan. After a refusal for
capacity or quota, no more requests are sent for the same size and place, and the next pass selects
again. No request is repeated. With ``identity``, the disks and NICs of a slot are created in an earlier pass than its VM.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.context import memory_updates
from controller.core.model import tag_values, tags, unavailable_offerings
from controller.core.model.observed import Memory
from controller.core.model.serials import late_requests_until, note_answers
from controller.core.placement.network_preflight import backend_pools_in
from controller.core.rollout import versions
from controller.core.scaling import batches, creation_room
from controller.engine.execute.instance_requests import instance_request
from controller.engine.execute.outcome import PASS_ENDING_ERRORS, Verb, accepted, not_sent, refused
from controller.engine.observe.fleet import observe_members
from providers.base import TrafficChange
from providers.errors import (
    PRECONDITION_FAILED,
    CallError,
    Conflict,
    Forbidden,
    LeaseLost,
    Locked,
    NotFound,
    NotRecorded,
    OfferingError,
    OutcomeUnknown,
    ProviderError,
    QuotaExceeded,
    Rejected,
    Throttled,
)
from providers.slots import ResourceType, slot_control
from providers.traffic import TrafficControl

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.model.observed import UnavailableOffering
    from controller.core.model.steps import Create, NextVm
    from controller.engine.execute.outcome import ExecutionContext, Outcome, Progress
    from controller.spec.values import Pool, Template

_CERTAINLY_REFUSED = (OfferingError, QuotaExceeded, Rejected, Locked, Forbidden)
_FAILS_AGAIN = (OfferingError, QuotaExceeded, Rejected, NotFound)
"""Refusals that depend on what was requested. Others concern the identity, a lock or the connection."""
_STOPS_CREATIONS = (Locked, Forbidden)

_NOT_RESERVED = "its serial number could not be reserved"
_NOT_RECORDED = "it waits until the scale set has recorded its disks"
_PLATFORM_FAILS = "the platform accepted none of the previous requests"


async def create_members(work: ExecutionContext, progress: Progress) -> Progress:
    """Send the creations of the plan, and remember those without an answer."""
    waiting, progress = await _to_send(work, progress)
    wave = _Waves(work, progress)
    for size in batches.create_waves(len(waiting)):
        await wave.send(waiting[:size])
        waiting = waiting[size:]
    # Only numbers reserved in this pass, because an earlier process may have sent requests for older ones.
    new = [step.instance for step in work.plan.creates if not step.retry]
    memory = note_answers(wave.progress.memory, new if progress.reserved else (), wave.unanswered)
    if progress.reserved and progress.scale_set is not None:
        reserved_at = tags.parse_time(progress.scale_set.tags.get(tags.RESERVED_AT))
        memory = replace(memory, answered_reservation=reserved_at)
    return replace(wave.progress, memory=memory)


async def _to_send(
    work: ExecutionContext, progress: Progress
) -> tuple[tuple[Create, ...], Progress]:
    if progress.stopped:
        return (), progress
    waiting, progress = _with_number(work, progress, work.plan.creates)
    if work.fleet.identity:
        return await _in_ready_slots(work, progress, waiting)
    return _with_room(work, progress, waiting)


def _with_number(
    work: ExecutionContext, progress: Progress, steps: tuple[Create, ...]
) -> tuple[tuple[Create, ...], Progress]:
    """Keep the creations only if the scale set has recorded their serial numbers."""
    if progress.reserved or not work.plan.reservation.needed:
        return steps, progress
    unsent = (not_sent(Verb.CREATE, step.instance, _NOT_RESERVED) for step in steps)
    return (), progress.with_outcomes(*unsent)


def _with_room(
    work: ExecutionContext, progress: Progress, steps: tuple[Create, ...]
) -> tuple[tuple[Create, ...], Progress]:
    """Keep the creations that have room after the deletions that were accepted so far."""
    outcomes = progress.outcomes
    deleted = {one.instance or "" for one in outcomes if one.verb is Verb.DELETE and one.accepted}
    leaving = deleted | set(work.plan.substituted)
    lacking = creation_room.missing_by_pool(work.fleet, work.observed, leaving)
    room = creation_room.split_creations(steps, lacking)
    unsent = [
        not_sent(Verb.CREATE, step.instance, creation_room.WAITS_FOR_DELETION)
        for step in room.waiting
    ]
    return room.ready, progress.with_outcomes(*unsent)


class _Waves:
    """The waves of one pass. Refusals in earlier waves prevent requests in later ones."""

    def __init__(self, work: ExecutionContext, progress: Progress) -> None:
        self.progress = progress
        self.unanswered: set[str] = set()
        self._work = work
        self._answered = progress.memory.answered_creates
        self._refused: tuple[UnavailableOffering, ...] = ()
        self._closed: str = ""
        self._closed_pools: dict[str, str] = {}

    async def send(self, steps: Sequence[Create]) -> None:
        """Send the creations of one wave that have not been ruled out, and evaluate the answers."""
        reasons = [self._refusal(step) for step in steps]
        sent = [step for step, refusal in zip(steps, reasons, strict=True) if not refusal]
        answers = dict(
            zip(sent, await asyncio.gather(*(self._attempt(step) for step in sent)), strict=True)
        )
        taken = await self._taken([step for step in sent if _exists(answers[step])])
        for step, refusal in zip(steps, reasons, strict=True):
            if refusal:
                self.progress = self.progress.with_outcomes(
                    not_sent(Verb.CREATE, step.instance, refusal)
                )
            else:
                self._learn(step, answers[step], taken=step.instance in taken)
        if answers and all(_platform_failed(answer) for answer in answers.values()):
            self._closed = self._closed or _PLATFORM_FAILS

    async def _attempt(self, step: Create) -> ProviderError | None:
        try:
            fleet = replace(self._work.fleet, pools=(self._pool(step),))
            await self._work.provider.create(fleet.ref, instance_request(fleet, step))
        except ProviderError as error:
            if isinstance(error, Conflict) and error.code != PRECONDITION_FAILED and not step.slot:
                # Not an existing VM, but another operation. It may last for hours, so this is a refusal like any other.
                return Rejected(error.code, error.message)
            return error
        return None

    async def _taken(self, existing: Sequence[Create]) -> frozenset[str]:
        """Return which of these names belong to VMs outside the scale set. None if that cannot be read."""
        names = [step.instance for step in existing]
        if not names:
            return frozenset()
        try:
            found = await observe_members(
                self._work.fleet, self._work.provider, self._work.clock, names=names
            )
        except ProviderError:
            return frozenset()
        members = {one.name.lower() for one in found.instances}
        return frozenset(name for name in names if name.lower() not in members)

    def _refusal(self, step: Create) -> str:
        closed = self._closed or self._closed_pools.get(step.pool, "")
        if closed:
            return closed
        found = (one for one in self._refused if self._applies_to(one, step))
        unavailable = next(found, None)
        if unavailable is None:
            return ""
        return f"{step.size} was just refused ({unavailable.code}); the next pass selects again"

    def _applies_to(self, one: UnavailableOffering, step: Create) -> bool:
        return unavailable_offerings.applies_to(
            one,
            self._work.observed.catalog,
            zone=unavailable_offerings.place_of(step.zone, step.fault_domain),
            size=step.size,
            priority=step.priority,
            template=self._template(step).fingerprint,
            within=unavailable_offerings.within(self._template(step).document),
        )

    def _template(self, step: Create) -> Template:
        return self._pool(step).template

    def _pool(self, step: Create) -> Pool:
        return versions.pool_for(self._work.fleet, self._work.observed, step)

    def _learn(self, step: Create, error: ProviderError | None, *, taken: bool) -> None:
        self.progress = self.progress.with_outcomes(_outcome(step, error, taken=taken))
        if taken:
            self._give_up(step)
        if error is None or isinstance(error, Conflict):
            return
        if isinstance(error, OutcomeUnknown):
            self.unanswered.add(step.instance)
        if isinstance(error, _FAILS_AGAIN):
            self._remember(step, error)
        if isinstance(error, _CERTAINLY_REFUSED):
            self._give_up(step)
        self._close(step, error)

    def _give_up(self, step: Create) -> None:
        """Give the name up, so that the next VM gets another one, unless an earlier request may still arrive."""
        if not self._may_still_arrive(step):
            never_created = self.progress.never_created | {step.instance}
            self.progress = replace(self.progress, never_created=never_created)

    def _remember(self, step: Create, error: ProviderError) -> None:
        now = self._work.clock.now
        failed = unavailable_offerings.FailedCreation(
            code=error.code,
            zone=unavailable_offerings.place_of(step.zone, step.fault_domain),
            size=step.size,
            priority=step.priority,
            template=self._template(step).fingerprint,
            within=unavailable_offerings.within(self._template(step).document),
            # All requests of a pass count as one failure.
            requested_at=self._work.observed.observed_at,
            failed_at=now,
        )
        alone = unavailable_offerings.learn(Memory(), failed, now)
        self._refused += (*alone.unavailable, *alone.half_open)
        memory = unavailable_offerings.learn(self.progress.memory, failed, now)
        self.progress = replace(self.progress, memory=memory)

    def _may_still_arrive(self, step: Create) -> bool:
        """Whether an earlier request for the same name may still arrive."""
        answered = step.instance in self._answered
        return (
            step.retry
            and not answered
            and late_requests_until(self._work.observed, self._work.clock.now) is not None
        )

    def _close(self, step: Create, error: ProviderError) -> None:
        if isinstance(error, Throttled):
            self.progress = replace(self.progress, stopped=True)
            self._closed = f"requests are throttled until {error.until:%H:%M:%S} UTC"
        elif isinstance(error, LeaseLost | NotRecorded):
            self.progress = replace(self.progress, stopped=True)
            self._closed = error.message
        elif isinstance(error, _STOPS_CREATIONS):
            self._closed = f"a previous request was refused: {error.code}"
        elif isinstance(error, Rejected | NotFound):
            self._closed_pools[step.pool] = f"a previous request was refused: {error.code}"


def _outcome(step: Create, error: ProviderError | None, *, taken: bool) -> Outcome:
    name = step.instance
    if error is None:
        return accepted(Verb.CREATE, name, f"{name} is being created")
    if _exists(error):
        # If the VM is in the scale set, an earlier request has arrived after all.
        sentence = (
            f"{name} is the name of a VM outside the scale set; the VM will be created under another name"
            if taken
            else f"{name} already exists; the next pass will show it"
        )
        return replace(not_sent(Verb.CREATE, name, sentence), error=error)
    return refused(Verb.CREATE, name, error)


def _exists(error: ProviderError | None) -> bool:
    """Whether the name is taken. In a slot, other conflicts mean that its last VM still has a disk or NIC, which passes."""
    return isinstance(error, Conflict) and error.code == PRECONDITION_FAILED


def _platform_failed(error: ProviderError | None) -> bool:
    return isinstance(error, CallError)


async def prepare_slots(work: ExecutionContext, progress: Progress) -> Progress:
    """Create, copy and enlarge disks, and create and update NICs. After a failure, nothing more is sent for that slot."""
    failed: set[str] = set()
    for step in work.plan.preparations:
        if progress.stopped or step.slot in failed:
            why = "not sent: an earlier request has failed"
            progress = progress.with_outcomes(not_sent(Verb.PREPARE, step.name, why))
            continue
        try:
            await slot_control(work.provider).put_slot_resource(work.fleet.ref, step.request)
        except ProviderError as error:
            failed.add(step.slot)
            progress = _after_error(progress, Verb.PREPARE, step.name, error)
            if step.next_vm and isinstance(error, Rejected | NotFound):
                progress = _with_refusal(work, progress, step.next_vm, error.code)
        else:
            sentence = f"slot {step.slot}: requested to {step.what} {step.name}"
            progress = progress.with_outcomes(accepted(Verb.PREPARE, step.name, sentence))
    return progress


def _with_refusal(work: ExecutionContext, progress: Progress, vm: NextVm, code: str) -> Progress:
    """Remember the refusal of a disk or NIC as it would be without ``identity``, where they are part of the VM's request."""
    now = work.clock.now
    failed = unavailable_offerings.FailedCreation(
        code, vm.place, vm.size, vm.priority, vm.template, work.observed.observed_at, now, vm.within
    )
    return replace(progress, memory=unavailable_offerings.learn(progress.memory, failed, now))


async def _in_ready_slots(
    work: ExecutionContext, progress: Progress, steps: tuple[Create, ...]
) -> tuple[tuple[Create, ...], Progress]:
    """Keep the creations whose disks the scale set has recorded, and whose NICs get connections."""
    wanted = dict(work.plan.records).get(tags.SLOTS)
    written = tag_values.joined(progress.scale_set.tags, tags.SLOTS) if progress.scale_set else None
    if wanted not in {None, written}:
        unsent = (not_sent(Verb.CREATE, step.instance, _NOT_RECORDED) for step in steps)
        return (), progress.with_outcomes(*unsent)
    ready: list[Create] = []
    for step in steps:
        try:
            progress = await _allow_connections(work, progress, step)
        except ProviderError as error:
            progress = _after_error(progress, Verb.CREATE, step.instance, error)
            if progress.stopped:
                return (), progress
        else:
            ready.append(step)
    return tuple(ready), progress


async def _allow_connections(work: ExecutionContext, progress: Progress, step: Create) -> Progress:
    """Undo the drain of the slot's last VM, which stays with the NIC. Nothing is written if there was none."""
    nics = tuple(one for one in step.attached if ResourceType.NIC.includes(one))
    if not nics or not isinstance(work.provider, TrafficControl):
        return progress
    template = versions.pool_for(work.fleet, work.observed, step).template
    for pool in backend_pools_in(template):
        try:
            await work.provider.change_traffic(
                work.fleet.ref, TrafficChange(pool, {}, {step.instance: nics})
            )
        except Forbidden, NotFound, Rejected:
            # The slot needs its VM more than its connections, which a record of the VM then restores.
            now = work.clock.now
            memory = memory_updates.after_unconfirmed_traffic(
                progress.memory, step.instance, now, until=now
            )
            progress = replace(progress, memory=memory) if work.fleet.drain else progress
    return progress


def _after_error(progress: Progress, verb: Verb, name: str, error: ProviderError) -> Progress:
    outcome = refused(verb, name, error)
    is_over = isinstance(error, PASS_ENDING_ERRORS)
    return progress.stopped_with(outcome) if is_over else progress.with_failure(outcome)
