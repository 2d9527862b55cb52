"""The requests for a VM and its slot with each value that a spec can choose from an enumeration."""

from __future__ import annotations

import asyncio
import json
from copy import deepcopy
from typing import TYPE_CHECKING, Any, Literal, get_args, get_origin

from pydantic import BaseModel

from controller.engine.converge import converge
from controller.spec.compile import compile_specs
from controller.spec.model.capacity import Spot
from controller.spec.model.fleet import Feature
from controller.spec.model.template import Template
from controller.spec.yaml.source import SourceFile
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.harness.running_fleet import template
from tests.providers.region_setup import REF

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.values import Fleet
    from tests.harness.fakes.fake_arm import SentRequest

_Path = tuple[str, ...]
_SNAPSHOT = f"{REF.resource_group_id}/providers/Microsoft.Compute/snapshots/seed"
_DISK = {"lun": 0, "sizeGiB": 32, "storageAccountType": "Premium_LRS"}
_WINDOWS = {
    "publisher": "MicrosoftWindowsServer",
    "offer": "WindowsServer",
    "sku": "2022-datacenter-g2",
}
_CONFIDENTIAL = {
    "type": "ConfidentialVM",
    "diskEncryption": "VMGuestStateOnly",
    "secureBoot": True,
    "vTpm": True,
}
_CONTEXTS: tuple[dict[str, Any], ...] = (
    {},
    {"template": template(dataDisks=[_DISK])},
    {"template": template(dataDisks=[{**_DISK, "sourceResourceId": _SNAPSHOT}])},
    {"template": template(patching={"mode": "AutomaticByPlatform"})},
    {"template": {**template(os="Windows", sshPublicKeys=None), "image": _WINDOWS}},
    {"template": template(security=_CONFIDENTIAL), "sizes": ["Standard_DC2as_v5"]},
    {"template": template(osDisk={"caching": "ReadOnly"}), "sizes": ["Standard_D2ds_v5"]},
    {"template": template(osDisk={"caching": "ReadOnly"}), "sizes": ["Standard_D2ds_v6"]},
    {"template": template(health={"protocol": "tcp", "port": 22})},
)
"""Specs in one of which each value is valid."""
_NOT_SENT = {("template", "network", "outbound")}
_REFUSED = {
    f"template.osDisk.storageAccountType: {one}" for one in ("PremiumV2_LRS", "UltraSSD_LRS")
}
"""No valid spec has these."""


def enumerated(annotation: Any, path: _Path) -> Iterator[tuple[_Path, str]]:
    """Yield each value of the enumerations in a part of the spec, with the path of its field."""
    if get_origin(annotation) is Literal:
        yield from ((path, value) for value in get_args(annotation) if path not in _NOT_SENT)
    elif isinstance(annotation, type) and issubclass(annotation, BaseModel):
        for name, field in annotation.model_fields.items():
            # Additional NICs have the fields of the first.
            if name != "nics":
                yield from enumerated(field.annotation, (*path, field.alias or name))
    else:
        for inner in get_args(annotation):
            yield from enumerated(inner, path)


def requests_with_each_value() -> Iterator[tuple[str, SentRequest]]:
    """Yield the PUT requests of a first pass for each value, with its name. Fails for a value that no context accepts."""
    for path, value in (*enumerated(Template, ("template",)), *enumerated(Spot, ("spot",))):
        name = f"{'.'.join(path)}: {value}"
        fleet = next(filter(None, (_fleet(one, path, value) for one in _CONTEXTS)), None)
        assert (fleet is None) == (name in _REFUSED), f"add a context that accepts {name}"
        if fleet is None:
            continue
        yield from ((name, sent) for sent in _creations(fleet, name))
        is_of_slot = path == ("template", "dataDisks", "storageAccountType")
        if is_of_slot and (fleet := _fleet({**_CONTEXTS[1], "identity": {}}, path, value)):
            yield from ((name, sent) for sent in _creations(fleet, name))


def _fleet(context: dict[str, Any], path: _Path, value: str) -> Fleet | None:
    azure = {"subscription": REF.subscription, "resourceGroup": "web-rg", "location": REF.location}
    spec: dict[str, Any] = {
        "replicas": 1,
        "placement": {"zones": ["1"]},
        "sizes": ["Standard_D2s_v5"],
        "azure": {**azure, "allow": get_args(Feature)},
        "template": template(),
        **deepcopy(context),
    }
    part = spec
    for key in path[:-1]:
        found = part.setdefault(key, {})
        part = found[0] if isinstance(found, list) else found
    part[path[-1]] = value
    document = {"apiVersion": "evenkeel/v1alpha1", "kind": "Fleet", "metadata": {"name": "web"}}
    text = json.dumps({**document, "spec": spec})
    compiled = compile_specs([SourceFile("web.yaml", text.encode())])
    return None if compiled.errors else next(iter(compiled.fleets))


def _creations(fleet: Fleet, name: str) -> list[SentRequest]:
    cloud = EmulatedCloud(throttle=False)
    clock = cloud.region.clock
    asyncio.run(converge([fleet], cloud.provider, clock, timeout_seconds=1, on_pass=lambda _: None))
    found = [sent for sent in cloud.transport.sent if sent.method == "PUT"]
    assert len(found) > 1, f"nothing but the scale set was requested with {name}"
    return found
