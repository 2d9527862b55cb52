"""``evenkeel evidence``: writes a support bundle."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import click

from controller.cli.options.definitions import printer_options, source_options, specs_argument
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES

if TYPE_CHECKING:
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer

_HELP = """Write a support bundle for the fleets in PATH: specs and their errors,
observation, locks, plan, conditions, events, versions, settings, and the state
of the audit trail. Nothing is changed.

Secrets are removed: customData, userData, settings of extensions, and values
that look like secrets. Check the bundle before you share it.

\b
Examples:
  evenkeel evidence specs/ --out evidence.zip
  evenkeel evidence specs/ --out case-41/ --state-dir /var/lib/evenkeel
"""


@click.command("evidence", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@specs_argument
@click.option(
    "--out",
    required=True,
    envvar="EVENKEEL_EVIDENCE",
    type=click.Path(path_type=Path),
    help="Output: NAME.zip, or a new or empty directory.",
)
@click.option(
    "--audit",
    envvar="EVENKEEL_AUDIT",
    type=click.Path(path_type=Path),
    help="Audit trail to verify.",
)
@click.option(
    "--state-dir",
    envvar="EVENKEEL_STATE_DIR",
    type=click.Path(path_type=Path),
    help="State directory of the daemon, to verify its audit trail.",
)
@source_options
@printer_options()
@click.pass_context
def command(
    context: click.Context,
    paths: tuple[str, ...],
    *,
    out: Path,
    audit: Path | None,
    state_dir: Path | None,
    source: ProviderOptions,
    printer: Printer,
) -> int:
    """Observe once and write the bundle."""
    from controller.cli.handlers.evidence import EvidenceRequest, write_evidence

    if audit is not None and state_dir is not None:
        raise click.UsageError("--audit cannot be combined with --state-dir")
    trail = audit if state_dir is None else state_dir / "audit.jsonl"
    return write_evidence(EvidenceRequest(paths, out, trail, source, printer), context)
