"""The command ``demo``: shows plans and progress of three fleets, with the same code as every other command."""

from __future__ import annotations

import re
import sys
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

import controller
from controller.cli.handlers.load_specs import read_specs
from controller.cli.handlers.observe_fleets import fleet_views_of
from controller.cli.handlers.rollout_status import status_of
from controller.cli.output.exit_codes import CommandError
from controller.cli.output.plan_text import fleet_head, plan_text, summary_lines
from controller.cli.output.progress import LineProgress
from controller.cli.output.rollout_text import status_lines
from controller.cli.output.screen import Paint
from controller.cli.output.zone_picture import current_rows, draw, legend, planned_rows
from controller.cli.simulate.rollout_record import RolloutRecord
from controller.core.model.suggestions import shell_command
from controller.engine.converge import EndReason, converge
from controller.engine.reconciler import reconcile_once
from controller.engine.setup.services import simulation_services
from controller.engine.system import event_loop
from controller.formats.views.observed_fleet import ObservedFleet
from controller.formats.views.plan_rows import PlanView, spread_sentence
from controller.sources.first_boot_files import read_referenced_file
from controller.spec.compile import compile_specs
from controller.spec.yaml.source import SourceFile
from providers.base import LockLevel
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region import SimulatedRegion

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.cli.output.printer import Printer
    from controller.cli.output.zone_picture import DomainRow
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet

SPECS = ("web.yaml", "quorum.yaml", "workers.yaml")
SEED = 7
START = datetime(2026, 1, 5, 9, 0, tzinfo=UTC)
TIMEOUT_SECONDS = 3600.0
SCALED_IN_BY = 3
DISK_SIZES = (64, 128)


def run_demo(printer: Printer) -> bool:
    """Run the demo, and return whether its fleets have converged."""
    return event_loop.run(Demo(printer).run())


class Demo:
    """One run of the demo, with its region and the current specs of its fleets."""

    def __init__(self, printer: Printer) -> None:
        self._printer = printer
        # Lines instead of a live view, so that the whole run remains readable.
        self._screen = replace(printer.out, live=False)
        self._region = SimulatedRegion.fresh(START, seed=SEED)
        self._provider = SimulatedProvider(self._region)
        self._services = simulation_services(self._region.clock)
        self._fleets = list(demo_fleets())
        self._locked = ""

    async def run(self) -> bool:
        """Run the demo, and return whether all fleets converged."""
        self._plan_all(await self._observe())
        self._say(
            "In the progress below, the first column is the elapsed time, and 0/6 means that none of 6 VMs "
            "is ready. Each letter is one VM: R is Regular, S is Spot, r and s are being created, and H "
            "must not be deleted because the spec has a hold on it."
        )
        created = await self._converge(self._fleets, "specs/")
        await self._scale_in_around_lock()
        scaled_in = await self._converge(self._fleets[:1], f"specs/{SPECS[0]}")
        self._show_result(await self._observe())
        return await self._roll_out() and created and scaled_in

    def _plan_all(self, reports: Sequence[PassReport]) -> None:
        names = ", ".join(fleet.name for fleet in self._fleets)
        self._say(
            f"Three specs describe three fleets of VMs: {names}. None of them exists yet. "
            "The Azure region is simulated in memory; everything else is the real controller."
        )
        self._command("reconcile specs/ --dry-run")
        views = self._views(reports)
        self._lines([plan_text(views[:1], self._screen)])
        self._say("The other two fleets, without details:")
        for view in views[1:]:
            self._lines(
                [
                    *fleet_head(view, self._screen),
                    *draw(planned_rows(view.plan, view.observed_fleet), self._screen),
                    "",
                ]
            )

    async def _converge(self, fleets: Sequence[Fleet], path: str) -> bool:
        self._command(f"reconcile {path} --until-converged")
        named = {fleet.name: fleet for fleet in fleets}
        progress = LineProgress(named, self._screen, self._printer.data, self._region.clock.now)
        ended = await converge(
            fleets,
            self._provider,
            self._region.clock,
            timeout_seconds=TIMEOUT_SECONDS,
            on_pass=progress.note,
            services=self._services,
        )
        self._lines([""])
        return ended.end is EndReason.CONVERGED

    async def _scale_in_around_lock(self) -> None:
        """Lock the VM that would be deleted first, and show that the plan deletes another one."""
        fleet = self._fleets[0]
        smaller = scaled_in(fleet, SCALED_IN_BY)
        self._fleets[0] = smaller
        first = (await self._observe())[0].plan
        if first is None or not first.victims:
            raise CommandError("the first fleet of the demo has no VM to delete")
        locked = first.victims[0]
        self._locked = fleet.ref.instance_id(locked)
        self._region.add_lock(LockLevel.CAN_NOT_DELETE, self._locked)
        self._say(
            f"Now the spec of {fleet.name} asks for {smaller.replicas} VMs instead of {fleet.replicas}. "
            f"{locked} would be deleted first, but it has an Azure lock. Evenkeel never removes locks: "
            "it deletes another VM, and the zones stay balanced."
        )
        self._command(f"reconcile specs/{SPECS[0]} --dry-run")
        self._lines([plan_text(self._views(await self._observe())[:1], self._screen)])

    def _show_result(self, reports: Sequence[PassReport]) -> None:
        self._say("All fleets match their specs:")
        drawn: list[DomainRow] = []
        for fleet_view in fleet_views_of(self._fleets, reports):
            view = PlanView(fleet_view.plan, fleet_view.observed_fleet)
            rows = current_rows(fleet_view.plan, fleet_view.observed_fleet)
            drawn += rows
            self._lines([*fleet_head(view, self._screen), *draw(rows, self._screen)])
            sla = fleet_view.status.sla
            text = f"{spread_sentence(fleet_view.plan.spread)}; "
            text += f"SLA {sla.words}" if sla.percent else sla.words
            self._lines([self._screen.wrap(text, "    "), ""])
        self._lines(["   ".join(legend(drawn, self._screen)), ""])
        self._say("Another plan has no changes:")
        self._command("reconcile specs/ --dry-run")
        self._lines([*summary_lines(self._views(reports), self._screen)])

    async def _roll_out(self) -> bool:
        """Add ``update`` to the first spec, edit its template, and show the rollout."""
        fleet, clock = self._fleets[0], self._region.clock
        self._region.remove_lock(self._locked)
        before, after = (scaled_in(edited(fleet, size), SCALED_IN_BY) for size in DISK_SIZES)
        self._lines([""])
        self._say(
            f"Finally the lock is removed, and the spec of {fleet.name} gets `update: {{}}` and a larger OS disk. A rollout replaces "
            "one VM, watches it for five minutes, then replaces the others. Each new VM serves before an old one is deleted."
        )
        await reconcile_once([before], self._provider, clock, services=self._services)
        record = RolloutRecord(after, clock.now)
        ended = await converge(
            [after],
            self._provider,
            clock,
            timeout_seconds=TIMEOUT_SECONDS,
            on_pass=record.add,
            services=self._services,
        )
        self._lines([*record.timeline_lines(self._screen), *record.summary_lines(self._screen), ""])
        self._command(f"rollout status {fleet.name}")
        self._lines([*status_lines(status_of(after, ended.reports[0]), self._screen)])
        return ended.end is EndReason.CONVERGED

    async def _observe(self) -> tuple[PassReport, ...]:
        return await reconcile_once(
            self._fleets, self._provider, self._region.clock, dry_run=True, services=self._services
        )

    def _views(self, reports: Sequence[PassReport]) -> list[PlanView]:
        return [
            PlanView(report.plan, ObservedFleet(fleet, report.observed))
            for fleet, report in zip(self._fleets, reports, strict=True)
            if report.plan is not None and report.observed is not None
        ]

    def _say(self, text: str) -> None:
        self._lines([self._screen.wrap(text), ""])

    def _command(self, text: str) -> None:
        self._lines([self._screen.paint(f"$ {shell_command(*text.split())}", Paint.STRONG)])

    def _lines(self, lines: Sequence[str]) -> None:
        for line in lines:
            self._printer.line(line)


def demo_fleets() -> tuple[Fleet, ...]:
    """Return the fleets of the example specs. Raises ``CommandError`` if these are not installed."""
    checkout = Path(controller.__file__).parent.parent / "specs"
    for folder in (checkout, Path(sys.prefix) / "share/evenkeel/specs"):
        files = [folder / name for name in SPECS]
        if all(file.is_file() for file in files):
            loaded = read_specs([str(file) for file in files])
            by_place = {fleet.source.rpartition(":")[0]: fleet for fleet in loaded.fleets}
            return tuple(by_place[str(file)] for file in files if str(file) in by_place)
    raise CommandError("the demo's specs are not installed", hint="run `make demo` in a checkout")


def edited(fleet: Fleet, disk_size: int) -> Fleet:
    """Return the first example with ``update`` in its spec, and with an OS disk of this size in GiB."""
    path = fleet.source.rpartition(":")[0]
    text = re.sub(r"sizeGiB: \d+", f"sizeGiB: {disk_size}", Path(path).read_text(encoding="utf-8"))
    text += "" if fleet.update.is_given else "  update: {}\n"
    found = compile_specs([SourceFile(path, text.encode())], read_referenced_file).fleets
    if not found:
        raise CommandError(
            f"the demo cannot add a rollout to {path}", hint="undo your edits of this file"
        )
    return found[0]


def scaled_in(fleet: Fleet, by: int) -> Fleet:
    """Return the fleet with ``by`` fewer replicas in its first pool."""
    first, *rest = fleet.pools
    return replace(fleet, pools=(replace(first, replicas=first.replicas - by), *rest))
