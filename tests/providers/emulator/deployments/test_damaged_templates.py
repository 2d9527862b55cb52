"""Templates and queries with a random mistake get an answer, never an exception."""

from __future__ import annotations

import json
import random
from collections.abc import Iterator
from typing import Any

import pytest

from providers.arm_templates.relaxed_json import parse_relaxed
from tests.harness.fakes.arm_clients import a_client_with_scale_set
from tests.harness.source_files import ROOT
from tests.providers.emulator.deployments.stories import a_group, a_module, send
from tests.providers.emulator.deployments.test_template_language import ENDLESS, INNER, PAIR, UNION
from tests.providers.emulator.templates import a_template, finish
from tests.providers.emulator.test_resource_graph import LANGUAGE, query_resources

pytestmark = pytest.mark.slow

CASES = 100
VALUES = (
    None,
    True,
    -1,
    1.5,
    "",
    "a/b",
    "/",
    "[null()]",
    "[reference('m').x]",
    [],
    [1],
    [[]],
    [{}],
    {},
    {"a": 1},
)
TEMPLATES = (
    parse_relaxed((ROOT / "tests/clients/commands/files/tpl-network.json").read_text()),
    a_template(
        languageVersion="2.0",
        definitions={"pair": PAIR},
        functions=[ENDLESS],
        parameters={"p": UNION | {"defaultValue": {"kind": "pair", "a": 1}}},
        resources={
            "m": a_module("m", INNER, name="a")
            | {"resourceGroup": "web-rg", "scope": "", "tags": {}}
        },
    ),
)


def places(value: Any) -> Iterator[tuple[Any, Any]]:
    keys = (
        value if isinstance(value, dict) else range(len(value)) if isinstance(value, list) else ()
    )
    for key in keys:
        yield value, key
        yield from places(value[key])


def test_damaged_templates() -> None:
    """A template with one wrong value is refused, or its deployment ends."""
    client = a_group()
    for seed in range(CASES):
        print("seed", seed)
        rng = random.Random(seed)
        template = json.loads(json.dumps(rng.choice(TEMPLATES)))
        parent, key = rng.choice(list(places(template)))
        parent[key] = rng.choice(VALUES)
        assert send(client, template, "whatIf").status < 500
        started = send(client, template)
        assert started.status == 400 or finish(client, started)["status"] in {"Succeeded", "Failed"}


def test_damaged_queries() -> None:
    """A query with one word of another query is answered or refused."""
    client = a_client_with_scale_set(instances=1)
    words = " ".join(LANGUAGE).split(" ")
    for seed in range(CASES):
        print("seed", seed)
        rng = random.Random(seed)
        query = rng.choice(list(LANGUAGE)).split(" ")
        query[rng.randrange(len(query))] = rng.choice(words)
        assert query_resources(client, " ".join(query)).status in {200, 400}
