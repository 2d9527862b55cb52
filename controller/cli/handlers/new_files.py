"""Creates files for a command: all of them or none, and never in the place of an existing one."""

from __future__ import annotations

import os
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from controller.cli.output.exit_codes import CommandError
from controller.importing.commented_yaml import visible
from controller.sources.first_boot_files import read_referenced_file
from controller.sources.spec_files import read_sources
from controller.spec.compile import compile_specs
from controller.spec.yaml.source import SourceFile

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping


def check_new(paths: Iterable[Path], hint: str) -> None:
    """Raise ``CommandError`` if one of the files exists, also as a broken link."""
    for path in paths:
        if os.path.lexists(path):
            raise CommandError(f"{path} exists already; nothing was written", hint=hint)


def _check_no_rivals(directory: str, files: Mapping[Path, str]) -> None:
    """Two specs for one scale set freeze both fleets, also the one that a daemon runs."""
    new = [
        SourceFile(str(path), text.encode())
        for path, text in files.items()
        if path.suffix == ".yaml"
    ]
    paths = {one.path for one in new}
    old = read_sources([str(Path(directory).absolute())]).files if Path(directory).is_dir() else ()
    errors = compile_specs([*old, *new], read_referenced_file).errors
    if error := next((one for one in errors if one.file in paths), None):
        raise CommandError(
            visible(
                f"{error.file}: {'; '.join((error.message, *error.notes))}; nothing was written"
            ),
            hint="keep the spec that exists, or choose another directory",
        )


def write_new_specs(directory: str, files: Mapping[Path, str], hint: str) -> None:
    """Create the files in a directory of specs. ``hint`` is for a file that exists. Raises ``CommandError``."""
    check_new(files, hint)
    _check_no_rivals(directory, files)
    written: list[Path] = []
    for path, text in files.items():
        try:
            _create(path, text)
        except OSError as error:
            for one in written:
                with suppress(OSError):
                    one.unlink()
            raise CommandError(
                f"{path} cannot be written: {error.strerror}; nothing was written"
            ) from error
        written.append(path)


def _create(path: Path, text: str) -> None:
    """A daemon may watch the directory, and half a spec can be valid. So the file appears with its whole text."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=".evenkeel-", dir=path.parent) as folder:
        whole = Path(folder, "new")
        whole.write_text(text, encoding="utf-8")
        try:
            os.link(whole, path)
        except OSError:
            # Some file systems have no links.
            if os.path.lexists(path):
                raise
            whole.rename(path)
