"""Python modules and names that README and docs give to programs."""

from __future__ import annotations

import json
import warnings
from functools import reduce
from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from pathlib import Path


def python_names(release: Path) -> dict[str, Any]:
    """Import every module, and find in it every name."""
    modules = json.loads((release / "surface.json").read_text())["python"]
    names = [(module, name) for module in modules for name in ["", *modules[module]]]
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", DeprecationWarning)
        found = [f"{module} {name}".strip() for module, name in names if exists(module, name)]
    return {"found": {"at least": found}}


def exists(module: str, name: str) -> bool:
    """Whether a module can be imported and has a name, which may have dots."""
    try:
        reduce(getattr, filter(None, name.split(".")), import_module(module))
    except ImportError, AttributeError:
        return False
    return True
