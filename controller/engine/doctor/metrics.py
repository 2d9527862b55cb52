"""Checks the metrics of the config file by reading each once, as the daemon would."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.doctor.checks import Topic
from controller.core.model.phrases import counted
from controller.engine.metric_sources.definition import SourceKind, fill, placeholder_values
from controller.engine.metric_sources.feed import max_age_of
from controller.engine.metric_sources.reading import MetricError, NoDataError
from controller.engine.metric_sources.sampler import open_source
from controller.engine.metric_sources.spec_check import refusal
from controller.engine.system.clock import WallClock
from controller.sources.threads import run_in_thread
from providers.middleware import Middleware

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from controller.core.doctor.checks import Check
    from controller.engine.metric_sources.definition import MetricDefinition
    from controller.engine.pass_report import PassReport
    from controller.engine.setup.compose import Composition
    from controller.spec.values import Fleet

_REMEDY = "correct the source, or the metric below `metrics` in the config file"


def metrics_of(fleet: Fleet) -> Iterator[tuple[str, str]]:
    """Yield the name of each metric that a fleet reads, with its pool."""
    for pool in () if fleet.absent else fleet.pools:
        names = [one.name for one in pool.autoscale.metrics] if pool.autoscale else []
        for name in dict.fromkeys(filter(None, (*names, fleet.scale_in.idle_metric))):
            yield name, pool.name


def monitored_resources(fleet: Fleet, defined: Mapping[str, MetricDefinition]) -> tuple[str, ...]:
    """Return the ARM ids of the resources whose metrics a fleet reads from Azure Monitor."""
    return tuple(
        fill(defined[name].location, placeholder_values(fleet, pool))
        for name, pool in metrics_of(fleet)
        if name in defined and defined[name].kind is SourceKind.AZURE_MONITOR
    )


@dataclass(frozen=True, slots=True)
class Metrics:
    """The metrics of the config file. ``reports`` are the passes of the fleets that could be reached, by title."""

    defined: Mapping[str, MetricDefinition]
    environment: Mapping[str, str]
    composition: Composition
    reports: Mapping[str, PassReport]

    async def read(self, fleets: Sequence[Fleet]) -> list[Check]:
        """Check each metric for each pool that uses it."""
        uses = [(fleet, *use) for fleet in fleets for use in metrics_of(fleet)]
        found = [await self._check(*use) for use in uses]
        used = {name for _, name, _ in uses}
        unused = (Topic("metric", name) for name in self.defined if name not in used)
        return found + [topic.skipped("none of the specs uses it") for topic in unused]

    async def _check(self, fleet: Fleet, name: str, pool: str) -> Check:
        topic = Topic("metric", f"{name} of {fleet.title}" + (f"/{pool}" if pool else ""))
        if why := refusal(fleet, name, self.defined):
            return topic.failed(why, "define it below `metrics` in the config file (--config)")
        definition, report = self.defined[name], self.reports.get(fleet.title)
        observed = report.observed if report else None
        is_empty = observed is not None and not observed.owned
        if definition.kind is SourceKind.AZURE_MONITOR:
            if report is None:
                return topic.unknown("Azure cannot be read")
            if is_empty and "{set}" in definition.location:
                return topic.skipped("the fleet has no VMs yet")
        try:
            return await self._read(topic, definition, fleet, pool)
        except MetricError as error:
            if is_empty and isinstance(error, NoDataError):
                return topic.warning(str(error), "check again when the fleet has VMs")
            return topic.failed(str(error), _REMEDY)

    async def _read(
        self, topic: Topic, definition: MetricDefinition, fleet: Fleet, pool: str
    ) -> Check:
        provider = Middleware(self.composition.provider)
        source = open_source(definition, (fleet, pool), self.environment, provider, run_in_thread)
        is_azure = definition.kind is SourceKind.AZURE_MONITOR
        now = (self.composition.clock if is_azure else WallClock()).now
        seconds = definition.access.timeout_seconds
        try:
            async with asyncio.timeout(seconds):
                reading = await source.read(now)
        except TimeoutError:
            return topic.failed(f"{definition.kind} did not answer within {seconds:g} s", _REMEDY)
        if now - reading.at > max_age_of(definition):
            words = f"its newest value is from {reading.at:%Y-%m-%d %H:%M} UTC, too old to be used"
            return topic.failed(words, "check what writes the values")
        if definition.per_member:
            return topic.ok(f"it has {counted(len(reading.by_label), 'value')}")
        return topic.ok(f"its value is {reading.value:g}")
