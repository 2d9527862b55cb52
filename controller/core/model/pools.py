"""Which pool each VM of a fleet belongs to.

A VM belongs to the pool in its tag. VMs without such a tag, and those of a pool that is no longer in the spec, are
assigned together, so that a fleet that is split into pools, or whose pools are renamed, keeps its VMs: first to pools
with their template, then to pools with their size, as long as these lack VMs. A VM of a removed pool fills a pool with only
its template, or only its size, if that pool is new: otherwise a database could take the place of a missing web server.
One that fits none follows the VMs of its pool and template into a new pool.

Other VMs without a tag go to the pool that lacks most VMs. Other VMs of a removed pool belong to none: the pool may have
been removed by mistake.

A successor or substitute takes no place from another VM. If none is left, it goes where the VM goes that it was created for.
If the tags of that VM do not show that both come from the same pool, it is assigned like the other VMs of its former pool.
One that has joined a pool first has a place there, which only the VM that it was created for can share.

Warm, kept and quarantined VMs take no place in a pool. They go where the other VMs of their pool have gone.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, NamedTuple

from controller.core.model.availability import (
    FAILED_OR_EVICTED,
    Answer,
    Phase,
    classify,
    is_surely_off,
    serves,
    surely_never_ran,
)
from controller.core.model.roles import awaiting_quarantine
from controller.core.model.tags import FORMER_POOL, REPLACES, SUBSTITUTE_FOR, created_from
from providers.base import Priority
from providers.documents import mapping_in

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
    from datetime import datetime

    from controller.core.model.observed import Member, Observed
    from controller.spec.values import Fleet, Pool


def read_pools(
    fleet: Fleet,
    observed: Observed,
    members: Sequence[Member] | None = None,
    now: datetime | None = None,
) -> dict[str, Pool]:
    """Return the pool of each VM by VM name. The defaults are the members and the time of the observation."""
    members = observed.owned if members is None else members
    leaving = awaiting_quarantine(observed)
    return assign_pools(fleet, members, now or observed.observed_at, leaving, observed.with_role)


def assign_pools(
    fleet: Fleet,
    members: Sequence[Member],
    now: datetime,
    leaving: Collection[str] = (),
    with_role: Sequence[Member] = (),
) -> dict[str, Pool]:
    """Return the pool of each VM by VM name. VMs that belong to no pool are missing."""
    by_name = {pool.name: pool for pool in fleet.pools}
    tagged = {one.name: by_name[tag] for one in members if (tag := one.pool or "") in by_name}
    # The usual case.
    if len(tagged) == len(members):
        return tagged
    # Those that are leaving or do not serve come last, so that none of them takes the place of a useful one.
    others = sorted(
        (one for one in members if one.name not in tagged),
        key=lambda vm: (vm.name in leaving, serves(vm.instance, now) is Answer.NO, vm.name),
    )
    originals = _originals([one for one in members if _is_active(one, now)], by_name)
    assignment = _Assignment(fleet, tagged, members, now, originals=originals, with_role=with_role)
    active = [one for one in others if _is_active(one, now)]
    assignment.distribute([one for one in active if one.name not in originals])
    by_vm_name = {one.name: one for one in members}
    for member in (one for one in active if one.name in originals):
        original = originals[member.name]
        if _is_free(member) or _has_been_in(by_vm_name[original], member.pool):
            assignment.add_beside(member, assignment.pools.get(original))
        else:
            assignment.share_place(member, assignment.pools.get(original))
    for member in others:
        if _is_free(member):
            assignment.add_anyway(member)
        elif is_surely_off(member.instance, now):
            assignment.follow(member, active)
    # VMs that never ran have no data that an approval would protect. Their pool is a guess, so it must not lead other VMs.
    left = [vm for vm in others if vm.name not in assignment.pools]
    have_all_failed = all(
        classify(vm.instance, now) is Phase.FAILED_CREATE and is_surely_off(vm.instance, now)
        for vm in left
    )
    if have_all_failed and all((vm.pool or "") in by_name for vm in with_role):
        for member in left:
            assignment.add_to_empty(member, now)
    return assignment.pools


def _originals(members: Sequence[Member], present: Collection[str]) -> dict[str, str]:
    """Return the VMs that were created for another one of these and may share its place, each with the name of that one."""
    by_name = {one.name: one for one in members}
    return {
        one.name: original
        for one in members
        for tag in (REPLACES, SUBSTITUTE_FOR)
        if (original := one.instance.tags.get(tag, "")) in by_name and original != one.name
        if not _have_parted(one, by_name[original], present)
    }


def _have_parted(successor: Member, original: Member, present: Collection[str]) -> bool:
    """Whether two VMs have gone to different pools, and not just one of them has the tag of a new pool first."""
    # The pool of a VM that has lost its tags is a guess, also after its adoption.
    if _is_free(successor) or _is_free(original) or original.adopted:
        return False
    formers = {vm.instance.tags.get(FORMER_POOL) for vm in (successor, original)}
    is_undone = len(formers) == 1 and not formers.isdisjoint(present)
    has_moved = None not in formers and not is_undone
    have_met = _has_been_in(original, successor.pool) or _has_been_in(successor, original.pool)
    return has_moved and not have_met


def _has_been_in(member: Member, pool: str | None) -> bool:
    return member.owned and pool in {member.pool, member.instance.tags.get(FORMER_POOL)}


def _taken_places(
    tagged: Mapping[str, Pool], members: Iterable[Member], originals: Mapping[str, str]
) -> set[tuple[str, str]]:
    """Return the names of the pool and the VM of each place. A successor keeps one for an original that is not in its pool."""
    return {
        (pool.name, originals.get(vm.name, vm.name))
        for vm in members
        if (pool := tagged.get(vm.name)) and tagged.get(originals.get(vm.name, "")) is not pool
    }


def assign_with_role(
    fleet: Fleet, observed: Observed, assigned: Mapping[str, Pool]
) -> dict[str, Pool]:
    """Return the pool of each warm, kept or quarantined VM that has one. ``assigned`` are the pools of the other VMs."""
    by_name = {pool.name: pool for pool in fleet.pools}
    found = {
        vm.name: by_name[tag] for vm in observed.with_role if (tag := vm.pool or "") in by_name
    }
    homeless = [member for member in observed.with_role if member.name not in found]
    for former in sorted({member.pool or "" for member in homeless}):
        known = {**assigned, **found}
        sizes = Counter(pool.name for pool in known.values())
        followed = _followed(fleet, observed, known, former)
        new = [pool for pool in fleet.pools if not (former and sizes[pool.name])]
        for member in (vm for vm in homeless if (vm.pool or "") == former):
            fitting = [pool for pool in new if any(_fit(pool, member)) or not former]
            ranks = {
                pool.name: (*_fit(pool, member), sizes[pool.name] < _most(pool))
                for pool in (fitting if followed is None else followed)
            }
            if ranks:
                name = max(ranks, key=ranks.__getitem__)
                found[member.name] = by_name[name]
                sizes[name] += 1
    return found


def _followed(
    fleet: Fleet, observed: Observed, known: Mapping[str, Pool], former: str
) -> list[Pool] | None:
    """Return the pools that the VMs of a former one belong to now; None if no VM tells.

    While one of them belongs to none, the pool may have been removed by mistake, and the result is empty.
    """
    now = observed.observed_at
    waiting = (vm for vm in observed.owned if vm.name not in known and _is_active(vm, now))
    if any(member.pool == former for member in waiting):
        return []
    names = {
        known[member.name].name
        for member in observed.managed
        if member.name in known
        and former in {member.pool or "", member.instance.tags.get(FORMER_POOL)}
    }
    return [pool for pool in fleet.pools if pool.name in names] or None


def _fit(pool: Pool, member: Member) -> tuple[bool, bool]:
    return _has_template(pool, member), _has_size(pool, member)


def _looks_like(pool: Pool, member: Member) -> bool:
    """Whether a VM that another tool has created has the size and image of a pool. In another one, a rollout would replace it."""
    wanted, found = (
        mapping_in(mapping_in(document or {}, "storageProfile"), "imageReference")
        for document in (pool.template.document, member.instance.document)
    )
    has_image = all(str(found.get(key)).lower() == str(wanted[key]).lower() for key in wanted)
    return member.fingerprint is None and has_image and _has_size(pool, member)


def _most(pool: Pool) -> int:
    return pool.autoscale.max_replicas if pool.autoscale else pool.count


class _Origin(NamedTuple):
    """The former pool of a VM, if it had one, and its template."""

    pool: str | None
    fingerprint: str | None


class _Assignment:
    """The pools assigned so far, how many VMs each pool lacks, and the templates of the VMs that have its tag."""

    def __init__(
        self,
        fleet: Fleet,
        tagged: Mapping[str, Pool],
        members: Sequence[Member],
        now: datetime,
        *,
        originals: Mapping[str, str],
        with_role: Sequence[Member],
    ) -> None:
        self.pools = dict(tagged)
        self._role_origins = {(vm.pool, vm.instance.tags.get(FORMER_POOL)) for vm in with_role}
        self._fleet = fleet
        self._lacking = Counter({pool.name: pool.count for pool in fleet.pools})
        self._templates: dict[str, set[str | None]] = {pool.name: set() for pool in fleet.pools}
        self._sizes: dict[str, set[str]] = {pool.name: set() for pool in fleet.pools}
        self._origins: dict[str, set[_Origin]] = {pool.name: set() for pool in fleet.pools}
        self._had_spot = {
            name
            for vm in members
            if vm.instance.priority is Priority.SPOT
            for name in (vm.pool, vm.instance.tags.get(FORMER_POOL, vm.pool))
        }
        self._places = _taken_places(tagged, (vm for vm in members if _counts(vm, now)), originals)
        self._lacking.subtract(name for name, _ in self._places)
        for member in members:
            if member.name in tagged:
                name = tagged[member.name].name
                self._templates[name].add(member.fingerprint)
                former = member.instance.tags.get(FORMER_POOL)
                self._origins[name].add(_Origin(former, member.fingerprint))
                self._sizes[name].add(member.instance.size.lower())

    def distribute(self, members: Sequence[Member]) -> None:
        """Assign VMs that take a place each."""
        # A VM that has only lost its owner has no better claim than the others of its former pool.
        adopted = {name.lower() for name in self._fleet.adopt}
        free = [
            vm for vm in members if _is_free(vm) and (not vm.pool or vm.name.lower() in adopted)
        ]
        # They count in any case, so VMs of removed pools get only the places that are left.
        self.fill(free, _has_template)
        self.fill(free, _looks_like)
        self.fill(free, self.may_replace)
        self.fill(free, lambda _pool, _member: True)
        for member in free:
            self.add_anyway(member)
        self.fill(members, self.has_peers)
        self.fill(members, self.fits_exactly)
        self.fill(members, self.is_likely_home, self._likeliest)
        self.fill(members, self.may_replace)
        self.fill(members, self.may_continue)
        self.fill(members, self.has_sibling)

    def add_beside(self, member: Member, pool: Pool | None) -> None:
        """Assign a VM to the pool of the one that it was created for, unless another pool can use it: its tag may be outdated."""
        if pool is None or self._lacking[pool.name] <= 0:
            self.fill([member], self.is_likely_home, self._likeliest)
            self.fill([member], self.may_replace)
        if pool and member.name not in self.pools:
            self._assign(member, [pool])

    def share_place(self, member: Member, guessed: Pool | None) -> None:
        """Assign a successor as if its original took no place in the pool that was guessed for it."""
        freed = [guessed.name] if guessed else []
        self._lacking.update(freed)
        self.distribute([member])
        self._lacking.subtract(freed)

    def has_peers(self, pool: Pool, member: Member) -> bool:
        """Whether a pool has VMs like this one or from its pool, as after a renaming whose tagging was interrupted."""
        has_neighbour = not _is_free(member) and member.pool in self._former_pools(pool)
        has_alike = member.fingerprint in self._templates[pool.name]
        return (has_neighbour or has_alike) and _has_size(pool, member)

    def has_sibling(self, pool: Pool, member: Member) -> bool:
        """Whether a pool has only VMs from the pool of this one, and among them one that differs in nothing but its size."""
        has_twin = _Origin(member.pool, member.fingerprint) in self._origins[pool.name]
        is_renamed = self._former_pools(pool) == {member.pool}
        return member.fingerprint is not None and has_twin and is_renamed

    def _former_pools(self, pool: Pool) -> set[str | None]:
        return {origin.pool for origin in self._origins[pool.name]}

    def _is_empty(self, pool: Pool, member: Member) -> bool:
        """Whether no VM has the tag of a pool, except warm, kept or quarantined ones that have come from the pool of this one."""
        formers = {former for name, former in self._role_origins if name == pool.name}
        return not self._sizes[pool.name] and formers <= {member.pool}

    def may_continue(self, pool: Pool, member: Member) -> bool:
        """Whether a VM has the template of a pool. Pools often differ in nothing but their sizes, so it must fit these, too."""
        sizes = self._sizes[pool.name]
        is_new = self._is_empty(pool, member) or member.instance.size.lower() in sizes
        return _has_template(pool, member) and (_has_size(pool, member) or is_new)

    def fits_exactly(self, pool: Pool, member: Member) -> bool:
        """Whether a VM has the template, a size and the priority of a pool."""
        return all(_fit(pool, member)) and self._has_priority(pool, member)

    def is_likely_home(self, pool: Pool, member: Member) -> bool:
        """Whether a VM has more than the template of a pool. With another size and priority, that may only be an empty neighbour."""
        is_alike = self._has_priority(pool, member) or _has_size(pool, member)
        return self.may_continue(pool, member) and is_alike

    def _likeliest(self, pools: list[Pool], member: Member) -> list[Pool]:
        """Prefer pools that do not continue another one, and then those that would not replace the VM for its size."""
        unmixed = [pool for pool in pools if self._former_pools(pool) <= {member.pool}] or pools
        return [pool for pool in unmixed if _has_size(pool, member)] or unmixed

    def _has_priority(self, pool: Pool, member: Member) -> bool:
        """Whether a pool asks for VMs of this priority. The Regular share of a mix only suits a VM that comes from a mix."""
        mix = pool.spot
        if member.instance.priority is Priority.SPOT:
            return mix is not None
        if (
            mix is None
            or mix.base_regular >= pool.count
            or mix.regular_percentage_above_base == 100
        ):
            return True
        has_share = mix.base_regular or mix.regular_percentage_above_base or mix.fallback_to_regular
        return bool(has_share) and member.pool in self._had_spot

    def may_replace(self, pool: Pool, member: Member) -> bool:
        """Whether a VM has the size of a pool. One of a removed pool must also fit the VMs that the pool has."""
        templates = self._templates[pool.name]
        # A pool is still new while its VMs have come from the removed one.
        is_new = self._is_empty(pool, member) or member.fingerprint in templates
        return _has_size(pool, member) and (_is_free(member) or is_new)

    def fill(
        self,
        members: Sequence[Member],
        fits: Callable[[Pool, Member], bool],
        narrow: Callable[[list[Pool], Member], list[Pool]] = lambda pools, _member: pools,
    ) -> None:
        """Assign VMs to pools that they fit and that lack VMs. Those with the fewest choices come first.

        Of several such pools a VM gets the one that lacks most, among those that ``narrow`` returns.
        """
        choices = [
            (member, [pool for pool in self._fleet.pools if fits(pool, member)])
            for member in members
            if member.name not in self.pools
        ]
        for member, pools in sorted(choices, key=lambda one: len(one[1])):
            with_place = [pool for pool in pools if (pool.name, member.name) in self._places]
            open_pools = with_place or [pool for pool in pools if self._lacking[pool.name] > 0]
            if open_pools:
                self._assign(member, narrow(open_pools, member))

    def add_anyway(self, member: Member) -> None:
        """Assign a VM to the pool that it fits best, even if the pool has enough."""
        if member.name in self.pools:
            return
        pools = self._fleet.pools
        same_template = [pool for pool in pools if _has_template(pool, member)]
        same_size = [pool for pool in pools if _has_size(pool, member)]
        self._assign(member, same_template or same_size or pools)

    def add_to_empty(self, member: Member, now: datetime) -> None:
        """Assign a failed creation to the pool without VMs that has its template, or else its size."""
        empty = [pool for pool in self._fleet.pools if self._is_empty(pool, member)]
        best = max((_fit(pool, member) for pool in empty), default=())
        likely = [pool for pool in empty if _fit(pool, member) == best]
        if not surely_never_ran(member.instance, now):
            # In a pool that wants no VM, its deletion would be a scale-in, which a removed pool gets only with an approval.
            likely = [pool for pool in likely if pool.wanted.desired]
        if any(best) and likely:
            self._assign(member, likely)

    def follow(self, member: Member, others: Sequence[Member]) -> None:
        """Assign an evicted VM of a renamed pool to the pool that its neighbours belong to now."""
        # A VM without an owner gets some pool in any case, so it tells nothing about a renaming.
        neighbours = (one for one in others if one.pool == member.pool and not _is_free(one))
        found = (self.pools.get(one.name) for one in neighbours)
        if pool := next(filter(None, found), None):
            self._assign(member, [pool])

    def _assign(self, member: Member, pools: Sequence[Pool]) -> None:
        pool = max(pools, key=lambda one: self._lacking[one.name])
        self.pools[member.name] = pool
        self._lacking[pool.name] -= (pool.name, member.name) not in self._places
        if not _is_free(member):
            self._origins[pool.name].add(_Origin(member.pool, member.fingerprint))


def _is_free(member: Member) -> bool:
    """Whether a VM was never in a pool of this fleet. The tag ``evenkeel-pool`` of a VM that is only adopted now means nothing."""
    return not (member.pool and member.owned)


def _counts(member: Member, now: datetime) -> bool:
    """Whether a VM holds a place. A failed creation does not, or a new VM would be created beside one that could join."""
    return _is_active(member, now) and not is_surely_off(member.instance, now)


def _is_active(member: Member, now: datetime) -> bool:
    return classify(member.instance, now) not in {Phase.DELETING, *FAILED_OR_EVICTED}


def _has_template(pool: Pool, member: Member) -> bool:
    return created_from(pool.template, member.fingerprint)


def _has_size(pool: Pool, member: Member) -> bool:
    return member.instance.size.lower() in {choice.name.lower() for choice in pool.sizes}
