"""Finds the VM that a value is about. Sources name it by its name, ARM id, host name or address."""

from __future__ import annotations

import ipaddress
import re
from typing import TYPE_CHECKING

from controller.core.lifecycle.windows_host_names import windows_computer_name
from controller.core.model.metric_samples import is_amount
from controller.core.model.tags import ADOPTED
from controller.core.stateful.names import slot_of
from controller.engine.execute.instance_requests import host_name

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from controller.spec.values import Fleet
    from providers.base import Instance, ScaleSetRef

_HOST = re.compile(r"(?:https?://)?(?:\[([^\]]*)\]|([^:/]*))(?::\d+)?(?:/.*)?")


def address_in(label: str) -> str | None:
    """Return the IP address that a label consists of, without its port; None if it is something else."""
    try:
        return str(ipaddress.ip_address(_host_in(label)))
    except ValueError:
        return None


def by_member(
    values: Mapping[str, float],
    ref: ScaleSetRef,
    instances: Iterable[Instance],
    addresses: Mapping[str, str],
    fleet: Fleet | None = None,
) -> dict[str, float]:
    """Return usable values by the names of these VMs. Those of others are left out; several of one VM are added.

    ``addresses`` has the names of VMs by IP address.
    """
    instances = tuple(instances)
    names = {_host_name(one, fleet).lower(): one.name for one in instances}
    names |= {ref.instance_id(one.name).lower(): one.name for one in instances}
    names |= {one.name.lower(): one.name for one in instances}
    by_address = {address_in(address): name.lower() for address, name in addresses.items()}
    found: dict[str, float] = {}
    for label, value in values.items():
        host, address = _host_in(label), address_in(label)
        forms = (by_address.get(address, ""),) if address else (host, host.partition(".")[0])
        name = next((names[form] for form in forms if form in names), None)
        if name is not None and is_amount(value):
            found[name] = found.get(name, 0.0) + value
    return found


def _host_in(label: str) -> str:
    text = label.strip().lower()
    found = None if text.startswith("/") else _HOST.fullmatch(text)
    return found[1] or found[2] or "" if found else text


def _host_name(instance: Instance, fleet: Fleet | None) -> str:
    """The documents of VMs from Azure have no host names, so these are derived from the spec."""
    if fleet and fleet.identity and fleet.identity.keeps_host_name:
        if slot := slot_of(fleet.ref, instance):
            return slot.host_name(fleet)
    elif fleet and fleet.naming and fleet.naming.host and ADOPTED not in instance.tags:
        return host_name(fleet, instance.name)
    profile = (instance.document or {}).get("osProfile")
    name = profile.get("computerName") if isinstance(profile, dict) else None
    return name if isinstance(name, str) and name else windows_computer_name(instance.name)
