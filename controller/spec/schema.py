"""Build the JSON Schema of a spec, for editors and for validation without Evenkeel.

Descriptions are the docstrings of the models' fields. They are read from the source code only here,
so that importing the models stays fast.
"""

from __future__ import annotations

import ast
import inspect
import textwrap
from itertools import pairwise
from typing import TYPE_CHECKING, cast

from pydantic import BaseModel

from controller.spec.defaults_file import NOT_SHARED
from controller.spec.editor_schema import with_inheritance
from controller.spec.model.base import SpecModel, field_aliases
from controller.spec.model.fleet import API_VERSION, KIND, FleetDocument
from controller.spec.model.lookup import models_in

if TYPE_CHECKING:
    from providers.base import Json

DIALECT = "https://json-schema.org/draft/2020-12/schema"
SCHEMA_ID = "fleet.schema.json"
"""Relative to wherever the file is kept, because the schema is published at no address."""

_EXAMPLE: dict[str, Json] = {
    "apiVersion": API_VERSION,
    "kind": KIND,
    "metadata": {"name": "web"},
    "spec": {
        "azure": {
            "subscription": "00000000-0000-0000-0000-000000000000",
            "resourceGroup": "web-rg",
            "location": "westeurope",
        },
        "replicas": 3,
        "placement": {"zones": ["1", "2", "3"]},
        "sizes": ["Standard_D2s_v5"],
        "template": {
            "image": {"publisher": "Canonical", "offer": "ubuntu-24_04-lts", "sku": "server"},
            "sshPublicKeys": ["ssh-ed25519 AAAA ops"],
            "network": {
                "subnet": "/subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/web-rg"
                "/providers/Microsoft.Network/virtualNetworks/web/subnets/web",
                "outbound": "natGateway",
            },
        },
    },
}


def spec_schema() -> dict[str, Json]:
    """Build the JSON Schema (2020-12) of one document: a fleet, or the defaults of several."""
    return with_inheritance(complete_schema(), NOT_SHARED)


def complete_schema() -> dict[str, Json]:
    """Build the JSON Schema of a fleet that inherits nothing."""
    made = cast("dict[str, Json]", FleetDocument.model_json_schema(by_alias=True))
    definitions = cast("dict[str, dict[str, Json]]", made.pop("$defs"))
    models = {model.__name__: model for model in models_in(FleetDocument)}
    described: dict[str, Json] = {
        name: _simplified(
            _with_descriptions(definition, models[name]) if name in models else definition
        )
        for name, definition in sorted(definitions.items())
    }
    root = cast("dict[str, Json]", _simplified(_with_descriptions(made, FleetDocument)))
    return {
        "$schema": DIALECT,
        "$id": SCHEMA_ID,
        **root,
        "title": "Evenkeel fleet",
        "examples": [_EXAMPLE],
        "$defs": described,
    }


def field_descriptions(model: type[BaseModel]) -> dict[str, str]:
    """Return the docstring of each field of ``model``, including inherited ones, by alias."""
    descriptions: dict[str, str] = {}
    for above in reversed(model.__mro__):
        if issubclass(above, BaseModel) and above is not BaseModel:
            descriptions |= _own_descriptions(above)
    return {
        alias: descriptions[name]
        for name, alias in field_aliases(model).items()
        if name in descriptions
    }


def _own_descriptions(model: type[BaseModel]) -> dict[str, str]:
    tree = ast.parse(textwrap.dedent(inspect.getsource(model)))
    body = cast("ast.ClassDef", tree.body[0]).body
    descriptions: dict[str, str] = {}
    for statement, following in pairwise(body):
        if isinstance(statement, ast.AnnAssign) and isinstance(following, ast.Expr):
            name = cast("ast.Name", statement.target).id
            descriptions[name] = str(cast("ast.Constant", following.value).value)
    return descriptions


def _with_descriptions(definition: dict[str, Json], model: type[SpecModel]) -> dict[str, Json]:
    descriptions = field_descriptions(model)
    properties = cast("dict[str, dict[str, Json]]", definition["properties"])
    for alias, schema in properties.items():
        if alias in descriptions:
            schema["description"] = descriptions[alias]
            schema["markdownDescription"] = descriptions[alias]
    return definition


def _simplified(schema: Json) -> Json:
    """Remove pydantic's titles, null types, and defaults that are null or mappings."""
    if isinstance(schema, list):
        return [_simplified(entry) for entry in schema]
    if not isinstance(schema, dict):
        return schema
    kept = {
        name: value if name in {"examples", "default", "const", "enum"} else _simplified(value)
        for name, value in schema.items()
        if not (name == "title" and isinstance(value, str))
        and not (name == "default" and (value is None or isinstance(value, dict)))
    }
    choices = kept.get("anyOf")
    if isinstance(choices, list):
        choices = [choice for choice in choices if choice != {"type": "null"}]
        if len(choices) == 1 and isinstance(choices[0], dict):
            del kept["anyOf"]
            return choices[0] | kept
        kept["anyOf"] = choices
    return kept
