"""The rate limits that a request counts against.

ARM: https://learn.microsoft.com/azure/azure-resource-manager/management/request-limits-and-throttling (token
buckets for each subscription, principal and region; 2024). Compute:
https://learn.microsoft.com/azure/virtual-machines/compute-throttling-limits (tokens per minute for each
subscription and region). Names are those of the headers ``x-ms-ratelimit-remaining-*``.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from providers.azure.http.rate_limits import Limit

if TYPE_CHECKING:
    from collections.abc import Iterator

_ARM = {
    "GET": Limit("subscription-reads", 250, 25),
    "PUT": Limit("subscription-writes", 200, 10),
    "PATCH": Limit("subscription-writes", 200, 10),
    "POST": Limit("subscription-writes", 200, 10),
    "DELETE": Limit("subscription-deletes", 200, 10),
}


def _compute(name: str, capacity: int, per_minute: int) -> Limit:
    return Limit(f"Microsoft.Compute/{name}SubscriptionMaximum", capacity, per_minute / 60)


_PUT_VM = _compute("PutVM", 1500, 500)
_UPDATE_VM = _compute("UpdateVM", 1500, 500)
_DELETE_VM = _compute("DeleteVM", 1500, 500)
_GET_VM = _compute("LowCostGet", 24_000, 8000)
_LIST_VMS = _compute("HighCostGet", 900, 300)
_GET_OPERATION = _compute("GetOperation", 15_000, 5000)
_PUT_SET = _compute("CreateVMScaleSet", 375, 125)
_ACT_ON_SET = _compute("VMScaleSetActions", 1500, 500)
_DELETE_SET = _compute("DeleteVMScaleSet", 525, 175)
_GET_SET = _compute("GetVMScaleSet", 2400, 800)
_LIST_SETS = _compute("HighCostGetVMScaleSet", 1080, 360)
_GET_SET_VM = _compute("GetVMScaleSetVM", 6000, 2000)
_GET_USAGE = _compute("GetSubscriptionInfo", 360, 120)
_BATCH = _compute("VMScaleSetBatchedVMRequests", 6000, 2000)
"""One token for each VM of a batch. Azure publishes no numbers; these follow from the highest value seen."""

_METRICS = Limit("Microsoft.Insights/metrics", 2000, 9600 / 3600)
"""Stays below Azure Monitor's 12,000 calls an hour. A 429 for metrics blocks only this limit, and no read of a pass."""

_GRAPH = Limit("Microsoft.ResourceGraph", 5, 0.4)
"""At most five queries in five seconds. Azure allows an identity 15, which is enough for three processes."""

# (method, path after Microsoft.Compute, limit). The first match counts.
_COMPUTE: tuple[tuple[str, re.Pattern[str], Limit], ...] = tuple(
    (method, re.compile(path, re.IGNORECASE), limit)
    for method, path, limit in (
        ("PUT", r"virtualmachines/[^/]+", _PUT_VM),
        # Azure also allows only four per minute for each VM. Extensions are installed one at a time and stay below that.
        ("PUT", r"virtualmachines/[^/]+/extensions/[^/]+", _UPDATE_VM),
        ("DELETE", r"virtualmachines/[^/]+/extensions/[^/]+", _UPDATE_VM),
        ("DELETE", r"virtualmachines/[^/]+", _DELETE_VM),
        ("POST", r"virtualmachines/[^/]+/deallocate", _DELETE_VM),
        ("POST", r"virtualmachines/.+", _UPDATE_VM),
        ("PATCH", r"virtualmachines/.+", _UPDATE_VM),
        ("GET", r"virtualmachines", _LIST_VMS),
        ("GET", r"virtualmachines/.+", _GET_VM),
        ("GET", r"locations/[^/]+/operations/.+", _GET_OPERATION),
        ("GET", r"locations/[^/]+/usages", _GET_USAGE),
        ("PUT", r"virtualmachinescalesets/[^/]+", _PUT_SET),
        ("DELETE", r"virtualmachinescalesets/[^/]+", _DELETE_SET),
        ("POST", r"virtualmachinescalesets/[^/]+/delete", _BATCH),
        ("PATCH", r"virtualmachinescalesets/[^/]+", _ACT_ON_SET),
        ("GET", r"virtualmachinescalesets", _LIST_SETS),
        ("GET", r"virtualmachinescalesets/[^/]+", _GET_SET),
        ("GET", r"virtualmachinescalesets/[^/]+/virtualmachines/[^/]+", _GET_SET_VM),
    )
)
_BELOW_COMPUTE = re.compile(r"/providers/microsoft\.compute/(?P<rest>[^?]+)", re.IGNORECASE)
_SERVICES = {
    "/microsoft.recoveryservices/": Limit("Microsoft.RecoveryServices", 200, 10),
    "/microsoft.insights/datacollection": Limit("Microsoft.Insights/dataCollection", 200, 10),
}
"""As wide as ARM's own limit of writes. With them, a 429 of such a service delays only the requests to it."""
_SUBSCRIPTION = re.compile(r"/subscriptions/(?P<id>[^/?]+)", re.IGNORECASE)


def limits_of(method: str, path: str) -> tuple[Limit, ...]:
    """The limits that a request counts against: ARM's for its method, and those of its resource provider."""
    return tuple(_limits(method.upper(), path))


def subscription_of(path: str) -> str:
    """The subscription in a path, in lower case; empty if there is none."""
    match = _SUBSCRIPTION.search(path)
    return match["id"].lower() if match else ""


def _limits(method: str, path: str) -> Iterator[Limit]:
    if path.lower() == "/providers/microsoft.resourcegraph/resources":
        yield _GRAPH
        return
    if method in _ARM:
        yield _ARM[method]
    yield from (limit for part, limit in _SERVICES.items() if part in path.lower())
    if path.lower().endswith("/providers/microsoft.insights/metrics"):
        yield _METRICS
        return
    below = _BELOW_COMPUTE.search(path)
    if below is None:
        return
    for verb, pattern, limit in _COMPUTE:
        if verb == method and pattern.fullmatch(below["rest"]):
            yield limit
            if limit is _BATCH:
                yield _ACT_ON_SET
            return
