"""The direction of a migration."""

from enum import StrEnum


class Direction(StrEnum):
    """Whether a migration continues, rests or is undone."""

    FORWARD = "Forward"
    PAUSED = "Paused"
    BACK = "Back"
