"""Compares the summary of a fleet's VMs with its last observation, or with its spec if there is none.

The result only decides when the fleet is observed. No plan depends on it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model import manager
from controller.core.model.tags import MANAGER
from providers.base import PowerState
from providers.summary import VmSummary, summary_of

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.model.observed import Observed
    from controller.spec.values import Fleet

NO_VMS = VmSummary({})


def expected_summary(observed: Observed) -> VmSummary:
    """The summary of the observed VMs."""
    vms = [one.instance for one in observed.members]
    states = ((one.provisioning_state, one.power_state) for one in vms)
    return summary_of(states, (one.created_at for one in vms))


def agrees(expected: VmSummary, found: VmSummary) -> bool:
    """Whether two summaries show the same VMs. If one was deleted and another created, the newest is another one."""
    if expected.counts != found.counts:
        return False
    if expected.newest is None or found.newest is None:
        return True
    # Azure's services give times with different numbers of digits.
    return abs((expected.newest - found.newest).total_seconds()) < 1


def differs_from_spec(fleet: Fleet, found: VmSummary) -> bool:
    """Whether a fleet that has not been observed yet probably needs changes."""
    if fleet.absent:
        return bool(found.counts)
    running = sum(n for (_, power), n in found.counts.items() if power is PowerState.RUNNING)
    is_fixed = not any(pool.autoscale for pool in fleet.pools)
    return running < fleet.replicas or (is_fixed and running > fleet.replicas)


def has_other_spec(fleet: Fleet, set_tags: Mapping[str, str]) -> bool:
    """Whether the tags of a scale set say that it was last managed with another spec."""
    record = manager.parse(set_tags.get(MANAGER))
    return record is not None and not record.is_for(fleet.spec_digest)


def compared_tags(set_tags: Mapping[str, str]) -> dict[str, str]:
    """The tags of a scale set whose change is a reason for a pass. The daemon itself renews its record in idle passes."""
    return {name: value for name, value in set_tags.items() if name != MANAGER}


def needs_regular_passes(fleet: Fleet) -> bool:
    """Whether the plans of a fleet depend on health, metrics or the time of day, none of which a summary shows."""
    update = fleet.update
    by_health = fleet.repair or fleet.quorum or fleet.migration
    by_time = fleet.rebalance or update.windows or update.expire_after_days or fleet.suspensions
    expiring = fleet.limits.overrides or any(hold.until for hold in fleet.holds.values())
    return bool(by_health or by_time or expiring or any(pool.autoscale for pool in fleet.pools))
