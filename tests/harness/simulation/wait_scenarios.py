"""Runs without faults, in which disruptions wait for each of their reasons and then go on."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from controller.core.model.reasons import Prevented
from providers.errors import Forbidden
from providers.simulated.world.records import Resource
from providers.simulated.world.scenario import Call, CallFailure, CallFault
from tests.harness.simulation.bugs.scripts import quiet_options
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.options import Event, Hooks
from tests.harness.simulation.spec_traits import Traits

if TYPE_CHECKING:
    from tests.harness.simulation.options import Options
    from tests.harness.simulation.world import Script, World

_UPDATE = {"progressDeadlineMinutes": 3, "steps": [{"members": 1, "bakeMinutes": 1}]}
_CLOSED = {"deny": [{"from": "12:00", "until": "12:04"}]}


@dataclass(frozen=True, slots=True)
class WaitScenario:
    """A run, and the reasons that its disruptions must wait for."""

    reasons: tuple[Prevented, ...]
    options: Options
    script: Script | None = None


def _world(replicas: int, *events: Event, update: Any = None, **features: Any) -> Options:
    """Return a run in which an event happens every ten seconds. Without events, the fleet is created first too."""
    timed = tuple((10.0 * number, event) for number, event in enumerate(events or [Event.LOAD]))
    traits = Traits(health=True, update=_UPDATE | (update or {}), **features)
    return quiet_options(360.0, traits=traits, events=timed, pace=60.0, replicas=replicas)


async def _zone_fails(world: World) -> None:
    world.region.make_unhealthy(zone="1", seconds=200)


async def _vm_stays_unhealthy(world: World) -> None:
    world.region.make_unhealthy("web-000001", seconds=500)


async def _successor_fails(world: World) -> None:
    await pass_time(350.0)
    world.region.make_unhealthy("web-000004", seconds=400)


async def _restarts_are_forbidden(world: World) -> None:
    """Changes of tags are the same kind of call as restarts, so all of them are forbidden for a while."""
    forbidden = CallFault(Call.OPERATE, CallFailure.FORBIDDEN, times=100)
    world.actors.change_scenario(failures=(forbidden,))
    await pass_time(120.0)
    world.actors.change_scenario(failures=())


async def _store_is_unreadable(world: World) -> None:
    """A new daemon cannot read the earlier template for some minutes."""

    class Unreadable:
        async def read(self, ref: Any) -> Any:
            if world.faults_enabled:
                raise Forbidden("AuthorizationFailed", "the templates cannot be read")
            return await store.read(ref)

        async def write(self, ref: Any, versions: Any) -> None:
            await store.write(ref, versions)

    await pass_time(5.0)
    store = world.template_stores["host-0"]
    world.template_stores["host-0"] = Unreadable()  # type: ignore[assignment]  # has what processes use
    for process in list(world.controllers.processes):
        process.kill("replaced")


async def _disk_is_attached(world: World) -> None:
    """A person attaches a data disk that would be deleted with the VM, and detaches it later."""
    region = world.region
    one = region.vm("web-000001")
    assert one is not None
    disk = Resource(
        f"{one.ref.resource_group_id}/providers/Microsoft.Compute/disks/data", kept=False
    )
    attached = {"lun": 0, "name": "data", "deleteOption": "Delete", "managedDisk": {"id": disk.id}}
    storage = {**one.document["storageProfile"], "dataDisks": [attached]}  # type: ignore[dict-item]  # nested JSON
    document = {**one.document, "storageProfile": storage}
    region.world.store(replace(one, document=document, resources=(*one.resources, disk)))
    await pass_time(200.0)
    region.world.store(one)


async def _replacements_are_allowed_later(world: World) -> None:
    await pass_time(100.0)
    desired = world.desired["web"]
    world.actors.commit_spec(replace(desired, traits=replace(desired.traits, update=_UPDATE)))


_P = Prevented
WAITS = {
    "paused rollout": WaitScenario(
        (_P.WINDOW, _P.PAUSED, _P.ROLLOUT_STEP, _P.PER_HOUR),
        replace(
            _world(2, Event.GOOD_IMAGE, Event.PAUSE, update={"windows": _CLOSED, "perHour": 1}),
            closed=(0, 4),
        ),
    ),
    "drained operation": WaitScenario(
        (_P.DRAINING, _P.DRAIN_STUCK, _P.IN_PROGRESS, _P.OTHER_ZONE, _P.BUDGET),
        replace(
            _world(
                3,
                Event.OPERATION,
                update={"maxSurge": 0, "maxUnavailable": 2},
                drain={"timeoutMinutes": 1, "hooks": ["leave"], "onFailure": "Wait"},
            ),
            hooks=Hooks.FAILING,
            seconds=480.0,  # The hook must still fail when the timeout of the drain is over.
        ),
    ),
    "bad image": WaitScenario((_P.NOT_SERVING,), _world(2, Event.BAD_IMAGE)),
    "stopped VM": WaitScenario((_P.SWITCHED_OFF,), _world(2, Event.STOP)),
    "failed repair": WaitScenario(
        (_P.GRACE_PERIOD, _P.REPAIR_FAILED),
        _world(3, repair={"graceMinutes": 1, "actions": ["Restart"]}),
        _vm_stays_unhealthy,
    ),
    "unhealthy zone": WaitScenario(
        (_P.ZONE_SUSPECT,), _world(6, repair={"graceMinutes": 1}), _zone_fails
    ),
    "unhealthy successor": WaitScenario(
        (_P.COOLDOWN,),
        _world(3, Event.REPLACE, repair={"graceMinutes": 1, "actions": ["Replace"]}),
        _successor_fails,
    ),
    "refused restart": WaitScenario(
        (_P.REFUSED,),
        _world(2, Event.OPERATION, update={"maxSurge": 0, "maxUnavailable": 1}),
        _restarts_are_forbidden,
    ),
    "unreadable templates": WaitScenario(
        (_P.TEMPLATE_UNKNOWN,), _world(1, Event.GOOD_IMAGE), _store_is_unreadable
    ),
    "no replacements": WaitScenario(
        (_P.NEEDS_REPLACEMENT,),
        _world(1, Event.GOOD_IMAGE, update={"replace": "Never"}),
        _replacements_are_allowed_later,
    ),
    "full zone": WaitScenario((_P.PROMISE,), _world(3, Event.FULL_ZONE, Event.GOOD_IMAGE)),
    "data disk": WaitScenario(
        (_P.DATA_DISKS,),
        replace(_world(1), events=((10.0, Event.GOOD_IMAGE),)),
        _disk_is_attached,
    ),
}
