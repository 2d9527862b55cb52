"""Metrics from a real Prometheus with prepared data, and from servers on loopback that misbehave."""

from __future__ import annotations

import asyncio
import json
from datetime import timedelta
from http.server import BaseHTTPRequestHandler
from typing import TYPE_CHECKING, Any

import pytest

from controller.engine.hooks.hook_definition import HookDefinition
from controller.engine.metric_sources import promql
from controller.engine.metric_sources.definition import MetricDefinition, SourceKind
from controller.engine.metric_sources.prometheus_source import PrometheusSource
from controller.engine.metric_sources.reading import MAX_BYTES, MetricError, Reading
from controller.engine.system.clock import WallClock
from providers.emulator.certificate import make_certificates
from tests.deploy.prometheus import promtool, running
from tests.harness.builders import NOW
from tests.harness.loopback import serving

if TYPE_CHECKING:
    from datetime import datetime
    from pathlib import Path

ODD = "/rg.(a)\\'\"} or vector(9) #"
VALUES = {"fleet": "web", "set": ODD, "pool": ""}
WEEK = timedelta(weeks=1)


def source(url: str, query: str = "1", per_member: str = "", **access: Any) -> PrometheusSource:
    definition = MetricDefinition(
        SourceKind.PROMETHEUS, HookDefinition(url=url, **access), query=query, per_member=per_member
    )
    return PrometheusSource(definition, VALUES, {})


def read(*args: str, **access: Any) -> Reading:
    return asyncio.run(source(*args, **access).read(NOW))


def prepare(directory: Path, now: datetime) -> None:
    """Store series that were last scraped 10 seconds, 4 minutes and 8 minutes ago."""
    series = {
        'cpu{fleet="web",instance="10.0.0.4:9100"}': (40, WEEK, timedelta(seconds=10)),
        'cpu{fleet="web",instance="web-000002"}': (60, WEEK, timedelta(seconds=10)),
        f"load{{set={json.dumps(ODD)}}}": (7, timedelta(seconds=10)),
        f"load{{set={json.dumps(ODD.replace('.', 'x'))}}}": (100, timedelta(seconds=10)),
        "stale": (3, timedelta(minutes=4)),
        "stale_too": (4, timedelta(minutes=4)),
        "recent": (5, timedelta(seconds=10)),
        "gone": (3, timedelta(minutes=8)),
    }
    lines = [
        f"{name} {value} {(now - age).timestamp()}\n"
        for name, (value, *ages) in series.items()
        for age in ages
    ]
    (directory / "data").write_text("".join(lines) + "# EOF\n")
    (directory / "prometheus.yml").write_text("{}")
    paths = (str(directory / "data"), str(directory / "tsdb"))
    made = promtool("tsdb", "create-blocks-from", "openmetrics", *paths)
    assert made.returncode == 0, made.stderr


@pytest.mark.slow
def test_real_prometheus(tmp_path: Path) -> None:
    """Values have the time of their data, placeholders match only themselves, and unusable results are errors."""
    now = WallClock().now.replace(microsecond=0)
    fresh, stale = now - timedelta(seconds=10), now - timedelta(minutes=4)
    prepare(tmp_path, now)
    with running(tmp_path) as url:
        for query, reading in {
            'sum(cpu{fleet="{fleet}"}) # of {set}': Reading(fresh, 100),
            'sum(load{set="{set}"})': Reading(fresh, 7),
            "sum(load{set=~'{set}'})": Reading(fresh, 7),
            'sum({__name__=~"stale|stale_too"})': Reading(stale, 7),
            'sum({__name__=~"stale|recent"})': Reading(fresh, 8),
            "sum by (job) (stale) * 2": Reading(stale, 6),
            "sum(cpu) + on () group_left sum(stale)": Reading(stale, 103),
            "scalar(sum(cpu offset 1s)) + scalar(stale)": Reading(stale, 103),
        }.items():
            assert read(url, query) == reading, query
        assert read(url, "sum(none) or vector(0)").at >= now
        members = read(url, "cpu", "instance")
        assert (members.at, members.by_label) == (fresh, {"10.0.0.4:9100": 40, "web-000002": 60})
        past = source(url, "cpu", "instance").history(now - WEEK, now - WEEK + timedelta(minutes=1))
        assert [(sample.total, sample.serving) for sample in asyncio.run(past)] == [(100, 2)] * 2
        for args, words in {
            ("none",): "returns no series",
            ("cpu",): "returns 2 series",
            ("cpu", "host"): "has the label `host`",
            ("cpu", "fleet"): r"use `sum by \(fleet\)`",
            ("max_over_time(gone[20m])",): "no series that the query selects has current data",
            ("stale[10m]",): "not a Prometheus result",
            ("sum(",): "HTTP 400 .*parse error",
        }.items():
            with pytest.raises(MetricError, match=words):
                read(url, *args)


@pytest.mark.parametrize(
    ("query", "selectors"),
    [
        ('100 * (1 - avg by (a) (rate(cpu{m="i}"}[2m])))', ['cpu{m="i}"}']),
        ("sum without(a)(x) / ignoring(b) group_left(c) job:y:rate5m", ["x", "job:y:rate5m"]),
        ('label_replace(x, "a", "$1", "b", "(y)") > bool 1e3 or {a="b"}', ["x", '{a="b"}']),
        ("x and (y unless z) or(w)", ["x", "y", "z", "w"]),
        ("max_over_time(rate(x[1m])[5m:1m]) - rate(y[1m] offset 1w) - z @ end()", ["x"]),
        ("online - buy - standby", ["online", "buy", "standby"]),
        ("vector(Inf)", []),
    ],
)
def test_selectors_of_a_query(query: str, selectors: list[str]) -> None:
    """The age of a query is that of its selectors, without those that look into the past."""
    asked = promql.data_time_query(query) or ""
    assert [one.split(")), ")[0] for one in asked.split("timestamp(")[1:]] == selectors


def answering(status: int, body: bytes, seen: list[str]) -> type[BaseHTTPRequestHandler]:
    class Answers(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            seen.append(f"{self.path} {self.headers['Authorization']}")
            self.send_response_only(status)
            self.send_header("Location", "/elsewhere")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    return Answers


def result(**more: object) -> bytes:
    return json.dumps({"data": {"resultType": "scalar", "result": [1, "2"]}, **more}).encode()


@pytest.mark.slow
def test_token_and_certificate(tmp_path: Path) -> None:
    """A server with a private CA gets the token only if the metric names that CA, and gets a rotated one at once."""
    ca_file, context = make_certificates(tmp_path, "127.0.0.1", WallClock().now)
    access, seen = {"directory": tmp_path, "token_file": "token"}, []
    with serving(answering(200, result(), seen), context) as url:
        for token in ("first", "second"):
            (tmp_path / "token").write_text(f"{token}\n")
            assert read(f"{url}/prom/", ca_file=str(ca_file), **access).value == 2
        with pytest.raises(MetricError, match="certificate is not trusted"):
            read(url, **access)
    assert seen == ["/prom/api/v1/query Bearer first", "/prom/api/v1/query Bearer second"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("status", "body", "words"),
    [
        (401, b"no such token: canary-1", r"HTTP 401 .*token: \*\*\*"),
        (302, b"", "HTTP 302"),
        (200, b"<html>", "not a Prometheus result"),
        (200, result(warnings=["store 2 is down"]), "may be incomplete"),
        (200, b" " * MAX_BYTES + result(), "more than 1 MiB"),
    ],
    ids=["refused", "redirect", "page", "partial", "large"],
)
def test_unusable_answer(tmp_path: Path, status: int, body: bytes, words: str) -> None:
    """A refusal, a redirect, a partial result and a huge one are errors after one request, without the token."""
    (tmp_path / "token").write_text("canary-1")
    seen: list[str] = []
    with serving(answering(status, body, seen)) as url, pytest.raises(MetricError, match=words):
        read(url, directory=tmp_path, token_file="token")  # noqa: S106 -- the name of a file
    assert len(seen) == 1
