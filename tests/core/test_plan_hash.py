"""The hash of a plan changes with every fact that the steps depend on, and not with time."""

from __future__ import annotations

import re
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.context.planning_context import build_context
from controller.core.model.observed import Memory, Observed, Serials, UnavailableOffering
from controller.core.plan import plan
from controller.core.plan_hash import plan_hash
from controller.spec.values import Fleet, Hold
from providers.base import (
    Extension,
    Health,
    Lock,
    LockLevel,
    PowerState,
    Priority,
    ProvisioningState,
)
from tests.harness.builders import (
    D2AS,
    D2S,
    NOW,
    REF,
    a_fleet,
    a_lock,
    a_member,
    a_scale_set,
    members_in,
    observed,
)

THERE = members_in({"1": 2, "2": 2})
SOON = NOW + timedelta(minutes=1)


def hash_of(
    fleet: Fleet | None = None, seen: Observed | None = None, *unavailable: UnavailableOffering
) -> str:
    seen = seen or observed(THERE)
    return plan(fleet or a_fleet(4), seen, Memory(unavailable), seen.observed_at).hash


def test_hash_covers_probes_and_extensions() -> None:
    """Half-open offerings and installed extensions change the hash; their order does not."""
    seen = observed([a_member(1, extensions=())])
    one, other = (UnavailableOffering(zone, D2S, None, NOW, "ZoneFull") for zone in ("1", "2"))
    agent = Extension("agent", ProvisioningState.SUCCEEDED)
    hashes = {
        plan(a_fleet(1), seen_now, Memory(half_open=probing), NOW).hash
        for seen_now in (seen, observed([a_member(1, extensions=(agent,))]))
        for probing in ((), (one,), (other,), (one, other), (other, one))
    }
    assert len(hashes) == 8


def observation_with(**fields: Any) -> Observed:
    """The observation with another first VM."""
    first = THERE[0]
    own = {name: value for name, value in fields.items() if hasattr(first, name)}
    rest = {name: value for name, value in fields.items() if name not in own}
    return observed([replace(first, instance=replace(first.instance, **rest), **own), *THERE[1:]])


def test_hash_format() -> None:
    """The hash has the name of its function and 64 hex digits, even for a plan without steps."""
    assert re.fullmatch(r"sha256:[0-9a-f]{64}", hash_of())


@pytest.mark.parametrize(
    "fields",
    [
        {"zone": "3"},
        {"fault_domain": 1},
        {"size": D2AS},
        {"priority": Priority.SPOT},
        {"provisioning_state": ProvisioningState.UPDATING},
        {"power_state": PowerState.STOPPED},
        {"health": Health.UNHEALTHY},
        {"owned": False},
        {"fingerprint": "v1:old"},
        {"protected": True},
        {"hold": Hold("ops", "")},
    ],
    ids=lambda fields: next(iter(fields)),
)
def test_vm_facts_change_the_hash(fields: dict[str, Any]) -> None:
    """Each changed fact about a VM changes the hash."""
    assert hash_of(seen=observation_with(**fields)) != hash_of()


@pytest.mark.parametrize(
    "changes",
    [
        {"locks": None},
        {"locks": (a_lock("web-000099"),)},
        {"serials": Serials(6, 6)},
        {"serials": Serials(4, 5), "scale_set": a_scale_set(5, 4)},
        {"members": THERE[1:]},
    ],
    ids=["locks unknown", "lock", "numbers", "open number", "member gone"],
)
def test_observation_changes_the_hash(changes: dict[str, Any]) -> None:
    """Other VMs, locks or serial numbers change the hash."""
    assert hash_of(seen=replace(observed(THERE), **changes)) != hash_of()


@pytest.mark.parametrize(
    "fleet",
    [a_fleet(5), a_fleet(4, spec_digest="1" * 64), a_fleet(4, ref=replace(REF, name="other"))],
    ids=["replicas", "spec", "set"],
)
def test_spec_changes_the_hash(fleet: Fleet) -> None:
    """Other replicas, another spec or another scale set change the hash."""
    assert hash_of(fleet) != hash_of()


def test_unavailable_offering_changes_the_hash() -> None:
    """An unavailable offering changes the hash; the time until which it is unavailable does not."""
    hashes = {
        hash_of(
            None, None, UnavailableOffering("1", D2S, None, NOW + timedelta(minutes=n), "ZoneFull")
        )
        for n in (1, 2, 3)
    }
    assert len(hashes) == 1
    assert hashes != {hash_of()}


@pytest.mark.parametrize(
    "seen",
    [
        replace(observed(THERE), observed_at=SOON),
        replace(observed(THERE), reserved_at=NOW),
        observed(tuple(reversed(THERE))),
        observation_with(created_at=NOW - timedelta(days=9)),
        observation_with(tags={"team": "pay"}),
    ],
    ids=["time of observation", "time of reservation", "order", "age", "foreign tag"],
)
def test_irrelevant_facts_keep_the_hash(seen: Observed) -> None:
    """The time, the order of VMs and facts that no step depends on do not change the hash."""
    assert hash_of(seen=seen) == hash_of()


def test_lock_order_keeps_the_hash() -> None:
    """The order, case and repetition of locks do not change the hash."""
    one, other = a_lock("web-000001"), Lock(LockLevel.READ_ONLY, REF.instance_id("web-000002"))
    again = Lock(one.level, one.scope.upper())
    hashes = {
        hash_of(seen=observed(THERE, locks=locks))
        for locks in ([one, other], [other, one], [one, other, one], [again, other])
    }
    assert len(hashes) == 1


def test_ended_hold_changes_the_hash() -> None:
    """The end of a hold makes another plan possible, and changes the hash."""
    held = observation_with(hold=Hold("ops", "", SOON))
    later = replace(held, observed_at=SOON)
    assert hash_of(seen=held) != hash_of(seen=later) == hash_of()


def test_hash_covers_victims() -> None:
    """Plans that delete different VMs have different hashes."""
    older = [replace(a_member(1), fingerprint="v1:old"), a_member(2)]
    newer = [a_member(1), replace(a_member(2), fingerprint="v1:old")]
    assert hash_of(a_fleet(1), observed(older)) != hash_of(a_fleet(1), observed(newer))


def test_hash_covers_each_step() -> None:
    """Plans with the same facts and one different step have different hashes."""
    context = build_context(a_fleet(7), observed(members_in({"1": 3, "2": 3})), Memory(), NOW)
    made = plan(context.fleet, context.observed, Memory(), NOW)
    (step,) = made.creates
    elsewhere = replace(step, zone="1")
    assert plan_hash(context, [step]) != plan_hash(context, [elsewhere])
