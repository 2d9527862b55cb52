"""How an edit of a template or of sizes starts a rollout."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.model.phase import Answer
from controller.core.records import versions
from controller.core.records.progress import Pause, Progress, State, key_of_pool, read_progress
from controller.core.rollout import members

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.spec.values import Pool


@once_per_context
def after_edits(context: PlanningContext) -> Mapping[str, Progress]:
    """Return the recorded progress of each pool, or a new rollout if it was edited since; empty if the spec wants no rollouts.

    A scale set that does not exist yet has one as well: it is created with the tag, so that an edit before the second pass is
    seen as one.
    """
    if not context.fleet.update.rolling:
        return {}
    known = read_progress(context.observed)
    return {pool.name: _after_edit(context, pool, known) for pool in context.fleet.pools}


def _after_edit(context: PlanningContext, pool: Pool, known: Mapping[str, Progress]) -> Progress:
    key, version = key_of_pool(pool.name), versions.version_of(pool)
    before = known.get(key) or _of_former_name(context, pool, known)
    if before is None:
        return Progress(key, versions.digest_of(version), State.IDLE)
    if versions.has_digest(version, before.target):
        return before
    good, good_image = last_proven(context, pool, before)
    present = members.staying(context, pool)
    started = Progress(
        key=key,
        target=versions.digest_of(version),
        state=State.ROLLING,
        pause=Pause.ASKED if before.pause is Pause.ASKED else None,
        good=good,
        first=context.open_serials.serials.next,
        good_image=good_image,
        is_new=not any(members.is_updated(pool, one) for one in present),
    )
    passed = len(context.fleet.update.steps) + 1
    if versions.has_digest(version, good):
        # The edit was undone. The template is proven, so it needs no steps.
        return replace(started, target=good, step=passed, image=good_image, is_new=False)
    if present and not members.outdated(context, pool, started):
        return replace(started, state=State.DONE, step=passed)
    return started


def last_proven(context: PlanningContext, pool: Pool, progress: Progress) -> tuple[str, str]:
    """Return the digest of the template and sizes to return to if the next rollout fails, and the version of its image."""
    target, good = (progress.target, progress.image), (progress.good, progress.good_image)
    if progress.state is State.DONE:
        return target
    serving = _serving_by_version(context, pool, progress)
    if progress.state is State.IDLE:
        # After the tags were lost, the spec may have a template that was never proven.
        most = max(serving, key=lambda one: (serving[one], one == progress.target), default="")
        return (most, "") if serving[most] > serving[progress.target] else target
    has_passed = progress.step >= len(context.fleet.update.steps) and not progress.has_failed
    is_proven = has_passed and serving[progress.target] > serving[progress.good]
    return target if is_proven else good


def _serving_by_version(context: PlanningContext, pool: Pool, progress: Progress) -> Counter[str]:
    """Count the serving VMs by the digest of each known template and sizes."""
    serving = [
        one for one in members.staying(context, pool) if context.health[one.name] is Answer.YES
    ]
    found: Counter[str] = Counter()
    for version in context.observed.versions:
        recorded = (
            one for one in (progress.target, progress.good) if versions.has_digest(version, one)
        )
        digest = next(recorded, versions.digest_of(version))
        found[digest] = sum(members.is_updated(version, one) for one in serving)
    return found


def _of_former_name(
    context: PlanningContext, pool: Pool, known: Mapping[str, Progress]
) -> Progress | None:
    """Return the progress of a renamed pool, whose VMs have a tag with its former name."""
    names = Counter(one.pool or "" for one in members.staying(context, pool))
    former = (known.get(key_of_pool(name)) for name, _ in names.most_common())
    found = next((one for one in former if one is not None), None)
    return replace(found, key=key_of_pool(pool.name)) if found else None
