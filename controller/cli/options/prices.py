"""The option ``--prices``, and the prices that it names."""

from __future__ import annotations

from datetime import UTC, datetime
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

import click

from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.printer import Printer
from controller.cli.output.screen import legible, shorten
from controller.cli.output.suggested_command import HIDDEN_VALUES
from controller.engine.system.clock import WallClock
from controller.formats.documents.price_file import PriceFileError, PriceReader
from providers.encodings import MAX_DOCUMENT_BYTES, NotTextError, decode_text, read_limited

if TYPE_CHECKING:
    from controller.core.model.prices import Prices

_KEY = "evenkeel.prices"

_HINT = "save the responses of Azure's Retail Prices API as docs/concepts/cost.md shows"


def _remember(context: click.Context, parameter: click.Parameter, given: str | None) -> None:
    if not given or given == "none" or context.resilient_parsing:
        return
    context.meta.setdefault(HIDDEN_VALUES, {})[parameter.name] = given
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


class PriceFile:
    """A price file that is read when it is first needed."""

    def __init__(self, path: str) -> None:
        self._path = Path(path)

    def require(self) -> None:
        """Read it now. Raises ``CommandError``."""
        self.prices = load_prices(self._path)

    @cached_property
    def prices(self) -> Prices | None:
        """The prices; None after a warning. A broken file in the configuration must not stop the work on fleets."""
        try:
            return load_prices(self._path)
        except CommandError as error:
            Printer().message(f"evenkeel: warning: {error.message}; no cost is shown")
            return None


def load_prices(path: Path) -> Prices:
    """Read a file, or all ``*.json`` files of a directory, whose age is that of the oldest. Raises ``CommandError``."""
    reader, file = PriceReader(WallClock().now), path
    try:
        times = []
        for file in sorted(path.glob("*.json")) if path.is_dir() else [path]:
            reader.read(decode_text(read_limited(file, MAX_DOCUMENT_BYTES)))
            times.append(file.stat().st_mtime)
        file = path
        return reader.prices(_name(path), datetime.fromtimestamp(min(times, default=0), UTC))
    except OSError as error:
        why = error.strerror or "unknown reason"
    except (PriceFileError, NotTextError) as error:
        why = str(error)
    raise CommandError(
        f"the prices in {_name(file)} cannot be used: {why}", hint=_HINT, code=Exit.USAGE
    )


def _name(path: Path) -> str:
    return legible(shorten(str(path)))
