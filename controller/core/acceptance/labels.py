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
    """A fleet with the names of its VMs in lower case; None if they could not be read."""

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


def labelled(fleets: Iterable[Fleet]) -> tuple[Fleet, ...]:
    """Return the fleets with labels that tell them apart."""
    fleets = tuple(fleets)
    labels = unique_labels({key_of(fleet): fleet.name for fleet in fleets})
    return tuple(replace(fleet, label=labels[key_of(fleet)]) for fleet in fleets)


def creator_of(vm: str) -> str:
    """Return the name of the fleet that gives its VMs such a name; empty if none does."""
    return "" if serial_of(vm) is None else vm.rpartition("-")[0]


def fleet_of_vm(vm: str, fleets: Sequence[FleetVms]) -> list[str]:
    """Return the labels of the fleets that a VM's name can refer to.

    A VM can be adopted under any name, so the fleets that have it decide. A fleet that gives such names counts if it
    could not be read, or if no fleet has the VM any more.
    """
    creators = [one for one in fleets if one.name == creator_of(vm)]
    having = [one for one in fleets if one.vms is not None and vm in one.vms]
    found = [*having, *(one for one in creators if one.vms is None or not having)]
    return list(dict.fromkeys(one.label for one in found))
