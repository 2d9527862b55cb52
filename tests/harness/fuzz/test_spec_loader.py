"""The spec loader handles any input in time, with correct positions and without accepting invalid specs."""

from __future__ import annotations

import os
from pathlib import Path
from random import Random

import pytest

from tests.harness.fuzz.mutations import mutate, seed_texts
from tests.harness.fuzz.properties import check_both_parsers, check_spec
from tests.harness.fuzz.run import CORPUS, Target, fuzz_unguided
from tests.harness.thorough import THOROUGH

SEED = int(os.environ.get("EVENKEEL_SEED", "20261125"))
SAVED = sorted((CORPUS / "specs").iterdir())
EXECUTIONS = 3000 if THOROUGH else 500


@pytest.mark.parametrize("path", SAVED, ids=lambda path: path.name)
def test_saved_inputs(path: Path) -> None:
    """All properties hold for every saved input, with both parsers."""
    content = path.read_bytes()
    check_spec(content)
    check_both_parsers(content)


def test_corpus_is_small() -> None:
    """The saved inputs are few and small enough to be used in every test run."""
    assert 90 <= len(SAVED) <= 200
    assert sum(path.stat().st_size for path in SAVED) < 500_000


def test_mutations_are_reproducible() -> None:
    """The same seed creates the same inputs."""
    first, second = (
        [mutate(seed_texts()[number], random) for number in range(100)]
        for random in (Random(SEED), Random(SEED))
    )
    assert first == second


def test_finding_is_saved(tmp_path: Path) -> None:
    """An input that violates a property is saved, and the run continues."""

    def refuse(_content: bytes) -> None:
        raise ValueError("broken at 17")

    target = Target(tmp_path, checks=(refuse,))
    target(b"one")
    target(b"two")
    assert list(target.kinds.values()) == [2]
    assert sorted(path.read_bytes() for path in tmp_path.iterdir()) == [b"one", b"two"]


@pytest.mark.slow
def test_mutated_specs(tmp_path: Path) -> None:
    """Randomly changed specs violate no property."""
    print(f"EVENKEEL_SEED={SEED}")
    target = Target(tmp_path)
    starts = [path.read_bytes() for path in SAVED]
    # A number, not a time: slow and fast machines test the same.
    fuzz_unguided(target, SEED, until=lambda: target.executions >= EXECUTIONS, starts=starts)
    assert target.kinds == {}
