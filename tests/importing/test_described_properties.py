"""Each property in Microsoft's OpenAPI models counts for ``import``. A list of them is kept, so that no run skips this."""

from __future__ import annotations

import json
import os
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from controller.importing import left_over
from controller.importing.file_inventory import inventories_in
from controller.importing.fleet_spec import describe
from controller.importing.inventory import CannotImportError
from tests.harness.conformance.corpus_gate import the_checkout
from tests.harness.conformance.openapi import Checkout
from tests.importing.existing_sets import SETS, VMS
from tests.importing.test_accounting import ADDRESS_ID, DISK_ID, NIC_ID, PARTS, resources

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.slow

LISTED = Path(__file__).parent / "described_properties.tsv"
MODELS = {
    "web": (f"{SETS}/web", "2024-07-01"),
    "vm": (f"{VMS}/db-1", "2024-07-01"),
    "extension": (f"{VMS}/db-1/extensions/a", "2024-07-01"),
    "nic": (NIC_ID, "2023-11-01"),
    "address": (ADDRESS_ID, "2023-11-01"),
    "disk": (DISK_ID, "2023-04-02"),
}
"""The id and api-version of each resource, by its name in ``resources``."""
SAMPLES = {"boolean": [True, False], "integer": [2], "number": [0.5], "object": [{"a": "b"}]}
NAMES = ("id", "name", "type", "location", "tags", "zones", "primary")
"""What identifies or places a part. The fleet has its own names, tags and zones."""
ONLY_WITH = ("evictionPolicy", "maxPrice", "adminPassword")
"""What has an effect only with Spot, or with a login by password."""


def properties(schema: Any, path: str) -> Iterator[tuple[str, list[Any]]]:
    """Yield the path of each value in a model, with values that it can have."""
    inner = schema.get("properties", {})
    # The models of networks describe each reference as the whole resource.
    is_other_resource = "etag" in inner and path.startswith(("nic.", "address."))
    if is_other_resource and path != "nic.properties.ipConfigurations.0":
        yield f"{path}.id", ["unusual"]
    elif inner:
        for name in (name for name in inner if name not in {"instanceView", "resources"}):
            yield from properties(inner[name], f"{path}.{name}")
    elif "items" in schema:
        yield from properties(schema["items"], f"{path}.0")
    else:
        yield path, schema.get("enum") or SAMPLES.get(schema.get("type"), ["unusual"])


def test_list_matches_the_documents() -> None:
    """The list has the properties of the models. EVENKEEL_UPDATE_GOLDEN=1 rewrites it."""
    api, text = Checkout(the_checkout()), ""
    for name, (arm_id, version) in MODELS.items():
        described = api.find_version("PUT", arm_id, version)
        assert described is not None, name
        for path, values in properties(api.request_schema(described), name):
            text += f"{path}\t{json.dumps(values)}\n"
    if os.environ.get("EVENKEEL_UPDATE_GOLDEN") == "1":
        LISTED.write_text(text)
    assert LISTED.read_text() == text


def outcome(changes: dict[str, Any]) -> str:
    """Return the specs of both scale sets with all that is said about them, before they are validated."""
    try:
        found = inventories_in(resources(**changes), "main.json")
        drafts = [describe(one, "x") for one in found]
    except CannotImportError as error:
        return str(error)
    return repr([(one.document, one.warnings, one.remarks) for one in drafts])


@pytest.mark.parametrize("name", MODELS)
def test_each_described_property_counts(name: str) -> None:
    """Each property changes the spec, is reported with its path, or is on the list of harmless ones."""
    base = PARTS | {"disk.sku.name": "PremiumV2_LRS"} if name in PARTS else {}
    usual, silent = outcome(base), []
    ends = (*left_over.STATE, *left_over.OF_ONE_VM, *NAMES, *ONLY_WITH)
    harmless = tuple(f".{end}" for end in ends)
    of_disk = tuple(f"disk.{path}" for path in left_over.OF_A_DISK)
    rows = (line.split("\t") for line in LISTED.read_text().splitlines())
    described = {path: json.loads(values) for path, values in rows if path.startswith(f"{name}.")}
    for path, values in described.items():
        if path.startswith(of_disk):
            continue
        outcomes = [outcome(base | {path: value}) for value in values]
        # One of several values can be the default.
        if outcomes.count(usual) > (len(values) > 1) and not path.removesuffix(".0").endswith(
            harmless
        ):
            silent.append(path)
        # VM applications are copied as they are.
        if values == [True, False] and "galleryApplications" not in path:
            assert [outcome(base | {path: text}) for text in ("true", "False")] == outcomes, path
    assert (silent, bool(described)) == ([], True)
