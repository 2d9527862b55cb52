"""What a recorded request asked for, and how its work ended. Azure accepts a request long before that."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from controller.core.audit.records import ACCEPTED, text_in
from providers.patches import PatchResult

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

    from controller.core.audit.records import Entry

_ACTIONS = {
    "putGroup": "write",
    "deleteGroup": "delete",
    "sweep": "delete orphaned",
    "installPatches": "patch",
    "installExtension": "install extension {extension} on",
    "removeExtension": "remove extension {extension} from",
    "setUserData": "set user data of",
    "stopTraffic": "stop traffic to",
    "allowTraffic": "allow traffic to",
    "associate": "add data collection to",
    "dissociate": "remove data collection from",
    "protect": "start backups of",
    "stopProtection": "stop backups of",
}
_DELETE, _PATCH = "delete", "patch"


@dataclass(frozen=True, slots=True)
class Completion:
    """How the work on one VM ended. ``words`` say the same for people, such as ``patched, succeeded``."""

    target: str
    succeeded: bool
    words: str


def action_of(intent: Entry) -> str:
    """Return what a request does to its targets, such as ``patch``. The call of the provider is often only ``operate``."""
    call, request = intent.text("call"), intent.part("request")
    if call == "traffic":
        done = [word for word in ("stop", "restore") if request.get(word)]
        return f"{' and '.join(done) or 'change'} traffic to"
    if call == "prepare":
        return "enlarge" if "sizeGiB" in request else "create"
    if call == "sweep" and "tags" in request:
        return "tag"
    name = text_in(request, "operation") or call
    words = _ACTIONS.get(name) or re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name).lower()
    return words.replace("{extension}", text_in(request, "extension"))


def completions(entries: Iterable[Entry]) -> dict[int, list[Completion]]:
    """Return what later passes found out about accepted requests, by the number of the intent.

    ``entries`` are intents and observations, the oldest first. A request without such a finding is left out.
    """
    found: dict[int, dict[str, Completion]] = {}
    latest: dict[tuple[str, str, str], int] = {}
    correlated: dict[str, int] = {}
    for entry in entries:
        scale_set = entry.text("scaleSet")
        if entry.outcome == ACCEPTED:
            correlated[entry.correlation_id] = entry.seq
            for row in entry.rows("because"):
                latest[scale_set, text_in(row, "target"), action_of(entry)] = entry.seq
        for action, completion in _findings(entry):
            if seq := latest.pop((scale_set, completion.target, action), None):
                found.setdefault(seq, {}).setdefault(completion.target, completion)
        for row in entry.rows("failures"):
            if row.get("correlationId") and (seq := correlated.get(text_in(row, "correlationId"))):
                name, words = text_in(row, "target"), f"failed ({text_in(row, 'code')})"
                failure = Completion(name, succeeded=False, words=words)
                found.setdefault(seq, {}).setdefault(name, failure)
    return {seq: list(by_name.values()) for seq, by_name in found.items()}


def _findings(entry: Entry) -> Iterator[tuple[str, Completion]]:
    for row in entry.rows("gone"):
        if not row.get("deletionFailed"):
            name = text_in(row, "target")
            yield _DELETE, Completion(name, succeeded=True, words="deleted, succeeded")
    for row in entry.rows("patches"):
        yield _PATCH, _of_patches(row)


def _of_patches(row: Mapping[str, Any]) -> Completion:
    result = PatchResult(
        text_in(row, "status"),
        installed=row.get("installed"),
        failed=row.get("failed"),
        pending=row.get("pending"),
        error=text_in(row, "error"),
    )
    words = "failed" if result.is_failure else "patched, succeeded"
    details = result.summary.removeprefix("Succeeded").removeprefix("Failed").lstrip("; ")
    words += f" ({details})" if details else ""
    return Completion(text_in(row, "target"), not result.is_failure, words)
