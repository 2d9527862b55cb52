"""``docs/reference/scenarios.md`` describes all fields of a scenario file and all included scenarios."""

from __future__ import annotations

import dataclasses

import pytest
from pydantic.alias_generators import to_camel

from providers.simulated.world import scenario
from tests.docs.pages import DOCS, ROOT, rows

TEXT = (DOCS / "reference/scenarios.md").read_text()
KINDS = [
    kind
    for kind in vars(scenario).values()
    if isinstance(kind, type) and dataclasses.is_dataclass(kind)
]
SPELLED = {"since": "from"}
"""Fields that have another name in files, because theirs is a Python keyword."""


@pytest.mark.parametrize("kind", KINDS, ids=lambda kind: kind.__name__)
def test_fields_are_listed(kind: type) -> None:
    """Each part of a scenario has a section whose table lists its fields in order."""
    section = TEXT.partition(f"\n### {kind.__name__}\n")[2].partition("\n### ")[0]
    listed = [cells[0].strip("`") for cells in rows(section)]
    assert listed == [SPELLED.get(one.name, to_camel(one.name)) for one in dataclasses.fields(kind)]


def test_required_fields_are_marked() -> None:
    """Exactly the fields without a default are marked as required."""
    for kind in KINDS:
        section = TEXT.partition(f"\n### {kind.__name__}\n")[2].partition("\n### ")[0]
        listed = [cells[1] == "required" for cells in rows(section)]
        lacking = dataclasses.MISSING
        assert listed == [
            one.default is lacking and one.default_factory is lacking
            for one in dataclasses.fields(kind)
        ], kind.__name__


def test_included_scenarios_are_listed() -> None:
    """The table lists exactly the included scenario files."""
    section = TEXT.partition("## Included scenarios")[2].partition("\n## ")[0]
    files = {path.relative_to(ROOT).as_posix() for path in (ROOT / "specs/scenarios").iterdir()}
    assert {cells[0].strip("`") for cells in rows(section)} == files
