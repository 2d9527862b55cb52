"""Converts Azure's states and times to those of the provider interface."""

from __future__ import annotations

from datetime import UTC, datetime
from functools import lru_cache

from providers.base import PowerState, ProvisioningState

_STATES = {state.value.lower(): state for state in ProvisioningState}
_POWERS = {state.value: state for state in PowerState}


@lru_cache(maxsize=64)
def provisioning_state(text: str) -> ProvisioningState:
    """A provisioning state. Unknown ones are treated as Updating, so that the VM is left alone."""
    return _STATES.get(text.lower(), ProvisioningState.UPDATING)


def power_state(code: str) -> PowerState:
    """A power state such as ``PowerState/running`` or ``running``."""
    return _POWERS.get(code.rpartition("/")[2].lower(), PowerState.UNKNOWN)


def in_utc(moment: datetime | None) -> datetime | None:
    """A time in UTC. Azure's times without a time zone are in UTC."""
    if moment is None:
        return None
    return moment.astimezone(UTC) if moment.tzinfo else moment.replace(tzinfo=UTC)
