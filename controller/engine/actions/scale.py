"""The action ``scale`` with an end: an override in ``evenkeel-replicas``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.autoscale import counts, overrides
from controller.core.model.autoscale import Override
from controller.core.model.tag_values import next_minute
from controller.engine.actions import instance_checks
from controller.engine.actions.changes import Change, Situation, outcome_word
from controller.engine.actions.requests import LONGEST, ActionError, ActionRequest, BadRequestError
from controller.formats.views.phrases import counted, moment
from controller.formats.views.pool_scaling import override_entry

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.context.planning_context import PlanningContext
    from controller.spec.values import Fleet, Pool


def decide(request: ActionRequest, situation: Situation) -> Change:
    """Return the new value of ``evenkeel-replicas``. Raises ``ActionError`` if the override is not possible, or not confirmed."""
    context, dry_run = situation.context, situation.is_dry_run
    pool = chosen_pool(context.fleet, request.pool)
    override = override_for(request, context)[1] if request.has_end else None
    previous = overrides.override_of(context, pool)
    consent = override and overrides.needed_consent(context, pool, override)
    if consent and not (request.is_confirmed or dry_run):
        raise ActionError(
            f"{subject_of(situation.spec, pool)} was not scaled: {consent}",
            hint="to delete them, add --yes",
        )
    result = "set" if override else "cancelled" if previous else "unchanged"
    result = outcome_word(result, dry_run=dry_run)
    outcome = f"override {result}" if override or previous else "there is no override"
    return Change(
        what=sentence(pool, override),
        headline=f"scale {subject_of(context.fleet, pool)}: {outcome}",
        tags=overrides.with_override(context, pool, override) if override or previous else {},
        warnings=tuple(warnings(context, pool, override)) if override else (),
        notes=tuple(_notes(request, situation, pool, override, previous)),
        document={
            "action": "scale",
            "fleet": context.fleet.title,
            "pool": pool.name or None,
            "dryRun": dry_run,
            "result": result,
            "override": override_entry(override),
            "previous": override_entry(previous),
        },
    )


def chosen_pool(fleet: Fleet, name: str | None) -> Pool:
    """Return the pool with a name, or the only one. Raises ``BadRequestError``."""
    found = [pool for pool in fleet.pools if name in {None, pool.name}]
    if len(found) == 1:
        return found[0]
    names = ", ".join(pool.name for pool in fleet.pools)
    raise BadRequestError(
        f"fleet {fleet.title} has {'several pools' if found else f'no pool {name}'}",
        hint=f"name one with --pool: {names}" if names else "leave out --pool",
    )


def subject_of(fleet: Fleet, pool: Pool) -> str:
    """Return the name of a fleet, with that of its pool if that has one."""
    return f"{fleet.title} (pool {pool.name})" if pool.name else fleet.title


def override_for(request: ActionRequest, context: PlanningContext) -> tuple[Pool, Override]:
    """Return the pool that a request names, and the override for it. Raises ``ActionError``."""
    pool, now = chosen_pool(context.fleet, request.pool), context.now
    end = request.end(now)
    if end is None:
        raise BadRequestError("an override needs an end time")
    if not now < end <= now + LONGEST:
        raise BadRequestError(
            f"the end must be in the next {LONGEST.days} days: it is now {moment(now)}"
        )
    override = Override(
        replicas=request.replicas or request.minimum or 0,
        until=next_minute(end),
        owner=request.person.name,
        reason=request.reason.strip(),
        is_minimum=request.minimum is not None,
    )
    if why := overrides.refusal(context, pool, override):
        subject = subject_of(context.fleet, pool)
        raise ActionError(f"{subject} cannot be scaled to {override.replicas}: {why}")
    return pool, override


def sentence(pool: Pool, override: Override | None) -> str:
    """Return what the audit trail says about an override, or about its end."""
    of_pool = f" of pool {pool.name}" if pool.name else ""
    return (
        f"sets an override{of_pool}: {_words(override)}"
        if override
        else f"ends the override{of_pool}"
    )


def warnings(context: PlanningContext, pool: Pool, override: Override) -> Iterator[str]:
    """Yield what a person should know before confirming an override."""
    if consent := overrides.needed_consent(context, pool, override):
        yield f"{consent}. No further approval is asked for."
    if previous := overrides.override_of(context, pool):
        yield f"This replaces the override of {previous.owner}: {_words(previous)}."


def _notes(
    request: ActionRequest,
    situation: Situation,
    pool: Pool,
    override: Override | None,
    previous: Override | None,
) -> Iterator[str]:
    before = situation.context
    if override:
        existing = counts.count_members(before.fleet, before.observed)[pool.name]
        yield f"It has {counted(existing, 'VM')}, and gets {_words(override)}."
        if added := counts.with_spare(before.fleet, pool, override.replicas) - override.replicas:
            yield f"spare: Zone adds {counted(added, 'VM')} to these."
        consent = overrides.needed_consent(before, pool, override)
        if consent and situation.is_dry_run and not request.is_confirmed:
            yield f"This needs --yes: {consent}."
    if previous:
        reason = f" ({previous.reason})" if previous.reason else ""
        yield f"The override of {previous.owner} was {_words(previous)}{reason}."
    if override or previous:
        written = pool.replicas - pool.spare
        spare = f" and {pool.spare} spare" * bool(pool.spare)
        rule = (
            "autoscale decides"
            if pool.autoscale
            else f"the spec's replicas ({written}{spare}) apply again"
        )
        yield f"After the override, {rule}. At most a quarter of the VMs is deleted in 15 minutes."
        yield from () if situation.is_dry_run else [instance_checks.next_pass(before)]


def _words(override: Override) -> str:
    least = "at least " * override.is_minimum
    return f"{least}{counted(override.replicas, 'VM')} until {moment(override.until)}"
