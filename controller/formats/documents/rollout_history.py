"""The document of ``rollout history``: the templates that a fleet has in its spec, on its VMs, or stored for a rollback."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.observed import Memory
from controller.core.model.tags import REVISION, created_from
from controller.core.plan import observe_context
from controller.core.rollout import advance, control, versions
from controller.core.rollout.progress import State, word
from controller.formats.text import whole_seconds

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member, Observed
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Fleet, Pool, PoolVersion
    from providers.base import Document, Json


def history_document(fleet: Fleet, observed: Observed) -> Document:
    """Return the templates of each pool, the one of the spec last."""
    context = observe_context(fleet, observed, Memory(), observed.observed_at)
    progress = advance.advance(context) if fleet.update.rolling else {}
    return {
        "fleet": fleet.title,
        "templates": [
            entry
            for pool in context.fleet.pools
            for entry in _entries(context, pool, progress.get(pool.name))
        ],
        "error": observed.versions_error or None,
    }


def _entries(context: PlanningContext, pool: Pool, progress: Progress | None) -> Iterator[Json]:
    members = [one for one in context.observed.managed if context.pools.get(one.name) is pool]
    stored, spec = context.observed.versions, versions.version_of(pool)
    proven = None
    if progress is not None and progress.has_earlier:
        proven = versions.find_version(stored, progress.good)
    named = [one.template for one in (spec, proven) if one]
    for tagged in versions.in_tags(members, pool.sizes):
        fingerprint = tagged.template.fingerprint
        if not any(created_from(template, fingerprint) for template in named):
            known = (one for one in stored if created_from(one.template, fingerprint))
            yield _entry(pool, next(known, tagged), members, "Older")
    if progress is None:
        yield _entry(pool, spec, members, "Spec")
        return
    if progress.has_earlier:
        can_undo = not control.refusal(context, control.Command.UNDO, pool.name)
        state = "InUse" if progress.state is State.ROLLED_BACK else "Previous"
        # Tags do not tell apart the VMs of two versions of one image.
        own = [] if progress.changes_image else members
        entry = _entry(pool, proven, own, state, progress.good_image)
        yield {**entry, "template": progress.good, "undoTarget": can_undo}
    state = "Paused" if progress.pause else word(progress.state)
    yield _entry(pool, spec, members, state, progress.image)


def _entry(
    pool: Pool, version: PoolVersion | None, members: list[Member], state: str, image: str = ""
) -> dict[str, Json]:
    template = version.template if version else None
    own = [one.instance for one in members if template and created_from(template, one.fingerprint)]
    first = min(own, key=lambda one: (one.created_at is None, one.created_at), default=None)
    reference = versions.image_of(template, image) if template else {}
    return {
        "pool": pool.name or None,
        "template": versions.digest_of(version) if version else None,
        "state": state,
        "inSpec": template is pool.template,
        "undoTarget": False,
        "image": ":".join(map(str, reference.values())) or None,
        "sizes": [one.name for one in version.sizes] if version else [],
        "vms": len(own),
        "firstVmAt": whole_seconds(first.created_at) if first and first.created_at else None,
        "revision": first.tags.get(REVISION) if first else None,
    }
