"""Evaluates the resources of an ARM template, such as the JSON that Bicep compiles.

A value that only Azure can compute is left out and reported, not guessed.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cache, partial
from typing import TYPE_CHECKING, Any

from controller.core.model.phrases import some
from controller.importing.commented_yaml import quoted
from controller.importing.inventory import SETS, CannotImportError, at, entries, mapping, text
from providers.arm_templates.errors import TemplateError
from providers.arm_templates.evaluation import UNKNOWN, Scope, evaluate, resource_id

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from controller.importing.inventory import Resource

_ONLY_IN_AZURE = re.compile(r"\b(?:uniqueString|guid)\s*\(", re.IGNORECASE)
"""The evaluator has these functions, but a name must not depend on whether it computes exactly as Azure does."""
_LOCATION = re.compile(r"resourceGroup\(\)\s*\.\s*location", re.IGNORECASE)
_BODY = ("location", "tags", "sku", "zones", "identity", "plan", "properties")
_NEEDED = ("microsoft.compute/", "microsoft.network/", "microsoft.insights/autoscalesettings")
_SECRET = frozenset({"adminpassword", "customdata", "userdata", "protectedsettings"})
_MOST_COPIES = 800
"""Azure's limit for a loop."""
_MOST_RESOURCES = 10_000


@dataclass(slots=True)
class Evaluated:
    """The resources of a template, each with ``id`` and ``type``, and the places whose values are unknown."""

    resources: list[Resource] = field(default_factory=list)
    unknown: list[str] = field(default_factory=list)
    secure: list[object] = field(default_factory=list, repr=False)
    """The values of secure parameters."""
    may_lack_sets: bool = False
    visited: int = 0

    def skip(self, kind: str, what: str) -> None:
        """Note that a resource of this type is left out."""
        self.unknown.append(f"{what} {kind}")
        self.may_lack_sets |= kind.lower() in {SETS.lower(), "microsoft.resources/deployments"}


def evaluate_template(
    template: Resource, parameters: Resource, *, subscription: str, group: str, location: str
) -> Evaluated:
    """Evaluate a template for a resource group. ``parameters`` are as in a parameter file; ``location`` may be empty."""
    scope = Scope(subscription, group, location, lambda *_: UNKNOWN, lambda *_: [])
    declared = {name.lower() for name in mapping(template, "parameters")}
    # Azure rejects them, too. Otherwise a default would take the place of the value that was meant.
    if others := [quoted(name) for name in parameters if name.lower() not in declared]:
        raise CannotImportError(
            f"the template has no such parameter: {some(others)}",
            "give the parameter file with which this template was deployed",
        )
    result = Evaluated()
    _add_template(template, _given(parameters), scope, result)
    return result


def _given(parameters: Mapping[Any, Any]) -> Resource:
    """A reference to a key vault has no value."""
    return {
        str(name).lower(): at(one, "value")
        if isinstance(one, Mapping) and "value" in {str(key).lower() for key in one}
        else UNKNOWN
        for name, one in parameters.items()
    }


class _Lazy(Mapping[str, object]):
    """Parameters or variables, each evaluated when it is first used. They may refer to each other."""

    def __init__(self) -> None:
        self._values: dict[str, Callable[[], object]] = {}

    def define(self, name: str, value: Callable[[], object]) -> None:
        self._values[name] = cache(value)

    def __getitem__(self, name: str) -> object:
        return self._values[name]()

    def __iter__(self) -> Iterator[str]:
        return iter(self._values)

    def __len__(self) -> int:
        return len(self._values)


def _add_template(template: Resource, given: Resource, outer: Scope, result: Evaluated) -> None:
    parameters, variables = _Lazy(), _Lazy()
    scope = replace(outer, parameters=parameters, variables=variables, loops={})
    for name, declared in mapping(template, "parameters").items():
        parameters.define(name, partial(_parameter, name, declared, given, scope))
    for name, value in mapping(template, "variables").items():
        variables.define(name, partial(_value, value, scope))
    for loop in entries(template, "variables.copy"):
        variables.define(text(loop, "name"), partial(_loop_values, loop, scope))
    result.secure += [
        parameters[name]
        for name, declared in mapping(template, "parameters").items()
        if text(declared, "type").lower().startswith("secure")
    ]
    _add_all(template, scope, result)


def _parameter(name: str, declared: Resource, given: Resource, scope: Scope) -> object:
    if given.get(name.lower()) is not None:
        return given[name.lower()]
    default = at(declared, "defaultValue")
    if default is None:
        return None if at(declared, "nullable") is True else UNKNOWN
    return _value(default, scope)


def _value(value: object, scope: Scope) -> Any:
    if isinstance(value, list):
        return [_value(one, scope) for one in value]
    if isinstance(value, Mapping):
        loops = entries(value, "copy")
        plain = {key: one for key, one in value.items() if not (loops and key.lower() == "copy")}
        found = {_value(key, scope): _value(one, scope) for key, one in plain.items()}
        return found | {text(one, "name"): _loop_values(one, scope) for one in loops}
    if isinstance(value, str) and value.startswith("["):
        return _expression(value, scope)
    return value


def _expression(expression: str, scope: Scope) -> object:
    if _ONLY_IN_AZURE.search(expression) or (not scope.location and _LOCATION.search(expression)):
        return UNKNOWN
    try:
        return evaluate(expression, scope)
    except (TemplateError, StopIteration):
        return UNKNOWN


def _iterations(loop: Resource, scope: Scope) -> list[Scope] | None:
    count, name = _value(at(loop, "count"), scope), text(loop, "name").lower()
    if not isinstance(count, int) or count > _MOST_COPIES:
        return None
    unnamed = () if "input" in loop else ("",)
    return [
        replace(scope, loops={**scope.loops, **dict.fromkeys((name, *unnamed), index)})
        for index in range(count)
    ]


def _loop_values(loop: Resource, scope: Scope) -> object:
    scopes = _iterations(loop, scope)
    return UNKNOWN if scopes is None else [_value(at(loop, "input"), one) for one in scopes]


def _add_all(
    parent: Resource, scope: Scope, result: Evaluated, above: tuple[str, str] | None = None
) -> None:
    # Since language version 2.0, resources can have symbolic names.
    for entry in (*entries(parent, "resources"), *mapping(parent, "resources").values()):
        loop = mapping(entry, "copy")
        scopes = _iterations(loop, scope) if loop else [scope]
        if scopes is None:
            result.skip(text(entry, "type"), "the number of copies of")
        for one in scopes or ():
            result.visited += 1
            if result.visited > _MOST_RESOURCES:
                raise CannotImportError(f"the template has more than {_MOST_RESOURCES:,} resources")
            _add(entry, one, result, above)


def _add(entry: Resource, scope: Scope, result: Evaluated, above: tuple[str, str] | None) -> None:
    kind, name = text(entry, "type"), _value(at(entry, "name"), scope)
    condition = _value(at(entry, "condition"), scope)
    if condition is False or at(entry, "existing"):
        return
    if kind.lower() == "microsoft.resources/deployments" and condition is not UNKNOWN:
        _add_module(entry, scope, result)
        return
    if above and not kind.lower().startswith(above[0].lower()):
        kind, name = f"{above[0]}/{kind}", name if name is UNKNOWN else f"{above[1]}/{name}"
    if not kind.lower().startswith((*_NEEDED, "microsoft.resources/deployments")):
        return
    if not isinstance(name, str) or condition is UNKNOWN or not _fits(kind, name):
        result.skip(kind, "the name or the condition of a")
        return
    body = {key: _value(at(entry, key), scope) for key in _BODY}
    known = _known(
        body,
        name,
        result.unknown if "compute" in kind.lower() or "interfaces" in kind.lower() else [],
    )
    result.resources.append(
        {**known, "id": resource_id(scope.group_scope, kind, name), "type": kind, "name": name}
    )
    _add_all(entry, scope, result, (kind, name))


def _fits(kind: str, name: str) -> bool:
    """Whether a name has one part for each level of its type."""
    return all(name.split("/")) and kind.count("/") == name.count("/") + 1


def _add_module(entry: Resource, scope: Scope, result: Evaluated) -> None:
    """Add a nested deployment, which is what a module of Bicep becomes."""
    template = mapping(entry, "properties.template")
    group = _value(at(entry, "resourceGroup"), scope) or scope.group
    subscription = _value(at(entry, "subscriptionId"), scope) or scope.subscription
    if not template or UNKNOWN in (group, subscription):
        result.unknown.append("a nested or linked deployment")
        result.may_lack_sets = True
        return
    if text(entry, "properties.expressionEvaluationOptions.scope").lower() != "inner":
        _add_all(template, replace(scope, group=group, subscription=subscription), result)
        return
    values = _value(mapping(entry, "properties.parameters"), scope)
    location = scope.location if group == scope.group else ""
    inner = replace(scope, group=group, subscription=subscription, location=location)
    _add_template(template, _given(values), inner, result)


def _known(value: Any, place: str, unknown: list[str]) -> Any:
    """Return a value without its unknown parts, and add their places to ``unknown``."""
    if value is UNKNOWN and place.rpartition(".")[2].lower() in _SECRET:
        # Only whether there is one matters.
        return "unknown"
    if value is UNKNOWN or (isinstance(value, Mapping) and UNKNOWN in value):
        unknown.append(place)
        return None
    if isinstance(value, list):
        return [_known(one, f"{place}.{index}", unknown) for index, one in enumerate(value)]
    if isinstance(value, Mapping):
        found = {str(key): _known(one, f"{place}.{key}", unknown) for key, one in value.items()}
        return {key: one for key, one in found.items() if one is not None}
    return value
