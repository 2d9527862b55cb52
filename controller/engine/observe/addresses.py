"""Reads the private addresses of VMs, for people. No decision depends on them, so no pass reads them."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from controller.core.model.phrases import some
from providers.errors import ProviderError
from providers.middleware import Middleware

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from providers.base import Provider, ScaleSetRef

MAX_PARALLEL = 8


def group_of(ref: ScaleSetRef) -> str:
    """Identify the resource group, whose NICs one read lists."""
    return ref.resource_group_id.lower()


def failure_text(groups: Sequence[str], error: ProviderError) -> str:
    """Say why the addresses in these resource groups are unknown."""
    return f"the addresses of the VMs in {some(groups)} cannot be read: {error}"


async def read_groups(
    provider: Provider, refs: Iterable[ScaleSetRef]
) -> tuple[dict[str, dict[str, str]], list[str]]:
    """Return the addresses by ``group_of``, and one sentence for each kind of failure."""
    gate = asyncio.Semaphore(MAX_PARALLEL)
    found: dict[str, dict[str, str]] = {}
    failed: dict[str, tuple[list[str], ProviderError]] = {}

    async def read(ref: ScaleSetRef) -> None:
        try:
            async with gate:
                found[group_of(ref)] = await read_addresses(provider, ref)
        except ProviderError as error:
            failed.setdefault(error.code, ([], error))[0].append(ref.resource_group)

    await asyncio.gather(*map(read, {group_of(ref): ref for ref in refs}.values()))
    return found, [failure_text(sorted(groups), error) for groups, error in failed.values()]


async def read_addresses(provider: Provider, ref: ScaleSetRef) -> dict[str, str]:
    """Return the address of each VM in the resource group, by its name in lower case. Raises ``ProviderError``.

    Of several addresses, the first IPv4 address counts.
    """
    names = await Middleware(provider).addresses(ref.resource_group_id, ref.location)
    found: dict[str, str] = {}
    for address in sorted(names, key=lambda address: ":" in address):
        found.setdefault(names[address].lower(), address)
    return found
