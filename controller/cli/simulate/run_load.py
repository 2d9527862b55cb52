"""The command ``simulate --load``: shows how the rules of a spec, and those of other products, follow a recorded load."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.cli.handlers.load_specs import load_specs, select_fleets
from controller.cli.handlers.observe_fleets import print_errors
from controller.cli.handlers.open_provider import composed
from controller.cli.output.columns import print_columns
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.simulate.load_file import read_load
from controller.cli.simulate.load_replay import SET_UP_MINUTES, Replay, Subject
from controller.cli.simulate.run_simulation import settings_of
from controller.core.autoscale.demand import members_for
from controller.core.autoscale.other_rules import OTHER_RULES
from controller.core.autoscale.score import MINUTE
from controller.core.lifecycle.extensions import has_health_extension
from controller.formats.text import time_text
from controller.formats.views.phrases import counted

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from pathlib import Path

    from controller.cli.output.screen import Screen
    from controller.cli.simulate.load_replay import Replayed
    from controller.cli.simulate.run_simulation import SimulateRequest
    from controller.core.autoscale.other_rules import Rule
    from controller.engine.setup.compose import Settings
    from controller.spec.values import Fleet, Pool
    from providers.base import Json

_OWN = "Evenkeel"
_HEADER = ("RULE", "VM HOURS", "EXTRA", "HOT MINUTES", "REVERSALS", "MOST VMS")
_LEGEND = (
    "Extra: above the VM hours that the load needs. Hot: the serving VMs carried over a third more than their target. "
    "Reversals: changes of direction within an hour."
)


@dataclass(frozen=True, slots=True)
class LoadRequest:
    """The CSV file, the products to compare with, and the minutes until a new VM is healthy."""

    path: Path
    others: tuple[str, ...] = ()
    startup_minutes: float | None = None


def simulate_load(request: SimulateRequest, load: LoadRequest) -> int:
    """Replay the load, print the result, and return the exit code. Raises ``CommandError``."""
    printer, settings = request.printer, settings_of(request)
    specs = load_specs(request.paths, printer)
    subjects = list(_subjects(request, load, select_fleets(specs, ())))
    if not subjects:
        hint = "A load can only be replayed for a spec with `autoscale` and `metrics`."
        raise CommandError("no fleet scales by a metric", hint=hint)
    results = [(one, _replays(one, settings, request, load)) for one in subjects]
    failed = [row.failed for _, rows in results for row in rows.values() if row.failed]
    print_errors(failed, printer)
    if printer.output == "text":
        tables = ("\n".join(_lines(*result, printer.out)) for result in results)
        printer.data("\n\n".join((*tables, printer.out.wrap(_LEGEND, "", first=""))))
    else:
        pools = [_entry(*result) for result in results]
        head = {"apiVersion": "evenkeel/v1alpha1", "kind": "LoadSimulation"}
        printer.document({**head, "seed": request.seed, "pools": pools})
    return Exit.ERROR if failed or specs.has_errors else Exit.DONE


def _subjects(
    request: SimulateRequest, load: LoadRequest, fleets: Sequence[Fleet]
) -> Iterator[Subject]:
    """Yield each pool with metrics as a fleet of its own, which nothing suspends."""
    for fleet in fleets:
        for pool in fleet.pools:
            rules = pool.autoscale
            if rules is None or not rules.metrics:
                continue
            if load.startup_minutes and not has_health_extension(pool.template):
                message = f"--startup has no effect on {_title(fleet, pool)}, whose VMs count as serving as soon as they run"
                raise CommandError(message, hint="Add `health` to its template.")
            recorded, notes = read_load(load.path, [one.name for one in rules.metrics], rules.zone)
            for note in notes:
                request.printer.message(f"evenkeel: {load.path.name}: {note}")
            alone = replace(fleet, pools=(pool,), suspended=False, suspensions=(), absent=False)
            # A recorded load does not say which VM is idle.
            alone = replace(alone, scale_in=replace(fleet.scale_in, idle_metric=""))
            yield Subject(alone, rules, recorded)


def _replays(
    subject: Subject, settings: Settings, request: SimulateRequest, load: LoadRequest
) -> dict[str, Replayed]:
    """Run each rule in a new region, and return the results by its title."""
    rules: dict[str, Rule | None] = {_OWN: None}
    for product in load.others:
        rules |= {title: make() for title, make in OTHER_RULES[product].items()}
    results = {}
    for title, rule in rules.items():
        with composed(
            replace(settings, start=subject.load.start - SET_UP_MINUTES * MINUTE)
        ) as composition:
            region = composition.region
            if region is not None and load.startup_minutes is not None:
                region.use(replace(region.scenario, startup=60 * load.startup_minutes))
            results[title] = composition.run(
                Replay(subject, rule, composition, request.resync_seconds).run()
            )
    return results


def _title(fleet: Fleet, pool: Pool) -> str:
    return f"{fleet.title}, pool {pool.name}" if pool.name else fleet.title


def _lines(subject: Subject, rows: Mapping[str, Replayed], screen: Screen) -> Iterator[str]:
    load, rules = subject.load, subject.rules
    needs = [members_for(one, 1, 0) for one in load.in_members(rules)]
    start = load.start.astimezone(rules.zone)
    yield screen.wrap(
        f"{_title(subject.fleet, subject.fleet.pools[0])}: {load.minutes / 60:,.1f} hours from {start:%a %Y-%m-%d %H:%M %Z}. "
        f"The load needs {min(needs):,} to {counted(max(needs), 'VM')}.",
        "  ",
        first="",
    )
    yield from print_columns([_HEADER, *(_cells(*row) for row in rows.items())], width=screen.width)
    if limited := sum(one > rules.max_replicas for one in needs):
        yield f"In {counted(limited, 'minute')}, the load needs more than maxReplicas ({rules.max_replicas})."
    for reason, minutes in sorted(rows[_OWN].blocked.items()):
        yield f"Evenkeel's changes were blocked by {reason} for {counted(minutes, 'minute')}."


def _cells(title: str, row: Replayed) -> tuple[str, ...]:
    score = row.score
    hours, extra = f"{score.vm_minutes / 60:,.0f}", f"{score.extra_percent:+.1f} %"
    return (title, hours, extra, f"{score.hot_minutes:,}", str(score.reversals), str(score.highest))


def _entry(subject: Subject, rows: Mapping[str, Replayed]) -> Json:
    return {
        "fleet": subject.fleet.title,
        "pool": subject.fleet.pools[0].name,
        "start": time_text(subject.load.start),
        "minutes": subject.load.minutes,
        "neededVmHours": round(rows[_OWN].score.needed_minutes / 60, 1),
        "rules": [
            {
                "name": title,
                "vmHours": round(row.score.vm_minutes / 60, 1),
                "extraPercent": round(row.score.extra_percent, 1),
                "hotMinutes": row.score.hot_minutes,
                "reversals": row.score.reversals,
                "mostVms": row.score.highest,
                "passes": row.passes,
                "blockedMinutes": dict(sorted(row.blocked.items())),
            }
            for title, row in rows.items()
        ],
    }
