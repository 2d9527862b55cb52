"""The input and the result of the decision about an action. Deciding reads and writes nothing."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.steps import Operate, Plan, Tag
    from controller.spec.values import Fleet
    from providers.base import Document


@dataclass(frozen=True, slots=True)
class Situation:
    """A fleet as its ``spec`` has it, the facts by which the planner decides, and its plan without the action.

    ``is_dry_run``: the output says what would be done.
    """

    spec: Fleet
    context: PlanningContext
    plan: Plan
    is_dry_run: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Change:
    """What an action writes, and what it says.

    ``what`` is its sentence in the audit trail. ``tags`` are new values for the scale set; an empty one removes the tag.
    ``step`` is the request for one VM that follows them; with ``is_step_optional``, a pass makes up for its failure.
    ``warnings`` are what a person should know before confirming, and ``basis`` other facts with which a confirmation ends.
    ``headline``, ``notes`` and ``document`` are the output.
    """

    what: str
    headline: str
    tags: Mapping[str, str] = field(default_factory=dict)
    step: Tag | Operate | None = None
    is_step_optional: bool = False
    warnings: tuple[str, ...] = ()
    basis: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    document: Document = field(default_factory=dict)


def outcome_word(result: str, *, dry_run: bool) -> str:
    """Return a result such as ``recorded``, or what a dry run says in its place."""
    if not dry_run or result == "unchanged":
        return result
    return "would be accepted" if result == "requested" else f"would be {result}"
