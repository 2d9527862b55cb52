"""Says which fleets an answer lacks, because no daemon has answered for them, and which it knows only from earlier."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable

WARNING = "Evenkeel-Warning"
"""The header, with percent-encoding, of an answer about one fleet that no daemon observes now."""

_MAX_NAMES = 10
_MAX_REASONS = 5


def missing_sentences(missing: Iterable[tuple[str, str]]) -> list[str]:
    """Return a sentence for each reason. ``missing`` are the labels of fleets, each with its reason."""
    return _sentences("no answer for", missing)


def outdated_sentences(outdated: Iterable[tuple[str, str]]) -> list[str]:
    """Return the same for fleets that no daemon observes now."""
    return _sentences("no current observation of", outdated)


def _sentences(start: str, fleets: Iterable[tuple[str, str]]) -> list[str]:
    by_reason: defaultdict[str, list[str]] = defaultdict(list)
    for label, why in dict(fleets).items():
        by_reason[why].append(label)
    groups = list(by_reason.items())
    found = [f"{start} {_named(labels)}: {why}" for why, labels in groups[:_MAX_REASONS]]
    others = [label for _, labels in groups[_MAX_REASONS:] for label in labels]
    return [*found, f"{start} {_named(others)}"] if others else found


def _named(labels: list[str]) -> str:
    more = f" and {len(labels) - _MAX_NAMES} more" if len(labels) > _MAX_NAMES else ""
    return f"{'fleet' if len(labels) == 1 else 'fleets'} {', '.join(labels[:_MAX_NAMES])}{more}"
