"""What the section "Scaling" of a fleet's page shows."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.autoscale.history import History
from controller.formats.views.scaling_chart import REASONS, chart_of
from controller.formats.views.scaling_sentences import headline, sentences, warnings

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from datetime import datetime

    from controller.core.autoscale.history import Change
    from controller.formats.views.pool_scaling import PoolScaling
    from controller.formats.views.scaling_chart import Chart


@dataclass(frozen=True, slots=True)
class PoolSection:
    """The texts and the picture of one pool. ``changes`` begin with the newest."""

    name: str
    headline: str
    sentences: list[str]
    warnings: list[str]
    chart: Chart | None
    changes: tuple[Change, ...]


def section_values(
    pools: Iterable[PoolScaling], histories: Mapping[str, History], now: datetime
) -> dict[str, object]:
    """Return the values of the template ``scaling.html``."""
    found = [_section(one, histories.get(one.pool, History()), now) for one in pools]
    return {"scaling": found, "reasons": REASONS}


def _section(one: PoolScaling, history: History, now: datetime) -> PoolSection:
    maximum = None if one.rules.is_fixed else one.rules.max_replicas
    return PoolSection(
        one.pool,
        headline(replace(one, pool="")),
        sentences(one),
        warnings(one),
        chart_of(history, maximum, now),
        history.changes[::-1],
    )
