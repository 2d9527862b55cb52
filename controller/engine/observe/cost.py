"""Plans a fleet with what the other fleets of its budgets and paid sizes use, and reserves what it takes."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from datetime import timedelta
from typing import TYPE_CHECKING, Protocol

from controller.core.cost import usage
from controller.core.cost.policy import CostPolicy

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence
    from datetime import datetime

    from controller.core.cost.usage import Usage
    from controller.core.model.cost_limits import CostFacts
    from controller.core.model.observed import Observed
    from controller.core.model.prices import Prices
    from controller.core.model.steps import Plan
    from controller.engine.observe.observation import FleetObservation
    from controller.engine.observe.waves import Planned
    from controller.engine.services import Services
    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet

VALID_FOR = timedelta(minutes=10)
"""How long the last plan of a fleet says what it uses. After that it is read, because another process may manage it."""


class Others(Protocol):
    """The fleets of this process."""

    @property
    def clock(self) -> Clock:
        """The clock of their observations."""
        ...

    @property
    def fleets(self) -> Callable[[], Iterable[Planned]]:
        """Returns their present specs."""
        ...

    async def observations_of(self, fleets: Sequence[Fleet]) -> list[tuple[Fleet, Observed]]:
        """Return these fleets with recent observations, without those that cannot be read."""
        ...


@dataclass(frozen=True, slots=True)
class CostKeeper:
    """The budgets of one process.

    ``loaded`` returns the specs that a command has read, also those that it does not plan. Without ``reserves``, plans are
    previews that other fleets do not count. ``invalid`` returns the files of the invalid specs that a command has read.
    """

    policy: CostPolicy = field(default_factory=CostPolicy)
    loaded: Callable[[], Iterable[Fleet]] = tuple
    reserves: bool = True
    invalid: Callable[[], Iterable[str]] = tuple
    _planned: dict[str, tuple[datetime, Usage]] = field(default_factory=dict)
    _read: dict[str, tuple[Observed, Usage]] = field(default_factory=dict)

    def applies_to(self, fleet: Fleet) -> bool:
        """Whether a fleet has a limit, a budget or a paid size."""
        is_shared = usage.budgets_of(self.policy, fleet) or usage.paid_for(self.policy, fleet)
        return bool(is_shared) or fleet.limits.max_hourly_cost is not None

    async def plan_and_reserve(
        self,
        observation: FleetObservation,
        make_plan: Callable[[FleetObservation], Plan],
        prices: Prices | None,
        others: Others,
    ) -> tuple[FleetObservation, Plan]:
        """Return the observation with the limits, and its plan. Other fleets are read only if something is to be done."""
        fleet = observation.fleet
        observation = _with_costs(observation, usage.facts_for(self.policy, prices, fleet, None))
        planned = make_plan(observation)
        if self.policy == CostPolicy():
            return observation, planned
        if planned.steps or planned.blocked or planned.disruptions or planned.hook_calls:
            specs = (*self.loaded(), *(other.fleet for other in others.fleets()))
            known = {_key(spec): spec for spec in specs}
            peers = usage.peers_of(self.policy, fleet, known.values())
            used = await self._used(peers, prices, others)
            # Nothing is awaited from here on, so two passes cannot take the same rest of a budget.
            facts = usage.facts_for(
                self.policy, prices, fleet, used, min(self.invalid(), default="")
            )
            observation = _with_costs(observation, facts)
            planned = make_plan(observation)
        if self.reserves:
            taken = usage.usage_of(prices, fleet, observation.observed, planned)
            self._planned[_key(fleet)] = others.clock.now, taken
        return observation, planned

    async def _used(
        self, peers: Sequence[Fleet], prices: Prices | None, others: Others
    ) -> list[tuple[Fleet, Usage | None]]:
        began = others.clock.now
        unknown = [one for one in peers if self._of_last_plan(one, began) is None]
        read: dict[str, Usage] = {}
        for one, observed in await others.observations_of(unknown):
            known = self._read.get(_key(one))
            if known is None or known[0] is not observed:
                known = self._read[_key(one)] = observed, usage.usage_of(prices, one, observed)
            read[_key(one)] = known[1]
        # A fleet may have been planned during the reads.
        return [(one, self._of_last_plan(one, began) or read.get(_key(one))) for one in peers]

    def _of_last_plan(self, fleet: Fleet, now: datetime) -> Usage | None:
        found = self._planned.get(_key(fleet))
        return found[1] if found and abs(now - found[0]) <= VALID_FOR else None


def keeper_for(fleet: Fleet, services: Services) -> CostKeeper | None:
    """Return the keeper of a fleet's costs; None if it has no limit, budget or paid size. Its own limit needs no config file."""
    keeper = services.costs
    if keeper is None:
        return None if fleet.limits.max_hourly_cost is None else CostKeeper()
    return keeper if keeper.applies_to(fleet) else None


def _with_costs(observation: FleetObservation, costs: CostFacts) -> FleetObservation:
    return replace(observation, observed=replace(observation.observed, costs=costs))


def _key(fleet: Fleet) -> str:
    return fleet.ref.id.lower()
