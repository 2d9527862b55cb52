"""How running VMs are replaced when their template changes."""

from typing import Annotated, Literal

from pydantic import Discriminator, Field, Tag

from controller.spec.error_codes import Code
from controller.spec.model.base import ListOf, SpecModel, pattern_check
from controller.spec.model.names import Count, HookName, Positive
from controller.spec.model.windows import Windows

_PERCENT = pattern_check(
    r"(?:\d|[1-9]\d|100)%",
    Code.OUT_OF_RANGE,
    "a number of VMs or a percentage from `0%` to `100%`",
)


ImageVersion = Annotated[
    str,
    *pattern_check(
        r"[0-9]{1,12}\.[0-9]{1,12}\.[0-9]{1,12}",
        Code.OUT_OF_RANGE,
        "the version of an image, such as `1.2.9`",
    ),
]


def _form(value: object) -> str:
    return "[percentage]" if isinstance(value, str) else "[number]"


Share = Annotated[
    Annotated[Count, Tag("[number]")] | Annotated[str, *_PERCENT, Tag("[percentage]")],
    Discriminator(_form),
]
"""A number of VMs, or a percentage of each pool. The tag selects one form, so that a wrong value causes only one error."""


class Step(SpecModel):
    """A part of the VMs that is replaced and observed before the others."""

    members: Share
    """VMs with the new template at the end of this step: a number for each pool, or a percentage, rounded up."""
    bake_minutes: Annotated[int, Field(ge=0, le=10_080)] = 5
    """How long these VMs must serve before the next step starts."""
    gate: HookName | None = Field(
        default=None, exclude=True
    )  # keeps null out of the schema's default steps
    """Name of a hook that must also agree before the next step starts. Hooks are defined in the operator's configuration file."""


class ImageUpdates(SpecModel):
    """Rolls out new versions of an image with `latest`, without an edit."""

    follow: bool
    """Whether new versions are rolled out. `false` has the same effect as leaving the block out."""
    min_age_days: Annotated[int, Field(ge=0, le=365)] = 7
    """How long a version must have been available, from when Evenkeel first saw it."""
    skip: ListOf[ImageVersion] = ()
    """Versions that are not rolled out. One whose rollout is running is rolled back."""


class Update(SpecModel):
    """Replaces running VMs when their template or sizes are edited. Absent: only new VMs get the new template."""

    type: Literal["RollingUpdate", "OnDelete"] = "RollingUpdate"
    """`RollingUpdate`: replace VMs a few at a time. `OnDelete`: only new VMs get the new template."""
    max_surge: Share = "10%"
    """How many additional VMs may exist while others are replaced. A number applies to the whole fleet; a percentage applies to each pool and is rounded up. A stand-in for a VM that is down or in doubt keeps no other pool waiting."""
    max_unavailable: Share | None = None
    """How many VMs may be missing meanwhile. A number applies to the whole fleet; a percentage applies to each pool and is rounded down. Absent: none, unless a quota, subnet or cap has no room for additional VMs."""
    steps: ListOf[Step] = (Step(members=1),)
    """Parts in which the VMs are replaced. The other VMs follow after the last step."""
    windows: Windows | None = None
    """When VMs that serve may be replaced or restarted. Repairs, rollbacks and commands for single VMs do not wait for it. Absent: always."""
    progress_deadline_minutes: Annotated[int, Field(ge=1, le=1440)] = 20
    """How long a new VM may take to become available. After that, it has failed."""
    on_failure: Literal["Rollback", "Pause"] = "Rollback"
    """What a rollout does if its new VMs fail. `Rollback`: return to the last template that worked. `Pause`: wait for a person."""
    expire_after_days: Annotated[int, Field(ge=1, le=3650)] | None = None
    """Replace VMs at this age, or up to a fifth earlier, so that they do not all expire at once. Absent: VMs do not expire."""
    per_hour: Positive | None = None
    """Maximum number of replacements in an hour. Repairs and commands for single VMs do not count. Absent: no limit."""
    replace: Literal["WhereNeeded", "Always", "Never"] = "WhereNeeded"
    """`WhereNeeded`: a rollout changes extensions and user data in place, and replaces VMs for other edits. `Always`: it replaces them for these too, for extensions that must only run on a new VM. `Never`: it only makes changes that are possible in place."""
    image: ImageUpdates | None = None
    """Rolls out new versions of an image with `latest`. Absent: VMs keep the version of the last rollout."""
    backend_health: Literal["Auto", "Required", "Ignore"] = "Auto"
    """`Auto`: a new VM is available when its load balancers and gateways show it as healthy, where that can be read. `Required`: also where it cannot be read, so that the rollout waits. `Ignore`: they are not asked."""
    data_disks: Literal["Keep", "Discard"] = "Keep"
    """`Discard`: data disks with `deleteOption: Delete` may be deleted together with replaced VMs. `Keep`: such a spec is rejected."""
