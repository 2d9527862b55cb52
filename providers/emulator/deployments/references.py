"""Requests that a deployment sends to the emulator, and the functions ``reference`` and ``list*`` that read them."""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any
from urllib.parse import parse_qsl, urlsplit

from providers.arm_templates.evaluation import invalid_template
from providers.arm_templates.values import UNKNOWN
from providers.documents import mapping_in, mappings_in
from providers.emulator.http.errors import ArmError
from providers.emulator.http.messages import Request

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from providers.emulator.deployments.template_resources import Template, TemplateResource
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Reply

_HEADERS = {"authorization": "Bearer deployment"}


def usual_version(resource_id: str) -> str:
    """An api-version for a resource that no template names one for."""
    return "2024-07-01" if "/microsoft.compute/" in resource_id.lower() else "2024-05-01"


def body_of(reply: Reply) -> dict[str, Any]:
    """The JSON object in an answer; empty if it has none."""
    return reply.body if isinstance(reply.body, dict) else {}


def refusal_of(reply: Reply) -> ArmError:
    """The error in an answer."""
    error = mapping_in(body_of(reply), "error")
    return ArmError(reply.status, str(error.get("code")), str(error.get("message")), gateway=True)


@dataclass(frozen=True, slots=True)
class Sender:
    """Sends requests through the same routes that clients use."""

    emulator: Emulator
    answer: Callable[[Emulator, Request], Reply]
    origin: str

    def send(self, method: str, target: str, version: str = "", body: object = None) -> Reply:
        """Send one request."""
        content = b"" if body is None else json.dumps(body).encode()
        query = {"api-version": version or usual_version(target)}
        return self.answer(
            self.emulator, Request(method, target, query, _HEADERS, content, self.origin)
        )

    def read(self, target: str, version: str = "") -> dict[str, Any] | None:
        """A resource; None if it does not exist. Raises ``ArmError`` if that is not known."""
        reply = self.send("GET", target, version)
        if reply.status >= 400 and reply.status != 404:
            raise refusal_of(reply)
        return None if reply.status == 404 else body_of(reply)

    def resources_in(self, group_id: str) -> list[Mapping[str, Any]]:
        """The resources of a group, without children. Raises ``ArmError`` if they cannot all be listed."""
        found = []
        reply = self.send("GET", f"{group_id}/resources")
        while reply.status < 400:
            found += mappings_in(body_of(reply), "value")
            if "nextLink" not in body_of(reply):
                return [one for one in found if str(one["type"]).count("/") == 1]
            query = dict(parse_qsl(urlsplit(body_of(reply)["nextLink"]).query))
            request = Request("GET", f"{group_id}/resources", query, _HEADERS, b"", self.origin)
            reply = self.answer(self.emulator, request)
        raise refusal_of(reply)


class References:
    """Resolves the references of one template. Until ``is_live`` is set, it checks them and returns ``UNKNOWN``."""

    def __init__(self, sender: Sender, outputs_of: Callable[[str], object]) -> None:
        self._sender = sender
        self._outputs_of = outputs_of
        self.template: Template | None = None
        self.is_live = False

    def reference(self, target: str, version: str, whole: bool) -> object:
        """The properties of a resource, or all of it. ``name[*]`` means all resources of a loop."""
        if self.template is None:
            return UNKNOWN
        if target.endswith("[*]"):
            loop = self.template.find(target)
            if loop is None:
                raise invalid_template(f"'{target[:-3]}' is not the symbolic name of a copy loop")
            return [self.reference(one.symbol, "", whole) for one in loop if not one.is_skipped]
        resource_id, version = self._located(self.template, target, version)
        if not self.is_live:
            return UNKNOWN
        found = self._answered("GET", resource_id, version)
        if not whole:
            return found.get("properties", {})
        parts = resource_id.split("/")
        in_group = len(parts) > 4 and parts[3].lower() == "resourcegroups"
        return found | {
            "apiVersion": version,
            "resourceId": resource_id.partition("/providers/")[2],
            "subscriptionId": parts[2],
            "resourceGroupName": parts[4] if in_group else "",
        }

    def action(self, name: str, target: str, version: str, body: object) -> object:
        """The answer to an action such as ``listKeys``."""
        if self.template is None:
            return UNKNOWN
        resource_id, version = self._located(self.template, target, version)
        if not self.is_live:
            return UNKNOWN
        # Bicep reads the secure outputs of a module with this.
        if name.lower() == "listoutputswithsecurevalues":
            return self._outputs_of(resource_id)
        return self._answered("POST", f"{resource_id}/{name}", version, body)

    def _answered(
        self, method: str, target: str, version: str, body: object = None
    ) -> dict[str, Any]:
        reply = self._sender.send(method, target, version, body)
        if reply.status >= 400:
            raise refusal_of(reply)
        return body_of(reply)

    @staticmethod
    def _located(template: Template, target: str, version: str) -> tuple[str, str]:
        own: list[TemplateResource] = [one for one in template.find(target) or () if one.id]
        deployed = [one for one in own if not one.is_skipped] or own
        why = "could not find a template resource with this name"
        if len({one.id.lower() for one in deployed}) == 1:
            return deployed[0].id, version or deployed[0].api_version
        if deployed:
            why = "it is ambiguous, because several resources of the template have this name"
        elif "/" in target and not version:
            why = "a resource that is not in the template requires an API version"
        elif target.startswith("/"):
            return target, version
        elif "/" in target:
            return f"{template.scope.group_scope}/providers/{target}", version
        raise invalid_template(f"The template reference '{target}' is not valid: {why}")
