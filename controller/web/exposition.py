"""Writes metrics in the OpenMetrics format, from lines that are kept for each fleet.

The text is that of ``prometheus_client``, which takes half a second for the 30,000 lines of 1,000 fleets.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

type Lines = dict[str, bytes]
"""The lines of one fleet, by the name of their metric family."""

_SPECIAL = {"inf": "+Inf", "-inf": "-Inf", "nan": "NaN"}


class Metric(Protocol):
    """A metric family of ``prometheus_client``. Its samples have a ``name``, ``labels`` and a ``value``."""

    name: str
    documentation: str
    type: str
    samples: list[Any]


def line(name: str, labels: Mapping[str, str], value: float) -> str:
    """Return the line of one sample."""
    pairs = ",".join([f'{key}="{_escaped(text)}"' for key, text in sorted(labels.items())])
    number = _number(float(value))
    return f"{name}{{{pairs}}} {number}\n" if pairs else f"{name} {number}\n"


def lines_by_fleet(families: Iterable[Metric]) -> defaultdict[str, Lines]:
    """Return the lines of samples by their label ``fleet``."""
    found: defaultdict[str, Lines] = defaultdict(dict)
    for family in families:
        for sample in family.samples:
            lines = found[sample.labels["fleet"]]
            text = line(sample.name, sample.labels, sample.value).encode()
            lines[family.name] = lines.get(family.name, b"") + text
    return found


def family_texts(families: Iterable[Metric], fleets: Iterable[Lines] = ()) -> Iterator[bytes]:
    """Yield the text of each family: its description, its own samples, and the lines that the fleets have for it."""
    for family in families:
        name = family.name
        head = f"# HELP {name} {_escaped(family.documentation)}\n# TYPE {name} {family.type}\n"
        own = "".join([line(one.name, one.labels, one.value) for one in family.samples])
        yield b"".join([(head + own).encode(), *[one[name] for one in fleets if name in one]])


def _number(value: float) -> str:
    """Format a number as Go does, which uses an exponent from a million on."""
    text = repr(value)
    digits = text.find(".")
    if value > 0 and digits > 6 and "e" not in text:
        mantissa = f"{text[0]}.{text[1:].replace('.', '')}".rstrip("0").rstrip(".")
        return f"{mantissa}e+{digits - 1:02d}"
    return _SPECIAL.get(text, text)


def _escaped(text: str) -> str:
    return text.replace("\\", r"\\").replace("\n", r"\n").replace('"', r"\"")
