"""The context of an expression, and the template functions that read it."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from providers import regions
from providers.arm_templates import dates
from providers.arm_templates.values import UNKNOWN, as_text, integer, text

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from datetime import datetime

_MAX_STEPS = 200_000
_ZONAL = frozenset(
    {
        "microsoft.compute/disks",
        "microsoft.compute/virtualmachines",
        "microsoft.compute/virtualmachinescalesets",
        "microsoft.network/applicationgateways",
        "microsoft.network/natgateways",
        "microsoft.network/publicipaddresses",
        "microsoft.network/publicipprefixes",
    }
)


@dataclass(slots=True)
class Budget:
    """Limits the loops of a template, because the emulator answers no other request while it evaluates them."""

    left: int = _MAX_STEPS

    def spend(self, steps: int = 1) -> None:
        """Count iterations or calls. Raises ``ValueError`` if there were too many."""
        self.left -= steps
        if self.left < 0:
            raise ValueError(f"the emulator evaluates at most {_MAX_STEPS} iterations and calls")


@dataclass(frozen=True, slots=True)
class Scope:
    """The context in which an expression is evaluated.

    Attributes:
        group: Empty in a deployment to a subscription.
        reference: Takes a resource, an api-version (may be empty) and whether all of the resource is wanted, and not
            only its properties. Returns ``UNKNOWN`` during validation.
        versions: Returns the api-versions of a resource type.
        loops: Indexes of the enclosing copy loops by name. That of a resource or output also has the empty name.
        facts: What ``deployment()``, ``tenant()`` and the like return, by their names in lower case.
        action: Carries out a ``list`` function. Takes its name, a resource, an api-version and a body.
        functions: The template's own functions, by their full names in lower case. They come before all others.
        arguments: The variables of the enclosing lambdas, by their names in lower case.
        now: Only set in the default value of a parameter, and so is ``new_guid``.
    """

    subscription: str
    group: str
    location: str
    reference: Callable[[str, str, bool], object]
    versions: Callable[[str, str], list[str]]
    parameters: Mapping[str, object] = field(default_factory=dict)
    variables: Mapping[str, object] = field(default_factory=dict)
    loops: Mapping[str, int] = field(default_factory=dict)
    facts: Mapping[str, Mapping[str, object]] = field(default_factory=dict)
    action: Callable[[str, str, str, object], object] = field(default=lambda *_: UNKNOWN)
    functions: Mapping[str, Callable[..., object]] = field(default_factory=dict)
    arguments: Mapping[str, object] = field(default_factory=dict)
    now: datetime | None = None
    new_guid: Callable[[], str] | None = None
    budget: Budget = field(default_factory=Budget)

    @property
    def group_scope(self) -> str:
        """ARM id of the deployment's resource group, or of its subscription if it has none."""
        return scope_id(self.subscription, self.group)


def scope_id(subscription: str, group: str) -> str:
    """ARM id of a resource group, or of the subscription if ``group`` is empty."""
    return f"/subscriptions/{subscription}" + (f"/resourceGroups/{group}" if group else "")


def id_below(base: str, kind: str, name: str) -> str:
    """ARM id of a resource by type and name. Raises ``ValueError`` if the two do not fit."""
    namespace, *types = kind.strip("/").split("/")
    names = name.split("/")
    if not types or len(types) != len(names) or not all(names):
        raise ValueError(
            f"the name '{name}' for the type '{kind}' has an incorrect segment length: a type has one "
            "segment more than its name"
        )
    pairs = "/".join(f"{type_}/{part}" for type_, part in zip(types, names, strict=True))
    return f"{base}/providers/{namespace}/{pairs}"


def _split(given: tuple[object, ...], most: int) -> tuple[list[str], str, str]:
    """Split arguments into those before the resource type, the type and the name."""
    words = [as_text(one) for one in given]
    at = next((number for number, word in enumerate(words) if "/" in word), most + 1)
    if at > most:
        raise ValueError("it expects a resource type such as 'Microsoft.Network/virtualNetworks'")
    return words[:at], words[at], "/".join(words[at + 1 :])


def _resource_id(scope: Scope, *given: object) -> str:
    before, kind, name = _split(given, 2)
    subscription = before[0] if len(before) == 2 else scope.subscription
    return id_below(scope_id(subscription, before[-1] if before else scope.group), kind, name)


def _subscription_resource_id(scope: Scope, *given: object) -> str:
    before, kind, name = _split(given, 1)
    return id_below(scope_id(before[0] if before else scope.subscription, ""), kind, name)


def _management_group_resource_id(_scope: Scope, *given: object) -> str:
    before, kind, name = _split(given, 1)
    if not before:
        raise ValueError("it needs the name of a management group in this deployment")
    return id_below(f"/providers/Microsoft.Management/managementGroups/{before[0]}", kind, name)


def _named(kind: str, values: Mapping[str, object], name: object) -> object:
    # Only the wanted value is read, because values are evaluated when they are first used.
    wanted = text(name).lower()
    actual = (
        name if name in values else next((one for one in values if one.lower() == wanted), None)
    )
    if actual is None:
        raise ValueError(f"the template {kind} '{name}' is not found")
    return values[str(actual)]


def _copy_index(scope: Scope, first: object = 0, offset: object = 0) -> int:
    loop, start = (first.lower(), offset) if isinstance(first, str) else ("", first)
    if loop not in scope.loops:
        raise ValueError("it is not expected at this location, which is outside of its copy loop")
    return scope.loops[loop] + integer(start)


def _reference(scope: Scope, target: object, version: object = "", extent: object = "") -> object:
    return scope.reference(text(target), text(version), text(extent).lower() == "full")


def _references(scope: Scope, loop: object, extent: object = "") -> object:
    return scope.reference(f"{text(loop)}[*]", "", text(extent).lower() == "full")


def _providers(scope: Scope, namespace: object, kind: object) -> object:
    return {
        "resourceType": text(kind),
        "locations": [scope.location],
        "apiVersions": scope.versions(text(namespace), text(kind)),
    }


def _pick_zones(
    _scope: Scope,
    namespace: object,
    kind: object,
    location: object,
    count: object = 1,
    offset: object = 0,
) -> list[str]:
    region = regions.region(text(location))
    if region is None:
        raise ValueError(f"the location '{location}' is not known")
    zones = sorted(region.zones) if f"{namespace}/{kind}".lower() in _ZONAL else []
    if zones and not 0 < integer(count) <= integer(count) + integer(offset) <= len(zones):
        raise ValueError(f"the location has only {len(zones)} zones")
    return zones[integer(offset) :][: integer(count)]


def _subscription(scope: Scope) -> object:
    own = {"id": scope_id(scope.subscription, ""), "subscriptionId": scope.subscription}
    return {**own, **scope.facts.get("subscription", {})}


def _resource_group(scope: Scope) -> object:
    if not scope.group:
        raise ValueError(
            "it is not expected at this location: the deployment has no resource group"
        )
    own = {"id": scope.group_scope, "name": scope.group, "location": scope.location}
    return {**own, **scope.facts.get("resourcegroup", {})}


def _management_group(_scope: Scope) -> object:
    raise ValueError("it can only be used in a deployment to a management group")


def _utc_now(scope: Scope, form: object = dates.COMPACT) -> str:
    if scope.now is None:
        raise ValueError("it can only be used in the default value of a parameter")
    return dates.formatted(scope.now, text(form))


def _new_guid(scope: Scope) -> str:
    if scope.new_guid is None:
        raise ValueError("it can only be used in the default value of a parameter")
    return scope.new_guid()


FUNCTIONS: dict[str, Callable[..., object]] = {
    "copyIndex": _copy_index,
    "deployer": lambda scope: scope.facts.get("deployer", UNKNOWN),
    "deployment": lambda scope: scope.facts.get("deployment", UNKNOWN),
    "environment": lambda scope: scope.facts.get("environment", UNKNOWN),
    "extensionResourceId": lambda _, base, *given: id_below(text(base), *_split(given, 0)[1:]),
    "lambdaVariables": lambda scope, name: _named("lambda variable", scope.arguments, name),
    "managementGroup": _management_group,
    "managementGroupResourceId": _management_group_resource_id,
    "newGuid": _new_guid,
    "parameters": lambda scope, name: _named("parameter", scope.parameters, name),
    "pickZones": _pick_zones,
    "providers": _providers,
    "reference": _reference,
    "references": _references,
    "resourceGroup": _resource_group,
    "resourceId": _resource_id,
    "subscription": _subscription,
    "subscriptionResourceId": _subscription_resource_id,
    "tenant": lambda scope: scope.facts.get("tenant", UNKNOWN),
    "tenantResourceId": lambda _, *given: id_below("", *_split(given, 0)[1:]),
    "utcNow": _utc_now,
    "variables": lambda scope, name: _named("variable", scope.variables, name),
}
"""Each takes the scope as its first argument."""
