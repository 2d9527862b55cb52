"""Uses the HTTP API of a running daemon, for ``--server``. Proxy settings are ignored, and no redirect is followed."""

from __future__ import annotations

import json
import zlib
from contextlib import suppress
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, unquote, urlencode, urlsplit

from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.screen import legible
from controller.formats.views.missing_fleets import WARNING

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from http.client import HTTPResponse

    from controller.cli.output.printer import Printer
    from controller.formats.views.tables import Item
    from providers.base import Document

TIMEOUT_SECONDS = 10.0
ACTION_SECONDS = 90.0
"""Longer than a daemon takes for the plan of an action."""
MAX_RESPONSE_BYTES = 256 * 1024 * 1024
"""Ten times what a thousand fleets of a thousand instances need."""

PAGE_ITEMS = 2000

_HEADERS = {"Accept": "application/json, text/plain", "Accept-Encoding": "gzip"}
_MAX_REASON_BYTES = 1000
_MAX_NAMES = 20
_OK, _NOT_FOUND, _NO_POST, _WRONG_HOST, _NO_ANSWER = 200, 404, 405, 421, 503
_IN_DOUBT = "the action may have been carried out: check the fleet before you repeat it"


@dataclass(frozen=True, slots=True)
class Server:
    """The daemon at ``url``. All methods raise ``CommandError`` if it does not answer as expected."""

    url: str
    printer: Printer | None = None

    def listing(self, kind: str, **filters: str | Sequence[str]) -> Item:
        """Get all fleets, instances or events: ``{apiVersion, kind: List, at, items, missing, outdated}``."""
        pages = list(self.pages(kind, **filters))
        return pages[0] | {
            key: [one for page in pages for one in objects(page.get(key))]
            for key in ("items", "missing", "outdated")
        }

    def pages(self, kind: str, **filters: str | Sequence[str]) -> Iterator[Item]:
        """Get a list page by page. An earlier version of the daemon ignores the filters, and sends one page."""
        query, seen = {**filters, "limit": str(PAGE_ITEMS)}, set()
        while True:
            page = self._page(kind, query)
            yield page
            metadata = page.get("metadata")
            token = metadata.get("continue") if isinstance(metadata, dict) else None
            if not token:
                return
            if not isinstance(token, str) or token in seen:
                raise self._unexpected("the pages of the list do not end")
            seen.add(token)
            query["continue"] = token

    def _page(self, kind: str, query: Mapping[str, str | Sequence[str]]) -> Item:
        found = self.document(f"/api/v1/{kind}", **query)
        if not isinstance(found.get("items"), list):
            raise self._unexpected("the response is not a list")
        if "error" in found and "missing" not in found:
            # The daemon has just started, and does not know its fleets yet.
            raise CommandError(f"{self.url}: {found['error']}", code=Exit.THROTTLED)
        return found

    def fleet(self, name: str) -> Item:
        """Get all details of one fleet."""
        return self.document(f"/api/v1/fleets/{quote(name, safe='', errors='replace')}")

    def document(self, path: str, **query: str | Sequence[str]) -> Item:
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

    def post(self, path: str, document: Document, token: str, *, changes: bool) -> Item:
        """Send an action, and return the answer, which may have an ``error``. ``changes``: it is a confirmation."""
        headers: dict[str, str | bytes] = {"Content-Type": "application/json"}
        if token:
            headers["Authorization"] = f"Bearer {token}".encode()
        try:
            status, content_type, body = self._request(path, {}, (headers, json.dumps(document)))
        except CommandError as error:
            if changes:
                error.hint = _IN_DOUBT
            raise
        with suppress(ValueError):
            found = json.loads(body)
            if isinstance(found, dict) and ("code" in found or "done" in found):
                return found
        if status in {_NOT_FOUND, _NO_POST} and content_type != "application/json":
            raise self._unexpected("it has no API for actions; upgrade it")
        failure = self._failure(status, content_type, body)
        if changes and status != _NO_ANSWER:
            failure.hint = _IN_DOUBT
        raise failure

    def _get(self, path: str, query: Mapping[str, str | Sequence[str]]) -> bytes:
        status, content_type, body = self._request(path, query)
        if status == _OK:
            return body
        raise self._failure(status, content_type, body)

    def _failure(self, status: int, content_type: str, body: bytes) -> CommandError:
        if status == _NOT_FOUND and content_type == "application/json":
            return CommandError(_error_in(body), hint=self._known_fleets())
        if status == _NO_ANSWER and content_type == "application/json":
            return CommandError(legible(_error_in(body)), code=Exit.THROTTLED)
        if status == _WRONG_HOST and content_type == "text/plain":
            reason = legible(body[:_MAX_REASON_BYTES].decode("utf-8", errors="replace").strip())
            return CommandError(f"{self.url}: {reason}", code=Exit.UNREACHABLE)
        return self._unexpected(f"HTTP status {status}")

    def _request(
        self,
        path: str,
        query: Mapping[str, str | Sequence[str]],
        sent: tuple[Mapping[str, str | bytes], str] | None = None,
    ) -> tuple[int, str, bytes]:
        """``sent`` are the headers and the body of a POST."""
        (headers, body), seconds = sent or ({}, None), ACTION_SECONDS if sent else TIMEOUT_SECONDS
        parts = urlsplit(self.url)
        connect = HTTPSConnection if parts.scheme == "https" else HTTPConnection
        connection = connect(parts.hostname or "", parts.port, timeout=seconds)
        target = (
            parts.path.rstrip("/") + path + (f"?{urlencode(query, doseq=True)}" if query else "")
        )
        try:
            connection.request("POST" if sent else "GET", target, body, {**_HEADERS, **headers})
            response = connection.getresponse()
            if self.printer and (warning := response.headers.get(WARNING)):
                self.printer.message(f"evenkeel: warning: {legible(unquote(warning))}")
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
            if response.headers.get("Content-Encoding") == "gzip":
                body = self._unpacked(body)
            if len(body) <= MAX_RESPONSE_BYTES:
                return body
        raise self._unexpected(f"the response has more than {MAX_RESPONSE_BYTES // 1024**2} MiB")

    def _unpacked(self, body: bytes) -> bytes:
        try:
            return zlib.decompressobj(wbits=31).decompress(body, MAX_RESPONSE_BYTES + 1)
        except zlib.error:
            raise self._unexpected("the response cannot be decompressed") from None

    def _unexpected(self, what: str) -> CommandError:
        return CommandError(
            f"unexpected response from {self.url}, which may not be an Evenkeel daemon: {what}",
            hint="check the address in --server or EVENKEEL_SERVER",
            code=Exit.UNREACHABLE,
        )

    def _known_fleets(self) -> str:
        try:
            fleets = objects(self.listing("fleets")["items"])
        except CommandError as error:
            if error.code == Exit.THROTTLED:
                raise
            return ""
        return known_fleets(fleets)


def known_fleets(fleets: Sequence[Item]) -> str:
    """Return the hint for an unknown fleet: the names of the first ones that the daemon has."""
    names = [str(one.get("label", one.get("name"))) for one in fleets[:_MAX_NAMES]]
    more = f", and {len(fleets) - len(names)} more" if len(fleets) > len(names) else ""
    return f"known fleets: {', '.join(names)}{more}" if names else "the daemon has no fleets"


def reasons_in(listing: Item, key: str) -> dict[str, str]:
    """Return the fleets of a list that are ``missing`` or ``outdated``, by label, each with the reason."""
    found = objects(listing.get(key))
    return {str(one.get("fleet")): legible(str(one.get("why"))) for one in found}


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
    except ValueError, KeyError, TypeError:
        return "not found"
