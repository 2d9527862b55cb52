"""The tables of the reference pages whose text is in the code."""

from __future__ import annotations

import ast
import inspect
from itertools import groupby, pairwise
from typing import TYPE_CHECKING, Any

from controller.core.acceptance.accepted_specs import FreezeReason
from controller.core.doctor.permissions import NEEDS
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import Prevented, Reason
from controller.formats.views.remedies import FROZEN, PREVENTED
from controller.spec.error_codes import MEANINGS, Code
from tests.docs import azure_errors
from tests.docs.generated import table
from tests.web.test_metrics import all_metrics

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from enum import StrEnum

    from prometheus_client.core import Metric

    from controller.core.doctor.permissions import Need

_ERROR_GROUPS = {
    "EK00": "Files",
    "EK01": "YAML",
    "EK02": "Fields",
    "EK03": "Names and identity",
    "EK04": "Placement",
    "EK05": "VM sizes and Spot",
    "EK06": "Template",
    "EK07": "Protection and disruptions",
    "EK08": "Autoscaling",
    "EK09": "Not supported with Flexible orchestration",
}


def _reasons() -> list[str]:
    return [
        _with_remedies(Prevented, PREVENTED),
        _with_remedies(FreezeReason, FROZEN),
        table(("reason", "meaning"), [(f"`{one}`", text) for one, text in _meanings(Reason)]),
        table(("stage", "meaning"), [(f"`{one}`", text) for one, text in _meanings(Stage)]),
    ]


def _with_remedies(kind: type[StrEnum], remedies: Mapping[Any, str]) -> str:
    rows = [(f"`{one}`", text, remedies[one]) for one, text in _meanings(kind)]
    return table(("reason", "meaning", "what to do"), rows)


def _meanings(kind: type[StrEnum]) -> list[tuple[StrEnum, str]]:
    """Return each member with its docstring, as Markdown."""
    [definition] = ast.parse(inspect.getsource(kind)).body
    assert isinstance(definition, ast.ClassDef)
    texts = {
        ast.unparse(statement.targets[0]): ast.literal_eval(following.value)
        for statement, following in pairwise(definition.body)
        if isinstance(statement, ast.Assign) and isinstance(following, ast.Expr)
    }
    assert list(texts) == [one.name for one in kind], f"each {kind.__name__} needs a docstring"
    return [(one, " ".join(texts[one.name].replace("``", "`").split())) for one in kind]


def _errors() -> list[str]:
    sections = [
        f"## {_ERROR_GROUPS[group]}\n\n"
        + table(("code", "meaning"), [(f"`{code}`", MEANINGS[code]) for code in codes])
        for group, codes in groupby(sorted(Code), key=lambda code: code[:4])
    ]
    return ["\n\n".join(sections)]


def _metrics() -> list[str]:
    """Return one table for each prefix, and one for the other metrics."""
    prefixes = ("evenkeel_fleet_", "evenkeel_rollout_", "evenkeel_scaling_", "evenkeel_")
    rows: dict[str, list[tuple[str, ...]]] = {prefix: [] for prefix in prefixes}
    for family in sorted(all_metrics().registry.collect(), key=lambda one: one.name):
        if group := next(filter(family.name.startswith, prefixes), None):
            rows[group].append(_metric(family))
    return [table(("name", "type", "labels", "meaning"), found) for found in rows.values()]


def _metric(family: Metric) -> tuple[str, ...]:
    assert family.samples, f"all_metrics() has no sample of {family.name}, so no labels are known"
    labels = sorted({f"`{label}`" for one in family.samples for label in one.labels} - {"`le`"})
    return f"`{family.name}`", family.type, ", ".join(labels) or "none", family.documentation


def _permissions() -> list[str]:
    return [table(("feature", "on", "permissions", "role"), map(_permission, NEEDS))]


def _permission(need: Need) -> tuple[str, ...]:
    """One feature, with the namespace of its permissions named once."""
    by_namespace: dict[str, list[str]] = {}
    for action in need.actions:
        namespace, _, name = action.partition("/")
        by_namespace.setdefault(namespace, []).append(f"`{name}`")
    actions = "; ".join(f"{name}: {', '.join(found)}" for name, found in by_namespace.items())
    feature = need.feature + " (optional)" * need.is_optional
    return feature, need.where, actions, " or ".join(need.roles)


TABLES: dict[str, Callable[[], list[str]]] = {
    "reference/azure-errors.md": lambda: [azure_errors.table()],
    "reference/errors.md": _errors,
    "reference/metrics.md": _metrics,
    "reference/permissions.md": _permissions,
    "reference/reasons.md": _reasons,
}
"""For each page, what makes the texts between its marks."""
