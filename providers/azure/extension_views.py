"""VM extensions as Azure shows them: as resources of the VM, and in the report of its guest agent."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime  # noqa: TC003 -- msgspec looks for it when it decodes
from functools import lru_cache
from typing import TYPE_CHECKING

import msgspec

from providers.azure.states import in_utc, provisioning_state
from providers.base import Extension, Failure, ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

EXTENSION_FAILED = "VMExtensionProvisioningError"
"""Azure's code for an extension that failed."""

_EXTENSIONS = "/extensions"
_FAILED = "provisioningstate/failed"
_ABSENT = msgspec.Raw(b"null")


class ExtensionStatus(msgspec.Struct, frozen=True, gc=False):
    """A status such as ``ProvisioningState/succeeded``, with message and time."""

    code: str = ""
    message: str | None = None
    time: datetime | None = None


class ExtensionView(msgspec.Struct, frozen=True, gc=False):
    """The guest agent's report on an extension. Only ``name`` is set until there is one.

    ``statuses`` is not decoded here: it is equal for most VMs, so the decoded value is cached.
    """

    name: str = ""
    statuses: msgspec.Raw = _ABSENT


class ExtensionProperties(msgspec.Struct, frozen=True, gc=False, rename="camel"):
    """``properties`` of an extension. Its settings are never decode."""

    provisioning_state: str | None = None


class ExtensionRow(msgspec.Struct, frozen=True, gc=False):
    """An extension as a resource of its VM. Lists contain only the id (recorded)."""

    id: str | None = None
    properties: ExtensionProperties | None = None


def extensions_of(
    vm: str,
    resources: Sequence[ExtensionRow] | None,
    views: Sequence[ExtensionView] | None,
    reasons: Mapping[str, Failure],
) -> tuple[Extension, ...]:
    """The extensions of a VM, from its resources and the guest agent's report.

    VMs without extensions have no such list (recorded). ``reasons`` has the errors of failed extensions for which
    the agent reports none, by ``<vm>/<extension>`` in lower case.
    """
    reports = views or ()
    if not reports and not resources:
        return ()
    found, has_failed = _cached_extensions(
        tuple(map(_named, resources or ())),
        tuple([(one.name, bytes(one.statuses)) for one in reports]),
    )
    if not has_failed:
        return found
    return tuple(
        replace(one, failure=reasons.get(f"{vm}/{one.name}".lower()))
        if one.state is ProvisioningState.FAILED and one.failure is None
        else one
        for one in found
    )


def _named(row: ExtensionRow) -> tuple[str, str]:
    """Name and state of an extension resource; two empty strings for other resources."""
    head, _, name = (row.id or "").rpartition("/")
    state = row.properties.provisioning_state if row.properties else None
    return (name, state or "") if head[-len(_EXTENSIONS) :].lower() == _EXTENSIONS else ("", "")


@lru_cache(maxsize=256)
def _cached_extensions(
    rows: tuple[tuple[str, str], ...], reports: tuple[tuple[str, bytes], ...]
) -> tuple[tuple[Extension, ...], bool]:
    """Extensions with the state of their resource, or else the agent's, and whether one has failed. Most VMs have equal ones."""
    statuses = {name.lower(): _status_in(raw) for name, raw in reports}
    named = {name.lower(): (name, state) for name, state in rows if name}
    for name, _ in reports:
        if name:
            named.setdefault(name.lower(), (name, ""))
    found = tuple(
        _extension(name, resource_state, statuses.get(key, ExtensionStatus()))
        for key, (name, resource_state) in named.items()
    )
    return found, any(one.state is ProvisioningState.FAILED for one in found)


def _status_in(raw: bytes) -> ExtensionStatus:
    """The first status; an empty one if there is none or it cannot be decoded."""
    try:
        statuses = msgspec.json.decode(raw, type=list[ExtensionStatus] | None)
    except msgspec.MsgspecError:
        statuses = None
    return statuses[0] if statuses else ExtensionStatus()


def _extension(name: str, resource_state: str, status: ExtensionStatus) -> Extension:
    head, _, last = status.code.rpartition("/")
    state_name = resource_state or status.code.partition("/")[2].partition("/")[0]
    state = provisioning_state(state_name) if state_name else None
    if state is not ProvisioningState.FAILED or head.lower() != _FAILED:
        return Extension(name, state)
    # The last part can be the exit code of the extension's handler, which is not an error code.
    code = last if last.isalpha() else EXTENSION_FAILED
    return Extension(name, state, Failure(code, status.message or "", in_utc(status.time)))
