"""A provider that records each change: the intent before it is sent, and the result afterwards.

The intent is on disk before the request is sent. If that fails, the request is not sent and
``NotRecorded`` is raised. Each intent has one result, unless the process crashes in between; then
the outcome is unknown.

Other checks, such as the lease check, belong behind this provider, so that their refusals are
recorded too.
"""

from __future__ import annotations

import asyncio
import hashlib
import os
import uuid
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.snapshots import parse_serials
from controller.core.status.step_reasons import SET, StepReason, reasons_of
from controller.engine.audit.approval_records import approval_record, not_given
from controller.engine.audit.planned_steps import reason_for
from controller.engine.audit.trail import TrailError
from controller.formats.documents.companion_entries import change_entry
from controller.formats.text import time_text
from providers.base import (
    InstallExtension,
    InstallPatches,
    InstanceRequest,
    RemoveExtension,
    ScaleSetRequest,
    SetUserData,
    SingleDelete,
    TagChange,
    TrafficChange,
)
from providers.companions import CompanionChange
from providers.correlation import Correlation, correlated
from providers.errors import NotRecorded, OutcomeUnknown, ProviderError
from providers.middleware import Call, Middleware
from providers.migration import OldVmChange
from providers.slots import DiskGrowth, ResourceRequest

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
    from datetime import datetime

    from controller.core.model.steps import Step
    from controller.engine.audit.approval_records import ApprovalOrigin
    from controller.engine.audit.hash_chain import Record
    from controller.engine.audit.trail import Trail
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet
    from providers.base import Document, Json, Provider
    from providers.middleware import Change


_OWN_TAGS = "evenkeel-"
"""Only tags with this prefix are recorded, because other tags may contain secrets."""

_DELETIONS = frozenset({str(Call.DELETE), str(Call.DELETE_GROUP)})
_UNPLANNED = StepReason("Unplanned", "no step of the plan contains it")


@dataclass(frozen=True, slots=True)
class AuditContext:
    """What the records of one pass have in common.

    ``key`` is the ARM id of the scale set in lower case, ``revision`` that of the spec, and
    ``actor`` the user or program that runs the pass. ``reasons`` are those of the plan, by verb and
    instance. ``approval`` is that of its deletions, if they needed one. ``replaces`` has the VM in whose place
    each new one is created. ``background`` returns more keys for all intents, and is called before the first one.
    ``is_correlated``: each change gets a correlation id. ``steps`` are those of the plan.
    """

    key: str
    fleet: str
    actor: str
    revision: str = ""
    spec_digest: str = ""
    plan_hash: str = ""
    number: int = 0
    reasons: Mapping[tuple[str, str], StepReason] = field(default_factory=dict)
    serials_next: int = 0
    approval: Mapping[str, Json] = field(default_factory=dict)
    replaces: Mapping[str, str] = field(default_factory=dict)
    background: Callable[[], Awaitable[Document]] | None = None
    is_correlated: bool = False
    steps: tuple[Step, ...] = ()

    def document(self) -> dict[str, Json]:
        """The keys that all records of a pass contain."""
        return {
            "scaleSet": self.key,
            "fleet": self.fleet,
            "actor": self.actor,
            "revision": self.revision,
            "spec": self.spec_digest,
            "plan": self.plan_hash,
            "pass": self.number,
        }


def context_of(
    fleet: Fleet,
    planned: PassReport,
    actor: str,
    *,
    revision: str = "",
    approval_origin: ApprovalOrigin = not_given,
) -> AuditContext:
    """Return the context for executing a planned pass. ``revision`` defaults to that of the spec."""
    plan = planned.plan
    scale_set = planned.observed.scale_set if planned.observed else None
    return AuditContext(
        key=fleet.ref.id.lower(),
        fleet=fleet.name,
        actor=actor,
        revision=revision or fleet.revision,
        spec_digest=fleet.spec_digest,
        plan_hash=plan.hash if plan else "",
        number=planned.number,
        reasons=reasons_of(plan) if plan else {},
        serials_next=plan.reservation.next if plan else 0,
        approval=approval_record(fleet, plan.approval, approval_origin, scale_set) if plan else {},
        steps=plan.steps if plan else (),
    )


def with_audit(
    provider: Provider, trail: Trail, context: AuditContext, now: Callable[[], datetime]
) -> Provider:
    """Return a provider that records each change."""
    return _AuditMiddleware(provider, trail, context, now)


class _AuditMiddleware(Middleware):
    """Records changes; reads are not recorded."""

    def __init__(
        self, inner: Provider, trail: Trail, context: AuditContext, now: Callable[[], datetime]
    ) -> None:
        super().__init__(inner)
        self._trail = trail
        self._context = context
        self._now = now
        self._marked = False
        self._serials_next = context.serials_next
        self._background: Document | None = None
        self._first = asyncio.Lock()
        self._sent = 0

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        """Record the intent, send the change, and record the result."""
        async with self._recorded(
            _call_name(change), self._reasons(change), _request_document(change)
        ):
            return await call_next()

    @asynccontextmanager
    async def _recorded(
        self, call: str, reasons: Mapping[str, StepReason], request: Mapping[str, Json]
    ) -> AsyncIterator[None]:
        correlation = self._correlation() if self._context.is_correlated else None
        more = await self._more(call, reasons, correlation)
        intent = await self._record_intent(call, reasons, request, more)
        try:
            with correlated(correlation):
                yield
        except ProviderError as error:
            outcome = "unknown" if isinstance(error, OutcomeUnknown) else "refused"
            await self._record_result(
                intent, outcome, code=error.code, message=error.message, **_answered(correlation)
            )
            raise
        except BaseException as error:
            # The call was cancelled, so nothing can be awaited here.
            self._trail.record_later(self._result(intent, "unknown", code=type(error).__name__))
            raise
        await self._record_result(intent, "accepted", **_answered(correlation))

    def _correlation(self) -> Correlation:
        """Return an id that no other change has."""
        self._sent += 1
        context = self._context
        identity = f"{context.actor} {os.getpid()} {context.key} {self._now()} {self._trail.head} {self._sent}"
        digest = hashlib.sha256(identity.encode(errors="replace")).digest()
        return Correlation(str(uuid.UUID(bytes=digest[:16], version=4)))

    async def _more(
        self, call: str, reasons: Mapping[str, StepReason], correlation: Correlation | None
    ) -> Document:
        """Return the optional keys of an intent."""
        context = self._context
        async with self._first:
            if self._background is None:
                self._background = await context.background() if context.background else {}
        old = context.replaces.get(next(iter(reasons), SET)) if call == Call.CREATE else None
        return {
            **self._background,
            **({"replaces": old} if old else {}),
            **({"correlationId": correlation.sent} if correlation else {}),
        }

    async def _record_intent(
        self,
        call: str,
        reasons: Mapping[str, StepReason],
        request: Mapping[str, Json],
        more: Document,
    ) -> Record:
        body: Document = {
            "kind": "intent",
            "at": time_text(self._now()),
            **self._context.document(),
            "call": call,
            "targets": [name for name in reasons if name != SET],
            "because": [
                {"target": name, "reason": one.reason, "why": one.why}
                for name, one in reasons.items()
            ],
            "request": dict(request),
            **self._approval(call),
            **more,
        }
        try:
            return await self._trail.record(body)
        except TrailError as error:
            raise NotRecorded("AuditUnavailable", f"{error}; {call} was not sent") from error

    def _approval(self, call: str) -> Document:
        """Return the approval of a deletion, if it needed one."""
        approval = self._context.approval
        return {"approval": dict(approval)} if approval and call in _DELETIONS else {}

    async def _record_result(self, intent: Record, outcome: str, **more: Json) -> None:
        body = self._result(intent, outcome, **more)
        try:
            await self._trail.record(body)
        except TrailError:
            # The change has been sent. Its result is written before the next intent.
            self._trail.record_later(body)

    def _result(self, intent: Record, outcome: str, **more: Json) -> Document:
        return {
            "kind": "result",
            "at": time_text(self._now()),
            "intent": intent.seq,
            "scaleSet": self._context.key,
            "outcome": outcome,
            **more,
        }

    def _reasons(self, change: Change) -> dict[str, StepReason]:
        """Return the plan's reason for each target of a change."""
        found = self._context.reasons
        if isinstance(change.request, ScaleSetRequest):
            return {SET: self._scale_set_reason(change.request, change.etag)}
        if change.call is Call.DELETE_GROUP:
            return {SET: found.get(("deleteSet", SET), _UNPLANNED)}
        verb = _call_name(change)
        if change.call is Call.OPERATE and isinstance(change.request, TagChange):
            verb = "tag"
        if isinstance(change.request, CompanionChange):
            verb += f" {change.request.resource}"
        reasons = {}
        for target in change.names:
            # The trail has the names of resources, not their ids.
            name = target.rpartition("/")[2]
            exact = reason_for(change, target, self._context.steps)
            reasons[name] = exact or found.get((verb, name), _UNPLANNED)
        return reasons

    def _scale_set_reason(self, request: ScaleSetRequest, etag: str | None) -> StepReason:
        """Return why the scale set is written: to create it, to reserve serial numbers, or to update its tags."""
        wanted, before = parse_serials(request.tags.get(tags.SERIALS)), self._serials_next
        # Later writes of the pass repeat the reservation, but are not made for it.
        self._serials_next = max(before, wanted.next if wanted else 0)
        if etag is None:
            return self._context.reasons.get(("ensureSet", SET), _UNPLANNED)
        mark = self._context.reasons.get(("mark", SET))
        if mark is not None and not self._marked:
            # When a fleet is deleted, its scale set is marked before any other change.
            self._marked = True
            return mark
        if wanted is not None and wanted.next > before:
            sentence = (
                f"reserves serial numbers {before} to {wanted.next - 1} before VMs are created"
            )
            return StepReason("Reserve", sentence)
        return StepReason("Settle", "updates the scale set tags after the pass")


def _answered(correlation: Correlation | None) -> Document:
    """Return the correlation id of Azure's answer, if it is not the one in the intent."""
    if correlation is None or correlation.answered in {"", correlation.sent}:
        return {}
    return {"correlationId": correlation.answered}


def _call_name(change: Change) -> str:
    """Return the name of the call in the trail. Single and batch deletions are both ``delete``."""
    alone = change.call is Call.OPERATE and isinstance(change.request, SingleDelete)
    return str(Call.DELETE if alone else change.call)


def _request_document(change: Change) -> dict[str, Json]:
    """Return what the call requests, without anything that may be secret."""
    if isinstance(change.request, CompanionChange):
        return change_entry(change.request)
    match change.call:
        case Call.SWEEP:
            return {"resource": change.names[0], **_tags_of(change.request)}
        case Call.PREPARE:
            return {"resource": change.names[0], **_slot_document(change.request)}
        case Call.DELETE:
            return {"batch": True}
        case Call.OPERATE:
            return _operation_document(change.request)
        case _:
            return _resource_document(change)


def _resource_document(change: Change) -> dict[str, Json]:
    """For a scale set, a backend pool or a new VM. The template is identified by its fingerprint, which is one of the tags."""
    match change.request:
        case ScaleSetRequest() as group:
            return {
                "etag": change.etag,
                "zones": list(group.zones),
                "faultDomains": group.fault_domain_count,
                "tags": _own_tags(group.tags),
            }
        case InstanceRequest() as member:
            return {
                "zone": member.zone,
                "faultDomain": member.fault_domain,
                "size": member.size,
                "priority": str(member.priority),
                "tags": _own_tags(member.tags),
            }
        case TrafficChange() as traffic:
            return {
                "pool": traffic.pool,
                "stop": list(traffic.stop),
                "restore": list(traffic.restore),
            }
        case OldVmChange() as old:
            return {"resource": old.vm.id, "operation": str(old.action), "pools": list(old.pools)}
        case _:
            return {}


def _slot_document(request: object) -> dict[str, Json]:
    if isinstance(request, ResourceRequest):
        source = request.document.get("creationData", {}).get("sourceResourceId")
        return {"zone": request.zone, "source": source, "tags": _own_tags(request.tags)}
    return {"sizeGiB": request.size_gib} if isinstance(request, DiskGrowth) else {}


def _operation_document(operation: object) -> dict[str, Json]:
    match operation:
        case SingleDelete():
            return {"batch": False}
        case TagChange():
            return {"operation": "tag", **_tags_of(operation)}
        case InstallExtension() | RemoveExtension():
            # Only the name, because the settings may contain secrets.
            verb = "install" if isinstance(operation, InstallExtension) else "remove"
            return {"operation": f"{verb}Extension", "extension": operation.name}
        case SetUserData():
            return {"operation": "setUserData"}
        case InstallPatches():
            return {"operation": "installPatches", "os": operation.os}
        case _:
            return {"operation": str(operation)}


def _tags_of(request: object) -> dict[str, Json]:
    return {"tags": _own_tags(request.tags)} if isinstance(request, TagChange) else {}


def _own_tags(found: Mapping[str, str | None]) -> dict[str, Json]:
    return {name: value for name, value in found.items() if name.startswith(_OWN_TAGS)}
