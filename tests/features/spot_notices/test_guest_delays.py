"""Requests of the guest service that get no answer, with stand-ins on loopback."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING, Any

import pytest

from tests.features.spot_notices.stand_ins import MetadataService
from tests.harness.fakes.json_server import Asked, json_server, script
from tests.harness.running_fleet import vm

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.slow
GUEST = script("guest/evenkeel-notices.py")
PREEMPT, EARLY = GUEST.TYPES
GIVE_UP = 30
"""Seconds after which a test fails instead of waiting for ever. The guest's requests may take longer."""


class StandIn:
    """The metadata service and the daemons. The first request for one path gets no answer until a Preempt is accepted."""

    def __init__(self, path: str, kind: str) -> None:
        self.metadata = MetadataService(vm(1), "abc", [(kind, vm(1))])
        self.hangs, self.accepted = threading.Event(), threading.Event()
        self.gave_up = False
        self._path = path

    def __call__(self, asked: Asked) -> tuple[int, Any]:
        if asked.path == self._path and not self.hangs.is_set():
            self.hangs.set()
            self.gave_up = not self.accepted.wait(GIVE_UP)
            return 503, None
        if asked.path.startswith("/metadata/"):
            return self.metadata(asked)
        if (asked.path, asked.body["type"]) == ("/a/notices/v1/notice", PREEMPT):
            self.accepted.set()
        return 200, {"nonce": "0123456789"}


@pytest.mark.parametrize(
    ("path", "first", "second"),
    [
        ("/metadata/instance/compute", EARLY, 1),
        ("/metadata/scheduledevents", EARLY, 1),
        ("/metadata/attested/document", EARLY, 1),
        ("/a/notices/v1/nonce", EARLY, 1),
        ("/b/notices/v1/nonce", EARLY, 1),
        ("/a/notices/v1/notice", PREEMPT, 2),
    ],
)
def test_preempt_does_not_wait(path: str, first: str, second: int) -> None:
    """Whichever request hangs, a new Preempt is posted in the next second, and one that hangs itself again after two."""
    stand_in = StandIn(path, first)

    def times() -> Iterator[float]:
        yield 0
        assert stand_in.hangs.wait(GIVE_UP)
        stand_in.metadata.events.append((PREEMPT, vm(1)))
        yield second

    with json_server(stand_in, parallel=True) as url:
        before = set(threading.enumerate())
        metadata = GUEST.Metadata(url, 2 * GIVE_UP)
        daemons = [GUEST.Daemon(f"{url}/{one}", metadata, 2 * GIVE_UP) for one in "ab"]
        GUEST.watch(metadata, daemons, times())
        for one in set(threading.enumerate()) - before:
            if one.name.endswith("(look)"):
                one.join()
    assert (stand_in.accepted.is_set(), stand_in.gave_up) == (True, False)


@pytest.mark.parametrize(
    ("status", "later"), [(400, None), (404, None), (500, EARLY), (202, EARLY)]
)
def test_preview_hides_no_preempt(status: int, later: str | None) -> None:
    """A Preempt is seen at once whatever the preview answers, which is asked again only if it may exist."""
    service = MetadataService(vm(1), "abc", [(PREEMPT, vm(1))], preview_status=status)
    with json_server(service) as url:
        metadata = GUEST.Metadata(url)
        assert metadata.notice() == PREEMPT
        service.events, service.preview_status = [(EARLY, vm(1))], 200
        assert metadata.notice() == later
