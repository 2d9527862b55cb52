"""Reading spec files: which ones are found, and that missing ones are always an error."""

from __future__ import annotations

import io
import os
import tracemalloc
from typing import TYPE_CHECKING

import pytest

from controller.sources.file_reading import read_at_most
from controller.sources.first_boot_files import read_referenced_file
from controller.sources.spec_files import load_specs, read_sources
from controller.spec.yaml.source import FileRefusedError, SourceFile
from controller.spec.yaml.text import MAX_BYTES
from tests.spec.spec_texts import WEB, edited

if TYPE_CHECKING:
    from pathlib import Path


def names(root: Path, *paths: Path) -> list[str]:
    """Return the paths of the files that were read, relative to ``root``."""
    sources = read_sources([str(path) for path in paths])
    assert sources.diagnostics == ()
    return [os.path.relpath(source.path, root) for source in sources.files]


def written(path: Path, text: str = WEB) -> Path:
    """Write a file, and create the directories above it."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    return path


def test_subdirectories_are_read(tmp_path: Path) -> None:
    """Spec files are found in all subdirectories, in order; the case of the suffix is ignored."""
    for name in ("b.yml", "a.yaml", "teams/x.YAML", "notes.txt", "teams/readme.md"):
        written(tmp_path / name)
    assert names(tmp_path, tmp_path) == ["a.yaml", "b.yml", "teams/x.YAML"]


def test_hidden_files_are_skipped(tmp_path: Path) -> None:
    """Names that start with a dot are skipped, such as editor backups and ``.git``."""
    for name in ("a.yaml", ".hidden.yaml", "..copy.yaml", ".git/x.yaml"):
        written(tmp_path / name)
    assert names(tmp_path, tmp_path) == ["a.yaml"]


def test_config_map_is_read_once(tmp_path: Path) -> None:
    """Each file of a mounted ConfigMap is read once, under its plain name."""
    written(tmp_path / "..2026_11_21" / "web.yaml")
    (tmp_path / "..data").symlink_to("..2026_11_21")
    (tmp_path / "web.yaml").symlink_to("..data/web.yaml")
    assert names(tmp_path, tmp_path) == ["web.yaml"]
    assert len(load_specs([str(tmp_path)]).fleets) == 1


def test_file_given_twice_is_read_once(tmp_path: Path) -> None:
    """A file that is given twice, directly and by its directory, is read once."""
    path = written(tmp_path / "web.yaml")
    assert names(tmp_path, path, tmp_path) == ["web.yaml"]


def test_given_file_needs_no_suffix(tmp_path: Path) -> None:
    """A file that is given directly is read whatever its name."""
    path = written(tmp_path / "web.spec")
    assert names(tmp_path, path) == ["web.spec"]


def test_linked_directories_are_read(tmp_path: Path) -> None:
    """Links to directories inside the repository are followed, and loops end."""
    written(tmp_path / "elsewhere" / "a.yaml")
    (tmp_path / ".git").mkdir()
    (tmp_path / "specs" / "loop").parent.mkdir()
    (tmp_path / "specs" / "loop").symlink_to(".")
    (tmp_path / "specs" / "team").symlink_to("../elsewhere")
    assert names(tmp_path, tmp_path / "specs") == ["specs/team/a.yaml"]


def test_missing_path_is_an_error(tmp_path: Path) -> None:
    """A missing path is an error, and a broken spec of an unknown fleet."""
    written(tmp_path / "web.yaml")
    specs = load_specs([str(tmp_path), str(tmp_path / "gone")])
    assert [error.code.value for error in specs.errors] == ["EK0001"]
    assert [fleet.name for fleet in specs.fleets] == ["web"]
    assert [broken.scale_set_id for broken in specs.broken] == [None]


@pytest.mark.parametrize("file", [None, "notes.txt", ".web.yaml"])
def test_directory_without_specs_is_an_error(tmp_path: Path, file: str | None) -> None:
    """A directory without spec files is an error."""
    if file is not None:
        written(tmp_path / file)
    specs = load_specs([str(tmp_path)])
    assert [error.code.value for error in specs.errors] == ["EK0003"]
    assert len(specs.broken) == 1


def test_each_empty_directory_is_reported(tmp_path: Path) -> None:
    """Every given directory without spec files is reported, not only the first."""
    for name in ("a", "b"):
        (tmp_path / name).mkdir()
    reported = read_sources([str(tmp_path / "a"), str(tmp_path / "b")]).diagnostics
    assert [one.file for one in reported] == [str(tmp_path / "a"), str(tmp_path / "b")]


def test_directory_without_fleets_is_an_error(tmp_path: Path) -> None:
    """A directory that has only documents of other kinds is an error."""
    written(tmp_path / "x.yaml", "apiVersion: evenkeel/v1alpha1\nkind: Scenario\n")
    assert [error.code.value for error in load_specs([str(tmp_path)]).errors] == ["EK0003"]


def test_large_file_is_rejected(tmp_path: Path) -> None:
    """A file above 256 KiB is rejected, and the others are read."""
    written(tmp_path / "a.yaml")
    written(tmp_path / "b.yaml", "#" * (256 * 1024 + 1))
    specs = load_specs([str(tmp_path)])
    assert [(error.code.value, error.file) for error in specs.errors] == [
        ("EK0004", str(tmp_path / "b.yaml"))
    ]
    assert len(specs.fleets) == 1


def test_small_files_use_little_memory(tmp_path: Path) -> None:
    """Reading small files takes memory for their size, not for the size limit."""
    for number in range(20):
        written(tmp_path / f"{number}.yaml")
    read_sources([str(tmp_path)])
    tracemalloc.start()
    try:
        files = read_sources([str(tmp_path)]).files
        _, most = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert len(files) == 20
    assert most < MAX_BYTES / 2 + io.DEFAULT_BUFFER_SIZE


@pytest.mark.parametrize("size", [0, 1, 16 * 1024, 16 * 1024 + 1, MAX_BYTES])
def test_read_at_most_limit(size: int) -> None:
    """A stream is returned completely, or not at all if it exceeds the limit."""
    content = bytes(size)
    assert read_at_most(io.BytesIO(content), size) == content
    assert read_at_most(io.BytesIO(content), MAX_BYTES) == content
    assert read_at_most(io.BytesIO(content + b"x"), size) is None


def test_dangling_link_is_an_error(tmp_path: Path) -> None:
    """A link without a target is an error."""
    written(tmp_path / "a.yaml")
    (tmp_path / "b.yaml").symlink_to("gone.yaml")
    assert [error.code.value for error in load_specs([str(tmp_path)]).errors] == ["EK0001"]


def test_named_pipe_is_rejected(tmp_path: Path) -> None:
    """A named pipe is rejected without waiting for a writer."""
    os.mkfifo(tmp_path / "web.yaml")
    assert [error.code.value for error in load_specs([str(tmp_path)]).errors] == ["EK0005"]
    reported = read_sources([str(tmp_path / "web.yaml")]).diagnostics
    assert [error.code.value for error in reported] == ["EK0005"]


def read_referenced(tmp_path: Path, relative: str) -> bytes:
    """Read a file that ``specs/team/web.yaml`` refers to."""
    path = written(tmp_path / "specs" / "team" / "web.yaml")
    return read_referenced_file(SourceFile(str(path), b""), relative)


@pytest.mark.parametrize("relative", ["boot.sh", "./boot.sh", "sub/../boot.sh", "../team/boot.sh"])
def test_file_below_spec_is_read(tmp_path: Path, relative: str) -> None:
    """A referenced file can have any relative path in the directory of its spec or below it."""
    written(tmp_path / "specs" / "team" / "boot.sh", "hello")
    assert read_referenced(tmp_path, relative) == b"hello"


@pytest.mark.parametrize(
    ("relative", "reason"),
    [
        ("../payroll/boot.sh", "is outside the directory of the spec"),
        ("../../secret", "is outside the directory of the spec"),
        ("../../../../../../etc/passwd", "is outside the directory of the spec"),
        ("/etc/passwd", "must be given by a relative path"),
        ("gone.sh", "does not exist"),
        ("link", "symbolic link"),
        ("linked/secret", "symbolic link"),
        ("..", "is outside the directory of the spec"),
        (".", "not a regular file"),
        ("pipe", "not a regular file"),
        ("big", "exceeds Azure's limit of 65,535 bytes"),
        ("a\0b", "must be given by a relative path"),
    ],
)
def test_other_file_is_rejected(tmp_path: Path, relative: str, reason: str) -> None:
    """No path and no link leads to a file outside the directory of the spec."""
    written(tmp_path / "secret", "secret")
    team = written(tmp_path / "specs" / "team" / "big", "x" * 65_536).parent
    (team / "link").symlink_to("../../secret")
    (team / "linked").symlink_to("../..")
    os.mkfifo(team / "pipe")
    with pytest.raises(FileRefusedError, match=reason):
        read_referenced(tmp_path, relative)


def test_user_data_from_file(tmp_path: Path) -> None:
    """User data can come from a file, whose content is part of the digest."""
    written(
        tmp_path / "web.yaml",
        edited(("    os: Linux", "    os: Linux\n    userData: {file: boot.sh}")),
    )
    digests = []
    for text in ("hello", "world"):
        written(tmp_path / "boot.sh", text)
        digests.append(load_specs([str(tmp_path)]).fleets[0].spec_digest)
    document = load_specs([str(tmp_path)]).fleets[0].pools[0].template.document
    assert document["userData"] == "d29ybGQ="
    assert digests[0] != digests[1]


def test_rejected_reference_is_an_error(tmp_path: Path) -> None:
    """A reference to a file outside the root is an error at its position."""
    text = edited(("    os: Linux", "    os: Linux\n    customData: {file: ../boot.sh}"))
    (error,) = load_specs([str(written(tmp_path / "web.yaml", text))]).errors
    assert (error.code.value, error.line, error.column) == ("EK0603", 23, 24)
    assert "is outside the directory of the spec" in error.message
