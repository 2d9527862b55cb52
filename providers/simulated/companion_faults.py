"""Whether a rule, vault or health report can be read and changed. Unless the region is strict, each one exists."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.errors import Forbidden, NotFound, Transient
from providers.simulated.world import locks
from providers.simulated.world.companions import ServiceProblem

if TYPE_CHECKING:
    from providers.simulated.world.world import World


def is_named(name: str | None, resource: str) -> bool:
    """Whether a scenario means a resource, by its name or its id. None means all."""
    return name is None or name.lower() in {resource.lower(), resource.lower().rpartition("/")[2]}


def problems(world: World, resource: str) -> set[ServiceProblem]:
    """What the scenario says is wrong with a resource now."""
    return {
        fault.problem
        for fault in world.scenario.services
        if is_named(fault.resource, resource) and fault.since <= world.clock.elapsed < fault.until
    }


def check_read(world: World, resource: str) -> None:
    """Raise the error of a read, if there is one."""
    world.run_due_events()
    found, scenario = problems(world, resource), world.scenario
    if ServiceProblem.UNAVAILABLE in found:
        raise Transient("ServiceUnavailable", "The service is temporarily unavailable.")
    if ServiceProblem.FORBIDDEN in found:
        raise _forbidden(resource, "read")
    is_known = resource.lower() in map(str.lower, (*scenario.resources, *world.documents))
    if ServiceProblem.MISSING in found or (scenario.strict and not is_known):
        raise NotFound("ResourceNotFound", f"The Resource '{resource}' was not found.")


def check_write(world: World, resource: str, scope: str) -> None:
    """Raise the error of a change inside ``scope`` that concerns a resource, if there is one."""
    check_read(world, resource)
    if ServiceProblem.WRITE_FORBIDDEN in problems(world, resource):
        raise _forbidden(resource, "write")
    locks.check_write(world.locks(), scope)


def _forbidden(resource: str, action: str) -> Forbidden:
    return Forbidden(
        "AuthorizationFailed",
        f"The client does not have authorization to perform action '{action}' over scope '{resource}'.",
    )
