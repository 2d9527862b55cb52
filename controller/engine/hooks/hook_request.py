"""Calls a hook that is a URL. Messages never quote errors of the HTTP library, which contain the whole URL."""

from __future__ import annotations

import os
import ssl
from http import HTTPStatus
from typing import TYPE_CHECKING
from urllib.parse import unquote, unquote_plus, urlsplit

import aiohttp

from controller.core.model.hooks import HookResult
from controller.engine.hooks.hook_reply import MAX_OUTPUT_BYTES, Reply, failure

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.engine.hooks.hook_definition import HookDefinition

_RESULTS: dict[int, HookResult] = {
    HTTPStatus.OK: HookResult.DONE,
    HTTPStatus.ACCEPTED: HookResult.PENDING,
}
_MAX_TOKEN_BYTES = 16384
_LONGEST_WORD = 11
"""Longer parts of a path may be secrets, as in the URLs of many webhooks."""


class NotSentError(Exception):
    """The token or the CA certificate cannot be used. The message says why."""


async def post(
    hook: HookDefinition, body: bytes, environment: Mapping[str, str], *, any_success: bool = False
) -> Reply:
    """Send ``body`` to the URL, without following redirects and without a proxy. ``any_success``: each 2xx means done."""
    try:
        token = read_token(hook, environment)
        status, output = await _send(hook, body, token)
    except NotSentError as error:
        return failure(str(error))
    except (aiohttp.ClientError, OSError) as error:
        return failure(f"no answer from {hook.target}: {failure_reason(error)}")
    secrets = (token, *secrets_of(hook.url))
    if any_success and HTTPStatus.OK <= status < HTTPStatus.MULTIPLE_CHOICES:
        return Reply(HookResult.DONE)
    if status in _RESULTS:
        return Reply(_RESULTS[status], "", output, secrets)
    if HTTPStatus.MULTIPLE_CHOICES <= status < HTTPStatus.BAD_REQUEST:
        return failure(f"HTTP {status} from {hook.target}; redirects are not followed")
    return Reply(HookResult.FAILED, f"HTTP {status} from {hook.target}", output, secrets)


async def _send(hook: HookDefinition, body: bytes, token: str) -> tuple[int, bytes]:
    headers = {"Content-Type": "application/json", "Accept-Encoding": "identity"}
    if token:
        headers["Authorization"] = f"Bearer {token}"
    trust = trusted_certificates(hook)
    async with (
        aiohttp.ClientSession(auto_decompress=False) as session,
        session.post(
            hook.url, data=body, headers=headers, allow_redirects=False, ssl=trust
        ) as response,
    ):
        output = b""
        while chunk := await response.content.read(MAX_OUTPUT_BYTES - len(output)):
            output += chunk
        return response.status, output


def read_token(hook: HookDefinition, environment: Mapping[str, str]) -> str:
    """Read the token for each call, so that it can be rotated."""
    if hook.token_env:
        source, token = f"the variable {hook.token_env}", environment.get(hook.token_env, "")
    elif hook.token_file:
        path = hook.directory / hook.token_file
        try:
            with path.open("rb") as stream:
                source, token = str(path), stream.read(_MAX_TOKEN_BYTES).decode("latin-1")
        except OSError as error:
            raise NotSentError(f"cannot read the token in {path}: {error.strerror}") from error
    else:
        return ""
    token = token.strip()
    if not (token and token.isascii() and token.isprintable()):
        raise NotSentError(f"{source} must contain the token, as one line of ASCII")
    return token


def trusted_certificates(hook: HookDefinition) -> ssl.SSLContext | bool:
    """Return the CA certificates for the URL; True for those of the system."""
    if not hook.ca_file:
        return True
    path = hook.directory / hook.ca_file
    try:
        return ssl.create_default_context(cafile=path)
    except OSError as error:
        raise NotSentError(f"cannot use the CA certificate {path}: {error.strerror}") from error


def failure_reason(error: Exception) -> str:
    """Return why a request got no answer, without its URL."""
    if isinstance(error, aiohttp.ClientConnectorCertificateError):
        return "its certificate is not trusted, or is for another host; `caFile` names its CA"
    if isinstance(error, aiohttp.ClientSSLError):
        return "the TLS handshake failed"
    if isinstance(error, aiohttp.ClientConnectorDNSError):
        return "the host name cannot be resolved"
    if isinstance(error, OSError) and error.errno:
        return os.strerror(error.errno)
    return "the connection was closed, or the response is not valid HTTP"


def secrets_of(url: str) -> list[str]:
    """Return the parts of a URL that an error page may repeat, and that may be secret."""
    parts = urlsplit(url)
    found = [one for one in parts.path.split("/") if len(one) > _LONGEST_WORD]
    found += [one.split("=", 1)[-1] for one in parts.query.split("&")]
    return [*found, *map(unquote, found), *map(unquote_plus, found)]
