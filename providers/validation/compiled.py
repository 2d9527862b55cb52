"""The compiled module of pydantic-core, loaded without its package.

The package also defines a hundred ``TypedDict`` classes for type checkers, which takes longer than the start of Python.
"""

import sys
from importlib import import_module
from importlib.machinery import PathFinder
from importlib.util import find_spec, module_from_spec
from types import ModuleType
from typing import TYPE_CHECKING

__all__ = [
    "PydanticCustomError",
    "SchemaSerializer",
    "SchemaValidator",
    "ValidationError",
    "from_json",
]

_PACKAGE = "pydantic_core"
_COMPILED = "pydantic_core._pydantic_core"


def _load() -> ModuleType:
    """Return the compiled module; the package if that is already imported or has another layout."""
    package = None if _PACKAGE in sys.modules else find_spec(_PACKAGE)
    found = package and PathFinder.find_spec(_COMPILED, package.submodule_search_locations)
    if found is None or found.loader is None:
        return import_module(_PACKAGE)
    # If the package is imported later, it uses this module.
    module = sys.modules[_COMPILED] = module_from_spec(found)
    found.loader.exec_module(module)
    return module


if TYPE_CHECKING:
    from pydantic_core import (
        PydanticCustomError,
        SchemaSerializer,
        SchemaValidator,
        ValidationError,
        from_json,
    )
else:
    _core = _load()
    PydanticCustomError = _core.PydanticCustomError
    SchemaSerializer = _core.SchemaSerializer
    SchemaValidator = _core.SchemaValidator
    ValidationError = _core.ValidationError
    from_json = _core.from_json
