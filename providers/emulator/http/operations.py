"""Asynchronous operations: their target, status and result.

Operations on VMs and scale sets end when the region reports it to ``Operations.notice``; all others end at a time
that is fixed when they start. Source: recorded status requests, ``behaviours`` 2.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import asdict, dataclass, replace
from itertools import islice
from typing import TYPE_CHECKING

from providers.base import ProvisioningState
from providers.simulated.world.lifecycle import TRANSITIONS, Phase
from providers.simulated.world.records import InstanceRecord, Problem

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.simulated.world.records import ScaleSetRecord
    from providers.simulated.world.world import World

_PREFIX = "operation:"

# Operations are deleted an hour after their end. Azure keeps them for about a day.
_KEPT_SECONDS = 3600.0

RUNNING = "InProgress"
SUCCEEDED = "Succeeded"
FAILED = "Failed"
CANCELED = "Canceled"

PREEMPTED = Problem(
    "OperationPreempted", "The operation has been preempted by a more recent operation."
)


@dataclass(frozen=True, slots=True)
class Operation:
    """An operation. Field names are part of the region file's format. Times are seconds since the region's start.

    Attributes:
        pending: Keys of the VMs and scale sets that it still waits for.
        due: When it ends, if it does not wait for any.
        poll_seconds: The delay that clients are given between status requests.
        deletes: Whether it ends when those VMs and scale sets are deleted.
        code: Error code, if it fails; ``message`` is its text.
        result: The JSON body of its last answer, if it succeeds and has one.
    """

    name: str
    subscription: str
    location: str
    target: str
    started: float
    poll_seconds: float = 30.0
    path: str = "operations"
    pending: tuple[str, ...] = ()
    deletes: bool = False
    due: float | None = None
    status: str = RUNNING
    ended: float | None = None
    code: str = ""
    message: str = ""
    result: object = None


class Operations:
    """The operations of a region that have not been deleted yet."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._all: dict[str, Operation] = {}
        self._waiting: defaultdict[str, set[str]] = defaultdict(set)
        self._updates: dict[str, float] = {}
        for key, document in world.documents.items():
            if key.startswith(_PREFIX):
                self._index(_read(document))
        for key in list(self._waiting):
            # The region may have changed since the operation was saved.
            self.handle_transition(
                key, world.vms.get(key) or world.sets.get(key), world.clock.elapsed
            )

    def begin(self, operation: Operation) -> Operation:
        """Store an operation that was just accepted."""
        self._forget()
        self._put(operation)
        self._index(operation)
        return operation

    def get(self, name: str) -> Operation | None:
        """The current state of an operation; None if it does not exist."""
        operation = self._all.get(name.lower())
        if operation is None or operation.status != RUNNING or operation.due is None:
            return operation
        if operation.due > self._world.clock.elapsed:
            return operation
        status = FAILED if operation.code else SUCCEEDED
        return self._put(replace(operation, status=status, ended=operation.due))

    def updating(self, key: str) -> bool:
        """Whether the properties of a VM or scale set are being changed."""
        return self._updates.get(key, 0.0) > self._world.clock.elapsed

    def handle_transition(
        self, key: str, record: InstanceRecord | ScaleSetRecord | None, at: float
    ) -> None:
        """Update the operations that wait for a VM or scale set that has changed. ``record`` None: it was deleted."""
        for name in list(self._waiting.get(key, ())):
            operation = self._all[name]
            outcome = _outcome(record, deletes=operation.deletes)
            if outcome is None:
                continue
            self._waiting[key].discard(name)
            changed = _after(operation, key, outcome, at)
            self._all[name] = changed
            if changed.status != RUNNING:
                # While a batch continues, it is not saved after each of its VMs.
                self._put(changed)
        if record is None:
            self._updates.pop(key, None)

    def _index(self, operation: Operation) -> None:
        self._all[operation.name] = operation
        if operation.status != RUNNING:
            return
        for key in operation.pending:
            self._waiting[key].add(operation.name)
        if operation.due is not None and not operation.deletes:
            target = operation.target.lower()
            self._updates[target] = max(self._updates.get(target, 0.0), operation.due)

    def _put(self, operation: Operation) -> Operation:
        self._all[operation.name] = operation
        document = asdict(operation)
        if operation.result is None:
            del document["result"]
        self._world.documents[_PREFIX + operation.name] = document
        self._world.changes += 1
        return operation

    def _forget(self) -> None:
        before = self._world.clock.elapsed - _KEPT_SECONDS
        # The oldest ones come first; usually only one is checked.
        for name, operation in list(islice(self._all.items(), 20)):
            end = operation.ended if operation.ended is not None else operation.due
            if end is None or end > before:
                break
            del self._all[name]
            self._world.documents.pop(_PREFIX + name, None)


def _outcome(
    record: InstanceRecord | ScaleSetRecord | None, *, deletes: bool
) -> tuple[str, Problem | None] | None:
    if record is None:
        return (SUCCEEDED, None) if deletes else (CANCELED, PREEMPTED)
    deleting = _is_deleting(record)
    if deletes:
        # If a batch deletion is cancelled, its VMs continue to exist.
        return None if deleting else (CANCELED, PREEMPTED)
    if deleting:
        return CANCELED, PREEMPTED
    if _is_busy(record):
        return None
    problem = record.problem if isinstance(record, InstanceRecord) else None
    return (SUCCEEDED, None) if problem is None else (FAILED, problem)


def _is_deleting(record: InstanceRecord | ScaleSetRecord) -> bool:
    if isinstance(record, InstanceRecord):
        return record.life.phase is Phase.DELETING
    return record.state is ProvisioningState.DELETING


def _is_busy(record: InstanceRecord | ScaleSetRecord) -> bool:
    if isinstance(record, InstanceRecord):
        return record.life.phase in TRANSITIONS
    return record.state is ProvisioningState.CREATING


def _after(
    operation: Operation, key: str, outcome: tuple[str, Problem | None], at: float
) -> Operation:
    status, problem = outcome
    if operation.status != RUNNING:
        return operation
    pending = tuple(waiting for waiting in operation.pending if waiting != key)
    if problem is not None:
        return replace(
            operation,
            pending=(),
            status=status,
            ended=at,
            code=problem.code,
            message=problem.message,
        )
    if pending:
        return replace(operation, pending=pending)
    return replace(operation, pending=(), status=SUCCEEDED, ended=at)


def _read(document: Mapping[str, object]) -> Operation:
    values = dict(document)
    pending = values.get("pending")
    values["pending"] = tuple(pending) if isinstance(pending, list | tuple) else ()
    return Operation(**values)  # type: ignore[arg-type]  # it was written by _put
