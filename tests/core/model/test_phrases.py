"""Phrases that several reports share."""

from __future__ import annotations

from controller.core.model.phrases import until_approved
from tests.harness.recount.raw_states import RawPool, RawState, RawVm
from tests.harness.recount.surfaces import one_pass


def test_deletions_before_an_approval_are_named() -> None:
    """All evicted VMs are named, also those that ``maxDelete`` leaves to the next passes."""
    vms = tuple(
        RawVm(
            number,
            "",
            str(number % 3 + 1),
            spot=True,
            condition="deallocated" if number < 4 else "running",
        )
        for number in range(1, 31)
    )
    _, report = one_pass(RawState((RawPool("", 5, spot=True),), vms))
    assert report.plan is not None
    assert report.plan.awaits_approval
    assert until_approved(report.plan) == (
        "until then only web-000001, web-000002, web-000003 are deleted"
    )
