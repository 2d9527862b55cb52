"""The guard's rules about the old set of a migration. It reads the record and counts on its own."""

from __future__ import annotations

import hashlib
import re
from fractions import Fraction
from typing import TYPE_CHECKING

from controller.core.model.reasons import Reason
from controller.core.model.tags import HOLD, parse_hold
from controller.spec.values import Direction, Process
from providers.base import Health, PowerState, ProvisioningState
from providers.migration import OldVmAction

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.guard.proposal import Proposal
    from controller.core.model.disruptions import Migrate
    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet, Migration
    from providers.base import Instance
    from providers.migration import OldSet, OldVm

_TAG = "evenkeel-migration"
_OUT = frozenset({OldVmAction.DEALLOCATE, OldVmAction.STOP_TRAFFIC})


def check(proposal: Proposal) -> Iterator[str]:
    """Old VMs are changed only with consent, a mark and no protection, and old and new VMs together stay above the floor."""
    fleet, observed, plan = proposal.fleet, proposal.observed, proposal.plan
    migration, old = fleet.migration, observed.old_set
    if migration is None or old is None or fleet.absent:
        yield from (
            f"{step.instance} would be changed, but no old set was observed"
            for step in plan.migrations
        )
    if migration is None or fleet.absent:
        return
    found = observed.scale_set.tags if observed.scale_set else {}
    entries = " ".join(
        text for name, text in sorted(found.items()) if name.startswith(_TAG)
    ).split()
    head = re.match(
        rf"{_digest(migration.source)}/([0-9]+)/([0-9]+)/[^+]*(?:\+([0-9]+))?",
        entries[0] if entries else "",
    )
    marked = {entry.partition("@")[0] for entry in entries[1:]} if head else set()
    for step in plan.migrations if old else ():
        what = f"{step.instance} of the old set would be changed ({step.action})"
        yield from (f"{what}, {why}" for why in _objections(fleet, observed, step, marked))
    is_unapproved = plan.approval and plan.approval.holds_scale_in and not plan.approval.given
    if is_unapproved and any(step.action in _OUT for step in plan.migrations):
        yield "old VMs would be taken out of service before the edit is approved"
    replicas = sum(pool.wanted.total for pool in fleet.pools)
    begun = (int(head[1]), int(head[2]), int(head[3] or replicas)) if head else (0, 0, replicas)
    # After the way back, the old VMs are their owner's, who may switch them off.
    is_undone = head and migration.direction is Direction.BACK and re.search("/p?u", head[0])
    if not is_undone:
        yield from _floor(fleet, migration, observed, plan, begun)


def _digest(text: str) -> str:
    return hashlib.sha256(text.lower().encode()).hexdigest()[:8]


def _objections(fleet: Fleet, observed: Observed, step: Migrate, marked: set[str]) -> Iterator[str]:
    migration, old, request = fleet.migration, observed.old_set, step.request
    vm = next((one for one in old.vms if one.name == step.instance), None) if old else None
    if migration is None or old is None or vm is None:
        yield "but was not observed"
        return
    if (request.set_id, request.vm.id, request.action) != (migration.source, vm.id, step.action):
        yield "but the request differs from the step"
    if _digest(vm.name) not in marked:
        yield "but the scale set has not recorded that"
    if step.action is OldVmAction.ALLOW_TRAFFIC:
        return
    consent = {name.lower(): value.strip().lower() for name, value in old.tags.items()}
    if consent.get("evenkeel-migrate-to") != f"{fleet.ref.resource_group}/{fleet.ref.name}".lower():
        yield "but its owner has not allowed that"
    wanted = Direction.FORWARD if step.action in _OUT else Direction.BACK
    if migration.direction is not wanted or fleet.suspended:
        yield "but the spec does not ask for that"
    if step.action in _OUT and not any(one.wanted.total for one in fleet.pools):
        yield "but the fleet has no replicas"
    if step.action in _OUT:
        yield from _protections(fleet, migration, observed, old, vm)


def _protections(
    fleet: Fleet, migration: Migration, observed: Observed, old: OldSet, vm: OldVm
) -> Iterator[str]:
    now = observed.observed_at
    ids = [f"{one.lower()}/" for one in (vm.id, migration.source)]
    scopes = [f"{one.scope.lower().rstrip('/')}/" for one in old.locks or ()]
    if old.locks is None or any(one.startswith(scope) for one in ids for scope in scopes):
        yield "but is locked, or may be"
    holds = (
        parse_hold(text)
        for of in (vm, old)
        for name, text in of.tags.items()
        if name.lower() == HOLD
    )
    if vm.is_protected or any(one and (one.until is None or one.until > now) for one in holds):
        yield "but is protected"
    if vm.is_ephemeral:
        yield "but would lose its OS disk"
    if old.autoscale != () or old.repairs_itself:
        yield "but Azure may scale or repair the set"
    if any(one.process is Process.DELETE and one.until > now for one in fleet.suspensions):
        yield "while deletions are suspended"


def _floor(
    fleet: Fleet, migration: Migration, observed: Observed, plan: Plan, begun: tuple[int, int, int]
) -> Iterator[str]:
    """``begun`` has the numbers of old and new VMs at the beginning, and that of the new ones which replace all old ones."""
    replicas = sum(one.wanted.total for one in fleet.pools)
    out = {one.instance for one in plan.migrations if one.action in _OUT}
    removed = {
        one.instance
        for step in plan.deletes
        if step.reason in {Reason.SCALE_IN, Reason.POOL_REMOVED}
        for one in step.victims
    }
    old = {one.name for one in (observed.old_set.vms if observed.old_set else ()) if _serves(one)}
    new = {one.name for one in observed.owned if _serves(one.instance)}
    is_back = migration.direction is Direction.BACK
    if not (old & out or (is_back and new & removed)):
        return
    given = (migration.spec_update or fleet.update).max_unavailable
    missing = given.rounded_down(replicas) if given and not is_back else 0
    added = max(0, replicas - begun[1] - begun[2])
    worth = Fraction(max(0, replicas - begun[1] - added), max(1, begun[0], len(old)))
    left_new, left_old = len(new - set(plan.victims)), len(old - out)
    is_as_before = left_old >= begun[0] > 0 and left_new >= added
    if (left_new + left_old * worth < replicas - missing and not is_as_before) or (
        replicas and not left_new + left_old
    ):
        yield f"only {left_new} new and {left_old} old VMs would serve in place of {replicas}"


def _serves(vm: OldVm | Instance) -> bool:
    is_there = vm.provisioning_state not in {ProvisioningState.CREATING, ProvisioningState.DELETING}
    return is_there and vm.power_state is PowerState.RUNNING and vm.health is not Health.UNHEALTHY
