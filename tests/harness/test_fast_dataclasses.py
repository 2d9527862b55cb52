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


def test_unusual_classes_are_not_changed() -> None:
    """A class keeps its constructor if that is its own, or takes more or less than its fields."""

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

    @dataclass(frozen=True, slots=True)
    class Less:
        count: int
        zone: str = ""
        hidden: int = field(default=0, init=False)

    for cls in (Base, More, Less):
        before = cls.__init__
        speed_up_constructor(cls)
        assert cls.__init__ is before
        assert replace(cls(1), count=2) == cls(2)
