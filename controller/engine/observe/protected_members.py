"""Reads Azure's instance protection of the VMs that a plan deletes, and plans again without the protected ones.

Azure shows the protection only for one VM at a time, so it is read for the candidates alone: as many as one batch has.
Without the permission to read it, deletions continue as if there were none.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model.disruptions import Stage
from controller.core.model.reasons import Reason
from controller.core.plan import plan
from controller.core.scaling.batches import MAX_DELETE_BATCH, delete_batch
from controller.engine.observe.retries import read_with_retries
from controller.spec.values import Action
from providers.protection import ProtectionReader

if TYPE_CHECKING:
    from collections.abc import Collection

    from controller.core.model.observed import Memory, Observed
    from controller.core.model.steps import Plan
    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet
    from providers.base import Provider


async def without_protected(
    fleet: Fleet,
    provider: Provider,
    clock: Clock,
    observed: Observed,
    memory: Memory,
    planned: Plan,
) -> tuple[Observed, Plan]:
    """Return the observation with the protected VMs, and a plan that deletes none of them. Raises ``ProviderError``."""
    # Most plans have none, and the check of a protocol is slow.
    if not _candidates(fleet, planned):
        return observed, planned
    reader = provider if isinstance(provider, ProtectionReader) else None
    read: set[str] = set()
    while reader is not None and (names := _candidates(fleet, planned) - read):

        async def ask(
            reader: ProtectionReader = reader, names: frozenset[str] = names
        ) -> frozenset[str] | None:
            return await reader.protected_instances(fleet.ref, sorted(names))

        protected = await read_with_retries(ask, clock)
        read |= names
        if protected:
            observed = _marked(observed, protected)
            planned = plan(fleet, observed, memory, observed.observed_at)
    return observed, planned


def _candidates(fleet: Fleet, planned: Plan) -> frozenset[str]:
    # VMs are read when they are marked or drained, so that no other VM is created for one that must stay.
    begun = (
        one.instance
        for one in planned.disruptions
        if one.action in {Action.REPLACE, Action.REIMAGE} and planned.leaving is not None
        if one.action is Action.REIMAGE
        or one.stage is Stage.DRAINING
        or (one.stage is Stage.MARKED and one.instance not in planned.replacing)
    )
    parked = (
        one.instance
        for one in planned.operations
        if one.reason is Reason.WARM_POOL and one.action is Action.DEALLOCATE
    )
    return frozenset(
        (*planned.victims[:MAX_DELETE_BATCH], *delete_batch(fleet, planned), *begun, *parked)
    )


def _marked(observed: Observed, protected: Collection[str]) -> Observed:
    names = {name.lower() for name in protected}
    members = tuple(
        replace(one, instance=replace(one.instance, protected=True))
        if one.name.lower() in names
        else one
        for one in observed.members
    )
    return replace(observed, members=members)
