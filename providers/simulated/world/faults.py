"""Faults of the scenario: calls, creations, installations and deletions that fail, and how often each was matched."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from providers.simulated.world import error_texts
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.records import PlannedFailure
from providers.simulated.world.scenario import Allocation, CallFailure, CreationOutcome

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from providers.errors import ProviderError
    from providers.simulated.world.records import InstanceRecord, Problem
    from providers.simulated.world.scenario import (
        Call,
        CallFault,
        CreationFault,
        ExtensionFault,
        InPlace,
        Scenario,
    )

# Assumed: Azure documents no duration; reports mention 20 to 40 minutes.
OS_TIMEOUT_SECONDS = 1200.0
_EXTENSION_SECONDS = 90.0


class Faults:
    """Finds the faults that apply to a request, and counts how often each fault was matched."""

    def __init__(
        self,
        scenario: Scenario,
        calls: Sequence[int] = (),
        creations: Sequence[int] = (),
        installations: Sequence[int] = (),
        deletions: Sequence[int] = (),
    ) -> None:
        self._scenario = scenario
        self.installations = list(installations) or [0] * len(scenario.extensions)
        self.calls = list(calls) or [0] * len(scenario.failures)
        self.creations = list(creations) or [0] * len(scenario.creations)
        self.deletions = list(deletions) or [0] * len(scenario.deletions)

    def call(self, call: Call, names: Sequence[str], at: float) -> CallFault | None:
        """The fault that makes this call fail, or None. Counts the call for every fault that matches."""
        found = []
        for index, fault in enumerate(self._scenario.failures):
            named = fault.instance is None or _has_name(fault.instance, names)
            if fault.call is call and at >= fault.at and named:
                self.calls[index] += 1
                if fault.skip < self.calls[index] <= fault.skip + fault.times:
                    found.append(fault)
        return found[0] if found else None

    def creation(self, record: InstanceRecord, at: float) -> PlannedFailure | None:
        """How this creation fails, or None. Counts the creation for every fault that matches."""
        found = []
        for index, fault in enumerate(self._scenario.creations):
            if at >= fault.at and _matches_creation(fault, record):
                self.creations[index] += 1
                if fault.skip < self.creations[index] <= fault.skip + fault.times:
                    found.append(_planned_failure(fault.outcome, record))
        return found[0] if found else None

    def installation(self, record: InstanceRecord, extension: str, at: float) -> Problem | None:
        """How this installation fails, or None. Counts the installation for every fault that matches."""
        found = False
        for index, fault in enumerate(self._scenario.extensions):
            if at >= fault.at and _matches_installation(fault, record, extension):
                self.installations[index] += 1
                count = self.installations[index]
                found = found or fault.skip < count <= fault.skip + fault.times
        return error_texts.extension_failed(record.name, extension) if found else None

    def keeps_all_resources(self, record: InstanceRecord, at: float) -> bool:
        """Whether this deletion leaves all NICs and disks behind. Counts it for every fault that matches."""
        found = False
        for index, fault in enumerate(self._scenario.deletions):
            named = fault.instance is None or _has_name(fault.instance, [record.name])
            if at >= fault.at and named:
                self.deletions[index] += 1
                found |= fault.skip < self.deletions[index] <= fault.skip + fault.times
        return found


def check_changeable(
    scenario: Scenario, record: InstanceRecord, change: InPlace, at: float
) -> None:
    """Raise ``Rejected`` if the scenario refuses this change in place."""
    for fault in scenario.refused_changes:
        named = fault.instance is None or _has_name(fault.instance, [record.name])
        if named and fault.change in {None, change} and fault.since <= at < fault.until:
            raise error_texts.property_fixed(change.value)


def changes_nothing(fault: CallFault) -> bool:
    """Whether the failing call changes nothing."""
    return fault.error is not CallFailure.OUTCOME_UNKNOWN or not fault.applied


def error_of(fault: CallFault, now: datetime) -> ProviderError:
    """The error that a failing call raises."""
    match fault.error:
        case CallFailure.THROTTLED:
            return error_texts.throttled(now + timedelta(seconds=fault.retry_after))
        case CallFailure.TRANSIENT:
            return error_texts.transient()
        case CallFailure.SERVER_ERROR:
            return error_texts.server_error()
        case CallFailure.OUTCOME_UNKNOWN:
            return error_texts.no_answer()
        case CallFailure.FORBIDDEN:
            return error_texts.forbidden(fault.call.value)


def _has_name(instance: str, names: Sequence[str]) -> bool:
    return instance.casefold() in {name.casefold() for name in names}


def _matches_creation(fault: CreationFault, record: InstanceRecord) -> bool:
    return (
        (fault.instance is None or _has_name(fault.instance, [record.name]))
        and fault.zone in {None, record.zone}
        and (fault.size is None or fault.size.casefold() == record.size.casefold())
    )


def _matches_installation(fault: ExtensionFault, record: InstanceRecord, extension: str) -> bool:
    return (fault.instance is None or _has_name(fault.instance, [record.name])) and (
        fault.extension is None or _has_name(fault.extension, [extension])
    )


def failed_allocation(code: Allocation, after: Phase = Phase.CREATING) -> PlannedFailure:
    """The failure of a VM that gets no capacity when it is created or started."""
    to = Phase.CREATE_FAILED if after is Phase.CREATING else Phase.START_FAILED
    return PlannedFailure(after, to, error_texts.allocation_problem(code))


def _planned_failure(outcome: CreationOutcome, record: InstanceRecord) -> PlannedFailure:
    match outcome:
        case CreationOutcome.STUCK:
            return PlannedFailure(Phase.CREATING, None)
        case CreationOutcome.OS_TIMED_OUT:
            problem = error_texts.os_timed_out(record.name)
            return PlannedFailure(
                Phase.PROVISIONING_OS, Phase.DEGRADED, problem, OS_TIMEOUT_SECONDS
            )
        case CreationOutcome.EXTENSION_FAILED:
            problem = error_texts.extension_failed(record.name)
            return PlannedFailure(
                Phase.PROVISIONING_OS, Phase.DEGRADED, problem, _EXTENSION_SECONDS
            )
        case CreationOutcome.ALLOCATION_FAILED:
            zonal = record.zone is not None
            return failed_allocation(Allocation.ZONAL if zonal else Allocation.ALLOCATION_FAILED)
