"""Put specs from other files into the specs in use: each replaces the document of its fleet, or becomes a new file."""

from __future__ import annotations

import os
import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

from controller.core.model.suggestions import suggest
from controller.sources.first_boot_files import read_referenced_file
from controller.sources.spec_edit import SpecEdit, compiled_fleet, edit_source, pause_annotations
from controller.spec.model.fleet import APPROVE
from controller.spec.yaml.edit import EditError, set_value
from controller.spec.yaml.source import LINE_BREAK, SourceFile
from providers.encodings import decode_text, encoding_of

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from controller.spec.compile import SpecSet
    from controller.spec.values import Fleet
    from controller.spec.yaml.edit import Value
    from controller.spec.yaml.nodes import Path as FieldPath

_MARKER = re.compile(r"((?:^|(?<=[\r\n]))\ufeff*---(?:[ \t]*(?:\r\n|\r|\n|$)|[ \t]))")
_SUSPEND = ("spec", "suspend")
# For documents with errors, which have no values.
_PAUSED = re.compile(r"""(?m)^[^#\n]*\bsuspend["']?\s*:\s*(?i:true)\b""")
_KIND = re.compile(r"""(?m)^[ \t{]*["']?kind["']?\s*:\s*["']?Fleet\b""")


@dataclass(slots=True)
class Placement:
    """The specs in use, with their ``files``. New fleets go into ``directory``; None if the specs are single files.

    ``is_token_of`` says whether an approval is for what a spec asks for.
    """

    specs: SpecSet
    files: Sequence[SourceFile]
    directory: str | None
    is_token_of: Callable[[Fleet, str], bool]
    _edited: dict[str, bytes] = field(default_factory=dict)

    def edit_for(self, fleet: Fleet, content: bytes) -> SpecEdit:
        """Return the edit that puts a fleet from a file with this content in use. Raises ``EditError``.

        Each edit builds on the earlier ones, so they must be written in their order.
        """
        document = _document(content, int(fleet.source.rpartition(":")[2]))
        file, line = self._place_of(fleet)
        original = next((one.content for one in self.files if one.path == file), None)
        before = self._edited.get(file, original)
        after = document
        if original is not None and before is not None:
            after = _with_document(before, _index(original, line), document)
        edit = SpecEdit(file, before, after, _checked(SourceFile(file, after), fleet))
        if original is not None:
            old = _document(original, line)
            if any((one.file, one.line) == (file, line) for one in self.specs.broken):
                _check_single(old, f"{file}:{line}")
            for path, value in self._kept(fleet, content, old):
                source = SourceFile(file, edit.after)
                kept = edit_source(source, edit.fleet, path, value, read_referenced_file)
                edit = SpecEdit(file, before, kept.after, kept.fleet)
        self._edited[file] = edit.after
        return edit

    def is_in_place(self, fleet: Fleet) -> bool:
        """Whether the file of a fleet is one of those in use. Raises ``EditError`` if the fleet has another spec there."""
        file = os.path.realpath(fleet.source.rpartition(":")[0])
        if not any(os.path.realpath(one.path) == file for one in self.files):
            return False
        self._place_of(fleet)
        return True

    def _kept(self, fleet: Fleet, content: bytes, old: bytes) -> Iterator[tuple[FieldPath, Value]]:
        """Yield what ``pause`` and ``approve`` have written into the ``old`` document, and the new one does not revoke."""
        known = next((one for one in self.specs.fleets_by_scale_set if _same(one, fleet)), None)
        is_paused = known.suspended if known else _PAUSED.search(decode_text(old))
        if is_paused and not fleet.suspended and _is_silent_on_pause(fleet, content):
            yield _SUSPEND, True
            yield from pause_annotations(known.paused_by, known.pause_reason) if known else ()
        given = (fleet.approval or "").split()
        tokens = (known.approval or "").split() if known else ()
        if kept := [one for one in tokens if self.is_token_of(fleet, one) and one not in given]:
            yield ("metadata", "annotations", APPROVE), " ".join((*given, *kept))

    def _place_of(self, fleet: Fleet) -> tuple[str, int]:
        found = [(one.name, one.source) for one in self.specs.fleets if _same(one, fleet)] + [
            (one.name, f"{one.file}:{one.line}")
            for one in self.specs.broken
            if one.scale_set_id == fleet.ref.id.lower()
            or (one.scale_set_id is None and one.name == fleet.name)
        ]
        if len(found) > 1:
            places = " and ".join(place for _, place in found)
            raise EditError(
                f"fleet {fleet.title} has several specs: {places}", "remove all but one"
            )
        if not found:
            return self._new_file(fleet), 1
        name, place = found[0]
        if name not in {None, fleet.name}:
            raise EditError(
                f"the scale set of fleet {fleet.name} belongs to the fleet {name} in {place}",
                "for a new fleet, correct spec.azure; to rename a fleet, edit its file",
            )
        file, _, line = place.rpartition(":")
        return file, int(line)

    def _new_file(self, fleet: Fleet) -> str:
        if other := next((one for one in self.specs.fleets if one.name == fleet.name), None):
            raise EditError(
                f"the fleet {fleet.name} in {other.source} has another scale set: {other.ref.id}",
                "correct spec.azure; for a second fleet with this name, add its file by hand",
            )
        for one in self.specs.broken:
            if one.name == fleet.name or (one.name is None and one.scale_set_id is None):
                raise EditError(
                    f"{one.file}:{one.line} has errors, and may be the spec of fleet {fleet.title}",
                    f"correct or remove it; {suggest('validate')} shows the errors",
                )
        if self.directory is None:
            raise EditError(f"fleet {fleet.title} is new, and --specs names no directory for it")
        file = Path(self.directory, f"{fleet.name}.yaml")
        if file.exists() or file.is_symlink() or str(file) in self._edited:
            raise EditError(
                f"{file} exists, but no spec of fleet {fleet.title} was found in it",
                "correct, rename or remove that file",
            )
        return str(file)


def _same(one: Fleet, other: Fleet) -> bool:
    return one.ref.id.lower() == other.ref.id.lower()


def _is_silent_on_pause(fleet: Fleet, content: bytes) -> bool:
    """Whether a spec has no ``suspend``. Raises ``EditError`` for a list, which would end a pause without saying so."""
    try:
        return set_value(content, int(fleet.source.rpartition(":")[2]), _SUSPEND, None) == content
    except EditError as error:
        raise EditError(
            f"fleet {fleet.title} is paused, and spec.suspend in {fleet.source} would end that",
            f"run {suggest('resume', fleet.title)} first, or write `suspend: true`",
        ) from error


def _check_single(document: bytes, place: str) -> None:
    """Raise ``EditError`` if replacing a document would remove the spec of a second fleet."""
    if len(_KIND.findall(decode_text(document))) > 1:
        raise EditError(
            f"the document at {place} seems to describe several fleets",
            "separate them by a line with ---",
        )


def _checked(source: SourceFile, fleet: Fleet) -> Fleet:
    """Compile a fleet in its new place, where it refers to other defaults and first-boot files."""
    invalid = f"the spec would be invalid in {source.path}"
    found = compiled_fleet(source, fleet, read_referenced_file, invalid)
    if found.spec_digest != fleet.spec_digest:
        has_defaults = fleet.inherited or found.inherited
        files = "defaults or first-boot files" if has_defaults else "first-boot files"
        raise EditError(
            f"the {files} of fleet {fleet.title} differ from those beside {source.path}",
            "copy them there first",
        )
    return found


def _index(content: bytes, line: int) -> int:
    """Return which of the texts and markers of a file, which alternate, is the document that starts in a line."""
    parts = _MARKER.split(decode_text(content))
    breaks, found = 0, 0
    for index, part in enumerate(parts):
        if index % 2 and breaks < line:
            found = index + 1
        breaks += len(LINE_BREAK.findall(part))
    return found


def _has_one_document(content: bytes) -> bool:
    texts = _MARKER.split(decode_text(content))[::2]
    return sum(bool(re.search(r"(?m)^[ \t]*[^\s#%]", one)) for one in texts) <= 1


def _document(content: bytes, line: int) -> bytes:
    if _has_one_document(content):
        return content
    return _MARKER.split(decode_text(content))[_index(content, line)].encode()


def _with_document(content: bytes, index: int, document: bytes) -> bytes:
    if _has_one_document(content):
        return document
    encoding, mark = encoding_of(content)
    parts = _MARKER.split(content[mark:].decode(encoding))
    text = "".join(_MARKER.split(decode_text(document))[::2])
    line_break = found[0] if (found := LINE_BREAK.search("".join(parts))) else "\n"
    lines = LINE_BREAK.sub(line_break, text if text.endswith(("\n", "\r")) else f"{text}\n")
    # A marker with the start of the document in its line, such as `--- # web`.
    if index and not parts[index - 1].endswith(("\n", "\r")) and not lines.startswith("#"):
        lines = line_break + lines
    parts[index] = lines
    return content[:mark] + "".join(parts).encode(encoding)
