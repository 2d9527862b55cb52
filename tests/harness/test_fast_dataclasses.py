"""The faster constructors and ``replace`` do what the standard ones do."""

from __future__ import annotations

import dataclasses
import inspect
from dataclasses import InitVar, dataclass, field

import pytest

from tests.harness.fast_dataclasses import replace, speed_up_constructor


def new_class() -> type:
    @dataclass(frozen=True, slots=True)
    class Vm:
        name: str
        zone: str = field(default="1", kw_only=True)
        disks: int = 1
        tags: list[str] = field(default_factory=list)

        def __post_init__(self) -> None:
            if self.disks < 0:
                raise ValueError("disks")

    return Vm


@pytest.mark.parametrize("is_fast", [False, True])
def test_frozen_class_behaves_as_before(is_fast: bool) -> None:
    """Defaults, keywords, checks, errors, subclasses and the signature are the same with both constructors."""
    cls, change = new_class(), replace if is_fast else dataclasses.replace
    standard, signature = cls.__init__, inspect.signature(cls)
    if is_fast:
        speed_up_constructor(cls)
    assert (cls.__init__ is not standard, inspect.signature(cls)) == (is_fast, signature)
    vm = cls("a", 2, zone="3")
    assert (type(vm), dataclasses.astuple(vm)) == (cls, ("a", "3", 2, []))
    assert dataclasses.astuple(change(vm, name=None, tags=["x"])) == (None, "3", 2, ["x"])
    assert cls("a").tags is not cls("a").tags
    child = type("Child", (cls,), {})
    copy = change(child("b", zone="2"), disks=3)
    assert (type(copy), dataclasses.astuple(copy)) == (child, ("b", "2", 3, []))
    with pytest.raises(dataclasses.FrozenInstanceError):
        vm.name = "b"
    with pytest.raises(ValueError, match="disks"):
        change(vm, disks=-1)
    with pytest.raises(TypeError, match="size"):
        change(vm, size=1)
    with pytest.raises(TypeError, match="name"):
        cls()


@pytest.mark.parametrize("is_fast", [False, True])
def test_fields_without_arguments_start_anew(is_fast: bool) -> None:
    """A field that the constructor does not take gets its default or computed value, also in a changed copy."""

    @dataclass(frozen=True, slots=True)
    class Fleet:
        count: int
        twice: int = field(init=False)
        level: int = field(default=7, init=False)
        results: list[str] = field(default_factory=list, init=False)

        def __post_init__(self) -> None:
            object.__setattr__(self, "twice", 2 * self.count)

    standard, change = Fleet.__init__, replace if is_fast else dataclasses.replace
    if is_fast:
        speed_up_constructor(Fleet)
    assert (Fleet.__init__ is not standard) == is_fast
    fleet = Fleet(1)
    fleet.results.append("x")
    assert dataclasses.astuple(fleet) == (1, 2, 7, ["x"])
    assert dataclasses.astuple(change(fleet, count=2)) == (2, 4, 7, [])
    with pytest.raises((TypeError, ValueError), match="twice"):
        change(fleet, twice=1)


def test_unusual_classes_are_not_changed() -> None:
    """A class keeps its constructor if that is its own, or takes more than its fields."""

    @dataclass(frozen=True, slots=True)
    class Base:
        count: int
        zone: str = ""
        size: str = ""

    def own(self: Base, count: int, zone: str = "", size: str = "") -> None:
        standard(self, count + 1, zone, size)

    standard, Base.__init__ = Base.__init__, own

    @dataclass(frozen=True, slots=True)
    class More:
        count: int
        zone: str = ""
        size: str = ""
        extra: InitVar[int] = 0

    for cls in (Base, More):
        before = cls.__init__
        speed_up_constructor(cls)
        assert cls.__init__ is before
        assert replace(cls(1), count=2) == cls(2)
