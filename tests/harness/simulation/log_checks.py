"""Receives the daemon's log lines: counts what guards have blocked, and reports internal errors as violations."""

from __future__ import annotations

from datetime import datetime
from typing import TYPE_CHECKING

from controller.engine.pass_report import PassReport
from tests.harness.simulation.execution_guards import guards_of
from tests.harness.simulation.invariants import containment, deletions
from tests.harness.simulation.plan_checks import violations
from tests.harness.simulation.spec_repository import SECOND

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from controller.core.model.events import Event
    from controller.spec.values import Fleet
    from providers.base import ScaleSetRef
    from tests.harness.simulation.process import Process
    from tests.harness.simulation.world import World


class LogChecks:
    """Replaces a ``PassLog``."""

    def __init__(self, world: World, name: str) -> None:
        self._world = world
        self._name = name

    def line(self, event: str, at: datetime, *, warning: bool = False, **facts: object) -> None:
        """Handle a line that is not about a pass."""
        del at, warning
        record = self._world.record
        record.hit(f"logged {event}")
        if event == "standing" and facts.get("freeze"):
            record.hit(f"freeze {facts['freeze']}")
        if event == "trouble" and (process := self._process):
            # The conditions change with it, before the next pass.
            for ref in self._world.refs:
                self._world.checker.set_last_reported(process, ref, None)
        if event in {"standing", "waits"}:
            self._check_spec_event(event, facts)
        self._report("I19", containment.no_part_breaks(event, facts))

    def write_event(self, one: Event, at: datetime) -> None:
        """Count an event of a rollout, or of the work on a VM."""
        del at
        self._world.record.hit(f"logged {one.reason}")

    def write(self, report: PassReport) -> None:
        """Handle the report of a pass."""
        world = self._world
        self._report("I19", containment.no_incident(report))
        self._report("I9", deletions.guard_accepts_plan(report))
        if report.error is not None:
            world.record.hit(f"observation failed {type(report.error).__name__}")
        plan = report.plan
        scale_set, traits = self._scale_set(report.fleet), world.options.traits
        for invariant, words in violations(report, scale_set, traits, self._spec(report.fleet)):
            world.report(invariant, f"{self._name} plans: {words}")
        if plan is not None:
            for blocked in plan.blocked:
                world.record.hit(f"prevented {blocked.reason}")
            for waits in filter(None, (one.waits for one in plan.disruptions)):
                world.record.hit(f"waits for {waits.reason}")
            if plan.approval is not None and not plan.approval.given:
                world.record.hit("approval awaited")
            if plan.overshoot_frozen:
                world.record.hit("overshoot frozen")
        world.rates.ended(self._name, report)
        self._check_report(report)
        self._outcomes(report)

    def _report(self, invariant: str, words: Iterator[str]) -> None:
        for one in words:
            self._world.report(invariant, f"{self._name}: {one}")

    def _check_spec_event(self, event: str, facts: Mapping[str, object]) -> None:
        # If the first spec of a scale set is missing, the fleet has the name of the second one.
        named = str(facts["fleet"])
        name = named.removesuffix(SECOND)
        process, ref = self._process, self._ref(name)
        if process is None or ref is None or (named != name and self._has_own_spec(process, name)):
            return
        if named != name and facts.get("revision") == "":
            return  # A second spec that was never valid is frozen apart from the fleet.
        checker = self._world.checker
        state = self._world.controllers.services[process].store.fleet(ref.id.lower())
        checker.set_last_reported(
            process, ref, state.condition_history if state and event == "waits" else None
        )
        if event == "standing" and not facts.get("gone"):
            checker.freeze_reported(process, ref, str(facts["freeze"] or ""))

    def _has_own_spec(self, process: Process, fleet: str) -> bool:
        """Whether the last commit that a process read contains a valid spec for a fleet."""
        commit = self._world.history.latest.get(process)
        specs = self._world.repository.specs_of(commit).fleets if commit else ()
        return any(one.name == fleet for one in specs)

    def _check_report(self, report: PassReport) -> None:
        process, ref = self._process, self._ref(report.fleet)
        if process is None or ref is None:
            return
        state = self._world.controllers.services[process].store.fleet(ref.id.lower())
        if state is not None and state.condition_history is not None:
            self._world.checker.pass_reported(process, ref, report, state.condition_history)

    def _spec(self, fleet: str) -> Fleet | None:
        """Return the spec that this daemon currently uses; None if it is unknown."""
        process, ref = self._process, self._ref(fleet)
        if process is None or ref is None:
            return None
        state = self._world.controllers.services[process].store.fleet(ref.id.lower())
        reported = state.condition_history if state else None
        return self._world.repository.known.get(reported.digest) if reported else None

    @property
    def _process(self) -> Process | None:
        """The process that writes this log; None after it has ended."""
        services = self._world.controllers.services
        return next((one for one in services if one.name == self._name), None)

    def _ref(self, fleet: str) -> ScaleSetRef | None:
        return next((ref for ref in self._world.refs if ref.name == fleet), None)

    def _scale_set(self, fleet: str) -> str:
        """Return the id of the fleet's scale set; empty for the name of a second spec."""
        return next((ref.id for ref in self._world.refs if ref.name == fleet), "")

    def _outcomes(self, report: PassReport) -> None:
        world = self._world
        for outcome in report.outcomes:
            for guard in guards_of(outcome):
                world.record.hit(f"blocked: {guard}")
            if outcome.error is not None:
                world.record.hit(f"refused {type(outcome.error).__name__}")
            elif not outcome.accepted:
                world.record.hit(f"not sent: {outcome.verb}")
