"""User data and custom data, inline or from a file, encoded in base64 as Azure requires."""

from __future__ import annotations

import base64
import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity
from controller.spec.error_codes import Code
from controller.spec.rules.view import Finding, templates_of
from controller.spec.yaml.source import FileRefusedError, ReadFile, SourceFile
from controller.spec.yaml.stand_ins import stand_in, unreadable_on_linux
from providers.limits import MAX_CUSTOM_DATA_BYTES

if TYPE_CHECKING:
    from controller.spec.model.fleet import FleetDocument
    from controller.spec.model.guest import Payload
    from controller.spec.yaml.nodes import Path

TOO_LARGE = f"exceeds Azure's limit of {MAX_CUSTOM_DATA_BYTES:,} bytes"
"""Why a source refuses a file. Snapshots keep only the text of a refusal."""
_IF_TOO_LARGE = "compress it with gzip, download the rest at boot, or include it in the image"
_IF_REFUSED = "use a relative path to a regular file inside the spec directory"
_CONFLICT_MARKERS = tuple(
    re.compile(one, re.MULTILINE) for one in (rb"^<{7} ", rb"^={7}\r?$", rb"^>{7} ")
)


@dataclass(slots=True)
class Payloads:
    """Base64 content of each payload by its path, the names of the files, and the errors found."""

    texts: dict[Path, str] = field(default_factory=dict)
    files: list[str] = field(default_factory=list)
    findings: list[Finding] = field(default_factory=list)


def load_payloads(document: FleetDocument, source: SourceFile, read: ReadFile | None) -> Payloads:
    """Read every ``userData`` and ``customData`` of ``document`` and check its size."""
    payloads = Payloads()
    for path, template in templates_of(document):
        for name, payload in (
            ("userData", template.user_data),
            ("customData", template.custom_data),
        ):
            if payload is not None:
                payloads.files += [payload.file] if payload.file else []
                _load(payloads, (*path, name), payload, source, read)
                if template.os == "Linux":
                    _check_linux(payloads, (*path, name), payload.file)
    return payloads


def _load(
    payloads: Payloads, path: Path, payload: Payload, source: SourceFile, read: ReadFile | None
) -> None:
    place = (*path, "inline" if payload.inline is not None else "file")
    try:
        content = _content(payload, source, read)
    except FileRefusedError as refused:
        payloads.findings.append(
            Finding(
                Code.FILE_REFUSED,
                place,
                f"file `{payload.file}` {refused}",
                _IF_TOO_LARGE if str(refused) == TOO_LARGE else _IF_REFUSED,
            )
        )
        return
    if len(content) > MAX_CUSTOM_DATA_BYTES:
        payloads.findings.append(
            Finding(
                Code.DATA_TOO_LARGE,
                place,
                f"{len(content):,} bytes exceed Azure's limit of {MAX_CUSTOM_DATA_BYTES:,} bytes",
                "download the rest at boot, or include it in the image",
            )
        )
        return
    found = stand_in(payload.file, content) if payload.file is not None else None
    if found is not None:
        payloads.findings.append(
            Finding(Code.STAND_IN, place, f"`{payload.file}` is {found.what}", found.remedy)
        )
        return
    if payload.file is not None and all(one.search(content) for one in _CONFLICT_MARKERS):
        message = f"`{payload.file}` contains an unresolved merge conflict"
        remedy = "keep the right version, and delete the markers"
        payloads.findings.append(Finding(Code.UNFINISHED, place, message, remedy))
        return
    payloads.texts[path] = base64.b64encode(content).decode("ascii")


def _check_linux(payloads: Payloads, path: Path, name: str | None) -> None:
    content = payloads.texts.get(path)
    problem = unreadable_on_linux(base64.b64decode(content)) if name and content else None
    if problem is not None:
        message = f"`{name}` {problem.what}"
        place = (*path, "file")
        payloads.findings.append(
            Finding(Code.GUEST_TEXT, place, message, problem.remedy, severity=Severity.WARNING)
        )


def _content(payload: Payload, source: SourceFile, read: ReadFile | None) -> bytes:
    if payload.inline is not None:
        return payload.inline.encode()
    if payload.file is None:
        return b""
    if read is None:
        raise FileRefusedError("cannot be read here; use `inline` instead")
    return read(source, payload.file)
