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
    from datetime import datetime

    from controller.spec.values import Fleet, Pool


def decide(request: ActionRequest, situation: Situation) -> Change:
    """Return the new value of ``evenkeel-replicas``. Raises ``ActionError`` if the override is not possible, or not confirmed."""
    context, dry_run = situation.context, situation.is_dry_run
    pool = chosen_pool(context.fleet, request.pool)
    override, previous = _override(request, context.now), overrides.override_of(context, pool)
    warnings = _checked(request, situation, pool, override) if override else []
    if override and previous:
        warnings.append(f"This replaces the override of {previous.owner}: {_words(previous)}.")
    of_pool = f" of pool {pool.name}" if pool.name else ""
    result = "set" if override else "cancelled" if previous else "unchanged"
    result = outcome_word(result, dry_run=dry_run)
    outcome = f"override {result}" if override or previous else "there is no override"
    return Change(
        what=f"sets an override{of_pool}: {_words(override)}"
        if override
        else f"ends the override{of_pool}",
        headline=f"scale {subject_of(context.fleet, pool)}: {outcome}",
        tags=overrides.with_override(context, pool, override) if override or previous else {},
        warnings=tuple(warnings),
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


def _override(request: ActionRequest, now: datetime) -> Override | None:
    end = request.end(now)
    if end is None:
        return None
    if not now < end <= now + LONGEST:
        raise BadRequestError(
            f"the end must be in the next {LONGEST.days} days: it is now {moment(now)}"
        )
    return Override(
        replicas=request.replicas or request.minimum or 0,
        until=next_minute(end),
        owner=request.person.name,
        reason=request.reason.strip(),
        is_minimum=request.minimum is not None,
    )


def _checked(
    request: ActionRequest, situation: Situation, pool: Pool, override: Override
) -> list[str]:
    """Return the warning about a large deletion. Raises ``ActionError``."""
    context, subject = situation.context, subject_of(situation.spec, pool)
    if why := overrides.refusal(context, pool, override):
        raise ActionError(f"{subject} cannot be scaled to {override.replicas}: {why}")
    consent = overrides.needed_consent(context, pool, override)
    if consent and not (request.is_confirmed or situation.is_dry_run):
        raise ActionError(f"{subject} was not scaled: {consent}", hint="to delete them, add --yes")
    return [f"{consent}. No further approval is asked for."] if consent else []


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
