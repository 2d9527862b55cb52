"""State stores as a daemon fills them, with fleets that are ready, being reconciled, blocked and frozen."""

from __future__ import annotations

from copy import deepcopy
from dataclasses import replace
from datetime import timedelta
from functools import cache
from typing import TYPE_CHECKING

from controller.core.acceptance.accepted_specs import (
    AcceptedSpec,
    AcceptedSpecs,
    Freeze,
    FreezeReason,
    SourceStatus,
    key_of,
)
from controller.engine.daemon.recorder import EventRecorder
from controller.engine.daemon.state_store import StateStore
from controller.engine.reconciler import run_pass
from controller.spec.values import SizeChoice, Spot
from providers.base import LockLevel
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region import SimulatedRegion
from tests.engine.reconcile_setup import DOCUMENT, all_passes, run
from tests.harness.builders import D2S, NOW, REF, TEMPLATE, a_fleet, a_pool

if TYPE_CHECKING:
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet

REVISION = "git:4f1c2a7be0d94f6f9a3b8c5d2e1f0a9b8c7d6e5f"


def named_fleet(name: str, replicas: int = 6, *, spot: Spot | None = None) -> Fleet:
    """Return a fleet with its own scale set and a template that the region accepts."""
    pool = a_pool(
        replicas,
        template=replace(TEMPLATE, document=DOCUMENT),
        sizes=(SizeChoice(D2S, 0),),
        spot=spot,
    )
    ref = replace(REF, resource_group=f"{name}-rg", name=name)
    return a_fleet(name=name, ref=ref, pools=(pool,), source=f"fleets/{name}.yaml:1")


class StateSetup:
    """A simulated region and a state store that is filled by passes over it."""

    def __init__(self, region: SimulatedRegion | None = None) -> None:
        self.provider = SimulatedProvider(region or SimulatedRegion.fresh(NOW, seed=3))
        self.store = StateStore(NOW - timedelta(days=3, hours=4))
        self.recorder = EventRecorder(self.store, self.provider.region.clock, log=None)
        self._specs: dict[str, AcceptedSpec] = {}

    def converge(self, fleet: Fleet) -> None:
        """Reconcile a fleet until it matches its spec."""
        run(all_passes(fleet, self.provider))

    def run_pass(self, fleet: Fleet, freeze: Freeze | None = None, *, dry_run: bool = True) -> None:
        """Accept the spec of a fleet, make a pass over it and store the report."""
        clock = self.provider.region.clock
        self.add(fleet, freeze)
        report = run(run_pass(fleet, self.provider, clock, dry_run=dry_run))
        self._store_report(fleet, report)
        self.store.update_fleet(
            key_of(fleet),
            next_pass_at=clock.now + timedelta(seconds=report.next_pass_seconds),
            next_pass_reason="changes are in progress" if report.in_flight else "regular resync",
            lease_holder="evenkeel-7d9f (pid 1)",
        )

    async def observe_again(self, fleet: Fleet) -> None:
        """Make a dry pass over a fleet in a running event loop."""
        self.add(fleet)
        clock = self.provider.region.clock
        report = await run_pass(fleet, self.provider, clock, dry_run=True)
        self._store_report(fleet, report)

    def _store_report(self, fleet: Fleet, report: PassReport) -> None:
        state = self.store.fleet(key_of(fleet))
        assert state is not None
        # A dry pass is also the state before a pass sends its changes.
        report = replace(report, dry_run=self.store.dry_run)
        last_plan_report = state.last_plan_report if report.plan is None else report
        self.store.update_fleet(
            state.key, report=report, last_plan_report=last_plan_report, passes=state.passes + 1
        )
        self.recorder.pass_finished(state, report)

    def add(self, fleet: Fleet, freeze: Freeze | None = None) -> None:
        """Accept the spec of a fleet without making a pass."""
        spec = AcceptedSpec(
            key_of(fleet), fleet.name, "/git/current/specs", fleet, freeze, REVISION, NOW
        )
        self._specs[spec.key] = spec
        self._accept_specs()

    def remove(self, name: str) -> None:
        """Remove the spec of a fleet."""
        self._specs = {key: spec for key, spec in self._specs.items() if spec.name != name}
        self._accept_specs()

    def _accept_specs(self) -> None:
        source = SourceStatus("/git/current/specs", REVISION, NOW - timedelta(minutes=12))
        self.store.set_accepted_specs(AcceptedSpecs(tuple(self._specs.values()), (source,)))


@cache
def _converged_fleets() -> tuple[dict[str, Fleet], SimulatedRegion]:
    """Return seven fleets, and a region in which they are converged. Tests change only copies of it."""
    setup = StateSetup()
    fleets = {
        "ledger": named_fleet("ledger", 5),
        "web": named_fleet("web", 24, spot=Spot(4, 50)),
        "queue": named_fleet("queue", 9),
        "gateway": named_fleet("gateway", 6),
        "workers": named_fleet("workers", 60, spot=Spot(0, 25)),
        "search": named_fleet("search", 12),
        "mail": named_fleet("mail", 3),
    }
    for fleet in fleets.values():
        setup.converge(fleet)
    return fleets, setup.provider.region


def mixed_fleets() -> StateSetup:
    """Return seven fleets: one frozen, one that needs approval, one blocked, two being reconciled, two ready."""
    fleets, region = _converged_fleets()
    setup = StateSetup(deepcopy(region))
    for name in ("queue-000002", "queue-000005", "queue-000008"):
        scope = fleets["queue"].ref.instance_id(name)
        setup.provider.region.add_lock(LockLevel.CAN_NOT_DELETE, scope)
    broken = Freeze(
        FreezeReason.SPEC_BROKEN,
        "fleets/ledger.yaml:9:3: unknown field `replica`. The fleet is frozen until this is fixed",
    )
    setup.run_pass(fleets["ledger"], broken)
    setup.run_pass(named_fleet("web", 8, spot=Spot(4, 50)))
    setup.run_pass(named_fleet("queue", 2))
    setup.run_pass(named_fleet("workers", 75, spot=Spot(0, 25)), dry_run=False)
    setup.run_pass(named_fleet("search", 14))
    for name in ("gateway", "mail"):
        setup.run_pass(fleets[name])
    return setup
