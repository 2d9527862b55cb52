"""Requests and answers match Microsoft's OpenAPI documents except for accepted differences; the lists are current."""

from __future__ import annotations

import json
import os
import re
from typing import TYPE_CHECKING, Any

import pytest

from tests.harness.conformance.corpus_gate import the_corpus
from tests.harness.conformance.known_differences import DIFFERENCES, PAGE, text_of
from tests.harness.conformance.openapi import OpenApi
from tests.harness.conformance.reasons import REASONS
from tests.harness.conformance.report_page import (
    DESCRIBED,
    described,
    differences,
    examples,
    page,
    replayed,
)

if TYPE_CHECKING:
    from pathlib import Path

PATH = "/subscriptions/{subscriptionId}/providers/Microsoft.Compute/disks/{name}"
DOCUMENT = {
    "definitions": {
        "Base": {"properties": {"id": {"type": "string"}}, "required": ["id"]},
        "Disk": {
            "allOf": [{"$ref": "#/definitions/Base"}],
            "properties": {
                "size": {"type": "integer"},
                "state": {"type": "string", "enum": ["a"], "x-ms-enum": {"modelAsString": True}},
                "kind": {"type": "string", "enum": ["x"]},
                "tags": {"type": "object", "additionalProperties": {"type": "string"}},
                "parts": {"type": "array", "items": {"$ref": "#/definitions/Disk"}},
            },
        },
    },
    "paths": {PATH: {"get": {"responses": {"200": {"schema": {"$ref": "#/definitions/Disk"}}}}}},
}


@pytest.fixture
def api(tmp_path: Path) -> OpenApi:
    """Documents with one operation."""
    folder = tmp_path / "openapi" / "compute-2024-07-01"
    folder.mkdir(parents=True)
    (folder / "disk.json").write_text(json.dumps(DOCUMENT))
    return OpenApi(tmp_path)


@pytest.mark.slow
def test_all_comparisons() -> None:
    """Every difference has a reason, every reason is needed, and both files show the current results.

    One test, because each worker would make all comparisons again. EVENKEEL_UPDATE_GOLDEN=1 rewrites the files.
    """
    folder = the_corpus(DESCRIBED)
    ledgers = (replayed(folder), described(folder), examples(folder))
    assert [one for ledger in ledgers for one in ledger.unexplained()] == []
    texts = [text_of(difference) for ledger in ledgers for difference in ledger.times]
    patterns = [pattern for _, patterns in REASONS for pattern in patterns]
    assert [one for one in patterns if not any(re.search(one, text) for text in texts)] == []
    for file, text in ((PAGE, page(folder)), (DIFFERENCES, differences(folder))):
        if os.environ.get("EVENKEEL_UPDATE_GOLDEN") == "1":
            file.parent.mkdir(exist_ok=True)
            file.write_text(text)
        assert file.read_text() == text, f"{file.name} is out of date"


@pytest.mark.parametrize(
    ("body", "words"),
    [
        ({"id": "d", "size": 4, "state": "b", "tags": {"any": "1"}}, set()),
        ({"size": 4}, {"`id` is required"}),
        ({"id": "d", "sice": 4}, {"`sice` is not described"}),
        ({"id": "d", "size": "4"}, {"`size` is not of type integer"}),
        ({"id": "d", "kind": "y"}, {"`kind` breaks enum"}),
        ({"id": "d", "parts": [{"id": "e"}, {}]}, {"`parts[].id` is required"}),
    ],
)
def test_errors_are_found(api: OpenApi, body: dict[str, Any], words: set[str]) -> None:
    """Missing and unknown properties, wrong types and invalid values are reported with their path."""
    found = api.find("GET", "/subscriptions/s/providers/microsoft.compute/DISKS/d")
    assert found is not None
    schema = found.raw["responses"]["200"]["schema"]
    assert api.body_errors(found, schema, body) == words


@pytest.mark.parametrize(("method", "path"), [("PUT", PATH), ("GET", f"{PATH}/more"), ("GET", "/")])
def test_unknown_operations(api: OpenApi, method: str, path: str) -> None:
    """Requests with another method or path are not found."""
    assert api.find(method, path) is None
