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
_NOT_GIVEN = object()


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
    names = {
        "_cls": cls,
        "_type": type,
        "_standard": standard,
        "_mutable": type(cls.__name__, (), {"__slots__": cls.__slots__}),
        "_set_class": vars(object)["__class__"].__set__,
    }
    given = ", ".join(f"{one.name}={one.name}" for one in fields)
    lines = [f"if _type(self) is not _cls: return _standard(self, {given})"]
    for one in fields:
        if one.default_factory is not dataclasses.MISSING:
            names[f"_new_{one.name}"] = one.default_factory
            names[f"_default_{one.name}"] = inspect.signature(standard).parameters[one.name].default
            lines.append(f"if {one.name} is _default_{one.name}: {one.name} = _new_{one.name}()")
    lines.append("_set_class(self, _mutable)")
    lines += [f"self.{one.name} = {one.name}" for one in fields]
    lines.append("self.__class__ = _cls")
    if hasattr(cls, "__post_init__"):
        lines.append("self.__post_init__()")
    keywords = [one.name for one in fields if one.kw_only]
    positional = [one.name for one in fields if not one.kw_only]
    fast = _function(["self", *positional], keywords, lines, names)
    fast.__defaults__, fast.__kwdefaults__ = standard.__defaults__, standard.__kwdefaults__
    cls.__init__ = functools.update_wrapper(fast, standard)


def replace(value: T, /, **changes: Any) -> T:
    """Return what ``dataclasses.replace`` returns."""
    return _replacer(type(value))(value, **changes)


@functools.cache
def _replacer(cls: type) -> Callable[..., Any]:
    if not _is_plain(cls) or not dataclasses.fields(cls):
        return dataclasses.replace
    fields = sorted(dataclasses.fields(cls), key=lambda one: one.kw_only)
    values = ", ".join(
        f"{one.name + '=' if one.kw_only else ''}_old.{one.name} if {one.name} is _same else {one.name}"
        for one in fields
    )
    keywords = [f"{one.name}=_same" for one in fields]
    return _function(
        ["_old"], keywords, [f"return _cls({values})"], {"_cls": cls, "_same": _NOT_GIVEN}
    )


def _is_plain(cls: type) -> bool:
    """Whether a class is a dataclass whose constructor is generated, and takes exactly its fields."""
    if "__dataclass_fields__" not in vars(cls) or "__init__" not in vars(cls):
        return False
    code = inspect.unwrap(cls.__init__).__code__
    parameters = code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]
    fields = [one.name for one in dataclasses.fields(cls)]
    return code.co_filename == "<string>" and sorted(parameters) == sorted(["self", *fields])


def _function(
    positional: list[str], keywords: list[str], lines: list[str], names: dict[str, Any]
) -> Any:
    parameters = ", ".join([*positional, "*", *keywords] if keywords else positional)
    exec("\n ".join([f"def function({parameters}):", *lines]), names)  # noqa: S102 -- names of fields
    return names["function"]
