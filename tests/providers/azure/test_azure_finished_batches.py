"""The operation of a batch and a list together confirm that its VMs are deleted, instead of a read of each VM."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from providers.azure.deletion_results import MIN_CONFIRMED
from tests.harness.fakes.fake_arm import AzureSetup, Reply, SentRequest, azure_setup
from tests.providers.azure.arm_documents import OPERATION, a_vm, arm_with
from tests.providers.region_setup import REF, a_request, run

if TYPE_CHECKING:
    from collections.abc import Sequence

BATCH = [f"web-{number:06d}" for number in range(1, MIN_CONFIRMED + 1)]
OTHER = "web-000099"
SUCCEEDED = Reply(200, {"status": "Succeeded"})


def after_deletion(result: Reply = SUCCEEDED, listed: Sequence[str] = ()) -> AzureSetup:
    """An ARM that has accepted a batch, and has then listed these VMs."""
    arm = arm_with(*map(a_vm, listed))

    def answer(sent: SentRequest) -> Reply:
        if "/operations/" in sent.path:
            return result
        if sent.method != "GET":
            return Reply(202, None, {"Azure-AsyncOperation": OPERATION})
        return arm(sent)

    setup = azure_setup(answer)
    run(setup.provider.delete(REF, BATCH))
    run(setup.provider.observe(REF))
    return setup


def read_by_name(setup: AzureSetup) -> list[str]:
    """Observe the batch and another VM by name, and return the VMs for which a request was sent."""
    before = len(setup.transport.sent)
    run(setup.provider.observe(REF, [*BATCH, OTHER]))
    paths = (sent.path for sent in setup.transport.sent[before:])
    return sorted(path.rpartition("/")[2] for path in paths if "/virtualMachines/" in path)


def test_finished_batch_is_not_read() -> None:
    """After a successful batch and a list without its VMs, one read leaves them out. The next one does not."""
    setup = after_deletion()
    assert read_by_name(setup) == [OTHER]
    assert read_by_name(setup) == [*BATCH, OTHER]


@pytest.mark.parametrize(
    "result",
    [
        Reply(200, {"status": "InProgress"}),
        Reply(200, {"status": "Canceled", "error": {"code": "OperationPreempted"}}),
        Reply(404, {"error": {"code": "OperationNotFound"}}),
        Reply(500),
        Reply(200, b""),
    ],
)
def test_list_alone_confirms_nothing(result: Reply) -> None:
    """Unless the operation has succeeded, each VM that the list leaves out is read."""
    assert read_by_name(after_deletion(result)) == [*BATCH, OTHER]


def test_operation_alone_confirms_nothing() -> None:
    """If the list still shows a VM of a successful batch, each VM is read."""
    assert read_by_name(after_deletion(listed=BATCH[:1])) == [*BATCH, OTHER]


def test_name_that_is_used_again() -> None:
    """After a VM was requested under a name of the batch, each VM is read."""
    setup = after_deletion()
    run(setup.provider.create(REF, a_request(BATCH[0])))
    assert read_by_name(setup) == [*BATCH, OTHER]
