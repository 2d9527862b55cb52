"""How fleets are called, if several have the same name: ``GROUP/NAME``, or the id of their scale set."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.acceptance.accepted_specs import key_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from controller.spec.values import Fleet


def forms_of(name: str, key: str) -> tuple[str, str, str]:
    """Return all ways to call a fleet, the shortest first. ``key`` is the id of its scale set in lower case."""
    group = key.partition("/resourcegroups/")[2].partition("/")[0]
    return name, f"{group}/{name}", key


def unique_labels(names: Mapping[str, str]) -> dict[str, str]:
    """Return the shortest unique label of each fleet. ``names`` are their names by key."""
    forms = {key: forms_of(name, key) for key, name in names.items()}
    counts = Counter(form for several in forms.values() for form in {*several})
    return {key: next(one for one in several if counts[one] == 1) for key, several in forms.items()}


def labelled(fleets: Iterable[Fleet]) -> tuple[Fleet, ...]:
    """Return the fleets with labels that tell them apart."""
    fleets = tuple(fleets)
    labels = unique_labels({key_of(fleet): fleet.name for fleet in fleets})
    return tuple(replace(fleet, label=labels[key_of(fleet)]) for fleet in fleets)
