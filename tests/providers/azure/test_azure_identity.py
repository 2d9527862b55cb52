"""Credentials: their kind is configured explicitly, and failures have clear messages."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any, Self

import pytest
from azure.core.credentials import AccessToken
from azure.core.exceptions import (
    AzureError,
    ClientAuthenticationError,
    HttpResponseError,
    ServiceRequestError,
)

from providers.azure.http.identity import (
    AZURE_CLI,
    ENVIRONMENT,
    MANAGED,
    WORKLOAD,
    CertificateFileCredential,
    CheckedCredential,
    IdentityError,
    cloud_of,
    credential_kind,
    credential_of,
)
from providers.azure.http.pipeline import ConnectionOptions, Endpoint
from providers.azure.http.rate_limits import Rates
from providers.azure.provider import AzureProvider
from providers.errors import ClockSkew, Forbidden, ProviderError, Transient
from tests.harness.fakes.fake_arm import (
    ARM,
    FakeClock,
    FakeTransport,
    Reply,
    Responder,
    SentRequest,
)
from tests.providers.azure.arm_documents import a_vm, arm_with
from tests.providers.region_setup import REF, run

CLIENT = {"AZURE_TENANT_ID": "t", "AZURE_CLIENT_ID": "c"}
SECRET = CLIENT | {"AZURE_CLIENT_SECRET": "s"}
CERTIFICATE = CLIENT | {"AZURE_CLIENT_CERTIFICATE_PATH": "/no/such/file.pem"}
WORKLOAD_TOKEN = CLIENT | {"AZURE_FEDERATED_TOKEN_FILE": "/token"}


@pytest.mark.parametrize(
    ("environment", "kind"),
    [
        (SECRET, ENVIRONMENT),
        (CERTIFICATE, ENVIRONMENT),
        (WORKLOAD_TOKEN, WORKLOAD),
        (WORKLOAD_TOKEN | SECRET, WORKLOAD),
        (SECRET | {"AZURE_TOKEN_CREDENTIALS": "ManagedIdentityCredential"}, MANAGED),
        ({"AZURE_TOKEN_CREDENTIALS": "azureclicredential"}, AZURE_CLI),
    ],
)
def test_credential_kind_is_configured(environment: dict[str, str], kind: str) -> None:
    """The configured kind of credential is used, or else the one whose variables are set."""
    assert credential_kind(environment) == kind


@pytest.mark.parametrize(
    ("environment", "words"),
    [
        ({}, "set AZURE_TOKEN_CREDENTIALS to ManagedIdentityCredential"),
        (CLIENT, "no Azure credential is configured"),
        ({"AZURE_CLIENT_SECRET": "s"}, "AZURE_TENANT_ID, AZURE_CLIENT_ID"),
        ({"AZURE_TOKEN_CREDENTIALS": "prod"}, "not a known kind of credential"),
        ({"AZURE_TOKEN_CREDENTIALS": ENVIRONMENT} | CLIENT, "AZURE_CLIENT_SECRET"),
        ({"AZURE_TOKEN_CREDENTIALS": WORKLOAD}, "AZURE_FEDERATED_TOKEN_FILE"),
    ],
)
def test_missing_settings_are_named(environment: dict[str, str], words: str) -> None:
    """If the credential is incomplete, the error names the variables to set."""
    with pytest.raises(IdentityError, match=words):
        credential_kind(environment)


@pytest.mark.parametrize(
    "environment",
    [
        SECRET,
        WORKLOAD_TOKEN,
        {"AZURE_TOKEN_CREDENTIALS": MANAGED},
        {"AZURE_TOKEN_CREDENTIALS": AZURE_CLI},
    ],
)
def test_credentials_are_created(environment: dict[str, str]) -> None:
    """Each kind of credential can be created without a request, and closed."""
    credential = credential_of(environment, cloud_of({}))
    run(credential.close())
    assert isinstance(credential, CheckedCredential)


def test_unreadable_certificate_is_reported() -> None:
    """For an unreadable certificate, the error names the file and its variable."""
    with pytest.raises(IdentityError, match=r"AZURE_CLIENT_CERTIFICATE_PATH is /no/such/file\.pem"):
        credential_of(CERTIFICATE, cloud_of({}))


@pytest.mark.parametrize(
    ("environment", "arm"),
    [
        ({}, "https://management.azure.com"),
        ({"AZURE_CLOUD": "AZURE_CHINA_CLOUD"}, "https://management.chinacloudapi.cn"),
        (
            {"AZURE_SDK_CLOUD_CONF": "AZURE_US_GOVERNMENT", "AZURE_CLOUD": "x"},
            "https://management.usgovcloudapi.net",
        ),
    ],
)
def test_clouds_have_endpoints(environment: dict[str, str], arm: str) -> None:
    """ARM's endpoint depends on the cloud in the environment."""
    assert cloud_of(environment).arm_url == arm


def test_unknown_cloud_is_reported() -> None:
    """For an unknown cloud, the error lists the known ones."""
    with pytest.raises(IdentityError, match="AZURE_CHINA_CLOUD, AZURE_PUBLIC_CLOUD"):
        cloud_of({"AZURE_CLOUD": "AzureGermanCloud"})


class RecordingCredential:
    """A credential that returns a token or fails, and records the requested scopes."""

    def __init__(self, error: AzureError | None = None) -> None:
        self.error = error
        self.scopes: list[tuple[str, ...]] = []
        self.closed = 0

    async def get_token(self, *scopes: str, **_options: Any) -> AccessToken:
        self.scopes.append(scopes)
        if self.error is not None:
            raise self.error
        return AccessToken("secret-token", 2**31)

    async def close(self) -> None:
        self.closed += 1

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_reason: object) -> None:
        await self.close()


def connect(credential: RecordingCredential) -> tuple[AzureProvider, FakeTransport]:
    """Connect the provider with this credential to a fake ARM."""
    transport, clock = FakeTransport(arm_with(a_vm())), FakeClock()
    endpoint = Endpoint(
        ARM, credential=lambda: CheckedCredential(credential, "ManagedIdentityCredential")
    )
    options = ConnectionOptions(Rates(clock), clock)
    return AzureProvider(endpoint, options, transports=lambda _endpoint: transport), transport


def add_date(answer: Responder, date: str) -> Responder:
    """Add this ``Date`` header to each response."""

    def with_date(sent: SentRequest) -> Reply | Exception:
        reply = answer(sent)
        if isinstance(reply, Exception):
            return reply
        return replace(reply, headers={**reply.headers, "Date": date})

    return with_date


def test_token_is_requested_once() -> None:
    """Concurrent reads and the changes after them share one token for ARM."""
    credential = RecordingCredential()
    provider, transport = connect(credential)

    async def observe_and_delete() -> None:
        await provider.observe(REF)
        await provider.delete(REF, ["web-000001"])

    run(observe_and_delete())
    assert {sent.headers["Authorization"] for sent in transport.sent} == {"Bearer secret-token"}
    assert credential.scopes == [("https://management.azure.com/.default",)]


def refused_token(status: int) -> ClientAuthenticationError:
    """The SDK's error for an answer of the token service with this status."""
    error = ClientAuthenticationError("Unexpected response from Microsoft Entra ID")
    error.status_code = status
    return error


@pytest.mark.parametrize(
    ("error", "kind"),
    [
        (ClientAuthenticationError("AADSTS7000222: the secret is expired"), Forbidden),
        (refused_token(401), Forbidden),
        (refused_token(429), Transient),
        (refused_token(503), Transient),
        (ServiceRequestError("no route"), Transient),
        (HttpResponseError("the identity endpoint is busy"), Transient),
    ],
)
def test_failed_token_sends_nothing(error: AzureError, kind: type[ProviderError]) -> None:
    """Without a token no request is sent, and the error names the kind of credential."""
    provider, transport = connect(RecordingCredential(error))
    with pytest.raises(kind, match="ManagedIdentityCredential got no token"):
        run(provider.delete(REF, ["web-000001"]))
    assert transport.sent == []


@pytest.mark.parametrize("date", ["", "soon", "Sat, 21 Nov 2026 11:56:00 GMT"])
def test_small_clock_difference_is_accepted(date: str) -> None:
    """An observation is accepted if Azure's time is unknown or differs only by minutes."""
    provider, transport = connect(RecordingCredential())
    transport.answer = add_date(transport.answer, date)
    assert len(run(provider.observe(REF)).instances) == 1


def test_wrong_clock_stops_observations() -> None:
    """Observations fail on a machine whose clock is an hour ahead of Azure's."""
    provider, transport = connect(RecordingCredential())
    transport.answer = add_date(transport.answer, "Sat, 21 Nov 2026 11:00:00 GMT")
    with pytest.raises(ClockSkew, match="1 hour ahead of the cloud's"):
        run(provider.observe(REF))


def test_renewed_certificate_is_used(tmp_path: Path) -> None:
    """After the file of a certificate was replaced, tokens are requested with the new one."""
    file = tmp_path / "client.pem"
    file.write_text("old")
    created: list[str] = []

    def create() -> RecordingCredential:
        if not file.read_text():
            raise ValueError("the file has no certificate")
        created.append(file.read_text())
        return RecordingCredential()

    credential = CertificateFileCredential(str(file), create)
    for text in ("old", "", "renewed", "renewed"):
        if text != file.read_text():
            file.write_text(text)
        run(credential.get_token("scope"))
    assert created == ["old", "renewed"]


def test_credential_is_closed() -> None:
    """Closing the provider closes the transport and the credential."""
    credential = RecordingCredential()
    provider, transport = connect(credential)
    run(provider.observe(REF))
    run(provider.close())
    assert (transport.closed, credential.closed) == (1, 1)
