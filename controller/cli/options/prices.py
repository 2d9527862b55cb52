"""The option ``--prices``, and the prices that it names."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from controller.cli.options.load_prices import PriceFile

if TYPE_CHECKING:
    from controller.core.model.prices import Prices

_KEY = "evenkeel.prices"


def _remember(context: click.Context, parameter: click.Parameter, given: str | None) -> None:
    if not given or given == "none" or context.resilient_parsing:
        return
    context.meta[_KEY] = file = PriceFile(given)
    if context.get_parameter_source(parameter.name or "") is click.core.ParameterSource.COMMANDLINE:
        file.require()


prices_option = click.option(
    "--prices",
    envvar="EVENKEEL_PRICES",
    metavar="PATH",
    expose_value=False,
    callback=_remember,
    help="Show costs. PATH is a file or directory with saved responses of Azure's Retail Prices API.",
)


def configured_prices() -> Prices | None:
    """Return the prices of the running command; None if it has none."""
    context = click.get_current_context(silent=True)
    file = context.meta.get(_KEY) if context else None
    prices: Prices | None = file.prices if file else None
    return prices
