"""The region file: a loaded region behaves like the saved one, and only one command can use it."""

from __future__ import annotations

import json
import os
from dataclasses import replace
from random import Random
from typing import TYPE_CHECKING, Any

import pytest

from providers.base import InstallExtension, LockLevel, PowerOperation, TagChange
from providers.errors import ProviderError
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region_file import RegionFileError, decode, encode, open_region
from providers.simulated.world.scenario import (
    Call,
    CallFailure,
    CallFault,
    CapacityLimit,
    Eviction,
    ForeignEdit,
    ForeignInstance,
    LockFault,
    ZoneOutage,
)
from tests.harness.thorough import one_in
from tests.providers.region_setup import (
    REF,
    ZONAL,
    a_region,
    a_request,
    a_spot_request,
    instance_names,
    read_instance,
    run,
)

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from providers.simulated.region import SimulatedRegion

pytestmark = pytest.mark.slow

SCENARIO: dict[str, Any] = {
    "list_lag": 15.0,
    "quotas": {"standardDSv5Family": 40},
    "capacity": (CapacityLimit(3, zone="2", until=900),),
    "zone_outages": (ZoneOutage("3", since=400, until=700),),
    "evictions": (Eviction(at=300), Eviction(at=800, count=1)),
    "failures": (
        CallFault(Call.CREATE, CallFailure.OUTCOME_UNKNOWN, skip=3, times=2, applied=True),
        CallFault(Call.DELETE, CallFailure.TRANSIENT, skip=1),
    ),
    "locks": (LockFault(LockLevel.READ_ONLY, instance="web-000002", at=500, until=600),),
    "foreign_instances": (ForeignInstance(at=200, name="guest"),),
    "foreign_edits": (ForeignEdit(at=250, instance="web-000001", tags={"x": "y"}),),
}


def random_change(region: SimulatedRegion, random: Random) -> str:
    """Make one random change to the region, and return everything that can be observed."""
    name = f"web-{random.randint(1, 12):06d}"
    scale_set = region.observe(REF).scale_set
    etag = scale_set.etag if scale_set is not None else None
    provider = SimulatedProvider(region)
    make_request = a_request if random.random() < 0.5 else a_spot_request
    request = make_request(name, zone=str(random.randint(1, 3)), document={})
    power_operation = random.choice(list(PowerOperation))
    changes: list[Callable[[], object]] = [
        lambda: run(provider.create(REF, request)),
        lambda: run(provider.create(REF, request)),
        lambda: run(provider.delete(REF, [name, "web-000001"])),
        lambda: region.operate(REF, name, power_operation),
        lambda: run(provider.operate(REF, name, TagChange({"t": name}))),
        lambda: run(provider.operate(REF, name, InstallExtension(f"x{len(name)}", {"type": "T"}))),
        lambda: run(provider.put_group(REF, replace(ZONAL, tags={"n": name}), etag=etag)),
    ]
    try:
        result = str(random.choice(changes)())
    except ProviderError as error:
        result = f"{type(error).__name__} {error}"
    region.clock.advance(random.uniform(0, 40))
    return f"{result} {region.observe(REF)} {region.orphans(REF)}"


def random_changes(region: SimulatedRegion, random: Random, steps: int = 60) -> list[str]:
    """Make several random changes."""
    return [random_change(region, random) for _ in range(steps)]


@pytest.mark.parametrize("seed", range(5))
def test_same_seed_same_events(seed: int) -> None:
    """Regions with the same seed and the same calls behave the same."""
    print(f"seed {seed}")
    results = [random_changes(a_region(seed=seed, **SCENARIO), Random(seed)) for _ in range(2)]
    assert results[0] == results[1]


def test_different_seed_different_events() -> None:
    """Regions with different seeds behave differently."""
    first, second = (a_region(instances=3, seed=seed) for seed in (1, 2))
    assert encode(first) != encode(second)


@pytest.mark.parametrize("seed", one_in(5, range(5)))
def test_saved_region_continues(seed: int) -> None:
    """A region that is saved and loaded at any time continues the same way."""
    print(f"seed {seed}")
    random = Random(seed)
    region = a_region(seed=seed, **SCENARIO)
    for _ in range(10):
        random_changes(region, random, steps=5)
        loaded = decode(encode(region))
        assert encode(loaded) == encode(region)
        state = random.getstate()
        assert random_changes(loaded, random, steps=5) == random_changes(
            region, _random_with_state(state), steps=5
        )


def _random_with_state(state: tuple[Any, ...]) -> Random:
    random = Random()
    random.setstate(state)
    return random


def test_file_names_its_format() -> None:
    """The file names its format and version, and has one VM per line."""
    text = encode(a_region(instances=3))
    document = json.loads(text)
    assert (document["format"], document["version"]) == ("evenkeel-region", 1)
    assert [each["name"] for each in document["instances"]] == [
        "web-000001",
        "web-000002",
        "web-000003",
    ]
    assert sum(line.startswith("{") for line in text.splitlines()) == 4


def test_file_keeps_region(tmp_path: Path) -> None:
    """The next command finds the changes of the previous one."""
    path = tmp_path / "deep" / "region.json"
    with open_region(path) as file:
        assert file.load() is None
        file.save(a_region(instances=2))
    with open_region(path) as file:
        region = file.load()
    assert region is not None
    assert instance_names(region) == ["web-000001", "web-000002"]


def test_each_change_is_saved(tmp_path: Path) -> None:
    """With ``save`` as the provider's callback, the file contains each change immediately."""
    path = tmp_path / "region.json"
    with open_region(path) as file:
        region = a_region()
        provider = SimulatedProvider(region, file.save)
        run(provider.create(REF, a_request()))
        run(provider.operate(REF, "web-000001", TagChange({"a": "1"})))
        loaded = file.load()
    assert loaded is not None
    assert read_instance(loaded).tags == {"a": "1"}
    assert sorted(each.name for each in tmp_path.iterdir()) == ["region.json", "region.json.lock"]


def test_one_command_at_a_time(tmp_path: Path) -> None:
    """A second command is refused while the file is in use."""
    path = tmp_path / "region.json"
    with open_region(path), pytest.raises(RegionFileError) as refusal, open_region(path):
        pass
    assert str(refusal.value) == (
        f"{path}: in use by another command (process {os.getpid()}); wait until that command has ended, or use another file with --state"
    )


def test_failed_command_unlocks_file(tmp_path: Path) -> None:
    """A command that fails unlocks the file."""
    path = tmp_path / "region.json"
    with pytest.raises(KeyError), open_region(path):
        raise KeyError(path)
    with open_region(path) as file:
        assert file.load() is None


def a_running_region() -> SimulatedRegion:
    """A region with one running VM, which has been observed."""
    region = a_region(instances=1)
    region.observe(REF)
    return region


VALID_FILE = encode(a_running_region())
DAMAGED_FILES = [
    ("", "the file is not JSON (Expecting value: line 1 column 1 (char 0))"),
    (VALID_FILE[:-100], "the file is not JSON"),
    ("[]", "this is not the file of a simulated region"),
    ('{"format": "terraform"}', "this is not the file of a simulated region"),
    (
        VALID_FILE.replace('"version": 1', '"version": 2'),
        "the file was written by a newer version of Evenkeel, in format 2",
    ),
    (VALID_FILE.replace('"elapsed"', '"elapsd"'), "the file is damaged ("),
    (
        VALID_FILE.replace('"elapsed"', '"unknown": 1, "elapsed"'),
        "the file is damaged (1 validation error for Saved)",
    ),
    (
        VALID_FILE.replace('"is_uniform"', '"unknown": 1, "is_uniform"'),
        "the file is damaged (1 validation error for Saved)",
    ),
    (VALID_FILE.replace('"phase": "running"', '"phase": "walking"'), "the file is damaged ("),
    (VALID_FILE.replace("2026-11-21T12:00:00+00:00", "noon"), "the file is damaged ("),
]


def test_unknown_field_of_vm_is_ignored() -> None:
    """A field that the record of a VM does not have is dropped when the region is read."""
    extended = VALID_FILE.replace('"listed_from"', '"unknown": 1, "listed_from"')
    assert extended != VALID_FILE
    assert encode(decode(extended)) == VALID_FILE


@pytest.mark.parametrize(("text", "problem"), DAMAGED_FILES)
def test_damaged_file_is_reported(tmp_path: Path, text: str, problem: str) -> None:
    """A damaged file is reported with its name and a remedy, and not changed."""
    path = tmp_path / "region.json"
    path.write_text(text, encoding="utf-8")
    with open_region(path) as file, pytest.raises(RegionFileError) as refusal:
        file.load()
    assert str(refusal.value).startswith(f"{path}: {problem}")
    assert refusal.value.remedy == "move the file away, or use another one with --state"
    assert path.read_text(encoding="utf-8") == text


def test_unwritable_directory(tmp_path: Path) -> None:
    """A directory that is not writable is reported with a remedy."""
    (tmp_path / "plain").write_text("", encoding="utf-8")
    with (
        pytest.raises(RegionFileError, match="use a writable directory"),
        open_region(tmp_path / "plain" / "region.json"),
    ):
        pass


def test_unreadable_file_is_reported(tmp_path: Path) -> None:
    """A file that is not text is reported with its name, and not changed."""
    path = tmp_path / "region.json"
    path.write_bytes(b"\xff")
    with open_region(path) as file, pytest.raises(RegionFileError, match="cannot be read"):
        file.load()
    assert path.read_bytes() == b"\xff"


def test_failed_save_keeps_old_file(tmp_path: Path) -> None:
    """If the new file cannot be written, the old one remains."""
    path = tmp_path / "region.json"
    with open_region(path) as file:
        file.save(a_region(instances=1))
        before = path.read_text(encoding="utf-8")
        path.with_name("region.json.new").mkdir()
        with pytest.raises(RegionFileError, match="free disk space or make the directory writable"):
            file.save(a_region(instances=2))
    assert path.read_text(encoding="utf-8") == before


@pytest.mark.parametrize("value", ["\N{SNOWMAN}", "\ud800", 2**70, 1.0, 0.1, float("inf"), True])
def test_file_keeps_all_values(value: object) -> None:
    """The values in the document of a VM are loaded unchanged, also those that the faster parser refuses."""
    region = a_region()
    region.create(REF, a_request("web-000001"))
    (record,) = region.world.vms
    region.world.vms.put(replace(record, document={"value": "here"}))
    text = encode(region).replace('"here"', json.dumps(value))
    (loaded,) = decode(text).world.vms
    assert repr(loaded.document["value"]) == repr(value)
