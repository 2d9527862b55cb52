"""The command ``observe``: the state of fleets as a table, or as a document to plan from."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.cli.handlers.observe_fleets import observe_fleets
from controller.cli.output.columns import print_columns
from controller.cli.output.list_items import items_of
from controller.formats.documents.observation import observation_document
from controller.formats.views.tables import table

if TYPE_CHECKING:
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer


def observe(paths: tuple[str, ...], source: ProviderOptions, printer: Printer) -> int:
    """Observe once, print the result and return the exit code."""
    gathered = observe_fleets(paths, source, printer)
    if printer.output != "text":
        views = gathered.fleet_views
        specs = [view.observed_fleet.fleet for view in views]
        observed = {view.plan.fleet: view.observed_fleet.observed for view in views}
        conditions = {view.plan.fleet: view.conditions for view in views}
        printer.document(
            observation_document(gathered.now, observed, specs=specs, conditions=conditions)
        )
        return gathered.code
    items = items_of("instances", gathered.fleet_views)
    if items:
        rows = table("instances", items, gathered.now)
        printer.data("\n".join(print_columns(rows, width=printer.out.table_width)))
    else:
        printer.message("no VMs found")
    return gathered.code
