"""The settings ``budgets`` and ``paid`` of the config file."""

from __future__ import annotations

import re
from dataclasses import replace
from decimal import Decimal
from typing import Annotated

from pydantic import AfterValidator, Field

from controller.cli.config.fields import (
    ConfigModel,
    FieldError,
    Text,
    between,
    check_selector,
    needs,
    validate,
)
from controller.core.acceptance.selector import parse_selector
from controller.core.cost.policy import CostBudget, CostPolicy, PaidSize
from controller.spec.error_codes import Code
from controller.spec.yaml.nodes import MappingNode, Node, SequenceNode, is_null
from controller.spec.yaml.source import Problem

MAX_AMOUNT = 1_000_000_000
MAX_COUNT = 100_000

_EXAMPLES = {
    "budgets": "write `budgets: [{match: team=payments, maxHourlyCost: 40}]`",
    "paid": "write `paid: [{size: Standard_D4s_v5, region: westeurope, count: 20}]`",
}


def _check_size(name: str) -> str:
    if not re.fullmatch(r"(?i)(standard|basic)_[\w-]+", name):
        raise FieldError("needs the name of a size, such as Standard_D4s_v5", Code.UNKNOWN_VALUE)
    return name


class BudgetSettings(ConfigModel):
    """A limit for the sum of several fleets. Each budget that matches a fleet applies."""

    match: Annotated[
        str,
        needs("a label selector", 'write `env=dev`, or `""` for all fleets'),
        AfterValidator(str.strip),
        AfterValidator(check_selector),
    ]
    """Label selector, as in `get -l`; `""` selects all fleets."""
    max_hourly_cost: Annotated[
        float,
        Field(gt=0, le=MAX_AMOUNT),
        needs(f"a number above 0, up to {MAX_AMOUNT}", "the currency is that of the price file"),
    ]
    """Highest sum of list prices per hour, in the currency of the price file."""

    def to_budget(self) -> CostBudget:
        """Return the budget."""
        return CostBudget(
            parse_selector(self.match),
            self.match,
            Decimal(str(self.max_hourly_cost).removesuffix(".0")),
        )


class PaidSettings(ConfigModel):
    """A reservation. New Regular VMs get its size first, until `count` of them run in the region."""

    size: Annotated[Text, AfterValidator(_check_size)]
    """VM size, such as `Standard_D4s_v5`."""
    region: Text
    """Azure region, such as `westeurope`."""
    count: Annotated[int, between(1, MAX_COUNT)]
    """Number of reserved VMs, for all fleets together."""

    def to_paid_size(self) -> PaidSize:
        """Return the paid size."""
        return PaidSize(self.size, "".join(self.region.split()).lower(), self.count)


def read_costs(
    key: str, node: Node, before: CostPolicy | None
) -> tuple[CostPolicy | None, list[Problem]]:
    """Return the policy with one more of its two settings, and the errors of that."""
    if is_null(node):
        return before, []
    if not isinstance(node, SequenceNode):
        words = f"`{key}` needs a list"
        return before, [Problem(Code.WRONG_TYPE, words, node.span, help=_EXAMPLES[key])]
    policy = before or CostPolicy()
    if key == "paid":
        paid, problems = _entries(PaidSettings, key, node)
        return replace(policy, paid=tuple(entry.to_paid_size() for entry in paid)), problems
    budgets, problems = _entries(BudgetSettings, key, node)
    return replace(policy, budgets=tuple(entry.to_budget() for entry in budgets)), problems


def _entries[ModelT: ConfigModel](
    model: type[ModelT], key: str, section: SequenceNode
) -> tuple[list[ModelT], list[Problem]]:
    example = _EXAMPLES[key]
    entries: list[ModelT] = []
    problems: list[Problem] = []
    for table in section.items:
        if not isinstance(table, MappingNode):
            words = f"an entry of `{key}` needs a mapping"
            problems.append(Problem(Code.WRONG_TYPE, words, table.span, help=example))
            continue
        entry = validate(model, table, f"in `{key}`", example)
        problems += entry.problems
        if entry.missing:
            words = f"an entry of `{key}` needs `{entry.missing[0]}`"
            problems.append(Problem(Code.MISSING_FIELD, words, table.span, help=example))
        if entry.model:
            entries.append(entry.model)
    return entries, problems
