"""What a new OS disk needs to be set up like the first one. Azure keeps neither the custom data of a VM nor its password."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.suggestions import suggest
from controller.core.model.tags import created_from
from controller.core.rollout import versions
from providers.documents import mapping_in
from providers.operations import Reimage

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member


def request_for(context: PlanningContext, member: Member) -> Reimage | None:
    """Return the request with the data of the VM's own template; None if that is unknown."""
    storage = mapping_in(member.instance.document or {}, "storageProfile")
    if mapping_in(mapping_in(storage, "osDisk"), "diffDiskSettings"):
        return Reimage(is_ephemeral=True)
    # A change in place leaves the custom data as it is, so each template that the VM has parts of will do.
    fingerprints = () if member.adopted else versions.fingerprints_of(member)
    for template in versions.known_templates(context.fleet, context.observed):
        profile = mapping_in(template.document, "osProfile")
        if profile and any(created_from(template, one) for one in fingerprints):
            custom_data = str(profile.get("customData") or "")
            return Reimage(custom_data, needs_password=template.os == "Windows")
    return None


def obstacle(context: PlanningContext, member: Member) -> Blocked | None:
    """Return why a VM cannot get a new OS disk."""
    if request_for(context, member):
        return None
    words = (
        "a new OS disk needs the custom data that the VM was created with, and its template is not known; "
        f"use {suggest('replace', context.fleet.title, member.name)}"
    )
    return Blocked(Prevented.TEMPLATE_UNKNOWN, words, member.name)
