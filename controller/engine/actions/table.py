"""The actions that people can ask for. The commands, the forms of the page, the JSON API and its OpenAPI document derive from it."""

from __future__ import annotations

import re
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from enum import StrEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping

MAX_COUNT = 1000
MAX_TEXT_LENGTH = 200
_DURATION = re.compile(r"(?:(\d{1,4})d)?(?:(\d{1,5})h)?(?:(\d{1,6})m)?")
_DATE = re.compile(r"\d{4}-\d\d-\d\d")
_LAST_YEAR = 9000


class ActionName(StrEnum):
    """The actions, called like their commands."""

    SCALE = "scale"
    PAUSE = "pause"
    RESUME = "resume"
    APPROVE = "approve"
    HOLD = "hold"
    RELEASE = "release"
    DRAIN = "drain"
    REPLACE = "replace"
    QUARANTINE = "quarantine"
    START = "start"
    STOP = "stop"
    DEALLOCATE = "deallocate"
    RESTART = "restart"
    REDEPLOY = "redeploy"
    REIMAGE = "reimage"
    ROLLOUT_PAUSE = "rollout-pause"
    ROLLOUT_RESUME = "rollout-resume"
    ROLLOUT_PROMOTE = "rollout-promote"
    ROLLOUT_UNDO = "rollout-undo"
    ROLLOUT_RESTART = "rollout-restart"

    @property
    def is_for_instance(self) -> bool:
        """Whether it applies to VMs that are named."""
        return bool({INSTANCE, INSTANCES} & {*ACTIONS[self].parameters})

    @property
    def words(self) -> list[str]:
        """The command, such as ``["rollout", "undo"]``."""
        return self.split("-")

    @property
    def label(self) -> str:
        """The text of its button, such as ``Undo rollout``."""
        return " ".join(reversed(self.words)).capitalize()


class Kind(StrEnum):
    """The types of parameters."""

    TEXT = "text"
    NAMES = "names"
    FLAG = "flag"
    COUNT = "count"
    DURATION = "duration"
    TIME = "time"


@dataclass(frozen=True, slots=True)
class Parameter:
    """``key`` is its name in JSON and in forms, ``field`` that in ``ActionRequest``, and ``label`` that on the page.

    ``is_argument``: the command takes it without an option.
    """

    key: str
    field: str
    kind: Kind
    label: str
    help: str
    is_required: bool = False
    is_argument: bool = False

    @property
    def option(self) -> str:
        """The option of the command, such as ``--delete-data-disks``."""
        return "--" + re.sub(r"[A-Z]", lambda found: f"-{found[0].lower()}", self.key)


@dataclass(frozen=True, slots=True)
class Definition:
    """What an action does, its parameters, and what it ``writes``. Each one also takes ``REASON``.

    ``when_frozen``: a daemon accepts it while it does not accept the newest spec. ``only_stops``: it can only prevent
    changes, so its confirmation holds whatever the plan has become.
    """

    summary: str
    writes: str
    parameters: tuple[Parameter, ...] = ()
    when_frozen: bool = False
    only_stops: bool = False

    @property
    def inputs(self) -> tuple[Parameter, ...]:
        """All that a form or a request can give."""
        return (*self.parameters, REASON)


def _flag(key: str, field: str, label: str, words: str) -> Parameter:
    return Parameter(key, field, Kind.FLAG, label, words)


def _cancel(words: str) -> Parameter:
    return _flag("cancel", "cancel", words.rstrip("."), words)


def _force(words: str) -> Parameter:
    return _flag("force", "force", "Force", words)


REASON = Parameter("reason", "reason", Kind.TEXT, "Reason", "Reason to record in the audit trail.")
INSTANCE = Parameter(
    "instance", "instance", Kind.TEXT, "VM", "Name of the VM.", is_required=True, is_argument=True
)
INSTANCES = replace(
    INSTANCE, key="instances", field="instances", kind=Kind.NAMES, help="Names of the VMs."
)
_APPROVAL = Parameter(
    "approval",
    "approval",
    Kind.TEXT,
    "Approval",
    "Approve only the plan with this token. Default: the one that waits.",
    is_argument=True,
)
_POOL = Parameter("pool", "pool", Kind.TEXT, "Pool", "The pool, if the fleet has several.")
_FOR = Parameter(
    "for", "seconds", Kind.DURATION, "Duration", "End after this time, such as 30m, 12h or 7d."
)
_UNTIL = Parameter(
    "until",
    "until",
    Kind.TIME,
    "End in UTC",
    "End: a date, which is included, or a time. UTC unless it has an offset.",
)
_DELETE_DISKS = _flag(
    "deleteDataDisks",
    "delete_data_disks",
    "Delete data disks",
    "Proceed even if data disks are deleted with the VM.",
)
_TOO_FEW = "Proceed even if too few other VMs are available"
_BACK = _cancel("Put the VM back into service.")
_DISRUPTION = (
    INSTANCE,
    _force(f"{_TOO_FEW}, and without a drain."),
    _cancel("Withdraw a request that waits for its drain."),
)
_ERASE = _flag(
    "eraseOsDisk",
    "erase_os_disk",
    "Erase the OS disk",
    "Confirm that the OS disk is erased. Required.",
)
_SCALE = (
    _POOL,
    Parameter("replicas", "replicas", Kind.COUNT, "Number of VMs", "Exactly this many VMs."),
    Parameter(
        "min",
        "minimum",
        Kind.COUNT,
        "Minimum",
        "At least this many VMs; metrics and schedules may ask for more.",
    ),
    _FOR,
    _UNTIL,
    _cancel("End the override."),
)
_OF_ROLLOUT = (replace(_POOL, help="Change only the rollout of this pool."),)

_HOLD = "the tag evenkeel-hold of the VM"
_LEAVING = "the tag evenkeel-leaving of the scale set"
_POWER = f"{_LEAVING}, then the request to Azure"
_ROLLOUT = "the tag evenkeel-rollout of the scale set"
_SUSPEND = (
    "suspend in the spec; if the daemon cannot write that, the tag evenkeel-pause of the scale set"
)

ACTIONS: Mapping[ActionName, Definition] = {
    ActionName.SCALE: Definition(
        "Change the number of VMs of a fleet, for a while or in its spec.",
        "with an end, the tag evenkeel-replicas of the scale set; without, replicas in the spec",
        _SCALE,
    ),
    ActionName.PAUSE: Definition(
        "Pause a fleet: it is observed, but not scaled, repaired or updated.",
        _SUSPEND,
        when_frozen=True,
        only_stops=True,
    ),
    ActionName.RESUME: Definition("Resume a paused fleet.", _SUSPEND, when_frozen=True),
    ActionName.APPROVE: Definition(
        "Approve a pending plan, such as a large deletion.",
        "the annotation evenkeel/approve in the spec; if the daemon cannot write that, the tag evenkeel-approval of the "
        "scale set, or for a takeover or a second fleet the file approvals in the state directory",
        (_APPROVAL,),
        when_frozen=True,
    ),
    ActionName.HOLD: Definition(
        "Keep a VM as it is: Evenkeel does not delete, replace, repair or update it.",
        _HOLD,
        (
            INSTANCE,
            _FOR,
            _UNTIL,
            _cancel("Remove the hold."),
            _force("Replace or remove the hold of another owner."),
        ),
        when_frozen=True,
    ),
    ActionName.RELEASE: Definition(
        "Remove the hold of a VM.",
        _HOLD,
        (INSTANCE, _force("Remove the hold of another owner.")),
        when_frozen=True,
    ),
    ActionName.DRAIN: Definition(
        "Take a VM out of service until the drain is cancelled. It keeps running.",
        _LEAVING,
        (INSTANCE, _force(f"{_TOO_FEW}."), _BACK),
    ),
    ActionName.REPLACE: Definition(
        "Replace VMs, such as one with a hardware fault.",
        _LEAVING,
        (INSTANCES, _DELETE_DISKS, _cancel("Keep the VMs: withdraw earlier requests.")),
    ),
    ActionName.QUARANTINE: Definition(
        "Take a VM out of service, keep it for analysis, and delete it later.",
        "the tags evenkeel-quarantine and evenkeel-leaving of the scale set",
        (
            INSTANCE,
            replace(_FOR, help="Delete the VM after this time, such as 48h or 7d; at most 90d."),
            _force(f"{_TOO_FEW}."),
            _DELETE_DISKS,
            _BACK,
        ),
    ),
    ActionName.START: Definition("Start a stopped VM.", _POWER, (INSTANCE,), when_frozen=True),
    ActionName.STOP: Definition(
        "Stop a VM without releasing its host. Azure still charges for it.", _POWER, _DISRUPTION
    ),
    ActionName.DEALLOCATE: Definition(
        "Stop a Regular VM and release its host.", _POWER, _DISRUPTION
    ),
    ActionName.RESTART: Definition("Restart a VM.", _POWER, _DISRUPTION),
    ActionName.REDEPLOY: Definition(
        "Move a VM to another host. Local disks and ephemeral OS disks are erased.",
        _POWER,
        _DISRUPTION,
    ),
    ActionName.REIMAGE: Definition(
        "Give a VM a new OS disk from its image. Locks and holds forbid it.",
        _POWER,
        (*_DISRUPTION, _ERASE),
    ),
    ActionName.ROLLOUT_PAUSE: Definition(
        "Start no further replacements.", _ROLLOUT, _OF_ROLLOUT, when_frozen=True, only_stops=True
    ),
    ActionName.ROLLOUT_RESUME: Definition("Continue after a pause.", _ROLLOUT, _OF_ROLLOUT),
    ActionName.ROLLOUT_PROMOTE: Definition(
        "End the present step without its bake time and gate.", _ROLLOUT, _OF_ROLLOUT
    ),
    ActionName.ROLLOUT_UNDO: Definition(
        "Return to the earlier template, until the template is edited again.", _ROLLOUT, _OF_ROLLOUT
    ),
    ActionName.ROLLOUT_RESTART: Definition(
        "Replace all VMs; after a rollback, try the template again.", _ROLLOUT, _OF_ROLLOUT
    ),
}


def parse_duration(given: str) -> float:
    """Return the seconds of a duration. A number needs a unit: what is meant for days must not end after seconds.

    Raises ``ValueError``.
    """
    found = _DURATION.fullmatch(given.strip())
    days, hours, minutes = (int(one or 0) for one in found.groups()) if found else (0, 0, 0)
    if not (days or hours or minutes):
        raise ValueError(f"{given!r} is not a duration, such as 30m, 12h, 7d or 1d12h")
    return timedelta(days=days, hours=hours, minutes=minutes).total_seconds()


def parse_end(given: str) -> datetime:
    """Return an end as in ``evenkeel-hold``: a date is included, and a time without a zone is UTC. Raises ``ValueError``."""
    text = given.strip()
    try:
        end = datetime.fromisoformat(text) if _DATE.match(text) else None
    except ValueError:
        end = None
    if end is None or not 1 < end.year <= _LAST_YEAR:
        raise ValueError(
            f"{given!r} is not a date or time, such as 2030-12-24 or 2030-12-24T18:00+01:00"
        )
    end = end.astimezone(UTC) if end.tzinfo else end.replace(tzinfo=UTC)
    return end + timedelta(days=1) if _DATE.fullmatch(text) else end
