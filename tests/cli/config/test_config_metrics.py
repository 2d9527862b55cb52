"""Metrics in the config file: how they are shown, and their errors."""

from __future__ import annotations

import re

import pytest

from controller.engine.metric_sources.reading import parse_document
from tests.cli.command_line import Shell
from tests.docs.pages import DOCS, blocks
from tests.harness.builders import NOW

FILE = """\
metrics:
  cpu:
    prometheus: http://prometheus.example:9090/canary?k=canary
    query: 'cpu{key="canary", fleet="{fleet}"}'
    perMember: instance
  players: {exec: [/opt/players, --key, canary, "{fleet}"], fleets: [web, rg/batch]}
  load: {azureMonitor: "{set}", metric: Percentage CPU, aggregation: Average, average: true}
  backlog: {file: "{fleet}.json"}
"""
URL = "prometheus: 'https://a.example/canary'"


def test_view_lists_metrics(shell: Shell) -> None:
    """The settings include the metrics, without arguments, queries and the paths of URLs."""
    shell.write("c.yaml", FILE)
    text = shell.run("--config", "c.yaml", "config", "view")
    assert [line.split() for line in text.out.splitlines()[-5:]] == [
        ["METRIC", "SOURCE", "TARGET", "VALUE", "FLEETS"],
        ["cpu", "prometheus", "http://prometheus.example:9090", "perMember", "all"],
        ["players", "exec", "/opt/players", "total", "web,", "rg/batch"],
        ["load", "azureMonitor", "{set}", "average", "all"],
        ["backlog", "file", "{fleet}.json", "total", "all"],
    ]
    document = shell.run("--config", "c.yaml", "config", "view", "-o", "json")
    assert document.document["metrics"][1]["fleets"] == ["web", "rg/batch"]
    assert "canary" not in text.out + document.out


@pytest.mark.parametrize(
    ("metric", "words"),
    [
        ("https://a.example/canary", "metric `m` needs one of `prometheus`, `azureMonitor`"),
        ("{promethues: 'https://a.example/canary'}", "did you mean `prometheus`?"),
        ("{file: a, exec: [b]}", "`exec` cannot be combined with `file`"),
        (f"{{{URL}}}", "metric `m` needs `query`"),
        (f"{{{URL}, query: 'up{{fleet}}'}}", "has {fleet} outside of quotes"),
        (f"{{{URL}, query: 'up{{a=`{{set}}`}}'}}", "has {set} outside of quotes"),
        (f"{{{URL}, query: up, perMember: true}}", "needs the label"),
        (f"{{{URL}, query: up, perMember: a, average: true}}", "`average` cannot be combined"),
        (f"{{{URL}, query: up, tokenFile: a, tokenEnv: B}}", "not from both"),
        ("{prometheus: 'http://a.example/canary', tokenFile: t}", "must use https to send a token"),
        ("{prometheus: 'https://me:canary@a.example'}", "must not contain a user or password"),
        ("{prometheus: a.example/canary}", "needs a URL"),
        ("{file: '/{name}.json'}", "unknown placeholder {name}"),
        ("{file: a, query: b}", "a metric from `file` has file, perMember"),
        ("{file: a, fleets: web}", "`fleets` needs a list"),
        ("{exec: players web}", "no shell is used"),
        ("{exec: ['/opt/{fleet}']}", "specs must not choose the program"),
        ("{exec: [a], timeoutSeconds: 21}", "from 1 to 20"),
        ("{azureMonitor: web}", "needs the ARM id"),
        ("{azureMonitor: '/subscriptions/s/../t'}", "needs the ARM id"),
        ("{azureMonitor: '{set}', metric: a}", "needs `aggregation`"),
        ("{azureMonitor: '{set}', metric: a, aggregation: total}", "`Total`"),
    ],
)
def test_invalid_metric(shell: Shell, metric: str, words: str) -> None:
    """An invalid metric is an error with its position, and does not show the secrets of a URL."""
    shell.write("c.yaml", f"metrics:\n  m: {metric}\n")
    ran = shell.run("--config", "c.yaml", "config", "view")
    assert (ran.code, ran.out) == (64, "")
    assert words in ran.err
    assert "c.yaml:2:" in ran.err
    assert "canary" not in ran.err


def test_examples_of_the_docs(shell: Shell) -> None:
    """The config file and the documents on the page about metric sources are valid."""
    page = DOCS / "reference/metric-sources.md"
    shell.write("c.yaml", next(blocks(page)).text)
    assert (
        len(shell.run("--config", "c.yaml", "config", "view", "-o", "json").document["metrics"])
        == 4
    )
    forms = re.findall(r"\| `([{\d].*)` \|$", page.read_text().split("| form |")[1], re.MULTILINE)
    found = [parse_document(one.encode(), NOW, "", per_member="members" in one) for one in forms]
    assert [len(one.by_label) or one.value for one in found] == [1190, 1190, 2]
