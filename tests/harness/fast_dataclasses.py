"""Faster equivalents of the constructors of frozen dataclasses and of ``dataclasses.replace``.

The standard ones take a seventh of the time of a simulation: a constructor calls ``object.__setattr__`` for each field,
and ``replace`` inspects the class on each call. ``make thorough`` and runs of single tests use the standard ones.
"""

from __future__ import annotations

import dataclasses
import functools
import inspect
import sys
from typing import TYPE_CHECKING, Any, TypeVar

if TYPE_CHECKING:
    from collections.abc import Callable

T = TypeVar("T")

PACKAGES = ("controller.", "providers.", "tests.harness.")
_MIN_FIELDS = 3
"""With fewer fields the standard constructor is as fast."""
_MUTABLE: dict[type, type] = {}
"""For each class with a faster constructor, a class with the same slots that is not frozen."""


def speed_up_dataclasses() -> None:
    """Use the faster functions in all modules of the project that are imported."""
    for name, module in list(sys.modules.items()):
        if not name.startswith(PACKAGES):
            continue
        if vars(module).get("replace") is dataclasses.replace:
            vars(module)["replace"] = replace
        for value in list(vars(module).values()):
            if isinstance(value, type) and value.__module__ == name:
                speed_up_constructor(value)


def speed_up_constructor(cls: type) -> None:
    """Give a frozen dataclass with slots and no base class a faster constructor. Other classes are not changed.

    While its fields are set, the object belongs to a class with the same slots that is not frozen.
    """
    if not _is_plain(cls) or not cls.__dataclass_params__.frozen or cls.__bases__ != (object,):
        return
    fields, standard = dataclasses.fields(cls), cls.__init__
    if (
        "__slots__" not in vars(cls)
        or len(fields) < _MIN_FIELDS
        or hasattr(standard, "__wrapped__")
    ):
        return
    _MUTABLE[cls] = type(cls.__name__, (), {"__slots__": cls.__slots__})
    names = {"_type": type, "_standard": standard, "_set_class": vars(object)["__class__"].__set__}
    arguments = _arguments(cls)
    values = {one.name: one.name for one in arguments}
    for one in arguments:
        if one.default_factory is not dataclasses.MISSING:
            names[f"_default_{one.name}"] = inspect.signature(standard).parameters[one.name].default
            values[one.name] = (
                f"_new_{one.name}() if {one.name} is _default_{one.name} else {one.name}"
            )
    given = ", ".join(f"{one.name}={one.name}" for one in arguments)
    lines = [
        f"if _type(self) is not _cls: return _standard(self, {given})",
        "_set_class(self, _mutable)",
        *_assignments(cls, values, names),
    ]
    keywords = [one.name for one in arguments if one.kw_only]
    positional = [one.name for one in arguments if not one.kw_only]
    fast = _function(["self", *positional], keywords, lines, names)
    fast.__defaults__, fast.__kwdefaults__ = standard.__defaults__, standard.__kwdefaults__
    cls.__init__ = functools.update_wrapper(fast, standard)


def replace(value: T, /, **changes: Any) -> T:
    """Return what ``dataclasses.replace`` returns."""
    return _replacer(type(value), *changes)(value, **changes)


@functools.cache
def _replacer(cls: type, *changed: str) -> Callable[..., Any]:
    """Return a function that copies an object of this class with new values for these fields."""
    if not _is_plain(cls):
        return dataclasses.replace
    values = {one.name: f"_old.{one.name}" for one in _arguments(cls)}
    if not changed or not values.keys() >= set(changed):
        return dataclasses.replace
    values |= {name: name for name in changed}
    names: dict[str, Any] = {"_cls": cls}
    if cls in _MUTABLE:
        lines = ["self = _mutable()", *_assignments(cls, values, names), "return self"]
    else:
        lines = [f"return _cls({', '.join(f'{name}={one}' for name, one in values.items())})"]
    return _function(["_old"], list(changed), lines, names)


def _assignments(cls: type, values: dict[str, str], names: dict[str, Any]) -> list[str]:
    """Return the lines that set all fields of the mutable ``self`` and freeze it, and add what they use to ``names``."""
    names |= {"_cls": cls, "_mutable": _MUTABLE[cls]}
    lines = []
    for one in dataclasses.fields(cls):
        names[f"_new_{one.name}"] = one.default_factory
        if one.init:
            lines.append(f"self.{one.name} = {values[one.name]}")
        elif one.default_factory is not dataclasses.MISSING:
            lines.append(f"self.{one.name} = _new_{one.name}()")
        elif one.default is not dataclasses.MISSING:
            names[f"_default_{one.name}"] = one.default
            lines.append(f"self.{one.name} = _default_{one.name}")
    lines.append("self.__class__ = _cls")
    if hasattr(cls, "__post_init__"):
        lines.append("self.__post_init__()")
    return lines


def _arguments(cls: type) -> list[dataclasses.Field[Any]]:
    return [one for one in dataclasses.fields(cls) if one.init]


def _is_plain(cls: type) -> bool:
    """Whether a class is a dataclass whose constructor is generated, and takes only fields."""
    if "__dataclass_fields__" not in vars(cls) or "__init__" not in vars(cls):
        return False
    code = inspect.unwrap(cls.__init__).__code__
    parameters = code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]
    fields = [one.name for one in _arguments(cls)]
    return code.co_filename == "<string>" and sorted(parameters) == sorted(["self", *fields])


def _function(
    positional: list[str], keywords: list[str], lines: list[str], names: dict[str, Any]
) -> Any:
    parameters = ", ".join([*positional, "*", *keywords] if keywords else positional)
    exec("\n ".join([f"def function({parameters}):", *lines]), names)  # noqa: S102 -- names of fields
    return names["function"]
