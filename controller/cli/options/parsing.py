"""Callbacks that parse the options for selecting items: labels, paths, queries, conditions."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

import click

from controller.cli.options.query import parse_query
from controller.cli.options.wait_conditions import parse_goal
from controller.core.acceptance.selector import Selector, parse_selector
from controller.formats.jsonpath import JsonPathError, parse_path

if TYPE_CHECKING:
    from controller.cli.options.query import Query
    from controller.cli.options.wait_conditions import Goal
    from controller.formats.jsonpath import Path

_FLEET_KINDS = frozenset({"fleet", "fleets"})
_INSTANCE = re.compile(r"(instances?|vms?)/(?:(.+)/)?((?!\1-)([^/]+)-\d+)")
EVENT_TYPES = ("Normal", "Warning")


def read_names(
    _context: click.Context, _parameter: click.Parameter, given: tuple[str, ...]
) -> tuple[str, ...]:
    """Return the names of fleets, which can be given as ``fleet/web``, like ``get -o name`` prints them."""
    return tuple(_without_kind(one) for one in given)


def read_name(_context: click.Context, _parameter: click.Parameter, given: str) -> str:
    """Return the name of a fleet, given as in ``read_names``."""
    return _without_kind(given)


def read_subject(_context: click.Context, _parameter: click.Parameter, given: str) -> str:
    """Return ``FLEET``, ``VM`` or ``FLEET/VM``. ``instance/web-000001`` is accepted, too, like ``get -o name`` prints it."""
    found = _INSTANCE.fullmatch(given.strip().lower())
    return f"{found[2] or found[4]}/{found[3]}" if found else _without_kind(given)


def read_subjects(
    context: click.Context, parameter: click.Parameter, given: tuple[str, ...]
) -> tuple[str, ...]:
    """Return several names, each given as in ``read_subject``."""
    return tuple(read_subject(context, parameter, one) for one in given)


def read_instances(
    context: click.Context, parameter: click.Parameter, given: tuple[str, ...]
) -> tuple[tuple[str, str], ...]:
    """Return the fleet and the name of each VM, given as in ``read_subject``; the fleet can be empty. Raises ``click.BadParameter``."""
    found = [read_subject(context, parameter, one).rpartition("/") for one in given]
    for (fleet, slash, name), text in zip(found, given, strict=True):
        if not name or (slash and not fleet):
            raise click.BadParameter(
                f"{text[:200]!r} names no VM; write VM or FLEET/VM, such as web/web-000003"
            )
    return tuple((fleet, name) for fleet, _, name in found)


def _without_kind(given: str) -> str:
    # The names of fleets have no capital letters, and those of VMs ignore case. Lines of a Windows file end with CR.
    given = given.strip().lower() or given
    kind, _, name = given.partition("/")
    # A fleet can be called `fleet`; its VMs are called fleet-000001 and so on.
    return name if kind in _FLEET_KINDS and name and not name.startswith(f"{kind}-") else given


def read_selector(
    _context: click.Context, _parameter: click.Parameter, given: str | None
) -> Selector:
    """Parse ``-l``. Raises ``click.BadParameter``."""
    try:
        return parse_selector(given) if given else Selector()
    except ValueError as error:
        raise click.BadParameter(str(error)) from error


def read_path(
    _context: click.Context, _parameter: click.Parameter, given: str | None
) -> Path | None:
    """Parse ``--sort-by``, with or without braces, as in kubectl. Raises ``click.BadParameter``."""
    if not given:
        return None
    try:
        return parse_path(given.strip().removeprefix("{").removesuffix("}"))
    except JsonPathError as error:
        raise click.BadParameter(str(error)) from error


def read_query(
    _context: click.Context, _parameter: click.Parameter, given: str | None
) -> Query | None:
    """Parse ``--query``. Raises ``click.BadParameter``."""
    if not given:
        return None
    return parse_query(given)


def read_goal(_context: click.Context, _parameter: click.Parameter, given: str) -> Goal:
    """Parse ``--for``. Raises ``click.BadParameter``."""
    try:
        return parse_goal(given)
    except ValueError as error:
        raise click.BadParameter(str(error)) from error


def read_types(
    _context: click.Context, _parameter: click.Parameter, given: str | None
) -> frozenset[str]:
    """Parse ``--types``, regardless of case. Raises ``click.BadParameter``."""
    if not given:
        return frozenset()
    known = {one.lower(): one for one in EVENT_TYPES}
    words = [word.strip().lower() for word in given.split(",")]
    for word in words:
        if word not in known:
            raise click.BadParameter(
                f"{word!r} is not an event type; use {' or '.join(EVENT_TYPES)}"
            )
    return frozenset(known[word] for word in words)
