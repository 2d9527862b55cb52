"""A ``RunningFleet`` whose process decides counts like the daemon, from a load that the test sets.

Each request is checked against the count in the tag of the scale set, which is read here without product code.
"""

from __future__ import annotations

import asyncio
import hashlib
import json
import re
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Any

from controller.core.autoscale import overrides
from controller.core.model import tag_values, tags
from controller.core.model.autoscale import Override
from controller.core.model.metric_samples import Sample, Series
from controller.core.plan import observe_context
from controller.engine.reconciler import run_pass
from controller.spec.compile import compile_specs
from controller.spec.yaml.source import SourceFile
from providers.simulated.world.lifecycle import Phase
from tests.harness.builders import SUBSCRIPTION
from tests.harness.running_fleet import SIZES, RunningFleet, template

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.autoscale.decision import Decision
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet, Pool
    from providers.simulated.region import SimulatedRegion

TARGET = 100
_KEPT_SAMPLES = 90


def autoscale(least: int = 2, most: int = 40, **more: Any) -> dict[str, Any]:
    """An ``autoscale`` block whose count is exactly what the metric ``load`` needs."""
    metrics = [{"name": "load", "targetPerMember": TARGET}]
    return {
        "minReplicas": least,
        "maxReplicas": most,
        "metrics": metrics,
        "algorithm": "HPA",
        "stabilizationMinutes": 15,
        **more,
    }


def fleet_of(name: str = "web", **spec: Any) -> Fleet:
    """A fleet in three zones from a real spec with these fields."""
    azure = {"subscription": SUBSCRIPTION, "resourceGroup": "web-rg", "location": "westeurope"}
    common = {
        "azure": azure,
        "placement": {"zones": ["1", "2", "3"]},
        "sizes": SIZES,
        "template": template(),
    }
    document = {
        "apiVersion": "evenkeel/v1alpha1",
        "kind": "Fleet",
        "metadata": {"name": name},
        "spec": {name: value for name, value in (common | spec).items() if value is not None},
    }
    compiled = compile_specs([SourceFile(f"{name}.yaml", json.dumps(document).encode())])
    assert not compiled.errors, compiled.errors
    return next(iter(compiled.fleets))


def serving_in(region: SimulatedRegion, fleet: Fleet) -> int:
    """The number of VMs of a fleet that get connections."""
    region.world.run_due_events()
    return sum(region.gets_connections(one.name) for one in region.world.vms.members(fleet.ref))


class ScalingFleet(RunningFleet):
    """``needs`` is the number of VMs that the load needs in each pool; None: the metric cannot be read."""

    def __init__(self, needs: int | None = None, **spec: Any) -> None:
        self.needs = needs
        self._samples: list[Sample] = []
        super().__init__(**({"replicas": None} if "autoscale" in spec else {}) | spec)

    def samples(self, _fleet: Fleet, _pool: Pool, /) -> Mapping[str, Series]:
        """What the process has read."""
        return {"load": Series(self._samples)}

    def new_process(self) -> None:
        """Continue with a process that has neither memory nor samples."""
        super().new_process()
        self._samples = []

    def preview(self) -> PassReport:
        """Plan like a command, without changes."""
        return self.as_command(dry_run=True)

    def as_command(self, *, dry_run: bool = False) -> PassReport:
        """Make one pass like ``evenkeel reconcile``."""
        services, clock = replace(self.services, samples=None), self.region.clock
        report = asyncio.run(
            run_pass(self.fleet, self.provider, clock, dry_run=dry_run, services=services)
        )
        assert (report.incident, report.violations) == (None, ()), report.error_messages
        return report

    def scale(self, replicas: int | None, minutes: float = 60, *, is_minimum: bool = False) -> None:
        """Write what ``evenkeel scale`` writes for the first pool. None cancels the override."""
        seen, now = self.preview(), self.region.clock.now
        context = observe_context(self.fleet, seen.observed, seen.memory, now)
        pool, wanted = context.fleet.pools[0], None
        if replicas is not None:
            wanted = Override(replicas, now + timedelta(minutes=minutes), "ana", "test", is_minimum)
            assert not overrides.refusal(context, pool, wanted)
        value = overrides.with_override(context, pool, wanted)[tags.REPLICAS]
        self.write_tags(tag_values.with_value(self.tags, tags.REPLICAS, value))

    def reach(self, members: int, minutes: float = 180) -> None:
        """Make passes until the fleet matches its spec with this many VMs."""
        self.until(lambda: self.last.converged and len(self.serving) == members, minutes)

    async def _pass(self) -> PassReport:
        self.services = replace(self.services, samples=self)
        if self.needs is not None:
            now, total = self.region.clock.now, self.needs * TARGET
            # The load was the same since the last pass, and is read more often than passes are made.
            while self._samples and now - self._samples[-1].at > timedelta(minutes=2):
                last = self._samples[-1]
                self._samples.append(Sample(last.at + timedelta(minutes=2), last.total))
            self._samples = [*self._samples[-_KEPT_SAMPLES:], Sample(now, total)]
        else:
            self._samples = []
        return await super()._pass()

    def recorded(self, pool: str = "") -> int | None:
        """The count of a pool in the tag."""
        key = hashlib.sha256(pool.encode()).hexdigest()[:4]
        found = re.search(rf"{key}=(\d+)/", tag_values.joined(self.tags, tags.REPLICAS))
        return int(found[1]) if found else None

    def _replicas(self, pool: str | None) -> list[int]:
        chosen = [
            one
            for one in self.spec.get("pools", [self.spec])
            if pool in {None, one.get("name", "")}
        ]
        return [self._count(one) for one in chosen]

    def _count(self, pool: Mapping[str, Any]) -> int:
        found = self.recorded(pool.get("name", ""))
        if "autoscale" not in pool:
            return pool["replicas"] if found is None else found
        assert found is not None, "a VM is changed before the count is recorded"
        return min(found, pool["autoscale"]["maxReplicas"])

    def ceiling(self) -> int:
        """How many VMs may exist, including those for the warm pool."""
        rules = (one.get("autoscale", {}) for one in self.spec.get("pools", [self.spec]))
        return super().ceiling() + sum(one.get("warm", {}).get("members", 0) for one in rules)

    @property
    def deallocated(self) -> set[str]:
        """The VMs that exist without a host."""
        self.region.world.run_due_events()
        found = self.region.world.vms.members(self.fleet.ref)
        return {one.name for one in found if one.life.phase is Phase.DEALLOCATED}

    @property
    def decision(self) -> Decision:
        """The decision about the first pool in the last pass."""
        return next(iter(self.last.decisions.values()))
