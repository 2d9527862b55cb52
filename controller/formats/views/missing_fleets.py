"""Says which fleets an answer lacks, because no daemon has answered for them."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable

_MAX_NAMES = 10
_MAX_REASONS = 5


def missing_sentences(missing: Iterable[tuple[str, str]]) -> list[str]:
    """Return a sentence for each reason. ``missing`` are the labels of fleets, each with its reason."""
    by_reason: defaultdict[str, list[str]] = defaultdict(list)
    for label, why in dict(missing).items():
        by_reason[why].append(label)
    groups = list(by_reason.items())
    found = [f"no answer for {_named(labels)}: {why}" for why, labels in groups[:_MAX_REASONS]]
    others = [label for _, labels in groups[_MAX_REASONS:] for label in labels]
    return [*found, f"no answer for {_named(others)}"] if others else found


def _named(labels: list[str]) -> str:
    more = f" and {len(labels) - _MAX_NAMES} more" if len(labels) > _MAX_NAMES else ""
    return f"{'fleet' if len(labels) == 1 else 'fleets'} {', '.join(labels[:_MAX_NAMES])}{more}"
