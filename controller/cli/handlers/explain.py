"""``explain`` without a daemon: the plan for a fleet or a VM, and what the audit trail says about the deletion of that VM."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.cli.handlers.load_specs import forms_of
from controller.cli.handlers.observe_fleets import observe_fleets
from controller.cli.handlers.open_provider import lease_of_changes, open_provider
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.explain_text import (
    explain_document,
    explain_fleet_text,
    explain_instance_text,
)
from controller.cli.output.history_text import deletions_text
from controller.cli.output.suggested_command import suggested_command
from controller.core.acceptance.labels import creator_of
from controller.core.audit.deletions import Presence, Sighting
from controller.core.audit.records import Excerpt
from controller.engine.audit.deletion_lookup import (
    NOTHING_SHARED,
    look_up,
    read_shared,
    sighting_in,
)
from controller.engine.observe.fleet import observe_members
from controller.formats.views.deletion_facts import deletions_document, deletions_entry
from providers.errors import ProviderError

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer
    from controller.core.audit.deletions import Deletion
    from controller.formats.views.fleet_view import FleetView


@dataclass(frozen=True, slots=True)
class ExplainRequest:
    """The options of ``explain``. ``subject`` is ``FLEET`` or ``FLEET/VM``; ``trail`` is None without one."""

    subject: str
    paths: tuple[str, ...]
    source: ProviderOptions
    printer: Printer
    trail: Path | None


def explain(request: ExplainRequest) -> int:
    """Observe one fleet, print the explanation and return the exit code. Raises ``CommandError``."""
    subject, printer = request.subject, request.printer
    try:
        gathered = observe_fleets(
            request.paths,
            request.source,
            printer,
            names=(subject,),
            of_instances=True,
            trail=request.trail,
            addresses=True,
        )
    except CommandError as error:
        if not _explain_from_trail(request, error.message):
            raise
        return Exit.DONE
    if not gathered.fleet_views:
        _explain_from_trail(request, "the fleet could not be observed")
    for fleet_view in gathered.fleet_views:
        if subject not in forms_of(fleet_view.observed_fleet.fleet):
            _explain_instance(request, fleet_view, subject.rpartition("/")[2])
        elif printer.output == "text":
            printer.data(explain_fleet_text(fleet_view, printer.out))
        else:
            printer.document(explain_document(fleet_view, None))
    return gathered.code


def _explain_from_trail(request: ExplainRequest, why: str) -> bool:
    """Explain a VM of a fleet without a spec or an observation. Return False if the trail has no deletion of it."""
    fleet, _, name = request.subject.rpartition("/")
    fleet = fleet or creator_of(name)
    if not fleet:
        return False
    shared = _read_shared(request.source, fleet, name)
    found = look_up(request.trail, fleet, name, shared=shared)
    if found:
        source = "the recorded history" if shared.entries else request.trail
        request.printer.message(f"evenkeel: {why}; this answer is from {source} alone")
        _print(found, request.printer)
    return bool(found)


def _explain_instance(request: ExplainRequest, fleet_view: FleetView, name: str) -> None:
    shared = _read_shared(request.source, fleet_view.observed_fleet.fleet.ref.id, name)
    printer, found = request.printer, _deletions(request, fleet_view, name, shared)
    try:
        if printer.output != "text":
            printer.document(explain_document(fleet_view, name) | deletions_entry(found))
            return
        text = explain_instance_text(fleet_view, name, printer.out)
        printer.data("\n".join(filter(None, [text, deletions_text(found, printer.out)])))
    except LookupError:
        if not found:
            raise _not_found(fleet_view.plan.fleet, name, request.trail, shared.gaps) from None
        _print(found, printer)


def _deletions(
    request: ExplainRequest, fleet_view: FleetView, name: str, shared: Excerpt
) -> Sequence[Deletion]:
    ref, observed = fleet_view.observed_fleet.fleet.ref, fleet_view.observed_fleet.observed
    found = look_up(request.trail, ref.id, name, sighting_in(observed, name), shared)
    if not found or found[0].confirmed_at or found[0].is_listed:
        return found
    # The list may be incomplete, so only a read by name shows that the VM is deleted.
    with open_provider(request.source, read_only=True) as composition:
        fleet, clock = fleet_view.observed_fleet.fleet, composition.clock
        try:
            read = composition.run(
                observe_members(fleet, composition.provider, clock, names=[name])
            )
        except ProviderError:
            return found
    presence = Presence.LISTED if read.instances else Presence.NOT_FOUND
    return look_up(request.trail, ref.id, name, Sighting(presence, read.observed_at), shared)


def _read_shared(source: ProviderOptions, fleet: str, name: str) -> Excerpt:
    """Return the records about a VM beside the leases that the environment or the config file names. Raises nothing."""
    if not lease_of_changes().is_leased:
        return NOTHING_SHARED
    try:
        with open_provider(source, read_only=True) as opened:
            return opened.run(read_shared(opened.services.history, fleet, name))
    except CommandError as error:
        return Excerpt(gaps=(f"the history beside the leases cannot be read: {error.message}",))


def _print(found: Sequence[Deletion], printer: Printer) -> None:
    if printer.output == "text":
        printer.data(deletions_text(found, printer.out))
    else:
        printer.document(deletions_document(found))


def _not_found(fleet: str, name: str, trail: Path | None, gaps: Sequence[str]) -> CommandError:
    history = "if it was deleted, name the audit trail with --audit or --state-dir"
    if trail is not None:
        history = f"the audit trail {trail} {_trail_problem(trail) or 'records no deletion of it'}"
    return CommandError(
        "; ".join((f"fleet {fleet} has no VM {name}", history, *gaps)),
        hint="list its VMs:",
        command=suggested_command("get", "vms", fleet),
    )


def _trail_problem(trail: Path) -> str:
    try:
        trail.open("rb").close()
    except OSError as error:
        return f"cannot be read ({error.strerror})"
    return ""
