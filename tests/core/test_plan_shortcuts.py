"""The shortcuts that make a dry run over many fleets fast give the same results, and keep the work for each VM small."""

from __future__ import annotations

import hashlib
import json
from collections import Counter
from dataclasses import replace
from datetime import timedelta
from itertools import product
from operator import attrgetter
from typing import TYPE_CHECKING

import pytest

from benchmarks.workloads import observed_fleet
from controller.cli.output.plan_text import plan_text
from controller.cli.output.screen import Screen
from controller.core.later_steps import is_complete, later_steps, with_later_steps
from controller.core.model.availability import Answer, Phase, classify, is_normal, serves
from controller.core.model.observed import Memory, Observed, UnavailableOffering
from controller.core.model.topology import read_topology
from controller.core.plan import observe_context, plan
from controller.core.plan_hash import plan_hash
from controller.core.status.status import compute_status
from controller.formats.views.observed_fleet import ObservedFleet
from controller.formats.views.plan_rows import PlanView
from controller.spec.values import Placement, Rebalance, ScaleIn, SizeChoice, Spot, Update
from providers.base import Extension, Health, PowerState, ProvisioningState
from tests.harness.builders import D2AS, D2S, NOW, a_catalog, a_fleet, a_member, a_pool, an_instance
from tests.harness.call_counts import count_calls

if TYPE_CHECKING:
    from controller.spec.values import Fleet

NOTHING = Observed(NOW, exists=False, members=(), locks=(), catalog=a_catalog())
TWO_SIZES = (SizeChoice(D2S, 0), SizeChoice(D2AS, 1))


def test_normal_vms_run_and_serve() -> None:
    """Among VMs in all states, each that counts as normal is running and serves, whatever its age."""
    extensions = [(), *((Extension("script", state),) for state in ProvisioningState)]
    found = [
        an_instance(provisioning_state=state, power_state=power, health=health, extensions=shown)
        for state, power, health, shown in product(
            ProvisioningState, PowerState, Health, extensions
        )
    ]
    normal = [one for one in found if is_normal(one)]
    times = (NOW - timedelta(days=1), NOW, NOW + timedelta(days=99))
    answers = {(classify(one, now), serves(one, now)) for one in normal for now in times}
    assert answers == {(Phase.RUNNING, Answer.YES)}


@pytest.mark.parametrize(
    "fleet",
    [
        a_fleet(0),
        a_fleet(7, tags={"team": "web"}, labels={"tier": "front"}),
        a_fleet(7, spot=Spot(2, 50)),
        a_fleet(5, placement=Placement(fault_domains=3)),
        a_fleet(7, placement=Placement(zones=("1", "2"), weights={"1": 3})),
        a_fleet(pools=(a_pool(2, name="db"), a_pool(5, name="web", sizes=TWO_SIZES))),
    ],
)
def test_new_plain_fleet_needs_no_forecast(fleet: Fleet) -> None:
    """The forecast that is skipped for a new fleet without further settings would find no step."""
    made = plan(fleet, NOTHING, Memory(), NOW)
    assert is_complete(fleet, NOTHING, made)
    assert list(later_steps(fleet, NOTHING, Memory(), made)) == []


@pytest.mark.parametrize(
    ("fleet", "seen"),
    [
        (a_fleet(rebalance=Rebalance()), NOTHING),
        (a_fleet(update=Update(expire_after_days=1)), NOTHING),
        (a_fleet(scale_in=ScaleIn(remove=("web-000001",))), NOTHING),
        (a_fleet(pools=(a_pool(spare=2),)), NOTHING),
        (a_fleet(), replace(NOTHING, exists=True)),
        (a_fleet(), replace(NOTHING, catalog=a_catalog({"cores": (4, 0)}))),
    ],
)
def test_other_fleets_get_a_forecast(fleet: Fleet, seen: Observed) -> None:
    """A fleet gets a forecast if it has another setting, exists already, or does not get all its VMs."""
    assert not is_complete(fleet, seen, plan(fleet, seen, Memory(), NOW))


@pytest.mark.parametrize("quota", ["cores", "standardDSv5Family", "lowPriorityCores"])
def test_sizes_chosen_at_once(quota: str) -> None:
    """Near a quota, VMs get the same sizes as when a half-open refusal of another size has them chosen one by one."""
    pools = tuple(a_pool(4, name=name, sizes=TWO_SIZES, spot=Spot(1, 50)) for name in "ab")
    refusal = UnavailableOffering("1", "Standard_F2s_v2", None, NOW, "ZonalAllocationFailed")
    for limit in (3, 4, 5, 9, 10, 12):
        seen = replace(NOTHING, catalog=a_catalog({quota: (limit, 0)}))
        at_once, one_by_one = (
            plan(a_fleet(pools=pools), seen, memory, NOW)
            for memory in (Memory(), Memory(half_open=(refusal,)))
        )
        assert (at_once.steps, at_once.blocked) == (one_by_one.steps, one_by_one.blocked)
        # The hash covers the refusals that were in effect.
        assert at_once.hash != one_by_one.hash


def test_shared_reasons_fit_each_fleet() -> None:
    """Fleets that are planned one after the other get the steps that they get when each VM is explained on its own."""
    other = UnavailableOffering("1", "Standard_F2s_v2", None, NOW, "ZonalAllocationFailed")
    until = NOW + timedelta(hours=1)
    refusals = [
        (),
        *((UnavailableOffering("2", D2S, None, until, code),) for code in ("Full", "Busy")),
    ]
    weighted = Placement(zones=("1", "2", "3"), weights={"1": 2})
    fleets = [
        a_fleet(pools=(a_pool(6, sizes=TWO_SIZES),)),
        a_fleet(pools=(a_pool(6, sizes=TWO_SIZES[1:]),)),
        a_fleet(pools=(a_pool(6, sizes=TWO_SIZES),), placement=weighted),
    ]
    for fleet, existing, refused in product(fleets, (0, 3), refusals):
        seen = observed_fleet(fleet, existing) if existing else NOTHING
        shared, single = (
            plan(fleet, seen, Memory(refused, half_open=half_open), NOW).creates
            for half_open in ((), (other,))
        )
        assert len(shared) == 6 - existing
        assert shared == single


@pytest.mark.parametrize(
    "placement", [Placement(zones=("1", "2")), Placement(fault_domains=3), Placement()]
)
def test_vms_counted_by_domain(placement: Placement) -> None:
    """Counting all VMs at once gives the domains of the single VMs, also where these are unknown."""
    places = product(("1", "2", "2", None), (0, 1, None))
    members = [a_member(1, zone, fault_domain=inner) for zone, inner in places]
    topology = read_topology(a_fleet(placement=placement), None)
    assert topology.count(members) == Counter(map(topology.domain_of, members))


@pytest.mark.parametrize("is_probing", [False, True])
def test_hash_is_that_of_one_document(is_probing: bool) -> None:
    """The hash, whose text is joined from shared parts, is that of one JSON document with the facts of each VM."""
    extensions = (Extension("b", ProvisioningState.FAILED), Extension("A"))
    members = (
        a_member(1),
        a_member(2, extensions=()),
        a_member(3, None, fault_domain=1, extensions=extensions),
        a_member(4, owned=False, name='not "ours" \N{SNOWMAN}'),
    )
    refusal = UnavailableOffering("1", D2S, None, NOW, "ZonalAllocationFailed")
    memory = Memory(half_open=(refusal,) * is_probing)
    context = observe_context(a_fleet(), replace(NOTHING, members=members), memory, NOW)
    facts = [
        [
            *attrgetter("name", "zone", "fault_domain", "size", "priority")(one.instance),
            *attrgetter("provisioning_state", "power_state", "health")(one.instance),
            one.instance.extensions and ["a|None", "b|Failed"],
            one.owned,
            one.fingerprint,
            getattr(context.blockers.by_name.get(one.name), "reason", None),
        ]
        for one in context.observed.members
    ]
    document = {
        "set": context.fleet.ref.id.lower(),
        "spec": context.fleet.spec_digest,
        "exists": False,
        "serials": [4, 4],
        "locks": [],
        "members": facts,
        "scarcity": [],
        "steps": [],
        **({"probing": [f"1|{D2S}|None|False"]} if is_probing else {}),
    }
    text = json.dumps(document, sort_keys=True, separators=(",", ":"))
    assert plan_hash(context, ()) == f"sha256:{hashlib.sha256(text.encode()).hexdigest()}"


def calls_of_dry_run(replicas: int, existing: int) -> int:
    """Count the calls for the plan, status, forecast and text of a fleet that follows an equal one."""
    fleet = a_fleet(replicas)
    seen = observed_fleet(fleet, existing) if existing else NOTHING

    def dry_run() -> str:
        made = plan(fleet, seen, Memory(), NOW)
        status = compute_status(fleet, seen, made)
        made = with_later_steps(fleet, seen, Memory(), made)
        return plan_text([PlanView(made, ObservedFleet(fleet, seen), status)], Screen())

    dry_run()
    return count_calls(dry_run)


@pytest.mark.parametrize(("is_new", "most"), [(False, 30), (True, 75)])
def test_few_calls_for_each_vm(is_new: bool, most: int) -> None:
    """Each further VM adds few calls to a dry run, whether it is unchanged or new."""
    small, large = (calls_of_dry_run(size, 0 if is_new else size) for size in (30, 60))
    assert (large - small) / 30 <= most
