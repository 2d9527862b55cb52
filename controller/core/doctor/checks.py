"""The result of one check."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum


class Result(StrEnum):
    """How a check has ended. ``UNKNOWN``: it is needed, but could not be made. ``SKIPPED``: there is nothing to check."""

    OK = "ok"
    WARNING = "warning"
    FAILED = "failed"
    UNKNOWN = "unknown"
    SKIPPED = "skipped"


@dataclass(frozen=True, slots=True)
class Check:
    """A check with its result. ``name`` is its kind, such as ``quota``."""

    name: str
    subject: str
    result: Result
    message: str
    remedy: str = ""

    @property
    def prevents_success(self) -> bool:
        """Whether it has failed, or could not be made."""
        return self.result in {Result.FAILED, Result.UNKNOWN}


@dataclass(frozen=True, slots=True)
class Topic:
    """A check before it is made."""

    name: str
    subject: str = ""

    def ok(self, message: str) -> Check:
        """It has passed."""
        return Check(self.name, self.subject, Result.OK, message)

    def skipped(self, message: str) -> Check:
        """There is nothing to check."""
        return Check(self.name, self.subject, Result.SKIPPED, message)

    def warning(self, message: str, remedy: str) -> Check:
        """Fleets work, with a limit."""
        return Check(self.name, self.subject, Result.WARNING, message, remedy)

    def failed(self, message: str, remedy: str) -> Check:
        """Something will not work."""
        return Check(self.name, self.subject, Result.FAILED, message, remedy)

    def unknown(self, why: str, remedy: str = "correct the other failures, and try again") -> Check:
        """It could not be made."""
        return Check(self.name, self.subject, Result.UNKNOWN, f"not checked: {why}", remedy)
