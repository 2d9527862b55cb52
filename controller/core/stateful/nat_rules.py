"""The inbound NAT rules that the NICs of a slot join. Azure lets such a rule have one NIC, which must exist on its own.

The NIC of a running VM is neither read nor changed, so each VM has a tag with a digest of the rules that it was created with.
"""

from __future__ import annotations

import hashlib
from copy import deepcopy
from typing import TYPE_CHECKING, Any

from controller.core.model import tags
from controller.core.model.steps import FieldDrift
from controller.core.stateful.names import Slot, slot_of
from controller.spec.values import SLOT

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from controller.core.model.observed import Member, Observed
    from controller.spec.values import Fleet, Pool
    from providers.base import BalancerFacts, Document, NetworkFacts


def with_nat_rules(
    nics: Mapping[str, Document], fleet: Fleet, slot: Slot, observed: Observed
) -> dict[str, Document]:
    """Return the NICs of a slot with their rules."""
    found: dict[str, Any] = dict(nics)
    for nic_id, rules in zip(nics, _joined(fleet, slot, observed), strict=False):
        if rules:
            found[nic_id] = deepcopy(nics[nic_id])
            address = found[nic_id]["ipConfigurations"][0]["properties"]
            address["loadBalancerInboundNatRules"] = [{"id": rule} for rule in rules]
    return found


def digest(fleet: Fleet, slot: Slot, observed: Observed) -> str:
    """Return the value of ``evenkeel-nat-rules`` for a new VM of a slot; empty without rules."""
    by_nic = enumerate(_joined(fleet, slot, observed))
    joined = sorted(f"{nic}{rule.lower()}" for nic, rules in by_nic for rule in rules)
    return hashlib.sha256(" ".join(joined).encode()).hexdigest()[:12] if joined else ""


def find_drift(fleet: Fleet, member: Member, observed: Observed) -> tuple[FieldDrift, ...]:
    """Return that a VM was created with other rules than the next VM of its slot would be."""
    slot = slot_of(fleet.ref, member.instance) if fleet.identity and not member.adopted else None
    recorded = member.instance.tags.get(tags.NAT_RULES, "")
    if slot is None or recorded == digest(fleet, slot, observed):
        return ()
    names = [_name(rule) for rules in _joined(fleet, slot, observed) for rule in rules]
    found = "other rules" if recorded else "none"
    return (FieldDrift("inboundNatRules", ", ".join(names) or "none", found),)


def missing_rules(fleet: Fleet, pool: Pool, network: NetworkFacts) -> Iterator[str]:
    """Name the rules that certainly do not exist. Azure would refuse the NIC only when the slot has lost its VM."""
    for slot in (Slot(pool.name, n + 1) for n in range(pool.count if pool.nat_rules else 0)):
        for rule in (one for rules in _listed(fleet, slot) for one in rules):
            balancer = _balancer_of(rule, network)
            if balancer is None or not balancer.shows_all_rules:
                continue
            if _name(rule).lower() not in {one.name.lower() for one in balancer.nat_rules}:
                yield f"inbound NAT rule {_name(rule)} does not exist, so slot {slot.key} can get no new VM"


def _joined(fleet: Fleet, slot: Slot, observed: Observed) -> list[list[str]]:
    """Return the rules that each NIC of a slot joins."""
    network = observed.catalog.network if observed.catalog else None
    return [
        [rule for rule in rules if not _serves_a_pool(rule, network)]
        for rules in _listed(fleet, slot)
    ]


def _listed(fleet: Fleet, slot: Slot) -> Sequence[Sequence[str]]:
    """Return the rules that the spec has for each NIC of a slot."""
    by_nic = next((pool.nat_rules for pool in fleet.pools if pool.name == slot.pool), ())
    own = slot.key.replace("/", "-")
    return [
        [rule.replace(SLOT, own) for rule in rules if _is_for(rule, fleet, slot)]
        for rules in by_nic
    ]


def _is_for(rule: str, fleet: Fleet, slot: Slot) -> bool:
    """A rule without the placeholder goes to the first slot of the first pool that lists it."""
    if SLOT in rule:
        return True
    first = next(pool for pool in fleet.pools if any(rule in rules for rules in pool.nat_rules))
    return (slot.pool, slot.number) == (first.name, 1)


def _serves_a_pool(rule: str, network: NetworkFacts | None) -> bool:
    """Whether a rule targets a backend pool, whose VMs get their ports without joining it. Earlier versions asked for these."""
    balancer = _balancer_of(rule, network)
    rules = balancer.nat_rules if balancer else ()
    return any(one.pool and one.name.lower() == _name(rule).lower() for one in rules)


def _balancer_of(rule: str, network: NetworkFacts | None) -> BalancerFacts | None:
    return network.balancers.get(rule.rsplit("/", 2)[0].lower()) if network else None


def _name(rule: str) -> str:
    return rule.rpartition("/")[2]
