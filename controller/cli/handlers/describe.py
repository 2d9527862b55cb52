"""The command ``describe``: one fleet, from the provider or from a daemon."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.cli.handlers.daemon_client import Server
from controller.cli.handlers.daemon_describe import describe_at
from controller.cli.handlers.observe_fleets import observe_fleets
from controller.cli.handlers.print_items import PrintOptions, print_document
from controller.cli.output.describe_text import describe_text
from controller.formats.documents.fleet_document import fleet_document

if TYPE_CHECKING:
    from pathlib import Path

    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.options.output_format import Form
    from controller.cli.options.query import Query
    from controller.cli.output.printer import Printer


def describe(  # noqa: PLR0913 -- one for each option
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
    """Print the details of a fleet, and return the exit code."""
    as_text, printing = form.word == "text" and query is None, PrintOptions(form, query=query)
    if server is not None and as_text:
        return describe_at(server, name, printer)
    if server is not None:
        print_document(Server(server, printer).fleet(name), printing, printer)
        return 0
    gathered = observe_fleets(
        paths, source, printer, names=(name,), trail=trail, addresses=not as_text
    )
    for fleet_view in gathered.fleet_views:
        if as_text:
            printer.data(describe_text(fleet_view, printer.out))
        else:
            print_document(fleet_document(fleet_view), printing, printer)
    return gathered.code
