"""A successor that does not serve yet, or is no longer needed, beside a scale-in or the work of another pool."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controller.core import guard
from controller.core.model import tag_values, tags
from controller.core.model.disruptions import Stage
from controller.core.model.metric_samples import Series
from controller.core.model.observed import Member, Memory
from controller.core.model.reasons import Prevented
from controller.core.model.steps import Plan
from controller.core.plan import plan
from controller.spec.values import Drain, Fleet, Hold, Quorum, ScaleIn, Share, Update
from providers.base import Health, PowerState
from tests.harness.builders import (
    NOW,
    TEMPLATE,
    a_catalog,
    a_fleet,
    a_member,
    a_pool,
    a_scale_set,
    members_in,
    observed,
    with_extensions,
)

FIRST = "web-000001"


def in_pool(pool: str, serial: int, zone: str, replaces: str = "", **over: Any) -> Member:
    found = {tags.POOL: pool, tags.SERIAL: str(serial), tags.REPLACES: replaces}
    return a_member(serial, zone, tags={key: text for key, text in found.items() if text}, **over)


def planned(fleet: Fleet, vms: list[Member], marks: str = "", **over: Any) -> Plan:
    seen = observed(vms, **over)
    scale_set = replace(seen.scale_set, tags={**seen.scale_set.tags, tags.LEAVING: marks})
    seen = replace(seen, scale_set=scale_set)
    made = plan(fleet, seen, Memory(), NOW)
    assert guard.check(fleet, seen, made, NOW) == ()
    return made


@pytest.mark.parametrize("has_quorum", [False, True])
def test_leftover_ends_no_promise(has_quorum: bool) -> None:
    """A leftover in one pool does not let the scale-in of another give up a zone that is needed."""
    own = [in_pool("a", 1, "1"), in_pool("a", 2, "1", FIRST)]
    zones = "112" if has_quorum else "1122"
    others = [in_pool("b", serial, zone) for serial, zone in enumerate(zones, start=3)]
    shrinking = a_pool(2, name="b") if has_quorum else a_pool(3, name="b", spare=1)
    fleet = a_fleet(pools=(a_pool(1, name="a"), shrinking), quorum=Quorum() if has_quorum else None)
    made = planned(fleet, [*own, *others])
    assert set(made.victims) <= {own[1].name}
    assert Prevented.PROMISE in {found.reason for found in made.blocked}


@pytest.mark.parametrize("is_kept", ["", "held", "standing in"])
def test_leftover_uses_the_surge(is_kept: str) -> None:
    """Another pool gets its additional VM when a leftover is gone, and at once only if that has to stay."""
    power = PowerState.DEALLOCATED if is_kept == "standing in" else PowerState.RUNNING
    leftover = in_pool("a", 2, "1", FIRST)
    vms = [in_pool("a", 1, "1", power_state=power), leftover, in_pool("b", 3, "2")]
    fleet = a_fleet(
        pools=(a_pool(1, name="a"), a_pool(1, name="b")),
        update=Update(max_surge=Share(1)),
        drain=Drain(),
        holds={leftover.name: Hold("ops", "analysis")} if is_kept == "held" else {},
    )
    assert [step.pool for step in planned(fleet, vms, "3a").creates] == ["b"] * bool(is_kept)


@pytest.mark.parametrize("has_quorum", [False, True])
@pytest.mark.parametrize("health", [Health.INITIALIZING, Health.UNHEALTHY, Health.HEALTHY])
def test_surplus_stands_in_for_no_zone(has_quorum: bool, health: Health) -> None:
    """The only VM of a zone stays until its successor serves, although a surplus VM in another zone makes up the number."""
    vms = [*members_in({"3": 1, "1": 2, "2": 1}), in_pool("", 5, "3", FIRST, health=health)]
    fleet = a_fleet(3, quorum=Quorum()) if has_quorum else a_fleet(pools=(a_pool(3, spare=1),))
    held = {vm.name: Hold("ops", "analysis") for vm in vms[1:4]}
    made = planned(replace(fleet, holds=held), vms, "1a")
    assert (FIRST in made.victims) is (health is Health.HEALTHY)


@pytest.mark.parametrize("tag", [tags.REPLACES, tags.SUBSTITUTE_FOR])
def test_broken_surplus_lowers_no_floor(tag: str) -> None:
    """A stopped VM that was created for one that is kept is not missing, so a marked VM still waits for a successor."""
    extra = a_member(4, "1", tags={tag: "web-000002"}, power_state=PowerState.DEALLOCATED)
    vms = [*members_in({"1": 1, "2": 1, "3": 1}), extra]
    assert FIRST not in planned(a_fleet(3), vms, "1a").victims


@pytest.mark.parametrize("health", [Health.INITIALIZING, Health.HEALTHY])
def test_doubted_vm_awaits_its_successor(health: Health) -> None:
    """While the metric of the workers cannot be read, a marked VM is drained only when its successor is as healthy as it."""
    fleet = a_fleet(1, drain=Drain(), scale_in=ScaleIn(idle_metric="jobs"))
    vms = [in_pool("", 1, "1"), in_pool("", 2, "1", FIRST, health=health, created_at=NOW)]
    made = planned(fleet, vms, "1a", jobs=Series(problem="no answer"))
    assert (made.disruptions[0].stage is Stage.DRAINING) is (health is Health.HEALTHY)


@pytest.mark.parametrize("is_recorded", [False, True])
def test_unfinished_vm_replaces_none(is_recorded: bool) -> None:
    """A VM with a lost template and no health extension does not count as serving if the scale set records it as not set up."""
    probed = a_pool(1, template=with_extensions(TEMPLATE, "probe"))
    new = in_pool("", 2, "1", FIRST, extensions=(), created_at=NOW)
    unfinished = replace(new, fingerprint="v1:lost", set_up=False)
    fleet = a_fleet(pools=(probed,), update=Update(is_given=True))
    scale_set = a_scale_set(3)
    written = tag_values.with_value(scale_set.tags, tags.SET_UP, "2" if is_recorded else "")
    made = planned(fleet, [unfinished], scale_set=replace(scale_set, tags=written))
    assert (unfinished.name in made.not_available) is is_recorded


@pytest.mark.parametrize("health", [Health.INITIALIZING, Health.HEALTHY])
def test_lacking_pool_uses_the_budget(health: Health) -> None:
    """While another pool cannot get its VMs, a marked VM waits for its successor despite `maxUnavailable`."""
    fleet = a_fleet(
        pools=(a_pool(1, name="a"), a_pool(2, name="b"), a_pool(0, name="c")),
        update=Update(max_surge=Share(1), max_unavailable=Share(1)),
        holds={"web-000003": Hold("ops", "analysis")},
    )
    vms = [in_pool("a", 1, "1"), in_pool("a", 2, "1", FIRST, health=health), in_pool("c", 3, "2")]
    made = planned(fleet, vms, "1a", catalog=a_catalog({"cores": (0, 0)}))
    assert (made.creates, FIRST in made.victims) == ((), health is Health.HEALTHY)


def test_surplus_substitute_gets_no_successor() -> None:
    """A new VM names the VM that waits for it, and not a marked substitute in its zone whose original is kept."""
    vms = [*members_in({"1": 3}), in_pool("", 4, "2", "web-000003")]
    made = planned(a_fleet(3, update=Update(max_surge=Share(3))), vms, "1a 2a 4a")
    assert {step.zone: step.replaces for step in made.creates} == {"3": FIRST, "2": "web-000002"}
