"""What must be true after all faults have ended."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model import manager
from controller.core.model.tags import MANAGER, parse_orphan_mark
from providers.base import ScaleSetRequest
from providers.companions import Protection
from providers.simulated import backup, data_collection
from providers.simulated.world.resources import is_disk
from tests.harness.simulation.moments import pool_of
from tests.harness.simulation.spec_text import VAULT

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from controller.engine.pass_report import PassReport
    from controller.spec.values import Pool
    from tests.harness.simulation.change import Change
    from tests.harness.simulation.ground_truth import GroundTruth


def stays_converged(truth: GroundTruth, writes: int) -> Iterator[str]:
    """I20: after convergence, only records of controllers are renewed. ``writes`` is the earlier count without renewals."""
    now = truth.world.record.writes_without_renewals
    if now != writes:
        yield f"{now - writes} writes after convergence"


def renews_record(truth: GroundTruth, change: Change) -> bool:
    """Whether a change only renews the record of a controller on its scale set, and this record is half a day old.

    The new record also names the latest revision.
    """
    found = truth.world.region.world.sets.get(change.ref.id.lower())
    if found is None or not isinstance(change.request, ScaleSetRequest):
        return False
    before, after = (manager.parse(one.get(MANAGER)) for one in (found.tags, change.request.tags))
    if before is None or after is None:
        return False
    renewed = {**found.tags, MANAGER: change.request.tags[MANAGER]}
    return (
        after.until - before.until >= manager.RENEW_AFTER
        and replace(before, until=after.until, revision=after.revision) == after
        and (found.zones, renewed) == (change.request.zones, change.request.tags)
    )


def audit_chains_intact(truth: GroundTruth, hosts: Iterable[str]) -> Iterator[str]:
    """I17, I24: the audit trail of each host is a complete hash chain."""
    for host in hosts:
        if wrong := truth.evidence[host].chain_error():
            yield f"{host}: {wrong}"


def reports_converged(reports: Iterable[PassReport]) -> Iterator[str]:
    """I21: after convergence, every report says so, or that only a person can change the rest."""
    for report in reports:
        if not (report.converged or report.needs_person):
            yield f"{report.fleet} has converged and reports {report.verdict}"


def no_phantom_drift(truth: GroundTruth, reports: Iterable[PassReport]) -> Iterator[str]:
    """I16: no VM drifts unless its template or sizes were changed, it belongs to another pool than at first, or people created it."""
    for report in reports:
        for one in report.plan.drift if report.plan else ():
            # A VM whose change in place was not completed names each of its templates.
            fingerprints = (one.fingerprint or "").split(">")
            pool, repository = _pool_of(truth, report.fleet, one.instance), truth.world.repository
            changed = pool is None or any(
                repository.template_changed(pool, part) for part in fingerprints
            )
            vm = truth.world.region.vm(one.instance)
            changed |= bool(pool and vm and repository.size_removed(pool, vm.size))
            is_moved = one.instance.lower() in truth.moved.keys() | truth.adopted
            if not (changed or is_moved or truth.has_foreign_change(one.instance)):
                yield f"{one.instance} drifts, but no template was changed"


def _pool_of(truth: GroundTruth, fleet: str, name: str) -> Pool | None:
    ref = next(ref for ref in truth.world.refs if ref.name == fleet)
    spec, vm = truth.world.spec_of(ref), truth.record(ref, name)
    return pool_of(spec, vm) if spec and vm else None


def orphans_are_marked(truth: GroundTruth) -> Iterator[str]:
    """I22: a daemon marks what the VMs that it has deleted left behind, if it keeps running and still has their fleet.

    Only that process knows what belonged to them.
    """
    truth.world.region.world.run_due_events()
    for one in truth.world.region.world.orphans.values():
        vm = one.instance_id.rpartition("/")[2].lower()
        process = truth.reported_deletions.get(vm)
        service = truth.world.controllers.services.get(process) if process else None
        if service is None or parse_orphan_mark(one.tags) or not truth.is_leak(one):
            continue
        # A VM that is evicted while its serial number is open is created again under its name.
        if one.since < truth.deleted_were_created[vm]:
            continue
        # Azure shows the ids of disks only once a VM has a host. Without them they are only reported: decision 0024.
        if vm in truth.deleted_without_host and is_disk(one.id):
            continue
        fleets = service.store.view().fleets
        if any(state.has_lease and vm.startswith(f"{state.label}-") for state in fleets):
            yield f"{one.id} is not marked, although the process that deleted its VM still runs"


def backups_match_vms(truth: GroundTruth) -> Iterator[str]:
    """I22: with ``backup``, each VM that works is backed up, unless it is adopted or warm, and no deleted one is."""
    world = truth.world
    items = backup.items(world.region.world, VAULT)
    active = {item.vm.rpartition("/")[2] for item in items if item.protection is Protection.ACTIVE}
    for ref in world.refs if world.options.traits.backup else ():
        now = world.checker.moment(ref)
        if lacking := (now.proven & now.members.keys()) - truth.adopted - active:
            yield f"{sorted(lacking)} are not backed up"
    existing = {vm.name for vm in world.region.world.vms}
    if gone := sorted(filter(truth.is_of_this_set, active - existing)):
        yield f"{gone} are deleted, and their backups are not stopped"


def vms_are_monitored(truth: GroundTruth) -> Iterator[str]:
    """I22: with ``dataCollectionRules``, each VM that works is associated with the rule, unless it is adopted or warm."""
    world = truth.world
    for ref in world.refs if world.options.traits.monitored else ():
        now = world.checker.moment(ref)
        for name in sorted((now.proven & now.members.keys()) - truth.adopted):
            if not data_collection.rules_of(world.region.world, ref.instance_id(name)):
                yield f"{name} has no data collection rule"


def deleted_vms_are_cleaned_up(truth: GroundTruth) -> Iterator[str]:
    """I40: ``goneHooks`` are done for each VM that we have deleted, unless their record or the field was lost."""
    world = truth.world
    has_hooks = all(spec.gone_hooks for ref in world.refs for spec in world.specs_of(ref))
    if has_hooks and not world.checker.wiped:
        existing = {vm.name for vm in world.region.world.vms}
        if left := truth.deleted_by.keys() - existing - world.hooks.cleaned_up:
            yield f"no hook was told that {sorted(left)} are gone"


def no_orphans(truth: GroundTruth) -> Iterator[str]:
    """I22: no marked resources of our deleted VMs are left."""
    truth.world.region.world.run_due_events()
    orphans = truth.world.region.world.orphans.values()
    left = [one for one in orphans if parse_orphan_mark(one.tags) and truth.is_leak(one)]
    if left:
        yield f"{len(left)} orphaned resources after a day, such as {left[0].id}"
