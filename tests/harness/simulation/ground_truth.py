"""The true state of the region, and what processes have observed and changed: the data of all invariants."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.serials import serial_of
from controller.core.model.snapshots import parse_serials
from providers.base import TagChange
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.resources import is_disk
from tests.harness.crash import is_off
from tests.harness.simulation.change import Change, FleetView
from tests.harness.simulation.moments import first_name, is_left_behind, roles_of, version_of

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from controller.core.status.conditions import ConditionHistory
    from controller.spec.values import Fleet
    from providers.base import ScaleSetRef
    from providers.simulated.world.records import InstanceRecord, OrphanRecord
    from tests.harness.simulation.audit_evidence import Evidence
    from tests.harness.simulation.process import Process
    from tests.harness.simulation.world import World


SET_UP_SECONDS = 3600.0
"""Without ``evenkeel-set-up``, older VMs count as set up (docs/reference/tags.md, "When tags are lost")."""
_DISK_AGE_SECONDS = 60.0
"""A disk that is older than the VM of the same name by less than this may belong to that VM."""
_SHOWN_RUNNING = frozenset({Phase.RUNNING, Phase.RESTARTING, Phase.MAINTAINING})


class GroundTruth:
    """The true state of the region and the history of the run. ``evidence`` are the audit trails by host.

    ``deleted_by`` is the process that deleted each VM, ``deleted_after_crash`` are VMs whose deletion arrived after
    its process was killed, ``reported_deletions`` the daemon that got Azure's answer and reported it, and
    ``deleted_were_created`` when each of these VMs was created. ``deleted_without_host`` are VMs of the emulator that
    had none yet when they were deleted. ``creations_sent`` are the recent creations with the desired replicas at their time,
    ``deletions_sent`` the time and the desired replicas of the latest deletion in each fleet, ``wanted_at_deletion`` those for
    each VM that a scale-in has deleted, ``created`` the names of all VMs created, ``pools`` their pools. ``ignored_deletions`` were accepted by Azure and
    not carried out. ``last_reported`` is the last status of each fleet by process. ``disruptions`` are the times and
    zones of deletions of running VMs that no spec asked for. ``approved_deletions`` are, for each approval, how
    many VMs existed when it was first used, and those deleted under it. ``moved`` has the requests with which a
    controller has assigned VMs to another pool. ``copies``, ``adopted`` and ``without_extensions`` are VMs
    that people copied with their tags, had adopted, or removed the extensions of, in lower case; ``by_people`` are
    VMs that people have added or started again. ``replaced_by_plan`` is the plan that deleted each replaced VM, and when.
    ``remembered_by`` is the process, if any, that knew a new VM to be set up when its scale set lost its tags.
    ``fastest_startup`` is the fewest seconds after its creation at which a VM was seen to work.
    ``created_for`` is the VM, if any, that each new one was to replace or stand in for.
    """

    replacements: frozenset[str] = frozenset()
    """Reasons of deletions that ``DisruptionChecker`` judges."""
    last_unhealthy: Collection[str] = ()
    seen_unhealthy: Collection[str] = ()

    def __init__(self, world: World) -> None:
        self.world = world
        self.evidence: dict[str, Evidence] = {}
        self.fleet_views: dict[tuple[Process, str], FleetView] = {}
        self.deleted_by: dict[str, str] = {}
        self.replaced_by_plan: dict[str, tuple[str, float]] = {}
        self.deleted_after_crash: set[str] = set()
        self.reported_deletions: dict[str, Process] = {}
        self.deleted_were_created: dict[str, float] = {}
        self.deleted_without_host: set[str] = set()
        self.names_reset = False
        self.had_quota = False
        self.creations_sent: dict[str, list[tuple[float, Change, dict[str, int]]]] = {}
        self.requested_for_two_pools: dict[str, float] = {}
        self.deletions_sent: dict[str, tuple[float, dict[str, int]]] = {}
        self.wanted_at_deletion: dict[str, dict[str, int]] = {}
        self.created: set[str] = set()
        self.created_for: dict[str, str | None] = {}
        self.ignored_deletions: dict[str, Process] = {}
        self.last_reported: dict[tuple[Process, str], ConditionHistory] = {}
        self.disruptions: dict[str, list[tuple[float, str]]] = {}
        self.pools: dict[str, str] = {}
        self.max_tasks_seen = 0
        self.fastest_startup = float("inf")
        self.approved_deletions: dict[tuple[str, str], tuple[int, set[str]]] = {}
        self.moved: dict[str, Change] = {}
        self.copies: set[str] = set()
        self.adopted: set[str] = set()
        self.without_extensions: set[str] = set()
        self.remembered_by: dict[str, Process | None] = {}
        self.by_people: set[str] = set()
        self._changed_by_others: set[str] = set()

    def deleted_early(self, wanted: int) -> int:
        """Return how many VMs may go before others serve in their place: one in twenty, if a quota or a cap can leave no room."""
        lacks_room = self.had_quota or self.world.options.traits.is_capped
        return max(1, wanted // 20) if lacks_room else 0

    def view(self, process: Process, ref: ScaleSetRef) -> FleetView:
        """Return what a process has observed of a fleet."""
        return self.fleet_views.setdefault((process, ref.id.lower()), FleetView())

    def members(self, ref: ScaleSetRef) -> list[InstanceRecord]:
        """Return all VMs in a scale set, without lag."""
        return self.world.region.world.vms.members(ref)

    def peers(self, ref: ScaleSetRef, name: str) -> list[InstanceRecord]:
        """Return the managed VMs in the same pool as this one that are not being deleted."""
        pool = self.pools.get(name.lower(), "")
        found = [
            one for one in self.active_members(ref) if self.pools.get(one.name.lower(), "") == pool
        ]
        own = next((vm for vm in found if vm.name.lower() == name.lower()), None)
        if own is None:
            return found
        named = own.tags.get(tags.POOL, "")
        lists = (part.sizes for spec in self.world.specs_of(ref) for part in spec.pools)
        sizes = next((sizes for sizes in lists if any(own.size == size.name for size in sizes)), ())
        return [vm for vm in found if not is_left_behind(vm, named, version_of(own), sizes)]

    def active_members(self, ref: ScaleSetRef) -> list[InstanceRecord]:
        """Return the managed VMs that are not being deleted."""
        return [
            one
            for one in self.members(ref)
            if tags.is_owned(ref, one.tags)
            and one.life.phase is not Phase.DELETING
            and one.name.lower() not in self.copies
        ]

    def tags_of(self, ref: ScaleSetRef) -> Mapping[str, str]:
        """Return the tags of a scale set."""
        found = self.world.region.world.sets.get(ref.id.lower())
        return found.tags if found else {}

    def counts(self, ref: ScaleSetRef) -> tuple[int, int]:
        """Return how many managed VMs run, and how many exist, without those that are off for good, quarantined or being deleted.

        VMs that restart or are under maintenance count as running, because Azure shows them so.
        """
        active = self.active_members(ref)
        roles = roles_of(active, self.tags_of(ref))
        quarantined = {
            name
            for name, role in roles.items()
            if ("@" in role and "?" not in role)
            or (role.startswith("quarantined") and not role.endswith(";requested"))
        }
        active = [vm for vm in active if vm.name not in quarantined]
        present = sum(not is_off(one) for one in active)
        return sum(one.life.phase in _SHOWN_RUNNING for one in active), present

    def wanted(self, process: Process, fleet: Fleet) -> dict[str, int]:
        """Return the desired replicas of each pool, as a process knows them. In specs without pools, the name is empty."""
        del process
        if not self.world.options.traits.pools:
            return {"": fleet.replicas}
        return {first_name(pool.name): pool.replicas for pool in fleet.pools}

    def allowed(self, process: Process, change: Change, fleet: Fleet) -> dict[str, int]:
        """Return how many VMs each pool may have when a process creates one."""
        del change
        return self.wanted(process, fleet)

    def note_pool(self, ref: ScaleSetRef, name: str) -> None:
        """Remember the pool that the tags of a VM name, if the specs have pools."""
        vm = self.record(ref, name)
        if vm is not None and self.world.options.traits.pools:
            self.pools[name.lower()] = first_name(vm.tags.get(tags.POOL, ""))

    def note_new_pool(self, change: Change) -> None:
        """Remember that a VM was moved to another pool."""
        new = change.request.tags.get(tags.POOL) if isinstance(change.request, TagChange) else None
        if new and self.world.options.traits.pools:
            self.pools[change.names[0].lower()] = first_name(new)
            self.moved[change.names[0].lower()] = change

    def record(self, ref: ScaleSetRef, name: str) -> InstanceRecord | None:
        """Return a VM; None if it does not exist."""
        return self.world.region.world.vms.member(ref, name)

    # ---- actions of others

    def reset_names(self) -> None:
        """Forget all names after everything was deleted by others, because serial numbers start again."""
        self.deleted_by.clear()
        self.reported_deletions.clear()
        self.without_extensions.clear()
        # Processes still act on what they have read.
        for key, view in self.fleet_views.items():
            self.fleet_views[key] = FleetView(view.read_by_name, view.locks_at, view.locks_known)
        self.names_reset = True

    def forget_ended_processes(self) -> None:
        """Forget the observations of ended processes. Names of deleted VMs are kept."""
        alive = self.world.controllers.processes
        self.fleet_views = {key: view for key, view in self.fleet_views.items() if key[0] in alive}
        self.reported_deletions = {
            name: who for name, who in self.reported_deletions.items() if who in alive
        }
        self.deleted_were_created = {
            name: self.deleted_were_created[name] for name in self.reported_deletions
        }
        self.last_reported = {
            key: reported for key, reported in self.last_reported.items() if key[0] in alive
        }

    def note_foreign_change(self, name: str) -> None:
        """Remember that others have changed a VM. Evenkeel does not repair it."""
        self._changed_by_others.add(name.lower())

    def has_foreign_change(self, name: str) -> bool:
        """Whether others have changed a VM, so that it need not run."""
        return name.lower() in self._changed_by_others

    def is_leak(self, leftover: OrphanRecord) -> bool:
        """Whether an orphaned resource should have been deleted: it belonged to a VM that was created and deleted by us.

        A disk also counts if a new VM uses the name of the deleted one and the disk is at least a minute older. NICs and
        addresses show no creation time, so that they stay while their name is in use. After a scale set was deleted
        and created again, resources of a VM stay until the new set has reached its serial number. Both are known
        limits.
        """
        name = leftover.instance_id.rpartition("/")[2].lower()
        successor = next((r for r in self.world.region.world.vms if r.name.lower() == name), None)
        if successor is not None:
            self.world.record.hit("orphan of an earlier VM")
            age = successor.created_at - (leftover.created_at or successor.created_at)
            if not is_disk(leftover.id) or age < _DISK_AGE_SECONDS:
                return False
        if not self.is_of_this_set(name) or self.is_kept_disk(leftover.id):
            return False
        return name in self.created and name not in self._changed_by_others

    def is_kept_disk(self, resource: str) -> bool:
        """Whether a resource is a data disk with ``deleteOption: Detach``."""
        return self.world.options.traits.equipment == "kept disk" and "_disk2_" in resource

    def is_of_this_set(self, name: str) -> bool:
        """Whether the current scale set has assigned the serial number in this name; it may be a second set of that name."""
        sets = self.world.region.world.sets
        found = (
            parse_serials(sets[ref.id.lower()].tags.get(tags.SERIALS))
            for ref in self.world.refs
            if name.startswith(f"{ref.name.lower()}-") and ref.id.lower() in sets
        )
        given_out = [one is not None and (serial_of(name) or 0) < one.next for one in found]
        return any(given_out) if given_out else not self.names_reset
