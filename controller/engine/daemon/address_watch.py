"""Keeps ``FleetState.addresses`` complete. It runs beside the passes, which must not wait for what is only shown."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING

from controller.core.model.availability import Phase, classify
from controller.engine.observe.addresses import read_addresses
from providers.errors import ProviderError

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.model.observed import Observed
    from controller.engine.daemon.state_store import FleetState, StateStore
    from controller.engine.system.clock import Clock, MonotonicClock
    from providers.base import Provider

POLL_SECONDS = 2.0
FOR_NEW_VMS = timedelta(seconds=30)
"""The shortest time between two reads for a fleet."""
FOR_MISSING = timedelta(minutes=10)
"""After this time, addresses that a read has not brought are asked for again."""


@dataclass(slots=True)
class AddressWatch:
    """Lists the NICs of a resource group when it has VMs whose addresses are unknown."""

    store: StateStore
    provider: Provider
    clock: Clock
    _asked: dict[str, tuple[datetime, frozenset[str]]] = field(default_factory=dict)

    async def run(self, monotonic_clock: MonotonicClock) -> None:
        """Read what is missing, until cancelled."""
        while True:
            await monotonic_clock.sleep(POLL_SECONDS)
            await self.read_missing()

    async def read_missing(self) -> None:
        """Read the addresses that are due. Those that cannot be read stay unknown."""
        fleets = self.store.view().fleets
        self._asked = {one.key: self._asked[one.key] for one in fleets if one.key in self._asked}
        by_group: dict[str, dict[str, str]] = {}
        for state in fleets:
            fleet, names = state.accepted_spec.fleet, _names_in(state)
            if fleet is None or not self._is_due(state, names):
                continue
            self._asked[state.key] = self.clock.now, names
            group = fleet.ref.resource_group_id.lower()
            if group not in by_group:
                by_group[group] = {}
                with suppress(ProviderError):
                    by_group[group] = await read_addresses(self.provider, fleet.ref)
            known = {**state.addresses, **by_group[group]}
            own = {name: known[name] for name in names & known.keys()}
            self.store.update_fleet(state.key, addresses=own)

    def _is_due(self, state: FleetState, names: frozenset[str]) -> bool:
        if not state.has_lease or names <= state.addresses.keys():
            return False
        if state.key not in self._asked:
            return True
        at, asked = self._asked[state.key]
        return abs(self.clock.now - at) >= (FOR_MISSING if names <= asked else FOR_NEW_VMS)


def _names_in(state: FleetState) -> frozenset[str]:
    report = state.last_plan_report
    if report is None or report.observed is None:
        return frozenset()
    return report.memo.get("names with addresses", partial(_with_nics, report.observed))


def _with_nics(observed: Observed) -> frozenset[str]:
    """Return the names of the VMs that should have an address, in lower case."""
    return frozenset(
        member.name.lower()
        for member in observed.members
        if classify(member.instance, observed.observed_at) not in {Phase.CREATING, Phase.DELETING}
    )
