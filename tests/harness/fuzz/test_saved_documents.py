"""Saved files that have been changed are used or rejected with a message; there is no other exception."""

from __future__ import annotations

import contextlib
import json
import os
from pathlib import Path
from random import Random

import pytest

from controller.cli.output.audit_text import change_document, change_lines, examination_text
from controller.cli.output.screen import Screen
from controller.core.model.observed import Memory
from controller.core.plan import plan
from controller.engine.audit.hash_chain import CHAIN_START, Anchor, next_record, read_record
from controller.engine.audit.trail_files import TrailHead, companion_file, read_head
from controller.engine.audit.trail_reader import TrailVerification, verify_trail
from controller.formats.documents.observation import observation_document, read_observation
from controller.formats.documents.plan_document import plan_document
from controller.formats.documents.reading import DocumentError
from controller.formats.documents.saved_plan import plan_differences, read_plan
from controller.formats.text import json_text
from providers.base import Json
from tests.engine.audit.trails import written
from tests.formats.example_documents import web
from tests.harness.builders import NOW, a_catalog, members_in, observed
from tests.harness.fuzz.mutations import mutate
from tests.harness.thorough import one_in

SEED = int(os.environ.get("EVENKEEL_SEED", "20261125"))
DOCUMENT_CHANGES, TRAIL_CHANGES = 1000, 300
CURRENT = plan(web(), observed(), Memory(), NOW)
OBSERVATION = observation_document(
    NOW, {"web": observed(members_in({"1": 2, "2": 1}), catalog=a_catalog())}
)
DOCUMENTS = [
    json_text(document).encode() for document in (OBSERVATION, plan_document([CURRENT], {}))
]
INVALID_RECORDS = {
    "not a number": b'{"hash":"b","prev":"a","seq":1,"x":NaN}\n',
    "half a character": b'{"hash":"b","prev":"a","seq":1,"x":"\\ud800"}\n',
    "deep": b'{"hash":"b","prev":"a","seq":1,"x":' + b"[" * 900 + b"]" * 900 + b"}\n",
    "long number": b'{"hash":"b","prev":"a","seq":' + b"9" * 4300 + b"}\n",
    "number zero": b'{"hash":"b","prev":"a","seq":0}\n',
}


def read_all(text: str) -> None:
    """Read a text as an observation and as a plan, and use the result."""
    with contextlib.suppress(DocumentError):
        for observation in read_observation(text, "seen.json", [web()]).values():
            assert plan(web(), observation, Memory(), observation.observed_at).desired == 6
    with contextlib.suppress(DocumentError):
        for saved in read_plan(text, "plan.json").values():
            plan_differences(saved, CURRENT)


def shown(found: TrailVerification) -> str:
    screen = Screen(width=100)
    documents = [str(change_document(one)) for one in found.changes]
    return "\n".join(
        [examination_text(found, screen), *change_lines(found.changes, screen), *documents]
    )


@pytest.mark.slow
@pytest.mark.parametrize("number", range(len(DOCUMENTS)))
def test_mutated_documents(number: int) -> None:
    """A changed observation or plan is used, or rejected with a message."""
    print(f"EVENKEEL_SEED={SEED}")
    random = Random(SEED)
    for _ in one_in(5, range(DOCUMENT_CHANGES)):
        read_all(mutate(DOCUMENTS[number], random).decode("utf-8", "surrogateescape"))


@pytest.mark.slow
def test_mutated_trails(tmp_path: Path) -> None:
    """A changed audit trail and anchor can be verified and displayed."""
    print(f"EVENKEEL_SEED={SEED}")
    path = written(tmp_path / "audit.jsonl")
    files = {one: one.read_bytes() for one in (path, companion_file(path, "head"))}
    random = Random(SEED)
    for _ in range(TRAIL_CHANGES):
        for one, content in files.items():
            one.write_bytes(mutate(content, random) if random.random() < 0.6 else content)
        assert shown(verify_trail(path))
        assert TrailHead.of(path).number >= 0


@pytest.mark.parametrize("line", INVALID_RECORDS.values(), ids=INVALID_RECORDS)
def test_invalid_records_are_reported(line: bytes) -> None:
    """JSON that Python accepts but that is not a valid record is reported as an invalid line."""
    assert isinstance(read_record(line), str)


@pytest.mark.parametrize(
    "text", [b'{"seq": Infinity, "hash": ""}', b"[" * 100_000, b'{"seq": 1e999}', b"\xff", b"[]"]
)
def test_invalid_anchor_is_ignored(tmp_path: Path, text: bytes) -> None:
    """An anchor without a valid number is ignored."""
    path = tmp_path / "audit.jsonl"
    companion_file(path, "head").write_bytes(text)
    assert read_head(path) is None


@pytest.mark.parametrize(
    "over",
    [{"targets": 3}, {"targets": [3]}, {"because": {}}, {"because": ["x"]}, {"because": [{}]}],
    ids=json.dumps,
)
def test_malformed_intents_are_reported(tmp_path: Path, over: dict[str, Json]) -> None:
    """An intent with a valid hash but an unknown structure is reported, and the others are still listed."""
    path = tmp_path / "audit.jsonl"
    header = next_record({"kind": "header", "part": "first"}, CHAIN_START)
    intent = next_record({"kind": "intent", **over}, header.anchor)
    path.write_bytes(header.line + intent.line)
    companion_file(path, "head").write_text(json.dumps({"seq": 2, "hash": intent.hash}))
    found = verify_trail(path)
    assert [one.sentence for one in found.breaks] == ["record 2 is not a valid intent"]
    assert (found.last, TrailHead.of(path).number) == (Anchor(2, intent.hash), 1)
    assert shown(found)
