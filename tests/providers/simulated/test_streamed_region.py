"""A large region file is read line by line, and its VMs share documents. Nothing but time and memory depends on that."""

from __future__ import annotations

import json
import tracemalloc
from dataclasses import replace
from random import Random
from typing import TYPE_CHECKING, Any

import pytest

from benchmarks.large_region import compiled, filled_emulator, filled_region, write_specs
from controller.engine.reconciler import reconcile_once
from controller.formats.documents.observation import observation_document
from providers.documents import NamedDocument
from providers.emulator.http.emulator import Settings
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region_file import RegionFileError, decode, encode, open_region
from providers.simulated.vm_reader import MAX_PATTERNS
from providers.simulated.world.attachments import ids_of
from providers.simulated.world.vm_index import VmIndex
from tests.harness.call_counts import count_calls
from tests.harness.fakes.arm_clients import Client
from tests.providers.region_setup import REF, START, a_region, a_request, instance_names, run
from tests.providers.simulated.test_region_file import (
    DAMAGED_FILES,
    SCENARIO,
    VALID_FILE,
    random_changes,
)

if TYPE_CHECKING:
    from pathlib import Path

    from controller.engine.pass_report import PassReport
    from providers.simulated.region import SimulatedRegion

NAME = "web-000001"


def load(path: Path, stream_from: int = 0) -> SimulatedRegion:
    """Load a file, by default line by line."""
    with open_region(path, stream_from=stream_from) as file:
        return file.load()


def streamed(folder: Path, text: str) -> SimulatedRegion:
    """Write a file and load it line by line."""
    (folder / "region.json").write_text(text, encoding="utf-8")
    return load(folder / "region.json")


def dry_run(region: SimulatedRegion, fleets: Any) -> tuple[PassReport, ...]:
    """Plan the fleets."""
    return run(reconcile_once(fleets, SimulatedProvider(region), region.clock, dry_run=True))


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_streamed_region_continues(tmp_path: Path, seed: int) -> None:
    """With faults, extensions and appended changes, a streamed region behaves and is saved like the original."""
    print(f"seed {seed}")
    region, path = a_region(seed=seed, instances=12, **SCENARIO), tmp_path / "region.json"
    path.write_text(encode(region), encoding="utf-8")
    appended = shared = 0
    for step in range(seed * 10, seed * 10 + 10):
        with open_region(path, append_from=1, stream_from=0) as file:
            loaded = file.load()
            shared += any(isinstance(one.document, NamedDocument) for one in loaded.world.vms)
            assert encode(loaded) == encode(region)
            expected = random_changes(region, Random(step), steps=4)
            assert random_changes(loaded, Random(step), steps=4) == expected
            file.save(loaded)
        appended += not path.read_text(encoding="utf-8").endswith("\n]}\n")
    assert 0 < appended < 10
    assert shared > 1


@pytest.mark.parametrize(
    ("name", "document", "is_shared"),
    [
        (NAME, {"a": NAME, "b": [1, {"c": f"{NAME}/{NAME}-nic"}], "d": {"e": None}}, True),
        (NAME, {"a": f'\N{SNOWMAN}\N{ROCKET}\u2028\n"{NAME}"\x7f'}, True),
        (NAME, {"a": [2**70, 1.0, 1, True, -0.0, 0.1, 1e300]}, True),
        (NAME, {"userData": NAME, "hardwareProfile": {"a": NAME}, "priority": NAME}, True),
        (NAME, {"networkProfile": {"networkInterfaces": [{"id": f"/nics/{NAME}"}]}}, True),
        (NAME, {NAME: "a"}, False),
        (NAME, {"a": [{f"x{NAME}": 1}]}, False),
        (NAME, {"a": f"\0{NAME}"}, False),
        (NAME, {"a": f"\\{NAME}"}, False),
        (NAME, {"a": f"\ud800{NAME}"}, False),
        (NAME, {"a": float("inf")}, False),
        (NAME, {"a": "\0"}, False),
        ("n1", {"a": "\n1"}, False),
        ("e9", {"a": "\xe9"}, False),
        ("1", {"a": 1}, False),
        ("true", {"a": True}, False),
        ('"', {"a": '"'}, False),
        ("", {"a": ""}, False),
        ("w\xe9b", {"a": "w\xe9b"}, False),
    ],
)
def test_unusual_documents(tmp_path: Path, name: str, document: Any, *, is_shared: bool) -> None:
    """A document is shared only if the name can be put back exactly, and is stored and shown as without sharing."""
    region = a_region(instances=1)
    region.observe(REF)
    (record,) = region.world.vms
    region.world.vms.drop(record)
    region.world.vms.put(replace(record, name=name, document={"here": 0}))
    text = encode(region).replace('{"here": 0}', json.dumps(document))
    loaded = streamed(tmp_path, text)
    (found,) = loaded.world.vms
    assert isinstance(found.document, NamedDocument) == is_shared
    assert repr(found.document) == repr(document)
    assert repr(loaded.observe(REF)) == repr(decode(text).observe(REF))


@pytest.mark.parametrize(
    "text",
    [
        VALID_FILE.replace('"etag": 4', '"etag": "4"'),
        VALID_FILE.replace('"etag": 4', '"etag": 4, "unknown": "\N{SNOWMAN}"'),
        VALID_FILE.replace(', "updating_until": 0.0', "").replace('"tags": {}, "res', '"res'),
        VALID_FILE.replace("\n", "\r\n"),
        json.dumps(json.loads(VALID_FILE), indent=1),
        encode(a_region()),
    ],
    ids=["converted", "unknown", "older", "windows", "indented", "empty"],
)
def test_other_valid_files(tmp_path: Path, text: str) -> None:
    """Files with older or unknown fields, or another layout, give the same region whatever their size."""
    assert text != VALID_FILE
    assert encode(streamed(tmp_path, text)) == encode(decode(text))


@pytest.mark.parametrize(
    "content",
    [
        *(text.encode() for text, _ in DAMAGED_FILES),
        VALID_FILE[:-3].encode(),
        f'{VALID_FILE}{{"region": 1}}\n'.encode(),
        VALID_FILE.replace('"kept": false', '"kept": []').encode(),
        VALID_FILE.replace('"FromImage"', "FromImage").encode(),
        VALID_FILE.replace('"FromImage"', '"\0"').encode(),
        VALID_FILE.replace('"document": {', '"document": [], "other": {').encode(),
        VALID_FILE.encode().replace(b'"etag": 4', b'"unknown": "\xff"'),
        VALID_FILE.encode() + b"\xff",
    ],
    ids=lambda content: str(len(content)),
)
def test_damaged_file_has_the_same_message(tmp_path: Path, content: bytes) -> None:
    """A damaged file is refused with the same words whatever its size, and is not changed."""
    path, messages = tmp_path / "region.json", set()
    path.write_bytes(content)
    for stream_from in (0, len(content) + 1):
        with pytest.raises(RegionFileError) as refusal:
            load(path, stream_from)
        messages.add(str(refusal.value))
    assert (len(messages), path.read_bytes()) == (1, content)


def test_documents_that_all_differ(tmp_path: Path) -> None:
    """If the VMs of a scale set differ in more than their names, only the first ones get patterns."""
    region = a_region(instances=MAX_PATTERNS + 3)
    for number, record in enumerate(list(region.world.vms)):
        region.world.vms.put(replace(record, document={"name": record.name, "host": number}))
    loaded = streamed(tmp_path, encode(region))
    assert sum(isinstance(one.document, NamedDocument) for one in loaded.world.vms) == MAX_PATTERNS
    assert list(loaded.world.vms) == list(region.world.vms)


def test_searches_give_the_oldest_vm_first() -> None:
    """Searches keep the order of creation for VMs that were loaded, or added before or after the first search."""
    first, second, third, fourth = reversed(list(a_region(instances=4).world.vms))
    index = VmIndex.of({one.key: one for one in (fourth, first)})
    index.drop(fourth)
    index.put(second)
    assert index.with_prefix(ids_of, ["/"]) == [first, second]
    index.put(third)
    index.put(first)
    assert index.with_prefix(ids_of, ["/"]) == [first, second, third]


def test_nothing_is_appended_to_a_cut_line(tmp_path: Path) -> None:
    """A line that a crash cut short is ignored, and the next save removes it."""
    path = tmp_path / "region.json"
    path.write_text(encode(a_region(instances=9)) + '{"dropped": {', encoding="utf-8")
    with open_region(path, append_from=1, stream_from=0) as file:
        region = file.load()
        region.create(REF, a_request("new"))
        file.save(region)
    assert "new" in instance_names(load(path))


@pytest.mark.slow
def test_index_of_many_equals_single_puts() -> None:
    """An index that is built at once has the members, the order and the usage of one that is built VM by VM."""
    region, single = a_region(instances=4), VmIndex()
    random_changes(region, Random(1), steps=20)
    records = [*region.world.vms, *filled_region(2, 2).world.vms]
    Random(1).shuffle(records)
    for record in records:
        single.put(record)
    whole = VmIndex.of({record.key: record for record in records})
    assert vars(whole) | {"usage": vars(whole.usage)} == vars(single) | {
        "usage": vars(single.usage)
    }


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "after", "drifting"),
    [
        ("", "", 0),
        ('"ReadWrite"', '"None"', 6),
        ('"adminUsername": "azureuser"', '"adminUsername": "f0000-000002"', 6),
    ],
)
def test_same_plans(tmp_path: Path, before: str, after: str, drifting: int) -> None:
    """Plans, drift, status and saved observations do not depend on shared documents."""
    write_specs(tmp_path / "specs", 2, 3)
    fleets, text = compiled(tmp_path / "specs"), encode(filled_region(2, 3)).replace(before, after)
    plain, shared = dry_run(decode(text), fleets), dry_run(streamed(tmp_path, text), fleets)
    assert shared == plain
    assert sum(len(one.plan.drift) for one in shared) == drifting
    first, second = (
        json.dumps(observation_document(START, {one.fleet: one.observed for one in reports}))
        for reports in (plain, shared)
    )
    assert first == second


@pytest.mark.slow
def test_emulator_shows_the_same_vms(tmp_path: Path) -> None:
    """The emulator lists and changes VMs with shared documents like others."""
    text, answers = encode(filled_region(1, 2)), []
    for region in (decode(text), streamed(tmp_path, text)):
        client = Client(filled_emulator(region, Settings(throttle=False)))
        vm = region.vm("f0000-000001")
        assert client.send("PATCH", vm.id, {"tags": {"a": "b"}}).status == 200
        paths = [vm.id.rpartition("/")[0], *(one.id for one in vm.resources)]
        answers.append([client.get(path).json for path in paths])
    assert answers[0] == answers[1]


@pytest.mark.slow
def test_each_vm_costs_little(tmp_path: Path) -> None:
    """Another VM in a file adds few calls and little memory to a dry run."""

    def cost(members: int) -> tuple[int, int]:
        folder = tmp_path / str(members)
        write_specs(folder / "specs", 4, members)
        fleets, path = compiled(folder / "specs"), folder / "region.json"
        path.write_text(encode(filled_region(4, members)), encoding="utf-8")
        assert [len(one.observed.members) for one in dry_run(load(path), fleets)] == [members] * 4
        calls = count_calls(lambda: dry_run(load(path), fleets))
        tracemalloc.start()
        try:
            region = load(path)
            reports = dry_run(region, fleets)
            memory, _ = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()
        assert all(one.converged for one in reports)
        return calls, memory

    calls, memory = ((many - few) / (4 * 40) for few, many in zip(cost(10), cost(50), strict=True))
    assert calls < 230
    assert memory < 1950
