"""Private and public IP addresses: the first free one, reserved until it is released.

Azure: the first four addresses of a subnet and the last one are reserved. Public addresses are from 198.18.0.0/15
(RFC 2544), which is not used on the internet.
"""

from __future__ import annotations

from functools import lru_cache
from ipaddress import ip_network
from itertools import filterfalse
from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.http.errors import ArmError

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network

    from providers.emulator.http.emulator import Emulator

_RESERVED = 4
_BLOCK = 64
_USUAL = "10.0.0.0/16"
_PUBLIC = "198.18.0.0/15"
_PUBLIC_IPV6 = "2001:db8:1::/64"
# For public IP prefixes: the end of that range, and the IPv6 range for documentation.
_PREFIXES = ("198.19.128.0/17", "2001:db8::/64")


def private_address(
    emulator: Emulator, subnet_id: str, holder: str, *, requested: str = "", ipv6: bool = False
) -> str | None:
    """The address of ``holder`` in a subnet. It gets a new one if it has none; ``requested`` is a specific one.

    None if the subnet is full or has no IPv6.
    """
    prefix = _prefix(emulator, subnet_id, ipv6=ipv6)
    if prefix is None:
        return None
    return _assigned(
        emulator, f"{subnet_id}/evenkeel/addresses", prefix, holder, requested=requested
    )


def public_address(emulator: Emulator, address_id: str, *, ipv6: bool = False) -> str | None:
    """The address of a public IP address resource. It gets a new one if it has none."""
    group = address_id.lower().partition("/providers/")[0]
    shelf = f"{group.partition('/resourcegroups/')[0]}/evenkeel/public"
    return _assigned(emulator, shelf, ip_network(_PUBLIC_IPV6 if ipv6 else _PUBLIC), address_id)


def release(emulator: Emulator, subnet_id: str, holder: str) -> None:
    """Release the address of ``holder``. Does nothing if it has none."""
    _release(emulator, f"{subnet_id}/evenkeel/addresses", holder)


def release_public(emulator: Emulator, address_id: str) -> None:
    """Release a public address. Does nothing if there is none."""
    group = address_id.lower().partition("/providers/")[0]
    _release(emulator, f"{group.partition('/resourcegroups/')[0]}/evenkeel/public", address_id)


def holder_of(emulator: Emulator, subnet_id: str, address: str) -> str | None:
    """Id of the IP configuration that has a private address, in lower case; None if the address is free."""
    return next(
        (holder for holder, one in _taken(emulator, subnet_id).items() if one == address), None
    )


def free_addresses(
    emulator: Emulator, subnet_id: str, prefix: IPv4Network | IPv6Network
) -> Iterator[str]:
    """The free addresses in a range of a subnet, in their order."""
    return _free(prefix, set(_taken(emulator, subnet_id).values()))


def is_usable(prefix: IPv4Network | IPv6Network, address: IPv4Address | IPv6Address) -> bool:
    """Whether an address is in a range, and Azure does not reserve it."""
    return (
        address in prefix and _RESERVED <= int(address) - int(prefix[0]) < prefix.num_addresses - 1
    )


def prefixes_of(properties: Mapping[str, object]) -> list[str]:
    """The ranges of a subnet or address space, which has one or a list of them."""
    listed = properties.get("addressPrefixes")
    prefixes = [properties.get("addressPrefix"), *(listed if isinstance(listed, list) else [])]
    return list(dict.fromkeys(str(prefix) for prefix in prefixes if prefix))


def subnet_prefixes(emulator: Emulator, subnet_id: str) -> list[IPv4Network | IPv6Network]:
    """The ranges of a subnet; empty if it does not exist."""
    network_id, _, name = subnet_id.lower().rpartition("/subnets/")
    subnets = mappings_in(
        mapping_in(emulator.documents.get(network_id) or {}, "properties"), "subnets"
    )
    entry = next((entry for entry in subnets if str(entry.get("name")).lower() == name), {})
    return [ip_network(one, strict=False) for one in prefixes_of(mapping_in(entry, "properties"))]


def public_prefix(emulator: Emulator, prefix_id: str, length: int) -> IPv4Network | IPv6Network:
    """The range of a public IP prefix. It gets the first free one if it has none."""
    key = f"{prefix_id.lower().partition('/resourcegroups/')[0]}/evenkeel/prefixes"
    assigned = emulator.documents.get(key) or {}
    if prefix_id.lower() not in assigned:
        assigned = {one: text for one, text in assigned.items() if emulator.network.get(one)}
        taken = [ip_network(str(one)) for one in assigned.values()]
        ranges = ip_network(_PREFIXES[length > 32]).subnets(new_prefix=length)
        free = next((one for one in ranges if not any(map(one.overlaps, taken))), None)
        if free is None:
            raise ArmError(
                400,
                "PublicIpPrefixCountLimitReached",
                "The emulator has no free range of this length.",
            )
        assigned[prefix_id.lower()] = str(free)
        emulator.documents.put(key, assigned)
    return ip_network(str(assigned[prefix_id.lower()]))


def _taken(emulator: Emulator, subnet_id: str) -> Mapping[str, object]:
    entry = emulator.world.documents.get(f"{subnet_id}/evenkeel/addresses".lower(), {})
    return mapping_in(entry, "document")


def use_of(emulator: Emulator, subnet_id: str) -> tuple[int, int]:
    """Number of used IPv4 addresses in a subnet, including those that Azure reserves, and its size."""
    prefix = _prefix(emulator, subnet_id, ipv6=False)
    if prefix is None:
        return 0, 0
    return _RESERVED + 1 + len(_taken(emulator, subnet_id)), prefix.num_addresses


def check_free_address(
    emulator: Emulator, subnet_id: str, address: str | None, *, ipv6: bool
) -> None:
    """Raise ``ArmError`` (400) if a subnet has no free address."""
    prefix = _prefix(emulator, subnet_id, ipv6=ipv6)
    if address is None and prefix is not None:
        raise ArmError(
            400,
            "SubnetIsFull",
            f"Subnet {subnet_id.rpartition('/')[2]} with address prefix {prefix} does not have enough capacity "
            "for 1 IP addresses.",
        )


def _assigned(
    emulator: Emulator,
    key: str,
    prefix: IPv4Network | IPv6Network,
    holder: str,
    *,
    requested: str = "",
) -> str | None:
    assigned = mapping_in(emulator.world.documents.get(key.lower(), {}), "document")
    current = assigned.get(holder.lower())
    if isinstance(current, str) and requested in {"", current}:
        return current
    address = requested or next(_free(prefix, set(assigned.values())), None)
    if address is not None:
        emulator.documents.put(key, {**assigned, holder.lower(): address})
    return address


def _free(prefix: IPv4Network | IPv6Network, taken: set[object]) -> Iterator[str]:
    last = prefix.num_addresses - 1
    for first in range(_RESERVED, last, _BLOCK):
        yield from filterfalse(taken.__contains__, _texts(prefix, first, min(first + _BLOCK, last)))


@lru_cache(maxsize=256)
def _texts(prefix: IPv4Network | IPv6Network, first: int, end: int) -> tuple[str, ...]:
    """Some addresses of a range. Without the cache, each new VM would format those of all earlier ones."""
    return tuple(str(prefix[number]) for number in range(first, end))


def _release(emulator: Emulator, key: str, holder: str) -> None:
    assigned = dict(emulator.documents.get(key) or {})
    if assigned.pop(holder.lower(), None) is not None:
        emulator.documents.put(key, assigned)


def _prefix(emulator: Emulator, subnet_id: str, *, ipv6: bool) -> IPv4Network | IPv6Network | None:
    found = subnet_prefixes(emulator, subnet_id)
    usual = None if ipv6 else ip_network(_USUAL)
    return next((prefix for prefix in found if (prefix.version == 6) is ipv6), usual)
