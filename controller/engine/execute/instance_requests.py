"""Requests to create and reimage VMs, from the template of their pool."""

from __future__ import annotations

from collections.abc import Mapping
from copy import deepcopy
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from controller.core.disruption import backend_pool_tag
from controller.core.lifecycle.windows_host_names import windows_computer_name
from controller.core.model.serials import serial_of
from controller.core.model.tags import member_tags
from controller.core.stateful.documents import attaching
from controller.engine.system.passwords import new_password
from providers.base import InstanceRequest, Priority
from providers.operations import Reimage

if TYPE_CHECKING:
    from collections.abc import Callable

    from controller.core.model.steps import Create
    from controller.spec.values import Fleet, Pool
    from providers.base import Document, Json, Operation

_VERBATIM = frozenset({"extensions", "userData", "customData"})
"""Parts of a template with user scripts and data, in which ``${name}`` has its own meaning."""


def instance_request(
    fleet: Fleet, step: Create, password: Callable[[], str] = new_password
) -> InstanceRequest:
    """Return the request for a planned creation. ``password`` generates one for a Windows VM."""
    pool = next(pool for pool in fleet.pools if pool.name == step.pool)
    spot = pool.spot if step.priority is Priority.SPOT else None
    document = _with_password(
        pool, fill_in(pool, step.instance, host_name(fleet, step.instance, step.slot)), password
    )
    if step.subnet:
        document = _in_subnet(document, step.subnet)
    return InstanceRequest(
        name=step.instance,
        zone=step.zone,
        fault_domain=step.fault_domain,
        size=step.size,
        priority=step.priority,
        tags=member_tags(fleet, pool, step) | backend_pool_tag.new_tag(fleet, pool.template),
        document=attaching(fleet, pool.template, step, document),
        eviction_policy=str(spot.eviction_policy) if spot else None,
        max_price=spot.max_price if spot else None,
        identity_ids=pool.template.identity_ids,
    )


def add_password(operation: Operation) -> Operation:
    """Return an operation with a new administrator password, if it sets up Windows again."""
    if isinstance(operation, Reimage) and operation.needs_password:
        return replace(operation, password=new_password())
    return operation


def host_name(fleet: Fleet, instance: str, slot: str = "") -> str:
    """Return the host name that `template.naming.host` gives a VM; empty without that field."""
    return fleet.naming.host_name(serial_of(instance) or 0, slot) if fleet.naming else ""


def fill_in(pool: Pool, instance: str, host: str = "") -> Document:
    """Return the template of the pool with ``{name}`` and ``{computerName}`` replaced."""
    windows = pool.template.os == "Windows"
    replacements = {
        "{name}": instance,
        "{computerName}": host or (windows_computer_name(instance) if windows else instance),
    }
    return {key: _filled(key, value, replacements) for key, value in pool.template.document.items()}


def _in_subnet(document: Document, subnet: str) -> Document:
    """Put all addresses of the primary NIC into a subnet."""
    profile: Any = deepcopy(document["networkProfile"])
    for one in profile["networkInterfaceConfigurations"][0]["properties"]["ipConfigurations"]:
        one["properties"]["subnet"] = {"id": subnet}
    return {**document, "networkProfile": profile}


def _with_password(pool: Pool, document: Document, password: Callable[[], str]) -> Document:
    """Add an administrator password if Azure requires one and the template has none."""
    profile = document.get("osProfile")
    if pool.template.os != "Windows" or not isinstance(profile, Mapping):
        return document
    if "adminPassword" in profile:
        return document
    return {**document, "osProfile": {**profile, "adminPassword": password()}}


def _filled(key: str, value: Json, replacements: Mapping[str, str]) -> Json:
    if key in _VERBATIM:
        return value
    if isinstance(value, str):
        for placeholder, replacement in replacements.items():
            value = value.replace(placeholder, replacement)
        return value
    if isinstance(value, dict):
        return {inner: _filled(inner, part, replacements) for inner, part in value.items()}
    if isinstance(value, (list, tuple)):
        return [_filled("", part, replacements) for part in value]
    return value
