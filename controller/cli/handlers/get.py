"""The command ``get``: lists fleets, instances or events."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.cli.handlers.fetch_items import ViewRequest, fetch_items, fetch_pages
from controller.cli.handlers.print_items import PrintOptions, print_items, print_pages
from controller.cli.output.exit_codes import CommandError, Exit
from controller.formats.views.missing_fleets import missing_sentences, outdated_sentences

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.cli.handlers.fetch_items import ViewResult
    from controller.cli.output.printer import Printer

_NO_EVENT_HISTORY = "events are read from the current state; no history is kept between commands"


def get(request: ViewRequest, printing: PrintOptions, printer: Printer) -> int:
    """Fetch the items once, print them and return the exit code. Raises ``CommandError``, also if fleets are missing."""
    kind, server = request.kind, request.server
    vms = [vm for _, vm in request.subjects if vm]
    if server is not None and kind == "instances" and printing.can_stream and not vms:
        _check_complete(print_pages(kind, fetch_pages(request, server), printing, printer), printer)
        return Exit.DONE
    result = fetch_items(request, printer)
    print_items(kind, result, printing, printer)
    if kind == "events" and server is None and request.trail is None and printing.is_table:
        printer.message(_NO_EVENT_HISTORY)
    _check_complete([result], printer)
    listed = {str(one.get("name")).lower() for one in result.items}
    if result.code == Exit.DONE and (absent := [vm for vm in vms if vm not in listed]):
        raise CommandError(f"there is no VM {', '.join(absent)}")
    return result.code


def _check_complete(pages: Sequence[ViewResult], printer: Printer) -> None:
    for sentence in outdated_sentences(one for page in pages for one in page.outdated.items()):
        printer.message(f"evenkeel: warning: {sentence}")
    if sentences := missing_sentences(one for page in pages for one in page.missing.items()):
        raise CommandError("\n".join(["the list is incomplete", *sentences]), code=Exit.THROTTLED)
