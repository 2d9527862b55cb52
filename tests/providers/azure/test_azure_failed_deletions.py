"""Deletions that Azure accepts and then fails."""

from __future__ import annotations

import pytest

from providers.azure.deletion_results import DeletionResults
from providers.azure.failure_details import MAX_OPERATIONS
from providers.base import Failure, Instance, SingleDelete
from tests.harness.fakes.fake_arm import NOW, AzureSetup, Reply, SentRequest, azure_setup
from tests.providers.azure.arm_documents import OPERATION, a_vm, arm_with
from tests.providers.region_setup import REF, run

FAILED = {
    "status": "Failed",
    "error": {"code": "OperationNotAllowed", "message": "The disk is being exported."},
}


def setup_with_operation(result: Reply) -> AzureSetup:
    """An ARM with two VMs whose deletions have this result."""
    arm = arm_with(a_vm("web-000001"), a_vm("web-000002"))

    def answer(sent: SentRequest) -> Reply:
        if "/operations/" in sent.path:
            return result
        if sent.method in {"POST", "DELETE"}:
            return Reply(202, None, {"Azure-AsyncOperation": OPERATION})
        return arm(sent)

    return azure_setup(answer)


def observe(setup: AzureSetup) -> tuple[Instance, ...]:
    """Return the instances that the provider observes."""
    return run(setup.provider.observe(REF)).instances


def test_reason_of_a_failed_deletion_is_read() -> None:
    """If a deletion fails, the VM has Azure's reason until it is deleted again. The operation is read once."""
    setup = setup_with_operation(Reply(200, FAILED))
    run(setup.provider.delete(REF, ["web-000001"]))
    for _ in range(2):
        first, second = observe(setup)
        expected = Failure("OperationNotAllowed", "The disk is being exported.", NOW)
        assert (first.deletion_failure, second.deletion_failure) == (expected, None)
    assert [sent.path for sent in setup.transport.sent].count(
        OPERATION.partition("?")[0].removeprefix("https://management.azure.com")
    ) == 1
    setup.transport.answer = setup_with_operation(
        Reply(200, {"status": "InProgress"})
    ).transport.answer
    run(setup.provider.operate(REF, "web-000001", SingleDelete()))
    assert observe(setup)[0].deletion_failure is None


@pytest.mark.parametrize(
    "result",
    [
        Reply(200, {"status": "InProgress"}),
        Reply(200, {"status": "Succeeded"}),
        Reply(404, {"error": {"code": "OperationNotFound"}}),
        Reply(500),
        Reply(200, b""),
    ],
)
def test_other_results_are_no_failures(result: Reply) -> None:
    """A deletion that is in progress, has succeeded or has no readable result is no failure."""
    setup = setup_with_operation(result)
    run(setup.provider.delete(REF, ["web-000001", "web-000002"]))
    assert [one.deletion_failure for one in observe(setup)] == [None, None]


def test_successful_deletions_are_forgotten() -> None:
    """A process that runs for a year remembers a limited number of deletions, although their results are never read."""
    results = DeletionResults()
    for number in range(MAX_OPERATIONS + 10):
        results.remember(REF, [f"web-{number:06d}"], f"{OPERATION}/{number}")
    assert len(results._operations) == MAX_OPERATIONS
