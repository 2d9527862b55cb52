"""What a spec promises about the spread of its VMs: the quorum, ``spare: Zone``, ``maxSkew`` and the cap on a domain.

Everything here is judged by counts of VMs alone. Excluded domains take no part.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from itertools import combinations
from typing import TYPE_CHECKING

from controller.core.placement import spread

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.spec.values import Fleet, Pool

type Counts = Counter[tuple[str, str]]
"""VMs by the name of their pool and their domain."""


@dataclass(frozen=True, slots=True)
class Survival:
    """``needed`` of the ``count`` VMs of a pool, or of the fleet (None), are left after the loss of any one domain."""

    pool: str | None
    count: int
    needed: int
    name: str

    @property
    def most(self) -> int:
        """How many of the ``count`` VMs one domain may have."""
        return self.count - self.needed


@dataclass(frozen=True, slots=True)
class Promises:
    """The promises of a fleet that is spread over ``domains``."""

    fleet: Fleet
    domains: Sequence[str]

    def survival(self, pool: str) -> Survival | None:
        """Return what must survive the loss of a domain; None if nothing must, or if no spread can achieve it."""
        found = self._asked_for(pool)
        return found if found and found.most * len(self.domains) >= found.count else None

    def _asked_for(self, name: str) -> Survival | None:
        if self.fleet.quorum:
            return Survival(None, self.fleet.count, self.fleet.count // 2 + 1, "the quorum")
        pool = next(pool for pool in self.fleet.pools if pool.name == name)
        if not pool.spare_in_force:
            return None
        return Survival(name, pool.count, pool.count - pool.spare_in_force, "spare: Zone")

    def by_domain(self, counts: Counts, pool: str | None) -> Counter[str]:
        """Count the VMs of a pool, or of the fleet (None), in each domain."""
        found = Counter(dict.fromkeys(self.domains, 0))
        for (name, domain), number in counts.items():
            if pool in {None, name} and domain in found:
                found[domain] += number
        return found

    def survivors(self, counts: Counts, survival: Survival) -> int:
        """Count the VMs that are left after the loss of the fullest domain."""
        present = self.by_domain(counts, survival.pool)
        return present.total() - max(present.values(), default=0)

    def pools(self, survival: Survival) -> list[Pool]:
        """Return the pools whose VMs keep a promise together."""
        return [pool for pool in self.fleet.pools if survival.pool in {None, pool.name}]

    def lacking(
        self, counts: Counts, survival: Survival, regular: Counts, *, whole_base: bool = False
    ) -> int:
        """Count the VMs that emptier domains must gain before deletions alone can reach the counts and keep the promise.

        The VMs that can stay are a maximum flow from pools to domains, which equals the minimum cut: some domains are full,
        and in the others each pool keeps all that it has and wants. No Spot VM stays in place of one of the ``regular`` VMs that
        ``baseRegular`` keeps, or with ``whole_base`` of one that it would keep if the pool had enough.
        """

        def kept(pool: Pool, others: Sequence[str]) -> int:
            every, own = (sum(of[pool.name, name] for name in others) for of in (counts, regular))
            base = pool.spot.base_regular if pool.spot else 0
            if base and not whole_base:
                base = min(base, self.by_domain(regular, pool.name).total())
            base = min(base, pool.count)
            return min(pool.count, every, own + pool.count - base)

        def staying(others: Sequence[str]) -> int:
            in_others = sum(kept(pool, others) for pool in self.pools(survival))
            return in_others + survival.most * (len(self.domains) - len(others))

        sizes = range(len(self.domains) + 1)
        cuts = (others for size in sizes for others in combinations(self.domains, size))
        return survival.count - min(map(staying, cuts))

    def broken_by_move(self, counts: Counts, pool: str, origin: str, target: str) -> str | None:
        """Name the promise that gets worse if a VM in ``origin`` is replaced by one in ``target``; None if none does."""
        if target in self.homes(counts, pool, origin):
            return None
        return self.broken_by(counts, moved(counts, pool, origin, target), pool)

    def broken_by(self, counts: Counts, changed: Counts, pool: str) -> str | None:
        """Name the promise that is worse after a change of a pool; None if none is."""
        before, after = dict(self._shortfalls(counts, pool)), self._shortfalls(changed, pool)
        return next((name for name, lacking in after if lacking > max(0, before[name])), None)

    def homes(self, counts: Counts, pool: str, origin: str) -> list[str]:
        """Return the domains that are always right: the VM's own, or else the emptiest ones of its pool."""
        if origin in self.domains:
            return [origin]
        layout = self._layout()
        loads = {name: (counts[pool, name] + 1) * layout.load_per_vm(name) for name in self.domains}
        return [name for name, load in loads.items() if load == min(loads.values())]

    def _shortfalls(self, counts: Counts, pool: str) -> Iterator[tuple[str, int]]:
        """Yield each promise with the number of VMs by which it is missed."""
        if survival := self._asked_for(pool):
            yield survival.name, survival.needed - self.survivors(counts, survival)
        limit = self.fleet.placement.max_skew
        for scope, name in ((None, "maxSkew"), (pool, f"maxSkew of pool {pool}")):
            yield name, spread.skew(self.by_domain(counts, scope), self._layout()) - limit
        if (cap := self.fleet.placement.cap(self.fleet.count)) is not None:
            excess = (max(0, number - cap) for number in self.by_domain(counts, None).values())
            yield "the cap on VMs", sum(excess)

    def _layout(self) -> spread.Layout:
        return spread.Layout({}, self.domains, self.fleet.placement.weights)


def moved(counts: Counts, pool: str, origin: str | None, target: str | None) -> Counts:
    """Return the counts with one VM less in ``origin`` and one more in ``target``, each unless it is None."""
    after = counts.copy()
    for domain, change in ((origin, -1), (target, 1)):
        if domain is not None:
            after[pool, domain] += change
    return after
