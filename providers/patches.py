"""The result of an installation of updates in a guest."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from datetime import datetime

_COMPLETED = frozenset({"succeeded", "completedwithwarnings"})


@dataclass(frozen=True, slots=True)
class PatchResult:
    """An installation that has ended. The numbers count patches; each is None if Azure has not reported it.

    ``status`` is Azure's: Succeeded, CompletedWithWarnings, Failed or Unknown.
    """

    status: str
    started_at: datetime | None = None
    installed: int | None = None
    failed: int | None = None
    pending: int | None = None
    excluded: int | None = None
    not_selected: int | None = None
    error: str = ""

    @property
    def is_failure(self) -> bool:
        """Whether a patch has failed, or the installation is not known to have completed."""
        return bool(self.failed) or self.status.lower() not in _COMPLETED

    @property
    def summary(self) -> str:
        """The result in words, such as ``Failed; 3 installed, 1 failed``."""
        counts = {"installed": self.installed, "failed": self.failed, "pending": self.pending}
        numbers = ", ".join(f"{n} {word}" for word, n in counts.items() if n is not None)
        return "; ".join(filter(None, (self.status, numbers, self.error)))
