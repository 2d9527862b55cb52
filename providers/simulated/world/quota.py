"""Quota in vCPUs for each subscription and location: by VM family, and in total.

Azure: "Quota is calculated based on the total number of cores in use both allocated and deallocated"
(learn.microsoft.com, virtual-machines/quotas). So every existing VM counts, whatever its state. Spot VMs count only
against ``lowPriorityCores``, Regular ones against their family and ``cores``.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from functools import lru_cache
from typing import TYPE_CHECKING

from providers.base import Priority, Quota
from providers.sizes import bundled_sizes, size_facts

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.base import ScaleSetRef, SizeFacts
    from providers.simulated.world.records import InstanceRecord
    from providers.simulated.world.scenario import Scenario

REGIONAL = "cores"
SPOT = "lowPriorityCores"


@dataclass(frozen=True, slots=True)
class Shortage:
    """A quota that a request would exceed, in vCPUs."""

    name: str
    limit: int
    used: int
    required: int


class Usage:
    """vCPUs in use. ``VmIndex`` keeps the counts up to date."""

    def __init__(self) -> None:
        self._used: Counter[tuple[str, str, str]] = Counter()

    def add(self, record: InstanceRecord, times: int) -> None:
        """Add a VM this many times, or subtract it (``times`` -1)."""
        facts = size_facts(record.size)
        if facts is not None:
            for name in _names(facts, record.priority):
                self._used[_key(record.ref, name)] += times * facts.vcpus

    def of(self, ref: ScaleSetRef, name: str) -> int:
        """VCPUs used under a quota in the subscription and location of ``ref``."""
        return self._used[_key(ref, name)]

    def check(
        self, ref: ScaleSetRef, facts: SizeFacts, priority: Priority, scenario: Scenario
    ) -> Shortage | None:
        """The first quota that another VM of this size would exceed: first its family, then the total."""
        for name in _names(facts, priority):
            used, limit = self.of(ref, name), limit_of(scenario, name)
            if used + facts.vcpus > limit:
                return Shortage(name, limit, used, facts.vcpus)
        return None

    def report(self, ref: ScaleSetRef, scenario: Scenario) -> dict[str, Quota]:
        """The usage report of the subscription and location of ``ref``, by quota name."""
        found = dict(_unused(scenario.default_quota))
        limits, (subscription, location, _) = _limits(scenario), _key(ref, "")
        limited = {name for name in found if name.casefold() in limits} if limits else set()
        used = {name for *where, name in self._used if where == [subscription, location]}
        for name in limited | (used & found.keys()):
            limit = limits.get(name.casefold(), scenario.default_quota)
            found[name] = Quota(name, limit, self._used[subscription, location, name])
        return found


def limit_of(scenario: Scenario, name: str) -> int:
    """The approved vCPUs of a quota. Names compare without regard to case."""
    return _limits(scenario).get(name.casefold(), scenario.default_quota)


def _limits(scenario: Scenario) -> dict[str, int]:
    return {key.casefold(): limit for key, limit in scenario.quotas.items()}


@lru_cache(maxsize=16)
def _unused(limit: int) -> Mapping[str, Quota]:
    """The report without usage and special limits, which is true of most of the hundred families."""
    families = sorted({facts.family for facts in bundled_sizes().values()})
    return {name: Quota(name, limit, 0) for name in (REGIONAL, SPOT, *families)}


def _names(facts: SizeFacts, priority: Priority) -> tuple[str, ...]:
    return (SPOT,) if priority is Priority.SPOT else (facts.family, REGIONAL)


def _key(ref: ScaleSetRef, name: str) -> tuple[str, str, str]:
    return ref.subscription.casefold(), "".join(ref.location.split()).casefold(), name
