"""Exports the resources of a group as a template, as ``az group export`` asks for it.

Source: Microsoft's "Use Azure CLI to export a template".
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from providers.arm_templates.values import lowered
from providers.emulator.deployments.complete_mode import owner_of, top_level
from providers.emulator.deployments.references import usual_version
from providers.emulator.deployments.runs import deployments_of
from providers.emulator.http.errors import ArmError, group_missing
from providers.emulator.http.ids import ref_in
from providers.emulator.http.messages import Reply

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

_SCHEMA = "https://schema.management.azure.com/schemas/2019-04-01/deploymentTemplate.json#"
_BODY = ("location", "tags", "sku", "zones", "identity", "plan", "kind", "properties")
_READ_ONLY = frozenset(
    [
        "etag",
        "provisioningState",
        "resourceGuid",
        "vmId",
        "uniqueId",
        "timeCreated",
        "macAddress",
        "virtualMachine",
        "ipConfiguration",
        "backendIPConfigurations",
        "defaultSecurityRules",
        "diskState",
        "diskSizeBytes",
        "exactVersion",
        "principalId",
        "tenantId",
        "fqdn",
    ]
)
# By type: the properties that list the resources which refer to it.
_BACK_REFERENCES = {
    "virtualnetworks": {"ipConfigurations"},
    "networksecuritygroups": {"networkInterfaces", "subnets"},
    "routetables": {"subnets"},
    "natgateways": {"subnets"},
    "publicipaddresses": {"natGateway"},
    "publicipprefixes": {"natGateway", "publicIPAddresses"},
    "availabilitysets": {"virtualMachines"},
    "proximityplacementgroups": {"virtualMachines", "virtualMachineScaleSets", "availabilitySets"},
}


def export_group(emulator: Emulator, request: Request) -> Reply:
    """Return a template with all resources of a group (``*``), or with those whose ids are given."""
    group_id, body = ref_in(request).resource_group_id, lowered(request.document())
    if emulator.documents.get(group_id) is None:
        raise group_missing(request.params["group"])
    wanted = body.get("resources")
    if (
        not isinstance(wanted, list)
        or not wanted
        or str(body.get("outputformat")).lower() == "bicep"
    ):
        text = "Send 'resources' with resource ids or '*'. Only the output format Json is emulated."
        raise ArmError(400, "InvalidRequestContent", text, gateway=True)
    sender = deployments_of(emulator).sender(request.origin)
    listed = {str(one["id"]).lower(): one for one in sender.resources_in(group_id)}
    ids = list(listed) if "*" in wanted else [str(one).lower() for one in wanted]
    if missing := [one for one in ids if one not in listed]:
        text = (
            f"The resource '{missing[0]}' is not in the resource group '{request.params['group']}'."
        )
        raise ArmError(400, "InvalidExportTemplateResourceId", text, gateway=True)
    documents = [found for one in ids if (found := sender.read(listed[one]["id"])) is not None]
    return Reply(200, {"template": _Export(documents, str(body.get("options")).lower()).template()})


class _Export:
    def __init__(self, documents: list[dict[str, Any]], options: str) -> None:
        all_ids = {str(one["id"]).lower() for one in documents}
        # A VM creates its OS disk, and a scale set its VMs, again.
        implied = {
            str(one["id"]).lower()
            for one in documents
            if owner_of(one) in all_ids
            and {"ostype", "virtualmachinescaleset"} & lowered(one.get("properties")).keys()
        }
        self._documents = {
            str(one["id"]).lower(): one
            for one in documents
            if str(one["id"]).lower() not in implied and owner_of(one) not in implied
        }
        self._implied = implied
        self._has_defaults = "includeparameterdefaultvalue" in options
        self._has_parameters = not re.search("skip(all|resourcename)parameterization", options)

    def template(self) -> dict[str, object]:
        parameters = {
            _parameter(one): {"type": "String"}
            | ({"defaultValue": one["name"]} if self._has_defaults else {})
            for one in self._documents.values()
        }
        return {
            "$schema": _SCHEMA,
            "contentVersion": "1.0.0.0",
            "parameters": parameters if self._has_parameters else {},
            "variables": {},
            "resources": [self._resource(one) for one in self._documents.values()],
        }

    def _resource(self, document: Mapping[str, Any]) -> dict[str, object]:
        needs: dict[str, None] = {}
        left_out = _READ_ONLY | _BACK_REFERENCES.get(
            document["type"].lower().rpartition("/")[2], set()
        )

        def written(value: object) -> object:
            if isinstance(value, list):
                return [written(one) for one in value]
            if isinstance(value, Mapping):
                # Subnets and rules have an id and a type of their own.
                own = {"id", "type"} if "name" in value and "properties" in value else set()
                own |= {"id"} if str(value.get("id")).lower() in self._implied else set()
                return {
                    key: written(one)
                    for key, one in value.items()
                    if key not in left_out and key not in own
                }
            if isinstance(value, str) and top_level(value) in self._documents:
                needs[top_level(value)] = None
                return self._id(value)
            return _literal(value)

        body = {name: written(document[name]) for name in _BODY if name in document}
        if "tags" in body:
            body["tags"] = {_literal(name): _literal(one) for name, one in document["tags"].items()}
        others = [self._id(one) for one in needs if one != document["id"].lower()]
        return {
            "type": document["type"],
            "apiVersion": usual_version(document["id"]),
            "name": f"[{self._name(document)}]" if self._has_parameters else document["name"],
            **({"dependsOn": others} if others else {}),
            **body,
        }

    def _name(self, document: Mapping[str, Any]) -> str:
        return (
            f"parameters('{_parameter(document)}')"
            if self._has_parameters
            else _quoted(document["name"])
        )

    def _id(self, resource_id: str) -> str:
        document, below = self._documents[top_level(resource_id)], resource_id.split("/")[9:]
        kind = "/".join([document["type"], *below[::2]])
        names = ", ".join([self._name(document), *map(_quoted, below[1::2])])
        return f"[resourceId({_quoted(kind)}, {names})]"


def _parameter(document: Mapping[str, Any]) -> str:
    return re.sub(r"\W", "_", f"{document['type'].rpartition('/')[2]}_{document['name']}_name")


def _quoted(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def _literal(value: object) -> object:
    """Escape a text that looks like an expression."""
    is_like = isinstance(value, str) and value.startswith("[") and value.endswith("]")
    return f"[{value}" if is_like else value
