"""Headers and formats of all responses, and ARM's checks before a resource provider is called."""

from __future__ import annotations

import re

import pytest

from providers.emulator.http.emulator import Settings
from tests.harness.fakes.arm_clients import (
    COMPUTE,
    LOCKS,
    RESOURCE_GROUP,
    SUBSCRIPTION_ID,
    VM,
    VMS,
    a_client,
    a_client_with_scale_set,
    a_scale_set,
)

GUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


def test_version_is_required() -> None:
    """A request without api-version is refused with ARM's message."""
    refused = a_client().send("GET", VM, version=None)
    assert (refused.status, refused.code) == (400, "MissingApiVersionParameter")
    assert refused.message == (
        "The api-version query parameter (?api-version=) is required for all requests."
    )
    assert refused.headers["x-ms-failure-cause"] == "gateway"


@pytest.mark.parametrize(
    ("version", "status"),
    [
        ("2019-03-01", 200),
        ("2024-07-01", 200),
        ("2026-04-01", 200),
        ("2018-10-01", 400),
        ("2026-05-01", 400),
        ("latest", 400),
    ],
)
def test_compute_versions(version: str, status: int) -> None:
    """Compute supports api-versions from 2019-03-01 to 2026-04-01."""
    response = a_client(resources=(VMS,)).send("GET", VMS, version=version)
    assert response.status == status
    if status == 400:
        assert response.code == "NoRegisteredProviderFound"
        assert f"API version '{version}' for type 'virtualMachines'" in response.message


def test_token_is_required() -> None:
    """A request without a token is refused, with the address of the login endpoint."""
    refused = a_client().send("GET", VM, authorization="")
    assert (refused.status, refused.code) == (401, "AuthenticationFailed")
    assert refused.message == "Authentication failed. The 'Authorization' header is missing."
    tenant = Settings().tenant
    authority = f'Bearer authorization_uri="https://localhost:8443/{tenant}"'
    assert refused.headers["www-authenticate"].startswith(authority)


def test_request_ids() -> None:
    """Each response has its own request id, returns the client's ids, and names region and time."""
    client = a_client()
    first = client.send(
        "GET", VMS, x_ms_client_request_id="request", x_ms_correlation_request_id="correlation"
    )
    second = client.send("GET", VMS)
    assert first.headers["x-ms-client-request-id"] == "request"
    assert first.headers["x-ms-correlation-request-id"] == "correlation"
    assert first.headers["x-ms-routing-request-id"] == "WESTEUROPE:20261121T120000Z:correlation"
    ids = [response.headers["x-ms-request-id"] for response in (first, second)]
    assert [bool(GUID.fullmatch(response)) for response in ids] == [True, True]
    assert len(set(ids)) == 2


def test_common_headers() -> None:
    """Cache and security headers are those of recorded responses; the date is the region's."""
    headers = a_client().send("GET", RESOURCE_GROUP).headers
    recorded = {
        "cache-control": "no-cache",
        "pragma": "no-cache",
        "expires": "-1",
        "strict-transport-security": "max-age=31536000; includeSubDomains",
        "x-content-type-options": "nosniff",
        "content-type": "application/json; charset=utf-8",
        "date": "Sat, 21 Nov 2026 12:00:00 GMT",
    }
    assert {name: headers[name] for name in recorded} == recorded


@pytest.mark.parametrize(
    ("path", "code", "message"),
    [
        (
            f"{COMPUTE}/gadgets/x",
            "InvalidResourceType",
            (
                "The resource type 'gadgets' could not be found in the namespace 'Microsoft.Compute' for api "
                "version '2024-07-01'."
            ),
        ),
        (
            f"{RESOURCE_GROUP}/providers/Contoso.Gadgets/gadgets/x",
            "InvalidResourceNamespace",
            "The resource namespace 'Contoso.Gadgets' is invalid.",
        ),
    ],
)
def test_unknown_types(path: str, code: str, message: str) -> None:
    """An unknown resource type or namespace is a 404 that names it."""
    refused = a_client().send("GET", path)
    assert (refused.status, refused.code) == (404, code)
    assert refused.message.startswith(message)


def test_unknown_method() -> None:
    """A method that a resource does not support is a 405."""
    refused = a_client().send("POST", VM)
    assert refused.status == 405
    assert refused.message == "The requested resource does not support http method 'POST'."


@pytest.mark.parametrize(
    "path",
    [
        VM.upper(),
        VM.replace("resourceGroups", "resourcegroups"),
        VM.replace("Microsoft.Compute/", "Microsoft.Compute//"),
        f"/{VM}/",
    ],
)
def test_paths_ignore_case(path: str) -> None:
    """Case and double slashes in a path are ignored; the response has the original id."""
    client = a_client_with_scale_set(instances=1)
    response = client.send("GET", path)
    assert (response.status, response.json["id"]) == (200, VM)


def test_invalid_body() -> None:
    """A body with the wrong JSON type is refused by ARM."""
    client = a_client()
    refused = client.send("PUT", VM, ["a", "list"])
    assert (refused.status, refused.code) == (400, "InvalidRequestContent")
    assert refused.message.startswith(
        "The request content was invalid and could not be deserialized: '"
    )


def test_body_formats() -> None:
    """Bodies of Compute are indented with CRLF, except the network profile; those of ARM are compact."""
    client = a_client_with_scale_set(instances=1)
    vm_text = client.get(VM).text
    assert vm_text.startswith('{\r\n  "name": "web-000001",\r\n  "id": "/subscriptions/')
    assert '\r\n    "networkProfile": {"networkInterfaces":[{"id":"/subscriptions/' in vm_text
    missing_text = client.get(f"{VMS}/missing").text
    assert missing_text.startswith('{"error":{"code":"ResourceNotFound","message":"The Resource ')


def test_strict_region_has_one_subscription() -> None:
    """With ``strict`` there is only one subscription, and resource groups must be created first."""
    client = a_client(strict=True)
    other = SUBSCRIPTION_ID.replace("00000000-", "99999999-")
    assert client.send("GET", other).code == "SubscriptionNotFound"
    refused = client.send("PUT", f"{COMPUTE}/virtualMachineScaleSets/web", a_scale_set())
    assert (refused.status, refused.code) == (404, "ResourceGroupNotFound")
    assert refused.message == "Resource group 'web-rg' could not be found."
    assert client.send("PUT", RESOURCE_GROUP, {"location": "westeurope"}).status == 201
    assert client.send("PUT", f"{COMPUTE}/virtualMachineScaleSets/web", a_scale_set()).status == 201


def test_lock_versions() -> None:
    """A lock on a VM supports the api-versions of Microsoft.Authorization, not those of Compute."""
    client = a_client_with_scale_set(instances=1)
    lock = f"{VM}/{LOCKS}/keep"
    response = client.send("PUT", lock, {"properties": {"level": "ReadOnly"}}, version="2016-09-01")
    assert response.status == 201
