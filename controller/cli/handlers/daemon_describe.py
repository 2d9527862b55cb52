"""``describe``, ``explain`` and ``rollout status`` with ``--server``: the daemon renders the text for the width of this terminal."""

from __future__ import annotations

from typing import TYPE_CHECKING
from urllib.parse import quote

from controller.cli.handlers.daemon_client import Server
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.screen import legible
from controller.cli.output.template_history import print_history

if TYPE_CHECKING:
    from controller.cli.output.printer import Printer


def describe_at(url: str, name: str, printer: Printer) -> int:
    """Print the daemon's description of a fleet. Raises ``CommandError``."""
    path = f"/api/v1/fleets/{quote(name, safe='', errors='replace')}/describe"
    _print(Server(url, printer).text(path, width=str(printer.out.table_width), server=url), printer)
    return Exit.DONE


def rollout_at(url: str, name: str, printer: Printer) -> int:
    """Print the daemon's status of a fleet's rollouts. Raises ``CommandError``."""
    path = f"/api/v1/fleets/{quote(name, safe='', errors='replace')}/rollout"
    if printer.output == "text":
        width = str(printer.out.table_width)
        _print(Server(url, printer).text(path, form="text", width=width), printer)
    else:
        printer.document(Server(url, printer).document(path))
    return Exit.DONE


def history_at(url: str, name: str, printer: Printer) -> int:
    """Print the templates of a fleet that the daemon has. Raises ``CommandError``."""
    path = f"/api/v1/fleets/{quote(name, safe='', errors='replace')}/rollout/history"
    print_history(Server(url, printer).document(path), printer)
    return Exit.DONE


def explain_at(url: str, subject: str, printer: Printer) -> int:
    """Print the daemon's explanation of a fleet or an instance. Raises ``CommandError``.

    ``subject`` is ``FLEET`` or ``FLEET/INSTANCE``. A fleet can be called ``GROUP/NAME``.
    """
    fleet, _, instance = subject.rpartition("/")
    if not fleet:
        return _explain(url, subject, "", printer)
    try:
        return _explain(url, fleet, instance, printer)
    except CommandError as error:
        if error.code not in {Exit.ERROR, Exit.THROTTLED}:
            raise
        try:
            return _explain(url, subject, "", printer)
        except CommandError as second:
            is_no_fleet = second.code is Exit.ERROR
            raise (error if is_no_fleet else second) from None


def _explain(url: str, name: str, instance: str, printer: Printer) -> int:
    path = f"/api/v1/fleets/{quote(name, safe='', errors='replace')}/explain"
    query = {"instance": instance} if instance else {}
    server = Server(url, printer)
    if printer.output == "text":
        width = str(printer.out.table_width)
        _print(server.text(path, form="text", width=width, **query), printer)
    else:
        printer.document(server.document(path, **query))
    return Exit.DONE


def _print(text: str, printer: Printer) -> None:
    printer.data(printer.invocation.complete(legible(text)))
