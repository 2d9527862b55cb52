"""Several fleets from real specs in one simulated region, with waves and whole passes in virtual time."""

from __future__ import annotations

import asyncio
import json
from typing import TYPE_CHECKING, Any

from controller.core.model import tag_values, tags
from controller.core.plan import observe_context
from controller.core.rollout import control
from controller.core.rollout.advance import advance
from controller.core.rollout.wave_turn import promoted
from controller.engine.observe.other_fleets import OtherFleets, SourcedFleet
from controller.engine.observe.template_stores import MemoryTemplateStore
from controller.engine.observe.waves import WaveReader
from controller.engine.reconciler import run_pass
from controller.engine.services import Services
from controller.spec.compile import compile_specs
from controller.spec.yaml.source import SourceFile
from providers.base import ScaleSetRequest
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region import SimulatedRegion
from tests.harness.builders import NOW, SUBSCRIPTION
from tests.harness.running_fleet import OLD, SIZES, quick, template

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from controller.core.model.waves import Policy
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet


class ManyFleets:
    """Converged fleets of one VM. ``envs`` has the label ``env`` of each by name; keywords are fields of all specs.

    The fleets are shared among ``processes``, which know all specs and nothing else of each other. ``most_rolling`` is the
    highest number of fleets that have had an additional VM at the same time.
    """

    def __init__(
        self,
        policy: Policy,
        envs: Mapping[str, str],
        *,
        processes: int = 1,
        image: str = OLD,
        **spec: Any,
    ) -> None:
        self.region = SimulatedRegion.fresh(NOW, seed=1)
        self.provider = SimulatedProvider(self.region)
        self.policy, self.envs, self.processes = policy, envs, processes
        self.store = MemoryTemplateStore()
        self.fleets: dict[str, Fleet] = {}
        self.specs: dict[str, dict[str, Any]] = {name: {} for name in envs}
        self.reports: dict[str, PassReport] = {}
        self.started: dict[str, float] = {}
        self.most_rolling = 0
        self.new_processes()
        self.edit(
            *envs,
            **{
                "replicas": 1,
                "sizes": SIZES,
                "template": template(image),
                "update": quick(0),
                **spec,
            },
        )
        self.converge()
        self.started.clear()

    def new_processes(self) -> None:
        """Continue with processes that remember nothing."""
        self.reports.clear()
        self.others = OtherFleets(
            self.provider,
            self.region.clock,
            lambda: [SourcedFleet("", one) for one in self.fleets.values()],
        )
        self.services = [
            Services(
                templates=self.store,
                waves=WaveReader(self.policy, self.provider, self.region.clock),
                image_versions={},
            )
            for _ in range(self.processes)
        ]

    def edit(self, *names: str, **fields: Any) -> None:
        """Change fields in the specs of some fleets; None removes one."""
        azure = {"subscription": SUBSCRIPTION, "resourceGroup": "web-rg", "location": "westeurope"}
        for name in names:
            self.specs[name] |= {"azure": azure, **fields}
            metadata = {"name": name, "labels": {"env": self.envs[name]}}
            head = {"apiVersion": "evenkeel/v1alpha1", "kind": "Fleet", "metadata": metadata}
            spec = {key: value for key, value in self.specs[name].items() if value is not None}
            text = json.dumps({**head, "spec": spec})
            compiled = compile_specs([SourceFile(f"{name}.yaml", text.encode())])
            assert not compiled.errors, compiled.errors
            (self.fleets[name],) = compiled.fleets

    def command(self, name: str, command: str) -> None:
        """Write what ``evenkeel rollout pause``, ``resume``, ``undo``, ``restart`` or ``promote`` writes without a config file."""
        fleet, clock, services = (
            self.fleets[name],
            self.region.clock,
            Services(templates=self.store),
        )
        seen = asyncio.run(run_pass(fleet, self.provider, clock, dry_run=True, services=services))
        context = observe_context(fleet, seen.observed, seen.memory, clock.now)
        assert not control.refusal(context, control.Command(command))
        new = seen.observed.scale_set.tags
        for tag, value in control.tags_after_command(context, control.Command(command)).items():
            new = tag_values.with_value(new, tag, value)
        if command == control.Command.PROMOTE and control.waits_for_others(context):
            new = {**new, tags.WAVE: promoted(context, advance(context))}
        self.write_tags(name, new)

    def write_tags(self, name: str, new: Mapping[str, str]) -> None:
        """Replace all tags of a scale set."""
        ref = self.fleets[name].ref
        found = self.region.observe(ref, ()).scale_set
        request = ScaleSetRequest(found.zones, found.fault_domain_count, new)
        self.region.put_set(ref, request, etag=found.etag)

    def run(self, minutes: float) -> None:
        """Make a pass over each fleet every minute."""
        asyncio.run(self._until(lambda: False, minutes))

    def until(self, is_reached: Callable[[], object], minutes: float = 90) -> None:
        """Make passes until a condition holds, which must be within this time."""
        is_met = asyncio.run(self._until(is_reached, minutes))
        assert is_met, {name: one.plan.notes for name, one in self.reports.items()}

    def converge(self, *names: str, minutes: float = 90) -> None:
        """Make passes until some fleets match their specs, by default all."""
        self.until(lambda: all(self.reports[one].converged for one in names or self.envs), minutes)

    def skip(self, hours: float) -> None:
        """Let time pass without a pass."""
        self.region.clock.advance(3600 * hours)

    async def _until(self, is_reached: Callable[[], object], minutes: float) -> bool:
        end = self.minute + minutes
        while self.minute < end:
            self.region.clock.advance(60)
            for number, name in enumerate(self.envs):
                await self._pass(name, self.services[number % self.processes])
            if is_reached():
                return True
        return False

    async def _pass(self, name: str, services: Services) -> None:
        clock, before = self.region.clock, self.reports.get(name)
        report = self.reports[name] = await run_pass(
            self.fleets[name],
            self.provider,
            clock,
            memory=before and before.memory,
            others=self.others,
            services=services,
        )
        assert not report.incident, report.incident.trace
        assert not report.violations, report.violations
        if report.plan and report.plan.creates:
            self.started.setdefault(name, self.minute)
            rolling = sum(len(self.images(one)) > self.fleets[one].replicas for one in self.envs)
            self.most_rolling = max(self.most_rolling, rolling)

    @property
    def minute(self) -> float:
        """Minutes since the region began."""
        return self.region.clock.elapsed / 60

    def images(self, name: str) -> list[str | None]:
        """The versions of the image that the VMs of a fleet have."""
        return [one.image_version for one in self.region.world.vms.members(self.fleets[name].ref)]

    def state(self, name: str) -> str:
        """The state of the rollout of a fleet in its last pass."""
        return self.reports[name].plan.rollouts[0].state

    def waits(self, name: str) -> str:
        """What that rollout waits for."""
        return self.reports[name].plan.rollouts[0].waits
