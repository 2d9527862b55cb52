"""Random edits and faults in fleets with ``identity``."""

from __future__ import annotations

import random
from typing import Any

import pytest

from controller.core.model.hooks import HookResult
from controller.spec.values import Action
from providers.base import SingleDelete
from providers.simulated.world.scenario import (
    Call,
    CallFailure,
    CallFault,
    CreationFault,
    CreationOutcome,
)
from tests.harness.running_fleet import quick
from tests.harness.slot_fleet import SlotFleet, with_disks
from tests.harness.thorough import one_in

CHANGES = (Call.CREATE, Call.DELETE, Call.OPERATE, Call.PUT_GROUP, Call.OBSERVE)


def random_spec(rng: random.Random) -> dict[str, Any]:
    """The fields of a spec with some of the blocks that act on running VMs."""
    keep = rng.choice([["dataDisks"], ["dataDisks", "address", "hostName"]])
    return {
        "identity": {"keep": keep, "otherZone": "Snapshot"},
        "update": quick(0, maxUnavailable=rng.choice([0, 2, "10%"])),
        "quorum": rng.choice([None, {}, {"admit": "etcd"}]),
        "drain": rng.choice([None, {"hooks": ["etcd"], "timeoutMinutes": 2}]),
        "repair": {"graceMinutes": 2},
    }


def disturb(web: SlotFleet, rng: random.Random) -> str:
    """Make one edit or fault, and return its name."""
    now, names = web.region.clock.elapsed, sorted(web.vms) or ["none"]
    error = rng.choice([CallFailure.OUTCOME_UNKNOWN, CallFailure.TRANSIENT])
    call = CallFault(rng.choice(CHANGES), error, rng.randint(1, 2), applied=rng.random() < 0.5)
    edit = with_disks(f"{rng.randint(2, 9)}.0.0", sizeGiB=rng.choice([32, 64]))
    lost = {**web.spec["identity"], "lostZones": rng.choice([[], ["1"], ["2"]])}
    events = {
        "scale": lambda: web.edit(replicas=rng.randint(3, 5)),
        "edit": lambda: web.edit(template=edit),
        "zone": lambda: web.edit(identity=lost),
        "ask": lambda: web.ask(
            rng.choice(names), action=rng.choice([Action.REPLACE, Action.RESTART])
        ),
        "delete": lambda: web.by_hand(rng.choice(names), SingleDelete()),
        "unhealthy": lambda: web.region.make_unhealthy(rng.choice(names), seconds=600),
        "call": lambda: web.scenario(failures=(call,)),
        "creation": lambda: web.scenario(
            creations=(CreationFault(CreationOutcome.ALLOCATION_FAILED, at=now),)
        ),
        "lag": lambda: web.scenario(list_lag=rng.choice([0.0, 120.0])),
        "process": web.new_process,
    }
    name = rng.choice(sorted(events))
    web.scenario(failures=())
    events[name]()
    return name


@pytest.mark.slow
@pytest.mark.parametrize("seed", one_in(100, range(100)))
def test_no_slot_loses_its_files(seed: int) -> None:
    """After any edits and faults, each slot has one VM with its files, and the guard has rejected no plan."""
    rng = random.Random(seed)
    spec = random_spec(rng)
    print(f"seed {seed}: {spec}")  # shown if the test fails
    web = SlotFleet({"etcd": HookResult.DONE}, **spec)
    # Faults take VMs away at any time, so the floor is not checked here.
    web.missing = 5
    for number in range(8):
        print(f"{web.minute:.0f} {disturb(web, rng)}")
        web.run(rng.randint(1, 6))
        web.write(f"file-{number}")
    web.scenario(failures=(), creations=())
    web.until(lambda: web.last.converged, 300)
    assert sorted(web.slots) == [str(one + 1) for one in range(web.spec["replicas"])]
    web.check()
