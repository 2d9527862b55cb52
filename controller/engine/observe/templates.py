"""Reads and writes the templates that the pools of a fleet had before. A failure stops only what needs them."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.disruption import reads
from controller.core.lifecycle.extensions import extensions_in
from controller.core.model.steps import DeleteSet
from controller.core.rollout import versions
from controller.core.rollout.progress import read_progress
from providers.errors import LeaseLost, ProviderError
from providers.moved import forward

if TYPE_CHECKING:
    from controller.core.model.observed import Memory, Observed
    from controller.core.model.steps import Plan
    from controller.engine.observe.observation import FleetObservation
    from controller.engine.pass_context import PassContext
    from controller.engine.services import TemplateStore
    from controller.spec.values import Fleet


def _has_rollouts(fleet: Fleet, observed: Observed, plan: Plan | None = None) -> bool:
    """An unfinished rollout stays recorded while its ``update`` is missing, which a merge may have lost."""
    is_dropped = plan is not None and plan.rollout == ""
    return fleet.update.rolling or (bool(read_progress(observed)) and not is_dropped)


def _has_new_vms(observed: Observed) -> bool:
    """Whether a VM, or one whose creation is open, may still need the extensions of its template."""
    serials = observed.serials
    is_creating = serials is not None and serials.floor < serials.next
    return is_creating or not all(vm.set_up or vm.adopted for vm in observed.managed)


async def read_templates(context: PassContext, observation: FleetObservation) -> FleetObservation:
    """Add the templates that this process remembers and that are stored to an observation.

    A new VM gets the extensions of its own template, also after an edit. Templates may contain secrets, so without rollouts they
    are only remembered, and only while VMs are new.
    """
    fleet, observed, memory = observation.fleet, observation.observed, observation.memory
    has_rollouts = _has_rollouts(fleet, observed)
    store = context.services.templates if has_rollouts else None
    templates = [pool.template for pool in fleet.pools]
    templates += (version.template for version in memory.versions or ())
    if not (has_rollouts or any(map(extensions_in, templates))):
        if memory.versions is None:
            return observation
        return replace(observation, memory=replace(memory, versions=None))
    if has_rollouts and observed.serials and not read_progress(observed):
        # Rollouts begin. What was only remembered until now is no way back, and must not be stored.
        memory = replace(memory, versions=None)
    known = versions.with_those_of_spec(fleet, memory.versions or ())
    if store is not None and reads.is_store_due(observed, memory):
        memory = await _read(fleet, store, observed, replace(memory, versions=known))
        known = versions.with_those_of_spec(fleet, memory.versions or ())
    error = (
        memory.store_error if memory.store_error and versions.lacks_version(observed, known) else ""
    )
    observed = versions.with_versions(observed, known)
    if error != observed.versions_error:
        observed = replace(observed, versions_error=error)
    is_needed = has_rollouts or _has_new_vms(observed)
    memory = replace(memory, versions=versions.still_needed(fleet, observed) if is_needed else ())
    return replace(observation, observed=observed, memory=memory)


async def _read(fleet: Fleet, store: TemplateStore, observed: Observed, memory: Memory) -> Memory:
    memory = replace(memory, versions_read_at=observed.observed_at)
    try:
        stored = await store.read(fleet.ref)
    except ProviderError as error:
        since = memory.store_unread_since or observed.observed_at
        return replace(memory, store_error=error.message, store_unread_since=since)
    digests = frozenset(map(versions.digest_of, stored))
    return replace(
        memory,
        versions=(*stored, *(memory.versions or ())),
        stored_versions=digests,
        store_error="",
        store_unread_since=None,
    )


async def save_templates(
    fleet: Fleet, store: TemplateStore | None, observed: Observed, plan: Plan, memory: Memory
) -> Memory:
    """Store the templates that are still needed, before any VM is created from one. Those of a deleted fleet are deleted."""
    if plan.creates and memory.versions == ():
        # The first new VM of a fleet without rollouts: its template is remembered from now on.
        memory = replace(memory, versions=versions.still_needed(fleet, observed))
    if store is None or plan.is_managed_elsewhere:
        return memory
    needed = versions.still_needed(fleet, observed) if _has_rollouts(fleet, observed, plan) else ()
    are_left_over = not needed and (plan.rollout == "" or memory.stored_versions)
    if are_left_over or any(isinstance(step, DeleteSet) for step in plan.steps):
        with suppress(ProviderError):
            await store.write(fleet.ref, ())
        return replace(memory, stored_versions=frozenset())
    if (
        fleet.absent
        or memory.store_error
        or frozenset(map(versions.digest_of, needed)) == memory.stored_versions
    ):
        return memory
    # Another process may have stored a template since this one has read them.
    memory = await _read(fleet, store, observed, memory)
    if memory.store_error:
        return memory
    every = versions.with_those_of_spec(fleet, memory.versions or ())
    needed = versions.still_needed(fleet, replace(observed, versions=every))
    try:
        await store.write(fleet.ref, needed)
    except ProviderError as error:
        return (
            memory if isinstance(error, LeaseLost) else replace(memory, store_error=error.message)
        )
    return replace(
        memory, versions=needed, stored_versions=frozenset(map(versions.digest_of, needed))
    )


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
