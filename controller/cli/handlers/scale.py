"""The command ``scale``: an override in ``evenkeel-replicas``, or an edit of ``replicas``."""

from __future__ import annotations

import os
from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.cli.handlers.edit_spec import edit_errors, edit_spec
from controller.cli.handlers.fleet_context import context_of
from controller.cli.handlers.instance_checks import next_pass, print_outcome
from controller.cli.handlers.load_specs import select_one
from controller.cli.handlers.scale_set_tags import CommandOptions, TagChange, open_access
from controller.cli.output.exit_codes import CommandError, Exit
from controller.core.autoscale import counts, overrides
from controller.core.model.autoscale import Override
from controller.core.model.tag_values import next_minute
from controller.engine.actions.spec_changes import scaling
from controller.engine.system.users import person_of
from controller.formats.views.phrases import counted, moment
from controller.formats.views.pool_scaling import override_entry

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.spec.values import Fleet, Pool


@dataclass(frozen=True, slots=True, kw_only=True)
class ScaleRequest(CommandOptions):
    """The options of ``scale``. Exactly one of ``replicas``, ``minimum`` and ``cancel`` is set."""

    fleet: str
    replicas: int | None = None
    minimum: int | None = None
    seconds: float | None = None
    cancel: bool = False
    pool: str | None = None
    owner: str | None = None
    yes: bool = False


def scale_fleet(request: ScaleRequest) -> int:
    """Run the command, print the result, and return the exit code. Raises ``CommandError``."""
    fleet = select_one(request.load_specs(request.fleet), request.fleet)
    pool = _chosen_pool(fleet, request.pool)
    if request.seconds is None and request.replicas is not None:
        return _edit_replicas(request, fleet, pool, request.replicas)
    with open_access(request, "scale", always_recorded=True) as access:
        override = _override(request, access.composition.clock.now)
        subject = f" of pool {pool.name}" if pool.name else ""
        what = (
            f"sets an override{subject}: {_words(override)}"
            if override
            else f"ends the override{subject}"
        )
        change = TagChange(
            lambda context: _new_tags(request, context, pool.name, override),
            request.recording.sentence(what),
        )
        report = access.composition.run(access.change_tags(fleet, change))
    _print_result(request, context_of(fleet, report), pool.name, override)
    return Exit.DONE


def _chosen_pool(fleet: Fleet, name: str | None) -> Pool:
    found = [pool for pool in fleet.pools if name in {None, pool.name}]
    if len(found) == 1:
        return found[0]
    names = ", ".join(pool.name for pool in fleet.pools)
    raise CommandError(
        f"fleet {fleet.title} has {'several pools' if found else f'no pool {name}'}",
        hint=f"name one with --pool: {names}" if names else "leave out --pool",
        code=Exit.USAGE,
    )


def _edit_replicas(request: ScaleRequest, fleet: Fleet, pool: Pool, replicas: int) -> int:
    if pool.autoscale:
        raise CommandError(
            f"{_subject(fleet, pool.name)} has autoscale, so its spec has no replicas to edit",
            hint="add --for, such as --for 2h, or edit minReplicas and maxReplicas in the spec",
            code=Exit.USAGE,
        )
    with edit_errors():
        change = scaling(fleet, pool.name, replicas)
    return edit_spec(request, fleet, change)


def _override(request: ScaleRequest, now: datetime) -> Override | None:
    if request.seconds is None:
        return None
    return Override(
        replicas=request.replicas or request.minimum or 0,
        until=next_minute(now + timedelta(seconds=request.seconds)),
        owner=(request.owner or "").strip() or person_of(os.environ),
        reason=request.recording.reason.strip(),
        is_minimum=request.minimum is not None,
    )


def _new_tags(
    request: ScaleRequest, context: PlanningContext, name: str, override: Override | None
) -> dict[str, str]:
    """Return the new value of ``evenkeel-replicas``. Raises ``CommandError`` if the override is not possible, or not confirmed."""
    pool, subject = _pool(context, name), _subject(context.fleet, name)
    if override is None:
        return (
            overrides.with_override(context, pool, None)
            if overrides.override_of(context, pool)
            else {}
        )
    if why := overrides.refusal(context, pool, override):
        raise CommandError(f"{subject} cannot be scaled to {override.replicas}: {why}")
    consent = overrides.needed_consent(context, pool, override)
    if consent and not (request.yes or request.dry_run):
        raise CommandError(f"{subject} was not scaled: {consent}", hint="to delete them, add --yes")
    return overrides.with_override(context, pool, override)


def _print_result(
    request: ScaleRequest, before: PlanningContext, name: str, override: Override | None
) -> None:
    previous = overrides.override_of(before, _pool(before, name))
    result = "set" if override else "cancelled" if previous else "unchanged"
    result = f"would be {result}" if request.dry_run and (override or previous) else result
    headline = f"override {result}" if override or previous else "there is no override"
    document = {
        "action": "scale",
        "fleet": before.fleet.title,
        "pool": name or None,
        "dryRun": request.dry_run,
        "result": result,
        "override": override_entry(override),
        "previous": override_entry(previous),
    }
    notes = list(_notes(request, before, name, override, previous))
    print_outcome(
        request.printer, f"scale {_subject(before.fleet, name)}: {headline}", notes, document
    )


def _notes(
    request: ScaleRequest,
    before: PlanningContext,
    name: str,
    override: Override | None,
    previous: Override | None,
) -> Iterator[str]:
    pool = _pool(before, name)
    if override:
        existing = counts.count_members(before.fleet, before.observed)[name]
        yield f"It has {counted(existing, 'VM')}, and gets {_words(override)}."
        if added := counts.with_spare(before.fleet, pool, override.replicas) - override.replicas:
            yield f"spare: Zone adds {counted(added, 'VM')} to these."
        consent = overrides.needed_consent(before, pool, override)
        if consent and request.dry_run and not request.yes:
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
        yield from () if request.dry_run else [next_pass(before)]


def _words(override: Override) -> str:
    least = "at least " * override.is_minimum
    return f"{least}{counted(override.replicas, 'VM')} until {moment(override.until)}"


def _pool(context: PlanningContext, name: str) -> Pool:
    return next(pool for pool in context.fleet.pools if pool.name == name)


def _subject(fleet: Fleet, pool: str) -> str:
    return f"{fleet.title} (pool {pool})" if pool else fleet.title
