"""Gives each new VM of a pool with several subnets the first one that has a free address which no other new VM needs.

A subnet that could not be read counts as free, as a single one does.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model.steps import Create
from controller.core.placement.network_preflight import needs_of, usable_spares
from controller.core.rollout.versions import pool_for

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.spec.values import Pool
    from providers.base import NetworkFacts

type _Options = tuple[str, ...]
"""The subnets in which one address may be, in lower case and in the order of preference."""


class _Addresses:
    """Assigns addresses to subnets. One that has a choice moves to make room for another, as in a bipartite matching."""

    def __init__(self, facts: NetworkFacts, pools: Iterable[Pool]) -> None:
        self._facts = facts
        self._free = {name: one.free_addresses for name, one in facts.subnets.items()}
        self.assigned: defaultdict[str, Counter[_Options]] = defaultdict(Counter)
        # A forecast counts all VMs of a list for its first subnet, which can leave less than nothing there.
        for options in (one for pool in pools for one in _needs(facts, pool) if one[1:]):
            lacking = -(self._free.get(options[0]) or 0)
            if lacking > 0:
                self._free[options[0]] = 0
                for _ in range(lacking):
                    self._add(options, set())

    def add_vms(self, pool: Pool, count: int) -> tuple[int, _Options]:
        """Assign the addresses of up to ``count`` VMs. Return how many fit, and the subnets that are full."""
        needs = _needs(self._facts, pool)
        for done in range(count):
            for options in needs:
                if not self._add(options, set()):
                    return done, options
        return count, ()

    def _add(self, options: _Options, seen: set[str]) -> bool:
        untried = [one for one in options if one not in seen]
        seen.update(untried)
        found = next((one for one in untried if self._has_room(one)), None)
        found = found or next((one for one in untried if self._make_room(one, seen)), None)
        if found:
            self.assigned[found][options] += 1
        return found is not None

    def _has_room(self, subnet: str) -> bool:
        free = self._free.get(subnet)
        return free is None or free > self.assigned[subnet].total()

    def _make_room(self, subnet: str, seen: set[str]) -> bool:
        for other in +self.assigned[subnet]:
            if self._add(other, seen):
                self.assigned[subnet][other] -= 1
                return True
        return False


def _needs(facts: NetworkFacts, pool: Pool) -> list[_Options]:
    """Return the options for each address of one VM. Only the first, that of the primary NIC, can have several."""
    subnets = needs_of(pool).subnets
    found: list[_Options] = [(one.lower(),) for one, count in subnets.items() for _ in range(count)]
    if spares := usable_spares(pool, facts):
        found[0] += tuple(one.lower() for one in spares)
    return found


def room(
    facts: NetworkFacts, pool: Pool, wanted: int, before: Sequence[tuple[Pool, int]] = ()
) -> tuple[int, str]:
    """Return how many of ``wanted`` new VMs get their addresses after the VMs ``before``, and why the others do not."""
    addresses = _Addresses(facts, (pool, *(one for one, _ in before)))
    for other, count in before:
        addresses.add_vms(other, count)
    fitting, full = addresses.add_vms(pool, wanted)
    if not full:
        return fitting, ""
    first, *others = (facts.subnets[one].free_addresses or 0 for one in full)
    name = next(one for one in needs_of(pool).subnets if one.lower() == full[0])
    words = f"subnet {_name(name)} has {first} free addresses"
    words += f", and the other subnets of the list have {sum(others)}" if others else ""
    return fitting, words


def has_subnets(context: PlanningContext) -> bool:
    """Whether a pool has a list of subnets."""
    return any(pool.subnets for pool in context.fleet.pools)


def choose(context: PlanningContext, draft: PlanDraft) -> None:
    """Set the subnet of the creations for which the first one has no room."""
    facts = context.observed.catalog.network if context.observed.catalog else None
    creates = {index: one for index, one in enumerate(draft.steps) if isinstance(one, Create)}
    if facts is None or not creates:
        return
    pools = {at: pool_for(context.fleet, context.observed, one) for at, one in creates.items()}
    addresses = _Addresses(facts, ())
    for pool in pools.values():
        addresses.add_vms(pool, 1)
    # VMs that have to wait, as for quota, will need their addresses too.
    for pool in context.fleet.pools:
        present = len(context.members_of(pool, context.by_phase.active))
        planned = sum(one.pool == pool.name for one in creates.values())
        if not pool.subnets[1:]:
            addresses.add_vms(pool, max(0, pool.count - present - planned))
    for index, pool in pools.items():
        if not (spares := usable_spares(pool, facts)):
            continue
        first, options = pool.subnets[0], _needs(facts, pool)[0]
        given = (one for one in (first, *spares) if addresses.assigned[one.lower()][options] > 0)
        subnet = next(given, first)
        addresses.assigned[subnet.lower()][options] -= 1
        if subnet != first:
            step, cause = creates[index], f"{_name(first)} has no address left for it"
            why = f"{step.why}; it gets subnet {_name(subnet)}, because {cause}"
            draft.replace_step(index, replace(step, subnet=subnet, why=why))


def _name(subnet: str) -> str:
    return subnet.rpartition("/")[2]
