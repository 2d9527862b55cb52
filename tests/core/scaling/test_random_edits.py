"""After any edit of the pools, enough VMs keep serving, whatever the others do and however full the quotas are."""

from __future__ import annotations

import random
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core import guard
from controller.core.model.availability import Answer, serves
from controller.core.model.observed import Member, Memory, Observed
from controller.core.plan import plan
from controller.core.scaling.batches import delete_batch
from controller.spec.values import Fleet, Pool, Quorum, SizeChoice, Spot
from providers.base import Health, PowerState, Priority, ProvisioningState
from tests.harness.builders import (
    D2AS,
    D2S,
    NOW,
    TEMPLATE,
    a_catalog,
    a_fleet,
    a_lock,
    a_member,
    a_pool,
    observed,
)
from tests.harness.thorough import one_in

FAMILIES = {D2S: "standardDSv5Family", D2AS: "standardDASv5Family"}
HEALTH_STATES: Sequence[Mapping[str, Any]] = [{}, {"health": Health.UNHEALTHY}]
CREATING = {
    "provisioning_state": ProvisioningState.CREATING,
    "power_state": PowerState.CREATING,
}
MIXED: Sequence[Mapping[str, Any]] = [
    *[{}] * 8,
    *HEALTH_STATES,
    {"health": Health.INITIALIZING},
    {"power_state": PowerState.STOPPED},
    {"power_state": PowerState.UNKNOWN},
    {"provisioning_state": ProvisioningState.FAILED},
    {"provisioning_state": ProvisioningState.DELETING},
    {**CREATING, "created_at": NOW - timedelta(minutes=2)},
    {**CREATING, "created_at": NOW - timedelta(minutes=50)},
    {"priority": Priority.SPOT, "power_state": PowerState.DEALLOCATED},
]


def random_pool(rng: random.Random, name: str) -> Pool:
    template = replace(TEMPLATE, fingerprint=rng.choice(["v1:a", "v1:b"]))
    sizes = (SizeChoice(rng.choice([D2S, D2AS]), 0),)
    spot = rng.choice([None, None, Spot()])
    replicas = rng.choice([0, 0, 1, 2, 3, 6, 9])
    return a_pool(replicas, name=name, sizes=sizes, template=template, spot=spot)


def random_members(rng: random.Random, pools: Sequence[Pool]) -> list[Member]:
    """VMs of these pools, too few or too many. In some pools, half of them are unhealthy."""
    members: list[Member] = []
    for pool in pools:
        states = HEALTH_STATES if rng.random() < 0.2 else MIXED
        for _ in range(rng.choice([0, 1, 3, 6, 9, pool.replicas, pool.replicas])):
            state = {"priority": Priority.SPOT if pool.spot else Priority.REGULAR}
            state |= {"size": pool.sizes[0].name, **rng.choice(states)}
            one = a_member(len(members) + 1, str(rng.randint(1, 3)), **state)
            members.append(replace(one, pool=pool.name, fingerprint=pool.template.fingerprint))
    return members


def random_edit(seed: int) -> tuple[Fleet, Observed]:
    """A fleet after an edit that has removed one of its pools."""
    rng = random.Random(seed)
    pools = [random_pool(rng, name) for name in rng.sample("abcde", rng.randint(1, 4))]
    members = random_members(rng, [*pools, random_pool(rng, "removed")])
    used = {size: 2 * sum(one.instance.size == size for one in members) for size in FAMILIES}
    quotas = {FAMILIES[size]: (n + rng.choice([0, 0, 2, 50]), n) for size, n in used.items()}
    fleet = a_fleet(pools=tuple(pools), quorum=rng.choice([None, None, None, Quorum()]))
    locks = [a_lock(one.name) for one in members if rng.random() < 0.05]
    catalog = rng.choice([None, a_catalog(quotas), a_catalog(quotas)])
    return fleet, observed(members, locks=locks, catalog=catalog)


def lost(fleet: Fleet, seen: Observed, victims: Sequence[str], answers: set[Answer]) -> str:
    """Say how many serving VMs are deleted, if that leaves too few."""
    present = {
        one.name
        for one in seen.members
        if serves(one.instance, NOW) in answers
        and one.instance.power_state is not PowerState.UNKNOWN
    }
    left, wanted = len(present - set(victims)), fleet.replicas
    least = max(1, min(len(present), wanted) - max(1, wanted // 20))
    is_wrong = wanted and left < len(present) and left < least
    return f"{left} of {len(present)} are left, and {wanted} are wanted" if is_wrong else ""


@pytest.mark.slow
@pytest.mark.parametrize("first", one_in(100, range(0, 20_000, 200)))
def test_edits_leave_enough_serving_vms(first: int) -> None:
    """With all approvals, at most one in twenty VMs is missing, and the guard accepts the plan."""
    for seed in one_in(2, range(first, first + 200)):
        fleet, seen = random_edit(seed)
        needed = plan(fleet, seen, Memory(), NOW).approval
        fleet = replace(fleet, approval=needed.token if needed else None)
        made = plan(fleet, seen, Memory(), NOW)
        assert guard.check(fleet, seen, made, NOW) == (), seed
        victims = delete_batch(fleet, made)
        assert lost(fleet, seen, victims, {Answer.YES}) == "", seed
        assert lost(fleet, seen, victims, {Answer.YES, Answer.UNKNOWN}) == "", seed


@pytest.mark.parametrize("is_locked", [False, True])
def test_joining_vm_outlasts_a_hung_creation(is_locked: bool) -> None:
    """A stopped VM of a removed pool takes the place of a hung creation, and is not deleted while that deletion has to wait."""
    hung = {**CREATING, "created_at": NOW - timedelta(minutes=50)}
    evicted = {"priority": Priority.SPOT, "power_state": PowerState.DEALLOCATED}
    states = [{"power_state": PowerState.STOPPED}, evicted, hung, *[{}] * 7]
    members = [
        replace(a_member(serial, "1", **state), pool="removed" if serial == 1 else "a")
        for serial, state in enumerate(states, 1)
    ]
    fleet = a_fleet(pools=(a_pool(8, name="a", spot=Spot()),))
    seen = observed(members, locks=[a_lock(members[2].name)] * is_locked)
    made = plan(fleet, seen, Memory(), NOW)
    assert guard.check(fleet, seen, made, NOW) == ()
    assert set(made.victims) - {members[2].name} == {members[1].name}
