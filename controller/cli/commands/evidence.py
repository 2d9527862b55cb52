"""``evenkeel evidence``: writes a support bundle."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import click

from controller.cli.handlers.leases import DEFAULT_STATE_DIRECTORY
from controller.cli.options.definitions import printer_options, source_options, specs_argument
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
from controller.engine.system.state_directory import AUDIT_FILE, trail_of
lazy from controller.cli.handlers.evidence import EvidenceRequest, write_evidence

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
    help="Audit trail to verify. Default: that of the daemon in --state-dir",
)
@click.option(
    "--state-dir",
    envvar="EVENKEEL_STATE_DIR",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help=f"Directory of the daemon's state. Default: {DEFAULT_STATE_DIRECTORY}, if it has an audit trail",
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
    trail = audit or trail_of(state_dir or Path(DEFAULT_STATE_DIRECTORY))
    if trail is None and state_dir is not None:
        # The bundle must say that the trail is missing, not that none was asked for.
        trail = state_dir / AUDIT_FILE
    return write_evidence(EvidenceRequest(paths, out, trail, source, printer), context)
