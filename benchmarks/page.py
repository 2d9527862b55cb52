"""Prints the tables of the benchmarks, and writes them to their page."""

from __future__ import annotations

import os
import platform
import re
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

PAGE = Path(__file__).resolve().parent.parent / "docs" / "reference" / "benchmarks.md"


def table(head: Sequence[str], rows: Iterable[Sequence[str]], *, labels: int = 1) -> str:
    """Return a Markdown table. The columns after the first ``labels`` have figures."""
    rule = "|" + "---|" * labels + "---:|" * (len(head) - labels)
    first, *others = (f"| {' | '.join(cells)} |" for cells in (head, *rows))
    return "\n".join([first, rule, *others])


def amount(value: float) -> str:
    """Return a number with no more digits than a repetition would confirm."""
    return f"{value:,.0f}" if value >= 10 else f"{value:.2g}"


def machine() -> str:
    """Describe this machine, with its load in the last five minutes."""
    described = Path("/proc/cpuinfo")
    text = described.read_text(encoding="utf-8") if described.exists() else ""
    processor, *_ = *re.findall(r"(?m)^model name\s*: (.+)$", text), platform.machine()
    load = os.getloadavg()[1]
    return f"{os.cpu_count()} cores ({processor}), Python {platform.python_version()}, load average {load:.1f}"


def with_block(page: str, name: str, text: str) -> str:
    """Return the page with another text between the two comments ``<!-- name -->``."""
    marker = f"<!-- {name} -->"
    before, _, after = page.split(marker)
    return f"{before}{marker}\n{text}\n{marker}{after}"


def show(name: str, text: str, *, write: bool) -> None:
    """Print a block of the page. With ``write``, also replace it there."""
    print(text, end="\n\n", flush=True)
    if write:
        PAGE.write_text(with_block(PAGE.read_text(encoding="utf-8"), name, text), encoding="utf-8")
