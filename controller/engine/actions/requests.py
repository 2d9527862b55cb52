"""What a person asks for, whether by a command, a form or the JSON API, and why it may be refused."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Any

from controller.engine.actions.table import (
    ACTIONS,
    MAX_COUNT,
    MAX_TEXT_LENGTH,
    ActionName,
    Kind,
    parse_duration,
    parse_end,
)

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.acceptance.selector import Selector
    from controller.engine.actions.table import Parameter
    from providers.base import Json
    from providers.errors import ProviderError

LONGEST = timedelta(days=90)
"""How long an override or a quarantine can last."""
_OF_SPEC = frozenset({ActionName.PAUSE, ActionName.RESUME, ActionName.APPROVE})


class ActionError(Exception):
    """An action is not possible. ``hint`` says what to do; ``cause`` is the failure of a request to Azure, if there was one."""

    def __init__(self, message: str, *, hint: str = "", cause: ProviderError | None = None) -> None:
        super().__init__("; ".join(filter(None, (message, hint))))
        self.message, self.hint, self.cause = message, hint, cause


class BadRequestError(ActionError):
    """The parameters of an action are wrong, whatever the state of the VMs is."""


class NotWrittenError(ActionError):
    """The change was possible, but the scale set could not be written."""


class BusyError(NotWrittenError):
    """A deletion is running, and the same request will be possible when that has ended."""


@dataclass(frozen=True, slots=True)
class Person:
    """Who asks for an action. ``proof`` says how that is known, such as ``token``.

    ``selectors`` limit the person to the fleets that one of them selects; empty: all fleets.
    """

    name: str
    proof: str
    selectors: tuple[Selector, ...] = field(default=(), compare=False)

    def may_change(self, labels: Mapping[str, str] | None) -> bool:
        """Whether the person may act on a fleet with these labels. None: they are not known."""
        if not self.selectors:
            return True
        return labels is not None and any(one.matches(labels) for one in self.selectors)


@dataclass(frozen=True, slots=True, kw_only=True)
class ActionRequest:
    """An action on the fleet with the key ``key``, with the parameters of ``ACTIONS``.

    ``is_confirmed``: the person agrees that an override deletes many VMs. ``channel`` says in the audit trail how the
    request has reached a daemon.
    """

    action: ActionName
    key: str = ""
    person: Person
    reason: str = ""
    instance: str = ""
    instances: tuple[str, ...] = ()
    pool: str | None = None
    replicas: int | None = None
    minimum: int | None = None
    seconds: float | None = None
    until: datetime | None = None
    approval: str = ""
    cancel: bool = False
    force: bool = False
    delete_data_disks: bool = False
    erase_os_disk: bool = False
    is_confirmed: bool = False
    channel: str = "on the status page"

    @property
    def has_end(self) -> bool:
        """Whether a duration or a time is given."""
        return self.seconds is not None or self.until is not None

    @property
    def edits_replicas(self) -> bool:
        """Whether it changes the number of VMs for good, which only the spec can."""
        return self.action is ActionName.SCALE and not (self.has_end or self.cancel)

    @property
    def is_about_spec(self) -> bool:
        """Whether an edit of the spec carries it out."""
        return self.edits_replicas or self.action in _OF_SPEC

    def end(self, now: datetime) -> datetime | None:
        """Return the time that the duration or the end stands for."""
        return self.until if self.seconds is None else now + timedelta(seconds=self.seconds)

    def sentence(self, what: str) -> str:
        """Return the sentence for the audit trail."""
        return f"{what}: {self.reason}" if self.reason else what

    def parameters(self) -> dict[str, Json]:
        """Return the parameters that are given, as ``read_request`` takes them."""
        given = ((one, getattr(self, one.field)) for one in ACTIONS[self.action].inputs)
        return {
            one.key: _written(one, value)
            for one, value in given
            if value or (one.kind is Kind.COUNT and value is not None)
        }


def _written(parameter: Parameter, value: Any) -> Json:
    if parameter.kind is Kind.DURATION:
        days, minutes = divmod(int(value) // 60, 24 * 60)
        parts = {"d": days, "h": minutes // 60, "m": minutes % 60}
        return "".join(f"{count}{unit}" for unit, count in parts.items() if count)
    if isinstance(value, datetime):
        return value.isoformat()
    written: Json = list(value) if parameter.kind is Kind.NAMES else value
    return written


def read_request(
    action: ActionName, key: str, person: Person, given: Mapping[str, object]
) -> ActionRequest:
    """Return the request with these parameters, which are values of JSON. Raises ``BadRequestError``."""
    known = {one.key: one for one in ACTIONS[action].inputs}
    if unknown := next((name for name in given if name not in known), None):
        raise BadRequestError(
            f"{action} has no parameter {unknown[:MAX_TEXT_LENGTH]!r}",
            hint=f"it has {', '.join(known)}",
        )
    values: dict[str, Any] = {}
    for name, parameter in known.items():
        try:
            if given.get(name) is not None:
                values[parameter.field] = _read(parameter.kind, given[name])
        except ValueError as error:
            raise BadRequestError(f"{name}: {error}") from error
        if parameter.is_required and not values.get(parameter.field):
            raise BadRequestError(f"{action} needs the parameter {name}")
    request = ActionRequest(action=action, key=key, person=person, is_confirmed=True, **values)
    if problem := usage_problem(request):
        raise BadRequestError(problem)
    return request


def _read(kind: Kind, value: object) -> object:
    if kind is Kind.FLAG:
        if not isinstance(value, bool):
            raise ValueError("it must be true or false")
        return value
    if kind is Kind.COUNT:
        if type(value) is not int or not 0 <= value <= MAX_COUNT:
            raise ValueError(f"it must be a whole number from 0 to {MAX_COUNT}")
        return value
    if kind is Kind.NAMES:
        if not isinstance(value, list):
            raise ValueError("it must be a list of names")
        return tuple(map(_line, value))
    parse = {Kind.DURATION: parse_duration, Kind.TIME: parse_end}.get(kind, str)
    return parse(_line(value))


def _line(value: object) -> str:
    if not isinstance(value, str) or len(value) > MAX_TEXT_LENGTH or not value.isprintable():
        raise ValueError(f"it must be one line of text with at most {MAX_TEXT_LENGTH} characters")
    return value.strip()


def usage_problem(request: ActionRequest) -> str | None:
    """Return why the parameters of a request do not go together."""
    is_scale = request.action is ActionName.SCALE
    is_quarantine = request.action is ActionName.QUARANTINE
    is_hold = request.action is ActionName.HOLD
    counts = sum((request.replicas is not None, request.minimum is not None, request.cancel))
    ends = sum(map(bool, (request.until, request.seconds, request.cancel)))
    is_too_long = (request.seconds or 0) > LONGEST.total_seconds()
    objections = (
        (is_scale and counts != 1, "use one of --replicas, --min and --cancel"),
        (
            is_scale and request.cancel and request.has_end,
            "--cancel ends the override now; leave out --for",
        ),
        (
            request.edits_replicas and request.minimum is not None,
            "--min needs --for; for a lasting minimum, edit autoscale.minReplicas",
        ),
        (
            is_scale and is_too_long,
            f"--for is at most {LONGEST.days}d; for a longer time, edit the spec",
        ),
        (is_quarantine and ends != 1, "use either --for, such as --for 48h, or --cancel"),
        (
            is_quarantine and is_too_long,
            f"--for allows at most {LONGEST.days}d; to keep it longer, add a hold with the command `hold`",
        ),
        (ends > 1, "use only one of --until, --for and --cancel"),
        (
            request.cancel and request.force and not (is_hold or is_quarantine),
            "--cancel and --force cannot be combined",
        ),
        (
            request.approval and not re.fullmatch(r"[0-9a-f]{12}", request.approval),
            f"{request.approval!r} is not a token, which has 12 hexadecimal digits",
        ),
    )
    return next((words for applies, words in objections if applies), None)
