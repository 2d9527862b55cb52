"""What a process has learned about how long Azure takes for the VMs of one fleet."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.model.reasons import Blocked, Prevented

if TYPE_CHECKING:
    from datetime import datetime

ABOUT_TO_SERVE = Blocked(
    Prevented.BUDGET, "new VMs are about to serve, and the VMs of a round leave together"
)


class Awaiting(StrEnum):
    """What Azure does for some VMs. ``SET_UP`` lasts from the request for an extension until the VM is available."""

    CREATION = "creation"
    SET_UP = "setUp"
    DELETION = "deletion"


@dataclass(frozen=True, slots=True)
class Wait:
    """One kind of work of Azure. Times are in seconds.

    Attributes:
        kind: The work.
        since: When it was last requested; None if none is in progress.
        unfinished: After how long it was last seen in progress.
        usual: How long it has taken for the slowest VM; None if it has not been seen to end.
    """

    kind: Awaiting
    since: datetime | None = None
    unfinished: float = 0.0
    usual: float | None = None
