"""Azure's SLA for the VMs that run now.

Azure guarantees that one of at least two VMs can be reached: 99.99 % if they are in different zones, 99.95 % if they are
in different fault domains. VMs of different pools cannot replace each other, so the worst pool decides. Spot VMs have no SLA.
"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import pairwise
from typing import TYPE_CHECKING

from controller.core.model.topology import FAULT_DOMAIN, REGION, ZONE, read_topology
from providers.base import Priority

if TYPE_CHECKING:
    from controller.core.model.observed import Member, Observed
    from controller.core.model.topology import Topology
    from controller.core.status.spec_match import Running
    from controller.spec.values import Fleet, Pool

_PERCENT = {ZONE: 99.99, FAULT_DOMAIN: 99.95}
_NAMES = {ZONE: "zone", FAULT_DOMAIN: "fault domain"}


@dataclass(frozen=True, slots=True)
class Sla:
    """Azure's SLA for the present placement of the VMs.

    ``percent`` is 99.99 or 99.95, None without an SLA or if it is unknown. ``worst_loss`` is the number of running VMs in
    the fullest zone or fault domain.
    """

    percent: float | None
    words: str
    worst_loss: int


def compute_sla(fleet: Fleet, observed: Observed, running: Running) -> Sla:
    """Return Azure's SLA for the ``running`` VMs of a fleet. ``fleet`` has the placement of the existing scale set."""
    topology = read_topology(fleet, observed.catalog)
    present = running.certain
    loss = max(topology.count(present).values(), default=0)
    if topology.kind == REGION:
        words = "SLA unknown: with max spreading Azure does not report where the VMs are"
        return Sla(None, words, loss)
    for pool in fleet.pools:
        members = [one for one in present if running.pools.get(one.name) is pool]
        if pool.count and (why := _lacks_sla(pool, members, topology)):
            where = f"pool {pool.name}: " if len(fleet.pools) > 1 else ""
            return Sla(None, f"no SLA: {where}{why}", loss)
    if not present:
        return Sla(None, "no SLA: no VM is ready", loss)
    percent, name = _PERCENT[topology.kind], _NAMES[topology.kind]
    has_spot = Priority.SPOT in {one.instance.priority for one in present}
    scope = " for the Regular VMs, none for Spot VMs" if has_spot else ""
    words = f"{percent} %{scope}; the failure of one {name} affects at most {loss} of {len(present)} VMs"
    return Sla(percent, words, loss)


def _lacks_sla(pool: Pool, members: list[Member], topology: Topology) -> str:
    """Say why the running VMs of a pool have no SLA; empty if they have one."""
    wanted = Priority.REGULAR
    regular = [one for one in members if one.instance.priority is wanted]
    if any(one != other for one, other in pairwise(map(topology.domain_of, regular))):
        return ""
    if members and not regular:
        return "Azure gives none for Spot VMs"
    kind = "Regular VMs" if pool.spot else "VMs"
    return f"it requires running {kind} in at least two {_NAMES[topology.kind]}s"
