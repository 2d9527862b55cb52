"""Placement of VMs in zones or fault domains."""

from typing import Annotated, Literal

from pydantic import BeforeValidator, ConfigDict, Field, WithJsonSchema

from controller.spec.error_codes import Code
from controller.spec.model.base import ListOf, NonEmptyListOf, SpecModel, field_error
from controller.spec.model.names import Positive, SharePercent, Weight

Zone = Literal["1", "2", "3"]
MAX_SPREADING = "max"


def _fault_domains(value: object) -> object:
    if value == 1 and not isinstance(value, bool):
        raise field_error(
            Code.FAULT_DOMAIN_COUNT,
            "a fault domain count of 1 means max spreading in Azure",
            "write `faultDomains: max`",
        )
    is_count = isinstance(value, int) and not isinstance(value, bool)
    if value == MAX_SPREADING or (is_count and value in {2, 3}):
        return value
    if is_count:
        raise field_error(
            Code.FAULT_DOMAIN_COUNT,
            f"the fault domain count {value} must fall in the range 1 to 3",
            "write 2 or 3 for fixed spreading, or `max` for max spreading",
        )
    raise field_error(
        Code.UNKNOWN_VALUE, f"`{value}` is not a valid fault domain count", "write 2, 3 or `max`"
    )


FaultDomains = Annotated[
    int | str, BeforeValidator(_fault_domains), WithJsonSchema({"enum": [2, 3, MAX_SPREADING]})
]


class Placement(SpecModel):
    """How VMs are spread over zones or fault domains. Absent: `faultDomains: max`."""

    model_config = ConfigDict(json_schema_extra={"not": {"required": ["zones", "faultDomains"]}})

    zones: NonEmptyListOf[Zone] | None = None
    """Availability zones of the VMs. Cannot be combined with `faultDomains`."""
    fault_domains: FaultDomains | None = None
    """Fault domains of a scale set without zones: 2 or 3 (fixed spreading), or `max` (Azure spreads the VMs)."""
    max_skew: Positive = 1
    """Maximum difference between the number of VMs in any two zones or fault domains."""
    when_unsatisfiable: Literal["Relax", "Block"] = "Relax"
    """When a zone or fault domain has no capacity: `Relax` creates VMs elsewhere, `Block` waits for capacity."""
    exclude: ListOf[str] = ()
    """Zones or fault domains in which no VMs are created. Scale-in deletes their VMs first."""
    weights: dict[str, Weight] = Field(default_factory=dict)
    """Relative shares of zones or fault domains, 1 by default."""
    max_per_zone: Positive | None = None
    """Maximum number of VMs in one zone."""
    max_percent_per_zone: SharePercent | None = None
    """Maximum percentage of the replicas in one zone, rounded up."""
    min_domains: Positive = 1
    """If fewer zones or fault domains are available, the spread counts as uneven."""
