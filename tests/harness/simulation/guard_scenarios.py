"""A scenario for each reason to block a change or freeze a fleet.

Random runs never cause some of them, such as a quorum or a scale set of another mode. Each scenario causes one in an
otherwise quiet run and then ends it, and the fleet must converge.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING, Any

from controller.core.acceptance.accepted_specs import FreezeReason
from controller.core.model import tags
from controller.core.model.manager import ManagerRecord, format_record
from controller.core.model.reasons import Prevented
from controller.sources.base import SourceErrorCode
from providers.base import (
    BalancerFacts,
    Catalog,
    Health,
    LockLevel,
    PowerState,
    ProvisioningState,
    ScaleSetSnapshot,
    SubnetFacts,
)
from providers.simulated.world import events
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.records import PlannedFailure
from providers.simulated.world.scenario import (
    CapacityLimit,
    CreationFault,
    CreationOutcome,
    ForeignEdit,
    ForeignInstance,
    KnownSubnet,
    NotOffered,
    Window,
)
from tests.harness.simulation.bugs.scripts import (
    SETTLE_SECONDS,
    commit,
    quiet_options,
    set_replicas,
)
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.options import Options
from tests.harness.simulation.spec_text import GUID, SUBNET

if TYPE_CHECKING:
    from tests.harness.simulation.world import World

Action = Callable[["World"], Awaitable[None]]
Edit = Callable[[bytes], bytes]

_POOL = (
    f"/subscriptions/{GUID}/resourceGroups/sim-rg/providers/Microsoft.Network/loadBalancers/front"
    "/backendAddressPools/members"
)


async def _nothing(_world: World) -> None:
    """Do nothing besides the edit."""


_SHORT = quiet_options(600.0)
_HOUR = quiet_options(2400.0)


@dataclass(frozen=True, slots=True)
class GuardScenario:
    """The fleet starts with ``initial`` VMs; then ``action`` runs; then the spec is edited and wants ``target`` VMs."""

    initial: int = 4
    target: int = 2
    action: Action = _nothing
    edit: Edit = bytes
    seconds: float = 90.0
    options: Options = _SHORT

    async def script(self, world: World) -> None:
        """Cause the block, wait, and fix the spec."""
        set_replicas(world, web=self.initial)
        await pass_time(SETTLE_SECONDS)
        await self.action(world)
        world.desired["web"] = replace(world.desired["web"], replicas=self.target)
        commit(world, self.edit)
        await pass_time(self.seconds)
        world.views.clear()
        world.repository.error = None
        world.fix_specs()


# ---- edits


def _adding(lines: str) -> Edit:
    return lambda text: text.replace(b"  template:\n", f"{lines}\n  template:\n".encode())


def _placed(line: str) -> Edit:
    zones = b'    zones: ["1", "2", "3"]\n'
    return lambda text: text.replace(zones, zones + f"    {line}\n".encode())


def _in_network(line: str) -> Edit:
    outbound = b"      outbound: natGateway\n"
    return lambda text: text.replace(outbound, f"      {line}\n".encode())


# ---- actions


def _scenario_change(**changes: Any) -> Action:
    async def action(world: World) -> None:
        world.actors.change_scenario(**changes)

    return action


def _seeing[T](kind: type[T], change: Callable[[T], T]) -> Action:
    """Change what processes observe, from now on."""

    def view(found: Any) -> Any:
        return change(found) if isinstance(found, kind) else found

    async def action(world: World) -> None:
        world.views.append(view)

    return action


async def _lock(world: World) -> None:
    world.region.add_lock(LockLevel.CAN_NOT_DELETE, world.refs[0].id, "scenario")
    world.lock_times["scenario"] = world.now


async def _lock_and_creations_fail(world: World) -> None:
    await _lock(world)
    fault = CreationFault(CreationOutcome.ALLOCATION_FAILED, 9, at=world.now)
    world.actors.change_scenario(creations=(fault,))


async def _hold_all(world: World) -> None:
    for record in world.checker.members(world.refs[0]):
        world.actors.edit_vm(record, ForeignEdit(0, record.name, {tags.HOLD: "owner=ops"}))


async def _scale_out(world: World) -> None:
    set_replicas(world, web=9)
    await pass_time(5)


async def foreign_vm_joins_set(world: World) -> None:
    """Add a foreign VM to the scale set."""
    foreign_vm_joins_set = ForeignInstance(0, "jumpbox", scale_set="web")
    events.apply(world.region.world, foreign_vm_joins_set, world.now)


async def _delete_fleet(world: World) -> None:
    world.desired["web"] = replace(world.desired["web"], absent=True)


async def _foreign_vm_and_deletion(world: World) -> None:
    await foreign_vm_joins_set(world)
    await _delete_fleet(world)


async def _slow_deletions(world: World) -> None:
    for record in world.checker.members(world.refs[0]):
        slow = PlannedFailure(after=Phase.DELETING, to=Phase.DELETED, seconds=2100)
        world.region.world.store(replace(record, fate=slow))


async def creations_hang_for_half_an_hour(world: World) -> None:
    """Let three new VMs hang during their creation for half an hour."""
    fault = CreationFault(CreationOutcome.STUCK, 3, at=world.now)
    world.actors.change_scenario(creations=(fault,))
    set_replicas(world, web=7)
    await pass_time(1700)


async def _creations_hang_among_unhealthy(world: World) -> None:
    await creations_hang_for_half_an_hour(world)
    world.views += [_unhealthy, creations_without_power_state]


def creations_without_power_state(found: Any) -> Any:
    """Show no power state for VMs that have not started, so that they may have run."""
    if not isinstance(found, ScaleSetSnapshot):
        return found
    instances = (
        replace(vm, power_state=PowerState.UNKNOWN) if vm.power_state is PowerState.CREATING else vm
        for vm in found.instances
    )
    return replace(found, instances=tuple(instances))


def _unhealthy(found: Any) -> Any:
    if not isinstance(found, ScaleSetSnapshot):
        return found
    unhealthy = tuple(replace(one, health=Health.UNHEALTHY) for one in found.instances)
    return replace(found, instances=unhealthy)


def _last_unhealthy(found: ScaleSetSnapshot) -> ScaleSetSnapshot:
    last = tuple(replace(one, health=Health.UNHEALTHY) for one in found.instances[-1:])
    return replace(found, instances=(*found.instances[:-1], *last))


async def _no_capacity(world: World) -> None:
    limits = tuple(CapacityLimit(instances=0, zone=zone, until=world.now + 3000) for zone in "123")
    world.actors.change_scenario(capacity=limits)


def _full_scale_set(found: ScaleSetSnapshot) -> ScaleSetSnapshot:
    if not found.instances:
        return found
    template = found.instances[0]
    others = tuple(replace(template, name=f"other-{n}", tags={}) for n in range(996))
    return replace(found, instances=(*found.instances, *others))


def _uniform(found: ScaleSetSnapshot) -> ScaleSetSnapshot:
    group = found.scale_set
    return replace(found, scale_set=replace(group, flexible=False) if group else None)


def _managed_elsewhere(found: ScaleSetSnapshot) -> ScaleSetSnapshot:
    group = found.scale_set
    if group is None:
        return found
    since, until = found.observed_at, found.observed_at + timedelta(hours=1)
    record = ManagerRecord("other", "another-host", "0" * 12, "", since, until)
    changed = {**group.tags, tags.MANAGER: format_record(record)}
    return replace(found, scale_set=replace(group, tags=changed))


def _protected(found: ScaleSetSnapshot) -> ScaleSetSnapshot:
    return replace(found, instances=tuple(replace(one, protected=True) for one in found.instances))


def _without_tags(found: ScaleSetSnapshot) -> ScaleSetSnapshot:
    return replace(found, instances=tuple(replace(one, tags={}) for one in found.instances))


def _power_unknown(found: ScaleSetSnapshot) -> ScaleSetSnapshot:
    """Hide the power state of all VMs, and let one VM be failed in a zone with several."""
    zones = [one.zone for one in found.instances]
    failed = next((one.name for one in found.instances if zones.count(one.zone) > 1), "")
    hidden = tuple(
        replace(
            one,
            power_state=PowerState.UNKNOWN,
            provisioning_state=ProvisioningState.FAILED
            if one.name == failed
            else one.provisioning_state,
        )
        for one in found.instances
    )
    return replace(found, instances=hidden)


def _full_subnet(found: Catalog) -> Catalog:
    if found.network is None:
        return found
    full = {SUBNET.lower(): SubnetFacts(nat_gateway=True, free_addresses=0)}
    return replace(found, network=replace(found.network, subnets=full))


def _basic_balancer(found: Catalog) -> Catalog:
    if found.network is None:
        return found
    basic = BalancerFacts(standard=False, outbound=True, pools=frozenset({_POOL.lower()}))
    balancers = dict.fromkeys(found.network.balancers, basic)
    return replace(found, network=replace(found.network, balancers=balancers))


_SUSPENDED = """\
  suspend:
    - {process: delete, owner: ops, reason: maintenance, until: "2026-11-22T00:00:00Z"}"""

PREVENTED: Mapping[Prevented, GuardScenario] = {
    Prevented.LOCKED: GuardScenario(action=_lock),
    Prevented.LOCKS_UNREADABLE: GuardScenario(
        action=_scenario_change(locks_unreadable=(Window(),))
    ),
    Prevented.HELD: GuardScenario(action=_hold_all),
    Prevented.PROTECTED: GuardScenario(action=_seeing(ScaleSetSnapshot, _protected)),
    Prevented.QUORUM: GuardScenario(initial=5, target=3, edit=_adding("  quorum: {}")),
    Prevented.OPEN_SERIAL: GuardScenario(action=_scale_out, options=replace(_SHORT, list_lag=60.0)),
    Prevented.NO_CAPACITY: GuardScenario(
        target=6, action=_no_capacity, seconds=1500, options=_HOUR
    ),
    Prevented.NOT_OFFERED: GuardScenario(
        target=6,
        action=_scenario_change(
            not_offered=(NotOffered("Standard_D2s_v5"), NotOffered("Standard_D2as_v5"))
        ),
    ),
    Prevented.QUOTA: GuardScenario(target=8, action=_scenario_change(quotas={"cores": 10})),
    Prevented.SPREAD: GuardScenario(
        initial=3,
        target=9,
        action=_scenario_change(capacity=(CapacityLimit(instances=0, zone="1"),)),
        edit=_placed("whenUnsatisfiable: Block"),
        seconds=900,
        options=_HOUR,
    ),
    Prevented.DOMAIN_CAP: GuardScenario(
        initial=3,
        target=6,
        action=_scenario_change(capacity=(CapacityLimit(instances=0, zone="1"),)),
        edit=_placed("maxPerZone: 2"),
        seconds=900,
        options=_HOUR,
    ),
    Prevented.SET_LIMIT: GuardScenario(target=6, action=_seeing(ScaleSetSnapshot, _full_scale_set)),
    Prevented.AVAILABILITY: GuardScenario(
        target=3,
        action=_seeing(ScaleSetSnapshot, _last_unhealthy),
        edit=_adding("  scaleIn: {remove: [web-000001]}"),
    ),
    Prevented.OVERSHOOT: GuardScenario(
        initial=1, target=3, action=_lock_and_creations_fail, seconds=1500, options=_HOUR
    ),
    Prevented.MELTDOWN: GuardScenario(
        target=7, action=_creations_hang_among_unhealthy, seconds=250, options=_HOUR
    ),
    Prevented.POWER_UNKNOWN: GuardScenario(
        target=4, action=_seeing(ScaleSetSnapshot, _power_unknown)
    ),
    Prevented.MAX_DELETE: GuardScenario(
        target=7, action=creations_hang_for_half_an_hour, seconds=250, options=_HOUR
    ),
    Prevented.NOT_OURS: GuardScenario(action=_foreign_vm_and_deletion),
    Prevented.UNKNOWN_MEMBER: GuardScenario(action=_seeing(ScaleSetSnapshot, _without_tags)),
    Prevented.UNIFORM_SET: GuardScenario(action=_seeing(ScaleSetSnapshot, _uniform)),
    Prevented.OTHER_CONTROLLER: GuardScenario(action=_seeing(ScaleSetSnapshot, _managed_elsewhere)),
    Prevented.TEMPLATE_INCOMPLETE: GuardScenario(
        target=6,
        edit=lambda text: text.replace(
            b"  template:\n", b"  template:\n    missing: [customData]\n"
        ),
    ),
    Prevented.NO_OUTBOUND: GuardScenario(
        target=6,
        action=_scenario_change(strict=True, subnets=(KnownSubnet(SUBNET, nat_gateway=False),)),
    ),
    Prevented.NETWORK_MISSING: GuardScenario(
        target=6, action=_scenario_change(strict=True, subnets=(KnownSubnet(f"{SUBNET}-2"),))
    ),
    Prevented.BASIC_LOAD_BALANCER: GuardScenario(
        target=6,
        action=_seeing(Catalog, _basic_balancer),
        edit=_in_network(f"loadBalancerBackendPools: [{_POOL}]"),
    ),
    Prevented.SUBNET_FULL: GuardScenario(target=6, action=_seeing(Catalog, _full_subnet)),
    Prevented.SUSPENDED: GuardScenario(edit=_adding(_SUSPENDED)),
    Prevented.TOMBSTONE_HOLD: GuardScenario(action=_delete_fleet),
    Prevented.STUCK: GuardScenario(action=_slow_deletions, seconds=2000, options=_HOUR),
    Prevented.PROBING: GuardScenario(
        target=7, action=_no_capacity, seconds=4500, options=quiet_options(5400.0)
    ),
}
"""All reasons except ``Approval``, which concerns a plan and not a VM."""


async def _unreadable(world: World) -> None:
    world.repository.error = SourceErrorCode.UNREADABLE


async def _push_back(world: World) -> None:
    world.repository.force_push(0)
    world.record_commit()
    world.notify_watchers()
    await pass_time(60)


async def _claim_in_second_source(world: World) -> None:
    """Let a second source claim the scale set for a minute."""
    commit(world)
    world.second_repository.commit({"web.yaml": world.desired["web"].text}, world.now)
    world.second_repository.error = None
    world.notify_watchers()
    world.later(60, _release_claim(world))


def _release_claim(world: World) -> Callable[[], None]:
    def action() -> None:
        world.second_repository.error = SourceErrorCode.EMPTY
        world.notify_watchers()

    return action


def _of_another_set(text: bytes) -> bytes:
    return text.replace(b"scaleSet: web", b"scaleSet: another")


def _truncated(text: bytes) -> bytes:
    return text[: text.index(b"  template:")] + b"  template: {\n"


FROZEN: Mapping[FreezeReason, GuardScenario] = {
    FreezeReason.SOURCE_UNREADABLE: GuardScenario(action=_unreadable),
    FreezeReason.REVISION_NOT_DESCENDANT: GuardScenario(action=_push_back),
    FreezeReason.SPEC_BROKEN: GuardScenario(edit=_truncated),
    FreezeReason.SPEC_VANISHED: GuardScenario(
        edit=lambda _: b"", options=replace(_SHORT, fleets=2)
    ),
    FreezeReason.SOURCE_INCOMPLETE: GuardScenario(edit=lambda _: b"apiVersion: ["),
    FreezeReason.NAME_MOVED: GuardScenario(edit=_of_another_set),
    FreezeReason.CLAIMED_TWICE: GuardScenario(
        action=_claim_in_second_source, options=replace(_SHORT, sources=2)
    ),
}
"""All reasons except ``NotReadYet``, which occurs at every start."""
