"""Find documents that use the same scale set, or the same fleet name in one resource group.

VMs are named after their fleet, and Azure needs unique names in a resource group. In different groups, fleets can have
the same name.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import TYPE_CHECKING, cast

from controller.spec.drafts import NAME, SCALE_SET
from controller.spec.error_codes import Code
from controller.spec.rules.naming import naming_of
from controller.spec.values import patterns
from controller.spec.yaml.nodes import text_at, value_span
from controller.spec.yaml.source import Problem

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from controller.spec.drafts import Draft
    from controller.spec.model.fleet import FleetDocument
    from controller.spec.yaml.nodes import Node


def check_duplicates(drafts: list[Draft]) -> None:
    """Add a problem to each draft whose scale set or fleet name is used by another one."""
    sets = Counter(draft.scale_set_id for draft in drafts if draft.scale_set_id is not None)
    names = Counter(_name_in_group(draft) for draft in drafts)
    for draft in drafts:
        if draft.scale_set_id is not None and sets[draft.scale_set_id] > 1:
            others = _other_claims(drafts, draft, lambda other: other.scale_set_id)
            draft.problems.append(_scale_set_used_twice(draft, others))
        elif draft.name is not None and names[_name_in_group(draft)] > 1:
            others = _other_claims(drafts, draft, _name_in_group)
            draft.problems.append(_name_used_twice(draft, others))
    if any(draft.model and naming_of(draft.model) for draft in drafts):
        _check_patterns([draft for draft in drafts if not draft.broken])


def _check_patterns(drafts: list[Draft]) -> None:
    """With `template.naming`, fleets of different names can have the same VM names or host names."""
    users: dict[tuple[str, str, str], list[Draft]] = defaultdict(list)
    for draft in drafts:
        model = cast("FleetDocument", draft.model)
        for kind, pattern in patterns(model.metadata.name, naming_of(model)):
            users[_name_in_group(draft)[0], kind, pattern].append(draft)
    for (_, kind, pattern), several in users.items():
        for draft in several if len(several) > 1 else ():
            if not draft.broken:
                others = _other_claims(several, draft, lambda _: None)
                draft.problems.append(_pattern_used_twice(draft, f"{kind} `{pattern}`", others))


def _pattern_used_twice(draft: Draft, names: str, others: tuple[str, ...]) -> Problem:
    return Problem(
        Code.FLEET_NAME_TWICE,
        f"the {names} are used by more than one fleet of this resource group",
        value_span(cast("Node", draft.root), NAME),
        help="give each fleet its own `template.naming`, for example with `{fleet}`; until then, the daemon manages only the one that had them first",
        notes=others,
    )


def _name_in_group(draft: Draft) -> tuple[str, str | None]:
    return (draft.scale_set_id or "").partition("/providers/")[0], draft.name


def _other_claims(
    drafts: Iterable[Draft], own: Draft, key: Callable[[Draft], object]
) -> tuple[str, ...]:
    return tuple(
        f"also used in {other.file}:{other.line}"
        for other in drafts
        if other is not own and key(other) == key(own)
    )


def _scale_set_used_twice(draft: Draft, others: tuple[str, ...]) -> Problem:
    root = cast("Node", draft.root)
    path = SCALE_SET if text_at(root, SCALE_SET) is not None else NAME
    return Problem(
        Code.SCALE_SET_TWICE,
        f"scale set `{text_at(root, path)}` is used by more than one document",
        value_span(root, path),
        help="keep one document for each scale set; until then, these fleets are frozen",
        notes=others,
    )


def _name_used_twice(draft: Draft, others: tuple[str, ...]) -> Problem:
    return Problem(
        Code.FLEET_NAME_TWICE,
        f"fleet name `{draft.name}` is used by more than one document for this resource group",
        value_span(cast("Node", draft.root), NAME),
        help="VMs are named after their fleet, so give each fleet of a group its own name; until then, the daemon manages only the one that had it first",
        notes=others,
    )
