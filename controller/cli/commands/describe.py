"""``evenkeel describe``: shows the details of one fleet."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from controller.cli.options.definitions import (
    form_option,
    printer_options,
    source_options,
    specs_option,
)
from controller.cli.options.fleet_names import complete_fleets
from controller.cli.options.output_format import FormType
from controller.cli.options.parsing import read_name, read_query
from controller.cli.options.prices import prices_option
from controller.cli.options.server import server_option
from controller.cli.options.strict_command import StrictCommand
from controller.cli.options.trail_options import trail_options
from controller.cli.output.exit_codes import SHORT_EXIT_CODES

if TYPE_CHECKING:
    from pathlib import Path

    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.options.output_format import Form
    from controller.cli.options.query import Query
    from controller.cli.output.get_tables import Item
    from controller.cli.output.printer import Printer

_HELP = """Show the details of a fleet: spec, status, conditions, SLA, blocked and
planned changes, instances and events.

\b
Examples:
  evenkeel describe web
  evenkeel describe web --server http://127.0.0.1:8080
  evenkeel describe web -o jsonpath='{.status.summary}'
"""


@click.command("describe", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.argument("name", callback=read_name, shell_complete=complete_fleets)
@click.option(
    "--query",
    metavar="JMESPATH",
    callback=read_query,
    help="JMESPath query on the output of -o json, as in az.",
)
@server_option
@specs_option
@prices_option
@source_options
@trail_options
@form_option(FormType(("text", "json", "yaml")))
@printer_options()
def command(  # noqa: PLR0913 -- one for each option
    name: str,
    *,
    query: Query | None,
    server: str | None,
    paths: tuple[str, ...],
    source: ProviderOptions,
    trail: Path | None,
    form: Form,
    printer: Printer,
) -> int:
    """Observe one fleet and print its details."""
    as_text = form.word == "text" and query is None
    if server is not None:
        from controller.cli.handlers.daemon_describe import describe_at

        return (
            describe_at(server, name, printer)
            if as_text
            else _from_daemon(server, name, form, query, printer)
        )
    from controller.cli.handlers.observe_fleets import observe_fleets
    from controller.cli.output.describe_text import describe_text
    from controller.formats.documents.fleet_document import fleet_document

    gathered = observe_fleets(paths, source, printer, names=(name,), trail=trail)
    for fleet_view in gathered.fleet_views:
        if as_text:
            printer.data(describe_text(fleet_view, printer.out))
        else:
            _print(fleet_document(fleet_view), form, query, printer)
    return gathered.code


def _from_daemon(server: str, name: str, form: Form, query: Query | None, printer: Printer) -> int:
    from controller.cli.handlers.daemon_client import Server

    _print(Server(server).fleet(name), form, query, printer)
    return 0


def _print(document: Item, form: Form, query: Query | None, printer: Printer) -> None:
    from controller.cli.handlers.print_items import PrintOptions, print_document

    print_document(document, PrintOptions(form, query=query), printer)
