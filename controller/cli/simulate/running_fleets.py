"""What the simulations of a rollout and of a lost zone share: each begins with a fleet that matches its spec."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Protocol

from controller.cli.handlers.observe_fleets import print_errors
from controller.cli.handlers.open_provider import composed
from controller.cli.output.exit_codes import CommandError
from controller.cli.simulate.run_simulation import SECONDS_PER_HOUR
from controller.engine.converge import converge
from controller.formats.views.plan_rows import blocked_sentences

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Iterable, Mapping, Sequence

    from controller.cli.simulate.run_simulation import SimulateRequest
    from controller.engine.pass_report import PassReport
    from controller.engine.services import Services
    from controller.engine.setup.compose import Composition, Settings
    from controller.spec.values import Fleet
    from providers.base import Json

_SET_UP_SECONDS = 6 * SECONDS_PER_HOUR


class Record(Protocol):
    """What has happened to one fleet."""

    @property
    def last(self) -> PassReport | None:
        """The report of its last pass."""
        ...

    def entry(self) -> Json:
        """Return the facts as JSON."""
        ...


def in_own_regions[Run: Record](
    settings: Settings, runs: Iterable[Callable[[Composition], Coroutine[None, None, Run]]]
) -> list[Run]:
    """Make each run in a new region, so that its times do not depend on the others."""
    records = []
    for run in runs:
        with composed(settings) as composition:
            records.append(composition.run(run(composition)))
    return records


def as_simulated(request: SimulateRequest, fleet: Fleet) -> Fleet:
    """Return the fleet without ``idleFirst``, whose metric nothing reads here, and say what of its spec is not followed."""
    rules = [pool.autoscale for pool in fleet.pools if pool.autoscale]
    if any(one.schedules or one.off_hours for one in rules):
        words = "its schedules are not followed; the count stays at minReplicas"
        request.printer.message(f"evenkeel: warning: {fleet.title}: {words}")
    if not fleet.scale_in.idle_metric:
        return fleet
    words = "scaleIn.idleFirst is ignored; the times do not include waits for jobs"
    request.printer.message(f"evenkeel: warning: {fleet.title}: {words}")
    return replace(fleet, scale_in=replace(fleet.scale_in, idle_metric=""))


async def create_fleet(
    fleet: Fleet, composition: Composition, services: Services, *, before: str, without: str
) -> PassReport:
    """Make passes until a new fleet matches its spec. Raises ``CommandError``, with the event and the option to leave out."""
    created = await converge(
        [fleet],
        composition.provider,
        composition.clock,
        timeout_seconds=_SET_UP_SECONDS,
        on_pass=lambda _: None,
        services=services,
    )
    (report,) = created.reports
    if not report.converged:
        why = report.status.mismatch if report.status else next(iter(report.error_messages), "")
        causes = blocked_sentences(report.plan)[:1] if report.plan else []
        raise CommandError(
            f"{fleet.title} could not be created before {before}: {'; '.join([why, *causes])}",
            hint=f"to see why, simulate it without {without}",
        )
    return report


def print_records[Run: Record](
    request: SimulateRequest,
    records: Sequence[Run],
    lines: Callable[[Run], Iterable[str]],
    kind: str,
    more: Mapping[str, Json] | None = None,
) -> None:
    """Print the errors of the last passes, and the records as text or as a document of this kind with ``more`` keys."""
    printer = request.printer
    print_errors([one.last for one in records if one.last], printer)
    if printer.output == "text":
        printer.data("\n\n".join("\n".join(lines(one)) for one in records))
        return
    head: dict[str, Json] = {"apiVersion": "evenkeel/v1alpha1", "kind": kind, "seed": request.seed}
    printer.document({**head, **(more or {}), "fleets": [one.entry() for one in records]})
