"""Editing one value of a spec file."""

from __future__ import annotations

from pathlib import Path

import pytest

from controller.sources.spec_edit import edit_value, write_edit
from controller.sources.spec_files import load_specs
from controller.spec.values import Fleet
from controller.spec.yaml.edit import EditError, set_value

WEB = (Path(__file__).parents[2] / "specs" / "web.yaml").read_text()
REPLICAS = ("spec", "replicas")


def saved(folder: Path, text: str = WEB, name: str = "web") -> Fleet:
    (folder / "web.yaml").write_text(text)
    return next(one for one in load_specs([str(folder)]).fleets if one.name == name)


@pytest.mark.parametrize(
    ("before", "path", "value", "after"),
    [
        ("a:\n  b: 1   # one\n", "a.b", 12, "a:\n  b: 12   # one\n"),
        ("é😀: x\na: {é: 😀, b: '1'}", "a.b", "it's", "é😀: x\na: {é: 😀, b: 'it''s'}"),
        ("a:\n  b: 1 # one\n# c\nc: 2\n", "a.d", True, "a:\n  b: 1 # one\n  d: true\n# c\nc: 2\n"),
        ("a:\r\n    b: 1", "a.d.e/f", "no", 'a:\r\n    b: 1\r\n    d:\r\n      e/f: "no"'),
        ("a:\n  b: |\n    x\nc: 2\n", "a.d", 3, "a:\n  b: |\n    x\n  d: 3\nc: 2\n"),
        ("a:\n  b:\n  - x\n", "a.d", 3, "a:\n  b:\n  - x\n  d: 3\n"),
        ("a:\n- b: 1\n- b: 2\n", "a.0.d", 3, "a:\n- b: 1\n  d: 3\n- b: 2\n"),
        ("a: {b: 1,}", "a.d.e", "x", "a: {b: 1, d: {e: x},}"),
        ("a: {}", "a.d", "1234", 'a: {d: "1234"}'),
        ('{\n\t"a": 1\n}', "b.c", "x", '{\n\t"a": 1,\n\t"b": {"c": "x"}\n}'),
        ('{"a": "\\ud83d\\ude00", "b": 1}', "b", 2, '{"a": "\\ud83d\\ude00", "b": 2}'),
        ("a: 1\nb: 2\nc: 3\n", "b", None, "a: 1\nc: 3\n"),
        ("a: 1\r\nb: 2", "b", None, "a: 1"),
        ("a: 1\nb: 2  # why\n", "b", None, "a: 1\n# why\n"),
        ("{a: 1, b: 2}", "a", None, "{b: 2}"),
        ("{a: 1, b: 2}", "b", None, "{a: 1}"),
        ("{a: 1, # one\n b: 2, # two\n c: 3}", "b", None, "{a: 1, # one\n  # two\n c: 3}"),
        ("a: 1\n", "b.c", None, "a: 1\n"),
    ],
)
def test_only_the_value_changes(before: str, path: str, value: str, after: str) -> None:
    """A value is set, added or removed in the style of the text around it."""
    steps = tuple(int(one) if one.isdigit() else one for one in path.split("."))
    assert set_value(before.encode(), 1, steps, value).decode() == after


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le"])
def test_encodings_and_marks_are_kept(encoding: str) -> None:
    """Two files with byte order marks and CRLF that were joined keep all of that."""
    text = "\ufeffa: 1\r\n\ufeff---\r\n\ufeffa: 1\r\n"
    edited = set_value(text.encode(encoding), 2, ("a",), 2)
    assert edited == (text[:-3] + "2\r\n").encode(encoding)


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("x: &n 1\na: *n\n", "anchor `&n` is not supported"),
        ("a: [1]\n", "not a single value"),
        ("b: |\n  no line break at the end", "cannot be changed in this layout"),
        ("- 1\n", "there is no a"),
        ("", "no document"),
    ],
)
def test_unsafe_edits_are_refused(text: str, words: str) -> None:
    """An edit that would change more than one value is refused with the reason."""
    with pytest.raises(EditError, match=words):
        set_value(text.encode(), 1, ("a",), 2)


def test_second_fleet_of_a_linked_file(tmp_path: Path) -> None:
    """The edit changes one of two fleets, and keeps the link to the file and its permissions."""
    other = WEB.replace("name: web ", "name: api ")
    (tmp_path / ".real.yaml").touch(0o640)
    (tmp_path / "web.yaml").symlink_to(".real.yaml")
    edit = edit_value(saved(tmp_path, f"{other}---\n{WEB}"), REPLICAS, 9)
    write_edit(edit)
    assert (tmp_path / ".real.yaml").read_text() == f"{other}---\n{WEB.replace('as: 6', 'as: 9')}"
    assert (tmp_path / "web.yaml").stat().st_mode & 0o777 == 0o640
    assert sorted(one.name for one in tmp_path.iterdir()) == [".real.yaml", "web.yaml"]
    assert edit.fleet.replicas == 9
    assert "\n-  replicas: 6\n+  replicas: 9\n" in edit.diff


def test_invalid_result_is_refused(tmp_path: Path) -> None:
    """A value that makes the spec invalid is refused with the error of the spec."""
    with pytest.raises(EditError, match="the spec would be invalid: line 13"):
        edit_value(saved(tmp_path), REPLICAS, -1)


def test_edits_of_others_are_kept(tmp_path: Path) -> None:
    """If the file has changed since it was read, it is neither edited nor overwritten."""
    fleet = saved(tmp_path)
    edit = edit_value(fleet, REPLICAS, 9)
    saved(tmp_path, WEB.replace("as: 6", "as: 7"))
    for attempt in (lambda: write_edit(edit), lambda: edit_value(fleet, REPLICAS, 9)):
        with pytest.raises(EditError, match="has changed since it was read"):
            attempt()
    assert [one.read_text().count("as: 7") for one in tmp_path.iterdir()] == [1]


def test_read_only_file_is_refused(tmp_path: Path) -> None:
    """A file without write permission is not replaced, although its directory would allow it."""
    fleet = saved(tmp_path)
    (tmp_path / "web.yaml").chmod(0o444)
    with pytest.raises(EditError, match="is read-only"):
        write_edit(edit_value(fleet, REPLICAS, 9))


def test_config_map_is_refused(tmp_path: Path) -> None:
    """A file in a mounted ConfigMap is not written."""
    (tmp_path / "..2030").mkdir()
    (tmp_path / "..data").symlink_to("..2030")
    (tmp_path / "web.yaml").symlink_to("..data/web.yaml")
    with pytest.raises(EditError, match="mounted ConfigMap"):
        write_edit(edit_value(saved(tmp_path), REPLICAS, 9))


def test_diff_has_no_secrets(tmp_path: Path) -> None:
    """First-boot data in the line before an edit is masked in the diff."""
    text = WEB.partition("  requiredTags")[0] + "    userData: {inline: hunter2}\n"
    diff = edit_value(saved(tmp_path, text), ("spec", "suspend"), value=True).diff
    assert "userData" in diff
    assert "hunter2" not in diff
