"""VM sizes, Spot settings and pools."""

import re
from typing import Annotated, Literal

from pydantic import (
    AfterValidator,
    BeforeValidator,
    ConfigDict,
    Discriminator,
    Field,
    JsonValue,
    Tag,
    WithJsonSchema,
)

from controller.spec.error_codes import Code
from controller.spec.model.autoscale import Autoscale
from controller.spec.model.base import NonEmpty, NonEmptyListOf, SpecModel, field_error
from controller.spec.model.names import Count, Percent, PoolName, Weight
from controller.spec.model.template import Template


class Size(SpecModel):
    """A VM size and its preference."""

    name: NonEmpty
    """Azure's name of the size, such as `Standard_D2s_v5`."""
    rank: Count | None = None
    """Lower ranks are preferred. Without ranks, the order of the list applies."""
    weight: Weight = 1
    """Relative share of the size with `sizeAllocation: CapacitySpread`."""


def _size(value: object) -> object:
    return {"name": value} if isinstance(value, str) else value


SizeEntry = Annotated[Size, BeforeValidator(_size, json_schema_input_type=str | Size)]
SizeAllocation = Literal["Ranked", "CapacitySpread"]


_RANGE = r"([0-9]{1,5}(?:\.[0-9]{1,2})?)(?:-([0-9]{1,5}(?:\.[0-9]{1,2})?))?"


def bounds(text: str) -> tuple[float, float]:
    """Return the ends of a valid range such as ``16-32``, or a number twice."""
    low, _, high = text.partition("-")
    return float(low), float(high or low)


def _range(value: object) -> str:
    text = str(value) if isinstance(value, str | int | float) else ""
    if not re.fullmatch(_RANGE, text) or not 0 < bounds(text)[0] <= bounds(text)[1]:
        raise field_error(
            Code.WRONG_TYPE,
            "expected a positive number, or a range from low to high",
            'write a number such as `16`, or a range such as `"16-32"`',
        )
    return text


Range = Annotated[
    str,
    BeforeValidator(_range),
    WithJsonSchema({"anyOf": [{"type": "number"}, {"type": "string", "pattern": f"^{_RANGE}$"}]}),
]


class SizeRequirements(SpecModel):
    """What the sizes must have. Evenkeel lists those that have it and fit the template, the smallest first."""

    model_config = ConfigDict(
        json_schema_extra={"if": {"required": ["memoryGiB"]}, "else": {"required": ["vCpu"]}}
    )

    v_cpu: Range | None = None
    """Number of vCPUs, or a range such as `"4-8"`. Absent: any; then `memoryGiB` must be set."""
    memory_gib: Range | None = Field(default=None, alias="memoryGiB")
    """Memory in GiB, or a range such as `"16-32"`. Absent: any."""
    families: NonEmptyListOf[Literal["B", "D", "E", "F"]] = ("D", "E", "F")
    """Families in order of preference."""
    versions: NonEmptyListOf[Annotated[int, Field(ge=2, le=6)]] = (2, 3, 4, 5)
    """Versions, as in `_v5`. Sizes of version 6 need an image of generation 2 with NVMe support."""
    architecture: Literal["x64", "Arm64"] | None = None
    """Architecture of the image. Absent: `Arm64` if the name of the image contains `arm64` or `aarch64`, else `x64`."""


def _form(value: object) -> str:
    # A single size with `name` is a list that lacks its dash.
    is_mapping = isinstance(value, dict) and "name" not in value
    return "[mapping]" if is_mapping or isinstance(value, SizeRequirements) else "[list]"


Sizes = Annotated[
    Annotated[NonEmptyListOf[SizeEntry], Tag("[list]")]
    | Annotated[SizeRequirements, Tag("[mapping]")],
    Discriminator(_form),
]


def _price(value: float) -> float:
    if value == -1 or value > 0:
        return value
    raise field_error(
        Code.SPOT_PRICE,
        f"Azure does not accept a Spot price of {value:g}",
        "write -1 to pay up to the regular price, or the maximum price per hour in US dollars",
    )


MaxPrice = Annotated[
    float,
    AfterValidator(_price),
    WithJsonSchema({"anyOf": [{"const": -1}, {"type": "number", "exclusiveMinimum": 0}]}),
]


class Spot(SpecModel):
    """Mix of Spot and Regular VMs (Azure's Spot Priority Mix).

    `baseRegular + floor((n - baseRegular) * regularPercentageAboveBase / 100)` of n VMs are Regular.
    """

    base_regular: Count = 0
    """Number of VMs that are always Regular."""
    regular_percentage_above_base: Percent = 0
    """Percentage of Regular VMs above `baseRegular`."""
    eviction_policy: Literal["Delete", "Deallocate"] = "Deallocate"
    """What Azure does with evicted VMs."""
    max_price: MaxPrice | None = None
    """Maximum price per hour in US dollars. -1 or absent: up to the regular price."""
    fallback_to_regular: bool = False
    """Create a Regular VM when no Spot capacity is available."""


ONE_NUMBER: dict[str, JsonValue] = {
    "if": {"required": ["autoscale"]},
    "then": {"not": {"required": ["replicas"]}},
    "else": {"required": ["replicas"]},
}
"""For the JSON Schema: the number of VMs is either fixed or follows demand."""


class Pool(SpecModel):
    """Group of VMs with the same sizes, Spot settings and template."""

    model_config = ConfigDict(json_schema_extra=ONE_NUMBER)

    name: PoolName
    """Name of the pool, unique in the fleet."""
    replicas: Count | None = None
    """Desired number of VMs. Required without `autoscale`."""
    autoscale: Autoscale | None = None
    """Sets the number of VMs from metrics and schedules, instead of `replicas`."""
    sizes: Sizes
    """VM sizes in order of preference, or what they must have."""
    size_allocation: SizeAllocation = "Ranked"
    """`Ranked`: use the most preferred size that is available. `CapacitySpread`: use all sizes, by weight."""
    spot: Spot | None = None
    """Mix of Spot and Regular VMs. Absent: all VMs are Regular."""
    template: Template
    """Template of the VMs."""
