"""Fetches fleets, instances or events for ``get`` and ``wait``, from the provider or from a daemon."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import TYPE_CHECKING

from controller.cli.handlers.daemon_client import Server, known_fleets, objects, reasons_in
from controller.cli.handlers.find_vm import find_subject
from controller.cli.handlers.observe_fleets import observe_fleets
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.list_items import items_of
from controller.core.acceptance.labels import forms_of
from controller.core.acceptance.selector import Selector
from controller.engine.system.clock import WallClock
from controller.formats.views.missing_fleets import missing_sentences, outdated_sentences
from controller.formats.views.tables import name_of

if TYPE_CHECKING:
    from collections.abc import Container, Iterator, Mapping, Sequence
    from pathlib import Path

    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer
    from controller.formats.views.tables import Item

_MAX_FILTER_LENGTH = 2000


@dataclass(frozen=True, slots=True)
class ViewRequest:
    """What to fetch. ``server`` None: from the provider. Empty ``names``: all fleets. Empty ``types``: all events."""

    kind: str
    names: tuple[str, ...]
    paths: tuple[str, ...]
    source: ProviderOptions
    server: str | None = None
    selector: Selector = field(default_factory=Selector)
    types: frozenset[str] = frozenset()
    trail: Path | None = None
    ports: bool = False
    addresses: bool = False
    subjects: tuple[tuple[str, str], ...] = ()
    """The names as pairs of a fleet and a VM, which is empty for a whole fleet."""

    def wants(self, item: Item) -> bool:
        """Whether an item of one of the selected fleets is to be listed."""
        fleet, name = str(item.get("fleet")), str(item.get("name")).lower()
        named = [vm for one, vm in self.subjects if _is_same_fleet(one, fleet)]
        return not named or "" in named or name in named


@dataclass(frozen=True, slots=True)
class ViewResult:
    """The fetched items. ``now`` is the time of the observation, ``code`` the exit code.

    ``missing`` are the fleets for which no daemon has answered, by label, each with the reason. ``outdated`` are
    those that no daemon observes now.
    """

    items: tuple[Item, ...]
    now: datetime
    code: Exit = Exit.DONE
    missing: Mapping[str, str] = field(default_factory=dict)
    outdated: Mapping[str, str] = field(default_factory=dict)

    @property
    def gaps(self) -> list[str]:
        """Sentences that name the missing and the outdated fleets."""
        return missing_sentences(self.missing.items()) + outdated_sentences(self.outdated.items())


def with_named_vms(request: ViewRequest) -> ViewRequest:
    """Return a request for VMs whose names may be those of single VMs. Raises ``CommandError``."""
    where = (request.paths, request.source, request.server)
    found = tuple(find_subject(name, *where) for name in request.names)
    return replace(request, names=tuple(fleet for fleet, _ in found), subjects=found)


def _is_same_fleet(given: str, label: str) -> bool:
    """Whether two names can mean one fleet. Each can be with or without the group."""
    both_have_group = "/" in given and "/" in label
    return given == label or (
        not both_have_group and given.rpartition("/")[2] == label.rpartition("/")[2]
    )


def fetch_items(request: ViewRequest, printer: Printer) -> ViewResult:
    """Fetch once. Raises ``CommandError``."""
    if request.server is None:
        result = _from_provider(request, printer)
    else:
        result = _from_daemon(request, request.server)
    if not request.types:
        return result
    return replace(
        result, items=tuple(one for one in result.items if one.get("type") in request.types)
    )


def _from_provider(request: ViewRequest, printer: Printer) -> ViewResult:
    selector = request.selector if request.selector.terms else None
    result = observe_fleets(
        request.paths,
        request.source,
        printer,
        names=request.names,
        selector=selector,
        trail=request.trail,
        ports=request.ports,
        addresses=request.addresses,
    )
    items = list(filter(request.wants, items_of(request.kind, result.fleet_views, result.unseen)))
    return ViewResult(tuple(items), result.now, result.code)


def _from_daemon(request: ViewRequest, url: str) -> ViewResult:
    pages = list(fetch_pages(request, url))
    items = tuple(item for page in pages for item in page.items)
    missing = {label: why for page in pages for label, why in page.missing.items()}
    outdated = {label: why for page in pages for label, why in page.outdated.items()}
    return ViewResult(items, pages[0].now, missing=missing, outdated=outdated)


def fetch_pages(request: ViewRequest, url: str) -> Iterator[ViewResult]:
    """Fetch from a daemon, and yield each page when it arrives. Raises ``CommandError``."""
    server, filters, names = Server(url), _filters(request), None
    if request.kind == "fleets" or request.names or request.selector.terms:
        found = server.listing("fleets", **filters)
        known = {form for one in objects(found["items"]) for form in _forms(one)}
        if not known.issuperset(request.names):
            # The error names all fleets.
            found = server.listing("fleets")
        selected = _selected(objects(found["items"]), request)
        # Events from before another fleet got the same name have it without the group.
        names = {name for one in selected for name in (one.get("label"), one.get("name"))}
        if request.kind == "fleets":
            yield _result(selected, found, set(map(name_of, selected)))
            return
    for page in server.pages(request.kind, **(filters if request.kind == "instances" else {})):
        items = [
            one for one in objects(page["items"]) if names is None or one.get("fleet") in names
        ]
        yield _result(list(filter(request.wants, items)), page, names)


def _result(items: Sequence[Item], listing: Item, labels: Container[object] | None) -> ViewResult:
    """Return the items of a list with those of its missing and outdated fleets that were asked for; ``labels`` None: all."""

    def asked(key: str) -> dict[str, str]:
        found = reasons_in(listing, key).items()
        return {label: why for label, why in found if labels is None or label in labels}

    now = _time(listing.get("at"))
    return ViewResult(tuple(items), now, missing=asked("missing"), outdated=asked("outdated"))


def _filters(request: ViewRequest) -> dict[str, str | Sequence[str]]:
    """Return the parameters with which the daemon leaves out other fleets; none if they do not fit into an address."""
    texts = request.names or (str(request.selector),)
    if not 0 < len("&fleet=".join(texts)) <= _MAX_FILTER_LENGTH or not "".join(texts).isascii():
        return {}
    return {"fleet" if request.names else "labelSelector": texts}


def _selected(fleets: Sequence[Item], request: ViewRequest) -> list[Item]:
    """Return the requested fleets. Raises ``CommandError`` for one that the daemon does not know."""
    known = [_forms(one) for one in fleets]
    for name in request.names:
        if not any(name in names for names in known):
            raise CommandError(f"the daemon has no fleet {name}", hint=known_fleets(fleets))
    return [
        one
        for one, names in zip(fleets, known, strict=True)
        if (not request.names or not names.isdisjoint(request.names))
        and request.selector.may_match(_labels(one))
    ]


def _forms(fleet: Item) -> set[str]:
    """Return how a fleet can be called: ``NAME``, ``GROUP/NAME``, or its scale set's id, which can be its label."""
    name, scale_set = str(fleet.get("name")), str(fleet.get("scaleSet", ""))
    return {*forms_of(name, scale_set), str(fleet.get("label", name))}


def _labels(fleet: Item) -> dict[str, str] | None:
    found = fleet.get("labels")
    return {key: str(value) for key, value in found.items()} if isinstance(found, dict) else None


def _time(text: object) -> datetime:
    """Return the daemon's time. With a simulated region it can differ much from the time here."""
    try:
        return datetime.fromisoformat(str(text))
    except ValueError:
        return WallClock().now
