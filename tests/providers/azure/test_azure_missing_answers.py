"""Missing answers: nothing counts as absent unless Azure says so."""

from __future__ import annotations

import itertools
from collections.abc import Callable
from typing import Any

import pytest

from providers.errors import Transient
from tests.harness.fakes.fake_arm import (
    ARM,
    AzureSetup,
    Reply,
    Responder,
    SentRequest,
    an_error,
    azure_setup,
)
from tests.providers.azure.arm_documents import LOCKS_PATH, a_vm, an_instance_view, arm_with
from tests.providers.region_setup import REF, a_request, run

FAILURE = Reply(503)


def observe(answer: Responder, names: list[str] | None = None) -> Any:
    """Return the snapshot that the provider reads from this ARM."""
    return run(azure_setup(answer).provider.observe(REF, names))


@pytest.mark.parametrize(
    "reply",
    [
        pytest.param(an_error(404, "NotFound", "The page was not found."), id="404"),
        pytest.param(an_error(404, "ResourceGroupNotFound"), id="404 of the group"),
        pytest.param(Reply(404, b"<html>Not Found</html>"), id="404 of a proxy"),
        pytest.param(Reply(200, {}), id="empty"),
    ],
)
def test_missing_page_of_locks_is_an_error(reply: Reply) -> None:
    """If a later page of the locks cannot be read, the observation fails, because any VM may be locked."""
    arm = arm_with(a_vm())

    def answer(sent: SentRequest) -> Reply:
        if not sent.path.endswith(LOCKS_PATH):
            return arm(sent)
        if sent.query.get("p") == "2":
            return reply
        link = f"{ARM}{sent.path}?p=2"
        return Reply(200, {"value": [], "nextLink": link})

    with pytest.raises(Transient):
        observe(answer)


def test_404_of_a_proxy_is_no_absence() -> None:
    """A 404 without an error code does not come from Azure, so the VM may exist."""
    arm = arm_with(a_vm())

    def answer(sent: SentRequest) -> Reply:
        found = sent.path.endswith("/web-000001")
        return Reply(404, b"<html>Not Found</html>") if found else arm(sent)

    with pytest.raises(Transient, match="does not come from Azure"):
        observe(answer, ["web-000001"])


def test_answer_about_another_vm_is_an_error() -> None:
    """An answer about another VM than the requested one is not used."""
    arm = arm_with(a_vm("web-000002"))
    mixed_up = Reply(200, a_vm("web-000002"))
    with pytest.raises(Transient, match="web-000002 when asked for web-000001"):
        observe(
            lambda sent: mixed_up if sent.path.endswith("/web-000001") else arm(sent),
            ["web-000001"],
        )


def large_setup(
    number: int, is_failing: Callable[[int], bool], failure: Reply = FAILURE
) -> tuple[AzureSetup, list[str]]:
    """An ARM with this many VMs that fails some requests for single VMs, by their position; and the names of the VMs."""
    vms = [a_vm(f"web-{serial:06d}") for serial in range(1, number + 1)]
    arm, asked = arm_with(*vms), itertools.count()

    def answer(sent: SentRequest) -> Reply:
        is_vm = "/virtualMachines/" in sent.path
        return failure if is_vm and is_failing(next(asked)) else arm(sent)

    return azure_setup(answer), [vm["name"] for vm in vms]


@pytest.mark.parametrize(
    ("failure", "waited"),
    [(Reply(503), 0), (an_error(429, "TooManyRequests", Retry_After="7"), 7)],
    ids=["failed", "throttled"],
)
def test_few_failed_reads_are_repeated(failure: Reply, waited: float) -> None:
    """If Azure fails one in fifty reads, a large fleet is read nevertheless, and only the failed reads are repeated."""
    setup, names = large_setup(200, lambda position: position % 50 == 0, failure)
    assert len(run(setup.provider.observe(REF, names)).instances) == 200
    assert sum("/virtualMachines/" in sent.path for sent in setup.transport.sent) == 200 + 4 + 1
    assert setup.clock.elapsed >= waited


def test_an_outage_repeats_no_reads() -> None:
    """If most reads fail, none is repeated at once."""
    setup, names = large_setup(20, lambda position: position > 5)
    with pytest.raises(Transient):
        run(setup.provider.observe(REF, names))
    assert sum("/virtualMachines/" in sent.path for sent in setup.transport.sent) == 20


@pytest.mark.parametrize("failure", [FAILURE, an_error(403, "AuthorizationFailed")])
def test_unreadable_operation_is_read_later(failure: Reply) -> None:
    """If the operation of a failed VM cannot be read, the fleet is observed without the reason, and later with it."""
    view = an_instance_view("ProvisioningState/failed")
    arm = arm_with(a_vm(provisioningState="Failed", instanceView=view))
    replies = iter([failure, Reply(200, {"error": {"code": "AllocationFailed"}})])
    setup = azure_setup(lambda sent: next(replies) if "/operations/" in sent.path else arm(sent))
    run(setup.provider.create(REF, a_request()))
    found = [run(setup.provider.observe(REF)).instances[0].failure for _ in range(2)]
    assert [one.code for one in found if one] == ["ProvisioningFailed", "AllocationFailed"]
