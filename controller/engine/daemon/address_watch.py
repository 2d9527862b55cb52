"""Keeps ``FleetState.addresses`` true. It runs beside the passes, which must not wait for what is only shown.

Azure lists NICs by resource group, so the fleets of a group share one read and one schedule.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING

from controller.core.model.availability import Phase, classify
from controller.engine.observe.addresses import failure_text, group_of, read_addresses
from providers.errors import ProviderError, Throttled

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from datetime import datetime

    from controller.core.model.observed import Observed
    from controller.engine.daemon.state_store import FleetState, StateStore
    from controller.engine.system.clock import Clock, MonotonicClock
    from providers.base import Provider, ScaleSetRef

POLL_SECONDS = 2.0
FOR_NEW_VMS = timedelta(seconds=30)
"""The shortest time between two reads of a group, for each thousand VMs in it."""
FOR_MISSING = timedelta(minutes=10)
"""After this time, addresses that a read has not brought are asked for again."""
FOR_KNOWN = timedelta(hours=1)
"""After this time, all are read again: a NIC can get another address, and another VM its old one."""

type _Vms = frozenset[tuple[str, datetime | None]]
"""Names in lower case with the time of creation, because a name can be used again."""


@dataclass(frozen=True, slots=True)
class _Read:
    """The last read of a group, for ``vms`` by fleet. The next follows after ``rest``, for other VMs after ``least``."""

    at: datetime
    vms: Mapping[str, _Vms]
    least: timedelta = FOR_MISSING
    rest: timedelta = FOR_MISSING

    def is_outdated(self, vms: Mapping[str, _Vms], now: datetime) -> bool:
        age = abs(now - self.at)
        has_new = (not own <= self.vms.get(key, frozenset()) for key, own in vms.items())
        return age >= self.rest or (age >= self.least and any(has_new))


@dataclass(slots=True)
class AddressWatch:
    """Lists the NICs of the resource groups of this daemon's fleets. ``warn`` gets each kind of failure once."""

    store: StateStore
    provider: Provider
    clock: Clock
    warn: Callable[[str], None]
    _reads: dict[str, _Read] = field(default_factory=dict)
    _reported: set[str] = field(default_factory=set)

    async def run(self, monotonic_clock: MonotonicClock) -> None:
        """Read what is due, until cancelled."""
        while True:
            await monotonic_clock.sleep(POLL_SECONDS)
            await self.read_due()

    async def read_due(self) -> None:
        """Read the addresses that are due. A failed read changes none."""
        refs: dict[str, ScaleSetRef] = {}
        groups: defaultdict[str, dict[str, _Vms]] = defaultdict(dict)
        for state in self.store.view().fleets:
            if (fleet := state.accepted_spec.fleet) and state.has_lease and (vms := _vms_in(state)):
                group = group_of(fleet.ref)
                refs[group], groups[group][state.key] = fleet.ref, vms
        self._reads = {group: read for group, read in self._reads.items() if group in groups}
        for group, by_fleet in groups.items():
            last = self._reads.get(group)
            if last is None or last.is_outdated(by_fleet, self.clock.now):
                self._reads[group] = await self._read(refs[group], by_fleet)

    async def _read(self, ref: ScaleSetRef, vms: Mapping[str, _Vms]) -> _Read:
        try:
            found = await read_addresses(self.provider, ref)
        except ProviderError as error:
            if error.code not in self._reported:
                self._reported.add(error.code)
                self.warn(failure_text([ref.resource_group], error))
            if isinstance(error, Throttled):
                # Reads of the other groups would use up what the passes need.
                await self.clock.sleep(max(0.0, (error.until - self.clock.now).total_seconds()))
            return _Read(self.clock.now, vms)
        is_complete = True
        for key, own in vms.items():
            addresses = {name: found[name] for name, _ in own if name in found}
            is_complete &= len(addresses) == len(own)
            if (state := self.store.fleet(key)) and state.addresses != addresses:
                self.store.update_fleet(key, addresses=addresses)
        least = min(FOR_MISSING, FOR_NEW_VMS * max(1, len(found) // 1000))
        return _Read(self.clock.now, vms, least, FOR_KNOWN if is_complete else FOR_MISSING)


def _vms_in(state: FleetState) -> _Vms:
    report = state.last_plan_report
    if report is None or report.observed is None:
        return frozenset()
    return report.memo.get("VMs with addresses", partial(_with_nics, report.observed))


def _with_nics(observed: Observed) -> _Vms:
    """Return the VMs that should have an address."""
    return frozenset(
        (member.name.lower(), member.instance.created_at)
        for member in observed.members
        if classify(member.instance, observed.observed_at) not in {Phase.CREATING, Phase.DELETING}
    )
