"""Old names of modules, classes and functions of released versions: they keep working, and warn.

The table is in ``moved.tsv`` beside each package: old and new dotted names, one pair a line. A module that exists
under an old name forwards its old members and submodules by ``__getattr__ = moved.forward(__name__)``.
"""

from __future__ import annotations

import sys
import warnings
from functools import cache
from importlib import import_module
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence


@cache
def moved_names(package: str) -> dict[str, str]:
    """New dotted names by old ones: ``a.b`` is a module, ``a.b:C`` a class, function or constant of it."""
    text = (Path(__file__).parent.parent / package / "moved.tsv").read_text(encoding="utf-8")
    rows = (line.partition("\t") for line in text.splitlines() if not line.startswith("#"))
    return {old: new for old, _, new in rows}


@cache
def _old_packages(package: str) -> frozenset[str]:
    """The names that had submodules. Python asks for ``__path__`` at each ``from MODULE import``, so this must be fast."""
    return frozenset(old.rpartition(".")[0] for old in moved_names(package) if ":" not in old)


def forward(module: str) -> Callable[[str], object]:
    """Return a ``__getattr__`` for a module: renamed members are found under their old names."""

    def find(name: str) -> object:
        names = _table_of(module)
        if name == "__path__" and module in _old_packages(module.partition(".")[0]):
            # The module was a package. Python looks for submodules only in a module with this attribute.
            return []
        if f"{module}:{name}" in names:
            place, _, member = names[f"{module}:{name}"].partition(":")
            _warn(f"{module}.{name}", f"{place}.{member}")
            return getattr(import_module(place), member)
        if f"{module}.{name}" in names:
            return import_module(f"{module}.{name}")
        raise AttributeError(f"module {module!r} has no attribute {name!r}")

    return find


def _table_of(module: str) -> dict[str, str]:
    return moved_names(module.partition(".")[0])


class _OldModule(ModuleType):
    """A module under its old name. Members are looked up when they are used."""

    def __getattr__(self, name: str) -> object:
        old, names = self.__name__, _table_of(self.__name__)
        if name == "__all__":
            return _public_members(old)
        if name.startswith("__") or f"{old}:{name}" in names or f"{old}.{name}" in names:
            return forward(old)(name)
        return getattr(import_module(names[old]), name)


def _public_members(module: str) -> list[str]:
    """Return the names that ``import *`` takes from an old module."""
    names = _table_of(module)
    new = vars(import_module(names[module]))
    kept = [name for name in new if name in new.get("__all__", new) and not name.startswith("_")]
    renamed = [old.partition(":")[2] for old in names if old.startswith(f"{module}:")]
    return [*kept, *renamed]


class _Finder(MetaPathFinder, Loader):
    """Finds modules by their old names. It comes last on ``sys.meta_path``, so it never hides an existing module."""

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Return a spec for an old name, None for any other."""
        del path, target
        package = fullname.partition(".")[0]
        if package not in {"controller", "providers"} or fullname not in moved_names(package):
            return None
        return ModuleSpec(fullname, self, is_package=True)

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        """Return the stand-in for an old module."""
        return _OldModule(spec.name)

    def exec_module(self, module: ModuleType) -> None:
        """Import the new module, so that a missing one fails here, and warn."""
        new = _table_of(module.__name__)[module.__name__]
        _warn(module.__name__, new)
        import_module(new)


def _warn(old: str, new: str) -> None:
    warnings.warn(f"{old} is now {new}", DeprecationWarning, stacklevel=3)


def install() -> None:
    """Let old module names be found."""
    if not any(isinstance(finder, _Finder) for finder in sys.meta_path):
        sys.meta_path.append(_Finder())
