"""Notices tags that commands have written to scale sets, such as that of ``evenkeel replace``. Summaries show no tags."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.core.requeue.summary_comparison import compared_tags

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.engine.pass_report import PassReport

SETS_PER_SECOND = 60.0
"""How fast all daemons together list scale sets: a fifth of Azure's 360 requests a minute, even if a page has only 50."""


@dataclass(slots=True)
class TagDifferences:
    """The last difference between the observed and the listed tags of each fleet."""

    _reported: dict[str, tuple[Mapping[str, str], Mapping[str, str]]] = field(default_factory=dict)

    def find_new(
        self, reports: Mapping[str, PassReport | None], listed: Mapping[str, Mapping[str, str]]
    ) -> list[str]:
        """Return the keys of fleets whose listed tags are a reason for a pass.

        Each difference is one only once, because the list may lag. A scale set that it lacks is no reason.
        """
        before, self._reported = self._reported, {}
        for key, report in reports.items():
            scale_set = report.observed.scale_set if report and report.observed else None
            if scale_set is not None and key in listed and scale_set.tags != listed[key]:
                observed, found = compared_tags(scale_set.tags), compared_tags(listed[key])
                if observed != found:
                    self._reported[key] = observed, found
        return [key for key, one in self._reported.items() if one != before.get(key)]
