"""The part of a scenario that describes the services beside a scale set."""

import dataclasses
from enum import StrEnum
from math import inf
from typing import Annotated

from pydantic import Field, with_config
from pydantic.dataclasses import dataclass

from providers.simulated.world.scenario_fields import SCENARIO_CONFIG, Seconds

_Port = Annotated[int, Field(ge=1, le=65534)]


class ServiceProblem(StrEnum):
    """What is wrong with a data collection rule, a vault, or the health report of a backend pool."""

    MISSING = "missing"
    FORBIDDEN = "forbidden"
    UNAVAILABLE = "unavailable"
    WRITE_FORBIDDEN = "writeForbidden"
    OPERATION_FAILS = "operationFails"


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class ServiceFault:
    """A problem of the rule, vault or backend pool with this name or ARM id; None: of all."""

    problem: ServiceProblem
    resource: str | None = None
    since: Seconds = 0.0
    until: Seconds = inf


@dataclass(frozen=True, slots=True, config=SCENARIO_CONFIG)
class FailedProbe:
    """Load balancers and gateways cannot reach healthy VMs with this name and image version. None matches all."""

    instance: str | None = None
    image: str | None = None
    since: Seconds = 0.0
    until: Seconds = inf


@with_config(SCENARIO_CONFIG)
@dataclasses.dataclass(frozen=True, slots=True)
class NatRange:
    """An inbound NAT rule that gives each VM in the backend pool with the ARM id ``pool`` a port at ``address``.

    It is validated only as part of a scenario file, because rules that are created over ARM can have any ports.
    """

    name: str
    pool: str
    first_port: _Port
    last_port: _Port
    address: str = "10.0.0.100"
