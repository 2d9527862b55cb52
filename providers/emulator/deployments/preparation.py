"""Reads the request for a deployment, and finds everything that it would deploy."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from providers import regions
from providers.arm_templates.evaluation import invalid_template
from providers.arm_templates.relaxed_json import parse_relaxed
from providers.arm_templates.scope import Budget, Scope, scope_id
from providers.arm_templates.values import UNKNOWN, has_unknown, lowered
from providers.emulator.deployments.references import References
from providers.emulator.deployments.template_declarations import output_values
from providers.emulator.deployments.template_resources import (
    KIND,
    NotYetKnownError,
    Template,
    TemplateResource,
    parse_template,
)
from providers.emulator.http.errors import ArmError, group_missing
from providers.emulator.http.routes import segments
from providers.emulator.http.versions import COMPUTE_VERSIONS
from providers.emulator.network.documents import guid

if TYPE_CHECKING:
    from collections.abc import Callable

    from providers.emulator.deployments.references import Sender
    from providers.emulator.http.emulator import Emulator

COMPLETE = "Complete"
_NAME = re.compile(r"[-\w.()]{1,64}")
_NOT_EMULATED = {
    "templatelink": "Linked templates and template specs are not emulated; send the template as 'template'",
    "parameterslink": "Linked parameters are not emulated; send them as 'parameters'",
    "onerrordeployment": "A rollback on errors is not emulated; leave out 'onErrorDeployment'",
}
_MAX_RESOURCES = 10_000


@dataclass(frozen=True, slots=True)
class Prepared:
    """A deployment whose template is valid. ``shown``: its location and tags."""

    id: str
    mode: str
    template: Template
    references: References
    shown: Mapping[str, object]


@dataclass(slots=True)
class Contents:
    """What a deployment and its nested deployments create or change.

    Attributes:
        resources: Each with its request body, which can have unknown parts.
        undecided: Ids of the nested deployments whose resources are not known yet.
    """

    resources: list[tuple[TemplateResource, dict[str, Any]]] = field(default_factory=list)
    templates: list[Template] = field(default_factory=list)
    undecided: list[str] = field(default_factory=list)


def request_body(content: bytes) -> Mapping[str, object]:
    """Parse the body of a request. Raises ``ArmError`` (400) if it is no JSON object."""
    try:
        found = parse_relaxed(content.decode())
    except ValueError as error:
        raise _unreadable(str(error)) from error
    if not isinstance(found, Mapping):
        raise _unreadable("an object is expected")
    return found


def _unreadable(why: str) -> ArmError:
    text = f"The request content was invalid and could not be deserialized: '{why}'."
    return ArmError(400, "InvalidRequestContent", text, gateway=True)


def _refused(why: str) -> ArmError:
    return ArmError(400, "InvalidDeployment", f"{why}.", gateway=True)


class Preparation:
    """Prepares one deployment and those nested in it. Its methods raise ``ArmError`` for invalid ones."""

    def __init__(self, sender: Sender, outputs_of: Callable[[str], object]) -> None:
        self._sender = sender
        self._emulator = sender.emulator
        self._outputs_of = outputs_of
        self._budget = Budget()
        self._new_groups: dict[str, Mapping[str, object]] = {}

    def prepare(self, deployment_id: str, body: Mapping[str, object]) -> Prepared:
        """Check a deployment without those nested in it."""
        parts, name = lowered(body), deployment_id.rpartition("/")[2]
        properties = lowered(parts.get("properties"))
        if not _NAME.fullmatch(name):
            raise _refused(
                f"The deployment name '{name}' is invalid: it can have up to 64 letters, digits, "
                "'-', '_', '.', '(' and ')'"
            )
        source, parameters = _template_in(properties), properties.get("parameters") or {}
        if parameters is UNKNOWN:
            raise NotYetKnownError
        if not isinstance(parameters, Mapping):
            raise _unreadable("the parameters must be an object")
        references = References(self._sender, self._outputs_of)
        scope = self._scope(deployment_id, parts, references)
        mode = _mode(properties, scope)
        try:
            template = references.template = parse_template(source, parameters, scope)
            output_values(source, template.scope)
        except RecursionError as error:
            raise invalid_template("The template has too many levels") from error
        shown = {} if scope.group else {"location": scope.location}
        tags = {"tags": parts["tags"]} if isinstance(parts.get("tags"), Mapping) else {}
        return Prepared(deployment_id, mode, template, references, shown | tags)

    def contents(self, prepared: Prepared) -> Contents:
        """Check all nested deployments whose parameters allow it, and list the resources."""
        found = Contents()
        waiting = [prepared]
        while waiting:
            outer = waiting.pop(0)
            found.templates.append(outer.template)
            own = [(one, one.document) for one in outer.template.resources if not one.is_existing]
            found.resources += own
            if len(found.resources) > _MAX_RESOURCES:
                raise invalid_template(
                    f"The emulator deploys at most {_MAX_RESOURCES} resources at once"
                )
            self._new_groups |= {
                one.id.lower(): body for one, body in own if one.id.count("/") == 4
            }
            for wanted, body in own:
                if wanted.is_deployment:
                    waiting += self._nested(outer, wanted, body, found)
        return found

    def _nested(
        self, outer: Prepared, wanted: TemplateResource, body: Mapping[str, object], found: Contents
    ) -> list[Prepared]:
        properties = lowered(body.get("properties"))
        if wanted.id.lower() == outer.id.lower():
            raise invalid_template(
                f"The nested deployment '{wanted.name}' has the name of its parent"
            )
        if str(properties.get("mode")).capitalize() == COMPLETE:
            raise invalid_template(
                f"The nested deployment '{wanted.name}' must have the mode 'Incremental'"
            )
        try:
            if body.get("properties") is not UNKNOWN and not has_unknown(body.get("location")):
                return [self.prepare(wanted.id, body)]
        except NotYetKnownError:
            pass
        found.undecided.append(wanted.id)
        return []

    def _scope(self, deployment_id: str, parts: Mapping[str, Any], references: References) -> Scope:
        path = segments(deployment_id)
        if path[0].lower() != "subscriptions" or len(path) not in {6, 8}:
            raise _refused("Deployments to a tenant or a management group are not emulated")
        subscription, group = path[1], path[3] if len(path) == 8 else ""
        facts = _facts(self._emulator, self._sender.origin)
        source = lowered(lowered(parts.get("properties")).get("template"))
        about: dict[str, object] = {
            "name": path[-1],
            "properties": {
                "template": {
                    name: source.get(name.lower()) for name in ("contentVersion", "metadata")
                },
                "mode": lowered(parts.get("properties")).get("mode"),
                "provisioningState": "Accepted",
            },
        }
        if group:
            facts["resourcegroup"] = self._group(subscription, group)
            location = str(facts["resourcegroup"]["location"])
        else:
            location = about["location"] = _location(parts.get("location"))
        return Scope(
            subscription=subscription,
            group=group,
            location=location,
            reference=references.reference,
            versions=_versions,
            facts=facts | {"deployment": about},
            action=references.action,
            now=self._emulator.region.clock.now,
            new_guid=self._emulator.request_guid,
            budget=self._budget,
        )

    def _group(self, subscription: str, group: str) -> dict[str, object]:
        key = scope_id(subscription, group).lower()
        found = self._new_groups.get(key) or self._emulator.documents.get(key) or {}
        if not found and not self._emulator.group_is_known(key):
            raise group_missing(group)
        return {
            "type": "Microsoft.Resources/resourceGroups",
            "location": found.get("location", self._emulator.settings.location),
            "tags": found.get("tags") or {},
            "properties": {"provisioningState": "Succeeded"},
        }


def deployment_id_in(params: Mapping[str, str]) -> str:
    """The id of the deployment that the parts of a path name."""
    scope = scope_id(params["subscription"], params.get("group", ""))
    return f"{scope}/providers/{KIND}/{params.get('name', '')}"


def _template_in(properties: Mapping[str, object]) -> Mapping[str, object]:
    for name, why in _NOT_EMULATED.items():
        if properties.get(name):
            raise _refused(why)
    template = properties.get("template")
    if template is UNKNOWN:
        raise NotYetKnownError
    if not isinstance(template, Mapping):
        raise _refused("The request has no template; send it as the object 'properties.template'")
    return template


def _mode(properties: Mapping[str, object], scope: Scope) -> str:
    mode = str(properties.get("mode", "Incremental")).capitalize()
    if mode not in {"Incremental", COMPLETE}:
        raise _refused(f"The mode '{mode}' is neither 'Incremental' nor 'Complete'")
    if mode == COMPLETE and not scope.group:
        raise _refused("A deployment to a subscription cannot have the mode 'Complete'")
    return mode


def _location(given: object) -> str:
    region = regions.region(given) if isinstance(given, str) else None
    if region is None:
        raise _refused("A deployment to a subscription needs a known region as its 'location'")
    return region.location


def _versions(namespace: str, _kind: str) -> list[str]:
    return list(COMPUTE_VERSIONS) if namespace.lower() == "microsoft.compute" else ["2024-05-01"]


def _facts(emulator: Emulator, origin: str) -> dict[str, Mapping[str, object]]:
    tenant, name = emulator.settings.tenant, "Evenkeel emulator"
    login = {"loginEndpoint": f"{origin}/", "audiences": [f"{origin}/"], "tenant": "common"}
    return {
        "subscription": {"tenantId": tenant, "displayName": name},
        "tenant": {
            "id": f"/tenants/{tenant}",
            "tenantId": tenant,
            "countryCode": "US",
            "displayName": name,
        },
        "deployer": {"objectId": guid("deployer"), "tenantId": tenant, "userPrincipalName": ""},
        "environment": {
            "name": "AzureCloud",
            **dict.fromkeys(("resourceManager", "graph", "graphAudience", "gallery"), f"{origin}/"),
            "portal": origin,
            "authentication": login | {"identityProvider": "AAD"},
            "suffixes": {
                "acrLoginServer": ".azurecr.io",
                "azureFrontDoorEndpointSuffix": "azurefd.net",
                "keyvaultDns": ".vault.azure.net",
                "sqlServerHostname": ".database.windows.net",
                "storage": "core.windows.net",
            },
        },
    }
