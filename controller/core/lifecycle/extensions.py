"""Extensions of running VMs: which one to install next, which are in progress, and which have failed.

Extensions are installed on a running VM one at a time, in the order of the template. The next one follows when Azure
shows the previous one as installed. A failed extension is not installed again until it is removed from the VM. If Azure
does not show the extensions of a VM, they are unknown, not missing.

Extensions often run scripts that are meant for the first boot. So a VM that was adopted gets none, and one that has had all
of them does not get back what a person removed.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.model.availability import is_provisioned
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.steps import Install, Operate
from controller.core.model.tags import created_from
from controller.core.protection.approvals import is_scale_in_unapproved
from controller.core.protection.locks import describe_scope, read_only_lock
from providers.base import Failure, Health, PowerState, ProvisioningState
from providers.documents import mappings_in

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member, Observed
    from controller.spec.values import Fleet, Pool, Template
    from providers.base import Document, Extension, Instance

_DEFAULT_CODE = "VMExtensionProvisioningError"
_FAILED = frozenset({ProvisioningState.FAILED, ProvisioningState.CANCELED})
_BUSY = frozenset(
    {ProvisioningState.CREATING, ProvisioningState.UPDATING, ProvisioningState.MIGRATING}
)


class ExtensionState(StrEnum):
    """Progress of extension installation on one VM."""

    UNKNOWN = "Unknown"
    COMPLETE = "Complete"
    DUE = "Due"
    IN_PROGRESS = "InProgress"
    FAILED = "Failed"
    NOT_RUNNING = "NotRunning"


@dataclass(frozen=True, slots=True)
class ExtensionProgress:
    """The first extension that is not installed, with its state, and how many are ``installed`` before it."""

    state: ExtensionState
    extension: str = ""
    installed: int = 0


_NONE_WANTED = ExtensionProgress(ExtensionState.COMPLETE)


def template_extensions(pool: Pool) -> tuple[tuple[str, Document], ...]:
    """Return the name and ARM properties of each extension of a pool, in the order of installation."""
    return extensions_in(pool.template)


def extensions_of(pool: Pool, member: Member) -> tuple[tuple[str, Document], ...]:
    """Return the extensions of the template that a VM was created from; those of its pool if that is unknown."""
    return extensions_in(member.template or pool.template)


def extensions_in(template: Template) -> tuple[tuple[str, Document], ...]:
    """Return the name and ARM properties of each extension of a template, in the order of installation."""
    if "extensions" not in template.document:
        return ()
    return tuple(
        (name, properties)
        for row in mappings_in(template.document, "extensions")
        if isinstance(name := row.get("name"), str)
        and isinstance(properties := row.get("properties"), Mapping)
    )


def has_health_extension(template: Template) -> bool:
    """Whether the VMs of a template report the health of their application."""
    return bool(_health_extensions(template))


def shows_health_extension(template: Template, instance: Instance) -> bool:
    """Whether a VM has an extension with the name of the health extension of a template."""
    names = _health_extensions(template)
    return any(extension.name.lower() in names for extension in instance.extensions or ())


def _health_extensions(template: Template) -> list[str]:
    return [
        name.lower()
        for name, properties in extensions_in(template)
        if str(properties.get("type", "")).lower().startswith("applicationhealth")
    ]


def built_from(pool: Pool, member: Member) -> Template | None:
    """Return the template that a VM was created from; None if it was adopted, or its template is not stored."""
    template = member.template or pool.template
    is_known = member.fingerprint is None or created_from(template, member.fingerprint)
    return template if is_known and not member.adopted else None


def as_owned_by(fleet: Fleet, observed: Observed) -> Observed:
    """Return the observation as far as the spec owns it, so that the extensions of others change no phase.

    A failed extension that the template of the VM's pool does not have is marked as foreign; on a failed VM, any such extension.
    Without a health extension in that template, the report of another one is left out.
    """
    changed = {
        member.name: owned
        for member in observed.members
        if member.instance.extensions and not member.is_normal
        if (owned := _as_owned(fleet, member)) is not member
    }
    if not changed:
        return observed
    members = tuple(changed.get(member.name, member) for member in observed.members)
    return replace(observed, members=members)


def _as_owned(fleet: Fleet, member: Member) -> Member:
    # A VM whose tag names no pool of the spec may come to belong to any.
    pools = [pool for pool in fleet.pools if pool.name == member.pool] or fleet.pools
    own = {name.lower() for pool in pools for name, _ in extensions_in(pool.template)}
    has_failed = member.instance.provisioning_state in _FAILED

    def marked(found: Extension) -> Extension:
        is_foreign = found.name.lower() not in own and (has_failed or found.state in _FAILED)
        is_dropped = is_foreign and not fleet.update.rolling
        return replace(found, is_foreign=is_foreign, is_dropped=is_dropped)

    shown = tuple(map(marked, member.instance.extensions or ()))
    asks_for_health = any(has_health_extension(pool.template) for pool in pools)
    health = member.instance.health if asks_for_health else Health.UNKNOWN
    if shown == member.instance.extensions and health is member.instance.health:
        return member
    return replace(member, instance=replace(member.instance, extensions=shown, health=health))


def extension_progress(pool: Pool, member: Member) -> ExtensionProgress:
    """Return the progress of a VM with the extensions of its pool.

    If the template of a VM is earlier and not stored, a new VM gets those of the spec. For any other the progress is unknown.
    """
    wanted = extensions_of(pool, member)
    if not wanted or member.adopted:
        return _NONE_WANTED
    shown = member.instance.extensions
    if shown is None or not (member.is_new or built_from(pool, member)):
        return ExtensionProgress(ExtensionState.UNKNOWN)
    present = {extension.name.lower(): extension for extension in shown}
    for number, (name, _) in enumerate(wanted):
        found = present.get(name.lower())
        # A dropped one is never tried again, so the VM does not wait for it.
        is_removed = member.set_up if found is None else found.is_dropped
        state = ExtensionState.COMPLETE if is_removed else _state_of(member.instance, found)
        if state is not ExtensionState.COMPLETE:
            return ExtensionProgress(state, name, number)
    return ExtensionProgress(ExtensionState.COMPLETE, installed=len(wanted))


def removed(pool: Pool, member: Member) -> tuple[str, ...]:
    """Return the extensions of the template that a person removed from a VM after it had all of them."""
    shown = member.instance.extensions
    is_current = created_from(pool.template, member.fingerprint) and not member.adopted
    if shown is None or not is_current or not member.set_up:
        return ()
    present = {extension.name.lower() for extension in shown}
    return tuple(name for name, _ in template_extensions(pool) if name.lower() not in present)


def failed(instance: Instance) -> tuple[Extension, ...]:
    """Return the failed extensions of a VM."""
    return tuple(one for one in instance.extensions or () if one.state in _FAILED)


def failure_of(instance: Instance) -> Failure | None:
    """Return why the first failed extension of the spec failed on a VM, with its name; None if none has failed."""
    found = [extension for extension in failed(instance) if not extension.is_foreign]
    if not found:
        return None
    failure = found[0].failure or Failure(_DEFAULT_CODE, "Azure gives no reason")
    return replace(failure, message=f"extension {found[0].name}: {failure.message}")


def concerned(context: PlanningContext) -> Sequence[Member]:
    """Return the active VMs, except those that certainly neither have nor need an extension."""
    active = context.by_phase.active
    if any(map(template_extensions, context.fleet.pools)):
        return active
    return [one for one in active if one.instance.extensions or one.template]


def install(context: PlanningContext, draft: PlanDraft) -> None:
    """Add a step for each running VM that lacks an extension, and list VMs with an installation in progress."""
    going = (member for member in draft.deleted if not _may_stay(context, draft, member))
    excluded = {
        member.name for member in (*going, *context.adopting, *context.by_phase.creating)
    } | {step.instance for step in draft.steps if isinstance(step, Operate)}
    for member in concerned(context):
        if member.name not in excluded and install_next(context, draft, member):
            draft.installing.append(member.name)


def _may_stay(context: PlanningContext, draft: PlanDraft, member: Member) -> bool:
    """Whether the deletion of a VM waits for an approval. It may never come, so the VM is not left half set up."""
    admitted = draft.admitted.get(member.name)
    is_scaled_in = admitted is not None and admitted.reason is Reason.SCALE_IN
    return is_scaled_in and is_scale_in_unapproved(context)


def install_next(context: PlanningContext, draft: PlanDraft, member: Member) -> bool:
    """Add a step if an extension of a VM is due. Return whether an earlier installation is in progress."""
    progress = extension_progress(context.pools[member.name], member)
    if progress.state is ExtensionState.DUE:
        _add_install(context, draft, member, progress)
    return progress.state is ExtensionState.IN_PROGRESS


def _add_install(
    context: PlanningContext, draft: PlanDraft, member: Member, progress: ExtensionProgress
) -> None:
    ref = context.fleet.ref
    lock = read_only_lock(ref.instance_id(member.name), context.observed.locks)
    if lock is not None:
        detail = f"{lock.level} lock {describe_scope(ref, lock.scope)} prevents the installation of {progress.extension}"
        draft.blocked.append(Blocked(Prevented.LOCKED, detail, member.name))
        return
    total = len(extensions_of(context.pools[member.name], member))
    number = progress.installed + 1
    why = f"{progress.extension} is missing (extension {number} of {total} in the template)"
    draft.add_step(Install(member.name, progress.extension, Reason.EXTENSION_MISSING, why))


def _state_of(instance: Instance, found: Extension | None) -> ExtensionState:
    if found is None:
        return _when_missing(instance)
    if found.state in _FAILED:
        return ExtensionState.FAILED
    if found.state is None:
        # A list may contain an extension without its state. It is not missing.
        return (
            ExtensionState.IN_PROGRESS
            if instance.provisioning_state in _BUSY
            else ExtensionState.COMPLETE
        )
    return (
        ExtensionState.COMPLETE
        if found.state is ProvisioningState.SUCCEEDED
        else ExtensionState.IN_PROGRESS
    )


def _when_missing(instance: Instance) -> ExtensionState:
    if instance.provisioning_state in _BUSY:
        return ExtensionState.IN_PROGRESS
    running = instance.power_state is PowerState.RUNNING
    return (
        ExtensionState.DUE if is_provisioned(instance) and running else ExtensionState.NOT_RUNNING
    )
