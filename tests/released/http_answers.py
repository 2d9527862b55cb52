"""Asks the program's own servers on loopback."""

from __future__ import annotations

import json
import urllib.error
import urllib.request
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from tests.released.json_types import types_of

if TYPE_CHECKING:
    from collections.abc import Callable


@dataclass(frozen=True, slots=True)
class Answer:
    """An HTTP response. The text of an endless stream is left out."""

    status: int
    content_type: str
    text: str

    @property
    def document(self) -> Any:
        """The text as JSON."""
        return json.loads(self.text)

    @property
    def summary(self) -> dict[str, Any]:
        """Status, content type, and the types of a JSON document."""
        found: dict[str, Any] = {"status": self.status, "content type": self.content_type}
        if self.content_type == "application/json":
            found |= types_of(self.document)
        return found


def ask(url: str, method: str = "GET", body: object = None) -> Answer:
    """Send a request and return the response, whatever its status."""
    request = urllib.request.Request(  # noqa: S310 -- loopback
        url,
        method=method,
        data=None if body is None else json.dumps(body).encode(),
        headers={"Authorization": "Bearer any", "Content-Type": "application/json"},
    )
    try:
        with urllib.request.urlopen(request, timeout=60) as response:  # noqa: S310 -- loopback
            content_type = response.headers.get_content_type()
            endless = content_type == "text/event-stream"
            return Answer(
                response.status, content_type, "" if endless else response.read().decode()
            )
    except urllib.error.HTTPError as error:
        with error:
            return Answer(error.code, error.headers.get_content_type(), error.read().decode())


def wait_until(url: str, condition: Callable[[], bool]) -> None:
    """Check a condition whenever the daemon at this address says that its status page has changed."""
    with urllib.request.urlopen(f"{url}/events", timeout=60) as changes:  # noqa: S310 -- loopback
        for line in changes:
            # An empty line ends each message.
            if not line.strip() and condition():
                return
    raise AssertionError("the daemon ended before the condition was true")
