"""What a fleet tells the others about its rollouts, in a tag of its scale set: ``W;a3;e4;s1b2c3;t1b2c9``."""

from __future__ import annotations

import re
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.model import tag_values

if TYPE_CHECKING:
    from datetime import datetime

_FIELD = re.compile(rf"[ae]\d{{1,8}}|[std]{tag_values.TIME}|[rm]")


class Status(StrEnum):
    """The state of all rollouts of a fleet."""

    WAITING = "W"
    ROLLING = "R"
    FAILED = "F"
    DONE = "D"


@dataclass(frozen=True, slots=True)
class Record:
    """The rollouts of one fleet.

    Attributes:
        status: Their state.
        admitted: The number of the last edit that may be rolled out.
        edit: The number of the edit that waits.
        since: Since when it has this status and edit.
        queued_at: Since when it only waits for other fleets to finish. This decides which is next.
        done_at: When its last rollout ended.
        is_rolling: It replaces VMs, although another pool may wait.
        awaits_migration: A rollout has no place for a VM until the migration goes forward.
    """

    status: Status
    admitted: int = 0
    edit: int = 0
    since: datetime | None = None
    queued_at: datetime | None = None
    done_at: datetime | None = None
    is_rolling: bool = False
    awaits_migration: bool = False

    @property
    def text(self) -> str:
        """The value of ``evenkeel-wave``."""
        times = {"s": self.since, "t": self.queued_at, "d": self.done_at}
        fields = (
            self.status.value,
            f"a{self.admitted}",
            f"e{self.edit}" if self.edit else "",
            *(
                letter + tag_values.format_time(moment)
                for letter, moment in times.items()
                if moment
            ),
            "r" * self.is_rolling,
            "m" * self.awaits_migration,
        )
        return ";".join(filter(None, fields))


def parse_record(value: str | None, now: datetime) -> Record | None:
    """Parse ``evenkeel-wave``; None if it is missing or invalid. Fields of newer versions are ignored."""
    status, *rest = (value or "").split(";")
    if status not in set(Status):
        return None
    found = {one[0]: one[1:] for one in rest if _FIELD.fullmatch(one)}
    since, queued_at, done_at = (
        tag_values.not_later(tag_values.parse_time(found.get(letter)), now) for letter in "std"
    )
    admitted, edit = (int(found.get(letter, 0)) for letter in "ae")
    return Record(
        Status(status), admitted, edit, since, queued_at, done_at, "r" in found, "m" in found
    )
