"""Observes fleets once, for commands that change nothing: reads specs and makes a dry-run pass over each fleet."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.cli.handlers.load_specs import load_specs, select_fleets
from controller.cli.handlers.open_provider import open_provider
from controller.cli.handlers.pass_results import error_lines, exit_code
from controller.core.status.conditions import PassFacts, StopCause, conditions_after
from controller.engine.audit.reports import with_stored
from controller.engine.daemon.pass_facts import facts_of
from controller.engine.observe.addresses import group_of, read_groups
from controller.engine.observe.nat_ports import read_ports
from controller.engine.reconciler import reconcile_once
from controller.formats.views.fleet_view import NOT_SEEN, FleetView, UnseenFleet
from controller.formats.views.instance_facts import Endpoints
from controller.formats.views.observed_fleet import ObservedFleet
from providers.errors import ProviderError

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime
    from pathlib import Path

    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.exit_codes import Exit
    from controller.cli.output.printer import Printer
    from controller.core.acceptance.selector import Selector
    from controller.engine.pass_report import PassReport
    from controller.engine.setup.compose import Composition
    from controller.spec.compile import BrokenSpec
    from controller.spec.values import Fleet
    from providers.base import Provider


@dataclass(frozen=True, slots=True)
class ObservedFleets:
    """The result of observing several fleets. ``unseen`` are those that could not be observed."""

    fleet_views: tuple[FleetView, ...]
    unseen: tuple[UnseenFleet, ...]
    now: datetime
    code: Exit


def observe_fleets(  # noqa: PLR0913 -- optional parameters are keywords
    paths: Sequence[str],
    source: ProviderOptions,
    printer: Printer,
    *,
    names: Sequence[str] = (),
    of_instances: bool = False,
    selector: Selector | None = None,
    trail: Path | None = None,
    ports: bool = False,
    addresses: bool = False,
) -> ObservedFleets:
    """Read specs, observe their fleets once, and report errors on stderr.

    ``selector`` selects fleets by label. It includes invalid specs that may have the labels.
    ``of_instances``: a name can be followed by that of a VM. ``trail`` adds what was recorded with that audit trail.
    ``ports`` and ``addresses`` need further reads.
    """
    prepared = prepare(
        paths, source, printer, names=names, of_instances=of_instances, selector=selector
    )
    with open_provider(source, read_only=True, fleets=prepared.fleets) as composition:
        result, reports = composition.run(observe_prepared(prepared, composition))
        if trail is not None:
            simulated = source.provider != "azure"
            found = with_stored(prepared.fleets, reports, trail, simulated=simulated)
            result = replace(result, fleet_views=tuple(fleet_views_of(prepared.fleets, found)))
        if ports or addresses:
            views = _with_endpoints(result.fleet_views, composition.provider, printer, ports=ports)
            result = replace(result, fleet_views=composition.run(views))
    print_errors(reports, printer)
    return result


@dataclass(frozen=True, slots=True)
class Prepared:
    """The fleets to observe, and the invalid specs to report. ``faulty``: the exit code must be that of an error.

    ``unread`` are paths that could not be read, and may have more such fleets.
    """

    fleets: tuple[Fleet, ...]
    broken: tuple[BrokenSpec, ...]
    faulty: bool
    unread: tuple[str, ...] = ()


def prepare(
    paths: Sequence[str],
    source: ProviderOptions,
    printer: Printer,
    *,
    names: Sequence[str] = (),
    of_instances: bool = False,
    selector: Selector | None = None,
) -> Prepared:
    """Read specs and select fleets; errors in specs are reported on stderr. Raises ``CommandError``."""
    printer.message(f"evenkeel: {source.sentence}")
    specs = load_specs(paths, printer, names=names)
    fleets = select_fleets(specs, names, of_instances=of_instances)
    # For a fleet selected by name, errors in other specs do not matter.
    broken = () if names else specs.broken
    if selector is not None:
        fleets = tuple(fleet for fleet in fleets if selector.matches(fleet.labels))
        broken = tuple(one for one in broken if selector.may_match(one.labels))
    unread = () if names else specs.unread
    return Prepared(fleets, broken, specs.has_errors and not names, unread)


async def observe_prepared(
    prepared: Prepared, composition: Composition
) -> tuple[ObservedFleets, tuple[PassReport, ...]]:
    """Make one dry-run pass over each fleet."""
    fleets = prepared.fleets
    reports = await reconcile_once(
        fleets, composition.provider, composition.clock, dry_run=True, services=composition.services
    )
    now = composition.clock.now
    result = ObservedFleets(
        fleet_views=tuple(fleet_views_of(fleets, reports)),
        unseen=(*broken_fleets(prepared.broken, now), *_unseen(fleets, reports, now)),
        now=now,
        code=exit_code(reports, broken=prepared.faulty, detailed=False),
    )
    return result, reports


async def _with_endpoints(
    views: Sequence[FleetView], provider: Provider, printer: Printer, *, ports: bool
) -> tuple[FleetView, ...]:
    """Add the addresses of the VMs, with one read for each resource group, and perhaps their NAT ports."""
    refs = [view.observed_fleet.fleet.ref for view in views if view.observed_fleet.observed.members]
    by_group, failures = await read_groups(provider, refs)
    for sentence in failures:
        printer.message(f"evenkeel: warning: {sentence}")
    found = []
    for view in views:
        fleet, observed = view.observed_fleet.fleet, view.observed_fleet.observed
        endpoints = Endpoints(by_group.get(group_of(fleet.ref), {}))
        try:
            if ports:
                endpoints = replace(endpoints, ports=await read_ports(fleet, provider, observed))
        except ProviderError as error:
            printer.message(
                f"evenkeel: warning: the NAT ports of {fleet.title} cannot be read: {error}"
            )
        found.append(replace(view, endpoints=endpoints))
    return tuple(found)


def fleet_views_of(fleets: Sequence[Fleet], reports: Sequence[PassReport]) -> Iterator[FleetView]:
    """Return a view of each fleet that was observed."""
    for fleet, report in zip(fleets, reports, strict=True):
        if report.observed and report.plan and report.status:
            observed = ObservedFleet(fleet, report.observed)
            yield FleetView(
                observed,
                report.plan,
                report.status,
                deletions=report.deletions,
                decisions=report.decisions,
            )


def broken_fleets(broken: Sequence[BrokenSpec], now: datetime) -> Iterator[UnseenFleet]:
    """Return the fleets whose specs are invalid, with their conditions."""
    for one in broken:
        location = f"{one.file}:{one.line}"
        stop = StopCause("SpecBroken", f"its spec is invalid ({location})")
        history = conditions_after(None, PassFacts(spec_version=location, freeze=stop), now)
        yield UnseenFleet(one.name or location, "SpecBroken", history.conditions)


def _unseen(
    fleets: Sequence[Fleet], reports: Sequence[PassReport], now: datetime
) -> Iterator[UnseenFleet]:
    for fleet, report in zip(fleets, reports, strict=True):
        if report.plan is None:
            history = conditions_after(None, facts_of(report, fleet.spec_digest), now)
            yield UnseenFleet(report.fleet, NOT_SEEN, history.conditions)


def print_errors(reports: Sequence[PassReport], printer: Printer) -> None:
    """Report the errors of each fleet on stderr."""
    for report in reports:
        lines = list(error_lines(report))
        for number, line in enumerate(lines):
            first = "    " if number else f"evenkeel: {report.fleet}: "
            printer.message(printer.err.wrap(line, "    ", first=first))
