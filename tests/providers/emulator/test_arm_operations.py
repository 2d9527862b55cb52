"""Long-running operations: polling URLs, responses and results."""

from __future__ import annotations

from urllib.parse import parse_qs, urlsplit

import pytest

from providers.emulator.http.emulator import Settings
from providers.simulated.world.scenario import (
    Call,
    CallFailure,
    CallFault,
    CreationFault,
    CreationOutcome,
)
from tests.harness.fakes.arm_clients import (
    SCALE_SET,
    VM,
    VMS,
    a_client,
    a_client_with_scale_set,
    a_scale_set,
    a_vm,
)


def test_polling_urls_are_long() -> None:
    """A polling URL has the signed parameters and the length of Azure's."""
    creation = a_client_with_scale_set().send("PUT", VM, a_vm())
    url = creation.headers["azure-asyncoperation"]
    assert list(parse_qs(urlsplit(url).query)) == ["p", "api-version", "t", "c", "s", "h"]
    assert 2500 < len(url) < 3300


def test_poll_in_progress() -> None:
    """While an operation runs, a poll has its start, status and name, and the time to wait."""
    client = a_client_with_scale_set()
    creation = client.send("PUT", VM, a_vm())
    poll = client.poll(creation)
    name = urlsplit(creation.headers["azure-asyncoperation"]).path.rpartition("/")[2]
    assert poll.json == {
        "startTime": "2026-11-21T12:02:00.0000000+00:00",
        "status": "InProgress",
        "name": name,
    }
    assert (poll.status, poll.headers["retry-after"]) == (200, "35")


def test_poll_after_the_end() -> None:
    """After an operation, a poll has the time when it ended, and no time to wait."""
    client = a_client_with_scale_set()
    creation = client.send("PUT", VM, a_vm())
    client.wait(600)
    poll = client.poll(creation)
    assert poll.json["status"] == "Succeeded"
    assert "2026-11-21T12:02:40" <= poll.json["endTime"] <= "2026-11-21T12:03:01"
    assert "retry-after" not in poll.headers


@pytest.mark.parametrize(
    ("speed", "waits"),
    [(1.0, ("10", "35")), (10.0, ("1", "4")), (1000.0, ("1", "1")), (0.0, ("1", "1"))],
)
def test_retry_after_depends_on_speed(speed: float, waits: tuple[str, str]) -> None:
    """Retry-After is shorter when the region's time runs faster, but at least one second."""
    client = a_client(Settings(speed=speed))
    creation = client.send("PUT", VM, a_vm(in_scale_set=False))
    assert (creation.headers["retry-after"], client.poll(creation).headers["retry-after"]) == waits


def test_scale_set_polls_wait_longer() -> None:
    """Polls of a scale set's creation have a Retry-After of 61 seconds."""
    client = a_client()
    creation = client.send("PUT", SCALE_SET, a_scale_set())
    assert client.poll(creation).headers["retry-after"] == "61"
    client.wait(10)
    assert client.poll(creation).json["status"] == "Succeeded"


def test_deletion_cancels_creation() -> None:
    """If a VM is deleted during its creation, the creation is Canceled."""
    client = a_client_with_scale_set()
    creation = client.send("PUT", VM, a_vm())
    client.wait(5)
    client.send("DELETE", VM)
    poll = client.poll(creation)
    assert (poll.status, poll.json["status"]) == (200, "Canceled")
    assert poll.json["error"] == {
        "code": "OperationPreempted",
        "message": "The operation has been preempted by a more recent operation.",
    }


def test_second_batch_cancels_first() -> None:
    """A second batch deletion cancels the first one."""
    client = a_client_with_scale_set(instances=2)
    first = client.send("POST", f"{SCALE_SET}/delete", {"instanceIds": ["web-000001"]})
    second = client.send("POST", f"{SCALE_SET}/delete", {"instanceIds": ["web-000002"]})
    client.wait()
    states = [client.poll(batch).json["status"] for batch in (first, second)]
    assert states == ["Canceled", "Succeeded"]
    assert [client.get(f"{VMS}/web-00000{n}").status for n in (1, 2)] == [200, 404]


@pytest.mark.parametrize(
    ("outcome", "code"),
    [
        (CreationOutcome.OS_TIMED_OUT, "OSProvisioningTimedOut"),
        (CreationOutcome.EXTENSION_FAILED, "VMExtensionProvisioningError"),
    ],
)
def test_failed_creation_can_run(outcome: CreationOutcome, code: str) -> None:
    """A creation can fail although the VM is running."""
    client = a_client_with_scale_set(creations=(CreationFault(outcome),))
    creation = client.send("PUT", VM, a_vm())
    client.wait(1500)
    assert client.poll(creation).json["error"]["code"] == code
    codes = [status["code"] for status in client.get(f"{VM}/instanceView").json["statuses"]]
    assert codes == [f"ProvisioningState/failed/{code}", "PowerState/running"]


def test_stuck_creation_never_ends() -> None:
    """A stuck creation stays in progress."""
    client = a_client_with_scale_set(creations=(CreationFault(CreationOutcome.STUCK),))
    creation = client.send("PUT", VM, a_vm())
    client.wait(100_000)
    assert client.poll(creation).json["status"] == "InProgress"


def test_failed_poll() -> None:
    """A failed poll does not affect the operation."""
    fault = CallFault(Call.POLL, CallFailure.TRANSIENT)
    client = a_client_with_scale_set(failures=(fault,))
    creation = client.send("PUT", VM, a_vm())
    assert client.poll(creation).status == 503
    assert client.poll(creation).json["status"] == "InProgress"


def test_monitor_url_returns_error() -> None:
    """The monitor URL of a canceled operation returns its error."""
    client = a_client_with_scale_set(instances=2)
    first = client.send("POST", f"{SCALE_SET}/delete", {"instanceIds": ["web-000001"]})
    client.send("POST", f"{SCALE_SET}/delete", {"instanceIds": ["web-000002"]})
    ended = client.follow(first.headers["location"])
    assert (ended.status, ended.code) == (400, "OperationPreempted")


def test_unknown_operation() -> None:
    """An unknown operation is a 404."""
    client = a_client_with_scale_set()
    creation = client.send("PUT", VM, a_vm())
    url = creation.headers["azure-asyncoperation"]
    name = urlsplit(url).path.rpartition("/")[2]
    assert client.follow(url.replace(name, name[::-1])).status == 404


def test_ended_operations_are_deleted() -> None:
    """Operations are deleted an hour after their end, so that the region file does not grow."""
    client = a_client_with_scale_set()
    creation = client.send("PUT", VM, a_vm())
    client.wait(4000)
    for _ in range(3):
        client.send("PATCH", VM, {"tags": {"at": str(client.emulator.now)}})
        client.wait(4000)
    assert client.poll(creation).status == 404
    kept = [key for key in client.emulator.world.documents if key.startswith("operation:")]
    assert len(kept) <= 2
