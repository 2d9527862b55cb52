"""Metrics from the HTTP API of Prometheus. Messages never quote errors of the HTTP library, which contain the whole URL."""

from __future__ import annotations

import json
import math
from collections import defaultdict
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from http import HTTPStatus
from itertools import starmap
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

import aiohttp

from controller.core.model.hooks import HookResult
from controller.core.model.metric_samples import Sample
from controller.engine.hooks.hook_reply import Reply
from controller.engine.hooks.hook_request import (
    NotSentError,
    failure_reason,
    read_token,
    secrets_of,
    trusted_certificates,
)
from controller.engine.metric_sources import promql
from controller.engine.metric_sources.reading import MAX_BYTES, MetricError, NoDataError, Reading

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from controller.engine.metric_sources.definition import MetricDefinition

_Rows = list[dict[str, Any]]


@dataclass(frozen=True, slots=True)
class PrometheusSource:
    """A PromQL query. Requests use no proxy and follow no redirects."""

    definition: MetricDefinition
    values: Mapping[str, str]
    environment: Mapping[str, str]

    async def read(self, now: datetime) -> Reading:
        """Evaluate the query, and ask how old its data is."""
        del now
        query, label = promql.filled(self.definition.query, self.values), self.definition.per_member
        with self._checked():
            rows = await self._ask("query", query=query)
            if not rows:
                raise NoDataError("the query returns no series")
            if not label and len(rows) > 1:
                raise MetricError(_several(len(rows)))
            at = await self._data_time(query, float(rows[0]["value"][0]))
            if label:
                return Reading(at, by_label=_by_label(rows, label))
            return Reading(at, float(rows[0]["value"][1]))

    async def history(self, start: datetime, end: datetime) -> list[Sample]:
        """Evaluate the query for each minute. The values of members are added."""
        query = promql.filled(self.definition.query, self.values)
        with self._checked():
            if not self.definition.per_member:
                return list(starmap(Sample, (await self._read_range(query, start, end)).items()))
            totals = await self._read_range(f"sum(({query}) >= 0)", start, end)
            counts = await self._read_range(f"count(({query}) >= 0)", start, end)
            members = {at: int(count) for at, count in counts.items() if count.is_integer()}
            return [Sample(at, totals[at], members.get(at), members.get(at)) for at in totals]

    async def _read_range(
        self, query: str, start: datetime, end: datetime
    ) -> dict[datetime, float]:
        first, last = str(start.timestamp()), str(end.timestamp())
        rows = await self._ask("query_range", query=query, start=first, end=last, step="60")
        points = (point for row in rows for point in row["values"])
        return {datetime.fromtimestamp(at, UTC): float(value) for at, value in points}

    async def _data_time(self, query: str, evaluated_at: float) -> datetime:
        names = {}
        for selector, counting in promql.name_queries(query).items():
            counts = await self._ask("query", query=counting, time=str(evaluated_at))
            names[selector] = [str(row["metric"].get("__name__", "")) for row in counts]
        times = promql.data_time_query(query, names)
        rows = await self._ask("query", query=times, time=str(evaluated_at)) if times else []
        if times and not rows and not promql.has_default(query):
            raise NoDataError("no series that the query selects has current data")
        return datetime.fromtimestamp(float(rows[0]["value"][1]) if rows else evaluated_at, UTC)

    async def _ask(self, endpoint: str, **form: str) -> _Rows:
        access = self.definition.access
        token = read_token(access, self.environment)
        status, body = await self._send(endpoint, form, token)
        if len(body) > MAX_BYTES:
            raise MetricError(
                f"the answer of {access.target} has more than {MAX_BYTES // 1024**2} MiB; "
                "aggregate the query, for example with `sum by (instance)`"
            )
        if status != HTTPStatus.OK:
            secrets = (token, *secrets_of(access.url))
            problem = f"HTTP {status} from {access.target}"
            raise MetricError(Reply(HookResult.FAILED, problem, _error_in(body), secrets).message)
        return _rows_of(json.loads(body))

    async def _send(self, endpoint: str, form: Mapping[str, str], token: str) -> tuple[int, bytes]:
        access = self.definition.access
        parts = urlsplit(access.url)
        url = parts._replace(path=f"{parts.path.rstrip('/')}/api/v1/{endpoint}").geturl()
        headers = {"Accept-Encoding": "identity"}
        if token:
            headers["Authorization"] = f"Bearer {token}"
        trust = trusted_certificates(access)
        async with (
            aiohttp.ClientSession(auto_decompress=False) as session,
            session.post(
                url, data=dict(form), headers=headers, allow_redirects=False, ssl=trust
            ) as response,
        ):
            body = b""
            while chunk := await response.content.read(MAX_BYTES + 1 - len(body)):
                body += chunk
            return response.status, body

    @contextmanager
    def _checked(self) -> Iterator[None]:
        target = self.definition.target
        try:
            yield
        except NotSentError as error:
            raise MetricError(str(error)) from error
        except (aiohttp.ClientError, OSError) as error:
            raise MetricError(f"no answer from {target}: {failure_reason(error)}") from error
        except (LookupError, TypeError, ValueError, AttributeError, OverflowError) as error:
            raise MetricError(f"the answer of {target} is not a Prometheus result") from error


def _rows_of(document: dict[str, Any]) -> _Rows:
    kind, result = document["data"]["resultType"], document["data"]["result"]
    if document.get("warnings") and not all(
        str(one).startswith("PromQL") for one in document["warnings"]
    ):
        # Thanos and remote read answer with the data of the stores that they have reached.
        raise MetricError("the result may be incomplete: the answer has warnings")
    if kind == "scalar":
        return [{"metric": {}, "value": result}]
    return list(result)


def _by_label(rows: _Rows, label: str) -> dict[str, float]:
    found: defaultdict[str, list[float]] = defaultdict(list)
    for row in rows:
        if label in row["metric"]:
            found[str(row["metric"][label])].append(float(row["value"][1]))
    if not found:
        raise MetricError(f"no series of the query has the label `{label}`")
    if any(len(values) > 1 for values in found.values()):
        raise MetricError(f"several series have the same `{label}`; use `sum by ({label})`")
    return {name: values[0] for name, values in found.items() if not math.isnan(values[0])}


def _several(count: int) -> str:
    return f"the query returns {count} series; combine them with `sum`, or set `perMember`"


def _error_in(body: bytes) -> bytes:
    try:
        return str(json.loads(body)["error"]).encode(errors="replace")
    except ValueError, LookupError, TypeError, RecursionError:
        return b"" if body.lstrip().startswith(b"<") else body
