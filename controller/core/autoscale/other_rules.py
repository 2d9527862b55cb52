"""The scaling rules of Kubernetes, AWS and Azure, written from their documentation. They have no schedules.

Each gets one reading a minute, in which a load of 1 is what one member carries at its target.
"""

from __future__ import annotations

import math
from collections import deque
from typing import TYPE_CHECKING, NamedTuple, Protocol

from controller.core.autoscale.demand import members_for

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping


class Reading(NamedTuple):
    """The load of the last minute, and how many members served then."""

    load: float
    serving: int

    @property
    def usage(self) -> float:
        """The load on one member."""
        if self.serving:
            return self.load / self.serving
        return math.inf if self.load else 0.0


class Rule(Protocol):
    """A way to set the count."""

    def next_count(self, reading: Reading, count: int, serving: int) -> int:
        """Return the count for this minute, before the limits of the fleet."""


class Hpa:
    """Kubernetes' Horizontal Pod Autoscaler with its defaults; ``target`` is relative to that of the spec.

    https://kubernetes.io/docs/tasks/run-application/horizontal-pod-autoscale/ : a tolerance of 10 %, members that are not
    ready count as idle for a scale-out, and a scale-in uses the highest recommendation of five minutes.
    """

    def __init__(self, target: float = 1.0) -> None:
        self._target = target
        self._wishes: deque[int] = deque(maxlen=5)

    def next_count(self, reading: Reading, count: int, serving: int) -> int:
        """Return the count for this minute."""
        del serving
        load, usage = reading.load / self._target, reading.usage / self._target
        wish = count
        if usage > 1.1 and load > 1.1 * count:
            wish = members_for(load, 1, 0)
        elif usage < 0.9:
            wish = min(count, members_for(load, 1, 0))
        self._wishes.append(wish)
        # Every 15 seconds the count can double, or grow by four.
        return (
            min(count, max(self._wishes))
            if wish < count
            else min(wish, max(count + 16, count * 16))
        )


class AwsTargetTracking:
    """Target tracking of EC2 Auto Scaling, with a value each minute.

    https://docs.aws.amazon.com/autoscaling/ec2/userguide/as-scaling-target-tracking.html : proportional, and no scale-in
    during a scale-out. The page does not give the periods of the alarms; 3 minutes above the target and 15 minutes more than
    10 % below it are assumed.
    """

    def __init__(self) -> None:
        self._usage: deque[float] = deque(maxlen=15)

    def next_count(self, reading: Reading, count: int, serving: int) -> int:
        """Return the count for this minute."""
        self._usage.append(reading.usage)
        if min(list(self._usage)[-3:]) > 1:
            return max(count, members_for(reading.load, 1, 0))
        if serving >= count and max(self._usage) < 0.9:
            return min(count, members_for(reading.load, 1, 0))
        return count


class AzureAutoscale:
    """Azure Monitor autoscale with one rule for each direction, on the average of five minutes.

    https://learn.microsoft.com/azure/azure-monitor/autoscale/autoscale-flapping : a scale-in that would cause a scale-out is
    made smaller. ``above`` and ``below`` are percentages at a target of 60 %. Steps below 1 are shares of the count.
    """

    _MINUTES = 5

    def __init__(self, above: float, below: float, step_out: float, step_in: float) -> None:
        self._above, self._below = above / 60, below / 60
        self._step_out, self._step_in = step_out, step_in
        self._usage: deque[float] = deque(maxlen=self._MINUTES)
        self._cooldown = 0

    def next_count(self, reading: Reading, count: int, serving: int) -> int:
        """Return the count for this minute."""
        del serving
        self._usage.append(reading.usage)
        self._cooldown -= 1
        if self._cooldown > 0:
            return count
        usage, wish = sum(self._usage) / len(self._usage), count
        if usage > self._above:
            wish += _step(self._step_out, count)
        elif usage < self._below:
            wish = min(
                count,
                max(
                    count - _step(self._step_in, count), members_for(usage * count, self._above, 0)
                ),
            )
        if wish != count:
            self._cooldown = self._MINUTES
        return wish


def _step(size: float, count: int) -> int:
    return int(size) if size >= 1 else max(1, int(size * count))


OTHER_RULES: Mapping[str, Mapping[str, Callable[[], Rule]]] = {
    "hpa": {"Kubernetes HPA": Hpa},
    "aws": {"AWS target tracking": AwsTargetTracking},
    "azure": {
        "Azure autoscale, tutorial": lambda: AzureAutoscale(70, 30, 3, 1),
        "Azure autoscale, tuned": lambda: AzureAutoscale(65, 50, 0.3, 0.1),
    },
}
"""By the name of the product, the rules with their titles."""
