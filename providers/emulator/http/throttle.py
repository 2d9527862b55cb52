"""Azure's rate limits as token buckets: per resource, per subscription and region, and ARM's own.

Sizes and refill rates: Azure's pages compute-throttling-limits and request-limits-and-throttling (2024). Names and
order are those of recorded ``x-ms-ratelimit-remaining-resource`` headers. If no page gives a refill rate (batch
requests, views, disks), a third of the size per minute is assumed, as for all others; for a ``30Min`` window, a
thirtieth.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from math import ceil
from typing import TYPE_CHECKING

from providers.emulator.http.errors import ArmError
from providers.emulator.http.messages import timestamp

if TYPE_CHECKING:
    from collections.abc import Sequence

    from providers.simulated.world.clock import VirtualClock


@dataclass(frozen=True, slots=True)
class Limit:
    """A token bucket: its name in headers, its size, and the tokens that are added per minute."""

    name: str
    size: int
    per_minute: float
    of_resource: bool = False


def _pair(name: str, resource: tuple[int, int], subscription: tuple[int, int]) -> tuple[Limit, ...]:
    return (
        Limit(f"{name}SubscriptionMaximum", *subscription),
        Limit(f"{name}Resource", *resource, of_resource=True),
    )


def _windows(name: str, short: int, long: int) -> tuple[Limit, ...]:
    return (Limit(f"{name}3Min", short, short / 3), Limit(f"{name}30Min", long, long / 30))


BATCHED = Limit("VMScaleSetBatchedVMRequestsSubscriptionMaximum", 6000, 2000)

POLICIES: dict[str, tuple[Limit, ...]] = {
    "PutVM": _pair("PutVM", (12, 4), (1500, 500)),
    "UpdateVM": _pair("UpdateVM", (12, 4), (1500, 500)),
    "DeleteVM": _pair("DeleteVM", (12, 4), (1500, 500)),
    "LowCostGet": _pair("LowCostGet", (36, 12), (24_000, 8000)),
    "HighCostGet": (Limit("HighCostGetSubscriptionMaximum", 900, 300),),
    "GetOperation": tuple(reversed(_pair("GetOperation", (45, 15), (15_000, 5000)))),
    "CreateVMScaleSet": _pair("CreateVMScaleSet", (12, 4), (375, 125)),
    "VMScaleSetActions": _pair("VMScaleSetActions", (12, 4), (1500, 500)),
    # Recorded with the subscription's bucket only: test_vmss_vms [42].
    "VMScaleSetBatchDelete": (Limit("VMScaleSetActionsSubscriptionMaximum", 1500, 500),),
    "DeleteVMScaleSet": _pair("DeleteVMScaleSet", (12, 4), (525, 175)),
    "GetVMScaleSet": _pair("GetVMScaleSet", (36, 12), (2400, 800)),
    "HighCostGetVMScaleSet": _pair("HighCostGetVMScaleSet", (30, 10), (1080, 360)),
    "ListVMScaleSets": (Limit("HighCostGetVMScaleSetSubscriptionMaximum", 1080, 360),),
    "GetVMScaleSetVM": _pair("GetVMScaleSetVM", (36, 12), (6000, 2000)),
    "VMScaleSetVMViews": (Limit("VMScaleSetVMViewsSubscriptionMaximum", 30_000, 10_000),),
    "GetSubscriptionInfo": (Limit("GetSubscriptionInfoSubscriptionMaximum", 360, 120),),
    "PutDisk": _windows("CreateUpdateDisks", 3000, 25_000),
    "DeleteDisk": _windows("DeleteDisks", 3000, 24_000),
    "GetDisk": _windows("LowCostGet", 15_000, 120_000),
    "ListDisks": _windows("HighCostGet", 240, 1920),
    "GetDiskOperation": _windows("GetOperation", 50_000, 400_000),
    "GetImage": _windows("GetVMImageFromLocation", 13_000, 74_000),
    "ListImages": _windows("ListVMImagesVersionsFromLocation", 16_000, 44_000),
}

# ARM, per subscription and principal: bucket size and refill per second.
_FRONT_DOOR = {"reads": (250, 25), "writes": (200, 10), "deletes": (200, 10)}
# The limit for all principals together is fifteen times as high. It only appears in a header.
_GLOBAL = 15
# Resource Graph allows each user this many queries in a window of this many seconds.
_GRAPH_QUERIES, _GRAPH_SECONDS = 15, 5.0
# Tokens are floats: a request at the exact time must not be refused because of a rounding error.
_GRAIN = 1e-6


@dataclass(slots=True)
class _Bucket:
    """Number of tokens at a given time."""

    level: float
    at: float


class Throttle:
    """The token buckets of an emulator, on the region's clock. ``on`` False: no request is refused."""

    def __init__(self, clock: VirtualClock, *, on: bool) -> None:
        self._clock = clock
        self._on = on
        self._buckets: dict[tuple[str, ...], _Bucket] = {}

    def charge_arm(self, method: str, subscription: str) -> dict[str, str]:
        """Use a token of ARM's limits and return the headers. Raises ``ArmError`` (429) if there is none."""
        kind = {"GET": "reads", "HEAD": "reads", "DELETE": "deletes"}.get(method, "writes")
        size, per_second = _FRONT_DOOR[kind]
        limit = Limit(kind, size, per_second * 60)
        key = (subscription.lower(), kind)
        wait = self._wait(limit, key)
        if wait:
            self._take(limit, key, 1)
            raise ArmError(
                429,
                "SubscriptionRequestsThrottled",
                f"Number of {kind.removesuffix('s')} requests for subscription '{subscription}' exceeded the "
                f"limit of '{size}' for time interval '00:00:{ceil(size / per_second):02d}'. Please try again "
                f"after '{ceil(wait)}' seconds.",
                gateway=True,
                retry_after=wait,
            )
        remaining = self._take(limit, key, 1)
        header = f"x-ms-ratelimit-remaining-subscription-{kind}"
        return {
            header: str(remaining),
            header.replace(kind, f"global-{kind}"): str(size * _GLOBAL - (size - remaining)),
        }

    def charge_graph(self) -> dict[str, str]:
        """Count a query of Resource Graph and return the headers. Raises ``ArmError`` (429) if there are too many."""
        now = self._clock.elapsed
        window = self._buckets.get(("graph",))
        if window is None or not self._on or now >= window.at + _GRAPH_SECONDS:
            window = self._buckets["graph",] = _Bucket(_GRAPH_QUERIES, now)
        wait = window.at + _GRAPH_SECONDS - now
        if window.level < 1:
            text = "Client application has been throttled and should not attempt to repeat the request until an amount of time has elapsed."
            raise ArmError(429, "RateLimiting", text, retry_after=wait)
        window.level -= 1
        return {
            "x-ms-user-quota-remaining": str(int(window.level)),
            "x-ms-user-quota-resets-after": f"00:00:{ceil(wait):02d}",
        }

    def check(self, policies: Sequence[str], scope: tuple[str, ...], resource: str) -> None:
        """Raise ``ArmError`` (429) if Compute's limits are exceeded. ``scope`` is subscription and location."""
        for limit, key in _keys(policies, scope, resource):
            wait = self._wait(limit, key)
            if wait:
                self._take(limit, key, 1)
                raise self._too_many(limit, wait)

    def charge_compute(
        self, policies: Sequence[str], scope: tuple[str, ...], resource: str, charge: int | None
    ) -> dict[str, str]:
        """Use tokens of Compute's limits and return the headers with the remaining ones."""
        remaining = [
            f"Microsoft.Compute/{limit.name};{self._take(limit, key, 1)}"
            for limit, key in _keys(policies, scope, resource)
        ]
        headers = {}
        if charge is not None:
            batched = self._take(BATCHED, (*scope, BATCHED.name), max(1, charge))
            remaining += [
                f"Microsoft.Compute/{BATCHED.name};{batched}",
                "Microsoft.Compute/VmssQueuedVMOperations;0",
            ]
            headers["x-ms-request-charge"] = str(max(1, charge))
        if remaining:
            headers["x-ms-ratelimit-remaining-resource"] = ",".join(remaining)
        return headers

    def _bucket(self, limit: Limit, key: tuple[str, ...]) -> _Bucket:
        now = self._clock.elapsed
        bucket = self._buckets.setdefault(key, _Bucket(limit.size, now))
        refilled = bucket.level + (now - bucket.at) * limit.per_minute / 60
        bucket.level, bucket.at = min(float(limit.size), refilled), now
        return bucket

    def _wait(self, limit: Limit, key: tuple[str, ...]) -> float:
        if not self._on:
            return 0.0
        missing = 1 - self._bucket(limit, key).level
        return missing * 60 / limit.per_minute if missing > _GRAIN else 0.0

    def _take(self, limit: Limit, key: tuple[str, ...], tokens: int) -> int:
        bucket = self._bucket(limit, key)
        if not self._on:
            return limit.size - tokens
        # Refused requests use tokens, too, up to those of one minute. Clients that do not wait are blocked longer.
        bucket.level = max(bucket.level - tokens, -limit.per_minute)
        return max(0, int(bucket.level))

    def _too_many(self, limit: Limit, wait: float) -> ArmError:
        now = self._clock.elapsed
        message = {
            "operationGroup": limit.name,
            "startTime": timestamp(self._clock.at(now)),
            "endTime": timestamp(self._clock.at(now + wait)),
            "allowedRequestCount": limit.size,
            "measuredRequestCount": limit.size + ceil(wait * limit.per_minute / 60),
        }
        return ArmError(
            429,
            "OperationNotAllowed",
            "The server rejected the request because too many requests have been received for this "
            "subscription.",
            details=(
                {
                    "code": "TooManyRequests",
                    "target": limit.name,
                    "message": json.dumps(message, separators=(",", ":")),
                },
            ),
            retry_after=wait,
        )


def _keys(
    policies: Sequence[str], scope: tuple[str, ...], resource: str
) -> list[tuple[Limit, tuple[str, ...]]]:
    return [
        (limit, (*scope, limit.name, resource) if limit.of_resource else (*scope, limit.name))
        for policy in policies
        for limit in POLICIES[policy]
    ]
