"""Finds the most typical of several VMs, and says how the others differ from it."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Mapping
from typing import TYPE_CHECKING

from controller.core.model.phrases import some
from controller.importing.commented_yaml import quoted, scalar

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.importing.vm_template import VmTemplate

_Leaves = dict[tuple[str, ...], str]
_NOT_SHOWN = frozenset({"settings", "sshPublicKeys", "overlay"})
"""Fields whose values are too long for a comment."""
_MOST = 3
"""How many other values of one field are named."""


def most_typical(vms: Sequence[VmTemplate]) -> VmTemplate | None:
    """Return the complete VM that differs least from all others, so that the template is one that works."""
    leaves = [_folded(_leaves(one.fields)) for one in vms]
    shared = Counter(leaf for found in leaves for leaf in found)
    ranked = [
        (sum(len(vms) - 2 * shared[leaf] for leaf in found), index)
        for index, found in enumerate(leaves)
        if vms[index].is_complete
    ]
    return vms[min(ranked)[1]] if ranked else None


def differences(typical: VmTemplate, vms: Sequence[VmTemplate]) -> Iterator[tuple[str, str]]:
    """Yield a field of the template and a sentence for each way in which VMs differ from the typical one."""
    wanted = _leaves(typical.fields)
    found: defaultdict[tuple[str, ...], defaultdict[str, list[str]]]
    found = defaultdict(lambda: defaultdict(list))
    for vm in vms:
        for path, words in _compared(wanted, _leaves(vm.fields)).items():
            found[path][words].append(vm.name)
    for path, by_words in found.items():
        parts = [f"{words} on {some(names)}" for words, names in by_words.items()]
        more = [f"{len(parts) - _MOST} more values"] if len(parts) > _MOST else []
        yield path[0], f"VMs differ: {'.'.join(path)} is {'; '.join(parts[:_MOST] + more)}"


def only_in(profile: VmTemplate, typical: VmTemplate) -> Iterator[tuple[str, str]]:
    """Yield a field of the template and a sentence for each value of the VM profile that the template lacks."""
    own = _leaves(profile.fields)
    for path, words in _compared(_leaves(typical.fields), own).items():
        if path in own:
            where = f"{'.'.join(path)} is {words} in the VM profile of the scale set"
            yield path[0], f"Not imported, because the VMs have another value: {where}"


def _compared(wanted: _Leaves, own: _Leaves) -> _Leaves:
    """Describe each difference. A disk or extension that only one side has is one difference."""
    found: _Leaves = {}
    for path in {**wanted, **own}:
        if own.get(path, "").lower() == wanted.get(path, "").lower():
            continue
        if any(path[:end] in found for end in range(1, len(path))):
            continue
        is_hidden = path in own and path[-1] in _NOT_SHOWN
        found[path] = "different" if is_hidden else own.get(path, "not set")
    return found


def _leaves(fields: Mapping[str, object], above: tuple[str, ...] = ()) -> _Leaves:
    """Return each value as text, by its path. Entries of lists are identified by name or LUN."""
    found: _Leaves = {}
    for name, value in fields.items():
        path = (*above, name)
        if name in _NOT_SHOWN:
            found[path] = repr(value)
        elif isinstance(value, Mapping):
            found |= ({path: "set"} if above else {}) | _leaves(value, path)
        elif isinstance(value, list) and all(isinstance(one, Mapping) for one in value):
            for entry in value:
                here = (*path, scalar(entry.get("name", entry.get("lun"))))
                found |= {here: "set"} | _leaves(entry, here)
        else:
            found[path] = _shown(value)
    return found


def _shown(value: object) -> str:
    if isinstance(value, list):
        return f"[{', '.join(map(_shown, value))}]"
    return quoted(value) if isinstance(value, str) else scalar(value)


def _folded(leaves: _Leaves) -> set[tuple[tuple[str, ...], str]]:
    """Azure changes the case of ids."""
    return {(path, value.lower()) for path, value in leaves.items()}
