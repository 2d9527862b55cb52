"""The JSON Schema for files of defaults, and for specs that name some."""

from __future__ import annotations

from typing import Any

import pytest

from tests.harness.running_fleet import SIZES, template
from tests.spec.test_spec_schema import CHECK, ROOT, values_of

API, COMPANY = (
    values_of((ROOT / "examples/defaults" / name).read_text())
    for name in ("api.yaml", "company.yaml")
)
COMPLETE = {**COMPANY["spec"], "replicas": 3}


def errors(document: Any, spec: dict[str, Any]) -> list[str]:
    return [one.message for one in CHECK.iter_errors({**document, "spec": spec})]


@pytest.mark.parametrize(
    ("fields", "without_defaults"),
    [
        ({"azure": {"resourceGroup": "api-rg"}}, "'subscription' is a required property"),
        ({"template": {"network": {"outbound": "natGateway"}}}, "'subnet' is a required property"),
        ({"template": template(health={"port": 80})}, "'protocol' is a required property"),
        ({"sizes": {"families": ["E"]}}, "'vCpu' is a required property"),
        ({"spot": None}, "None is not of type"),
        ({"sizes": None}, "None is not of type"),
        ({"spare": None}, "None is not of type"),
        ({"tags": {"cost-center": None}}, "None is not of type"),
    ],
)
def test_inherited_fields(fields: dict[str, Any], without_defaults: str) -> None:
    """Fields may be missing or `null` in a spec with `defaults` and in a file of defaults, but not in another spec."""
    assert errors(API, API["spec"] | fields) == errors(COMPANY, COMPANY["spec"] | fields) == []
    assert errors(API, COMPLETE) == []
    assert any(without_defaults in one for one in errors(API, COMPLETE | fields))


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"replcas": 3}, "'replcas' was unexpected"),
        ({"replicas": "many"}, "is not of type"),
        ({"template": {"dataDisks": [{}]}}, "'lun' is a required property"),
        (
            {"pools": [{"name": "a", "replicas": 1, "sizes": SIZES, "template": {"image": {}}}]},
            "'network' is a required property",
        ),
    ],
)
def test_other_mistakes(fields: dict[str, Any], words: str) -> None:
    """A spec with `defaults` is still checked for unknown fields and wrong types, and the entries of lists are complete."""
    (found,) = errors(API, API["spec"] | fields)
    assert words in found


def test_what_is_not_inherited() -> None:
    """A file of defaults has no `replicas`, and each fleet has a name."""
    assert len(errors(COMPANY, COMPLETE)) == 1
    assert errors({**API, "metadata": {}}, API["spec"]) == ["'name' is a required property"]
