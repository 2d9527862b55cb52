"""``evenkeel schema``: prints the JSON Schema of specs, for editors and other tools."""

from __future__ import annotations

import json

import click

from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES, Exit
from controller.cli.output.printer import write
from controller.spec.schema import spec_schema

_HELP = """Print the JSON Schema of specs.

\b
Example:
  evenkeel schema > specs/fleet.schema.json

Editors with a YAML language server use it if the first line of a spec is
`# yaml-language-server: $schema=fleet.schema.json`.
"""


@click.command("schema", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
def command() -> int:
    """Print the schema."""
    write(json.dumps(spec_schema(), indent=2, ensure_ascii=False))
    return Exit.DONE
