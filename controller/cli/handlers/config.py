"""The commands ``config view`` and ``config test-notification``."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from controller.cli.config.current import configured_receivers
from controller.cli.handlers.receivers import check_urls, send_test
from controller.cli.output.config_text import config_document, config_lines
from controller.cli.output.exit_codes import CommandError, Exit

if TYPE_CHECKING:
    import click

    from controller.cli.output.printer import Printer


def view(context: click.Context, printer: Printer, *, origins: bool) -> int:
    """Print the settings of all commands."""
    if printer.output == "text":
        printer.data("\n".join(config_lines(context, printer.out, origins=origins)))
    else:
        printer.document(config_document(context))
    return 0


def send_test_alert(receiver: str, printer: Printer) -> int:
    """Send an alert and its resolution to a receiver. Raises ``CommandError``."""
    known = configured_receivers()
    if receiver not in known:
        hint = (
            f"the config file has {', '.join(known)}"
            if known
            else "add it below `notify` in the config file"
        )
        raise CommandError(f"there is no receiver {receiver}", code=Exit.USAGE, hint=hint)
    check_urls({receiver: known[receiver]})
    if problem := asyncio.run(send_test(known[receiver])):
        raise CommandError(f"cannot notify {receiver}: {problem}")
    printer.data(f"{receiver} accepted a test alert and its resolution")
    return 0
