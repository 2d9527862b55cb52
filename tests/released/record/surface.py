"""Records what programs can use: environment variables, and Python names that README and docs give."""

from __future__ import annotations

import re
from importlib import import_module
from typing import TYPE_CHECKING, Any, Protocol

import click

from tests.harness.source_files import ROOT
from tests.released.probes.command_line import command_tree
from tests.released.probes.python_names import exists

if TYPE_CHECKING:
    from collections.abc import Iterator

_NAME = re.compile(r"`((?:controller|providers)(?:[./]\w+)+)")
_CONTRACT = ("providers.base", "providers.errors")
"""What a provider of one's own imports."""

_FIXTURES = {"controller.cli.pytest_plugin": ["azure_compute"]}
"""What the docs name without its module."""

_VALUES = {
    "EVENKEEL_CONFIG": "none",
    "EVENKEEL_HEAD": "1:00",
    "EVENKEEL_LISTEN": "127.0.0.1:9999",
    "EVENKEEL_SERVER": "http://127.0.0.1:1",
    "EVENKEEL_ARM_URL": "http://127.0.0.1:1",
}
"""Valid values where neither a number nor a word will do."""


def surface() -> dict[str, Any]:
    """Return the variables with a valid value each, and Python names by module."""
    contract = {name: sorted(_defined_names(name)) for name in _CONTRACT}
    python = {**_documented_names(), **_FIXTURES, **contract}
    return {"variables": dict(_variables()), "python": python}


def _documented_names() -> dict[str, list[str]]:
    """Return the modules and names that README and docs mention and that exist."""
    found: dict[str, list[str]] = {}
    for page in [ROOT / "README.md", *(ROOT / "docs").rglob("*.md")]:
        for written in _NAME.findall(page.read_text()):
            module = written.removesuffix(".py").replace("/", ".")
            place, _, name = module.rpartition(".")
            if exists(module, ""):
                found.setdefault(module, [])
            elif exists(place, name):
                found.setdefault(place, []).append(name)
    return {module: sorted({*names}) for module, names in found.items()}


def _defined_names(module: str) -> Iterator[str]:
    """Yield the public classes and functions of a module, and the methods of its protocols."""
    for name, found in vars(import_module(module)).items():
        if name[0] != "_" and getattr(found, "__module__", "") == module:
            yield name
            if Protocol in getattr(found, "__bases__", ()):
                yield from (f"{name}.{method}" for method in vars(found) if method[0] != "_")


def _variables() -> Iterator[tuple[str, str]]:
    for context in command_tree():
        for option in context.command.params:
            if isinstance(option, click.Option) and isinstance(option.envvar, str):
                yield option.envvar, _VALUES.get(option.envvar, _valid_value(option))


def _valid_value(option: click.Option) -> str:
    if isinstance(option.type, click.Choice):
        return str(option.type.choices[-1])
    if option.is_flag or option.count:
        return "1"
    return "30" if option.type.name.startswith(("integer", "float")) else "x"
