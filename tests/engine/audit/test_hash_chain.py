"""The hash chain: each modification of any byte of any record is found."""

from __future__ import annotations

import json
from random import Random

import pytest

from controller.engine.audit.hash_chain import (
    CHAIN_START,
    MAX_SEQ,
    Anchor,
    ChainCheck,
    Record,
    chain_error,
    check_chain,
    next_record,
    read_record,
)
from tests.harness.thorough import one_in

RECORDS = 12


def a_chain(count: int = RECORDS) -> list[bytes]:
    """Records as they are in a file."""
    lines: list[bytes] = []
    last = CHAIN_START
    for number in range(count):
        record = next_record(
            {"kind": "intent", "target": f"web-{number:06d}", "why": "weil größer"}, last
        )
        lines.append(record.line)
        last = record.anchor
    return lines


def breaks(lines: list[bytes], *anchors: Anchor) -> list[str]:
    found = check_chain(((f"t:{n}", line) for n, line in enumerate(lines, 1)), anchors=anchors)
    return [f"{one.place} {one.sentence}" for one in found.breaks] + [
        f"unmet {one.seq}" for one in found.missing_anchors
    ]


def end(lines: list[bytes]) -> Anchor:
    found = read_record(lines[-1])
    assert isinstance(found, Record)
    return found.anchor


def test_unmodified_chain_has_no_breaks() -> None:
    """An unmodified chain has no break, matches its anchor, and its records are counted."""
    lines = a_chain()
    assert breaks(lines, end(lines), end(lines[:5]), CHAIN_START) == []
    found = check_chain(("t", line) for line in lines)
    assert (found.records, found.last.seq, found.first is not None) == (RECORDS, RECORDS, True)
    assert str(found.last) == f"{RECORDS}:{found.last.hash}"


@pytest.mark.slow
@pytest.mark.parametrize("number", one_in(4, range(RECORDS)))
def test_modified_byte_is_found(number: int) -> None:
    """If any single byte of a record is changed, removed or repeated, the chain has a break there."""
    lines = a_chain()
    line = lines[number]
    for place in range(len(line)):
        other = bytes([line[place] ^ 1])
        for changed in (other, b"", line[place : place + 1] * 2):
            broken = line[:place] + changed + line[place + 1 :]
            if broken == line:
                continue
            assert breaks([*lines[:number], broken, *lines[number + 1 :]]), (place, changed)


def test_removed_records_are_found() -> None:
    """Removed records are reported with their place; at the end only the anchor shows them."""
    lines = a_chain()
    for first in range(RECORDS):
        for after in range(first + 1, RECORDS + 1):
            rest = lines[:first] + lines[after:]
            found = breaks(rest, end(lines))
            assert found, (first, after)
            assert bool(breaks(rest)) is (after < RECORDS)
    assert breaks(lines[:4] + lines[6:]) == ["t:5 records 5 to 6 are missing before record 7"]


def test_moved_records_are_found() -> None:
    """Records that were swapped, added or repeated are found."""
    lines = a_chain()
    for one in range(RECORDS):
        for other in range(one):
            swapped = list(lines)
            swapped[one], swapped[other] = swapped[other], swapped[one]
            assert breaks(swapped, end(lines)), (one, other)
            assert breaks([*lines[:one], lines[other], *lines[one:]]), (one, other)


def test_replaced_end_does_not_match_anchor() -> None:
    """A new end with valid hashes is a valid chain that does not match the anchor."""
    lines = a_chain()
    for kept in range(RECORDS):
        last = end(lines[:kept]) if kept else CHAIN_START
        forged = lines[:kept]
        for _ in range(kept, RECORDS + 2):
            record = next_record({"kind": "intent", "target": "forged"}, last)
            forged.append(record.line)
            last = record.anchor
        assert breaks(forged) == []
        assert breaks(forged, end(lines)) == [f"unmet {RECORDS}"]


def test_records_of_another_chain_are_found() -> None:
    """Records of another trail are found at any position."""
    lines = a_chain()
    other = [next_record({"kind": "intent", "n": 0}, CHAIN_START).line]
    while len(other) < RECORDS:
        other.append(next_record({"kind": "intent", "n": len(other)}, end(other)).line)
    for place in range(1, RECORDS):
        assert breaks(lines[:place] + other[place:]) != []


def test_modification_is_one_break() -> None:
    """The chain continues after a modified record, so one modification is reported once."""
    lines = a_chain()
    lines[3] = lines[3].replace(b"web-000003", b"web-000004")
    assert breaks(lines) == ["t:4 record 4 was modified: its hash does not match"]


def test_other_json_form_is_found() -> None:
    """The same record with a space, another order of keys or a repeated key is not valid."""
    line = a_chain(1)[0]
    assert breaks([line.replace(b":", b": ", 1)]) != []
    assert breaks([b'{"kind":"x",' + line[1:]]) != []
    assert breaks([line[:-1] + b"\r\n"]) != []
    assert breaks([line, b"\n"]) == ["t:2 the line is not JSON"]
    for text in (b"[]\n", b'{"seq":true,"prev":"","hash":""}\n', b"\xff\n", b"[" * 100_000 + b"\n"):
        assert len(breaks([text])) == 1


@pytest.mark.slow
def test_random_damage_is_found() -> None:
    """Random bytes written anywhere in the file are found."""
    seed = 7
    print(f"seed {seed}")
    rng = Random(seed)
    whole = b"".join(a_chain())
    for _ in range(500):
        start = rng.randrange(len(whole))
        length = rng.randint(1, 200)
        noise = rng.randbytes(min(length, len(whole) - start))
        damaged = whole[:start] + noise + whole[start + len(noise) :]
        if damaged != whole:
            lines = damaged.splitlines(keepends=True)
            assert breaks(lines, end(a_chain())), (start, length)


def test_body_cannot_have_reserved_keys() -> None:
    """A body cannot have a number or hash of its own."""
    with pytest.raises(ValueError, match="hash"):
        next_record({"hash": "x"}, CHAIN_START)
    first = next_record({"kind": "a"}, CHAIN_START)
    assert chain_error(next_record({"kind": "b"}, first.anchor), first.anchor) == ""


def written(**whole: object) -> bytes:
    """A line in canonical JSON, valid or not."""
    return json.dumps(whole, sort_keys=True, separators=(",", ":")).encode() + b"\n"


NO_RECORD = "the line is not a record: it has no number or hashes"
REWRITTEN = "the line was rewritten: it is not canonical JSON"


@pytest.mark.parametrize(
    ("line", "sentence"),
    [
        (next_record({}, CHAIN_START).line[:-1], "the line is incomplete"),
        (b"{\n", "the line is not JSON"),
        (b"[" * 100_000 + b"\n", "the line is not JSON"),
        (b"[]\n", NO_RECORD),
        (written(prev="", hash=""), NO_RECORD),
        (written(seq=1, hash=""), NO_RECORD),
        (written(seq=1, prev=""), NO_RECORD),
        (written(seq=True, prev="", hash=""), NO_RECORD),
        (written(seq=0, prev="", hash=""), NO_RECORD),
        (written(seq=MAX_SEQ + 1, prev="", hash=""), NO_RECORD),
        (b" " + next_record({}, CHAIN_START).line, REWRITTEN),
        (b'{"hash":"","prev":"","seq":1,"x":NaN}\n', REWRITTEN),
        (written(seq=1, prev="", hash=""), "record 1 was modified: its hash does not match"),
        (
            written(seq=MAX_SEQ, prev="", hash=""),
            f"record {MAX_SEQ} was modified: its hash does not match",
        ),
    ],
)
def test_damaged_line_has_a_reason(line: bytes, sentence: str) -> None:
    """For each damaged line the message says what is wrong."""
    assert read_record(line) == sentence


def test_record_is_read_back() -> None:
    """A record that is read is equal to the one that was written."""
    record = next_record({"kind": "intent", "who": "ana"}, Anchor(4, "a" * 64))
    assert read_record(record.line) == record
    assert (record.seq, record.prev, record.kind) == (5, "a" * 64, "intent")
    assert record.body == {"kind": "intent", "who": "ana"}
    assert next_record({}, CHAIN_START).kind == ""


@pytest.mark.parametrize(
    ("after", "sentence"),
    [
        (Anchor(4, "a"), ""),
        (Anchor(3, "a"), "record 4 is missing before record 5"),
        (Anchor(2, "a"), "records 3 to 4 are missing before record 5"),
        (Anchor(5, "a"), "record 5 is in the place of record 6"),
        (Anchor(4, "b"), "record 5 does not follow record 4"),
    ],
)
def test_misplaced_record_has_a_reason(after: Anchor, sentence: str) -> None:
    """If a record does not follow, the message says whether records are missing or it is misplaced."""
    assert chain_error(next_record({}, Anchor(4, "a")), after) == sentence


def test_record_format_never_changes() -> None:
    """The bytes of a record are the same in every version, so old trails stay valid."""
    record = next_record({"why": "größer", "kind": "intent"}, CHAIN_START)
    text = (
        f'{{"hash":"{record.hash}","kind":"intent","prev":"{"0" * 64}","seq":1,"why":"größer"}}\n'
    )
    assert record.line == text.encode()
    assert record.hash.startswith("b0ef8f6e8783e9bb")


def test_reserved_keys_are_named() -> None:
    """The error for reserved keys names them."""
    with pytest.raises(ValueError, match=r"^reserved keys: \['hash', 'seq'\]$"):
        next_record({"hash": "", "seq": 1, "kind": ""}, CHAIN_START)


def test_archived_chain_may_start_anywhere() -> None:
    """If older records were archived, the check starts with the first record that exists."""
    lines = [("t", line) for line in a_chain()[4:]]
    found = check_chain(lines, None)
    assert (found.breaks, found.records, found.last.seq) == ((), RECORDS - 4, RECORDS)
    assert check_chain([], None) == ChainCheck()


def test_damaged_record_is_counted() -> None:
    """After a damaged record the next number is expected; if that is missing too, it is reported."""
    lines = [("t", line) for line in a_chain()]
    lines[3] = ("broken", b"\n")
    assert [one.place for one in check_chain(lines).breaks] == ["broken"]
    assert [one.sentence for one in check_chain([*lines[:4], *lines[5:]]).breaks] == [
        "the line is not JSON",
        "record 5 is missing before record 6",
    ]


def test_valid_records_are_passed_on() -> None:
    """Each valid record is passed on with its place, including misplaced ones."""
    lines = [(str(n), line) for n, line in enumerate(a_chain(4), 1)]
    seen: list[tuple[str, int]] = []
    found = check_chain(
        [*lines[:1], ("x", b"\n"), *lines[2:]], see=lambda p, r: seen.append((p, r.seq))
    )
    assert seen == [("1", 1), ("3", 3), ("4", 4)]
    assert (found.records, found.first and found.first.seq) == (3, 1)
