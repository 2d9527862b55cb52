"""Writes the audit trail of a process: its changes, their evidence, and what its passes find.

Only the record of a change is required for that change. If anything else cannot be read or written, the pass continues,
and a later one tries again.
"""

from __future__ import annotations

import os
from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING

from controller.core.audit import known_vms
from controller.core.audit.deletions import find_deletion
from controller.core.audit.mentions import by_vm
from controller.core.audit.pool_counts import count_reasons
from controller.core.audit.records import OBSERVATION, Excerpt
from controller.core.audit.shared_records import merged
from controller.engine.audit import observation_records
from controller.engine.audit.approval_records import not_given
from controller.engine.audit.evidence_store import EvidenceStore
from controller.engine.audit.known_store import KnownStore
from controller.engine.audit.recorded_provider import context_of, with_audit
from controller.engine.audit.reports import with_known
from controller.engine.audit.trail import TrailError
from controller.engine.audit.trail_search import search_trail
from controller.engine.execute.outcome import Verb
from controller.engine.system.host import HOST
from controller.formats.text import time_text
from controller.formats.views.deletion_facts import deletion_event
from providers.errors import OutcomeUnknown, ProviderError

if TYPE_CHECKING:
    from collections.abc import Collection
    from datetime import datetime

    from controller.core.audit.known_vms import KnownFleet
    from controller.core.model.events import Event
    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.engine.audit.approval_records import ApprovalOrigin
    from controller.engine.audit.history_sharing import HistorySharing
    from controller.engine.audit.trail import Trail
    from controller.engine.pass_report import PassReport
    from controller.engine.system.host import Host
    from controller.spec.values import Fleet
    from providers.base import Document, Json, Provider

SAVE_INTERVAL = timedelta(minutes=5)
"""How often the time of the last observation is stored while nothing else changes."""

_MAX_PAUSE = timedelta(minutes=10)
"""After a longer time between two passes of a process, another one may have had the lease."""

_RECENT = timedelta(days=1)
"""How far before the last observation of a VM its deletion is searched for, for its event."""


@dataclass(slots=True)
class _FleetState:
    """What this process keeps of one fleet.

    ``stored`` is what its file had at ``version``. ``read_by_name`` are the VMs that the pass after ``number`` reads by name
    anyway if the list lacks them. ``untold`` are deleted VMs without an event, with the time of their last observation.
    ``inherited`` are the events of deletions that the previous holder of the lease has reported.
    """

    known: KnownFleet
    stored: KnownFleet
    version: object
    number: int = -1
    read_by_name: Collection[str] = ()
    untold: dict[str, datetime] = field(default_factory=dict)
    inherited: tuple[Event, ...] = ()
    is_new: bool = True
    has_save_error: bool = False

    def is_followed_by(self, report: PassReport) -> bool:
        """Whether a pass is the next one after the last that was recorded here."""
        return report.number == self.number + 1 and not report.memory.is_first_pass


@dataclass(slots=True)
class Auditor:
    """Wraps the provider of each plan, and records what passes have observed.

    ``actor`` runs the process. ``revision`` is that of the specs, if the fleets do not have it. With ``sharing``, the
    history of a fleet moves with its lease.
    """

    trail: Trail
    actor: str
    simulated: bool
    revision: str = ""
    approval_origin: ApprovalOrigin = not_given
    host: Host = HOST
    sharing: HistorySharing | None = None
    _fleets: dict[str, _FleetState] = field(default_factory=dict)
    _edits: dict[str, tuple[str, Document]] = field(default_factory=dict)
    _evidence: EvidenceStore | None = None

    def __call__(self, fleet: Fleet, planned: PassReport, provider: Provider) -> Provider:
        """Return a provider that records each change of a plan before it is sent."""
        context = context_of(
            fleet, planned, self.actor, revision=self.revision, approval_origin=self.approval_origin
        )
        state, plan = self._fleets.get(context.key), planned.plan
        context = replace(
            context,
            replaces=known_vms.predecessors(state.known, plan) if state and plan else {},
            background=partial(self._background, fleet, planned),
            is_correlated=not self.simulated,
        )
        if self.sharing is not None:
            provider = self.sharing.before_deletions(fleet, provider)
        return with_audit(provider, self.trail, context, self.trail.now)

    async def before_changes(
        self, fleet: Fleet, report: PassReport, provider: Provider
    ) -> PassReport:
        """Record what the observation of a pass has found."""
        observed, plan = report.observed, report.plan
        if observed is None or plan is None:
            return report
        state = self._state(fleet)
        await self._take_over(fleet, state)
        state.known = known_vms.with_spec(state.known, fleet.spec_digest, self.trail.head.seq)
        try:
            gone = await _confirmed_gone(fleet, report, provider, state)
        except ProviderError:
            return report
        known, findings = await self._findings(fleet, state.known, observed, plan, gone)
        if gone:
            is_watched = state.is_followed_by(report) and state.known.is_recent(
                observed.observed_at, _MAX_PAUSE
            )
            other = not is_watched and known_vms.may_be_reconciled_elsewhere(
                state.known, observed, plan
            )
            findings["gone"] = observation_records.gone_rows(state.known, gone, other_process=other)
        if findings:
            context = context_of(fleet, report, self.actor, revision=self.revision).document()
            at = time_text(self.trail.now())
            context |= self._region
            try:
                await self.trail.record({"kind": OBSERVATION, "at": at, **context, **findings})
            except TrailError:
                return report
        state.untold |= dict.fromkeys(gone, state.known.seen_at or observed.observed_at)
        state.known = known
        return report

    async def after_changes(self, fleet: Fleet, report: PassReport) -> PassReport:
        """Store what is known after a pass, and add it to the report."""
        if report.plan is None or report.observed is None:
            return report
        state, now = self._state(fleet), report.ended_at
        created = {
            one.instance for one in report.outcomes if one.verb is Verb.CREATE and one.accepted
        }
        deleted = {
            one.instance
            for one in report.outcomes
            if one.verb is Verb.DELETE and (one.accepted or isinstance(one.error, OutcomeUnknown))
        }
        vacancies = state.known.vacancies
        predecessors = known_vms.predecessors(state.known, report.plan) if created else {}
        replaced = (old for new, old in predecessors.items() if new in created)
        mentioned = [*filter(None, deleted), *replaced, *state.untold]
        state.known = known_vms.after_changes(
            state.known, report.plan, set(filter(None, created)), set(filter(None, deleted)), now
        )
        filled = vacancies.keys() - state.known.vacancies.keys() if created else ()
        events = await self._events(fleet, {**dict.fromkeys(filled, now), **state.untold})
        # Events are kept in memory, so a new process repeats the latest ones.
        earlier = state.known.deletions if state.is_new else state.inherited
        state.known, state.untold = known_vms.with_events(state.known, events), {}
        state.number, state.read_by_name = report.number, report.memory.members or ()
        await self._save(_key(fleet), state)
        if self.sharing is not None:
            await self.sharing.after_pass(fleet, state.known, mentioned)
        state.is_new, state.inherited = False, ()
        news = {one.subject: replace(one, fleet=fleet.title) for one in (*earlier, *events)}
        return replace(with_known(fleet, report, state.known), new_deletions=tuple(news.values()))

    async def _take_over(self, fleet: Fleet, state: _FleetState) -> None:
        """Continue from what the previous holder of the lease knew, if there may have been one."""
        known = await self.sharing.take_over(_key(fleet), state.known) if self.sharing else None
        if known is not None:
            state.inherited = tuple(
                one for one in known.deletions if one not in state.known.deletions
            )
            # This pass does not follow the last one of this process.
            state.known, state.number = known, -1

    def _state(self, fleet: Fleet) -> _FleetState:
        """Return the state of a fleet, read again if another process has written its file."""
        key, store = _key(fleet), self._store
        state, version = self._fleets.get(key), store.version(key)
        if state is None or version not in {state.version, None}:
            known = store.read(key)
            state = self._fleets[key] = _FleetState(known, known, version, is_new=state is None)
        return state

    @property
    def _region(self) -> Document:
        return {"simulated": True} if self.simulated else {}

    @property
    def _store(self) -> KnownStore:
        return KnownStore(self.trail.path, simulated=self.simulated)

    async def _findings(
        self, fleet: Fleet, before: KnownFleet, observed: Observed, plan: Plan, gone: list[str]
    ) -> tuple[KnownFleet, dict[str, Json]]:
        now, drift = observed.observed_at, known_vms.drift_counts(plan)
        known = replace(known_vms.after_observation(before, observed, set(gone)), drift=drift)
        findings: dict[str, Json] = {}
        if failures := observation_records.new_failures(known, observed):
            since = min(one.at or now for one in failures.values()) - _RECENT
            excerpt = Excerpt() if self.simulated else await self._search(fleet, failures, since)
            known, findings["failures"] = observation_records.with_failures(
                known, failures, excerpt, _key(fleet), now
            )
        known, patches = observation_records.with_patch_results(known, observed)
        if patches:
            findings["patches"] = patches
        if drift != before.drift:
            findings["drift"] = observation_records.drift_entry(drift)
        return known, findings

    async def _events(self, fleet: Fleet, last_seen: dict[str, datetime]) -> list[Event]:
        if not last_seen:
            return []
        excerpt = await self._search(fleet, last_seen, min(last_seen.values()) - _RECENT)
        shared = await self.sharing.read_records(_key(fleet)) if self.sharing else {}

        def events() -> list[Event]:
            parts = {
                name: replace(part, entries=merged(part.entries, shared.get(name.lower(), ())))
                for name, part in by_vm(excerpt, sorted(last_seen)).items()
            }
            found = (find_deletion(part, _key(fleet), name) for name, part in parts.items())
            return [deletion_event(one, "") for one in found if one and one.confirmed_at]

        return await self.host.run_in_thread(events)

    async def _search(self, fleet: Fleet, names: Collection[str], since: datetime) -> Excerpt:
        return await self.host.run_in_thread(
            partial(search_trail, self.trail.path, names, scale_set=_key(fleet), since=since)
        )

    async def _save(self, key: str, state: _FleetState) -> None:
        known, stored = state.known, state.stored
        is_old = not (known.seen_at and stored.seen_at) or (
            abs(known.seen_at - stored.seen_at) >= SAVE_INTERVAL
        )
        if not (state.is_new or is_old or replace(stored, seen_at=known.seen_at) != known):
            return
        try:
            await self.host.run_until_done(partial(self._store.write, key, known))
        except OSError as error:
            if not state.has_save_error:
                self.trail.messages.append(
                    f"the list of VMs beside {self.trail.path} cannot be written ({error.strerror}); VMs that are "
                    "deleted while no process runs may not be recorded"
                )
            state.has_save_error = True
            return
        state.stored, state.version, state.has_save_error = known, self._store.version(key), False

    async def _background(self, fleet: Fleet, planned: PassReport) -> Document:
        """Return what the intents of a pass say about its process, its spec and its evidence."""
        found: dict[str, Json] = {"pid": os.getpid(), **self._region}
        observed, plan = planned.observed, planned.plan
        if observed is None or plan is None or not plan.steps:
            return found
        revision = self.revision or fleet.revision
        cached = self._edits.get(_key(fleet))
        if cached is None or cached[0] != revision:
            search = partial(self.host.last_edit, fleet.source, revision, fleet.name)
            cached = self._edits[_key(fleet)] = (revision, await self.host.run_in_thread(search))
        if counts := count_reasons(fleet, observed, plan, planned.decisions):
            found["counts"] = [{"why": why} for why in counts]
        state = self._fleets.get(_key(fleet))
        if state and state.known.edits_after and plan.deletes:
            found["editsAfter"] = state.known.edits_after
        if self._evidence is None:
            self._evidence = EvidenceStore(self.trail.path, self.host.free_bytes)
        kept = await self.host.run_until_done(partial(self._evidence.keep, fleet, observed, plan))
        return found | {"edit": cached[1], "evidence": kept}


async def _confirmed_gone(
    fleet: Fleet, report: PassReport, provider: Provider, state: _FleetState
) -> list[str]:
    """Return the known VMs that were read by name and do not exist. A list can be incomplete without any sign of it.

    Raises ``ProviderError``.
    """
    missing = known_vms.unlisted(state.known, report.observed) if report.observed else []
    read = set(state.read_by_name) if missing and state.is_followed_by(report) else set()
    doubtful = [name for name in missing if name not in read]
    found = (await provider.observe(fleet.ref, doubtful)).instances if doubtful else ()
    present = {one.name.lower() for one in found}
    return [name for name in missing if name.lower() not in present]


def _key(fleet: Fleet) -> str:
    return fleet.ref.id.lower()
