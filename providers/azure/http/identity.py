"""The identity for Azure: one explicit kind of credential, never a chain that tries several.

``AZURE_TOKEN_CREDENTIALS`` names the kind (a class name of azure-identity). Otherwise it follows from the variables
for a federated token, a client secret or a client certificate. ``AZURE_SDK_CLOUD_CONF`` or ``AZURE_CLOUD`` selects
the cloud. A spec cannot change the ARM endpoint.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self

from azure.core import AzureClouds
from azure.core.exceptions import AzureError, ClientAuthenticationError, ServiceRequestError
from azure.identity import aio
from azure.mgmt.core.tools import get_arm_endpoints

from providers.azure.http.proxies import SDK_OPTIONS, proxy_options
from providers.azure.http.responses import printable
from providers.errors import Forbidden, Transient

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from azure.core.credentials import AccessToken
    from azure.core.credentials_async import AsyncTokenCredential

WORKLOAD = "WorkloadIdentityCredential"
MANAGED = "ManagedIdentityCredential"
ENVIRONMENT = "EnvironmentCredential"
AZURE_CLI = "AzureCliCredential"

_CLIENT = ("AZURE_TENANT_ID", "AZURE_CLIENT_ID")
_NEEDS = {
    WORKLOAD: (*_CLIENT, "AZURE_FEDERATED_TOKEN_FILE"),
    ENVIRONMENT: _CLIENT,
    MANAGED: (),
    AZURE_CLI: (),
}
_SECRET = "AZURE_CLIENT_SECRET"  # noqa: S105 -- the name of a variable, not a secret
_CERTIFICATE = "AZURE_CLIENT_CERTIFICATE_PATH"
# The caller retries. Only a managed identity keeps the SDK's retries: its endpoint on the VM can be unavailable
# for up to 70 seconds.
_TIMEOUTS = {"retry_total": 0, "connection_timeout": 10, "read_timeout": 60}
_CLOUDS = {
    "AZURE_PUBLIC_CLOUD": (AzureClouds.AZURE_PUBLIC_CLOUD, "login.microsoftonline.com"),
    "AZURE_US_GOVERNMENT": (AzureClouds.AZURE_US_GOVERNMENT, "login.microsoftonline.us"),
    "AZURE_CHINA_CLOUD": (AzureClouds.AZURE_CHINA_CLOUD, "login.chinacloudapi.cn"),
}


class IdentityError(Exception):
    """The environment variables do not define a credential. The message describes what to set."""


@dataclass(frozen=True, slots=True)
class Cloud:
    """An Azure cloud: its ARM endpoint, the scopes for tokens, and the authority that issues them."""

    setting: AzureClouds
    arm_url: str
    scopes: tuple[str, ...]
    authority: str


def cloud_of(environment: Mapping[str, str]) -> Cloud:
    """The cloud that the environment variables select, or the public one. Raises ``IdentityError``."""
    named = environment.get("AZURE_SDK_CLOUD_CONF") or environment.get("AZURE_CLOUD")
    name = named or "AZURE_PUBLIC_CLOUD"
    if name not in _CLOUDS:
        raise IdentityError(
            f"AZURE_SDK_CLOUD_CONF is {name!r}, which is not a known cloud; use one of "
            f"{', '.join(sorted(_CLOUDS))}"
        )
    setting, authority = _CLOUDS[name]
    endpoints = get_arm_endpoints(setting)
    return Cloud(
        setting=setting,
        arm_url=str(endpoints["resource_manager"]).rstrip("/"),
        scopes=tuple(endpoints["credential_scopes"]),
        authority=authority,
    )


def credential_kind(environment: Mapping[str, str]) -> str:
    """The kind of credential that the environment selects. Raises ``IdentityError`` if variables are missing."""
    named = environment.get("AZURE_TOKEN_CREDENTIALS", "")
    kind = _by_name(named) if named else _by_variables(environment)
    missing = [name for name in _NEEDS[kind] if not environment.get(name)]
    if kind == ENVIRONMENT and not (environment.get(_SECRET) or environment.get(_CERTIFICATE)):
        missing.append(f"{_SECRET} (or {_CERTIFICATE})")
    if missing:
        raise IdentityError(f"{kind} also needs these variables: {', '.join(missing)}")
    return kind


def credential_of(environment: Mapping[str, str], cloud: Cloud) -> AsyncTokenCredential:
    """Create the credential without requesting a token. Raises ``IdentityError``."""
    kind = credential_kind(environment)
    return CheckedCredential(_create(kind, environment, cloud), kind)


class CheckedCredential:
    """A credential that raises ``ProviderError`` if it gets no token. Nothing is sent to ARM then."""

    def __init__(self, inner: AsyncTokenCredential, kind: str) -> None:
        self._inner = inner
        self._kind = kind

    async def get_token(self, *scopes: str, **options: Any) -> AccessToken:
        """Get a token. Raises ``Forbidden`` if the identity is refused, ``Transient`` if there is no answer."""
        try:
            return await self._inner.get_token(*scopes, **options)
        except ServiceRequestError as error:
            raise Transient("NoToken", self._message(error)) from error
        except ClientAuthenticationError as error:
            if _is_temporary(error):
                raise Transient("NoToken", self._message(error)) from error
            raise Forbidden("NoCredential", self._message(error)) from error
        except AzureError as error:
            raise Transient("NoToken", self._message(error)) from error

    async def close(self) -> None:
        """Close the credential's own session."""
        await self._inner.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_reason: object) -> None:
        await self.close()

    def _message(self, error: AzureError) -> str:
        return f"{self._kind} got no token: {printable(str(error))}"


def _is_temporary(error: BaseException | None) -> bool:
    """Whether the service that issues tokens was busy. The SDK raises the same error as for a wrong password."""
    while error is not None:
        status = getattr(error, "status_code", None)
        if isinstance(status, int):
            return status in {408, 429} or status >= HTTPStatus.INTERNAL_SERVER_ERROR
        error = error.__cause__
    return False


def _by_name(named: str) -> str:
    known = {kind.lower(): kind for kind in _NEEDS}
    kind = known.get(named.lower())
    if kind is None:
        raise IdentityError(
            f"AZURE_TOKEN_CREDENTIALS is {named!r}, which is not a known kind of credential; use one of "
            f"{', '.join(_NEEDS)}"
        )
    return kind


def _by_variables(environment: Mapping[str, str]) -> str:
    if environment.get("AZURE_FEDERATED_TOKEN_FILE"):
        return WORKLOAD
    if environment.get(_SECRET) or environment.get(_CERTIFICATE):
        return ENVIRONMENT
    raise IdentityError(
        f"no Azure credential is configured: set AZURE_TOKEN_CREDENTIALS to {MANAGED} (on Azure), {WORKLOAD} "
        f"(in Kubernetes) or {AZURE_CLI} (after az login), or set AZURE_TENANT_ID, AZURE_CLIENT_ID and "
        f"{_SECRET}"
    )


def _create(kind: str, environment: Mapping[str, str], cloud: Cloud) -> AsyncTokenCredential:
    tenant, client = environment.get("AZURE_TENANT_ID", ""), environment.get("AZURE_CLIENT_ID")
    if kind == MANAGED:
        return aio.ManagedIdentityCredential(client_id=client or None, **SDK_OPTIONS)
    if kind == AZURE_CLI:
        return aio.AzureCliCredential(tenant_id=tenant)
    if kind == WORKLOAD:
        return aio.WorkloadIdentityCredential(
            tenant_id=tenant,
            client_id=client,
            token_file_path=environment["AZURE_FEDERATED_TOKEN_FILE"],
            authority=cloud.authority,
            **_TIMEOUTS,
            **proxy_options(f"https://{cloud.authority}"),
        )
    return _client(tenant, str(client), environment, cloud)


def _client(
    tenant: str, client: str, environment: Mapping[str, str], cloud: Cloud
) -> AsyncTokenCredential:
    secret = environment.get(_SECRET)
    if secret:
        return aio.ClientSecretCredential(
            tenant,
            client,
            secret,
            authority=cloud.authority,
            **_TIMEOUTS,
            **proxy_options(f"https://{cloud.authority}"),
        )
    path = environment[_CERTIFICATE]

    def create() -> AsyncTokenCredential:
        return aio.CertificateCredential(
            tenant,
            client,
            certificate_path=path,
            password=environment.get("AZURE_CLIENT_CERTIFICATE_PASSWORD"),
            authority=cloud.authority,
            **_TIMEOUTS,
            **proxy_options(f"https://{cloud.authority}"),
        )

    try:
        return CertificateFileCredential(path, create)
    except (OSError, ValueError) as error:
        raise IdentityError(f"{_CERTIFICATE} is {path}, which cannot be read: {error}") from error


class CertificateFileCredential:
    """The credential that ``create`` makes from a file, made again when the file has changed."""

    def __init__(self, path: str, create: Callable[[], AsyncTokenCredential]) -> None:
        self._path = Path(path)
        self._create = create
        self._version = self._read_version()
        self._credentials = [create()]

    async def get_token(self, *scopes: str, **options: Any) -> AccessToken:
        """Get a token with the present certificate."""
        self._renew()
        return await self._credentials[-1].get_token(*scopes, **options)

    async def close(self) -> None:
        """Close the sessions of all certificates. Other requests may still have used an earlier one."""
        for credential in self._credentials:
            await credential.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_reason: object) -> None:
        await self.close()

    def _renew(self) -> None:
        version = self._read_version()
        if version in {None, self._version}:
            return
        # While the file is being written it cannot be read; the next request tries again.
        with suppress(OSError, ValueError):
            self._credentials.append(self._create())
            self._version = version

    def _read_version(self) -> tuple[int, int, int] | None:
        try:
            found = self._path.stat()
        except OSError:
            return None
        return found.st_mtime_ns, found.st_size, found.st_ino
