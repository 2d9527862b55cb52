"""Log lines of the daemon that are not about a pass. Each state is logged once, when it changes."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from controller.engine.hooks.hook_definition import undefined_hooks
from controller.engine.metric_sources.spec_check import metric_warnings

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

    from controller.core.acceptance.accepted_specs import AcceptedSpec, AcceptedSpecs, SourceStatus
    from controller.engine.audit.trail import Trail
    from controller.engine.daemon.pass_log import PassLog
    from controller.engine.daemon.spec_watcher import SpecWatcher
    from controller.engine.metric_sources.definition import MetricDefinition
    from controller.engine.system.clock import DaemonClock
    from controller.spec.diagnostic import Diagnostic

_MAX_SPEC_ERRORS = 50
"""Errors in specs that are logged at most. ``evenkeel validate`` prints all of them."""

_MAX_UNCHANGED = 10
"""Fleets that get a line although a new revision has not changed their specs."""


class ServiceLog:
    """Writes the log lines of one daemon and remembers what it has written."""

    def __init__(self, log: PassLog, clock: DaemonClock) -> None:
        self._log = log
        self._clock = clock
        self._specs: dict[str, AcceptedSpec] = {}
        self._sources: dict[str, str] = {}
        self._watcher: tuple[tuple[str, ...], tuple[Diagnostic, ...]] = ((), ())
        self._problem: str | None = None
        self._ignored = ""
        self._undefined: frozenset[str] = frozenset()
        self._without_spec: dict[str, list[str]] = {}

    def line(self, event: str, *, warning: bool = False, **facts: object) -> None:
        """Write one line."""
        self._log.line(event, self._clock.now, warning=warning, **facts)

    def specs(self, accepted: AcceptedSpecs) -> None:
        """Log fleets whose accepted spec or freeze changed, removed fleets, and sources whose status changed."""
        before, self._specs = self._specs, {one.key: one for one in accepted.specs}
        carried_over = []
        for key, accepted_spec in self._specs.items():
            known = before.get(key)
            if known is None or _state_of(known) != _state_of(accepted_spec):
                self._spec(accepted_spec)
            elif known.revision != accepted_spec.revision:
                carried_over.append(accepted_spec)
        self._new_revisions(carried_over)
        for key in before.keys() - self._specs.keys():
            self.line("standing", fleet=before[key].name, freeze=None, gone=True)
        for source in accepted.sources:
            self._source(source)

    def definitions(
        self,
        accepted: AcceptedSpecs,
        hooks: Collection[str],
        metrics: Mapping[str, MetricDefinition],
    ) -> None:
        """Log the hooks that specs name and that are not defined, and what is doubtful about their metrics."""
        fleets = [one.fleet for one in accepted.specs if one.fleet]
        found = [*undefined_hooks(fleets, hooks), *metric_warnings(fleets, metrics)]
        before, self._undefined = self._undefined, frozenset(found)
        for sentence in found:
            if sentence not in before:
                self.line("intake", warning=True, trouble=sentence)

    def watcher(self, watcher: SpecWatcher) -> None:
        """Log new problems of the spec watcher and new errors in specs."""
        before, self._watcher = self._watcher, (watcher.problems, watcher.diagnostics)
        if self._watcher == before:
            return
        problems, diagnostics = self._watcher
        for problem in problems:
            if problem not in before[0]:
                self.line("intake", warning=True, trouble=problem)
        known = _spec_errors(before[1])
        for place, message in _spec_errors(diagnostics).items():
            if place not in known:
                self.line("spec", warning=True, place=place, mistake=message)

    def without_spec(self, subscription: str, fleets: Mapping[str, str], problem: str = "") -> None:
        """Log new fleets that no spec names, or why a subscription could not be searched for them."""
        found = [
            f"fleet {name} exists in scale set {key}, but no spec of this daemon names it; its VMs are not changed"
            for key, name in sorted(fleets.items())
        ]
        if problem:
            found.append(
                f"the scale sets of subscription {subscription} cannot be listed ({problem}), so fleets without a spec are "
                "not found"
            )
        for sentence in found:
            if sentence not in self._without_spec.get(subscription, ()):
                self.line("intake", warning=True, trouble=sentence)
        self._without_spec[subscription] = found

    def health(self, problem: str | None) -> None:
        """Log when changes are stopped by a problem, and when it is resolved."""
        before, self._problem = self._problem, problem
        if problem and problem != before:
            self.line("trouble", warning=True, why=problem)
        elif before and not problem:
            self.line("recovered", after=before)

    def approvals(self, problem: str) -> None:
        """Log that the file with approvals is ignored."""
        before, self._ignored = self._ignored, problem
        if problem and problem != before:
            self.line("intake", warning=True, trouble=problem)

    def audit(self, trail: Trail) -> None:
        """Log messages of the audit trail and each new record, whose ``head`` is an anchor.

        A user with write access to the trail can change its anchor file too, but not a log that is kept elsewhere. On Kubernetes
        the log can outlive the trail.
        """
        messages, trail.messages = trail.messages, []
        for message in messages:
            self.line("audit", warning=True, told=message)
        records, trail.unlogged = trail.unlogged, []
        for record in records:
            self.line("audit", head=str(record.anchor), record=dict(record.body))

    def _new_revisions(self, specs: Sequence[AcceptedSpec]) -> None:
        """Log fleets whose specs are the same in a new revision: a few by name, many in one line."""
        if len(specs) <= _MAX_UNCHANGED:
            for one in specs:
                self._spec(one)
            return
        for (root, revision), count in Counter((one.root, one.revision) for one in specs).items():
            self.line("revision", root=root, revision=revision, unchanged=count)

    def _spec(self, accepted_spec: AcceptedSpec) -> None:
        freeze = accepted_spec.freeze
        self.line(
            "standing",
            warning=freeze is not None,
            fleet=accepted_spec.name,
            revision=accepted_spec.revision,
            freeze=None if freeze is None else str(freeze.reason),
            detail=None if freeze is None else freeze.detail,
        )

    def _source(self, source: SourceStatus) -> None:
        problem = source.error.message if source.error else ""
        if source.unapproved_revision:
            problem = f"{source.unapproved_revision} is waiting for approval"
        if self._sources.get(source.root, "") != problem:
            self.line(
                "source",
                warning=bool(problem),
                root=source.root,
                revision=source.revision,
                trouble=problem or None,
            )
        self._sources[source.root] = problem


def _state_of(one: AcceptedSpec) -> tuple[object, str | None]:
    return one.freeze, one.digest


def _spec_errors(diagnostics: Sequence[Diagnostic]) -> dict[str, str]:
    """The first errors in specs, by place and code."""
    errors = [one for one in diagnostics if one.is_error][:_MAX_SPEC_ERRORS]
    return {f"{one.file}:{one.line} {one.code}": one.message for one in errors}
