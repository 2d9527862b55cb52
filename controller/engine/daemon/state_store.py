"""The state store: the latest state of the daemon, for everything that shows it.

Only the daemon writes. Readers get an immutable ``StateSnapshot``. ``version`` goes up with each
change, and ``changed`` waits for the next one. Use it in one event loop only.
"""

from __future__ import annotations

import asyncio
import math
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, TypedDict, Unpack

from controller.core.acceptance import without_spec
from controller.core.acceptance.accepted_specs import FreezeReason
from controller.core.acceptance.labels import forms_of, unique_labels
from controller.core.status.event_log import EventLog, record, rename_fleets
from controller.engine.system.memo import Memo

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping
    from datetime import datetime

    from controller.core.acceptance.accepted_specs import AcceptedSpec, AcceptedSpecs, SourceStatus
    from controller.core.autoscale.history import History
    from controller.core.model.conditions import Condition
    from controller.core.model.events import Event
    from controller.core.requeue.schedule import Resync
    from controller.core.status.conditions import ConditionHistory, StopCause
    from controller.engine.pass_report import PassReport

    class _Facts(TypedDict, total=False):
        accepted_spec: AcceptedSpec
        report: PassReport | None
        last_plan_report: PassReport | None
        condition_history: ConditionHistory | None
        next_pass_at: datetime | None
        next_pass_reason: str
        failures: int
        lease_holder: str | None
        has_lease: bool
        is_early_report: bool
        inability: StopCause | None
        unreachable: str
        tenure: int
        working: bool
        passes: int
        edited_at: float
        changed_at: datetime | None
        read_at: datetime | None
        previous_spec: str
        scaling: Mapping[str, History]
        addresses: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class FleetState:
    """What the daemon knows about one fleet.

    ``report`` is that of the last pass, and ``last_plan_report`` that of the last pass with a plan.
    ``next_pass_at`` is None before the first pass; ``next_pass_reason`` says why the next pass is
    then, or why the fleet was skipped. ``failures`` counts failed passes in a row, ``passes`` all
    passes of this process. ``lease_holder`` describes the process that may change the fleet, if
    known. ``has_lease``: this process may change the fleet; without the lease, its report can be outdated.
    ``is_early_report``: the last pass only observed, because this process did not have the lease yet.
    ``tenure`` is that of the lease under which ``report`` was made; under a later one, it may be outdated.
    ``inability`` says why this process cannot act on the fleet, with or without the lease; None if it can.
    ``unreachable`` is the error with which its observations keep failing, or empty.
    ``working``: a pass is running. ``edited_at`` is when the accepted spec last changed, in seconds of the monotonic clock.
    ``changed_at`` is the same as a time; None if it has not changed since the start. ``read_at`` is when it was first read.
    ``previous_spec`` is the digest of the spec before it, or empty. ``scaling`` has the last day of autoscaling, by pool.
    ``addresses`` are the known addresses of its VMs, by their names in lower case.
    ``label`` is what people see and type for the fleet: its name, with the resource group if another fleet has the same.
    """

    accepted_spec: AcceptedSpec
    label: str
    report: PassReport | None = None
    last_plan_report: PassReport | None = None
    condition_history: ConditionHistory | None = None
    next_pass_at: datetime | None = None
    next_pass_reason: str = ""
    failures: int = 0
    lease_holder: str | None = None
    has_lease: bool = True
    is_early_report: bool = False
    inability: StopCause | None = None
    unreachable: str = ""
    tenure: int = 0
    working: bool = False
    passes: int = 0
    edited_at: float = -math.inf
    changed_at: datetime | None = None
    read_at: datetime | None = None
    previous_spec: str = ""
    scaling: Mapping[str, History] = field(default_factory=dict)
    addresses: Mapping[str, str] = field(default_factory=dict)
    memo: Memo = field(default_factory=Memo, init=False, repr=False, compare=False)

    @property
    def processed(self) -> bool:
        """Whether a pass over the fleet was made or skipped since the start."""
        return self.next_pass_at is not None

    @property
    def has_new_spec(self) -> bool:
        """Whether the conditions are about an older spec, because no pass has been made with the accepted one."""
        fleet, history = self.accepted_spec.fleet, self.condition_history
        return fleet is not None and history is not None and history.digest != fleet.spec_digest

    @property
    def conditions(self) -> tuple[Condition, ...]:
        """The Kubernetes-style conditions of the fleet; empty before the first pass."""
        return self.condition_history.conditions if self.condition_history else ()

    @property
    def key(self) -> str:
        """The ARM id of the scale set in lower case."""
        return self.accepted_spec.key

    @property
    def name(self) -> str:
        """The name of the fleet."""
        return self.accepted_spec.name


@dataclass(frozen=True, slots=True)
class StateSnapshot:
    """The state store at one moment. ``fleets`` are sorted by name.

    ``problems`` say why no fleet is changed at the moment, for example because of a full disk.
    ``accepted``: all sources have been read since the start, or could not be read. ``stopping``:
    the daemon is shutting down. ``simulated``: the VMs exist only in a simulated region. ``lease_problem``: why
    no lease could be had since the start, or empty. ``waits_for_passes``: the daemon has started only seconds ago.
    ``lease_trouble`` says why the lease store fails now, and ``space_warning`` that the volume fills up; both are among
    the ``warnings``.
    """

    version: int
    started_at: datetime
    accepted: bool = False
    stopping: bool = False
    dry_run: bool = False
    simulated: bool = False
    fleets: tuple[FleetState, ...] = ()
    sources: tuple[SourceStatus, ...] = ()
    log: EventLog = field(default_factory=EventLog)
    problems: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    resyncs: tuple[tuple[str, Resync], ...] = ()
    lease_problem: str = ""
    waits_for_passes: bool = True
    lease_trouble: str = ""
    space_warning: str = ""

    @property
    def is_blank(self) -> bool:
        """Whether it is still unknown which fleets there are, because the specs have not been read since the start."""
        return not (self.accepted or self.fleets)

    def fleets_called(self, name: str) -> list[FleetState]:
        """Return all fleets that a name, ``GROUP/NAME`` or key fits, in any case."""
        wanted = name.lower()
        return [one for one in self.fleets if wanted in forms_of(one.name.lower(), one.key)]

    def only_fleet(self, name: str) -> FleetState | None:
        """Find the fleet for a change; None also if the name fits several."""
        found = self.fleets_called(name)
        return found[0] if len(found) == 1 else None

    def fleet(self, name: str) -> FleetState | None:
        """Find a fleet by name, ``GROUP/NAME`` or key, in any case. Of several with one name, prefer one that was observed."""
        # If a spec names another scale set by mistake, the fleet with this name is the one that has been observed.
        # One that another process holds counts as observed, so that all daemons choose the same.
        return max(
            self.fleets_called(name),
            key=lambda one: one.last_plan_report is not None or not one.has_lease,
            default=None,
        )

    def has_observed(self, epoch: int) -> bool:
        """Whether a fleet was last observed with this clock. With a wrong one, reads fail."""
        reports = (one.report for one in self.fleets if one.report is not None)
        return any(report.observed and report.memory.epoch == epoch for report in reports)

    @property
    def empty_fleets(self) -> frozenset[str]:
        """The keys of fleets that have neither VMs nor a scale set, by a successful last observation."""
        return frozenset(
            one.key
            for one in self.fleets
            if one.report is not None
            and one.report.observed is not None
            and not (one.report.observed.exists or one.report.observed.members)
        )

    @property
    def unapproved_fleets(self) -> frozenset[str]:
        """The keys of new fleets that are not created without an approval, because another fleet has their name."""
        return frozenset(
            one.key
            for one in self.fleets
            if (fleet := one.accepted_spec.fleet) is not None
            and (report := one.last_plan_report) is not None
            and report.observed is not None
            and without_spec.block(fleet, report.observed) is not None
        )

    @property
    def synced(self) -> bool:
        """Whether the specs have been read, and a pass over each fleet was made or skipped since."""
        return self.accepted and all(one.processed for one in self.fleets)

    @property
    def ready(self) -> bool:
        """Whether the specs have been read and leases can be had. Only the first seconds also wait for the passes."""
        is_waiting = self.waits_for_passes and not self.synced
        return self.accepted and not self.lease_problem and not is_waiting


@dataclass(slots=True)
class StateStore:
    """The latest state of the daemon. Only the daemon calls the methods that change it.

    ``is_behind`` returns whether specs have changed that have not been accepted yet. ``is_unsettled`` returns whether an
    edit, given by its source and ``edited_at``, may still be the first part of a larger one.
    """

    started_at: datetime
    dry_run: bool = False
    simulated: bool = False
    version: int = 0
    is_behind: Callable[[], bool] = lambda: False
    is_unsettled: Callable[[str, float], bool] = lambda _root, _edited_at: False
    _fleets: dict[str, FleetState] = field(default_factory=dict)
    _sources: tuple[SourceStatus, ...] = ()
    _log: EventLog = field(default_factory=EventLog)
    _problems: tuple[str, ...] = ()
    _warnings: tuple[str, ...] = ()
    _resyncs: dict[str, Resync] = field(default_factory=dict)
    _accepted: bool = False
    _stopping: bool = False
    _lease_problem: str = ""
    _waits_for_passes: bool = True
    _lease_trouble: str = ""
    _space_warning: str = ""
    _changed: asyncio.Event = field(default_factory=asyncio.Event)
    _view: StateSnapshot | None = None

    def view(self) -> StateSnapshot:
        """Return the present state; the same object until something changes."""
        if self._view is None or self._view.version != self.version:
            self._view = StateSnapshot(
                version=self.version,
                started_at=self.started_at,
                accepted=self._accepted,
                stopping=self._stopping,
                dry_run=self.dry_run,
                simulated=self.simulated,
                fleets=tuple(sorted(self._fleets.values(), key=lambda one: (one.name, one.key))),
                sources=self._sources,
                log=self._log,
                problems=self._problems,
                warnings=tuple(
                    filter(None, (*self._warnings, self._lease_trouble, self._space_warning))
                ),
                lease_trouble=self._lease_trouble,
                space_warning=self._space_warning,
                resyncs=tuple(sorted(self._resyncs.items())),
                lease_problem=self._lease_problem,
                waits_for_passes=self._waits_for_passes,
            )
        return self._view

    async def changed(self, since: int) -> StateSnapshot:
        """Wait until the version is higher than ``since``, and return the state."""
        while self.version <= since:
            await self._changed.wait()
        return self.view()

    def fleet(self, key: str) -> FleetState | None:
        """Return the state of the fleet with this key."""
        return self._fleets.get(key)

    def set_accepted_specs(self, accepted: AcceptedSpecs) -> None:
        """Replace the accepted specs. The state of known fleets is kept; fleets without an accepted spec are removed."""
        known = self._fleets
        labels = unique_labels({one.key: one.name for one in accepted.specs})
        pairs = ((state.label, labels.get(key, state.label)) for key, state in known.items())
        self._log = rename_fleets(self._log, {old: new for old, new in pairs if old != new})
        self._fleets = {
            one.key: replace(known[one.key], accepted_spec=one, label=labels[one.key])
            if one.key in known
            else FleetState(one, labels[one.key])
            for one in accepted.specs
        }
        self._sources = accepted.sources
        # Specs from an earlier process have not been read yet.
        self._accepted = not any(
            one.freeze is not None and one.freeze.reason is FreezeReason.NOT_READ_YET
            for one in accepted.specs
        )
        self._notify()

    def update_fleet(self, key: str, **facts: Unpack[_Facts]) -> None:
        """Change the state of one fleet. Does nothing if the fleet was removed."""
        if key in self._fleets:
            self._fleets[key] = replace(self._fleets[key], **facts)
            self._notify()

    def add_events(self, events: Iterable[Event], now: datetime) -> None:
        """Add events to the log."""
        log = record(self._log, events, now)
        if log != self._log:
            self._log = log
            self._notify()

    def set_problems(self, *sentences: str) -> None:
        """Set why no fleet is changed at the moment; without arguments there is no problem."""
        if sentences != self._problems:
            self._problems = sentences
            self._notify()

    def set_warnings(self, sentences: tuple[str, ...]) -> None:
        """Set what is unusual about the spec sources, without stopping changes."""
        if sentences != self._warnings:
            self._warnings = sentences
            self._notify()

    def set_risks(self, lease_trouble: str, space_warning: str) -> None:
        """Set why the lease store fails, and that the volume fills up; empty if not."""
        if (lease_trouble, space_warning) != (self._lease_trouble, self._space_warning):
            self._lease_trouble, self._space_warning = lease_trouble, space_warning
            self._notify()

    def set_resync(self, place: str, resync: Resync) -> None:
        """Set how often the idle fleets of one subscription and region are observed."""
        if self._resyncs.get(place) != resync:
            self._resyncs[place] = resync
            self._notify()

    def set_readiness(self, lease_problem: str, *, waits_for_passes: bool) -> None:
        """Set why no lease could be had since the start, and whether readiness still waits for the first passes."""
        if (lease_problem, waits_for_passes) != (self._lease_problem, self._waits_for_passes):
            self._lease_problem, self._waits_for_passes = lease_problem, waits_for_passes
            self._notify()

    def set_stopping(self) -> None:
        """Record that the daemon is shutting down."""
        self._stopping = True
        self._notify()

    def _notify(self) -> None:
        self.version += 1
        # Wakes all waiting readers; later ones wait for the new event.
        self._changed.set()
        self._changed = asyncio.Event()


def summary(view: StateSnapshot) -> str:
    """Return the state in one line: ``12 fleets, 1 frozen, 2 failing``."""
    if view.problems:
        return view.problems[0]
    frozen = sum(one.accepted_spec.freeze is not None for one in view.fleets)
    failing = sum(one.failures > 0 for one in view.fleets)
    parts = [f"{len(view.fleets)} fleets"]
    parts += [f"{frozen} frozen"] if frozen else []
    parts += [f"{failing} failing"] if failing else []
    return ", ".join(parts)
