"""Options with a time: a number of seconds, or units as in kubectl."""

from __future__ import annotations

import math
import re
from typing import TYPE_CHECKING

import click

from controller.engine.actions.table import parse_duration, parse_end

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime
    from typing import Any


_NUMBER = re.compile(r"[+-]?(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:[eE][+-]?[0-9]+)?")
_UNITS = re.compile("".join(rf"(?:(\d{{1,12}}(?:\.\d+)?){unit})?" for unit in "hms"))


def read_duration(
    _context: click.Context, _parameter: click.Parameter, given: str | None
) -> float | None:
    """Return the seconds of ``--for``."""
    return _parsed(parse_duration, given)


def read_end(
    _context: click.Context, _parameter: click.Parameter, given: str | None
) -> datetime | None:
    """Return the time of ``--until``."""
    return _parsed(parse_end, given)


def _parsed[T](parse: Callable[[str], T], given: str | None) -> T | None:
    try:
        return None if given is None else parse(given)
    except ValueError as error:
        raise click.BadParameter(str(error)) from error


def has_unit(text: str) -> bool:
    """Whether a text is meant as a time with a unit."""
    return re.search(r"[0-9]\s*[hms]\s*$", text) is not None


class Number(click.FloatRange):
    """A number within a range. ``FloatRange`` alone accepts ``nan``."""

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        """Return the number. Raises ``click.BadParameter``."""
        number = float(super().convert(value, param, ctx))
        if math.isnan(number):
            self.fail(f"{value!r} is not a number", param, ctx)
        return number


class Seconds(click.FloatRange):
    """A time in seconds within a range, such as ``90``, ``90s``, ``10m`` or ``1h30m``."""

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        """Return the seconds. Raises ``click.BadParameter``."""
        if isinstance(value, str) and not _NUMBER.fullmatch(value.strip()):
            found = _UNITS.fullmatch(value.strip())
            if found is None or not any(found.groups()):
                self.fail(f"{value!r} is not a time, such as 90, 90s, 10m or 1h30m", param, ctx)
            hours, minutes, seconds = (float(one or 0) for one in found.groups())
            value = hours * 3600 + minutes * 60 + seconds
        return float(super().convert(value, param, ctx))
