"""Imports at the start of a daemon what commands import when they need it.

A daemon runs for months. If its installation is upgraded or removed meanwhile, a later import fails or mixes two versions.
"""

from __future__ import annotations

import pkgutil
from importlib import import_module
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator

OF_DAEMON = (
    "controller.core",
    "controller.engine",
    "controller.formats",
    "controller.sources",
    "controller.spec",
    "msgspec.json",
    "rich.cells",
    "tenacity",
)
"""Modules, and Evenkeel's packages with all their modules. A test checks that no late import is missing."""

_LEFT_OUT = frozenset(
    {
        "controller.importing",
        "controller.engine.spot_notices",
        "providers.azure.http.identity",
        "providers.azure.leases",
    }
)
"""They need large libraries. A daemon that uses them imports them at its start."""


def preload(*names: str) -> None:
    """Import these modules and packages."""
    for name in names:
        for module in modules_of(name):
            import_module(module)


def modules_of(name: str) -> Iterator[str]:
    """Yield the name, and for a package of Evenkeel the names of all modules in it."""
    if name in _LEFT_OUT:
        return
    yield name
    if name.startswith(("controller.", "providers.")):
        for found in pkgutil.iter_modules(getattr(import_module(name), "__path__", ()), f"{name}."):
            yield from modules_of(found.name)
