"""The true state of a fleet at one time, and what its spec allows then. Only the parsing of tags and specs is the controller's."""

from __future__ import annotations

import base64
import re
from collections import Counter
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.model import tag_values, tags
from controller.core.model.availability import CREATION_TIMEOUT
from controller.core.model.serials import serial_of
from controller.core.rollout.progress import key_of_pool
from controller.core.rollout.versions import image_of
from providers.documents import mapping_in
from providers.simulated.world.lifecycle import WITHOUT_HOST, Phase
from tests.harness.simulation.spec_text import RENAMED, SCARCE_SIZE, Version

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence
    from datetime import datetime

    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.steps import Create
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Fleet, Pool, Share, SizeChoice
    from providers.base import Document, Instance, InstanceRequest
    from providers.simulated.world.records import InstanceRecord

DEALLOCATED = frozenset({Phase.DEALLOCATED, Phase.START_FAILED})
"""A VM for whose start Azure had no capacity is still deallocated."""
REGULAR_PRICE, SPOT_PRICE = 1.0, 0.5
_UNBILLED = WITHOUT_HOST | {Phase.DEALLOCATING}


@dataclass(frozen=True, slots=True)
class Moment:
    """A fleet at one time.

    Attributes:
        at: The time.
        vms: The managed VMs that are not being deleted, by name.
        healthy: Those whose application works. A VM that others restart counts, because Azure shows it as running.
        proven: Healthy VMs that run without an error, and whose extensions are installed.
        drained: Those that a load balancer or a hook has taken out of service.
        disruption_records: The records on the scale set, by name of the VM.
        progress: The rollouts on the scale set, by key of the pool.
        set_tags: The tags of the scale set.
        roles: The VMs that are warm or in quarantine, with what their entry says besides the serial number.
        old_vms: The VMs of a migration's old set that are not deallocated, and whether each serves.
        has_old_set: Whether that set exists.
    """

    at: float
    vms: Mapping[str, InstanceRecord]
    healthy: frozenset[str]
    proven: frozenset[str]
    drained: frozenset[str]
    disruption_records: Mapping[str, DisruptionRecord]
    progress: Mapping[str, Progress]
    set_tags: Mapping[str, str]
    roles: Mapping[str, str]
    old_vms: Mapping[str, bool]
    has_old_set: bool

    @property
    def serving(self) -> frozenset[str]:
        """The VMs that answer new connections."""
        return self.healthy - self.drained

    @property
    def members(self) -> dict[str, InstanceRecord]:
        """The VMs that take a place in their pool."""
        return {name: vm for name, vm in self.vms.items() if name not in self.roles}

    @property
    def broken_warm(self) -> dict[str, InstanceRecord]:
        """The VMs that were created for a warm pool and should work by now, but do not. They are reported, and kept for hours."""
        new = (name for name, role in self.roles.items() if "n" in role and "@" not in role)
        late = self.at - CREATION_TIMEOUT.total_seconds()
        failing = (self.vms[name] for name in new if name not in self.proven)
        return {vm.name: vm for vm in failing if vm.created_at < late}

    @property
    def held(self) -> frozenset[str]:
        """The members with a hold or instance protection. After the faults, only Evenkeel sets a hold: if all are deallocated at once."""
        return frozenset(
            name for name, vm in self.members.items() if tags.HOLD in vm.tags or vm.protected
        )

    def is_set_aside(self, name: str) -> bool:
        """Whether a VM has a role, and is no member that is only on its way to it."""
        return name in self.roles and not {"-", "?"}.intersection(self.roles[name])

    def rollout(self, pool: Pool) -> Progress | None:
        """Return the rollout of a pool."""
        return self.progress.get(key_of_pool(pool.name))


def roles_of(vms: Iterable[InstanceRecord], set_tags: Mapping[str, str]) -> dict[str, str]:
    """Return the VMs with a role: by the lists of the scale set, or else by their own tag (docs/reference/tags.md)."""
    words = " ".join(tag_values.joined(set_tags, name) for name in (tags.WARM, tags.QUARANTINE))
    entries: dict[int | None, str] = {}
    for serial, rest in re.findall(r"(?:^| )(\d+)(\S*)", words):
        if entries.get(int(serial), "x") == "x":
            entries[int(serial)] = rest
    found = {vm.name: entries.get(serial_of(vm.name), vm.tags.get(tags.ROLE, "x")) for vm in vms}
    return {name: role for name, role in found.items() if role != "x"}


@dataclass(frozen=True, slots=True)
class Limits:
    """How many VMs a pool or a fleet wants, may have in addition, and may lack."""

    wanted: int
    surge: int
    missing: int


def first_name(pool: str) -> str:
    """Return the name that a pool had before it was renamed."""
    return pool.removesuffix(RENAMED)


def pool_of(fleet: Fleet, vm: InstanceRecord) -> Pool | None:
    """Return the pool of a VM; None if the spec no longer has it."""
    name = first_name(vm.tags.get(tags.POOL, ""))
    found = next((pool for pool in fleet.pools if pool.name in {"", name, name + RENAMED}), None)
    if found and is_left_behind(vm, found.name, version_in(found), found.sizes):
        return None
    return found


def is_left_behind(
    vm: InstanceRecord, pool: str, wanted: Version, sizes: Iterable[SizeChoice]
) -> bool:
    """Whether the pool of a VM has got another name, another template and another size, which makes it another pool."""
    if pool in {"", vm.tags.get(tags.POOL, pool)}:
        return False
    own = version_of(vm)
    has_template = (own.image, own.user_data) == (wanted.image, wanted.user_data)
    return not has_template and all(vm.size != size.name for size in sizes)


def domain_of(vm: InstanceRecord | InstanceRequest | Instance | Create) -> str:
    """Return the zone or the fault domain of a VM; nothing if Azure has chosen its place."""
    return vm.zone or ("" if vm.fault_domain is None else str(vm.fault_domain))


def protected_by(fleet: Fleet, at: datetime) -> set[str]:
    """Return the names in ``protection.instances`` whose protection has not ended."""
    return {name for name, hold in fleet.holds.items() if hold.until is None or at < hold.until}


def slot_number(vm: InstanceRecord) -> int:
    """Return the number of a VM's slot; 0 without one."""
    return int(vm.tags.get(tags.SLOT, "0").rpartition("/")[2] or 0)


def is_in_lost_zone(fleet: Fleet, vm: InstanceRecord) -> bool:
    """Whether a spec asks for the replacement of a VM by giving up its zone."""
    return fleet.identity is not None and vm.zone in fleet.identity.lost_zones


def is_being_updated(vm: InstanceRecord) -> bool:
    """Whether a VM is in the middle of a change in place."""
    return ">" in vm.tags.get(tags.TEMPLATE, "")


def version_of(vm: InstanceRecord) -> Version:
    """Return what a VM runs."""
    user_data = _decoded(vm.document.get("userData"))
    return Version(str(vm.image_version), user_data, vm.size == SCARCE_SIZE)


def image_on(vm: InstanceRecord) -> tuple[str, str]:
    """Return the offer and the exact version of the image of a VM."""
    return image_in(vm.document)[0], str(vm.image_version)


def version_in(pool: Pool) -> Version:
    """Return what the spec asks for."""
    document = pool.template.document
    _, image = image_in(document)
    is_scarce = pool.sizes[0].name == SCARCE_SIZE
    return Version(image, _decoded(document.get("userData")), is_scarce)


def image_in(document: Document) -> tuple[str, str]:
    """Return the offer and the version of the image of a template or request. Different images have the same version numbers."""
    image = mapping_in(mapping_in(document, "storageProfile"), "imageReference")
    return str(image.get("offer")), str(image.get("version"))


def with_latest_image(fleet: Fleet, version_for: Callable[[Pool], str]) -> Fleet:
    """Return the spec with a version in place of ``latest`` in each pool, if it follows its images."""

    def pinned(pool: Pool) -> Pool:
        storage = {"imageReference": image_of(pool.template, version_for(pool))}
        document = {**pool.template.document, "storageProfile": storage}
        return replace(pool, template=replace(pool.template, document=document))

    return replace(fleet, pools=tuple(map(pinned, fleet.pools))) if fleet.update.image else fleet


def _decoded(user_data: object) -> str:
    return base64.b64decode(str(user_data or "")).decode()


def with_most_vms(fleet: Fleet, moments: Sequence[Moment]) -> Fleet:
    """Return the spec with the highest count that each pool may have had at these times as its ``replicas``."""
    return _with_replicas(fleet, [max(_counts(pool, moments)) for pool in fleet.pools])


def with_fewest_vms(fleet: Fleet, moments: Sequence[Moment]) -> Fleet:
    """Return the spec with the lowest count that each pool may have had at these times as its ``replicas``.

    The spec does not say which pool lacks the VMs that a cost limit withholds, nor how far a migration is.
    """
    counts = [min(_counts(pool, moments)) for pool in fleet.pools]
    if fleet.migration and any(moment.old_vms for moment in moments):
        return _with_replicas(fleet, [0] * len(counts))
    withheld = max(_not_yet_migrated(fleet, moment) for moment in moments)
    if (limit := fleet.limits.max_hourly_cost) is not None and fleet.quorum is None:
        billed = max(len(moment.roles) + _left_by_demand(fleet, moment) for moment in moments)
        withheld = max(withheld, with_most_vms(fleet, moments).replicas + billed - int(limit))
    return _with_replicas(fleet, [max(0, count - withheld) for count in counts])


def _not_yet_migrated(fleet: Fleet, moment: Moment) -> int:
    """Count the VMs that a fleet does not get while its migration cannot begin, because the old set is missing."""
    kept = fleet.migration and re.fullmatch(r"=(\d+)", moment.set_tags.get(tags.MIGRATION, ""))
    return max(0, fleet.replicas - int(kept[1])) if kept and not moment.has_old_set else 0


def _left_by_demand(fleet: Fleet, moment: Moment) -> int:
    """Count the VMs beyond what the autoscaler or an override wants. Other pools get their money only when they are gone."""
    sizes = Counter(pool.name for vm in moment.members.values() if (pool := pool_of(fleet, vm)))
    scaled = (pool for pool in fleet.pools if fleet.pools[1:] and _entry(pool, moment))
    return sum(max(0, sizes[pool.name] - min(_counts(pool, [moment]))) for pool in scaled)


def _with_replicas(fleet: Fleet, counts: Sequence[int]) -> Fleet:
    if counts == [pool.replicas for pool in fleet.pools]:
        return fleet
    pools = zip(fleet.pools, counts, strict=True)
    return replace(fleet, pools=tuple(replace(pool, replicas=count) for pool, count in pools))


def _counts(pool: Pool, moments: Sequence[Moment]) -> list[int]:
    """Return what the autoscaler or an override has recorded for a pool, or else its limits."""
    rules = pool.autoscale
    if rules is None:
        return [count for moment in moments for count in _fixed_counts(pool, moment)]
    counts = []
    for moment in moments:
        count = recorded_count(pool, moment)
        limits = [rules.min_replicas, rules.max_replicas]
        limits[0] *= not rules.off_hours
        counts += limits if count is None else [count, sorted([count, *limits])[1]]
    return counts


def _fixed_counts(pool: Pool, moment: Moment) -> list[int]:
    """An override holds only for the ``replicas`` for which it was set."""
    entry = _entry(pool, moment)
    if entry is None:
        return [pool.replicas]
    return [int(entry[1])] + [pool.replicas] * (entry[2] != str(pool.replicas))


def recorded_count(pool: Pool, moment: Moment) -> int | None:
    """Return the count of a pool in the tag of its scale set."""
    entry = _entry(pool, moment)
    return int(entry[1]) if entry else None


def _entry(pool: Pool, moment: Moment) -> re.Match[str] | None:
    text = tag_values.joined(moment.set_tags, tags.REPLICAS)
    return re.search(rf"{key_of_pool(pool.name)}=(\d+)/\d+(?:;r\??(\d+))?", text) if text else None


def least_cost(fleet: Fleet, moments: Sequence[Moment], vms: Iterable[InstanceRecord]) -> float:
    """Return what VMs cost at least. One that stands in for another is free, as are those beyond the last count of their pool."""
    billed = [
        vm
        for vm in vms
        if vm.life.phase not in _UNBILLED
        if moments[0].vms.keys().isdisjoint(map(vm.tags.get, (tags.REPLACES, tags.SUBSTITUTE_FOR)))
    ]
    cost, most = 0.0, with_most_vms(fleet, moments[-1:])
    for pool in most.pools:
        own = (vm for vm in billed if pool_of(most, vm) is pool)
        prices = sorted(SPOT_PRICE if vm.eviction_policy else REGULAR_PRICE for vm in own)
        cost += sum(prices[: pool.replicas])
    return cost


def is_large_edit(had: int, left: int) -> bool:
    """Whether an edit that leaves this many of the VMs needs an approval."""
    return had - left > 10 and (had - left) * 100 > 30 * had


def limits_of(fleet: Fleet, pool: Pool | None) -> Limits:
    """Return the limits of a pool, or of the whole fleet: a percentage applies to each pool, a number to the fleet."""
    surge, missing = fleet.update.max_surge, fleet.update.max_unavailable
    pools = fleet.pools if pool is None else [pool]
    wanted = sum(part.replicas for part in pools)
    lacking = [_share(missing, part.replicas, up=False) for part in pools]
    more = [
        max(_share(surge, part.replicas, up=True), not lacks)
        for part, lacks in zip(pools, lacking, strict=True)
    ]
    found = Limits(
        wanted,
        sum(more) if surge.is_percentage else max(more),
        sum(lacking) if missing and missing.is_percentage else max(lacking),
    )
    if fleet.identity:
        # The old VM of a slot is deleted first.
        found = Limits(wanted, 0, max(1, found.missing))
    is_voting = fleet.quorum is not None
    return Limits(wanted, min(1, found.surge), min(1, found.missing)) if is_voting else found


def _share(share: Share | None, replicas: int, *, up: bool) -> int:
    if share is None or not share.is_percentage:
        return share.number if share else 0
    return (replicas * share.number + 99 * up) // 100
