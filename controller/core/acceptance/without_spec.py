"""Fleets that exist in a subscription although no spec names them. Their tags show them also to a daemon without its state."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.acceptance.claims import is_approved
from controller.core.model import manager, tags
from controller.core.model.reasons import Blocked, Prevented
from controller.core.protection.approval_tokens import second_fleet_token

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping
    from datetime import datetime

    from controller.core.model.observed import Observed
    from controller.spec.values import Controller, Fleet
    from providers.base import ScaleSetRef


@dataclass(frozen=True, slots=True)
class FoundFleet:
    """A fleet that no spec names. ``is_managed_elsewhere``: it has the valid record of another controller."""

    ref: ScaleSetRef
    name: str
    is_managed_elsewhere: bool


def find(
    scale_sets: Mapping[ScaleSetRef, Mapping[str, str]],
    named: Collection[str],
    own: Controller | None,
    now: datetime,
) -> dict[str, FoundFleet]:
    """Return the fleets whose scale sets are neither ``named`` nor being deleted, by the id of the scale set in lower case."""
    return {
        ref.id.lower(): FoundFleet(
            ref, found.get(tags.FLEET, ref.name), _is_managed_elsewhere(found, own, now)
        )
        for ref, found in scale_sets.items()
        if ref.id.lower() not in named and tags.is_owned(ref, found) and tags.TOMBSTONE not in found
    }


def shares_template(fleet: Fleet, other: Observed) -> bool:
    """Whether VMs of another fleet were created from a template of this spec.

    The record of a crashed predecessor looks like that of another team, but teams rarely share subnet, image and keys.
    """
    return any(
        tags.created_from(pool.template, member.fingerprint)
        for pool in fleet.pools
        for member in other.owned
    )


def block(fleet: Fleet, observed: Observed) -> Blocked | None:
    """Return why a new fleet waits for approval: it may be an existing one whose spec names another scale set now."""
    if not observed.same_name or any(is_approved(fleet, one) for one in observed.same_name):
        return None
    former = observed.same_name[0]
    detail = (
        f"a fleet {fleet.name} exists in scale set {former}, which no spec of this daemon names. If it is this fleet, "
        "name that scale set in the spec. To create a second fleet, give it another name, or approve it with "
        f"`evenkeel/approve: {second_fleet_token(fleet, former)}`"
    )
    return Blocked(Prevented.APPROVAL, detail)


def _is_managed_elsewhere(found: Mapping[str, str], own: Controller | None, now: datetime) -> bool:
    record = manager.parse(found.get(tags.MANAGER))
    if record is None or not record.is_valid(now):
        return False
    return own is None or record.controller != own.id
