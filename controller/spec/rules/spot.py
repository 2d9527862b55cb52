"""Rules for Spot VMs."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity
from controller.spec.error_codes import Code
from controller.spec.rules.view import Finding, PoolView, pools_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.capacity import Spot
    from controller.spec.model.fleet import FleetDocument
    from controller.spec.model.template import Template


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the findings for the Spot settings of each pool."""
    for pool in pools_of(document):
        if pool.spot is None:
            continue
        yield from _mix(pool, pool.spot)
        if pool.template is not None:
            yield from _unsupported(pool, pool.spot, pool.template)


def _mix(pool: PoolView, spot: Spot) -> Iterator[Finding]:
    if 0 < pool.replicas <= spot.base_regular:
        yield Finding(
            Code.SPOT_BASE,
            pool.at("spot", "baseRegular"),
            f"`baseRegular` is {spot.base_regular} and covers all {pool.replicas} replicas, so no "
            "Spot VM is created",
            "reduce `baseRegular`, or remove `spot`",
            severity=Severity.WARNING,
            also=(pool.at("replicas"),),
        )


def _unsupported(pool: PoolView, spot: Spot, template: Template) -> Iterator[Finding]:
    also = (pool.at("spot"),)
    if template.terminate_notification is not None:
        yield Finding(
            Code.SPOT_REFUSES,
            pool.at("template", "terminateNotification"),
            "Azure sends no terminate notifications to Spot VMs",
            "remove it, or put the Regular VMs into a separate pool",
            ("Evictions are announced by the scheduled event Preempt, at most 30 seconds ahead.",),
            also=also,
            at_key=True,
        )
    if template.capacity_reservation_group is not None:
        yield Finding(
            Code.SPOT_REFUSES,
            pool.at("template", "capacityReservationGroup"),
            "Spot VMs cannot use capacity reservations",
            "remove it, or put the Regular VMs into a separate pool",
            also=also,
            at_key=True,
        )
    if template.os_disk.ephemeral is not None and spot.eviction_policy == "Deallocate":
        yield Finding(
            Code.SPOT_REFUSES,
            pool.at("template", "osDisk", "ephemeral"),
            "a VM with an ephemeral OS disk cannot be deallocated when it is evicted",
            "write `evictionPolicy: Delete`, or remove `ephemeral`",
            also=also,
            at_key=True,
        )
