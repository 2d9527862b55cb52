"""``docs/reference/scenarios.md`` describes all fields of a scenario file and all included scenarios."""

from __future__ import annotations

import dataclasses
from typing import get_args

from pydantic.alias_generators import to_camel

from providers.simulated.world.scenario import Scenario
from tests.docs.pages import DOCS, ROOT, rows

TEXT = (DOCS / "reference/scenarios.md").read_text()


def name_in_file(field: dataclasses.Field[object]) -> str:
    return "from" if field.name == "since" else to_camel(field.name)


def as_listed(field: dataclasses.Field[object]) -> str:
    """The name of a field, in bold if it has no default."""
    is_required = field.default is field.default_factory is dataclasses.MISSING
    return f"**`{name_in_file(field)}`**" if is_required else f"`{name_in_file(field)}`"


def test_fields_are_listed() -> None:
    """The tables have each key of a scenario, and for each list the fields of its entries."""
    listed = {cells[0].strip("`"): cells[1] for cells in rows(TEXT.partition("## Fields")[2])}
    keys = dataclasses.fields(Scenario)
    assert listed.keys() == set(map(name_in_file, keys))
    entries = {name_in_file(key): next(iter(get_args(key.type)), None) for key in keys}
    lists = {key: kind for key, kind in entries.items() if dataclasses.is_dataclass(kind)}
    assert len(lists) > 20
    for key, kind in lists.items():
        assert listed[key] == ", ".join(map(as_listed, dataclasses.fields(kind)))


def test_included_scenarios_are_listed() -> None:
    """The table lists exactly the included scenario files."""
    section = TEXT.partition("## Included scenarios")[2].partition("\n## ")[0]
    files = {path.relative_to(ROOT).as_posix() for path in (ROOT / "specs/scenarios").iterdir()}
    assert {cells[0].strip("`") for cells in rows(section)} == files
