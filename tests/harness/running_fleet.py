"""A fleet from a real spec in a simulated region, with whole passes in virtual time.

Each request is checked against the true state of the region, without the planner's counts: it must not take the fleet or
a pool below its floor, or above its surge. No pass may end with an internal error or a complaint of the guard.
"""

from __future__ import annotations

import asyncio
import json
import math
from collections import Counter
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from controller.core.disruption import disruption_records
from controller.core.model import tag_values, tags
from controller.core.plan import observe_context
from controller.core.rollout import control
from controller.engine.observe.template_stores import MemoryTemplateStore
from controller.engine.reconciler import run_pass
from controller.engine.services import Services
from controller.spec.compile import compile_specs
from controller.spec.values import Action
from controller.spec.yaml.source import SourceFile
from providers import operations
from providers.base import LockLevel, ScaleSetRequest, TrafficChange
from providers.middleware import Call, Middleware
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region import SimulatedRegion
from providers.simulated.world import backend_pools, events
from providers.simulated.world.lifecycle import Phase
from tests.harness.builders import NOW, SUBSCRIPTION
from tests.harness.crash import is_off
from tests.harness.fakes.scripted_hooks import ScriptedHooks
from tests.harness.thorough import THOROUGH

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator, Mapping

    from controller.core.model.disruptions import PoolRollout
    from controller.core.model.observed import Memory
    from controller.core.model.steps import Plan
    from controller.engine.observe.other_fleets import OtherFleets
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet
    from providers.base import Provider
    from providers.middleware import Change
    from providers.simulated.world.records import InstanceRecord


PASS_SECONDS = 20 if THOROUGH else 60
"""Time between passes while something changes."""
IDLE_SECONDS = 300
"""The same while nothing does, unless the plan names an earlier time."""

OLD, NEW = "1.0.0", "2.0.0"
NETWORK = f"/subscriptions/{SUBSCRIPTION}/resourceGroups/web-rg/providers/Microsoft.Network"
IMAGE = {"publisher": "Canonical", "offer": "ubuntu-24_04-lts", "sku": "server"}
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs"
SIZES = ["Standard_D2s_v5"]
DISRUPTIVE = frozenset({"delete", "drain", "installPatches", *operations.PowerOperation}) - {
    "start"
}
_COPIES = frozenset({tags.ROLE, tags.NEEDS})
"""Tags of VMs that repeat records of the scale set. Like the writes of these, they are not among the ``requests``."""
_KINDS = {
    operations.SingleDelete: "delete",
    operations.TagChange: "tag",
    operations.InstallExtension: "install",
    operations.RemoveExtension: "uninstall",
    operations.SetUserData: "userData",
    operations.InstallPatches: "installPatches",
}


def vm(serial: int) -> str:
    """The name of a VM."""
    return f"web-{serial:06}"


def template(image: str = OLD, **more: Any) -> dict[str, Any]:
    """A template with a health probe and a load balancer. None removes a field."""
    fields = {
        "image": {**IMAGE, "version": image},
        "sshPublicKeys": [f"{KEY} ops"],
        "network": {
            "subnet": f"{NETWORK}/virtualNetworks/shop/subnets/web",
            "loadBalancerBackendPools": [f"{NETWORK}/loadBalancers/shop/backendAddressPools/web"],
            "outbound": "natGateway",
        },
        "health": {"protocol": "http", "port": 8080, "path": "/healthz"},
    }
    return _without_none(fields | more)


def pools(image: str = OLD, **replicas: int) -> dict[str, Any]:
    """The fields of a spec with pools of these names and sizes."""
    found = [
        {"name": name, "replicas": count, "sizes": SIZES, "template": template(image)}
        for name, count in replicas.items()
    ]
    return {"pools": found, "replicas": None, "sizes": None, "template": None}


def quick(bake: int = 2, **more: Any) -> dict[str, Any]:
    """An ``update`` block with short times."""
    return {"progressDeadlineMinutes": 5, "steps": [{"members": 1, "bakeMinutes": bake}], **more}


def _without_none(fields: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if value is not None}


@dataclass(frozen=True, slots=True)
class Request:
    """An accepted request for one VM. ``serving`` counts the VMs that get connections after a disruptive one."""

    minute: float
    kind: str
    name: str
    zone: str | None
    serving: int | None = None


@dataclass(frozen=True, slots=True)
class Pass:
    """A pass, and the disruption records and the VMs of each zone after it."""

    minute: float
    report: PassReport
    disruption_records: Mapping[str, disruption_records.DisruptionRecord]
    zones: Counter[str | None]


@dataclass(eq=False)
class _Checked(Middleware):
    running: RunningFleet

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        running, kinds = self.running, dict(kinds_of(change))
        is_disruptive = not DISRUPTIVE.isdisjoint(kinds.values())
        before = running.serving_by_pool() if is_disruptive else Counter()
        result = await call_next()
        after = running.serving_by_pool() if is_disruptive else Counter()
        running.record_request(change, after.get(None))
        for pool in before - after:
            assert after[pool] >= running.floor(pool), f"{kinds} leaves {after} serving"
        # Counting all records is faster, and usually enough.
        if (
            change.call is Call.CREATE
            and running.region.world.vms.count(change.ref) > running.ceiling()
        ):
            assert len(running.vms) <= running.ceiling(), f"{kinds} exceeds the surge"
        return result


def kinds_of(change: Change) -> Iterator[tuple[str, str]]:
    """Yield each VM that a change is for, with the kind of request."""
    request = change.request
    for name in change.names if change.call is not Call.SWEEP else ():
        if isinstance(request, TrafficChange):
            yield name, "drain" if name in request.stop else "restore"
        elif isinstance(request, operations.TagChange) and request.tags.keys() <= _COPIES:
            continue
        elif change.call is Call.OPERATE:
            yield name, _KINDS.get(type(request), str(request))
        else:
            yield name, str(change.call)


class RunningFleet:
    """The fleet ``web`` after it has converged, and one controller process. Keywords are fields of the spec.

    ``missing`` is how many VMs a test allows to be missing besides ``maxUnavailable``. ``requests`` and ``passes`` begin
    after the fleet has converged.
    """

    def __init__(
        self,
        hooks: Mapping[str, Any] | None = None,
        connect: Callable[[SimulatedRegion], Provider] = SimulatedProvider,
        **spec: Any,
    ) -> None:
        self.region = SimulatedRegion.fresh(NOW, seed=1)
        self.provider: Provider = _Checked(connect(self.region), self)
        self.hooks = ScriptedHooks(self.region.clock, dict(hooks or {}))
        self.services = Services(self.hooks, MemoryTemplateStore())
        self.memory: Memory | None = None
        self.others: OtherFleets | None = None
        self.missing = 0
        self.pass_seconds = PASS_SECONDS
        self.requests: list[Request] = []
        self.passes: list[Pass] = []
        self.metadata: dict[str, Any] = {"name": "web"}
        azure = {"subscription": SUBSCRIPTION, "resourceGroup": "web-rg", "location": "westeurope"}
        self.spec: dict[str, Any] = {"azure": azure, "placement": {"zones": ["1", "2", "3"]}}
        self.edit(**{"replicas": 3, "sizes": SIZES, "template": template(), **spec})
        self.converge()
        self.forget()

    # What people do.

    def edit(self, image: str | None = None, **spec: Any) -> None:
        """Change fields of the spec; None removes one. ``image`` replaces the template by one with this version."""
        self.spec = _without_none(
            self.spec | ({"template": template(image)} if image else {}) | spec
        )
        compiled = compile_specs([SourceFile("web.yaml", self.text.encode())])
        assert not compiled.errors, compiled.errors
        self.fleet: Fleet = next(iter(compiled.fleets))

    def approve(self) -> None:
        """Add the token that the last plan asks for."""
        self.metadata["annotations"] = {"evenkeel/approve": self.plan.approval.token}
        self.edit()

    def ask(self, *names: str, action: Action = Action.REPLACE) -> None:
        """Write the request of a command for single VMs."""
        self._change_records(partial(disruption_records.request, action=action), names)

    def withdraw(self, *names: str) -> None:
        """Write what such a command writes with ``--cancel``."""
        self._change_records(disruption_records.withdraw, names)

    def _change_records(self, change: Callable[..., Any], names: tuple[str, ...]) -> None:
        observed = self.preview().observed
        members = [one for one in observed.members if one.name in names]
        found = change(disruption_records.read_records(observed), members)
        self.write_tags(
            tag_values.with_value(self.tags, tags.LEAVING, disruption_records.format_records(found))
        )

    def command(self, name: str, pool: str | None = None) -> None:
        """Write what ``evenkeel rollout NAME`` writes."""
        seen, command = self.preview(), control.Command(name)
        context = observe_context(self.fleet, seen.observed, seen.memory, self.region.clock.now)
        assert not control.refusal(context, command, pool)
        for tag, value in control.tags_after_command(context, command, pool).items():
            self.write_tags(tag_values.with_value(self.tags, tag, value))

    def write_tags(self, new: Mapping[str, str]) -> None:
        """Replace all tags of the scale set."""
        found = self.region.observe(self.fleet.ref, ()).scale_set
        request = ScaleSetRequest(found.zones, found.fault_domain_count, new)
        self.region.put_set(self.fleet.ref, request, etag=found.etag)

    def by_hand(self, name: str, operation: operations.Operation) -> None:
        """Change a VM without Evenkeel."""
        self.region.operate(self.fleet.ref, name, operation)

    def hold(self, *names: str, value: str | None = "owner=ops;reason=analysis") -> None:
        """Put VMs on hold, or end that with the value None."""
        for name in names:
            self.by_hand(name, operations.TagChange({tags.HOLD: value}))

    def lock(self, name: str, level: LockLevel = LockLevel.CAN_NOT_DELETE) -> None:
        """Set a resource lock on a VM."""
        self.region.add_lock(level, self.fleet.ref.instance_id(name))

    # What Azure and the controller's host do.

    def scenario(self, **fields: Any) -> None:
        """Change fields of the region's scenario."""
        self.region.use(replace(self.region.scenario, **fields))

    def evict(self, name: str) -> None:
        """Evict a Spot VM."""
        record = self.region.vm(name)
        assert events.can_be_evicted(record)
        events.evict(self.region.world, record, self.region.clock.elapsed)

    def new_process(self) -> None:
        """Continue with a process that remembers nothing."""
        self.memory = None

    # Passes.

    def preview(self) -> PassReport:
        """Plan like a command, without changes."""
        clock = self.region.clock
        return asyncio.run(
            run_pass(self.fleet, self.provider, clock, dry_run=True, services=self.services)
        )

    def one_pass(self) -> PassReport:
        """Make one pass now."""
        return asyncio.run(self._pass())

    def stalls_of_single_passes(self, count: int) -> list[str | None]:
        """Make a pass with a new process every five minutes, and return ``stalled`` after each."""
        reasons = []
        for _ in range(count):
            self.skip(5)
            self.new_process()
            self.one_pass()
            reasons.append(self.stalled)
        return reasons

    def run(self, minutes: float) -> None:
        """Make passes for this long."""
        asyncio.run(self._until(lambda: False, minutes))

    def until(self, is_reached: Callable[[], object], minutes: float = 120) -> None:
        """Make passes until a condition holds after one, which must be within this time."""
        assert asyncio.run(self._until(is_reached, minutes)), self.transcript()

    def converge(self, minutes: float = 120) -> None:
        """Make passes until the fleet matches its spec."""
        self.until(lambda: self.last.converged, minutes)

    def settle(self, state: str, minutes: float = 120) -> None:
        """Make passes until the rollout has this state and nothing changes."""
        self.until(lambda: self.rollout.state == state and self.last.settled, minutes)

    def skip(self, minutes: float) -> None:
        """Let time pass without a pass."""
        self.region.clock.advance(60 * minutes)

    def forget(self) -> None:
        """Forget the requests, and the passes before the last one."""
        self.requests.clear()
        del self.passes[:-1]

    async def _until(self, is_reached: Callable[[], object], minutes: float) -> bool:
        end, pause = self.minute + minutes, float(self.pass_seconds)
        while self.minute < end:
            self.region.clock.advance(min(pause, 60 * (end - self.minute)))
            report = await self._pass()
            if is_reached():
                return True
            pause = _pause_after(report, self.pass_seconds)
        return False

    async def _pass(self) -> PassReport:
        clock = self.region.clock
        report = await run_pass(
            self.fleet,
            self.provider,
            clock,
            memory=self.memory,
            others=self.others,
            services=self.services,
        )
        self.memory = report.memory
        self.passes.append(Pass(self.minute, report, self.disruption_records, self.zones))
        assert not report.incident, f"{report.incident.trace}\n{self.transcript()}"
        assert not report.violations, f"{report.violations}\n{self.transcript()}"
        return report

    # The limits, from the text of the spec.

    def floor(self, pool: str | None) -> int:
        """How many VMs of a pool must serve, or of the fleet (None)."""
        counts = self._replicas(pool)
        return sum(counts) - self._amount("maxUnavailable", 0, counts, math.floor) - self.missing

    def ceiling(self) -> int:
        """How many VMs may run."""
        counts = self._replicas(None)
        return sum(counts) + self._amount("maxSurge", "10%", counts, math.ceil)

    def _replicas(self, pool: str | None) -> list[int]:
        found = self.spec.get("pools", [self.spec])
        return [one["replicas"] for one in found if pool in {None, one.get("name", "")}]

    def _amount(
        self, field: str, default: int | str, counts: list[int], rounded: Callable[[float], int]
    ) -> int:
        given = self.spec.get("update", {}).get(field, default)
        if isinstance(given, int):
            return given
        return sum(rounded(count * int(given[:-1]) / 100) for count in counts)

    # The true state of the region.

    @property
    def minute(self) -> float:
        """Minutes since the region began."""
        return self.region.clock.elapsed / 60

    @property
    def text(self) -> str:
        """The spec file."""
        head = {"apiVersion": "evenkeel/v1alpha1", "kind": "Fleet", "metadata": self.metadata}
        return json.dumps({**head, "spec": self.spec})

    @property
    def vms(self) -> dict[str, InstanceRecord]:
        """The VMs by name, without those that are being deleted, were evicted or never got a host."""
        self.region.world.run_due_events()
        found = self.region.world.vms.members(self.fleet.ref)
        return {
            one.name: one
            for one in found
            if one.life.phase is not Phase.DELETING and not is_off(one)
        }

    @property
    def serving(self) -> set[str]:
        """The VMs that get new connections."""
        world = self.region.world
        found = self.vms.items()
        return {name for name, one in found if backend_pools.gets_connections(world, one, None)}

    def serving_by_pool(self) -> Counter[str | None]:
        """Count the VMs that get new connections, in each pool and in the fleet (None)."""
        vms = self.vms
        found = [vms[name].tags.get(tags.POOL, "") for name in self.serving]
        return Counter([*found, *(None for _ in found)])

    @property
    def images(self) -> Counter[str | None]:
        """The number of VMs with each version of the image."""
        return Counter(one.image_version for one in self.vms.values())

    @property
    def zones(self) -> Counter[str | None]:
        """The number of VMs in each zone."""
        return Counter(one.zone for one in self.vms.values())

    @property
    def tags(self) -> dict[str, str]:
        """The tags of the scale set."""
        found = self.region.world.sets.get(self.fleet.ref.id.lower())
        return dict(found.tags) if found else {}

    @property
    def disruption_records(self) -> dict[str, disruption_records.DisruptionRecord]:
        """The disruption records of the VMs in ``vms``, without requests that wait for their turn."""
        found = disruption_records.parse_records(tag_values.joined(self.tags, tags.LEAVING))
        named = {vm(int(one.key)) if one.key.isdecimal() else one.key: one for one in found}
        vms = self.vms
        return {name: one for name, one in named.items() if name in vms and not one.waits}

    # What has happened.

    def record_request(self, change: Change, serving: int | None = None) -> None:
        """Add an accepted change to ``requests``."""
        for name, kind in dict(kinds_of(change)).items():
            record = self.region.world.vms.member(change.ref, name)
            self.requests.append(Request(self.minute, kind, name, record and record.zone, serving))

    def sent(self, *kinds: str) -> list[Request]:
        """The requests of these kinds, in order."""
        return [one for one in self.requests if one.kind in kinds]

    def names(self, *kinds: str) -> list[str]:
        """The VMs of the requests of these kinds, in order."""
        return [one.name for one in self.sent(*kinds)]

    def kinds(self, name: str) -> list[str]:
        """The kinds of the requests for one VM, in order."""
        return [one.kind for one in self.requests if one.name == name]

    @property
    def last(self) -> PassReport:
        """The report of the last pass."""
        return self.passes[-1].report

    @property
    def plan(self) -> Plan:
        """The plan of the last pass."""
        return self.last.plan

    @property
    def rollout(self) -> PoolRollout:
        """The rollout of the first pool in the last pass."""
        return self.plan.rollouts[0]

    @property
    def states(self) -> set[str]:
        """The states that rollouts have had."""
        plans = [one.report.plan for one in self.passes if one.report.plan]
        return {one.state for plan in plans for one in plan.rollouts}

    @property
    def waits(self) -> set[str]:
        """The reasons for which something waits in the last plan."""
        found = (*self.plan.blocked, *(one.waits for one in self.plan.disruptions))
        return {one.reason for one in found if one}

    @property
    def stalled(self) -> str | None:
        """The reason of the condition Stalled, if it is true."""
        (found,) = (one for one in self.last.status.conditions if one.type == "Stalled")
        return found.reason if found.status == "True" else None

    @property
    def said(self) -> str:
        """The notes, conditions and errors of the last pass."""
        conditions = (one.message for one in self.last.status.conditions)
        return "\n".join((*self.plan.notes, *conditions, *self.last.error_messages))

    def transcript(self) -> str:
        """The requests and the last notes, for the message of a failed test."""
        lines = (f"{one.minute:.1f} {one.kind} {one.name}" for one in self.requests[-60:])
        notes = self.plan.notes if self.plan else self.last.error_messages
        return "\n".join((*lines, f"{self.minute:.1f} {self.tags.get(tags.LEAVING, '')}", *notes))


def _pause_after(report: PassReport, shortest: float) -> float:
    if report.plan is None or report.outcomes or report.in_flight:
        return shortest
    ends = ((one - report.ended_at).total_seconds() for one in report.plan.continues_at)
    return max(shortest, min((IDLE_SECONDS, *(one for one in ends if one > 0))))
