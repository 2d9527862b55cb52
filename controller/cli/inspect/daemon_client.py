"""Reads from the HTTP API of a running daemon, for ``--server``. Proxy settings are ignored."""

from __future__ import annotations

import json
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, urlencode, urlsplit

from controller.cli.terminal.exit_codes import CommandError, Exit
from controller.cli.terminal.screen import legible

if TYPE_CHECKING:
    from http.client import HTTPResponse

    from controller.cli.output.get_tables import Item

TIMEOUT_SECONDS = 10.0
MAX_RESPONSE_BYTES = 256 * 1024 * 1024
"""Ten times what a thousand fleets of a thousand instances need."""

_MAX_REASON_BYTES = 1000
_OK, _NOT_FOUND, _WRONG_HOST = 200, 404, 421


@dataclass(frozen=True, slots=True)
class Server:
    """The daemon at ``url``. All methods raise ``CommandError`` if it does not answer as expected."""

    url: str

    def listing(self, kind: str) -> Item:
        """Get all fleets, instances or events: ``{apiVersion, kind: List, at, items}``."""
        found = self.document(f"/api/v1/{kind}")
        if not isinstance(found.get("items"), list):
            raise self._unexpected("the response is not a list")
        if "error" in found:
            # The daemon has just started, and does not know its fleets yet.
            raise CommandError(f"{self.url}: {found['error']}", code=Exit.THROTTLED)
        return found

    def fleet(self, name: str) -> Item:
        """Get all details of one fleet."""
        return self.document(f"/api/v1/fleets/{quote(name, safe='', errors='replace')}")

    def document(self, path: str, **query: str) -> Item:
        """Get the JSON object at a path."""
        try:
            found = json.loads(self._get(path, query))
        except ValueError:
            raise self._unexpected("the response is not JSON") from None
        if not isinstance(found, dict):
            raise self._unexpected("the response is not a JSON object")
        return found

    def text(self, path: str, **query: str) -> str:
        """Get the text at a path."""
        return self._get(path, query).decode("utf-8", errors="replace")

    def _get(self, path: str, query: dict[str, str]) -> bytes:
        status, content_type, body = self._request(path, query)
        if status == _OK:
            return body
        if status == _NOT_FOUND and content_type == "application/json":
            raise CommandError(_error_in(body), hint=self._known_fleets())
        if status == _WRONG_HOST and content_type == "text/plain":
            reason = legible(body[:_MAX_REASON_BYTES].decode("utf-8", errors="replace").strip())
            raise CommandError(f"{self.url}: {reason}", code=Exit.UNREACHABLE)
        raise self._unexpected(f"HTTP status {status}")

    def _request(self, path: str, query: dict[str, str]) -> tuple[int, str, bytes]:
        parts = urlsplit(self.url)
        connect = HTTPSConnection if parts.scheme == "https" else HTTPConnection
        connection = connect(parts.hostname or "", parts.port, timeout=TIMEOUT_SECONDS)
        target = parts.path.rstrip("/") + path + (f"?{urlencode(query)}" if query else "")
        try:
            connection.request("GET", target, headers={"Accept": "application/json, text/plain"})
            response = connection.getresponse()
            return response.status, response.headers.get_content_type(), self._body(response)
        except (OSError, HTTPException) as error:
            reason = getattr(error, "strerror", None) or str(error) or type(error).__name__
            raise CommandError(
                f"cannot connect to the daemon at {self.url}: {reason}",
                hint="check that the daemon is running and listens there, or leave out --server",
                code=Exit.UNREACHABLE,
            ) from error
        finally:
            connection.close()

    def _body(self, response: HTTPResponse) -> bytes:
        # The length is unknown if the response comes in chunks.
        if (response.length or 0) <= MAX_RESPONSE_BYTES:
            body = response.read(MAX_RESPONSE_BYTES + 1)
            if len(body) <= MAX_RESPONSE_BYTES:
                return body
        raise self._unexpected(f"the response has more than {MAX_RESPONSE_BYTES // 1024**2} MiB")

    def _unexpected(self, what: str) -> CommandError:
        return CommandError(
            f"unexpected response from {self.url}, which may not be an Evenkeel daemon: {what}",
            hint="check the address in --server or EVENKEEL_SERVER",
            code=Exit.UNREACHABLE,
        )

    def _known_fleets(self) -> str:
        try:
            names = [
                str(one.get("label", one.get("name")))
                for one in objects(self.listing("fleets")["items"])
            ]
        except CommandError as error:
            if error.code == Exit.THROTTLED:
                raise
            return ""
        return f"known fleets: {', '.join(names)}" if names else "the daemon has no fleets"


def is_simulated(url: str) -> bool:
    """Whether the daemon at ``url`` says that it uses a simulated region."""
    try:
        return Server(url).document("/api/v1/daemon").get("provider") == "simulated"
    except CommandError:
        return False  # the command itself reports the error


def objects(value: Any) -> list[Item]:
    """Return the objects in a JSON list and ignore everything else."""
    return [one for one in value if isinstance(one, dict)] if isinstance(value, list) else []


def _error_in(body: bytes) -> str:
    try:
        return str(json.loads(body)["error"])
    except (ValueError, KeyError, TypeError):
        return "not found"
