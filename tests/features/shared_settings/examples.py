"""The examples of docs/getting-started/specs.md, and specs that use them."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

from controller.spec.compile import compile_specs
from controller.spec.yaml.nodes import to_python
from controller.spec.yaml.source import SourceFile
from controller.spec.yaml.syntax import compose
from tests.docs.pages import DOCS, blocks
from tests.harness.builders import SUBSCRIPTION
from tests.harness.running_fleet import SIZES, template

if TYPE_CHECKING:
    from controller.spec.compile import SpecSet


def example(word: str) -> Any:
    """The fields of the example that has this word."""
    text = next(one.text for one in blocks(DOCS / "getting-started/specs.md") if word in one.text)
    return to_python(compose(text).documents[0].root)


def spec(name: str = "web", group: str = "web-rg", **fields: Any) -> SourceFile:
    """The file of a fleet. None removes a field."""
    azure = {"subscription": SUBSCRIPTION, "resourceGroup": group, "location": "westeurope"}
    every = {"azure": azure, "replicas": 3, "sizes": SIZES, "template": template(), **fields}
    document = {
        "apiVersion": "evenkeel/v1alpha1",
        "kind": "Fleet",
        "metadata": {"name": name},
        "spec": {key: value for key, value in every.items() if value is not None},
    }
    return SourceFile(f"{name}.yaml", json.dumps(document).encode())


def compiled(**fields: Any) -> SpecSet:
    """The result of compiling one fleet."""
    return compile_specs([spec(**fields)])
