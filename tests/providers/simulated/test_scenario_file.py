"""Scenario files: what is read, and how mistakes are reported."""

from __future__ import annotations

from pathlib import Path

import pytest

from providers.simulated.scenario_file import (
    MAX_BYTES,
    ScenarioError,
    from_document,
    parse_scenario,
    read_scenario,
    to_document,
)
from providers.simulated.world.scenario import Call, CallFailure, CallFault, CapacityLimit, Scenario

HEAD = "apiVersion: evenkeel/v1alpha1\nkind: Scenario\n"
EXAMPLES = sorted(Path(__file__).parents[3].joinpath("specs/scenarios").glob("*.yaml"))


def test_example_scenarios_exist() -> None:
    """At least four example scenarios are included."""
    assert len(EXAMPLES) >= 4


@pytest.mark.parametrize("path", EXAMPLES, ids=lambda path: path.stem)
def test_example_scenario(path: Path) -> None:
    """Each example scenario is valid, starts with a comment, and can be saved and loaded."""
    scenario = read_scenario(path)
    assert scenario != Scenario()
    assert path.read_text(encoding="utf-8").startswith("# ")
    assert from_document(to_document(scenario)) == scenario


def test_fields_are_read() -> None:
    """Fields in camelCase become the settings of a region."""
    text = f"""{HEAD}spec:
  listLag: 2.5
  quotas: {{cores: 30}}
  capacity: [{{zone: "2", instances: 0, from: 5, until: 9}}]
  failures: [{{call: putGroup, error: throttled, retryAfter: 7}}]
"""
    assert parse_scenario(text) == Scenario(
        list_lag=2.5,
        quotas={"cores": 30},
        capacity=(CapacityLimit(0, zone="2", since=5, until=9),),
        failures=(CallFault(Call.PUT_GROUP, CallFailure.THROTTLED, retry_after=7),),
    )


@pytest.mark.parametrize(
    "text", [HEAD, f"{HEAD}spec:\n", f"{HEAD}metadata: {{name: x}}\nspec: {{}}\n"]
)
def test_empty_scenario(text: str) -> None:
    """A scenario without settings has no faults."""
    assert parse_scenario(text) == Scenario()


MISTAKES = [
    ("", "s.yaml: a scenario must be a mapping with apiVersion, kind, metadata and spec"),
    ("kind: Scenario", "s.yaml:1:1: apiVersion must be evenkeel/v1alpha1"),
    ("apiVersion: evenkeel/v1alpha1\nkind: Fleet", "s.yaml:2:1: kind must be Scenario"),
    (f"{HEAD}listLag: 3", "s.yaml:3:1: unknown field 'listLag'; put settings under spec"),
    (
        f"{HEAD}spec:\n  lag: 3",
        "s.yaml:4:3: spec.lag: unknown field; remove it or correct its name",
    ),
    (
        f"{HEAD}spec:\n  listLag: -1",
        "s.yaml:4:3: spec.listLag: this should be greater than or equal to 0",
    ),
    (
        f"{HEAD}spec:\n  zoneOutages:\n  - {{zone: 2}}",
        "s.yaml:5:6: spec.zoneOutages.0.zone: this must be text; put it in quotes",
    ),
    (
        f"{HEAD}spec:\n  capacity: [{{}}]",
        "s.yaml:4:14: spec.capacity.0.instances: this field is required",
    ),
    (f"{HEAD}spec: [1]", "s.yaml:3:1: spec: this must be a mapping of fields"),
    (
        f"{HEAD}spec:\n  locks: [{{level: Delete, scope: /x}}]",
        "s.yaml:4:12: spec.locks.0.level: this should be 'CanNotDelete' or 'ReadOnly'",
    ),
    (
        f"{HEAD}spec:\n  locks: [{{level: ReadOnly}}]",
        "s.yaml:4:11: spec.locks.0: a lock needs either scope or instance",
    ),
    ("a: 1\na: 2", "s.yaml:2:1: the field 'a' occurs twice; remove one"),
    ("a: &x 1\nb: *x", "s.yaml:1:4: anchors and aliases are not allowed; repeat the value instead"),
    ("[" * 30, "s.yaml:1:21: nested deeper than 20 levels"),
    ("a: [", "s.yaml:1:5: invalid YAML: expected the node content, but found '<stream end>'"),
    ("a: 0x1F", "s.yaml:1:4: 0x1F is not a decimal number; quote it if it is a word"),
    ("? [a]\n: 1", "s.yaml:1:3: a key must be a scalar"),
]


@pytest.mark.parametrize(("text", "problem"), MISTAKES)
def test_mistakes(text: str, problem: str) -> None:
    """Each mistake is reported with file, line, column, field and reason."""
    with pytest.raises(ScenarioError) as refusal:
        parse_scenario(text, "s.yaml")
    assert refusal.value.problems == (problem,)


def test_all_mistakes_at_once() -> None:
    """All mistakes in fields are reported together."""
    with pytest.raises(ScenarioError) as refusal:
        parse_scenario(f"{HEAD}spec:\n  lag: 1\n  strict: maybe\n")
    assert len(refusal.value.problems) == 2


@pytest.mark.parametrize(
    ("content", "problem"),
    [
        (None, "No such file or directory; give a readable scenario file"),
        (
            b"\xff",
            "byte 1 (0xff) is not UTF-8; in the code page Windows-1252 it is `ÿ`; save the file as UTF-8",
        ),
        (
            b"#" * (MAX_BYTES + 1),
            "the file is larger than the limit of 256 KiB; give a readable scenario file",
        ),
    ],
)
def test_unreadable_file(tmp_path: Path, content: bytes | None, problem: str) -> None:
    """An unreadable file is reported with its name, the reason and a remedy."""
    path = tmp_path / "s.yaml"
    if content is not None:
        path.write_bytes(content)
    with pytest.raises(ScenarioError) as refusal:
        read_scenario(path)
    assert str(refusal.value) == f"{path}: {problem}"
