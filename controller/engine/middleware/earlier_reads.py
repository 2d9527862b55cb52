"""Lets the passes of a command read only what can have changed while it waits for new VMs (decision 0051).

A plan that is made with an earlier read may only wait, or update the tags of the scale set under their etag. If it
would do more, the fleet is observed and planned again.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import timedelta
from enum import Enum, auto
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.snapshots import parse_serials
from controller.core.requeue import polling
from providers.base import ProvisioningState
from providers.middleware import Middleware

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from controller.core.model.steps import Plan
    from providers.base import (
        Catalog,
        NetworkQuestion,
        OrphanQuery,
        Provider,
        ScaleSet,
        ScaleSetRef,
        ScaleSetRequest,
        ScaleSetSnapshot,
    )

MAX_AGE = timedelta(minutes=2)
"""How long after a whole observation its parts are used."""


class Read(Enum):
    """What the next pass reads."""

    EVERYTHING = auto()
    SCALE_SET_FIRST = auto()
    """Everything, but no list of VMs if their scale set does not exist. Its creation fails if that answer was wrong."""
    VMS = auto()
    NOTHING = auto()


@dataclass(slots=True)
class EarlierReads:
    """What a command has last read or written of one fleet, and what its next pass reads.

    ``is_reused``: the last observation has earlier parts. ``needs_quota``: the usage of the quotas is read in any case.
    """

    next_read: Read = Read.EVERYTHING
    is_reused: bool = False
    needs_quota: bool = False
    snapshot: ScaleSetSnapshot | None = None
    catalog: Catalog | None = None
    read_at: datetime | None = None
    was_insufficient: bool = False

    def wrap(self, provider: Provider, now: datetime) -> Provider:
        """Return the provider for a pass that begins now, which must be a ``PartReader``."""
        if self.read_at is not None and not timedelta() <= now - self.read_at < MAX_AGE:
            self.next_read = Read.EVERYTHING
        return _Reusing(provider, self)

    def allow(self, read: Read) -> None:
        """Let the next pass read less, unless that was in vain before."""
        self.next_read = Read.EVERYTHING if self.was_insufficient else read

    def must_read_again(self, plan: Plan | None) -> bool:
        """Whether this plan was made with earlier reads and does more than wait. The next observation is a whole one."""
        if not self.is_reused or plan is None or polling.only_waits(plan):
            return False
        self.was_insufficient = True
        return True


class _Reusing(Middleware):
    """The provider of one pass."""

    def __init__(self, provider: Provider, earlier: EarlierReads) -> None:
        super().__init__(provider)
        self._earlier = earlier

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        """Observe. Only the first attempt to list the VMs uses earlier reads."""
        if names is not None or leftovers is not None:
            return await super().observe(ref, names, leftovers)
        earlier = self._earlier
        read, known, earlier.next_read = earlier.next_read, earlier.snapshot, Read.EVERYTHING
        earlier.is_reused = False
        if known is None or read not in {Read.VMS, Read.NOTHING}:
            first = read is Read.SCALE_SET_FIRST
            found = await (self._scale_set_first(ref) if first else super().observe(ref))
            earlier.read_at = found.observed_at
        else:
            found = known if read is Read.NOTHING else await self._read_present_vms(ref, known)
            earlier.is_reused = True
        earlier.snapshot = found
        return found

    async def catalog(
        self, subscription: str, location: str, network: NetworkQuestion | None = None
    ) -> Catalog:
        """Read the catalog, unless the observation has earlier parts and no VM is missing."""
        earlier = self._earlier
        if earlier.catalog and earlier.is_reused and not (network or earlier.needs_quota):
            return earlier.catalog
        found = await super().catalog(subscription, location, network)
        earlier.catalog = None if found.unread else replace(found, network=None)
        return found

    async def observe_scale_set(self, ref: ScaleSetRef) -> ScaleSet | None:
        """Read the scale set, and keep it."""
        found = await super().observe_scale_set(ref)
        self._keep(found)
        return found

    async def put_group(
        self, ref: ScaleSetRef, request: ScaleSetRequest, *, etag: str | None
    ) -> ScaleSet:
        """Write the scale set, and keep the result."""
        written = await super().put_group(ref, request, etag=etag)
        self._keep(written)
        return written

    def _keep(self, scale_set: ScaleSet | None) -> None:
        known = self._earlier.snapshot
        self._earlier.snapshot = replace(known, scale_set=scale_set) if known else None

    async def _scale_set_first(self, ref: ScaleSetRef) -> ScaleSetSnapshot:
        found = await super().observe(ref, ())
        if found.scale_set is None:
            return replace(found, complete=True)
        listed = await self.observe_instances(ref, found)
        return replace(listed, observed_at=found.observed_at)

    async def _read_present_vms(
        self, ref: ScaleSetRef, known: ScaleSetSnapshot
    ) -> ScaleSetSnapshot:
        """List the VMs. The pass may be the last one, so the scale set is read too unless it will be written."""
        listed = await self.observe_instances(ref, known)
        states = {one.provisioning_state for one in listed.instances}
        if ProvisioningState.CREATING in states or _has_open_serials(known.scale_set):
            return listed
        return replace(listed, scale_set=await super().observe_scale_set(ref))


def _has_open_serials(scale_set: ScaleSet | None) -> bool:
    """Whether serial numbers are closed as soon as their VMs are listed."""
    found = tags.lower_case(scale_set.tags) if scale_set else {}
    serials = parse_serials(found.get(tags.SERIALS))
    return serials is not None and serials.floor < serials.next and tags.RETRIED_AT not in found
