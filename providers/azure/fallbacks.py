"""What the adapter does where Azure gives the less helpful answer to an open question, and which of that it has reported."""

from __future__ import annotations

from enum import StrEnum
from typing import TYPE_CHECKING

from providers.errors import Rejected

if TYPE_CHECKING:
    from providers.errors import ProviderError

_NOT_BY_THE_SERVICE = frozenset({"RequestDisallowedByPolicy", "ReadOnly"})
"""Refusals by an Azure Policy, and by this process in a run that only reads."""


class Fallback(StrEnum):
    """Each value is the sentence for users."""

    READS_BY_NAME = (
        "Azure's list of VMs lacks health, extension states and maintenance offers, "
        "so VMs are read by name where a fleet needs these"
    )
    NO_PROTECTION = (
        "Azure offers no instance protection for a scale set without a profile, "
        "so only holds and locks keep VMs from being deleted"
    )
    SINGLE_DELETIONS = (
        "Azure refuses the batch deletion, so VMs are deleted one by one; "
        "`deletion: Single` saves the attempt"
    )
    SLOW_BACKEND_HEALTH = (
        "Azure is slow to report backend health, so a later pass fetches the result; "
        "rollouts take longer, and may need the daemon or --until-converged"
    )
    ASSOCIATIONS_BY_VM = "the identity may not list the associations of a data collection rule, so they are read for each VM"
    RESERVATIONS_BY_NAME = "Azure's list of capacity reservations does not name their VMs, so each reservation is read by name"


class Fallbacks:
    """The fallbacks that a process has used."""

    def __init__(self) -> None:
        self._used: list[Fallback] = []
        self._reported = 0

    def note(self, fallback: Fallback) -> None:
        """Note that a fallback is used."""
        if fallback not in self._used:
            self._used.append(fallback)

    def unreported(self) -> tuple[str, ...]:
        """Return the sentences of those that no earlier call has returned."""
        new, self._reported = self._used[self._reported :], len(self._used)
        return tuple(map(str, new))


def is_unsupported(error: ProviderError) -> bool:
    """Whether Azure itself refuses a kind of request. What a policy forbids is not tried in another way."""
    return isinstance(error, Rejected) and error.code not in _NOT_BY_THE_SERVICE
