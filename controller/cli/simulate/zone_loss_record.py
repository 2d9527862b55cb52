"""How many VMs of a fleet have served while a zone was lost, as text and JSON."""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from itertools import pairwise
from typing import TYPE_CHECKING, ClassVar, NamedTuple

from controller.cli.output.screen import Paint
from controller.core.model.phrases import counted
from controller.core.model.reasons import Prevented
from controller.core.status.status import CAPACITY

if TYPE_CHECKING:
    from collections import Counter
    from collections.abc import Iterator

    from controller.cli.output.screen import Screen
    from controller.core.model.events import Event
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet
    from providers.base import Json


class Counts(NamedTuple):
    """The VMs at one moment after the failure. ``missing`` adds up what each pool lacks."""

    seconds: float
    serving: int
    missing: int
    zones: tuple[int, ...]


@dataclass(slots=True)
class ZoneLossRecord:
    """The counts of one fleet, whenever they have changed. ``obstacle`` is the first reason why a VM was not created."""

    OBSTACLES: ClassVar = {
        *CAPACITY,
        Prevented.QUOTA,
        Prevented.DOMAIN_CAP,
        Prevented.SET_LIMIT,
        Prevented.COST_LIMIT,
        Prevented.SUBNET_FULL,
        Prevented.NO_NAT_PORT,
    }

    fleet: Fleet
    zone: str
    outage_seconds: float
    timeline: list[Counts] = field(default_factory=list)
    end: float = 0.0
    last: PassReport | None = None
    obstacle: Event | None = None

    def counts(self, seconds: float, zones: Counter[str | None], pools: Counter[str]) -> Counts:
        """Return a sample from the VMs of each zone, and the serving VMs of each pool."""
        missing = (one.count - one.spare - pools[one.name] for one in self.fleet.pools)
        by_zone = tuple(zones[zone] for zone in self.fleet.placement.zones)
        return Counts(seconds, pools.total(), sum(max(0, one) for one in missing), by_zone)

    def add(self, counts: Counts) -> None:
        """Add a sample. The first one after the failure, and after its end, stands for that moment."""
        before, self.end = self.end, max(0.0, counts.seconds)
        if counts.seconds < 0:
            return
        if not self.timeline:
            self.timeline.append(counts._replace(seconds=0.0))
        elif before < self.outage_seconds <= counts.seconds:
            self.timeline.append(counts._replace(seconds=self.outage_seconds))
        elif counts[1:] != self.timeline[-1][1:]:
            self.timeline.append(counts)

    @property
    def needed(self) -> int:
        """The replicas without spare VMs."""
        return sum(pool.count - pool.spare for pool in self.fleet.pools)

    @property
    def minutes_short(self) -> int:
        """For how long a pool had fewer serving VMs than it needs, rounded up."""
        times = pairwise([*(one.seconds for one in self.timeline), self.end])
        spans = zip(self.timeline, times, strict=True)
        return math.ceil(round(sum(end - start for one, (start, end) in spans if one.missing)) / 60)

    @property
    def has_recovered(self) -> bool:
        """Whether the fleet matches its spec in the end."""
        return self.last is not None and self.last.converged

    @property
    def _lowest(self) -> int:
        return min(one.serving for one in self.timeline)

    @property
    def _highest(self) -> int:
        return max(sum(one.zones) for one in self.timeline)

    @property
    def _mismatch(self) -> str:
        status = self.last.status if self.last else None
        return status.mismatch if status else "it could not be observed"

    def lines(self, screen: Screen) -> Iterator[str]:
        """Return a table with a row for each minute with a change, and the result."""
        length = counted(math.ceil(self.outage_seconds / 60), "minute")
        title = f"{self.fleet.title}: zone {self.zone} fails for {length}"
        yield screen.paint(screen.wrap(title, "  ", first=""), Paint.STRONG)
        yield "  MINUTE  SERVING" + "".join(f"  ZONE {one}" for one in self.fleet.placement.zones)
        events = {0.0: "  the zone fails", self.outage_seconds: "  the zone is back"}
        rows = {
            (math.ceil(one.seconds / 60), events.get(one.seconds, "")): one for one in self.timeline
        }
        for (minute, event), one in rows.items():
            yield f"{minute:>8}{one.serving:>9}{''.join(f'{n:>8}' for n in one.zones)}{event}"
        yield from (screen.wrap(one, "    ", first="  ") for one in self._sentences())

    def _sentences(self) -> Iterator[str]:
        yield f"Lowest number of serving VMs: {self._lowest} of {self.needed}. Minutes short: {self.minutes_short}."
        yield f"Highest number of VMs: {self._highest}."
        if self.obstacle:
            yield f"A creation was blocked: {self.obstacle.message}"
        if self.minutes_short and (remedies := list(self._remedies())):
            yield " ".join(remedies)
        if not self.has_recovered:
            yield f"In the end it does not match its spec: {self._mismatch}"

    def _remedies(self) -> Iterator[str]:
        fleet = self.fleet
        if fleet.quorum or fleet.identity or len(fleet.placement.zones) == 1:
            return
        if not any(pool.spare or pool.autoscale for pool in fleet.pools):
            yield "`spare: Zone` keeps enough VMs beforehand."
        if not fleet.grows_after_zone_loss:
            yield "`repair.zoneLoss: Grow` creates substitutes in the other zones."

    def entry(self) -> Json:
        """Return the same facts as JSON."""
        zones = self.fleet.placement.zones
        return {
            "name": self.fleet.title,
            "replicas": self.needed,
            "spare": self.fleet.count - self.needed,
            "outageSeconds": self.outage_seconds,
            "lowestServing": self._lowest,
            "minutesShort": self.minutes_short,
            "highestTotal": self._highest,
            "blocked": self.obstacle.message if self.obstacle else None,
            "recovered": self.has_recovered,
            "mismatch": None if self.has_recovered else self._mismatch,
            "timeline": [
                {
                    "seconds": round(one.seconds),
                    "serving": one.serving,
                    "zones": dict(zip(zones, one.zones, strict=True)),
                }
                for one in self.timeline
            ],
        }
