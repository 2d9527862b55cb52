"""The JSON Schema, the examples and the documentation match the code."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import jsonschema
import pytest

from controller.sources.spec_files import load_specs
from controller.spec.error_codes import Code
from controller.spec.model.base import SpecModel, field_aliases
from controller.spec.model.fleet import FleetDocument
from controller.spec.model.lookup import models_in
from controller.spec.schema import complete_schema, field_descriptions, spec_schema
from controller.spec.yaml.nodes import to_python
from controller.spec.yaml.syntax import compose
from tests.spec.invalid_specs import INVALID_SPECS, InvalidSpec
from tests.spec.spec_texts import WEB, compiled, edited
from tests.spec.test_template_document import DETAILED

ROOT = Path(__file__).parents[2]
SPECS = ROOT / "specs"
EXAMPLES = ("quorum.yaml", "web.yaml", "workers.yaml")
CHECK = jsonschema.Draft202012Validator(spec_schema())


def values_of(text: str) -> object:
    """Return the values of the first document of a text."""
    root = compose(text).documents[0].root
    assert root is not None
    return to_python(root)


def all_models() -> list[type[SpecModel]]:
    """Return all models of the spec language."""
    return sorted(set(models_in(FleetDocument)), key=lambda model: model.__name__)


def test_schema_file_is_current() -> None:
    """``specs/fleet.schema.json`` matches the models; ``make schema`` writes it."""
    assert json.loads((SPECS / "fleet.schema.json").read_text()) == spec_schema()


@pytest.mark.slow
def test_schema_is_valid() -> None:
    """The schema conforms to its dialect, and its example conforms to the schema."""
    jsonschema.Draft202012Validator.check_schema(spec_schema())
    (example,) = json.loads((SPECS / "fleet.schema.json").read_text())["examples"]
    CHECK.validate(example)


@pytest.mark.parametrize("name", EXAMPLES)
def test_examples_match_schema(name: str) -> None:
    """Each example conforms to the schema and has less than 60 lines."""
    text = (SPECS / name).read_text()
    CHECK.validate(values_of(text))
    assert text.startswith("# yaml-language-server: $schema=fleet.schema.json\n")
    assert len(text.splitlines()) < 60


def test_schema_beside_specs_is_no_spec() -> None:
    """The directory of the examples is valid, although it contains the schema."""
    found = load_specs([str(SPECS)])
    assert found.diagnostics == ()
    assert len(found.fleets) == len(EXAMPLES)


def test_examples_compile() -> None:
    """The examples compile together without diagnostics."""
    specs = load_specs([str(SPECS / name) for name in EXAMPLES])
    assert specs.diagnostics == ()
    assert [fleet.name for fleet in specs.fleets] == ["ledger", "web", "workers"]


@pytest.mark.parametrize("text", [WEB, DETAILED])
def test_schema_accepts_valid_specs(text: str) -> None:
    """The schema accepts specs that the models accept."""
    assert compiled(text).errors == ()
    CHECK.validate(values_of(text))


STRUCTURAL = [
    invalid
    for invalid in INVALID_SPECS
    if invalid.code in {"EK0201", "EK0203", "EK0204", "EK0205", "EK0303", "EK0401"}
]


@pytest.mark.parametrize("invalid", STRUCTURAL, ids=lambda invalid: invalid.name)
def test_schema_rejects_invalid_specs(invalid: InvalidSpec) -> None:
    """The schema rejects unknown fields, wrong types, unknown values and values out of range."""
    assert not CHECK.is_valid(values_of(edited((invalid.old, invalid.new))))


@pytest.mark.parametrize("model", all_models(), ids=lambda model: model.__name__)
def test_every_field_described(model: type[SpecModel]) -> None:
    """Each model has a docstring, and each of its fields a description."""
    aliases = set(field_aliases(model).values())
    assert model.__doc__
    assert set(field_descriptions(model)) == aliases
    assert all(text.rstrip().endswith(".") for text in field_descriptions(model).values())


def test_schema_describes_every_field() -> None:
    """Each field has a description in the JSON Schema. It would have none if two models had the same name."""
    definitions: Any = complete_schema()["$defs"]
    missing = [
        f"{name}.{field}"
        for name, definition in definitions.items()
        for field, schema in definition.get("properties", {}).items()
        if "description" not in schema
    ]
    assert missing == []


def test_every_code_is_used() -> None:
    """Every error code is used in the program."""
    program = "".join(
        path.read_text() for path in (ROOT / "controller").rglob("*.py") if path.name != "codes.py"
    )
    assert [code.name for code in Code if f"Code.{code.name}" not in program] == []
