"""Which adopted VMs a rollout replaces, if the spec has ``adoptionPolicy: Replace``.

An adopted VM has no fingerprint, so it is compared field by field. Azure shows only a part of a VM: not its custom data, for
example. The rest is taken to be as the template had it when the policy began, which ``Progress.baseline`` identifies.
"""

from __future__ import annotations

import hashlib
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

from controller.core.lifecycle import drift
from controller.core.model.phrases import some
from controller.core.model.serials import serial_of
from controller.core.model.suggestions import suggest
from controller.core.rollout import versions
from controller.core.rollout.progress import State
from controller.spec.values import without_spelling
from providers.documents import mapping_in

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.model.steps import FieldDrift
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Fleet, Pool, Template
    from providers.base import Document


class Verdict(NamedTuple):
    """The adopted VMs that a rollout replaces, and those that are up to date. These prove nothing about the template."""

    outdated: list[Member]
    current: list[Member]


def with_baseline(context: PlanningContext, pool: Pool, progress: Progress) -> Progress:
    """Return the progress with a baseline for as long as adopted VMs take part in the rollouts of a pool."""
    takes_part = context.fleet.replaces_adopted and any(
        member.adopted for member in context.members_of(pool, context.by_phase.live)
    )
    if not takes_part:
        return replace(progress, baseline="") if progress.baseline else progress
    if progress.baseline:
        return progress
    # An edit that comes together with the policy counts, too.
    recorded = versions.find_version(context.observed.versions, progress.target) or pool
    # A restart that has reached all other VMs was not meant for those that join now.
    own = (vm for vm in (*context.observed.managed, *context.unclaimed) if not vm.adopted)
    is_restarting = any((serial_of(member.name) or 0) < progress.oldest for member in own)
    is_trying_version = progress.is_followed and progress.state is State.ROLLING
    oldest = progress.oldest if is_restarting or is_trying_version else 0
    return replace(progress, baseline=_digest(recorded.template), oldest=oldest)


def _digest(template: Template) -> str:
    return hashlib.sha256(without_spelling(_without_image(template))).hexdigest()[:6]


def _without_image(template: Template) -> Document:
    """Each VM shows its image, so an edit of that need not replace those that have it already."""
    storage = {**mapping_in(template.document, "storageProfile"), "imageReference": {}}
    return {**template.document, "storageProfile": storage, "plan": {}}


def judge(fleet: Fleet, pool: Pool, progress: Progress, members: Iterable[Member]) -> Verdict:
    """Compare the adopted ones of some VMs with the template. A rollback leaves them out: they never had the one that it gives up."""
    verdict = Verdict([], [])
    if not progress.baseline or progress.state is State.ROLLED_BACK:
        return verdict
    is_for_all = progress.oldest or _lacks_edit(pool, progress)
    for member in (member for member in members if member.adopted):
        is_outdated = is_for_all or _differences(fleet, pool, progress, member)
        (verdict.outdated if is_outdated else verdict.current).append(member)
    return verdict


def _lacks_edit(pool: Pool, progress: Progress) -> bool:
    return progress.baseline != _digest(pool.template)


def _differences(
    fleet: Fleet, pool: Pool, progress: Progress, member: Member
) -> tuple[FieldDrift, ...]:
    # Any version is `latest`, unless the fleet follows the versions of its image.
    return drift.of_adopted(fleet, pool, member, progress.image if fleet.update.image else "")


def why_outdated(context: PlanningContext, pool: Pool, progress: Progress, member: Member) -> str:
    """Name the fields in which an adopted VM differs; empty if only a restart replaces it."""
    reasons = []
    if fields := _differences(context.fleet, pool, progress, member):
        reasons.append(f"differs in {'; '.join(field.text for field in fields)}")
    if _lacks_edit(pool, progress):
        edited = ", ".join(_edited_parts(context, pool, progress)) or "the template"
        reasons.append(f"is older than an edit of {edited}")
    return f"it is adopted, and {', and '.join(reasons)}" if reasons else ""


def _edited_parts(context: PlanningContext, pool: Pool, progress: Progress) -> Iterator[str]:
    """Yield the parts of the template that were edited since the baseline, if that template is still stored."""
    stored = (version.template for version in context.observed.versions)
    before = next((template for template in stored if progress.baseline == _digest(template)), None)
    if before is not None:
        old, new = _without_image(before), _without_image(pool.template)
        yield from (part for part in sorted({*old, *new}) if old.get(part) != new.get(part))


def notes(context: PlanningContext, replaced: set[str]) -> Iterator[str]:
    """Say what the successors of adopted VMs do not get. ``replaced`` names the VMs that are replaced, now or later."""
    adopted = [vm.name for vm in context.by_phase.active if vm.adopted and vm.name in replaced]
    if adopted and context.fleet.replaces_adopted and not context.fleet.identity:
        yield (
            f"a new VM gets only what the template has: not the name, the static or public addresses or the disks of "
            f"{some(adopted)}. To keep an adopted VM, use {suggest('hold', context.fleet.title, adopted[0])}"
        )
