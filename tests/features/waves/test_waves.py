"""One change of many fleets: waves, and the limit of fleets that roll out at once (L42)."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from datetime import timedelta

import pytest

from controller.core.acceptance.selector import parse_selector
from controller.core.model import tags
from controller.core.model.waves import Policy, Wave
from controller.core.plan import observe_context
from controller.core.rollout import control
from controller.core.rollout.progress import parse_progress
from controller.core.rollout.wave_overview import build_overview
from controller.core.rollout.wave_record import Record, Status
from controller.engine.reconciler import run_pass
from providers.base import SingleDelete
from providers.errors import Transient
from providers.simulated.world.scenario import BadTemplate
from tests.harness.builders import NOW
from tests.harness.many_fleets import ManyFleets
from tests.harness.running_fleet import NEW, OLD, SIZES, quick, template
from tests.harness.scaling_fleet import autoscale
from tests.harness.thorough import THOROUGH

pytestmark = pytest.mark.slow

DEV_FIRST = Policy((Wave(parse_selector("env=dev"), timedelta(hours=24), "env=dev"),))
DEV_AND_PROD = {"dev": "dev", "prod": "prod"}


def _fleets(count: int) -> dict[str, str]:
    return {f"f{number}": "dev" if number % 4 == 3 else "prod" for number in range(count)}


@pytest.mark.timeout(900)
def test_many_specs_change_at_once() -> None:
    """Two processes roll out a commit to all fleets in their waves, and never to more at a time than the limit."""
    count, limit = (200, 20) if THOROUGH else (4, 2)
    policy = Policy((Wave(parse_selector("env=dev")),), limit)
    world = ManyFleets(policy, _fleets(count), processes=2)
    world.edit(*world.envs, template=template(NEW))
    world.converge(minutes=1000)
    assert all(world.images(name) == [NEW] for name in world.envs)
    assert world.most_rolling == limit
    dev, prod = (
        [at for name, at in world.started.items() if world.envs[name] == env]
        for env in ("dev", "prod")
    )
    assert max(dev) < min(prod)


def test_bad_image_in_many_fleets() -> None:
    """A bad image in a commit for all fleets reaches as many of the first wave as the limit, and no other."""
    count, limit = (200, 5) if THOROUGH else (4, 1)
    policy = Policy((Wave(parse_selector("env=dev")),), limit)
    world = ManyFleets(policy, _fleets(count), processes=2)
    world.region.add(BadTemplate(image=NEW))
    world.edit(*world.envs, template=template(NEW))
    world.until(lambda: sum(world.state(one) == "RolledBack" for one in world.envs) == limit)
    world.run(5)
    assert [world.envs[one] for one in world.started] == ["dev"] * limit


def test_bad_image_stops_at_the_limit() -> None:
    """A fleet that was rolled back counts for a day, so that a bad image reaches no further fleet meanwhile."""
    world = ManyFleets(Policy(max_rolling=1), _fleets(2))
    world.region.add(BadTemplate(image=NEW))
    world.edit(*world.envs, template=template(NEW))
    world.until(lambda: world.state("f0") == "RolledBack" and world.images("f0") == [OLD])
    world.skip(23)
    world.new_processes()
    world.run(4)
    assert list(world.started) == ["f0"]
    assert world.waits("f1") == "maxFleetsRolling is 1 (failed in the last 24 hours: f0)"
    world.skip(1)
    world.until(lambda: "f1" in world.started, minutes=5)


def test_bake_time() -> None:
    """The next wave waits for the bake time, also across a restart, and its scale-out gets the proven image meanwhile."""
    world = ManyFleets(DEV_FIRST, DEV_AND_PROD)
    world.edit("dev", "prod", template=template(NEW))
    world.edit("prod", replicas=2)
    world.run(3)
    assert world.waits("prod") == "wave 1 (env=dev) has not completed the change (rolling out: dev)"
    world.converge("dev")
    world.skip(23.8)
    world.new_processes()
    world.run(3)
    assert (world.state("prod"), world.images("prod")) == ("Waiting", [OLD, OLD])
    assert world.waits("prod").endswith("is in its bake time")
    world.converge()
    assert world.images("prod") == [NEW, NEW]


def test_undo_in_the_first_wave() -> None:
    """An undo during the bake time stops the later waves, and the reverted edit ends their wait at once."""
    world = ManyFleets(DEV_FIRST, DEV_AND_PROD)
    world.edit("dev", "prod", template=template(NEW))
    world.converge("dev")
    world.command("dev", "undo")
    world.skip(48)
    world.run(3)
    assert world.waits("prod") == "wave 1 (env=dev) has not completed the change (failed: dev)"
    world.edit("dev", "prod", template=template(OLD))
    world.converge("prod", minutes=2)
    assert list(world.started) == ["dev"]


@pytest.mark.parametrize("why", ["suspended", "frozen", "cannot be read"])
def test_fleet_that_has_not_got_the_change(why: str) -> None:
    """A fleet of an earlier wave that cannot begin, or cannot be read, keeps the later waves waiting and is named."""
    world = ManyFleets(DEV_FIRST, DEV_AND_PROD)
    world.edit("prod", template=template(NEW))
    if why == "suspended":
        world.edit("dev", template=template(NEW))
        world.fleets["dev"] = replace(world.fleets["dev"], suspended=True)
    elif why == "frozen":
        world.fleets["dev"] = replace(world.fleets["dev"], is_frozen=True)
    else:
        world.services[0].waves.provider = _Unreachable()
    world.run(5)
    assert not world.started
    assert world.waits("prod").endswith(f"({why}: dev)")


class _Unreachable:
    async def observe(self, *_: object) -> None:
        raise Transient("InternalServerError", "try again")


def test_restart_and_lost_record() -> None:
    """A restart by a command without the config file waits for its wave, also after the tag of the wait was removed."""
    world = ManyFleets(DEV_FIRST, DEV_AND_PROD)
    world.edit("dev", template=template(NEW))
    world.command("prod", "restart")
    world.run(3)
    found = world.reports["prod"].observed.scale_set.tags
    world.write_tags("prod", {name: text for name, text in found.items() if name != tags.WAVE})
    world.run(4)
    assert (world.state("prod"), list(world.started)) == ("Waiting", ["dev"])


def test_closed_window() -> None:
    """A fleet whose window is closed keeps no other fleet waiting."""
    world = ManyFleets(Policy(max_rolling=1), _fleets(2))
    closed = quick(0, windows={"deny": [{"from": "2020-01-01", "until": "2040-01-01"}]})
    world.edit("f0", update=closed)
    world.edit(*world.envs, template=template(NEW))
    world.converge("f1")
    assert (list(world.started), world.waits("f0")) == (["f1"], "the window is closed")


def test_idle_fleets() -> None:
    """Fleets without a rollout get no tag for waves, and nobody reads the other fleets for them."""
    world = ManyFleets(replace(DEV_FIRST, max_rolling=1), DEV_AND_PROD)
    world.run(1)
    for report in world.reports.values():
        assert tags.WAVE not in report.observed.scale_set.tags
        assert report.observed.waves.overview is None


def test_preview_beside_the_passes() -> None:
    """A preview that knows only its own fleet lets no rollout begin before its wave."""
    world = ManyFleets(DEV_FIRST, DEV_AND_PROD)
    world.edit("dev", "prod", template=template(NEW))
    world.run(3)
    world.skip(0.1)
    fleet, clock, services = world.fleets["prod"], world.region.clock, world.services[0]
    asyncio.run(run_pass(fleet, world.provider, clock, dry_run=True, services=services))
    report = asyncio.run(
        run_pass(fleet, world.provider, clock, others=world.others, services=services)
    )
    assert report.plan.rollouts[0].state == "Waiting"


def test_promote_when_the_turn_has_come() -> None:
    """`rollout promote` skips no step of a rollout that has waited, even if its turn has come since the last pass."""
    world = ManyFleets(DEV_FIRST, DEV_AND_PROD)
    world.edit("prod", template=template(NEW))
    world.run(1)
    world.skip(1)
    fleet, clock = world.fleets["prod"], world.region.clock
    seen = asyncio.run(
        run_pass(
            fleet,
            world.provider,
            clock,
            dry_run=True,
            others=world.others,
            services=world.services[0],
        )
    )
    assert seen.plan.rollouts[0].state == "Rolling"
    context = observe_context(fleet, seen.observed, seen.memory, clock.now)
    (progress,) = parse_progress(control.after_command(context, control.Command.PROMOTE)).values()
    assert progress.step == 0


def test_two_hundred_fleets_ask_at_once() -> None:
    """Of 200 fleets that have waited equally long, exactly five may begin."""
    (one,) = ManyFleets(Policy(), {"web": "dev"}).fleets.values()
    fleets = [replace(one, name=f"f{n}", ref=replace(one.ref, name=f"f{n}")) for n in range(200)]
    record = {tags.WAVE: Record(Status.WAITING, queued_at=NOW).text}
    overview = build_overview(Policy(max_rolling=5), ((fleet, record) for fleet in fleets), NOW)
    assert sum(overview.limit_obstacle(fleet, NOW) is None for fleet in fleets) == 5


def test_lost_tags_complete_no_wave() -> None:
    """A fleet of the first wave that has lost its tags holds the later waves, because its rollout may not have ended."""
    (dev,) = ManyFleets(DEV_FIRST, {"dev": "dev"}).fleets.values()
    assert "dev" in build_overview(DEV_FIRST, [(dev, {})], NOW).edit_obstacle(1).detail


@pytest.mark.parametrize("also", ["nothing", "VM is lost", "size is added", "edit is reverted"])
def test_lost_tags_prove_no_template(also: str) -> None:
    """If the first wave loses its tags while all its VMs fail with the new template, the later one waits for the correction."""
    world = ManyFleets(DEV_FIRST, DEV_AND_PROD, update=quick(0, maxSurge=0, maxUnavailable=1))
    world.region.add(BadTemplate(image=NEW))
    world.edit("dev", "prod", template=template(NEW))
    world.until(lambda: world.images("dev") == [NEW], 30)
    if also == "VM is lost":
        world.region.operate(world.fleets["dev"].ref, "dev-000002", SingleDelete())
        world.skip(0.1)
    world.write_tags("dev", {})
    world.run(4)
    if also == "size is added":
        world.edit("dev", "prod", sizes=[*SIZES, "Standard_E2s_v5"])
    for sizes in ([*SIZES, "Standard_E2s_v5"], SIZES) if also == "edit is reverted" else ():
        world.edit("dev", sizes=sizes)
        world.run(1)
    world.run(30)
    assert "prod" not in world.started
    assert "bake time" not in world.waits("prod")
    world.edit("dev", "prod", template=template("3.0.0"))
    world.until(lambda: "in its bake time" in world.waits("prod"), 60)
    assert world.images("dev") == ["3.0.0"]


def test_paused_fleet_leaves_the_queue() -> None:
    """A fleet that is paused in a tag while it waits for its turn does not keep the next one waiting."""
    (one,) = ManyFleets(Policy(), {"web": "dev"}).fleets.values()
    first, second = (replace(one, name=name, ref=replace(one.ref, name=name)) for name in "ab")
    record = {tags.WAVE: Record(Status.WAITING, queued_at=NOW).text}
    found = ((first, record | {tags.PAUSE: "pause"}), (second, record))
    assert build_overview(Policy(max_rolling=1), found, NOW).limit_obstacle(second, NOW) is None


def test_broken_vm_waits_for_its_wave() -> None:
    """A VM that an operation has broken stalls its fleet only until a rollout is going to replace it, and needs attention meanwhile."""
    many = ManyFleets(DEV_FIRST, DEV_AND_PROD, replicas=2)

    def stalled() -> str:
        conditions = many.reports["prod"].status.conditions
        (found,) = (one for one in conditions if one.type == "Stalled")
        return found.reason

    many.edit("prod", operations=[{"id": "once", "do": "Restart", "members": ["prod-000001"]}])
    many.until(
        lambda: any(work.stage == "InProgress" for work in many.reports["prod"].plan.disruptions)
    )
    many.region.make_unhealthy("prod-000001")
    many.run(30)
    assert stalled() == "NotServing"
    many.edit("dev", "prod", template=template(NEW))
    many.run(30)
    assert stalled() == "Moving"
    assert [vm.instance for vm in many.reports["prod"].status.problems if vm.needs_person] == [
        "prod-000001"
    ]
    many.skip(hours=24)
    many.converge()
    assert many.images("prod") == [NEW, NEW]


def _scale_in_beside_dead_worker() -> ManyFleets:
    repair = {"graceMinutes": 1, "actions": ["Restart"]}
    world = ManyFleets(DEV_FIRST, DEV_AND_PROD, replicas=4, repair=repair)
    world.region.make_unhealthy("prod-000003")
    world.until(lambda: any(work.needs_person for work in world.reports["prod"].plan.disruptions))
    world.edit("dev", "prod", template=template(NEW))
    drain = {"hooks": ["runner"], "timeoutMinutes": 30}
    world.edit("prod", replicas=3, scaleIn={"idleFirst": "jobs"}, drain=drain)
    return world


def test_dead_worker_awaits_its_wave() -> None:
    """A worker that repair has given up and a scale-in must keep stalls nothing while its rollout waits for an earlier wave."""
    world = _scale_in_beside_dead_worker()
    world.run(5)
    report = world.reports["prod"]
    assert [(found.instance, found.reason) for found in report.plan.blocked] == [
        ("prod-000003", "IdleUnknown")
    ]
    assert {found.type: found.status for found in report.status.conditions}["Stalled"] == "False"


def test_dead_worker_behind_paused_wave() -> None:
    """A scale-in that a given-up worker blocks is stalled while the earlier wave needs a person."""
    world = _scale_in_beside_dead_worker()
    world.run(2)
    world.command("dev", "pause")
    world.skip(hours=48)
    world.run(5)
    conditions = world.reports["prod"].status.conditions
    assert {found.type: found.status for found in conditions}["Stalled"] == "True"


def test_frozen_fleet_takes_no_turn() -> None:
    """A frozen fleet that grows cannot roll out, so it keeps no other fleet from doing so."""
    world = ManyFleets(Policy((), 1), DEV_AND_PROD)
    for least in (2, 3, 4):
        world.edit("dev", template=template(NEW), replicas=None, autoscale=autoscale(least))
        world.fleets["dev"] = replace(world.fleets["dev"], is_frozen=True)
        world.run(8)
        assert len(world.images("dev")) == least
    world.edit("prod", template=template(NEW))
    world.converge("prod")
