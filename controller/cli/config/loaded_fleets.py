"""Gives the waves and budgets of the config file the specs that a command has read, also if it shows or changes only one fleet."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from controller.engine.observe.cost import CostKeeper
from controller.engine.observe.waves import WaveReader

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from controller.engine.setup.compose import Composition
    from controller.spec.values import Fleet

_KEY = "evenkeel.loaded_fleets"
_INVALID = "evenkeel.invalid_specs"


def remember_fleets(fleets: Iterable[Fleet], invalid: Iterable[str]) -> None:
    """Add specs that the running command has read, and the files of invalid ones."""
    if context := click.get_current_context(silent=True):
        context.meta.setdefault(_KEY, {}).update({one.ref.id.lower(): one for one in fleets})
        context.meta.setdefault(_INVALID, set()).update(invalid)


def configured_waves(composition: Composition) -> WaveReader | None:
    """Return the waves of the running command; None if its config file has none."""
    context = click.get_current_context(silent=True)
    config = context.meta.get("evenkeel.config") if context else None
    if context is None or config is None or config.waves is None:
        return None
    return WaveReader(config.waves, composition.provider, composition.clock, _loaded(context))


def configured_costs() -> CostKeeper | None:
    """Return the budgets and paid sizes of the running command; None if its config file has none."""
    context = click.get_current_context(silent=True)
    config = context.meta.get("evenkeel.config") if context else None
    if context is None or config is None or config.costs is None:
        return None
    # The daemon counts the last valid specs.
    invalid = set() if context.command.name == "run" else context.meta.setdefault(_INVALID, set())
    return CostKeeper(config.costs, _loaded(context), invalid=invalid.copy)


def paths_to_reconcile(file: str) -> tuple[str, ...]:
    """Return the paths for a suggested ``reconcile`` of one spec. Budgets, paid sizes and waves need all specs."""
    context = click.get_current_context(silent=True)
    config = context.meta.get("evenkeel.config") if context else None
    if context is None or config is None or (config.costs is None and config.waves is None):
        return (file,)
    return tuple(context.params.get("paths") or (file,))


def _loaded(context: click.Context) -> Callable[[], Iterable[Fleet]]:
    # The daemon knows its present specs. Those of its start would never go away.
    loaded: dict[str, Fleet] = (
        {} if context.command.name == "run" else context.meta.setdefault(_KEY, {})
    )
    return loaded.values
