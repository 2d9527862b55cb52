"""Gives the waves and budgets of the config file the specs that a command has read, also if it shows or changes only one fleet."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from controller.cli.config.current import INVALID_SPECS, LOADED_FLEETS, current_config
from controller.engine.observe.cost import CostKeeper
from controller.engine.observe.waves import WaveReader

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from controller.engine.setup.compose import Composition
    from controller.spec.values import Fleet


def configured_waves(composition: Composition) -> WaveReader | None:
    """Return the waves of the running command; None if its config file has none."""
    config = current_config()
    if config is None or config.waves is None:
        return None
    return WaveReader(config.waves, composition.provider, composition.clock, _loaded(), _invalid())


def configured_costs() -> CostKeeper | None:
    """Return the budgets and paid sizes of the running command; None if its config file has none."""
    config = current_config()
    if config is None or config.costs is None:
        return None
    return CostKeeper(config.costs, _loaded(), invalid=_invalid())


def paths_to_reconcile(file: str) -> tuple[str, ...]:
    """Return the paths for a suggested ``reconcile`` of one spec. Budgets, paid sizes and waves need all specs."""
    config = current_config()
    if config is None or (config.costs is None and config.waves is None):
        return (file,)
    return tuple(click.get_current_context().params.get("paths") or (file,))


def _loaded() -> Callable[[], Iterable[Fleet]]:
    context = click.get_current_context()
    # The daemon knows its present specs. Those of its start would never go away.
    loaded: dict[str, Fleet] = (
        {} if context.command.name == "run" else context.meta.setdefault(LOADED_FLEETS, {})
    )
    return loaded.values


def _invalid() -> Callable[[], Iterable[str]]:
    context = click.get_current_context()
    # The daemon knows its last valid specs, and which are invalid now.
    invalid: set[str] = (
        set() if context.command.name == "run" else context.meta.setdefault(INVALID_SPECS, set())
    )
    return invalid.copy
