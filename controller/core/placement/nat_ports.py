"""How many more VMs the inbound NAT rules of their backend pools have ports for. Azure refuses a VM without one."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.disruption import disruption_records
from controller.core.model import tags
from controller.core.rollout.progress import State, read_progress

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

    from controller.core.model.observed import Observed
    from controller.spec.values import Fleet
    from providers.base import NetworkFacts


def may_surge(fleet: Fleet, observed: Observed) -> bool:
    """Whether VMs may be created beside those that they replace, so that ports matter although none is missing."""
    if disruption_records.read_records(observed):
        return True
    if not fleet.update.rolling:
        return False
    is_rolling = any(one.state is State.ROLLING for one in read_progress(observed).values())
    created = (one for one in observed.owned if one.fingerprint and not one.adopted)
    return is_rolling or not all(
        any(
            tags.created_from(pool.template, one.fingerprint)
            and one.instance.size.lower() in (size.name.lower() for size in pool.sizes)
            for pool in fleet.pools
        )
        for one in created
    )


def room(
    facts: NetworkFacts | None, pools: Iterable[str], taken: Mapping[str, int]
) -> tuple[int | None, str]:
    """Return how many more VMs in these backend pools get ports (None: no limit is known), and which rule limits them.

    ``taken`` has the VMs that the plan has already added, by pool id in lower case.
    """
    keys = {one.lower() for one in pools}
    found = (
        (
            max(0, rule.ports - rule.used - taken.get(rule.pool, 0)),
            f"inbound NAT rule {rule.name} has ports for {rule.ports} VMs, and each VM in its backend pool needs one",
        )
        for balancer in (facts.balancers.values() if facts else ())
        for rule in balancer.nat_rules
        if rule.pool in keys
    )
    return min(found, default=(None, ""))


def after_changes(facts: NetworkFacts, added: Mapping[str, int]) -> NetworkFacts:
    """Return the network after this many VMs were added to each backend pool, or removed if that is negative."""
    balancers = {
        key: replace(
            one,
            nat_rules=tuple(
                replace(rule, used=rule.used + added.get(rule.pool, 0)) for rule in one.nat_rules
            ),
        )
        for key, one in facts.balancers.items()
    }
    return replace(facts, balancers=balancers)


def notes(facts: NetworkFacts) -> Iterator[str]:
    """Name the rules of version 1 of load balancers that have none for whole pools."""
    for key, balancer in sorted(facts.balancers.items()):
        if balancer.nat_rules and not any(one.pool for one in balancer.nat_rules):
            yield (
                f"inbound NAT rule {balancer.nat_rules[0].name} of load balancer {key.rpartition('/')[2]} has version 1, "
                "and gives new VMs no port; create one for the backend pool. "
                "Azure retires NAT pools of version 1 on 30 September 2027"
            )
