"""The option ``--allow-group``."""

from __future__ import annotations

import click

from controller.spec.used_groups import AllowedGroup


def _parsed(
    _context: click.Context, _parameter: click.Parameter, given: tuple[str, ...]
) -> tuple[AllowedGroup, ...]:
    if not given:
        return ()
    rules = tuple(AllowedGroup.parse(text) for text in given)
    for rule, text in zip(rules, given, strict=True):
        if not rule.pattern:
            raise click.BadParameter(f"{text!r} names no resource group")
    return rules


allow_group_option = click.option(
    "--allow-group",
    "allowed_groups",
    multiple=True,
    envvar="EVENKEEL_ALLOW_GROUP",
    metavar="[PATH=]GROUP",
    callback=_parsed,
    help="Resource group that specs may use, or only specs in PATH; * is a wildcard. Can be repeated. Default: all",
)
