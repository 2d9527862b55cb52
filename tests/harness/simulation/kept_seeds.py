"""Saved seeds that have found a bug, one in each file, with all options. The tests run them again."""

from __future__ import annotations

import itertools
import json
import random
from dataclasses import asdict, dataclass, replace
from functools import cache
from pathlib import Path
from typing import Any

from controller.spec.values import DeletionMode
from tests.harness.simulation.options import Coordination, Event, Fault, Hooks, Options
from tests.harness.simulation.spec_traits import Traits

SEEDS = Path(__file__).parent / "seeds"


@dataclass(frozen=True, slots=True)
class KeptSeed:
    """A saved seed: what it found, its options at that time, and the smallest options with the same violation."""

    path: Path
    found: str
    options: Options
    shrunken: Options | None = None

    @property
    def runs(self) -> tuple[Options, ...]:
        """The options to run again."""
        return (self.options,) if self.shrunken is None else (self.options, self.shrunken)


def keep(
    options: Options, found: str, directory: Path = SEEDS, *, shrunken: Options | None = None
) -> Path:
    """Save a seed. Existing files are kept."""
    body: dict[str, object] = {"found": found, "options": _saved(options)}
    if shrunken is not None and shrunken != options:
        body["shrunken"] = _saved(shrunken)
    path = _unused_path(directory, options.seed)
    path.write_text(json.dumps(body, indent=1) + "\n", encoding="utf-8")
    return path


def _saved(options: Options) -> dict[str, object]:
    traits = {name: getattr(options.traits, name) for name in options.traits.names}
    return asdict(options) | {"traits": traits}


def _unused_path(directory: Path, seed: int) -> Path:
    names = itertools.chain([f"{seed}.json"], (f"{seed}-{n}.json" for n in itertools.count(2)))
    return next(path for name in names if not (path := directory / name).exists())


def kept_seeds(directory: Path = SEEDS) -> list[KeptSeed]:
    """Read all saved seeds, sorted by file name."""
    return [_read(path) for path in sorted(directory.glob("*.json"))]


def varied(seed: int) -> Options:
    """Return the options of one of the saved seeds with other random numbers. These find more faults than newly drawn ones."""
    rng = random.Random(seed)
    return replace(rng.choice(_quick_options()), seed=seed)


@cache
def _quick_options() -> list[Options]:
    saved = (options for kept in kept_seeds() for options in kept.runs)
    return [one for one in saved if one.pace and not one.arm and one.max_replicas < 40]


def _read(path: Path) -> KeptSeed:
    found = json.loads(path.read_text(encoding="utf-8"))
    shrunken = found.get("shrunken")
    return KeptSeed(
        path,
        found["found"],
        _options(found["options"]),
        None if shrunken is None else _options(shrunken),
    )


def _options(body: dict[str, Any]) -> Options:
    read = {
        "coordination": Coordination(body["coordination"]),
        "deletion": DeletionMode(body["deletion"]),
        "faults": {Fault(name): value for name, value in body["faults"].items()},
        "traits": Traits(**body["traits"]),
        "events": tuple((at, Event(name)) for at, name in body["events"]),
        "closed": body["closed"] and tuple(body["closed"]),
        "hooks": Hooks(body["hooks"]),
    }
    return Options(**{**body, **read})
