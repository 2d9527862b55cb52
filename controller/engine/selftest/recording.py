"""The traffic of a run without secrets and ids, in the format of the Azure SDKs' test proxy, which the conformance tests read.

Equal ids get equal placeholders, so that a recording can be replayed.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from controller.core.model.tags import BACKEND_POOLS
from controller.engine.selftest.cleanup import is_of
from controller.formats.redact import redact_text
from controller.spec.azure.os import HEALTH_EXTENSION
from controller.spec.yaml.secrets import MASK

if TYPE_CHECKING:
    from collections.abc import Iterable

    from controller.engine.selftest.scratch import Scratch
    from providers.base import Document, Json
    from providers.plain_requests import Exchange

_ORIGIN = "https://management.azure.com"
_GROUP = "selftest-rg"
_HEADERS = re.compile(
    "date|etag|location|azure-asyncoperation|retry-after|content-type|x-ms-ratelimit-remaining-.*"
)
_ID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{32}", re.IGNORECASE)
_NAME = r"(?:[\w().-]|%(?!2[07F])[0-9A-F]{2})+"
"""The name of a resource. In a URL it may be encoded, and ends at an encoded space, quote or slash."""
_REPLACEMENTS = tuple(
    (re.compile(pattern, re.IGNORECASE), placeholder)
    for pattern, placeholder in (
        (r"https?://(?!aka\.ms/|\w+\.microsoft\.com/)[^/\s]+", "https://example.com"),
        (r"https?://[^/\s]+(?=/subscriptions|/providers)", _ORIGIN),
        # Azure signs the URLs of operations, and the links to next pages contain ids.
        (r"(?<=\?)(?:(?:[ptcsh]|(?:\$|%24)?skiptoken)=[^&\s]*&?)+", ""),
        (r"&(?:[ptcsh]|(?:\$|%24)?skiptoken)=[^&\s]*", ""),
        (rf"(resourceGroups(?:/|%2F)|resource ?group '){_NAME}", rf"\1{_GROUP}"),
        # Policies give VMs and NICs the identities and security groups of others.
        (rf"({_GROUP}/providers/[\w.]+/\w+/)(?!selftest-){_NAME}", r"\1other"),
        (r"(managementGroups/|policy(?:Set)?(?:Assignment|Definition)s/)[\w().-]+", r"\1name"),
        (r"[\w.+#-]+@[\w-]+(?:\.[\w-]+)+", "user@example.com"),
    )
)
_PLACEHOLDERS: Document = {
    "keydata": "ssh-rsa AAAA",
    "ipaddress": "192.0.2.1",
    "macaddress": "00-00-5E-00-53-00",
    "internaldomainnamesuffix": "example.internal.cloudapp.net",
    "adminpassword": MASK,
    "script": MASK,
    BACKEND_POOLS: MASK,
    "currentvalue": 0,
    "protectedsettings": {},
    "systemdata": {},
    "additionalinfo": [],
}
"""By the name of a property. The last two name people and the organization's policies."""


class Anonymizer:
    """Removes from texts and documents what could identify a subscription or its users."""

    def __init__(self, scratch: Scratch) -> None:
        self._scratch = scratch
        self._texts: dict[str, str] = {}
        self._numbers = {scratch.subscription.lower().replace("-", ""): 0}

    def recording(self, exchanges: Iterable[Exchange]) -> Document:
        """Return the document of a recording."""
        return {"Entries": [self._entry(exchange) for exchange in exchanges]}

    def value(self, value: Json) -> Json:
        """Return a JSON value without secrets and ids."""
        if isinstance(value, str):
            return self._text(value)
        if isinstance(value, Mapping):
            return {self._text(name): self._property(name, part) for name, part in value.items()}
        return [self.value(part) for part in value] if isinstance(value, list) else value

    def _entry(self, exchange: Exchange) -> Document:
        received = _parsed(exchange.received)
        is_in_group = "/resourcegroups/" in urlsplit(exchange.url).path.lower()
        if is_in_group and isinstance(received, dict) and isinstance(received.get("value"), list):
            # Lists also show what others have in the group, and the locks above it.
            received["value"] = [row for row in received["value"] if self._is_own(row)]
        headers = {name: one for name, one in exchange.headers.items() if _HEADERS.fullmatch(name)}
        return {
            "RequestMethod": exchange.method,
            "RequestUri": self._text(exchange.url),
            "RequestBody": self.value(_parsed(exchange.sent)),
            "StatusCode": exchange.status,
            "ResponseHeaders": self.value(headers),
            "ResponseBody": self.value(received),
        }

    def _is_own(self, row: Json) -> bool:
        return isinstance(row, Mapping) and is_of(self._scratch, str(row.get("id")))

    def _property(self, name: str, value: Json) -> Json:
        if name == "tags" and isinstance(value, Mapping):
            # Policies add tags with the names of people and cost centres.
            value = {tag: text for tag, text in value.items() if tag.startswith("evenkeel-")}
        if name in {"resources", "extensions"} and isinstance(value, list):
            # The settings and the output of extensions that policies install may have keys.
            value = [one for one in value if _is_health_extension(one)]
        return _PLACEHOLDERS.get(name.lower(), self.value(value))

    def _text(self, text: str) -> str:
        # Most texts recur in each pass.
        if text not in self._texts:
            cleaned = text
            for pattern, placeholder in _REPLACEMENTS:
                cleaned = pattern.sub(placeholder, cleaned)
            self._texts[text] = redact_text(_ID.sub(self._placeholder, cleaned))
        return self._texts[text]

    def _placeholder(self, found: re.Match[str]) -> str:
        number = self._numbers.setdefault(found[0].lower().replace("-", ""), len(self._numbers))
        return f"00000000-0000-0000-0000-{number:012}" if "-" in found[0] else f"{number:032}"


def _is_health_extension(extension: Json) -> bool:
    return isinstance(extension, Mapping) and extension.get("name") == HEALTH_EXTENSION


def _parsed(content: bytes) -> Json:
    """What is not JSON does not come from Azure, and is left out."""
    try:
        parsed: Json = json.loads(content)
    except ValueError:
        return None
    return parsed
