"""The edits of a spec that actions stand for, and their records in the audit trail."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.model.reasons import Reason
from controller.core.protection.approval_tokens import is_token_of
from controller.engine.actions.requests import ActionRequest, BadRequestError
from controller.engine.actions.scale import chosen_pool, subject_of
from controller.engine.actions.table import ActionName
from controller.engine.audit.recorded_provider import AuditContext
from controller.engine.audit.trail import TrailError
from controller.formats.text import time_text
from controller.formats.views.phrases import counted
from controller.sources.spec_edit import pause_annotations
from controller.spec.model.fleet import APPROVE
from controller.spec.yaml.edit import EditError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from controller.engine.audit.trail import Trail
    from controller.sources.spec_edit import SpecEdit
    from controller.spec.values import Fleet
    from controller.spec.yaml.edit import Value
    from controller.spec.yaml.nodes import Path
    from providers.base import Document

SUSPEND: Path = ("spec", "suspend")


@dataclass(frozen=True, slots=True)
class SpecChange:
    """A new value for one field of a spec. ``action`` is the command, ``what`` says what it does in the audit trail.

    ``is_needed`` is False if the spec already means the same, although it may be written differently. ``more`` are
    other fields that change with it.
    """

    action: str
    path: Path
    value: Value
    what: str
    is_needed: bool = True
    more: tuple[tuple[Path, Value], ...] = ()


def spec_change(request: ActionRequest, fleet: Fleet) -> SpecChange:
    """Return the change for a pause, a resumption, an approval with its token, or a lasting number of VMs.

    Raises ``EditError`` and ``BadRequestError``.
    """
    if request.action is ActionName.APPROVE:
        return approving(fleet, request.approval)
    if request.action is ActionName.PAUSE:
        return pausing(fleet, request.person.name, request.reason)
    if request.action is ActionName.RESUME:
        return resuming(fleet)
    pool = chosen_pool(fleet, request.pool)
    if pool.autoscale:
        raise BadRequestError(
            f"{subject_of(fleet, pool)} has autoscale, so its spec has no replicas to edit",
            hint="add --for, such as --for 2h, or edit minReplicas and maxReplicas in the spec",
        )
    return scaling(fleet, pool.name, request.replicas or 0)


def pausing(fleet: Fleet, person: str = "", reason: str = "") -> SpecChange:
    """Return the change that stops all changes of a fleet. Raises ``EditError``."""
    if fleet.suspensions:
        raise EditError(
            f"spec.suspend of {fleet.title} lists single processes, which a pause would overwrite",
            f"replace the list in {fleet.source} by `suspend: true`",
        )
    more = pause_annotations(person, reason)
    return SpecChange(
        "pause",
        SUSPEND,
        value=True,
        what="pauses the fleet",
        is_needed=not fleet.suspended,
        more=more,
    )


def resuming(fleet: Fleet) -> SpecChange:
    """Return the change that ends a pause. Raises ``EditError``."""
    if fleet.suspensions:
        raise EditError(
            f"{fleet.title} is not paused, but spec.suspend lists single processes",
            f"they resume at their times, or when you remove them from {fleet.source}",
        )
    return SpecChange(
        "resume", SUSPEND, None, "resumes the fleet", fleet.suspended, pause_annotations("", "")
    )


def approving(fleet: Fleet, token: str) -> SpecChange:
    """Return the change that adds a token. Earlier tokens stay if they are for the same numbers of VMs."""
    kept = [one for one in (fleet.approval or "").split() if is_token_of(fleet, one)]
    tokens = " ".join(dict.fromkeys((*kept, token)))
    path = ("metadata", "annotations", APPROVE)
    return SpecChange("approve", path, tokens, f"approves the change {token}")


def scaling(fleet: Fleet, pool: str, replicas: int) -> SpecChange:
    """Return the change of the number of VMs; ``pool`` is empty in a spec without pools. Raises ``EditError``."""
    names = [one.name for one in fleet.pools]
    if pool not in names:
        raise EditError(f"fleet {fleet.title} has no pool {pool!r}")
    index = names.index(pool)
    path: Path = ("spec", "pools", index, "replicas") if pool else ("spec", "replicas")
    subject = f"pool {pool}" if pool else "the fleet"
    spare = fleet.pools[index].spare
    before = fleet.pools[index].replicas - spare
    what = f"scales {subject} from {before} to {counted(replicas, 'VM')}"
    what += ", besides the spare ones" * bool(spare)
    return SpecChange("scale", path, replicas, what, replicas != before)


@dataclass(frozen=True, slots=True)
class EditRecorder:
    """Records edits of specs like requests to Azure: the intent before the file is written, then the result."""

    trail: Trail
    actor: str
    revision: str = ""

    async def record(
        self, edit: SpecEdit, action: str, why: str, write: Callable[[], Awaitable[None]]
    ) -> None:
        """Call ``write`` unless the intent cannot be recorded. Raises ``EditError``."""
        call = "editSpec" if edit.is_change else "applySpec"
        await self.record_file(edit.fleet, (call, edit.file), action, why, write)

    async def record_file(
        self,
        fleet: Fleet,
        change: tuple[str, str],
        action: str,
        why: str,
        write: Callable[[], Awaitable[None]],
    ) -> None:
        """The same for any file. ``change`` is the name of the call in the trail, and the file."""
        call, file = change
        context = AuditContext(
            fleet.ref.id.lower(), fleet.name, self.actor, self.revision, fleet.spec_digest
        )
        body: Document = {
            "kind": "intent",
            "at": time_text(self.trail.now()),
            **context.document(),
            "call": call,
            "targets": [file],
            "because": [{"target": file, "reason": str(Reason.ASKED), "why": why}],
            "request": {"action": action},
        }
        try:
            intent = await self.trail.record(body)
        except TrailError as error:
            raise EditError(f"{file} was not edited: {error}") from error
        result: Document = {"kind": "result", "intent": intent.seq, "scaleSet": context.key}
        try:
            await write()
        except EditError as error:
            refusal = {"outcome": "refused", "code": "NotWritten", "message": error.message}
            await self._result({**result, **refusal})
            raise
        await self._result({**result, "outcome": "accepted"})

    async def _result(self, facts: Document) -> None:
        body = {**facts, "at": time_text(self.trail.now())}
        try:
            await self.trail.record(body)
        except TrailError:
            self.trail.record_later(body)
