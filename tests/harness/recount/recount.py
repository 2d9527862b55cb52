"""Counts the numbers of a fleet again, from plain rows and without any code of the product."""

from __future__ import annotations

from collections import Counter

from tests.harness.recount.raw_states import RUNNING, ZONES, RawPool, RawState, RawVm

type Numbers = dict[str, object]

_GONE = {"deleting"}
_NEEDS_PERSON = {"stopped", "deallocated", "half broken", "broken"}


def recount(state: RawState) -> Numbers:
    """Return what each surface has to show, by the names that ``surfaces`` uses."""
    managed = [vm for vm in state.vms if vm.managed]
    if state.ends:
        return _ending(state, managed)
    present = [vm for vm in managed if vm.condition not in _GONE]
    counted = [vm for vm in present if not _is_evicted(vm)]
    running = [vm for vm in managed if vm.condition == RUNNING]
    matches = _matches(state, managed)
    missing = sum(max(0, pool.replicas - _may_run(managed, pool)) for pool in state.pools)
    for_persons = not state.suspended and any(_is_for_persons(vm) for vm in managed)
    return {
        "desired": sum(pool.replicas for pool in state.pools),
        "current": len(counted),
        "ready": len(running),
        "updated": sum(_has_template(vm) and vm.condition != "creating" for vm in counted),
        "ready VMs": sorted(f"web-{vm.serial:06d}" for vm in running),
        "has a reason": matches != "True",
        "TSV widths": min(1, len(state.vms)),
        "keys without a column": set(),
        "spot": sum(vm.spot for vm in counted),
        "missing": 0 if state.suspended else missing,
        "instances": len(state.vms),
        "matches": matches,
        "is ready": matches == "True",
        "converged": matches == "True",
        **({"stalled": for_persons} if _is_settled(state, managed) else {}),
        "sla": _sla(state, running),
        "zones": "/".join(str(sum(vm.zone == zone for vm in counted)) for zone in ZONES),
        "balance": sum(pool.replicas for pool in state.pools) - len(present),
    }


def _has_template(vm: RawVm) -> bool:
    return not vm.older_template and not vm.adopted


def _ending(state: RawState, managed: list[RawVm]) -> Numbers:
    """A fleet that is to be deleted loses all its VMs, and then its scale set, unless that has unmanaged VMs."""
    present = [vm for vm in managed if vm.condition not in _GONE]
    deleted = len(present) + (len(managed) == len(state.vms))
    current = sum(not _is_evicted(vm) for vm in present)
    return {"desired": 0, "current": current, "missing": 0, "balance": -deleted, "is ready": False}


def _is_settled(state: RawState, managed: list[RawVm]) -> bool:
    """Whether nothing is left to change. Until then a fleet is not stalled, even if some VMs need a person."""
    numbers = Counter(vm.pool for vm in managed if not _is_evicted(vm))
    busy = any(vm.condition in {"creating", "deleting"} or _is_deleted(state, vm) for vm in managed)
    return not busy and all(numbers[pool.name] == pool.replicas for pool in state.pools)


def _may_run(managed: list[RawVm], pool: RawPool) -> int:
    return sum(
        vm.pool == pool.name and vm.condition in {RUNNING, "without power state"} for vm in managed
    )


def _is_for_persons(vm: RawVm) -> bool:
    return vm.condition in _NEEDS_PERSON and not _is_evicted(vm)


def _is_evicted(vm: RawVm) -> bool:
    """Azure evicts Spot VMs by deallocating them. Evenkeel replaces those, and no longer counts them."""
    return vm.spot and vm.condition == "deallocated"


def _is_deleted(state: RawState, vm: RawVm) -> bool:
    """Whether an evicted VM is deleted. Those that stay are off, so the fleet does not need their deletion."""
    if not _is_evicted(vm) or state.suspended or vm.held:
        return False
    is_wanted = any(pool.name == vm.pool and pool.replicas for pool in state.pools)
    return not vm.adopted or not is_wanted


def _matches(state: RawState, managed: list[RawVm]) -> str:
    """Whether the wanted number is ready, made as the spec wants, and nothing is in progress: True, False or Unknown."""
    kept = [vm for vm in managed if not _is_evicted(vm)]
    numbers = Counter(vm.pool for vm in kept)
    right = all(numbers[pool.name] == pool.replicas for pool in state.pools)
    made = all(vm.adopted or _is_as_specified(vm) for vm in kept)
    if state.elsewhere or not right or not made or any(_is_deleted(state, vm) for vm in managed):
        return "False"
    if any(vm.condition not in {RUNNING, "without power state"} for vm in kept):
        return "False"
    return "True" if all(vm.condition == RUNNING for vm in kept) else "Unknown"


def _is_as_specified(vm: RawVm) -> bool:
    return vm.team == "a" and vm.zone in ZONES and not vm.older_template


def _sla(state: RawState, running: list[RawVm]) -> float | None:
    """Azure guarantees 99.99 % for two or more VMs in different zones. Spot VMs have no SLA."""
    wanted = [pool.name for pool in state.pools if pool.replicas]
    safe = [
        len({vm.zone for vm in running if vm.pool == name and not vm.spot}) >= 2 for name in wanted
    ]
    return 99.99 if running and all(safe) else None
