"""What programs imported from a released version still works, and warns."""

from __future__ import annotations

import cProfile
import subprocess
import sys
from importlib import import_module

import pytest

from providers.base import ScaleSetSnapshot
from providers.moved import moved_names
from tests.harness.builders import NOW
from tests.harness.source_files import ROOT

TABLE = {**moved_names("controller"), **moved_names("providers")}


def test_old_modules_are_found() -> None:
    """A module imported by its old name has the members of the new one, and warns."""
    for old, new in TABLE.items():
        if ":" in old:
            continue
        sys.modules.pop(old, None)
        with pytest.warns(DeprecationWarning, match=new):
            found = import_module(old)
        module = import_module(new)
        for name in list(vars(module)):
            is_elsewhere = f"{old}:{name}" in TABLE or f"{old}.{name}" in TABLE
            if not name.startswith("_") and not is_elsewhere:
                assert getattr(found, name) is getattr(module, name), f"{old}.{name}"


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_old_members_are_found() -> None:
    """Each renamed class, function and constant is found by its old name in its old module."""
    for old, new in TABLE.items():
        (module, _, name), (place, _, member) = old.partition(":"), new.partition(":")
        if name:
            assert getattr(import_module(module), name) is getattr(import_module(place), member)


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_old_submodules_are_found() -> None:
    """``from OLD_PACKAGE import MODULE`` gives that module, also if the new package has another one of this name."""
    for old in TABLE:
        parent, _, name = old.rpartition(".")
        if ":" not in old:
            assert getattr(__import__(parent, fromlist=[name]), name).__name__ == old


def test_unknown_names_fail_as_usual() -> None:
    """A name that never existed is an ordinary import error, in an old module and in a new one."""
    with pytest.raises(ModuleNotFoundError):
        import_module("controller.core.nonsense")
    with pytest.raises(AttributeError, match="nonsense"):
        _ = import_module("providers.base").nonsense


def test_warning_names_the_callers_line() -> None:
    """The warning points to the import that has to be changed."""
    program = "import controller\nfrom controller.core.steps import Plan\n"
    command = [sys.executable, "-c", program]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True)  # noqa: S603 -- this very Python
    assert "<string>:2: DeprecationWarning: controller.core.steps is now" in done.stderr


def test_released_provider_builds_a_snapshot() -> None:
    """A provider written against version 0.1.0 builds snapshots with the field names of that version."""
    with pytest.warns(DeprecationWarning, match="GroupSnapshot"):
        made = import_module("providers.base").GroupSnapshot(
            NOW, group=None, instances=(), locks=()
        )
    assert isinstance(made, ScaleSetSnapshot)
    assert (made.scale_set, made.orphans, made.complete) == (None, None, True)


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_star_imports_the_old_members() -> None:
    """``from OLD_MODULE import *`` gives its members, also those that were renamed."""
    names: dict[str, object] = {}
    exec("from controller.cli.change.instance_checks import *", names)  # noqa: S102 -- a function cannot import *
    new = import_module("controller.engine.actions.instance_checks")
    assert (names["next_pass"], names["with_mark"]) == (new.next_pass, new.with_record)


def test_imports_do_not_search_the_table() -> None:
    """Python asks a forwarding module for ``__path__`` at each import from it, and the answer takes a few calls."""
    module = import_module("providers.base")
    assert not hasattr(module, "__path__")
    with cProfile.Profile() as profile:
        assert not hasattr(module, "__path__")
    assert sum(entry.callcount for entry in profile.getstats()) < 20
