"""The operator's budgets and paid sizes, as values."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from decimal import Decimal

    from controller.core.acceptance.selector import Selector


@dataclass(frozen=True, slots=True)
class CostBudget:
    """What all fleets that a selector matches may cost together in one hour. ``text`` is the selector as it was written."""

    selector: Selector
    text: str
    amount: Decimal


@dataclass(frozen=True, slots=True)
class PaidSize:
    """A number of Regular VMs that are paid for whether they run or not."""

    size: str
    region: str
    count: int


@dataclass(frozen=True, slots=True)
class CostPolicy:
    """The settings ``budgets`` and ``paid`` of the operator."""

    budgets: tuple[CostBudget, ...] = ()
    paid: tuple[PaidSize, ...] = ()
