"""The addresses of NICs in backend pools, and their admin states. The region stores these with the VMs.

Recorded: each IP configuration in a pool is one of its ``loadBalancerBackendAddresses``, named with a GUID.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.network.documents import ADDRESSES, etag_of, guid
from providers.simulated.world import attachments, backend_pools, error_texts
from providers.simulated.world.scenario import PoolProblem

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.simulated.world.records import InstanceRecord

POOLS = "backendAddressPools"


def add_addresses(emulator: Emulator, properties: dict[str, object]) -> None:
    """Add the addresses of NICs to the shown properties of a load balancer, and apply the scenario's problems."""
    pools = []
    for pool in mappings_in(properties, POOLS):
        problems = backend_pools.problems(emulator.world, str(pool["id"]))
        if PoolProblem.NO_PROBE in problems:
            _remove_probes(properties, str(pool["id"]))
        if PoolProblem.MISSING not in problems:
            pools.append(_with_addresses(emulator, pool))
    properties[POOLS] = pools


def check_readable(emulator: Emulator, balancer: Mapping[str, object]) -> None:
    """Raise ``Forbidden`` if the scenario forbids reading one of a load balancer's pools."""
    for pool in mappings_in(mapping_in(balancer, "properties"), POOLS):
        pool_id = f"{balancer['id']}/{POOLS}/{pool['name']}"
        if PoolProblem.FORBIDDEN in backend_pools.problems(emulator.world, pool_id):
            raise error_texts.pool_forbidden(pool_id, "read")


def set_states(emulator: Emulator, request: Request, pool: Mapping[str, object]) -> None:
    """Apply the admin states in a PUT of an existing pool, which is given as it is shown. Checks ``If-Match``."""
    pool_id, etag = str(pool["id"]), str(pool["etag"])
    backend_pools.check_write(emulator.world, pool_id)
    wanted = request.headers.get("if-match", etag)
    if wanted not in {"*", etag}:
        raise error_texts.etag_mismatch(wanted, etag)
    sent = {
        str(one.get("name")): mapping_in(one, "properties").get("adminState")
        for one in mappings_in(mapping_in(request.document(), "properties"), ADDRESSES)
    }
    for configuration in _configurations(pool):
        record, name = _owner(emulator, configuration), guid(configuration.lower())
        if record is None and name in sent:
            nic, is_down = _nic_of(configuration), sent[name] == "Down"
            attachments.set_nic_down(emulator.world, nic, pool_id, is_down=is_down)
        elif record is not None and name in sent:
            is_down = sent[name] == "Down"
            if is_down != (pool_id.lower() in record.down_in):
                backend_pools.set_down(emulator.world, record, pool_id, is_down=is_down)


def _with_addresses(emulator: Emulator, pool: Mapping[str, object]) -> Mapping[str, object]:
    added = [_address(emulator, str(pool["id"]), one) for one in _configurations(pool)]
    if not added:
        return pool
    properties = mapping_in(pool, "properties")
    addresses = [*mappings_in(properties, ADDRESSES), *added]
    changed = {**pool, "properties": {**properties, ADDRESSES: addresses}}
    return {**changed, "etag": etag_of(changed)}


def _address(emulator: Emulator, pool_id: str, configuration: str) -> dict[str, object]:
    record, name = _owner(emulator, configuration), guid(configuration.lower())
    of_nic = attachments.note(emulator.world, _nic_of(configuration), "down")
    is_down = pool_id.lower() in (of_nic if record is None else record.down_in)
    return {
        "name": name,
        "id": f"{pool_id}/{ADDRESSES}/{name}",
        "type": f"Microsoft.Network/loadBalancers/{POOLS}/{ADDRESSES}",
        "properties": {
            "provisioningState": "Succeeded",
            "networkInterfaceIPConfiguration": {"id": configuration},
            **({"adminState": "Down"} if is_down else {}),
        },
    }


def _configurations(pool: Mapping[str, object]) -> list[str]:
    found = mappings_in(mapping_in(pool, "properties"), "backendIPConfigurations")
    return [str(one["id"]) for one in found]


def _nic_of(configuration: str) -> str:
    return configuration.lower().partition("/ipconfigurations/")[0]


def _owner(emulator: Emulator, configuration: str) -> InstanceRecord | None:
    owner = emulator.network.owner_of(_nic_of(configuration))
    return None if owner is None else emulator.world.vms.get(owner.lower())


def _remove_probes(properties: Mapping[str, object], pool_id: str) -> None:
    for rule in mappings_in(properties, "loadBalancingRules"):
        inner = rule["properties"]
        used = mapping_in(mapping_in(rule, "properties"), "backendAddressPool").get("id")
        if isinstance(inner, dict) and str(used).lower() == pool_id.lower():
            inner.pop("probe", None)
