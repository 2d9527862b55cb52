"""Finds the fleet of a VM that is named without it, as in an alert or in the Azure portal."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from controller.cli.handlers.daemon_client import Server, known_fleets, objects, reasons_in
from controller.cli.handlers.load_specs import forms_of, read_specs
from controller.cli.handlers.observe_fleets import Prepared, observe_prepared
from controller.cli.handlers.open_provider import open_provider
from controller.cli.options.fleet_names import names_in
from controller.cli.output.exit_codes import CommandError, Exit
from controller.core.acceptance import labels
from controller.core.acceptance.labels import FleetVms, fleet_of_vm

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.cli.handlers.load_specs import Loaded
    from controller.cli.options.definitions import ProviderOptions


def with_fleets(
    vms: Sequence[tuple[str, str]],
    paths: Sequence[str],
    source: ProviderOptions,
    server: str | None,
) -> tuple[tuple[str, str], ...]:
    """Return pairs of a fleet and a VM, with each empty fleet filled in. Raises ``CommandError``."""
    if all(fleet for fleet, _ in vms):
        return tuple(vms)
    fleets = _fleets(paths, source, server)
    return tuple((fleet or _fleet_of(name, fleets), name) for fleet, name in vms)


def find_subject(
    subject: str, paths: Sequence[str], source: ProviderOptions, server: str | None
) -> tuple[str, str]:
    """Return the fleet and the VM that ``FLEET``, ``FLEET/VM`` or ``VM`` names. Raises ``CommandError``.

    The VM is empty for a fleet, whose name takes precedence, and for what is not found.
    """
    if not server and subject in names_in(paths):
        return subject, ""
    is_fleet = partial(_has_fleet, server) if server else _forms(read_specs(paths)).__contains__
    fleet, slash, name = subject.rpartition("/")
    if is_fleet(subject):
        return subject, ""
    if slash:
        return (fleet, name) if is_fleet(fleet) else (subject, "")
    # To show a VM changes nothing, so fleets that cannot be read do not prevent it.
    fleets = _fleets(paths, source, server)
    read = [one for one in fleets if one.vms is not None]
    fleet = _find(name, read) or _find(name, [one for one in fleets if one.name])
    return (fleet, name) if fleet else (subject, "")


def _forms(specs: Loaded) -> set[str | None]:
    valid = {form for one in specs.fleets for form in forms_of(one)}
    return {*valid, *(one.name for one in specs.broken)}


def _has_fleet(url: str, name: str) -> bool:
    listed = objects(Server(url).listing("fleets", fleet=name)["items"])
    return any(
        name in labels.forms_of(str(one.get("name")), str(one.get("scaleSet"))) for one in listed
    )


def _fleets(paths: Sequence[str], source: ProviderOptions, server: str | None) -> list[FleetVms]:
    return _at_daemon(server) if server else _at_provider(read_specs(paths), source)


def _fleet_of(name: str, fleets: Sequence[FleetVms]) -> str:
    if any(name == one.name for one in fleets):
        raise CommandError(f"{name} is a fleet, not a VM", hint=f"write {name}/VM", code=Exit.USAGE)
    if fleet := _find(name, fleets):
        return fleet
    named = [one for one in fleets if one.name]
    unknown = ", ".join(one.label for one in fleets if one.vms is None)
    raise CommandError(
        f"no fleet has a VM {name}" + (f", but {unknown} could not be read" if unknown else ""),
        hint=known_fleets([{"label": one.label} for one in named]) if named else "",
    )


def _find(name: str, fleets: Sequence[FleetVms]) -> str:
    found = fleet_of_vm(name, fleets)
    if len(found) > 1:
        unread = ", ".join(one.label for one in fleets if one.vms is None and one.label in found)
        known = {one.label for one in fleets if one.name}
        forms = ", ".join(f"{label}/{name}" for label in found if label in known)
        raise CommandError(
            f"several fleets may have a VM {name}"
            + f", since {unread} could not be read" * bool(unread),
            hint=f"name it with its fleet: {forms}",
        )
    return found[0] if found else ""


def _at_provider(specs: Loaded, source: ProviderOptions) -> list[FleetVms]:
    names: dict[str, frozenset[str]] = {}
    if specs.fleets:
        with open_provider(source, read_only=True, fleets=specs.fleets) as composition:
            prepared = Prepared(specs.fleets, (), faulty=False)
            result, _ = composition.run(observe_prepared(prepared, composition))
        for view in result.fleet_views:
            fleet, observed = view.observed_fleet.fleet, view.observed_fleet.observed
            names[fleet.title] = frozenset(one.name.lower() for one in observed.members)
    return [
        *(FleetVms(one.title, one.name, names.get(one.title)) for one in specs.fleets),
        *(FleetVms(one.name or one.source, one.name or "", None) for one in specs.broken),
        *(FleetVms(path, "", None) for path in specs.unread),
    ]


def _at_daemon(url: str) -> list[FleetVms]:
    server = Server(url)
    fleets, vms = server.listing("fleets"), server.listing("instances")
    missing = reasons_in(vms, "missing")
    names: dict[str, set[str]] = {}
    for vm in objects(vms["items"]):
        names.setdefault(str(vm.get("fleet")), set()).add(str(vm.get("name")).lower())
    by_label = {str(one.get("label", one.get("name"))): one for one in objects(fleets["items"])}
    # A fleet that was not observed has no counts.
    unread = {*missing, *(label for label, one in by_label.items() if one.get("ready") is None)}
    return [
        FleetVms(
            label,
            str(one.get("name")),
            None if label in unread else frozenset(names.get(label, ())),
        )
        for label, one in by_label.items()
    ]
