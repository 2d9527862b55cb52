"""Validate requests and responses against Microsoft's OpenAPI documents, and send the official examples."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING, Any

from providers.emulator.http.emulator import Settings
from providers.emulator.http.errors import ArmError
from providers.emulator.services import make_emulator
from tests.harness.conformance.compare import Compared, Difference
from tests.harness.conformance.replay import with_valid_secrets
from tests.harness.fakes.arm_clients import Client
from tests.providers.region_setup import an_empty_region

if TYPE_CHECKING:
    from tests.harness.conformance.adapter_traffic import Exchanged
    from tests.harness.conformance.openapi import Described, OpenApi
    from tests.harness.fakes.fake_arm import SentRequest

_QUOTED = re.compile(r"'[^']*'")
_PLACEHOLDER = re.compile(r"\{(\w+)\}")
# Most values in examples are placeholders, which are no valid location.
_VALID_VALUES = {"location": "westus"}


def checked(api: OpenApi, one: Exchanged) -> Compared | None:
    """Validate query, body and response of a request; None if the operation is not described."""
    described = api.find(one.sent.method, one.sent.path)
    if described is None:
        return None
    name = str(described.raw["operationId"])
    found = [_query(api, described, one.sent), _request(api, described, one.sent.body)]
    found.append(_answer(api, described, one.reply.status, one.reply.content))
    differences = [
        Difference(name, aspect, how)
        for aspect, words in zip(("query", "request", "answer"), found, strict=True)
        for how in sorted(words)
    ]
    return Compared(len(found), tuple(differences), sum(1 for words in found if words))


def request_errors(api: OpenApi, described: Described, sent: SentRequest) -> set[str]:
    """Return what is wrong with the query and the body of a request."""
    parameters = api.parameters(described, "query")
    missing = {name for name, one in parameters.items() if one.get("required")} - sent.query.keys()
    errors = _query(api, described, sent) | _request(api, described, sent.body)
    return errors | {f"`{name}` is required" for name in missing}


def _query(api: OpenApi, described: Described, sent: SentRequest) -> set[str]:
    known = {name.lower() for name in api.parameters(described, "query")}
    return {f"`{name}` is not described" for name in sent.query if name.lower() not in known}


def _request(api: OpenApi, described: Described, body: Any) -> set[str]:
    schemas = [each["schema"] for each in api.parameters(described, "body").values()]
    if not schemas:
        return set() if body is None else {"a body is not described"}
    return set() if body is None else api.body_errors(described, schemas[0], body)


def _answer(api: OpenApi, described: Described, status: int, content: bytes) -> set[str]:
    responses = described.raw["responses"]
    response = responses.get(str(status), responses.get("default") if status >= 400 else None)
    if response is None:
        return {f"status {status} is not described"}
    if "schema" not in response:
        return {"a body is not described"} if content else set()
    return api.body_errors(described, response["schema"], json.loads(content or b"null"))


def _without_placeholders(body: object) -> object:
    return json.loads(with_valid_secrets(json.dumps(body)).replace("{vm-name}", "vm"))


def tried(api: OpenApi, described: Described, given: dict[str, Any]) -> Compared | None:
    """Send an official example to an empty region; None if the operation is not emulated."""
    values = {**given["parameters"], **_VALID_VALUES}
    path = _PLACEHOLDER.sub(
        lambda match: str(values.get(match[1], match[1])).strip("/"), described.template
    )
    path = "/" + path.strip("/").replace("{vm-name}", "vm")
    client = Client(make_emulator(an_empty_region(), Settings(location="westus")))
    try:
        if client.emulator.router.find(described.method, path) is None:
            return None
    except ArmError:
        return None
    bodies = [values[each] for each in api.parameters(described, "body") if each in values]
    queries = {
        each: str(values[each]) for each in api.parameters(described, "query") if each in values
    }
    version = str(values.get("api-version", ""))
    answered = client.send(
        described.method,
        path,
        _without_placeholders(bodies[0]) if bodies else None,
        version=version,
        query={key: value for key, value in queries.items() if key != "api-version"},
    )
    # In an empty region most resources of the examples are missing, so that 404 is a valid response.
    if answered.status < 400 or (answered.status == 404 and answered.code != "InvalidResourceType"):
        return Compared(1, (), 0)
    text = _QUOTED.sub("'…'", answered.message)[:100]
    how = f"{answered.status} {answered.code}: {text}"
    operation = str(described.raw["operationId"])
    return Compared(1, (Difference(operation, "example", how),), 1)
