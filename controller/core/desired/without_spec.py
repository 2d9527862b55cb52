"""Fleets that exist in a subscription although no spec names them. Their tags show them also to a daemon without its state."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.desired.claims import is_approved
from controller.core.model import manager, tags
from controller.core.model.steps import Blocked, Prevented
from controller.core.safety.approvals import second_fleet_token

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping
    from datetime import datetime

    from controller.core.model.observed import Observed
    from controller.spec.values import Controller, Fleet
    from providers.base import ScaleSetRef


def find(
    scale_sets: Mapping[ScaleSetRef, Mapping[str, str]],
    named: Collection[str],
    own: Controller | None,
    now: datetime,
) -> dict[str, str]:
    """Return the names of the fleets whose scale sets are not ``named``, by the id of the scale set in lower case.

    Fleets that another controller manages, and those that are being deleted, are left out.
    """
    return {
        ref.id.lower(): found.get(tags.FLEET, ref.name)
        for ref, found in scale_sets.items()
        if ref.id.lower() not in named
        and tags.is_owned(ref, found)
        and tags.TOMBSTONE not in found
        and not _is_managed_elsewhere(found, own, now)
    }


def block(fleet: Fleet, observed: Observed) -> Blocked | None:
    """Return why a new fleet waits for approval: it may be an existing one whose spec names another scale set now."""
    if not observed.same_name or any(is_approved(fleet, one) for one in observed.same_name):
        return None
    former = observed.same_name[0]
    detail = (
        f"a fleet {fleet.name} exists in scale set {former}, which no spec names. This spec would create a second fleet. "
        "Name that scale set in the spec, give the new fleet another name, or approve it with "
        f"`evenkeel/approve: {second_fleet_token(fleet, former)}`"
    )
    return Blocked(Prevented.APPROVAL, detail)


def _is_managed_elsewhere(found: Mapping[str, str], own: Controller | None, now: datetime) -> bool:
    record = manager.parse(found.get(tags.MANAGER))
    if record is None or not record.is_valid(now):
        return False
    return own is None or record.controller != own.id
