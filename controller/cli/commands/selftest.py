"""``evenkeel selftest``: proves Evenkeel on a subscription, with a few small VMs in a scratch resource group."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from controller.cli.options.definitions import printer_options, source_options
from controller.cli.options.strict_command import StrictCommand
from controller.cli.options.web_address import web_address
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
lazy from controller.cli.handlers.selftest import SelftestRequest, selftest

if TYPE_CHECKING:
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer

_HELP = """Prove Evenkeel on your subscription, in an empty resource group.

It shows what it will create and what that costs, and asks. Then it takes a
few of the smallest VMs through creation across zones, health, a lock, a batch
deletion, a drain, a rollout and a slot, and finds out how Azure answers the
open questions. It deletes only what it created, also after Ctrl-C.

It writes a report and its traffic, without secrets and ids. The identity
needs the role Owner on the resource group.

\b
Examples:
  az group create --name scratch-rg --location westeurope
  evenkeel selftest --resource-group scratch-rg --provider azure
  evenkeel selftest --resource-group scratch-rg --provider azure --clean
"""


@click.command("selftest", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.option(
    "--resource-group",
    "-g",
    "group",
    required=True,
    metavar="SCRATCH",
    help="An existing, empty resource group. Its location is used.",
)
@click.option(
    "--subscription",
    envvar="AZURE_SUBSCRIPTION_ID",
    metavar="ID",
    help="Id of the subscription. Default: the only one that the identity can use.",
)
@click.option("--size", metavar="NAME", help="VM size. Default: the smallest that has quota.")
@click.option(
    "--metadata",
    metavar="URL",
    callback=lambda _context, _option, given: given and web_address(given, "http://HOST"),
    help="Address at which VMs reach Azure's Instance Metadata Service. Without it, the question about nonces stays open.",
)
@click.option(
    "--output-dir",
    metavar="DIR",
    help="Directory for the report and the traffic. Default: selftest-ID, with the id of the run.",
)
@click.option("--clean", is_flag=True, help="Only delete what a killed run has left.")
@click.option("--yes", "-y", is_flag=True, help="Do not ask.")
@source_options
@printer_options(("text", "json", "yaml"))
def command(*, source: ProviderOptions, printer: Printer, **options: Any) -> int:
    """Run the self-test, or clean up after one."""
    return selftest(SelftestRequest(**options), source, printer)
