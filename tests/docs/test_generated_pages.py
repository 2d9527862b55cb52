"""Generated pages are up to date."""

from __future__ import annotations

import ast
import dataclasses
from typing import TYPE_CHECKING

import pytest

from controller.cli.output.exit_codes import Exit
from controller.spec import values
from tests.docs.commands_reference import commands_reference
from tests.docs.config_reference import config_reference
from tests.docs.generated import check_page, check_parts
from tests.docs.pages import ROOT, rows
from tests.docs.reference_tables import TABLES
from tests.docs.spec_reference import AT_VALIDATION, field_paths, spec_reference

if TYPE_CHECKING:
    from collections.abc import Callable

pytestmark = pytest.mark.slow

UNUSED = {
    "Quorum.voters": "Quorum.voters",
    "Quorum.zone_loss_safe": "Quorum.zoneLossSafe",
}
"""Values of a fleet that only ``controller/spec`` reads, and their fields."""


@pytest.mark.parametrize(
    ("page", "make"),
    [
        ("reference/spec.md", spec_reference),
        ("reference/commands.md", commands_reference),
        ("reference/config.md", config_reference),
    ],
)
def test_page_is_current(page: str, make: Callable[[], str]) -> None:
    """The page is up to date; EVENKEEL_UPDATE_GOLDEN=1 rewrites it."""
    check_page(page, make())


@pytest.mark.parametrize("page", TABLES)
def test_tables_are_current(page: str) -> None:
    """The tables between the marks of the page are up to date; EVENKEEL_UPDATE_GOLDEN=1 rewrites them."""
    check_parts(page, TABLES[page]())


def test_every_exit_code_is_listed() -> None:
    """The page of commands lists all exit codes in order."""
    text = commands_reference().partition("## Exit codes")[2]
    assert [int(cells[0]) for cells in rows(text)] == [code.value for code in Exit]


def test_paths_of_nested_fields() -> None:
    """Nested fields and fields of lists have paths."""
    assert field_paths() >= {
        "apiVersion",
        "spec.placement.zones",
        "spec.template.dataDisks[].lun",
        "spec.pools[].template.nics[].publicIp.prefix",
    }


def test_unused_fields_are_marked() -> None:
    """Exactly the fields that nothing outside of ``controller/spec`` reads are documented as used for validation only."""
    written = [
        (kind.__name__, field.name)
        for kind in vars(values).values()
        if isinstance(kind, type) and dataclasses.is_dataclass(kind)
        for field in dataclasses.fields(kind)
    ]
    read = _attributes_read()
    idle = {f"{kind}.{name}" for kind, name in written if name not in read}
    assert idle == set(UNUSED)
    assert set(UNUSED.values()) <= set(AT_VALIDATION)


def _attributes_read() -> set[str]:
    """Return the names of all attributes that the controller reads outside of ``controller/spec``."""
    modules = [
        path
        for path in (ROOT / "controller").rglob("*.py")
        if path.relative_to(ROOT).parts[1] != "spec"
    ]
    return {
        node.attr
        for path in modules
        for node in ast.walk(ast.parse(path.read_text()))
        if isinstance(node, ast.Attribute)
    }
