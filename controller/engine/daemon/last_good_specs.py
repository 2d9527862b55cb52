"""Saves what the next process needs to know about spec sources: the accepted revisions and valid specs.

Everything else is read or observed again. Without this file, a spec that is broken at a restart has
no last valid form, a fleet whose spec was removed is unknown, and no revision counts as older. A
damaged file, or one of another version, is reported and ignored.

The file contains specs as they were written, including user data, so only its owner can read it.
"""

from __future__ import annotations

import base64
import hashlib
import json
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from controller.core.acceptance.acceptance import (
    AcceptedSpec,
    AcceptedSpecs,
    Freeze,
    FreezeReason,
    SourceStatus,
    key_of,
)
from controller.core.model.tags import parse_time
from controller.sources.base import referenced_file
from controller.sources.file_reading import read_at_most
from controller.spec.compile import CompileCache, compile_specs
from controller.spec.yaml.source import SourceFile
from providers.private_files import Sync, replace_file

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterable, Iterator, Mapping
    from datetime import datetime
    from pathlib import Path

    from controller.sources.base import ReferencedFiles, Snapshot
    from controller.spec.values import Fleet

FORMAT_VERSION = 1
FILE_NAME = "sources.json"
MAX_BYTES = 1024 * 1024 * 1024
"""Maximum size of the file. It is larger than that of any set of specs that can be reconciled."""

type _Json = dict[str, Any]
type TextKey = tuple[str, str]
"""The key of a fleet and the digest of its spec."""


@dataclass(frozen=True, slots=True)
class SpecText:
    """The file that contains a spec, and the files that it refers to."""

    path: str
    content: bytes
    referenced: ReferencedFiles


@dataclass(frozen=True, slots=True)
class LoadedSpecs:
    """The content of the file. ``problem`` says why specs are missing, or is empty."""

    accepted: AcceptedSpecs
    texts: Mapping[TextKey, SpecText]
    problem: str = ""


NO_SPECS = LoadedSpecs(AcceptedSpecs(), {})


def texts_of(found: Snapshot) -> dict[TextKey, SpecText]:
    """Return the text of each valid spec in a snapshot."""
    files = {one.path: one for one in found.files}
    referenced: dict[str, dict[tuple[str, str], bytes | str]] = {}
    for (path, relative), content in found.referenced.items():
        referenced.setdefault(path, {})[path, relative] = content
    texts: dict[TextKey, SpecText] = {}
    for fleet in found.specs.fleets_by_scale_set:
        file = files.get(fleet.source.rpartition(":")[0])
        if file is not None:
            text = SpecText(file.path, file.content, referenced.get(file.path, {}))
            texts[key_of(fleet), fleet.spec_digest] = text
    return texts


class LastGoodSpecs:
    """The file in the state directory. It is replaced in one step, after its new content is on disk.

    ``cache`` gets the specs that are loaded, so that the sources need not compile them again.
    """

    def __init__(self, directory: Path, cache: CompileCache | None = None) -> None:
        self._cache = cache or CompileCache()
        self._path = directory / FILE_NAME
        self._written = b""

    def load(self, roots: Iterable[str], now: datetime) -> LoadedSpecs:
        """Load what is known about these sources, and the fleets of all. Raises nothing."""
        try:
            with self._path.open("rb") as stream:
                content = read_at_most(stream, MAX_BYTES)
        except FileNotFoundError:
            return NO_SPECS
        except OSError as error:
            return _unreadable(self._path, (error.strerror or "it cannot be read").lower())
        if content is None:
            return _unreadable(self._path, f"it is larger than {MAX_BYTES // 1024**2} MiB")
        try:
            loaded = _from_document(_checked(content), frozenset(roots), now, self._cache)
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            return _unreadable(
                self._path, str(error) if type(error) is ValueError else "it is incomplete"
            )
        self._written = content
        return loaded

    def save(self, accepted: AcceptedSpecs, texts: Mapping[TextKey, SpecText]) -> None:
        """Write the file unless its content is the same. Raises ``OSError``."""
        content = _to_bytes(_document(accepted, texts))
        if content == self._written:
            return
        self._path.parent.mkdir(parents=True, exist_ok=True)
        temporary = self._path.with_suffix(".new")
        replace_file(self._path, content, temporary=temporary, sync=Sync.CONTENT_AND_NAME)
        self._written = content


def _unreadable(path: Path, reason: str) -> LoadedSpecs:
    problem = (
        f"the accepted specs in {path} cannot be used ({reason}). All specs are read again; a fleet with a "
        "broken spec has no last valid spec, and older revisions are not detected. The file is written again, so this "
        "message ends with the next start"
    )
    return LoadedSpecs(AcceptedSpecs(), {}, problem)


def _document(accepted: AcceptedSpecs, texts: Mapping[TextKey, SpecText]) -> _Json:
    blobs: dict[str, str] = {}
    fleets = [
        _fleet_entry(one, text, blobs)
        for one in accepted.specs
        if one.fleet is not None and (text := texts.get((one.key, one.fleet.spec_digest)))
    ]
    sources = [{"root": one.root, "revision": one.revision} for one in accepted.sources]
    return {"sources": sources, "fleets": fleets, "blobs": blobs}


def _fleet_entry(one: AcceptedSpec, text: SpecText, blobs: dict[str, str]) -> _Json:
    def put(content: bytes) -> str:
        name = hashlib.sha256(content).hexdigest()
        blobs[name] = base64.b64encode(content).decode("ascii")
        return name

    return {
        "key": one.key,
        "name": one.name,
        "root": one.root,
        "revision": one.revision,
        "digest": one.fleet.spec_digest if one.fleet is not None else "",
        # Version 0.1.0 needs this key. It stored there that a large removal waits for approval.
        "held": False,
        "renamedFrom": one.renamed_from,
        "inForceSince": one.in_force_since.isoformat() if one.in_force_since else "",
        "path": text.path,
        "content": put(text.content),
        "beside": [
            {"name": relative, "refused": content}
            if isinstance(content, str)
            else {"name": relative, "content": put(content)}
            for (_path, relative), content in sorted(
                text.referenced.items(), key=lambda item: item[0]
            )
        ],
    }


def _to_bytes(body: _Json) -> bytes:
    text = json.dumps(body, sort_keys=True)
    check = hashlib.sha256(text.encode()).hexdigest()
    return json.dumps(
        {"formatVersion": FORMAT_VERSION, "sha256": check, "body": body}, sort_keys=True
    ).encode()


def _checked(content: bytes) -> _Json:
    document: _Json = json.loads(content)
    if document["formatVersion"] != FORMAT_VERSION:
        raise ValueError(
            f"it was written by a newer version of Evenkeel, in format {document['formatVersion']}; this version reads "
            f"format {FORMAT_VERSION}"
        )
    body: _Json = document["body"]
    if hashlib.sha256(json.dumps(body, sort_keys=True).encode()).hexdigest() != document["sha256"]:
        raise ValueError("its checksum is wrong")
    return body


def _from_document(
    body: _Json, roots: frozenset[str], now: datetime, cache: CompileCache
) -> LoadedSpecs:
    blobs = {name: base64.b64decode(text) for name, text in body["blobs"].items()}
    texts: dict[TextKey, SpecText] = {}
    specs: list[AcceptedSpec] = []
    unusable: list[str] = []
    compiled = _Compiled(cache)
    for entry in body["fleets"]:
        text = _text(entry, blobs)
        fleet = compiled.fleet(text, entry["key"], entry["digest"])
        if fleet is None:
            unusable.append(entry["name"])
        else:
            texts[entry["key"], entry["digest"]] = text
        specs.append(_accepted_spec(entry, fleet, now))
    sources = tuple(
        SourceStatus(one["root"], one["revision"], now)
        for one in body["sources"]
        if one["root"] in roots
    )
    return LoadedSpecs(AcceptedSpecs(tuple(specs), sources), texts, _unusable_message(unusable))


def _text(entry: _Json, blobs: Mapping[str, bytes]) -> SpecText:
    path = entry["path"]
    referenced: dict[tuple[str, str], bytes | str] = {
        (path, one["name"]): blobs[one["content"]] if "content" in one else str(one["refused"])
        for one in entry["beside"]
    }
    return SpecText(path, blobs[entry["content"]], referenced)


def _accepted_spec(entry: _Json, fleet: Fleet | None, now: datetime) -> AcceptedSpec:
    freeze = Freeze(
        FreezeReason.NOT_READ_YET,
        f"{entry['root']} has not been read since the start; no changes are made until it is",
    )
    return AcceptedSpec(
        key=entry["key"],
        name=entry["name"],
        root=entry["root"],
        fleet=fleet,
        freeze=freeze,
        revision=entry["revision"],
        since=now,
        renamed_from=entry["renamedFrom"],
        # Older versions did not write this key.
        in_force_since=parse_time(entry.get("inForceSince")),
    )


def _unusable_message(names: list[str]) -> str:
    if not names:
        return ""
    return (
        f"the saved specs of {', '.join(names)} have another meaning in this version of Evenkeel and are not "
        "used; these fleets are frozen until their present specs are valid"
    )


class _Compiled:
    """Compiles each saved file once. Errors in its other specs are ignored."""

    def __init__(self, cache: CompileCache) -> None:
        self._cache = cache
        self._known: dict[Hashable, dict[TextKey, Fleet]] = {}

    def fleet(self, text: SpecText, key: str, digest: str) -> Fleet | None:
        """Return the fleet with this key, if its spec still compiles to the same digest."""
        # A frozen fleet may have older first-boot files or defaults than the others in its file.
        file = (text.path, text.content, frozenset(text.referenced.items()))
        if file not in self._known:
            self._known[file] = dict(self._compile(text))
        return self._known[file].get((key, digest))

    def _compile(self, text: SpecText) -> Iterator[tuple[TextKey, Fleet]]:
        def read(source: SourceFile, relative: str) -> bytes:
            return referenced_file(text.referenced, source, relative)

        # A compilation removes all other files from its cache.
        own = CompileCache()
        specs = compile_specs([SourceFile(text.path, text.content)], read, cache=own)
        self._cache.add(own)
        for fleet in specs.fleets_by_scale_set:
            yield (key_of(fleet), fleet.spec_digest), fleet
