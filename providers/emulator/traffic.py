"""Records requests and answers as files for ``oav validate-traffic``, without tokens and passwords."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING

from providers.arm_templates.errors import TemplateError
from providers.arm_templates.parameter_types import Types
from providers.arm_templates.values import lowered
from providers.emulator.http.envelope import content_of
from providers.emulator.http.routes import segments
from providers.private_files import make_private_directory, write_private

if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path

    from providers.emulator.http.messages import Reply, Request

_HIDDEN = "REDACTED"
_SECRETS = frozenset(
    {"adminpassword", "customdata", "userdata", "protectedsettings", "client_secret"}
)


class Traffic:
    """Writes one file for each request, numbered in the order of the answers."""

    def __init__(self, directory: Path) -> None:
        # Programs read every file of this directory as recorded traffic.
        make_private_directory(directory, ignored_by_git=False)
        self._directory = directory
        self._written = 0

    def record(self, request: Request, url: str, reply: Reply) -> None:
        """Write a request and its answer. Requests outside of ARM (tokens, the clock) are skipped."""
        parts = segments(request.path)
        if not parts or parts[0].lower() not in {"subscriptions", "providers", "tenants"}:
            return
        self._written += 1
        kind = re.sub(r"\W+", "-", "-".join(parts[-2:]))[-60:]
        name = f"{self._written:06d}-{request.method}-{kind}.json"
        text = json.dumps(_exchange(request, url, reply), indent=2, ensure_ascii=False)
        write_private(self._directory / name, f"{text}\n")


def _exchange(request: Request, url: str, reply: Reply) -> dict[str, object]:
    headers = {
        name: _HIDDEN if name == "authorization" else value
        for name, value in request.headers.items()
    }
    return {
        "liveRequest": {
            "headers": headers,
            "method": request.method,
            "url": url,
            "body": _without_secrets(_parsed(request.content)),
        },
        "liveResponse": {
            "statusCode": str(reply.status),
            "headers": dict(reply.headers),
            "body": _without_secrets(_parsed(content_of(reply))),
        },
    }


def _parsed(content: bytes) -> object:
    if not content.strip():
        return None
    try:
        return json.loads(content)
    except ValueError:
        return content.decode(errors="replace")


def _without_secrets(value: object) -> object:
    if isinstance(value, dict):
        return {
            name: _HIDDEN if name.lower() in _SECRETS else _without_secrets(inner)
            for name, inner in _without_secure_values(value).items()
        }
    if isinstance(value, list):
        return [_without_secrets(inner) for inner in value]
    return value


def _without_secure_values(part: dict[str, object]) -> dict[str, object]:
    """Hide the values of secure parameters and outputs, in a template or in the properties of a deployment."""
    named = lowered(part)
    is_deployment = "template" in named or "templatelink" in named
    if not is_deployment and "contentversion" not in named:
        return part
    template = lowered(named.get("template")) if is_deployment else named
    found = dict(part)
    for key, entries in part.items():
        if key.lower() in {"parameters", "outputs"} and isinstance(entries, dict):
            found[key] = {
                name: _hidden(entry) if _is_secure(template, key, name) else entry
                for name, entry in entries.items()
            }
    return found


def _is_secure(template: Mapping[str, object], section: str, name: str) -> bool:
    """What the template does not declare properly may be meant as secure."""
    declaration = lowered(lowered(template.get(section.lower())).get(name.lower()))
    try:
        return not declaration or "value" not in Types(template).shown(declaration, None)
    except TemplateError:
        return True


def _hidden(entry: object) -> object:
    if not isinstance(entry, dict):
        return _HIDDEN
    values = {"value", "defaultvalue", "allowedvalues"}
    return {name: _HIDDEN if name.lower() in values else inner for name, inner in entry.items()}
