"""Observations retry failed reads and reject incomplete answers."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

import pytest

from controller.core.model import tags
from controller.core.model.observed import Memory, UnavailableOffering
from controller.engine.observe.fleet import observe_fleet, update_memory
from controller.engine.observe.observation import FleetObservation
from controller.engine.observe.retries import ATTEMPTS
from providers.base import Priority, ScaleSet
from providers.errors import CallError, Forbidden, Throttled, Transient
from providers.simulated.world.scenario import Call, CallFailure, CallFault
from tests.engine.altered_provider import AlteredProvider
from tests.engine.reconcile_setup import converged_provider, execute_plan, one_pass, run, web
from tests.harness.builders import D2S, NOW, REF, a_member, a_scale_set, observed

if TYPE_CHECKING:
    from collections.abc import Callable

    from providers.base import ScaleSetSnapshot
    from providers.simulated.provider import SimulatedProvider


def observe_web(
    provider: SimulatedProvider, alter: AlteredProvider | None = None
) -> FleetObservation:
    """Observe the fleet ``web`` on the region's clock."""
    return run(observe_fleet(web(), alter or provider, provider.region.clock))


def a_fault(
    error: CallFailure, times: int = 1, call: Call = Call.OBSERVE, wait: float = 30
) -> CallFault:
    """A read that fails this many times."""
    return CallFault(call, error, times=times, retry_after=wait)


def test_observation_shows_the_fleet() -> None:
    """An observation has the scale set, its VMs, locks and serial numbers, and the catalog."""
    seen = observe_web(converged_provider(web(3))).observed
    assert [member.name for member in seen.members] == ["web-000001", "web-000002", "web-000003"]
    assert (seen.exists, seen.locks) == (True, ())
    assert seen.serials is not None
    assert (seen.serials.floor, seen.serials.next) == (4, 4)
    assert seen.catalog is not None


def test_pending_vms_are_read_by_name() -> None:
    """VMs that the list does not show yet are found by their reserved names."""
    provider = converged_provider(web(2), list_lag=60.0)
    execute_plan(web(4), provider)
    seen = observe_web(provider).observed
    assert {member.name: member.listed for member in seen.members} == {
        "web-000001": True,
        "web-000002": True,
        "web-000003": False,
        "web-000004": False,
    }


@pytest.mark.parametrize("call", [Call.OBSERVE, Call.CATALOG])
@pytest.mark.parametrize(
    ("error", "times", "seconds"),
    [
        (CallFailure.TRANSIENT, 1, 1),
        (CallFailure.SERVER_ERROR, 3, 7),
        (CallFailure.OUTCOME_UNKNOWN, 2, 3),
        (CallFailure.THROTTLED, 1, 30),
        (CallFailure.THROTTLED, 2, 60),
    ],
)
def test_failed_reads_are_retried(call: Call, error: CallFailure, times: int, seconds: int) -> None:
    """A failed read is retried after 1, 2 and 4 seconds, or after the ``Retry-After`` time."""
    provider = converged_provider(web(2), a_fault(error, times, call))
    before = provider.region.clock.now
    assert len(observe_web(provider).observed.members) == 2
    assert provider.region.clock.now - before == timedelta(seconds=seconds)


@pytest.mark.parametrize(
    ("fault", "raised", "seconds"),
    [
        (a_fault(CallFailure.TRANSIENT, ATTEMPTS), Transient, 7),
        (a_fault(CallFailure.THROTTLED, wait=61), Throttled, 0),
        (a_fault(CallFailure.FORBIDDEN), Forbidden, 0),
    ],
)
def test_retries_have_a_limit(fault: CallFault, raised: type[Exception], seconds: int) -> None:
    """An observation fails after four attempts, or at once if waiting is too long or does not help."""
    provider = converged_provider(web(2), fault)
    before = provider.region.clock.now
    with pytest.raises(raised):
        observe_web(provider)
    assert provider.region.clock.now - before == timedelta(seconds=seconds)


def _short(snapshot: ScaleSetSnapshot, _: bool) -> ScaleSetSnapshot:
    return replace(snapshot, complete=False)


def _with_duplicate(snapshot: ScaleSetSnapshot, _: bool) -> ScaleSetSnapshot:
    return replace(snapshot, instances=snapshot.instances * 2)


def _without_scale_set(snapshot: ScaleSetSnapshot, _: bool) -> ScaleSetSnapshot:
    return replace(snapshot, scale_set=None)


@pytest.mark.parametrize("alter", [_short, _with_duplicate, _without_scale_set])
def test_incomplete_list_is_rejected(
    alter: Callable[[ScaleSetSnapshot, bool], ScaleSetSnapshot],
) -> None:
    """A list that is incomplete, has a duplicate name or lacks the scale set is rejected."""
    provider = converged_provider(web(2))
    with pytest.raises(CallError, match=r"list|shown"):
        observe_web(provider, AlteredProvider(provider, alter))


@pytest.mark.parametrize("error", list(CallFailure))
def test_failed_observation_changes_nothing(error: CallFailure) -> None:
    """A pass whose observation fails sends nothing, whatever the spec says."""
    provider = converged_provider(web(4), a_fault(error, 9, wait=300))
    before = provider.region.world.vms.members(REF), dict(provider.region.world.sets)
    report = one_pass(web(9), provider)
    assert report.error is not None
    assert (provider.region.world.vms.members(REF), provider.region.world.sets) == before
    assert provider.region.world.faults.calls != [0]


def test_refused_sizes_are_remembered() -> None:
    """Refusals in the tags are added to those that this process knows; expired ones are forgotten."""
    end = format(int((NOW + timedelta(minutes=5)).timestamp()), "x")
    group: ScaleSet = replace(a_scale_set(), tags={tags.UNAVAILABLE_SIZES: f"2/D2s_v5/R/N/{end}"})
    gone = UnavailableOffering("1", D2S, Priority.SPOT, NOW, "SkuNotAvailable")
    known = update_memory(observed((a_member(1),), scale_set=group), Memory((gone,)), NOW)
    assert [(one.zone, one.size, one.priority) for one in known.unavailable] == [
        ("2", D2S, Priority.REGULAR)
    ]
