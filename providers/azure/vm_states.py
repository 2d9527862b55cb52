"""Decodes the list of all VMs of a subscription with ``statusOnly=true``. Its rows name no scale set."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from providers.azure.states import power_state, provisioning_state

if TYPE_CHECKING:
    from collections.abc import Iterable

    from providers.summary import VmState


class _Status(msgspec.Struct, frozen=True):
    code: str = ""


class _View(msgspec.Struct, frozen=True):
    statuses: tuple[_Status, ...] = ()


class _Properties(msgspec.Struct, frozen=True, rename="camel"):
    provisioning_state: str = ""
    instance_view: _View = _View()


class _Row(msgspec.Struct, frozen=True):
    id: str
    properties: _Properties = _Properties()


class StatePage(msgspec.Struct, frozen=True, rename="camel"):
    """One page of the list."""

    value: list[_Row]
    next_link: str | None = None


def states_of(rows: Iterable[_Row]) -> dict[str, VmState]:
    """The state of each VM, by its ARM id in lower case."""
    return {row.id.lower(): _state(row.properties) for row in rows}


def _state(properties: _Properties) -> VmState:
    # Codes look like ProvisioningState/failed/AllocationFailed and PowerState/running.
    codes = {
        kind.lower(): rest.partition("/")[0]
        for kind, _, rest in (one.code.partition("/") for one in properties.instance_view.statuses)
    }
    provisioning = properties.provisioning_state or codes.get("provisioningstate", "")
    return provisioning_state(provisioning), power_state(codes.get("powerstate", ""))
