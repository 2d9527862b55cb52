"""Autoscaling: limits, metrics, schedules and the warm pool."""

import re
from typing import Annotated, Literal

from pydantic import AfterValidator, BeforeValidator, Field, WithJsonSchema

from controller.spec.error_codes import Code
from controller.spec.model.base import ListOf, SpecModel, field_error, pattern_check
from controller.spec.model.names import Count, Positive
from controller.spec.model.windows import (
    END_OF_DAY,
    Days,
    TimeZone,
    is_date,
    read_clock,
    read_date,
    suggest_clock,
)

_METRIC = re.compile(r"[A-Za-z0-9_-]{1,63}")


def _check_metric_name(name: str) -> str:
    """Reject all but names: whoever can edit a spec must not choose what the controller reads or runs."""
    if not _METRIC.fullmatch(name):
        raise field_error(
            Code.METRIC,
            "the name of a metric must have 1 to 63 letters, digits, `-` and `_`",
            "queries, URLs and programs are defined in the operator's configuration file, under `metrics`; "
            "write only the name of one here",
        )
    return name


def _check_metric(value: object) -> object:
    if isinstance(value, str):
        name = value if _METRIC.fullmatch(value) else "cpu"
        remedy = f"write `{{name: {name}, targetPerMember: 60}}`, with what one VM should carry"
        raise field_error(Code.METRIC, "a metric needs a name and a target", remedy)
    return value


def _check_target(value: object) -> object:
    if isinstance(value, str) and (found := re.fullmatch(r"([\d.]{1,9}) ?%", value.strip())):
        raise field_error(
            Code.METRIC,
            "`targetPerMember` is in the unit of the metric, which may be a percentage or a fraction",
            f"write `{found[1]}` if the metric runs from 0 to 100",
        )
    return value


def _check_clock(text: str) -> str:
    if clock := read_clock(text.strip()):
        return clock
    remedy = suggest_clock(text.strip()) or 'write a time of day like `"08:55"`'
    if read_date(text.strip()):
        remedy = "write the day in `date`, and only the time of day here"
    raise field_error(Code.SCHEDULE, f"`{text}` is not a time of day", remedy)


def _check_start(clock: str) -> str:
    if clock == END_OF_DAY:
        remedy = 'write `"00:00"` and the next day'
        raise field_error(Code.SCHEDULE, "a schedule cannot start at 24:00", remedy)
    return clock


def _check_date(text: str) -> str:
    # Tools that use YAML 1.1 rewrite a date as its midnight.
    day = read_date(re.sub(r"[T ]00:00:00(?:\.0+)?Z?$", "", text.strip()))
    if day and is_date(day) and "T" not in day:
        return day
    remedy = "write year, month and day, like `2026-11-27`"
    if day:
        remedy = f"write `{day[:10]}`, and the time in `readyAt`"
    raise field_error(Code.SCHEDULE, f"`{text}` is not a date", remedy)


MetricName = Annotated[
    str,
    AfterValidator(_check_metric_name),
    WithJsonSchema({"type": "string", "pattern": f"^(?:{_METRIC.pattern})$"}),
]
_SCHEDULE_NAME = pattern_check(
    r"[A-Za-z0-9][A-Za-z0-9_.-]{0,62}",
    Code.SCHEDULE,
    "a valid schedule name: it must have 1 to 63 letters, digits, `_`, `.` and `-`, and start with a letter or digit",
)
ScheduleName = Annotated[str, *_SCHEDULE_NAME]
Clock = Annotated[str, AfterValidator(_check_clock)]


class Metric(SpecModel):
    """A metric that sets the number of VMs: its total for the fleet, divided by `targetPerMember`."""

    name: MetricName
    """Name of a metric in the operator's configuration file."""
    target_per_member: Annotated[float, Field(gt=0), BeforeValidator(_check_target)]
    """How much of the metric one VM should carry, such as 60 for 60 % CPU, or 250 requests a second."""


class Schedule(SpecModel):
    """A higher minimum at certain times, with `readyAt` and `minReplicas`. Or fewer VMs, with `from` and `running`."""

    name: ScheduleName
    """Name of the schedule, shown as the reason for the number of VMs."""
    days: Days | None = None
    """Days on which the schedule starts. Absent: every day. Not with `date`."""
    date: Annotated[str, AfterValidator(_check_date)] | None = None
    """The only day on which the schedule starts, such as `2026-11-27`."""
    ready_at: Annotated[Clock, AfterValidator(_check_start)] | None = None
    """Time of day at which `minReplicas` VMs must serve, such as `"08:55"`. They are created early enough."""
    start: Annotated[Clock, AfterValidator(_check_start)] | None = Field(default=None, alias="from")
    """Time of day from which `running` applies, such as `"19:00"`."""
    until: Clock
    """End. A time that is not after the start is on the next day."""
    time_zone: TimeZone | None = None
    """Name from the IANA time zone database, such as `Europe/Berlin`. Absent: `autoscale.timeZone`."""
    min_replicas: Positive | None = None
    """Lowest number of VMs during this time."""
    running: Count | None = None
    """Highest number of running VMs during this time, also below `autoscale.minReplicas`. The others are deallocated, and serve again at `until`."""


class Warm(SpecModel):
    """VMs that are installed and then deallocated. A scale-out starts them before it creates others."""

    members: Annotated[int, Field(ge=0, le=100)]
    """Number of such VMs. Their disks are billed."""


class Autoscale(SpecModel):
    """Sets the number of VMs from metrics and schedules."""

    min_replicas: Count
    """Lowest number of VMs. With 0, one of the metrics must be a total, such as the length of a queue."""
    max_replicas: Positive
    """Highest number of VMs."""
    metrics: Annotated[
        ListOf[Annotated[Metric, BeforeValidator(_check_metric)]], Field(max_length=10)
    ] = ()
    """The metric that needs the most VMs sets their number. At most 10."""
    schedules: Annotated[ListOf[Schedule], Field(max_length=50)] = ()
    """Times with a higher minimum, or with fewer VMs. Where they overlap, the highest minimum applies. At most 50."""
    time_zone: TimeZone = "UTC"
    """Time zone of `learnWeeks`, and of schedules that name none."""
    algorithm: Literal["LookAhead", "HPA"] = "LookAhead"
    """`LookAhead`: create VMs for the demand that is expected when they serve. `HPA`: follow the present demand as Kubernetes does, which is cheaper if it changes slowly."""
    stabilization_minutes: Annotated[int, Field(ge=1, le=1440)] | None = None
    """How long demand must have been lower before VMs are deleted. Absent: 15, or 5 with `algorithm: HPA`."""
    fallback_replicas: Positive | None = None
    """Lowest number of VMs while a metric is missing. Absent: the number is kept."""
    learn_weeks: Annotated[int, Field(ge=0, le=8)] = 0
    """Also create VMs for the median demand at the same time in this many past weeks. 0: off."""
    warm: Warm | None = None
    """Deallocated VMs that shorten a scale-out. Absent: none."""
