"""``evenkeel import``: writes the specs of scale sets that exist already."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click
from click.core import ParameterSource

from controller.cli.options.definitions import printer_options, source_options
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
lazy from controller.cli.handlers.import_request import ImportRequest
lazy from controller.cli.handlers.import_specs import import_sets

if TYPE_CHECKING:
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer

_HELP = """Write the spec of an existing scale set. Nothing is changed in Azure.

SCALE_SET is GROUP/NAME or an ARM id. The spec describes the VMs as they are
and adopts them, which changes only their tags. Comments say where VMs differ,
and what cannot be read, such as secrets and custom data. For a Uniform scale
set or an availability set, the spec migrates to new VMs instead.

A Terraform state or plan, an ARM template or the output of az can name the
scale sets. With --provider azure they are then read from Azure; without it,
the specs are suspended. Terraform's `removed` blocks are printed on standard
error, or with --output-dir on standard output.

\b
Examples:
  evenkeel import shop-rg/web --provider azure > web.yaml
  evenkeel import --all shop-rg --provider azure --output-dir specs
  terraform state pull | evenkeel import --from-terraform - --provider azure
  evenkeel import --all shop-rg --from-template main.json --provider azure
  evenkeel import --from-az vmss.json --from-az vms.json
"""


@click.command("import", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.argument("scale_set", required=False)
@click.option(
    "--all",
    "group",
    metavar="GROUP",
    help="Import all scale sets and availability sets of this resource group.",
)
@click.option(
    "--subscription",
    envvar="AZURE_SUBSCRIPTION_ID",
    metavar="ID",
    help="Id of the subscription. Default: the only one that the identity can use.",
)
@click.option("--name", metavar="FLEET", help="Name of the fleet. Default: that of the scale set.")
@click.option(
    "--output-dir",
    metavar="DIR",
    help="Write one file for each fleet instead of printing; existing files are not overwritten.",
)
@click.option(
    "--from-terraform", metavar="FILE", help="Terraform state, or plan as JSON; -: standard input."
)
@click.option(
    "--from-az",
    metavar="FILE",
    multiple=True,
    help="Output of `az vmss show`, `az vm list` and the like; repeatable; -: standard input.",
)
@click.option(
    "--from-template",
    metavar="FILE",
    help="ARM template, such as compiled Bicep; -: standard input.",
)
@click.option("--parameters", metavar="FILE", help="Parameter file of the template.")
@click.option(
    "--set",
    "supplied",
    metavar="NAME=VALUE",
    multiple=True,
    help="Value of a parameter of the template, or one that `import` reports as unknown; repeatable.",
)
@click.option(
    "--location", metavar="NAME", help="Location of the resource group, if the template uses it."
)
@click.option(
    "--ignore-capacity",
    is_flag=True,
    help="Accept that Azure lists fewer VMs than the capacity of the scale set.",
)
@source_options
@printer_options()
def command(*, source: ProviderOptions, printer: Printer, **options: Any) -> int:
    """Read the scale sets and write their specs."""
    # The variable is a default for other tools, too. A state names its subscriptions itself.
    origin = click.get_current_context().get_parameter_source("subscription")
    if (
        options["from_terraform"] or options["from_az"]
    ) and origin is not ParameterSource.COMMANDLINE:
        options["subscription"] = None
    return import_sets(ImportRequest(**options), source, printer)
