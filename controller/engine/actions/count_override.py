"""The action that scales a pool until a given time: an override in a tag of its scale set."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.autoscale import overrides
from controller.core.model.autoscale import Override
from controller.core.model.tag_values import with_value
from controller.engine.actions.proposals import ActionError
from controller.formats.views.phrases import counted, moment

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Observed
    from controller.engine.actions.proposals import ActionRequest
    from controller.spec.values import Pool

LONGEST = timedelta(days=90)


def override_for(request: ActionRequest, context: PlanningContext) -> tuple[Pool, Override]:
    """Return the override that a request asks for, and its pool. Raises ``ActionError``."""
    pool = next((one for one in context.fleet.pools if one.name == request.pool), None)
    if pool is None:
        raise ActionError(f"fleet {context.fleet.title} has no pool {request.pool!r}")
    if request.until is None:
        raise ActionError("the number of VMs is autoscaled, so an override needs an end time")
    if not context.now < request.until <= context.now + LONGEST:
        raise ActionError(
            f"the end must be in the next {LONGEST.days} days: it is now {moment(context.now)}"
        )
    until = request.until.replace(second=0)
    override = Override(request.replicas, until, request.person.name, request.reason)
    if why := overrides.refusal(context, pool, override):
        raise ActionError(f"it cannot be scaled to {request.replicas}: {why}")
    return pool, override


def sentence(pool: Pool, override: Override) -> str:
    """Return what the audit trail says about an override."""
    subject = f" of pool {pool.name}" if pool.name else ""
    count = counted(override.replicas, "VM")
    return f"sets an override{subject}: {count} until {moment(override.until)}"


def warnings(context: PlanningContext, pool: Pool, override: Override) -> Iterator[str]:
    """Yield what a person should know before confirming an override."""
    if consent := overrides.needed_consent(context, pool, override):
        yield f"{consent}. No further approval is asked for."
    if previous := overrides.override_of(context, pool):
        yield f"This replaces the override of {previous.owner}: {counted(previous.replicas, 'VM')} until {moment(previous.until)}."


def with_tags(observed: Observed, values: Mapping[str, str]) -> Observed:
    """Return an observation as it would be after the scale set has got these values. Raises ``ActionError``."""
    if observed.scale_set is None:
        raise ActionError("the scale set does not exist yet")
    tags = dict(observed.scale_set.tags)
    for name, text in values.items():
        tags = with_value(tags, name, text)
    # Counts that the pass has decided from the old tag would hide the new one.
    return replace(observed, scale_set=replace(observed.scale_set, tags=tags), decided_counts=None)
