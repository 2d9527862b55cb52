"""Names, ids and times, with the rules of Azure and of Evenkeel."""

import re
from datetime import datetime, timedelta
from typing import Annotated

from pydantic import AfterValidator, BeforeValidator, Field, WithJsonSchema

from controller.spec.error_codes import Code
from controller.spec.model.base import ListOf, SpecModel, field_error, pattern_check
from controller.spec.model.ssh_keys import check_ssh_key

_FLEET = pattern_check(
    r"[a-z]([a-z0-9-]{0,34}[a-z0-9])?",
    Code.FLEET_NAME,
    "a valid fleet name: it must have 1 to 36 lower-case letters, digits and hyphens, start with "
    "a letter and not end with a hyphen",
)
FleetName = Annotated[str, *_FLEET]
"""VMs are called ``<fleet>-<serial>``, so the name must leave room for the serial number."""

_POOL = pattern_check(
    r"[a-z]([a-z0-9-]{0,22}[a-z0-9])?",
    Code.FLEET_NAME,
    "a valid pool name: it must have 1 to 24 lower-case letters, digits and hyphens, start with a "
    "letter and not end with a hyphen",
)
PoolName = Annotated[str, *_POOL]

_SCALE_SET = pattern_check(
    r"[A-Za-z0-9]([A-Za-z0-9_.-]{0,62}[A-Za-z0-9_])?",
    Code.RESOURCE_NAME,
    "a valid scale set name: it must have 1 to 64 letters, digits, `_`, `.` and `-`, start with a "
    "letter or digit and not end with `.` or `-`",
)
ScaleSetName = Annotated[str, *_SCALE_SET]

_RESOURCE_GROUP = pattern_check(
    r"[\w().-]{0,89}[\w()-]",
    Code.RESOURCE_NAME,
    "a valid resource group name: it must have 1 to 90 letters, digits, `_`, `-`, `.` and "
    "parentheses, and not end with `.`",
)
ResourceGroupName = Annotated[str, *_RESOURCE_GROUP]

_INSTANCE = pattern_check(
    r"[A-Za-z0-9]([A-Za-z0-9_.-]{0,62}[A-Za-z0-9_])?",
    Code.RESOURCE_NAME,
    "a valid VM name: it must have 1 to 64 letters, digits, `_`, `.` and `-`, and start with a "
    "letter or digit",
)
InstanceName = Annotated[str, *_INSTANCE]

_LOCATION = pattern_check(
    r"[a-z][a-z0-9]{1,49}",
    Code.LOCATION,
    "a valid location: use Azure's short name, such as `westeurope`",
)
Location = Annotated[str, *_LOCATION]

_SUBSCRIPTION = pattern_check(
    r"[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{12}",
    Code.SUBSCRIPTION_ID,
    "a valid subscription id: it must be a GUID, not a name",
)
SubscriptionId = Annotated[str, *_SUBSCRIPTION]

_LINUX_USER = pattern_check(
    r"[A-Za-z_][A-Za-z0-9_.-]{0,63}",
    Code.RESOURCE_NAME,
    "a valid user name: it must have 1 to 64 letters, digits, `_`, `.` and `-`, and start with a "
    "letter or `_`",
)
UserName = Annotated[str, *_LINUX_USER]

_CHILD = pattern_check(
    r"[A-Za-z0-9]([A-Za-z0-9_.-]{0,78}[A-Za-z0-9_])?",
    Code.RESOURCE_NAME,
    "a valid resource name: it must have 1 to 80 letters, digits, `_`, `.` and `-`, and start "
    "with a letter or digit",
)
ChildName = Annotated[str, *_CHILD]

_OPERATION = pattern_check(
    r"[A-Za-z0-9][A-Za-z0-9_.-]{0,62}",
    Code.RESOURCE_NAME,
    "a valid id: it must have 1 to 63 letters, digits, `_`, `.` and `-`, and start with a letter or digit",
)
OperationId = Annotated[str, *_OPERATION]

_HOOK = re.compile(r"[A-Za-z0-9_-]{1,63}")
HOOKS_ARE_CONFIGURED = "hooks are defined in the operator's configuration file, under `hooks`; write only the name of one here"


def _check_hook(value: object) -> object:
    """Reject all but names: whoever can edit a spec must not be able to run commands on the controller's host."""
    is_text = isinstance(value, str)
    if isinstance(value, dict | list) or (is_text and re.search(r"[/\\:.$\s]", str(value))):
        message = "a spec cannot contain the command, path or URL of a hook"
        raise field_error(Code.HOOK, message, HOOKS_ARE_CONFIGURED)
    if is_text and not _HOOK.fullmatch(str(value)):
        message = "the name of a hook must have 1 to 63 letters, digits, `-` and `_`"
        raise field_error(Code.HOOK, message, HOOKS_ARE_CONFIGURED)
    return value


def _check_hooks(value: object) -> object:
    return value if isinstance(value, list | tuple) else _check_hook(value)


HookName = Annotated[
    str,
    BeforeValidator(_check_hook),
    WithJsonSchema({"type": "string", "pattern": f"^(?:{_HOOK.pattern})$"}),
]
HookNames = Annotated[ListOf[HookName], BeforeValidator(_check_hooks)]

_TIME = re.compile(
    r"(\d{4}-\d{2}-\d{2})[Tt ](\d{2}:\d{2})(:\d{2}(?:\.\d{1,6})?)?\s?([Zz]|UTC|[+-]\d{2}:?\d{2})",
    re.ASCII,
)
_DATE = re.compile(r"\d{4}-\d{2}-\d{2}", re.ASCII)
_EXAMPLE_TIME = "2026-12-31T18:00:00Z"


def parse_time(text: str) -> datetime:
    """Parse a time with a UTC offset. A date without a time is the end of that day in UTC.

    Raises ``ValueError`` for anything else.
    """
    if _DATE.fullmatch(text):
        return datetime.fromisoformat(f"{text}T00:00:00Z") + timedelta(days=1)
    found = _TIME.fullmatch(text)
    if found is None:
        raise ValueError(text)
    date, time, seconds, offset = found.groups()
    offset = "Z" if offset in {"z", "UTC"} else offset
    return datetime.fromisoformat(f"{date}T{time}{seconds or ':00'}{offset}")


def _check_time(text: str) -> str:
    try:
        parse_time(text)
    except ValueError:
        raise field_error(
            Code.MALFORMED_TIME,
            f"`{text}` is not an RFC 3339 time with a UTC offset",
            f"write a time like `{_EXAMPLE_TIME}`, or a date like `{_EXAMPLE_TIME[:10]}`",
        ) from None
    return text


Time = Annotated[
    str,
    AfterValidator(_check_time),
    WithJsonSchema({"type": "string", "format": "date-time", "examples": [_EXAMPLE_TIME]}),
]

SshKey = Annotated[
    str,
    AfterValidator(check_ssh_key),
    WithJsonSchema({"type": "string", "pattern": "^(ssh-|ecdsa-|sk-)"}),
]

Count = Annotated[int, Field(ge=0)]
Positive = Annotated[int, Field(ge=1)]
Percent = Annotated[int, Field(ge=0, le=100)]
Weight = Annotated[int, Field(ge=1, le=100)]
"""A relative share. With at most 1,000 VMs, a ratio above 100 makes no difference."""
SharePercent = Annotated[int, Field(ge=1, le=100)]
Port = Annotated[int, Field(ge=1, le=65535)]


_VM_PATTERN = pattern_check(
    r"([a-z]|\{fleet\})(([a-z0-9-]|\{fleet\})*([a-z0-9]|\{fleet\}))?-\{serial\}",
    Code.RESOURCE_NAME,
    "a pattern for VM names: it must have lower-case letters, digits, hyphens and `{fleet}`, "
    "start with a letter, and end with one hyphen and `{serial}`",
)
_HOST_PATTERN = pattern_check(
    r"([A-Za-z]|\{fleet\})([A-Za-z0-9-]|\{fleet\})*\{(serial|slot)\}(-?[A-Za-z0-9])*",
    Code.RESOURCE_NAME,
    "a pattern for host names: it must start with a letter or `{fleet}`, have letters, digits and "
    "hyphens, and contain `{serial}` or `{slot}` once",
)


class Naming(SpecModel):
    """Names of VMs and hosts. They are the same in all pools, and cannot be changed once the scale set exists."""

    vm: Annotated[str, *_VM_PATTERN] = "{fleet}-{serial}"
    """Name of the VM, which also begins the names of its disks and NICs. It ends with `-{serial}`."""
    host: Annotated[str, *_HOST_PATTERN] | None = None
    """Host name, with `{serial}`, or with `{slot}` if slots keep it. Absent: derived from the name of the VM."""
