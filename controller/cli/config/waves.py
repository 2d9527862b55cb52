"""The settings ``waves`` and ``maxFleetsRolling`` of the config file."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Annotated

from pydantic import AfterValidator

from controller.cli.config.fields import ConfigModel, between, check_selector, needs, validate
from controller.core.acceptance.selector import Selector, parse_selector
from controller.core.model.waves import Policy, Wave
from controller.spec.error_codes import Code
from controller.spec.yaml.nodes import MappingNode, Node, SequenceNode, is_null
from controller.spec.yaml.source import Problem

MAX_BAKE_HOURS = 720
MAX_FLEETS = 10_000

_EXAMPLE = 'write `waves: [{match: env=dev, bakeHours: 24}, {match: ""}]`'


class WaveSettings(ConfigModel):
    """Fleets that roll out before those of later waves."""

    match: Annotated[
        str,
        needs("a label selector", 'write `env=dev`, or `""` for all other fleets'),
        AfterValidator(str.strip),
        AfterValidator(check_selector),
    ]
    """Label selector, as in `get -l`; `""` selects all. A fleet is in the first wave that selects it, otherwise after the last."""
    bake_hours: Annotated[int, between(0, MAX_BAKE_HOURS)] = 0
    """How long all fleets of the wave must have been done before a later wave begins."""

    def to_wave(self) -> Wave:
        """Return the wave."""
        return Wave(parse_selector(self.match), timedelta(hours=self.bake_hours), self.match)


class RollingLimit(ConfigModel):
    """A key at the top level. Without it, there is no limit."""

    max_fleets_rolling: Annotated[int, between(1, MAX_FLEETS)]
    """How many fleets roll out at once. One whose rollout has failed or was undone counts for 24 hours, or until its next edit."""


def read_policy(key: str, node: Node, before: Policy | None) -> tuple[Policy | None, list[Problem]]:
    """Return the policy with one more of its two settings, and the errors of that."""
    if is_null(node):
        return before, []
    policy = before or Policy()
    if key != "waves":
        limit = validate(RollingLimit, MappingNode(node.span, {key: node}))
        if limit.model is None:
            return before, limit.problems
        return replace(policy, max_rolling=limit.model.max_fleets_rolling), []
    if not isinstance(node, SequenceNode):
        words = "`waves` needs a list of waves"
        return before, [Problem(Code.WRONG_TYPE, words, node.span, help=_EXAMPLE)]
    waves: list[Wave] = []
    problems: list[Problem] = []
    for item in node.items:
        wave = _wave(item, problems)
        if wave and any(earlier.selector in {Selector(), wave.selector} for earlier in waves):
            words = "this wave has no fleet, because an earlier wave selects them all"
            remedy = "a fleet belongs to the first wave that selects it: change the order"
            problems.append(Problem(Code.NO_EFFECT, words, item.span, help=remedy))
        waves += filter(None, [wave])
    return replace(policy, waves=tuple(waves)) if waves else before, problems


def _wave(table: Node, problems: list[Problem]) -> Wave | None:
    if not isinstance(table, MappingNode):
        problems.append(
            Problem(Code.WRONG_TYPE, "a wave needs a mapping", table.span, help=_EXAMPLE)
        )
        return None
    wave = validate(WaveSettings, table, "of a wave", "a wave has match and bakeHours")
    problems += wave.problems
    if wave.missing:
        remedy = 'write a label selector, or `match: ""` for all other fleets'
        problems.append(
            Problem(Code.MISSING_FIELD, "a wave needs `match`", table.span, help=remedy)
        )
    return wave.model.to_wave() if wave.model else None
