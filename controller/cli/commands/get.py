"""``evenkeel get``: lists fleets, instances or events."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from controller.cli.options.definitions import (
    form_option,
    printer_options,
    source_options,
    specs_option,
)
from controller.cli.options.durations import Seconds
from controller.cli.options.fleet_names import complete_fleets
from controller.cli.options.output_format import FormType
from controller.cli.options.parsing import (
    read_path,
    read_query,
    read_selector,
    read_subjects,
    read_types,
)
from controller.cli.options.server import server_option
from controller.cli.options.strict_command import StrictCommand
from controller.cli.options.trail_options import trail_options
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
lazy from controller.cli.handlers.fetch_items import ViewRequest, with_named_vms
lazy from controller.cli.handlers.get import get
lazy from controller.cli.handlers.print_items import PrintOptions
lazy from controller.cli.handlers.watch_fleets import watch_fleets

if TYPE_CHECKING:
    import pathlib

    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.options.output_format import Form
    from controller.cli.options.query import Query
    from controller.cli.output.printer import Printer
    from controller.core.acceptance.selector import Selector
    from controller.formats.jsonpath import Path

KINDS = ("fleets", "vms", "instances", "events")
FORMS = FormType(("text", "wide", "name", "json", "yaml", "tsv"), columns=True)

_HELP = """List fleets, VMs or events.

NAME selects a fleet or, for vms, also a VM or FLEET/VM.
READY counts the VMs that run, UPDATED those that
have the current template and VM sizes, SPREAD the VMs in each zone or fault
domain. VMs that are being deleted or replaced do not count. AGE is that of the
oldest VM. Templates, --query and --sort-by apply to the output of -o json:
--sort-by to each item, --query to the whole document or, as in az, to the list
of items ([].name).

\b
Examples:
  evenkeel get fleets -o wide
  evenkeel get fleets --server http://127.0.0.1:8080 --watch
  evenkeel get vms web --sort-by .createdAt
  evenkeel get vms -l team=pay -o custom-columns=NAME:.name,AT:.zone
  evenkeel get fleets -o jsonpath='{range .items[*]}{.name}{"\\n"}{end}'
  evenkeel get fleets --query "[?status!='Ready'].name" -o tsv
  EVENKEEL_SPECS=fleets/ evenkeel get events --types Warning
"""


class KindType(click.Choice[str]):
    """A kind in plural or, as kubectl accepts it too, in singular."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        """Return the plural; ``instances`` for VMs, as in the API. Raises ``click.BadParameter``."""
        plural = f"{str(value).lower().removesuffix('s')}s"
        kind = super().convert(plural if plural in KINDS else value, param, ctx)
        return "instances" if kind == "vms" else kind


@click.command("get", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.argument("kind", type=KindType(KINDS))
@click.argument(
    "names", nargs=-1, metavar="[NAME]...", callback=read_subjects, shell_complete=complete_fleets
)
@click.option(
    "--no-headers", is_flag=True, envvar="EVENKEEL_NO_HEADERS", help="Print no column headers."
)
@click.option(
    "-w",
    "--watch",
    is_flag=True,
    help="Keep watching: redraw the table on a terminal, otherwise print a line for each change.",
)
@click.option(
    "--interval",
    type=Seconds(0.1, 3_600),
    metavar="SECONDS",
    help="With --watch: seconds between updates. Default: 2; with Azure: 15",
)
@click.option(
    "-l",
    "--selector",
    "selector",
    metavar="LABELS",
    callback=read_selector,
    help="Select fleets by label: team=payments,tier!=web,env in (a,b),!old",
)
@click.option(
    "--sort-by",
    metavar="PATH",
    callback=read_path,
    help="Sort by a JSONPath of each item, such as .ready",
)
@click.option(
    "--query",
    metavar="JMESPATH",
    callback=read_query,
    help="JMESPath query on the output of -o json, as in az.",
)
@click.option(
    "--types",
    metavar="TYPES",
    callback=read_types,
    help="Event types to list: Normal, Warning.",
)
@click.option(
    "--ports",
    is_flag=True,
    envvar="EVENKEEL_PORTS",
    help="For VMs, without --server and --watch: read their NAT ports. -o wide implies it.",
)
@server_option
@specs_option
@source_options
@trail_options
@form_option(FORMS)
@printer_options()
def command(  # noqa: PLR0913 -- one for each option
    kind: str,
    names: tuple[str, ...],
    *,
    no_headers: bool,
    watch: bool,
    interval: float | None,
    selector: Selector,
    sort_by: Path | None,
    query: Query | None,
    types: frozenset[str],
    ports: bool,
    server: str | None,
    paths: tuple[str, ...],
    source: ProviderOptions,
    trail: pathlib.Path | None,
    form: Form,
    printer: Printer,
) -> int:
    """Fetch the items and print them."""
    if types and kind != "events":
        raise click.UsageError("--types needs the kind events")
    ports = kind == "instances" and (ports or form.word == "wide")
    is_brief = form.word in {"text", "name"} and query is None and sort_by is None
    addresses = kind == "instances" and not is_brief
    request = ViewRequest(
        kind, names, paths, source, server, selector, types, trail, ports, addresses
    )
    request = with_named_vms(request) if kind == "instances" else request
    printing = PrintOptions(form, not no_headers, sort_by, query)
    if watch:
        return watch_fleets(request, printing, printer, interval)
    return get(request, printing, printer)
