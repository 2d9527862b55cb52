"""Reads the private addresses of VMs, for people. No decision depends on them, so no pass reads them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.middleware import Middleware

if TYPE_CHECKING:
    from providers.base import Provider, ScaleSetRef


async def read_addresses(provider: Provider, ref: ScaleSetRef) -> dict[str, str]:
    """Return the address of each VM in the resource group, by its name in lower case. Raises ``ProviderError``.

    Of several addresses, the first IPv4 address counts.
    """
    names = await Middleware(provider).addresses(ref.resource_group_id, ref.location)
    found: dict[str, str] = {}
    for address in sorted(names, key=lambda address: ":" in address):
        found.setdefault(names[address].lower(), address)
    return found
