"""Prometheus metrics: counters, and the route. The gauges are in ``controller.web.gauges``.

No label contains the name of a VM, because each name would create a new time series.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from itertools import chain
from typing import TYPE_CHECKING

from aiohttp import web
from prometheus_client import CollectorRegistry, Counter, Histogram
from prometheus_client.core import CounterMetricFamily
from prometheus_client.openmetrics.exposition import CONTENT_TYPE_LATEST
from prometheus_client.process_collector import ProcessCollector

from controller.web.encoding import send
from controller.web.exposition import Lines, family_texts, line, lines_by_fleet
from controller.web.gauges import (
    BuildCollector,
    MetricsSnapshot,
    StateCollector,
    fleet_gauges,
    process_gauges,
)
from controller.web.server import SECURITY_HEADERS
from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Sequence

    from controller.engine.daemon.state_store import FleetState
    from controller.engine.pass_report import PassReport

__all__ = ["CONTENT_TYPE", "Metrics", "MetricsSnapshot", "metrics_routes"]

CONTENT_TYPE = CONTENT_TYPE_LATEST
_SECONDS = (0.005, 0.02, 0.1, 0.5, 2, 10, 60)
_BY_FLEET = {
    "evenkeel_passes": ("Reconcile passes, by result.", ("fleet", "result")),
    "evenkeel_actions": ("Attempted changes, by kind and outcome.", ("fleet", "verb", "outcome")),
    "evenkeel_mistakes": ("Internal errors, and plans rejected by the safety check.", ("fleet",)),
}
"""The counters of fleets, with their descriptions and labels."""

_GAUGES = "gauges"
_SLICE_FLEETS = 10
_Values = tuple[str, ...]


class Metrics:
    """All metrics of one process, in their own registry. ``read`` is called at each scrape."""

    def __init__(self, version: str, read: Callable[[], MetricsSnapshot]) -> None:
        # auto_describe would call ``read`` at once, possibly before there is a state store.
        self.registry = CollectorRegistry(auto_describe=False)
        self._read = read
        self._build = BuildCollector(version)
        self.registry.register(self._build)
        self.registry.register(StateCollector(read))
        self._process = ProcessCollector(registry=self.registry)
        # For each fleet, its counters by their label values, and their lines unless they have changed.
        self._series: defaultdict[str, dict[tuple[Counter, _Values], Counter]] = defaultdict(dict)
        self._lines: dict[str, Lines] = {}
        self._passes = self._fleet_counter("evenkeel_passes")
        self._actions = self._fleet_counter("evenkeel_actions")
        self._calls = Counter(
            "evenkeel_provider_calls",
            "Provider calls, by outcome.",
            ["call", "outcome"],
            registry=self.registry,
        )
        self._call_seconds = Histogram(
            "evenkeel_provider_call_duration_seconds",
            "Duration of provider calls.",
            ["call"],
            buckets=_SECONDS,
            registry=self.registry,
        )
        self._mistakes = self._fleet_counter("evenkeel_mistakes")

    def text(self) -> bytes:
        """Return all metrics in the OpenMetrics format; its media type is ``CONTENT_TYPE``."""
        snapshot = self._read()
        _render_gauges(snapshot.view.fleets)
        return b"".join(self._texts(snapshot, _gauge_lines(snapshot.view.fleets)))

    async def pieces(self) -> AsyncIterator[bytes]:
        """Yield ``text`` in pieces. Other tasks run while the lines of changed fleets are rendered."""
        snapshot = self._read()
        await self._render(snapshot.view.fleets)
        texts = self._texts(snapshot, _gauge_lines(snapshot.view.fleets))
        # A slow client must not keep old observations in memory.
        del snapshot
        for text in texts:
            yield text

    async def _render(self, fleets: Sequence[FleetState]) -> None:
        changed = [state for state in fleets if state.memo.find(_GAUGES) is None]
        for first in range(0, len(changed), _SLICE_FLEETS):
            _render_gauges(changed[first : first + _SLICE_FLEETS])
            for state in changed[first : first + _SLICE_FLEETS]:
                self._counter_lines(state.label)
            await asyncio.sleep(0)

    def _texts(self, snapshot: MetricsSnapshot, gauges: Sequence[Lines]) -> Iterator[bytes]:
        counters = [self._counter_lines(fleet) for fleet in self._series]
        own = [*self._build.collect(), *process_gauges(snapshot)]
        others = [one.collect() for one in (self._process, self._calls, self._call_seconds)]
        described = [CounterMetricFamily(name, text) for name, (text, _) in _BY_FLEET.items()]
        return chain(
            family_texts(own),
            family_texts(fleet_gauges(()), gauges),
            family_texts(chain(*others)),
            family_texts(described, counters),
            [b"# EOF\n"],
        )

    def _fleet_counter(self, name: str) -> Counter:
        return Counter(name, *_BY_FLEET[name], registry=self.registry)

    def _count(self, counter: Counter, values: _Values, amount: int = 1) -> None:
        fleet = values[0]
        series = self._series[fleet][counter, values] = counter.labels(*values)
        series.inc(amount)
        self._lines.pop(fleet, None)

    def _counter_lines(self, fleet: str) -> Lines:
        if fleet in self._series and fleet not in self._lines:
            lines = self._lines[fleet] = {}
            for (_, values), series in self._series[fleet].items():
                (family,) = series.collect()
                labels = dict(zip(_BY_FLEET[family.name][1], values, strict=True))
                text = "".join([line(one.name, labels, one.value) for one in family.samples])
                lines[family.name] = lines.get(family.name, b"") + text.encode()
        return self._lines.get(fleet, {})

    def called(self, call: str, outcome: str, seconds: float) -> None:
        """Count a provider call."""
        self._calls.labels(call, outcome).inc()
        self._call_seconds.labels(call).observe(seconds)

    def pass_finished(self, state: FleetState, report: PassReport) -> None:
        """Count a pass and its changes."""
        self._count(self._passes, (state.label, _label_value(report.verdict)))
        # Create the series with the first pass: increase() misses a counter that starts at 1.
        self._count(self._mistakes, (state.label,), bool(report.incident or report.violations))
        for outcome in report.outcomes:
            result = "accepted" if outcome.accepted else "refused" if outcome.error else "put_off"
            self._count(self._actions, (state.label, str(outcome.verb), result))

    def forget(self, fleets: Iterable[str]) -> None:
        """Remove the counters of fleets that have left the state store."""
        for fleet in fleets:
            self._lines.pop(fleet, None)
            for counter, values in self._series.pop(fleet, {}):
                counter.remove(*values)


def _render_gauges(fleets: Sequence[FleetState]) -> None:
    """Render the gauges of the fleets that have changed since the last scrape."""
    changed = [state for state in fleets if state.memo.find(_GAUGES) is None]
    lines = lines_by_fleet(fleet_gauges(changed))
    for state in changed:
        state.memo.keep(_GAUGES, lines[state.label])


def _gauge_lines(fleets: Sequence[FleetState]) -> list[Lines]:
    return [state.memo.find(_GAUGES) for state in fleets]


def metrics_routes(metrics: Metrics) -> tuple[web.RouteDef, ...]:
    """Return the route ``/metrics``."""

    async def scrape(request: web.Request) -> web.StreamResponse:
        headers = {**SECURITY_HEADERS, "Content-Type": CONTENT_TYPE}
        return await send(request, metrics.pieces(), headers)

    return (web.get("/metrics", scrape),)


def _label_value(text: str) -> str:
    return text.replace(" ", "_")


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
