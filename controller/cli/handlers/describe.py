"""The command ``describe``: one fleet or VM, from the provider or from a daemon."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.cli.handlers.daemon_client import Server
from controller.cli.handlers.daemon_describe import describe_at, explain_at
from controller.cli.handlers.explain import ExplainRequest, explain
from controller.cli.handlers.find_vm import find_subject
from controller.cli.handlers.observe_fleets import observe_fleets
from controller.cli.handlers.print_items import PrintOptions, print_document
from controller.cli.output.describe_text import describe_text
from controller.cli.output.printer import Printer
from controller.formats.documents.fleet_document import fleet_document

if TYPE_CHECKING:
    from pathlib import Path

    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.options.output_format import Form
    from controller.cli.options.query import Query
    from providers.base import Document


@dataclass(frozen=True, kw_only=True)
class _FormPrinter(Printer):
    """Prints documents as ``-o`` and ``--query`` say."""

    printing: PrintOptions

    def document(self, document: Document) -> None:
        print_document(dict(document), self.printing, self)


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
    """Print the details of a fleet or a VM, and return the exit code."""
    as_text, printing = form.word == "text" and query is None, PrintOptions(form, query=query)
    fleet, vm = find_subject(name, paths, source, server)
    if vm:
        shown = printer if as_text else _FormPrinter("json", color=printer.color, printing=printing)
        if server is not None:
            return explain_at(server, f"{fleet}/{vm}", shown)
        return explain(ExplainRequest(f"{fleet}/{vm}", paths, source, shown, trail))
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
