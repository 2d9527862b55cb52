"""Questions about a cloud's metrics, and their answers. Providers need not have the methods of this module."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Protocol, runtime_checkable

from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

READ_PERMISSION = "Microsoft.Insights/metrics/read"


class Aggregation(StrEnum):
    """How Azure Monitor combines the measurements of a minute."""

    AVERAGE = "Average"
    TOTAL = "Total"
    MAXIMUM = "Maximum"
    MINIMUM = "Minimum"
    COUNT = "Count"


@dataclass(frozen=True, slots=True)
class MetricQuestion:
    """A metric of the resource with the ARM id ``resource``, for each minute from ``start`` to before ``end``.

    ``condition`` is a filter in Azure Monitor's syntax. ``split_by`` names a dimension that has one series for each of
    its values.
    """

    resource: str
    metric: str
    aggregation: Aggregation
    start: datetime
    end: datetime
    namespace: str = ""
    condition: str = ""
    split_by: str = ""


@dataclass(frozen=True, slots=True)
class MetricSeries:
    """Values by the start of their minute; minutes without one are left out. ``label`` is the value of ``split_by``."""

    label: str
    values: Mapping[datetime, float]


@runtime_checkable
class MetricReader(Protocol):
    """A provider that can read metrics of resources."""

    async def metric(self, location: str, question: MetricQuestion) -> tuple[MetricSeries, ...]:
        """Read a metric with one request, for a fleet in ``location``. The last minutes may be missing, or 0 until they are published."""
        ...


@runtime_checkable
class AddressReader(Protocol):
    """A provider that can read the addresses of VMs."""

    async def addresses(self, group_id: str, location: str) -> Mapping[str, str]:
        """Return the names of the VMs in a resource group, by their private IP addresses.

        An address that several VMs have, in different networks, is left out.
        """
        ...


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
