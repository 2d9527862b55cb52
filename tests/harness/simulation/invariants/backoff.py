"""Creations that Azure accepts and then fails are repeated at growing intervals."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from providers.azure_errors import AllocationFailure, allocation_failure
from providers.base import InstanceRequest, ProvisioningState
from providers.simulated.world.lifecycle import Phase
from tests.harness.simulation.moments import domain_of

if TYPE_CHECKING:
    from providers.base import ScaleSetRef, ScaleSetSnapshot
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.change import Change
    from tests.harness.simulation.ground_truth import GroundTruth
    from tests.harness.simulation.process import Process

_FIRST_SECONDS, _LONGEST_SECONDS = 60.0, 1800.0
_FREE_FAILURES = 2
"""The first failure is retried at once, and one may have been read in a pass that failed before it had a plan."""
_RECENT_SECONDS = 300.0
"""A VM that runs and was created this long before a failure may count as a later success, because clocks differ."""

type _Offering = tuple[object, ...]


@dataclass(slots=True)
class _Failures:
    """Creations in a row that failed with one code, each requested after the previous one had failed."""

    count: int = 0
    first_at: float = 0.0
    last_at: float = -1e9


@dataclass(slots=True)
class FailedCreations:
    """The failed creations that each process has seen, by what was requested and by error code."""

    truth: GroundTruth
    seen: dict[Process, dict[_Offering, dict[str, _Failures]]] = field(default_factory=dict)

    def observed(self, process: Process, ref: ScaleSetRef, found: ScaleSetSnapshot) -> None:
        """Count the failed creations in an observation. A VM that has started since ends the series."""
        seen = self.seen.pop(process, {})
        for one in found.instances:
            is_failed = one.provisioning_state is ProvisioningState.FAILED
            record = self.truth.record(ref, one.name) if seen or is_failed else None
            if record is None:
                continue
            offering = _offering(ref, record)
            if is_failed and record.life.phase is Phase.CREATE_FAILED and record.problem:
                series = seen.setdefault(offering, {}).setdefault(
                    record.problem.code, _Failures(first_at=record.created_at)
                )
                if record.created_at > series.last_at + 1:
                    series.count, series.last_at = series.count + 1, record.problem.at
            elif one.provisioning_state is ProvisioningState.SUCCEEDED:
                for ended in [key for key in seen if _ends(record, offering, key, seen[key])]:
                    del seen[ended]
        if seen:
            self.seen[process] = seen

    def retries_back_off(self, process: Process, change: Change) -> None:
        """I13: after three failed creations in a row, the same is requested after 1, 2, 4 … 30 minutes at the earliest."""
        if not isinstance(change.request, InstanceRequest):
            return
        seen = self.seen.get(process, {})
        for series in seen.get(_offering(change.ref, change.request), {}).values():
            if series.count <= _FREE_FAILURES:
                continue
            pause = min(_FIRST_SECONDS * 2 ** (series.count - _FREE_FAILURES - 1), _LONGEST_SECONDS)
            waited = self.truth.world.now - series.last_at
            if waited < pause:
                words = f"{change.names[0]} is created {waited:.0f} s after failure {series.count}"
                self.truth.world.report("I13", words)


def _ends(
    vm: InstanceRecord, own: _Offering, failed: _Offering, by_code: dict[str, _Failures]
) -> bool:
    """Whether a running VM ends a series of failures. It shows that there is capacity for any template."""
    return own[:-1] == failed[:-1] and any(
        vm.created_at > series.first_at - _RECENT_SECONDS
        and (own == failed or allocation_failure(code) is not AllocationFailure.OTHER)
        for code, series in by_code.items()
    )


def _offering(ref: ScaleSetRef, vm: InstanceRecord | InstanceRequest) -> _Offering:
    return ref.name, domain_of(vm), vm.size, vm.priority, vm.tags.get("evenkeel-template")
