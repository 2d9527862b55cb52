"""The inbound NAT rules that the NICs of a slot join. Azure lets such a rule have one NIC, which must exist on its own."""

from __future__ import annotations

from copy import deepcopy
from typing import TYPE_CHECKING, Any

from controller.spec.values import SLOT

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.model.observed import Observed
    from controller.core.stateful.names import Slot
    from controller.spec.values import Fleet
    from providers.base import Document


def with_nat_rules(
    nics: Mapping[str, Document], fleet: Fleet, slot: Slot, observed: Observed
) -> dict[str, Document]:
    """Return the NICs of a slot with their rules."""
    listed = next((pool.nat_rules for pool in fleet.pools if pool.name == slot.pool), ())
    found: dict[str, Any] = dict(nics)
    for nic_id, rules in zip(nics, listed, strict=False):
        own = [
            {"id": rule.replace(SLOT, slot.key.replace("/", "-"))}
            for rule in rules
            if _is_for(rule, fleet, slot) and not _serves_a_pool(rule, observed)
        ]
        if own:
            found[nic_id] = deepcopy(nics[nic_id])
            found[nic_id]["ipConfigurations"][0]["properties"]["loadBalancerInboundNatRules"] = own
    return found


def _is_for(rule: str, fleet: Fleet, slot: Slot) -> bool:
    """A rule without the placeholder goes to the first slot of the first pool that lists it."""
    if SLOT in rule:
        return True
    first = next(pool for pool in fleet.pools if any(rule in rules for rules in pool.nat_rules))
    return (slot.pool, slot.number) == (first.name, 1)


def _serves_a_pool(rule: str, observed: Observed) -> bool:
    """Whether a rule targets a backend pool, whose VMs get their ports without joining it. Earlier versions asked for these."""
    network = observed.catalog.network if observed.catalog else None
    balancer_id, _, name = rule.lower().rpartition("/inboundnatrules/")
    balancer = network.balancers.get(balancer_id) if network else None
    rules = balancer.nat_rules if balancer else ()
    return any(one.pool and one.name.lower() == name for one in rules)
