#!/usr/bin/env python3
"""Runs in a Spot VM, and posts Azure's eviction notices for it to the Evenkeel daemon.

Needs Python 3.8 or newer, and only its standard library. It never approves an event, which would bring the eviction forward.
"""

from __future__ import annotations

import argparse
import http.client
import json
import re
import sys
import threading
import time
import urllib.parse
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

TYPES = ("Preempt", "SpotRebalanceRecommendation")
"""The more urgent first."""
REPEAT_SECONDS = 30
"""The daemon forgets a notice after three minutes, and when it restarts."""
RETRY_SECONDS = {"Preempt": 2, "SpotRebalanceRecommendation": 30}
ANSWER_SECONDS = 5
FIRST_ANSWER_SECONDS = 130
"""Azure switches Scheduled Events on with the first request, which can take two minutes."""
ERRORS = (OSError, http.client.HTTPException, ValueError, KeyError, TypeError)
PREVIEW_VERSION, STABLE_VERSION = "2024-07-09", "2020-07-01"
"""The api-versions of Scheduled Events. Only the preview has early notices, and not every VM is offered it."""


class RefusedError(OSError):
    """An answer whose status is an error."""

    def __init__(self, path: str, status: int, content: bytes) -> None:
        super().__init__(f"{path} answered {status}: {content[:300]!r}")
        self.status = status


def request(url: str, body: object = None, timeout: float = ANSWER_SECONDS) -> Any:
    """Return the JSON answer to a GET, or to a POST of the body. Proxies and redirects are not used."""
    parts = urllib.parse.urlsplit(url)
    connect = http.client.HTTPSConnection if parts.scheme == "https" else http.client.HTTPConnection
    connection = connect(parts.netloc, timeout=timeout)
    path = parts.path + (f"?{parts.query}" if parts.query else "")
    try:
        if body is None:
            connection.request("GET", path, headers={"Metadata": "true"})
        else:
            connection.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
        answer = connection.getresponse()
        content = answer.read(1 << 20)
    finally:
        connection.close()
    if answer.status not in {200, 202}:
        raise RefusedError(parts.path, answer.status, content)
    return json.loads(content)


def say(text: str) -> None:
    """Write a line of the log."""
    sys.stderr.write(f"{text}\n")


class Metadata:
    """Azure's Instance Metadata Service."""

    def __init__(self, url: str, timeout: float = ANSWER_SECONDS) -> None:
        self._url = f"{url}/metadata"
        self._name: str | None = None
        self._timeout = timeout
        self._long_wait = threading.Lock()
        self._has_preview = True

    def notice(self) -> str | None:
        """Return the type of this VM's most urgent notice, or None. Azure also lists the events of other VMs."""
        if self._name is None:
            found = request(
                f"{self._url}/instance/compute?api-version=2021-02-01", None, self._timeout
            )
            self._name = str(found["name"]).lower()
        events = self._events()
        own = {one["EventType"] for one in events if self._name in map(str.lower, one["Resources"])}
        return next((one for one in TYPES if one in own), None)

    def _events(self) -> Any:
        """No error of the preview may hide a Preempt, so the stable version is asked after each."""
        if self._has_preview:
            try:
                return self._read_events(PREVIEW_VERSION)
            except ERRORS as error:
                if isinstance(error, RefusedError) and error.status in {400, 404}:
                    self._has_preview = False
                    say(f"no early notices: api-version {PREVIEW_VERSION} is not offered here")
        return self._read_events(STABLE_VERSION)

    def _read_events(self, version: str) -> Any:
        """One request at a time may take as long as a first one, so that only a few are ever open."""
        url = f"{self._url}/scheduledevents?api-version={version}"
        if not self._long_wait.acquire(blocking=False):
            return request(url, None, self._timeout)["Events"]
        try:
            return request(url, None, FIRST_ANSWER_SECONDS)["Events"]
        finally:
            self._long_wait.release()

    def attest(self, nonce: str) -> str:
        """Return Azure's signed document with this VM's identity and the nonce."""
        if not re.fullmatch(r"[0-9]{10}", nonce):
            raise ValueError("the nonce does not have ten digits")
        url = f"{self._url}/attested/document?api-version=2020-09-01&nonce={nonce}"
        return request(url, None, self._timeout)["signature"]


class Daemon:
    """One daemon, and when it gets a notice again."""

    def __init__(self, url: str, metadata: Metadata, timeout: float = ANSWER_SECONDS) -> None:
        self._timeout = timeout
        self._url = url
        self._metadata = metadata
        self._due = dict.fromkeys(TYPES, float("-inf"))
        self._accepted = dict(self._due)
        self._said = ("", "")
        self._lock = threading.Lock()

    def tell(self, kind: str, now: float) -> None:
        """Post a notice if that is due. An attempt that still waits for an answer does not delay the next one."""
        with self._lock:
            if now < self._due[kind]:
                return
            self._due[kind] = now + RETRY_SECONDS[kind]
        try:
            nonce = request(f"{self._url}/notices/v1/nonce", {"type": kind}, self._timeout)["nonce"]
            notice = {"type": kind, "signature": self._metadata.attest(nonce)}
            request(f"{self._url}/notices/v1/notice", notice, self._timeout)
            result = "accepted"
        except ERRORS as error:
            result = f"failed: {error}"
        with self._lock:
            if now < self._accepted[kind]:
                # A later attempt has succeeded meanwhile.
                return
            if result == "accepted":
                self._accepted[kind], self._due[kind] = now, now + REPEAT_SECONDS
            if (kind, result) != self._said:
                self._said = (kind, result)
                say(f"{kind} to {self._url}: {result}")


def poll(metadata: Metadata, daemons: list[Daemon], now: float) -> str | None:
    """Look for a notice once, and post it to all daemons at the same time. Return the problem, or None."""
    try:
        kind = metadata.notice()
    except ERRORS as error:
        return f"cannot read the events: {error!r}"
    threads = [threading.Thread(target=one.tell, args=(kind, now)) for one in daemons if kind]
    for one in threads:
        one.start()
    for one in threads:
        one.join()
    return None


def watch(metadata: Metadata, daemons: list[Daemon], times: Iterable[float]) -> None:
    """Poll at each of the times, in a thread of its own: a request that hangs must not delay the next notice."""
    said = None

    def look(now: float) -> None:
        nonlocal said
        state = poll(metadata, daemons, now) or "watching for eviction notices"
        if state != said:
            said = state
            say(state)

    for now in times:
        threading.Thread(target=look, args=(now,), daemon=True).start()


def each_second() -> Iterator[float]:
    """Yield the time once a second, without end."""
    while True:
        yield time.monotonic()
        time.sleep(1)


def address(text: str) -> str:
    """Return a URL without its last slash."""
    parts = urllib.parse.urlsplit(text)
    if parts.scheme not in {"http", "https"} or not parts.hostname or parts.port == 0:
        raise argparse.ArgumentTypeError(f"{text!r} is not a URL such as http://HOST:PORT")
    return text.rstrip("/")


def main(arguments: list[str] | None = None) -> None:
    """Poll once a second, until the process is ended."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    for name, count, words in (
        ("--metadata", None, "address of Azure's Instance Metadata Service; there is no default"),
        ("--daemon", "+", "address of --notice-listen of each daemon"),
    ):
        parser.add_argument(
            name, required=True, nargs=count, type=address, metavar="URL", help=words
        )
    options = parser.parse_args(arguments)
    metadata = Metadata(options.metadata)
    watch(metadata, [Daemon(one, metadata) for one in options.daemon], each_second())


if __name__ == "__main__":
    main()
