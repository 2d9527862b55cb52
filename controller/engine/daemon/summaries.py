"""The latest summary of each fleet, and whether it agrees with the fleet's last observation."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.core.requeue.next_observation import LONGEST_WAIT_SECONDS
from controller.core.requeue.summary_comparison import (
    agrees,
    differs_from_spec,
    expected_summary,
    needs_regular_passes,
)

if TYPE_CHECKING:
    from controller.core.model.observed import Observed
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet
    from providers.summary import VmSummary


@dataclass(slots=True)
class _Known:
    """``expected`` is the summary of ``observed``. ``reported`` is the last difference that has caused a pass."""

    found: VmSummary
    observed: Observed | None = None
    expected: VmSummary | None = None
    reported: tuple[VmSummary | None, VmSummary] | None = None

    def expect(self, observed: Observed) -> VmSummary:
        if self.expected is None or observed is not self.observed:
            self.observed, self.expected = observed, expected_summary(observed)
        return self.expected


@dataclass(slots=True)
class Summaries:
    """Summaries by the keys of fleets. A ``report`` is None if the fleet has not been observed yet."""

    _known: dict[str, _Known] = field(default_factory=dict)

    def set(self, key: str, found: VmSummary | None) -> None:
        """Keep the latest summary of a fleet; None if there is none."""
        if found is None:
            self._known.pop(key, None)
        else:
            self._known.setdefault(key, _Known(found)).found = found

    def keep_only(self, keys: frozenset[str]) -> None:
        """Forget the summaries of all other fleets."""
        self._known = {key: one for key, one in self._known.items() if key in keys}

    def is_watched(self, key: str, fleet: Fleet, report: PassReport | None) -> bool:
        """Whether the next summaries would show what the fleet's next plan depends on, so that passes can be rare.

        That is not the case while the summary differs from the observation: it may lag for hours.
        """
        known = self._known.get(key)
        if known is None or needs_regular_passes(fleet):
            return False
        if report is None:
            return True
        is_idle = report.next_pass_seconds >= LONGEST_WAIT_SECONDS and not report.blocked
        is_done = report.converged or report.only_tags_updated
        observed = report.observed
        if observed is None or not (is_idle and is_done):
            return False
        return agrees(known.expect(observed), known.found)

    def has_new_difference(self, key: str, fleet: Fleet, report: PassReport | None) -> bool:
        """Whether the summary is a reason for a pass. Each difference is one only once."""
        known = self._known.get(key)
        if known is None:
            return False
        expected = known.expect(report.observed) if report and report.observed else None
        if expected is None:
            differs = differs_from_spec(fleet, known.found)
        else:
            differs = not agrees(expected, known.found)
        before, known.reported = known.reported, (expected, known.found) if differs else None
        return differs and known.reported != before
