"""Summaries of the VMs of many scale sets. Providers need not have these methods.

A summary may be outdated or incomplete without any sign of it. It can be a reason to observe a scale set, and never one
to change it.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol, runtime_checkable

from providers.base import PowerState, ProvisioningState
from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterable, Mapping, Sequence
    from datetime import datetime

type VmState = tuple[ProvisioningState, PowerState]


@dataclass(frozen=True, slots=True)
class VmSummary:
    """The number of VMs of a scale set in each state, and when the ``newest`` one was created, if that is known."""

    counts: Mapping[VmState, int]
    newest: datetime | None = None


def summary_of(states: Iterable[VmState], created: Iterable[datetime | None] = ()) -> VmSummary:
    """Summarize VMs with these states and creation times."""
    return VmSummary(dict(Counter(states)), max(filter(None, created), default=None))


@runtime_checkable
class SummaryReader(Protocol):
    """A provider that can count VMs without using the rate limits of observations."""

    async def summarize(self, subscriptions: Sequence[str]) -> Mapping[str, VmSummary]:
        """Return the summary of each scale set that has VMs, by its ARM id in lower case. Raises ``ProviderError``."""
        ...


@runtime_checkable
class StateLister(Protocol):
    """A provider that can list the states of all VMs of a subscription."""

    def vm_states(self, subscription: str, location: str) -> AsyncIterator[Mapping[str, VmState]]:
        """Yield the states by ARM id in lower case. Each page is one list request in ``location``.

        Raises ``ProviderError``.
        """
        ...


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
