"""How fleets are called, if several have the same name: ``GROUP/NAME``, or the id of their scale set."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

from controller.core.acceptance.accepted_specs import key_of
from controller.core.model.serials import serial_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from controller.spec.values import Fleet


class FleetVms(NamedTuple):
    """A fleet with the names of its VMs in lower case; None if they could not be read. ``name`` is empty if it is unknown."""

    label: str
    name: str
    vms: frozenset[str] | None


def forms_of(name: str, key: str) -> tuple[str, str, str]:
    """Return all ways to call a fleet, the shortest first. ``key`` is the id of its scale set in lower case."""
    group = key.partition("/resourcegroups/")[2].partition("/")[0]
    return name, f"{group}/{name}", key


def unique_labels(names: Mapping[str, str]) -> dict[str, str]:
    """Return the shortest unique label of each fleet. ``names`` are their names by key."""
    forms = {key: forms_of(name, key) for key, name in names.items()}
    counts = Counter(form for several in forms.values() for form in {*several})
    return {key: next(one for one in several if counts[one] == 1) for key, several in forms.items()}


def labelled(fleets: Iterable[Fleet], others: Mapping[str, str] | None = None) -> tuple[Fleet, ...]:
    """Return the fleets with labels that tell them apart, also from ``others``, which are names by key."""
    fleets = tuple(fleets)
    labels = unique_labels({**(others or {}), **{key_of(fleet): fleet.name for fleet in fleets}})
    return tuple(replace(fleet, label=labels[key_of(fleet)]) for fleet in fleets)


def creator_of(vm: str) -> str:
    """Return the name of the fleet that gives its VMs such a name; empty if none does."""
    return "" if serial_of(vm) is None else vm.rpartition("-")[0]


def fleet_of_vm(vm: str, fleets: Sequence[FleetVms]) -> list[str]:
    """Return the labels of the fleets that a VM's name can refer to.

    Each fleet that gives such names counts, also if it has just deleted that VM, unless another fleet has adopted it. A
    fleet that could not be read counts if it may give such names, and for a name that any fleet may have adopted.
    """
    creators = [one for one in fleets if one.name and one.name == creator_of(vm)]
    having = [one for one in fleets if one.vms is not None and vm in one.vms]
    is_adopted = bool(having) and not any(one in creators for one in having)
    unread = [one for one in fleets if one.vms is None and (is_adopted or not one.name)]
    found = [*having, *(() if is_adopted else creators)]
    return list(dict.fromkeys(one.label for one in (*found, *unread))) if found else []
