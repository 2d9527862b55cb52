"""``evenkeel explain``: explains the plan for a fleet or a VM, a field, or an error."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

import click

from controller.cli.options.definitions import printer_options, source_options, specs_option
from controller.cli.options.fleet_names import complete_fleets, names_in
from controller.cli.options.parsing import read_subject
from controller.cli.options.server import server_option
from controller.cli.options.strict_command import StrictCommand
from controller.cli.options.trail_options import trail_options
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
lazy from controller.cli.handlers.daemon_describe import explain_at
lazy from controller.cli.handlers.explain import ExplainRequest, explain
lazy from controller.cli.handlers.explain_code import explain_code, is_code
lazy from controller.cli.handlers.explain_field import explain_field
lazy from controller.cli.handlers.find_vm import find_subject

if TYPE_CHECKING:
    from pathlib import Path

    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer

_HELP = """Explain what is planned for a fleet or a VM and why, a field of specs, or the
code of an error.

For a VM: whether it can be deleted, what prevents that, the planned change
with its reason, and the alternative to it. For a deleted VM, from the audit
trail: when, why, on whose edit, by which process and plan, and what replaced
it. Its fleet can be left out if no other fleet has a VM of that name.

\b
Examples:
  evenkeel explain web
  evenkeel explain web-000003
  evenkeel explain web/web-000003 --server http://127.0.0.1:8080
  evenkeel explain spec.update
  evenkeel explain EK0605
"""

_FIELD = re.compile(r"(?:(?:fleets?)?\.)?((?:spec|metadata)(?:\.[^/]*)?|apiversion|kind)")


@click.command("explain", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.argument(
    "subject",
    metavar="FLEET | [FLEET/]VM | FIELD | CODE",
    callback=read_subject,
    shell_complete=complete_fleets,
)
@server_option
@specs_option
@source_options
@trail_options
@printer_options(["text", "json", "yaml"])
def command(
    subject: str,
    *,
    server: str | None,
    paths: tuple[str, ...],
    source: ProviderOptions,
    trail: Path | None,
    printer: Printer,
) -> int:
    """Observe one fleet and explain its plan."""
    # A fleet can be called ek0605, too.
    may_be_code = re.fullmatch(r"ek[0-9]{4}", subject) and subject not in names_in(paths)
    if may_be_code and (server is None or is_code(subject)):
        return explain_code(subject.upper(), printer)
    if (field := _FIELD.fullmatch(subject)) and subject not in names_in(paths):
        return explain_field(field[1], printer)
    if "/" not in subject:
        subject = "/".join(filter(None, find_subject(subject, paths, source, server)))
    if server is not None:
        return explain_at(server, subject, printer)
    return explain(ExplainRequest(subject, paths, source, printer, trail))
