"""The command ``simulate --rollout``: creates fleets from earlier specs, then changes them to the present ones."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

from controller.cli.handlers.load_specs import load_specs, select_fleets
from controller.cli.handlers.removed_specs import fleets_in
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.screen import Paint
from controller.cli.simulate.rollout_bound import region_times
from controller.cli.simulate.rollout_record import RolloutRecord
from controller.cli.simulate.run_simulation import SECONDS_PER_HOUR, services_of, settings_of
from controller.cli.simulate.running_fleets import (
    as_simulated,
    create_fleet,
    in_own_regions,
    print_records,
)
from controller.core.acceptance.accepted_specs import key_of
from controller.core.lifecycle.extensions import has_health_extension
from controller.core.model.steps import Create, Operate
from controller.core.rollout import versions
from controller.engine.converge import converge
from controller.spec.digest import fingerprints
from providers.base import InstallExtension, SetUserData
from providers.simulated.world.scenario import BadTemplate, TemplateOutcome

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from controller.cli.simulate.run_simulation import SimulateRequest
    from controller.core.model.steps import Plan
    from controller.engine.pass_report import PassReport
    from controller.engine.setup.compose import Composition
    from controller.engine.system.clock import DaemonClock
    from controller.spec.values import Fleet, Pool
    from providers.base import Provider

_WITHOUT_HEALTH = (
    "Without template.health, only a VM that does not boot counts as failed. "
    "If only the application fails, there is no rollback, and all VMs get the template."
)
_OTHER_DATA = "ZWFybGllcg=="


@dataclass(frozen=True, slots=True)
class Edit:
    """Where the earlier specs are: at ``paths``, or in the git commit ``base``. ``fails``: the new templates are broken."""

    paths: tuple[str, ...] = ()
    base: str | None = None
    fails: bool = False


@dataclass(slots=True)
class _SkippingClock:
    """Lengthens the pause after a pass that only waits for a window or a bake time. A pass each minute would take long for days."""

    inner: DaemonClock
    end: float
    _skip: float = 0.0

    @property
    def now(self) -> datetime:
        """The time of the region."""
        return self.inner.now

    @property
    def elapsed(self) -> float:
        """The seconds since the start."""
        return self.inner.elapsed

    def note(self, report: PassReport) -> None:
        """Choose the pause after a pass."""
        plan, status = report.plan, report.status
        if (
            plan is None
            or status is None
            or report.changed
            or report.in_flight
            or status.ready < plan.observed
        ):
            return
        waits = [(one - self.now).total_seconds() for one in plan.continues_at if one > self.now]
        self._skip = min(min(waits, default=0.0), SECONDS_PER_HOUR, self.end - self.elapsed)

    async def sleep(self, seconds: float) -> None:
        """Let time pass."""
        seconds, self._skip = max(seconds, self._skip), 0.0
        await self.inner.sleep(seconds)


def simulate_rollout(request: SimulateRequest, edit: Edit) -> int:
    """Run the simulation, print the result, and return the exit code. Raises ``CommandError``."""
    printer, settings = request.printer, settings_of(request)
    specs = load_specs(request.paths, printer)
    pairs = list(_pairs(request, edit, select_fleets(specs, ())))
    if not pairs:
        raise CommandError("there is no rollout to simulate")
    runs = (partial(_roll_out, *pair, hours=request.hours, fails=edit.fails) for pair in pairs)
    records = in_own_regions(settings, runs)
    print_records(request, records, lambda one: _lines(one, request, edit), "RolloutSimulation")
    expected = {"Done", "RolledBack", "Paused"} if edit.fails else {"Done"}
    return (
        Exit.DONE
        if all(one.result in expected for one in records) and not specs.has_errors
        else Exit.ERROR
    )


def _pairs(
    request: SimulateRequest, edit: Edit, fleets: Sequence[Fleet]
) -> Iterator[tuple[Fleet, Fleet]]:
    """Yield the earlier and the present spec of each fleet with a rollout, and say why the others have none."""
    earlier = {key_of(one): one for one in _earlier(request, edit)}
    for fleet in fleets:
        before = (
            earlier.get(key_of(fleet))
            if edit.paths or edit.base
            else replace(fleet, pools=tuple(map(_other, fleet.pools)))
        )
        if not fleet.update.rolling:
            why = (
                "its update.type is OnDelete"
                if fleet.update.is_given
                else "its spec has no update; add `update: {}`"
            )
        elif fleet.absent or fleet.suspended:
            why = "its spec suspends or removes it"
        elif before is None or before.absent:
            why = "no earlier spec has its scale set"
        elif _digests(before) == _digests(fleet):
            why = "its templates and sizes are unchanged"
        else:
            yield replace(before, name=fleet.name, suspended=False), as_simulated(request, fleet)
            continue
        request.printer.message(f"evenkeel: {fleet.title} has no rollout: {why}")


def _digests(fleet: Fleet) -> dict[str, str]:
    return {pool.name: versions.digest_of(versions.version_of(pool)) for pool in fleet.pools}


def _earlier(request: SimulateRequest, edit: Edit) -> Sequence[Fleet]:
    if edit.base:
        return [fleet for path in request.paths for fleet in fleets_in(edit.base, path)]
    return select_fleets(load_specs(edit.paths, request.printer), ()) if edit.paths else ()


def _other(pool: Pool) -> Pool:
    """Return the pool with other first-boot data, which only a new VM can get."""
    document = pool.template.document
    profile = document.get("osProfile")
    document = {
        **document,
        "osProfile": {
            **(profile if isinstance(profile, Mapping) else {}),
            "customData": _OTHER_DATA,
        },
    }
    current, exact, earlier = fingerprints(document)
    template = replace(
        pool.template,
        document=document,
        fingerprint=current,
        exact_fingerprint=exact,
        earlier_fingerprints=earlier,
    )
    return replace(pool, template=template)


async def _roll_out(
    before: Fleet, after: Fleet, composition: Composition, *, hours: float, fails: bool
) -> RolloutRecord:
    provider, clock = composition.provider, composition.clock
    services = services_of(composition)
    await create_fleet(before, composition, services, before="its rollout", without="a rollout")

    def break_new(fleet: Fleet, planned: PassReport, inner: Provider) -> Provider:
        if composition.region is not None and planned.plan is not None:
            composition.region.add(*_faults(before, fleet, planned.plan))
        return inner

    startup = composition.region.scenario.startup if composition.region else 0.0
    record, skipping = (
        RolloutRecord(after, clock.now, times=None if fails else region_times(startup)),
        _SkippingClock(clock, clock.elapsed + hours * SECONDS_PER_HOUR),
    )

    def on_pass(report: PassReport) -> None:
        record.add(report)
        skipping.note(report)

    await converge(
        [after],
        provider,
        skipping,
        timeout_seconds=hours * SECONDS_PER_HOUR,
        on_pass=on_pass,
        wrap_provider=break_new if fails else None,
        services=services,
    )
    return record


def _faults(before: Fleet, after: Fleet, plan: Plan) -> Iterator[BadTemplate]:
    """Yield what breaks the VMs to which a plan gives a new template, and no others."""
    earlier, present = _digests(before), _digests(after)
    rolling = {
        one.pool
        for one in plan.rollouts
        if not one.is_rolled_back and earlier.get(one.pool) != present[one.pool]
    }
    pools = {pool.name: pool for pool in after.pools}
    in_place = {one.instance for one in plan.disruptions if one.pool in rolling}
    for step in plan.steps:
        if isinstance(step, Create) and step.pool in rolling and not step.version:
            # Without a health extension, Azure shows only a failed creation.
            outcome = (
                TemplateOutcome.NEVER_HEALTHY
                if has_health_extension(pools[step.pool].template)
                else TemplateOutcome.PROVISIONING_FAILS
            )
            yield BadTemplate(contains=step.instance, outcome=outcome)
        elif isinstance(step, Operate) and step.instance in in_place:
            yield from (BadTemplate(contains=text) for text in _new_texts(before, step))


def _new_texts(before: Fleet, step: Operate) -> list[str]:
    """Return a text that a VM has after a request of a change in place, and that no earlier template has."""
    known = json.dumps([pool.template.document for pool in before.pools], ensure_ascii=False)
    match step.request:
        case SetUserData(user_data=text):
            found = [text]
        case InstallExtension(document=document):
            found = [
                json.dumps({key: value}, ensure_ascii=False)[1:-1]
                for key, value in document.items()
            ]
        case _:
            found = []
    return [text for text in found if text not in known]


def _lines(record: RolloutRecord, request: SimulateRequest, edit: Edit) -> Iterator[str]:
    screen = request.printer.out
    changes = dict.fromkeys(change for one in record.timeline for change in one.rollout.changes)
    what = ", ".join(changes) if edit.paths or edit.base else "all VMs are replaced"
    yield screen.paint(
        screen.wrap(
            f"{record.fleet.title}: {what or 'edited'}{'; the new template fails' * edit.fails}",
            "  ",
            first="",
        ),
        Paint.STRONG,
    )
    yield from record.timeline_lines(screen)
    yield from record.summary_lines(screen)
    if edit.fails and not all(has_health_extension(one.template) for one in record.fleet.pools):
        yield screen.wrap(_WITHOUT_HEALTH, "    ", first="  ")
