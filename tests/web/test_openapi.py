"""The OpenAPI document is valid, and agrees with the routes, the commands and the file in the docs."""

from __future__ import annotations

import json
import os
from pathlib import Path

import click
from jsonschema import Draft202012Validator

from controller.cli.handlers.run import ServedDescriptions
from controller.cli.main import cli
from controller.engine.actions.table import ACTIONS, ActionName
from controller.engine.actions.writer import DECISIONS
from controller.engine.daemon.liveness import Liveness
from controller.web.metrics import Metrics, MetricsSnapshot
from controller.web.openapi import openapi_text
from controller.web.routes import ServerContext, routes_of
from tests.harness.source_files import ROOT
from tests.web.region_clock import SteppedClock
from tests.web.state_setup import StateSetup

DOCUMENT = json.loads(openapi_text())
FILE = ROOT / "docs" / "reference" / "openapi.json"


def test_document_is_valid() -> None:
    """It fits the schema of OpenAPI 3.1, its own schemas are valid, and each reference leads somewhere."""
    schema = json.loads((Path(__file__).parent / "openapi_schema" / "v3.1.json").read_text())
    Draft202012Validator(schema).validate(DOCUMENT)
    bodies = [
        path["post"]["requestBody"]["content"]["application/json"]["schema"]
        for path in DOCUMENT["paths"].values()
        if "post" in path
    ]
    Draft202012Validator.check_schema(
        {"anyOf": [*bodies, *DOCUMENT["components"]["schemas"].values()]}
    )
    for reference in openapi_text().split('"#/components/')[1:]:
        section, name = reference.partition('"')[0].split("/")
        assert name in DOCUMENT["components"][section]


def test_document_has_all_routes() -> None:
    """Each route below /api/v1 is in the document with its method, and no other."""
    setup = StateSetup()
    clock = SteppedClock(setup)
    metrics = Metrics("0", lambda: MetricsSnapshot(setup.store.view(), waiting=0, working=0))
    context = ServerContext(setup.store, Liveness(clock), clock, clock)
    served = {
        (route.method.lower(), route.path.replace("{action}", action))
        for route in routes_of(context, ServedDescriptions(), metrics)
        for action in ActionName
        if route.path.startswith("/api/v1/")
    }
    assert served == {(method, path) for path, one in DOCUMENT["paths"].items() for method in one}


def test_each_action_has_a_command() -> None:
    """Each action has a decision, and a command with its parameters and the options of the three steps."""
    assert set(ACTIONS) == set(DECISIONS) == set(ActionName)
    for name, definition in ACTIONS.items():
        command = cli.get_command(click.Context(cli), name.words[0])
        assert command is not None
        options = {option for one in command.params for option in one.opts}
        own = {one.option for one in definition.inputs if not one.is_argument}
        assert options >= {*own, "--server", "--token-file", "--dry-run", "--yes"}, name
        assert "--token" not in options


def test_file_is_up_to_date() -> None:
    """The file in the docs is the document that a daemon serves; `make golden` writes it."""
    if os.environ.get("EVENKEEL_UPDATE_GOLDEN"):
        FILE.write_text(openapi_text())
    assert FILE.read_text() == openapi_text()
