"""Evaluates the resources of an ARM template, such as the JSON that Bicep compiles.

A value that only Azure can compute is not guessed. It stays in its resource as ``Unknown``, with the name of the
parameter, variable, output or property at which it became unknown. ``--set`` supplies a value by such a name.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cache, partial
from typing import TYPE_CHECKING, Any

from controller.core.model.phrases import some
from controller.importing.commented_yaml import quoted
from controller.importing.inventory import (
    SETS,
    VMS,
    CannotImportError,
    at,
    entries,
    flag,
    mapping,
    number,
    text,
)
from controller.importing.supplied_values import SuppliedValues, set_options
from providers.arm_templates.errors import TemplateError
from providers.arm_templates.evaluation import MAX_COPIES, Scope, evaluate
from providers.arm_templates.scope import id_below
from providers.arm_templates.values import UNKNOWN, Unknown, unknown_among, unknown_in

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from controller.importing.inventory import Fields, Resource

DEPLOYMENTS = "Microsoft.Resources/deployments"

_ONLY_IN_AZURE = dict.fromkeys(("uniquestring", "guid"), lambda *_: UNKNOWN)
"""The evaluator has these functions, but a name must not depend on whether it computes exactly as Azure does."""
_OF_THE_TEMPLATE = frozenset(
    {"type", "name", "copy", "condition", "scope", "resources", "dependson", "metadata"}
)
"""Keys of a resource that say how it is deployed, in lower case."""
_CHILDREN = ("subnets", "backendAddressPools")
"""The lists whose ids templates read from a network resource."""
_SETS_OF_A_VM = ("virtualMachineScaleSet", "availabilitySet")
_MOST_RESOURCES = 10_000


@dataclass(frozen=True, slots=True)
class Skipped:
    """A resource that is left out, because ``what`` is unknown. ``value`` is None if no option can supply that."""

    kind: str
    what: str
    value: Unknown | None


@dataclass(slots=True)
class Evaluated:
    """The resources of a template, each with ``id`` and ``type``, and those that could not be evaluated."""

    supplied: SuppliedValues
    resources: list[Resource] = field(default_factory=list)
    skipped: list[Skipped] = field(default_factory=list)
    secure: list[object] = field(default_factory=list, repr=False)
    """The values of secure parameters."""
    visited: int = 0

    def unknown(self, *kinds: str) -> tuple[str, ...]:
        """Say why resources of these types were left out, with the options that would help."""
        found = (
            f"{one.what} of a {quoted(one.kind)}"
            + (f" (`{set_options([one.value])}`)" if one.value else "")
            for one in self.skipped
            if one.kind.lower() in map(str.lower, kinds)
        )
        return tuple(dict.fromkeys(found))


def evaluate_template(
    template: Resource,
    parameters: Resource,
    *,
    subscription: str,
    group: str,
    location: str,
    supplied: Mapping[str, str] | None = None,
) -> Evaluated:
    """Evaluate a template for a resource group. ``parameters`` are as in a parameter file; ``location`` may be empty."""
    declared = {name.lower() for name in mapping(template, "parameters")}
    # Azure rejects them, too. Otherwise a default would take the place of the value that was meant.
    if others := [quoted(name) for name in parameters if name.lower() not in declared]:
        raise CannotImportError(
            f"the template has no such parameter: {some(others)}",
            "give the parameter file with which this template was deployed",
        )
    top_level = declared | {name.lower() for name in mapping(template, "variables")}
    result = Evaluated(SuppliedValues(supplied or {}, top_level))
    scope = Scope(subscription, group, location, lambda *_: UNKNOWN, lambda *_: [])
    root = _Template(template, "", _in_group(scope, subscription, group), result)
    root.declare(lambda name: _given(at(parameters, name)))
    root.add_resources(condition=None)
    result.supplied.check_all_used()
    return result


def _given(parameter: object) -> object:
    """Return the value of an entry in a parameter file. A reference to a key vault has none."""
    if parameter is None or isinstance(parameter, Unknown):
        return parameter
    has_value = isinstance(parameter, Mapping) and "value" in map(str.lower, parameter)
    return at(parameter, "value") if has_value else UNKNOWN


def _in_group(scope: Scope, subscription: str, group: str) -> Scope:
    """Only the location of the group that the command names is known."""
    location = scope.location if group == scope.group else ""
    facts = {"resourcegroup": {"location": location or UNKNOWN}}
    place = replace(scope, subscription=subscription, group=group, location=location)
    return replace(place, facts=facts, functions=_ONLY_IN_AZURE)


class _Lazy(Mapping[str, object]):
    """Parameters, variables or outputs, each evaluated when it is first used. They may refer to each other."""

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


@dataclass(slots=True)
class _Copy:
    """One resource of a declaration. ``label`` begins the names of its unknown values."""

    entry: Resource
    scope: Scope
    name: Any
    label: str
    module: _Template | None = None


class _Template:
    """A template or a nested one, which is what a module of Bicep becomes. ``prefix`` begins the names of its values."""

    def __init__(self, document: Resource, prefix: str, scope: Scope, result: Evaluated) -> None:
        self._document, self._prefix, self._scope, self._result = document, prefix, scope, result
        self._copies: dict[int, list[_Copy]] = {}

    def declare(self, given: Callable[[str], object]) -> None:
        """Give the template its own parameters and variables. Without them it uses those of the one around it."""
        parameters, variables = _Lazy(), _Lazy()
        scope = replace(self._scope, parameters=parameters, variables=variables, loops={})
        self._scope = scope = replace(scope, reference=self._reference)
        for name, declared in mapping(self._document, "parameters").items():
            parameters.define(name, partial(self._parameter, name, declared, given))
        for name, value in mapping(self._document, "variables").items():
            variables.define(name, partial(self._value, value, scope, self._prefix + name))
        for loop in entries(self._document, "variables.copy"):
            name = text(loop, "name")
            variables.define(name, partial(self._loop_values, loop, scope, self._prefix + name))

    def add_resources(self, condition: Unknown | None) -> None:
        """Add all resources to the result. ``condition`` is that of the module, if it is unknown."""
        for name, declared in mapping(self._document, "parameters").items():
            # A value of --set must count as used, even if no resource needs its parameter.
            value = self._scope.parameters.get(name)
            if text(declared, "type").lower().startswith("secure"):
                self._result.secure.append(value)
        for symbol, entry in _declarations(self._document):
            for copy in self._copies_of(symbol, entry, self._scope):
                self._add(copy, condition, None)

    # Values.

    def _parameter(self, name: str, declared: Resource, given: Callable[[str], object]) -> object:
        label, kind, supplied = self._prefix + name, text(declared, "type"), self._result.supplied
        if not self._prefix and (found := supplied.find(label, kind)) is not None:
            return found
        value, default = given(name), at(declared, "defaultValue")
        if value is None and default is not None:
            return self._value(default, self._scope, label, kind)
        is_needed = value is None and not flag(declared, "nullable")
        return supplied.complete(UNKNOWN if is_needed else value, label, kind)

    def _value(self, value: object, scope: Scope, label: str, kind: str = "") -> Any:
        if isinstance(value, list):
            return [self._value(one, scope, f"{label}.{at}") for at, one in enumerate(value)]
        if isinstance(value, Mapping):
            return self._object(value, scope, label)
        if not (isinstance(value, str) and value.startswith("[")):
            return value
        try:
            found = evaluate(value, scope)
        except TemplateError, StopIteration:
            found = UNKNOWN
        return self._result.supplied.complete(found, label, kind)

    def _object(self, value: Resource, scope: Scope, label: str) -> object:
        loops, found = entries(value, "copy"), {}
        for written, inner in value.items():
            if not (loops and written.lower() == "copy"):
                key = self._value(written, scope, f"{label}.key")
                if isinstance(key, Unknown):
                    return key
                found[str(key)] = self._value(inner, scope, f"{label}.{key}")
        for loop in loops:
            name = text(loop, "name")
            found[name] = self._loop_values(loop, scope, f"{label}.{name}")
        return found

    def _iterations(self, loop: Resource, scope: Scope, label: str) -> list[Scope] | Unknown:
        value = self._value(at(loop, "count"), scope, f"{label}.count")
        count = number([value], "0")
        if count is None or count > MAX_COPIES:
            return unknown_among([value]) or Unknown((f"{label}.count",))
        names = (text(loop, "name").lower(), *(() if "input" in loop else ("",)))
        return [
            replace(scope, loops={**scope.loops, **dict.fromkeys(names, index)})
            for index in range(count)
        ]

    def _loop_values(self, loop: Resource, scope: Scope, label: str) -> object:
        scopes = self._iterations(loop, scope, label)
        if isinstance(scopes, Unknown):
            return scopes
        body = at(loop, "input")
        return [self._value(body, one, f"{label}.{index}") for index, one in enumerate(scopes)]

    # Resources.

    def _copies_of(self, symbol: str, entry: Resource, scope: Scope) -> list[_Copy]:
        """Return the copies of a top-level declaration. While its own name is evaluated, it has none."""
        if id(entry) not in self._copies:
            self._copies[id(entry)] = []
            self._copies[id(entry)] = self._expanded(symbol, entry, scope)
        return self._copies[id(entry)]

    def _expanded(self, symbol: str, entry: Resource, scope: Scope) -> list[_Copy]:
        label, loop = self._prefix + symbol, mapping(entry, "copy")
        scopes = self._iterations(loop, scope, label) if loop else [scope]
        if isinstance(scopes, Unknown):
            self._skip(entry, scope, "the number of copies", scopes)
            return []
        self._result.visited += len(scopes)
        if self._result.visited > _MOST_RESOURCES:
            raise CannotImportError(f"the template has more than {_MOST_RESOURCES:,} resources")
        copies = []
        for index, inner in enumerate(scopes):
            unnamed = f"{label}.{index}" if loop else label
            name = self._value(at(entry, "name"), inner, f"{unnamed}.name")
            own = self._prefix + name if isinstance(name, str) else unnamed
            # One option supplies a value for all copies of a resource.
            own = label if loop and not _is_module(entry) else own
            copies.append(_Copy(entry, inner, name, own))
        return copies

    def _skip(self, entry: Resource, scope: Scope, what: str, value: object) -> None:
        kind = text(entry, "type")
        if kind.lower() == VMS.lower():
            model = self._value(at(entry, "properties"), scope, self._prefix + "virtualMachines")
            if not any(at(model, name) for name in _SETS_OF_A_VM):
                return
        self._result.skipped.append(Skipped(kind, what, unknown_among([value])))

    def _part(self, copy: _Copy, key: str) -> Any:
        return self._value(at(copy.entry, key), copy.scope, f"{copy.label}.{key}")

    def _add(self, copy: _Copy, outer: Unknown | None, parent: Resource | None) -> None:
        own = self._part(copy, "condition")
        if flag([own], "0") is False or at(copy.entry, "existing"):
            return
        condition = unknown_among([own, outer])
        if _is_module(copy.entry):
            if module := self._module(copy):
                module.add_resources(condition)
            return
        head = self._head(copy, parent)
        if head is None:
            return
        keys = (key for key in copy.entry if key.lower() not in _OF_THE_TEMPLATE)
        resource = {key: self._part(copy, key) for key in keys} | head | {"condition": condition}
        self._ask_for_system(resource, copy.label)
        self._result.resources.append(resource)
        sets = (at(resource, f"properties.{name}") for name in _SETS_OF_A_VM)
        if unknown := unknown_in(list(sets)):
            self._result.skipped.append(Skipped(head["type"], "the set", unknown))
        for symbol, entry in _declarations(copy.entry):
            for child in self._expanded(symbol, entry, copy.scope):
                self._add(child, condition, resource)

    def _head(self, copy: _Copy, parent: Resource | None) -> Fields | None:
        """Return the id, type and name of a resource; None if they are not known."""
        kind, name = text(copy.entry, "type"), copy.name
        is_relative = parent is not None and not kind.lower().startswith(parent["type"].lower())
        if parent and is_relative:
            kind = f"{parent['type']}/{kind}"
            name = f"{parent['name']}/{name}" if isinstance(name, str) else name
        if isinstance(name, Unknown) and not kind.lower().startswith("microsoft.compute/"):
            # Nothing can refer to it, but it can refer to a scale set.
            name = "/".join(["unknown"] * kind.count("/"))
        base, owner = copy.scope.group_scope, self._part(copy, "scope")
        if isinstance(owner, str):
            base = owner if owner.startswith("/") else f"{base}/providers/{owner}"
        try:
            arm_id = id_below(base, kind, name if isinstance(name, str) else "")
        except ValueError:
            self._skip({**copy.entry, "type": kind}, copy.scope, "the name", name)
            return None
        return {"id": arm_id, "type": kind, "name": name}

    def _ask_for_system(self, resource: Resource, label: str) -> None:
        """Azure takes the operating system from the image, so that a template need not have it."""
        models = {VMS.lower(): "properties", SETS.lower(): "properties.virtualMachineProfile"}
        storage = at(resource, f"{models.get(resource['type'].lower())}.storageProfile")
        disk = at(storage, "osDisk")
        if isinstance(storage, dict) and isinstance(disk, dict | None) and not at(disk, "osType"):
            system = self._result.supplied.complete(UNKNOWN, f"{label}.osType")
            storage["osDisk"] = {**(disk or {}), "osType": system}

    # Modules.

    def _module(self, copy: _Copy) -> _Template | None:
        if copy.module:
            return copy.module
        document = mapping(copy.entry, "properties.template")
        group = self._part(copy, "resourceGroup") or copy.scope.group
        subscription = self._part(copy, "subscriptionId") or copy.scope.subscription
        if not (document and isinstance(group, str) and isinstance(subscription, str)):
            what = "the resource group" if document else "the linked template"
            self._skip(copy.entry, copy.scope, what, unknown_among([group, subscription]))
            return None
        scope = _in_group(copy.scope, subscription, group)
        copy.module = _Template(document, f"{copy.label}.", scope, self._result)
        if text(copy.entry, "properties.expressionEvaluationOptions.scope").lower() == "inner":
            copy.module.declare(partial(self._argument, copy))
        return copy.module

    def _argument(self, copy: _Copy, name: str) -> object:
        label, parameters = f"{copy.label}.{name}", at(copy.entry, "properties.parameters")
        if isinstance(parameters, str):
            found = self._value(parameters, copy.scope, f"{copy.label}.parameters")
            return _given(unknown_among([found]) or at(found, name))
        written = at(parameters, name)
        if isinstance(written, str):
            return _given(self._value(written, copy.scope, label))
        return self._value(_given(written), copy.scope, label)

    def outputs(self) -> Resource:
        """Return the outputs, as ``reference`` has them."""
        found = _Lazy()
        for name, declared in mapping(self._document, "outputs").items():
            found.define(name, partial(self._output, declared, f"{self._prefix}outputs.{name}"))
        return found

    def _output(self, declared: Resource, label: str) -> Resource:
        if loop := mapping(declared, "copy"):
            # In the loop of an output, `copyIndex()` has no name.
            return {"value": self._loop_values({**loop, "name": ""}, self._scope, label)}
        return {"value": self._value(at(declared, "value"), self._scope, label)}

    def _reference(self, target: str, _version: str, is_full: bool) -> object:
        """Return what the template itself says about a resource: the outputs of a module, or the ids of subnets and pools."""
        found = list(self._referenced(target.lower()))
        if is_full or len(found) != 1:
            return UNKNOWN
        [copy] = found
        if _is_module(copy.entry):
            module = self._module(copy)
            return {"outputs": module.outputs()} if module else UNKNOWN
        head, model = self._head(copy, None), self._part(copy, "properties")
        if head is None or not isinstance(copy.name, str):
            return UNKNOWN
        # An unknown key says that the resource has more properties.
        known: dict[object, object] = {UNKNOWN: UNKNOWN}
        for name in (name for name in _CHILDREN if entries(model, name)):
            known[name] = [_child(head["id"], name, one) for one in entries(model, name)]
        return known

    def _referenced(self, target: str) -> Iterator[_Copy]:
        """``target`` is an id, a name, or a symbolic name with or without an index."""
        symbolic = re.fullmatch(r"(.*?)(?:\[([0-9]{1,3})\])?", target, re.DOTALL) or ("", "", "")
        for symbol, entry in _declarations(self._document):
            kind = text(entry, "type").lower()
            if not kind.startswith(("microsoft.network/", DEPLOYMENTS.lower())):
                continue
            if symbol.lower() == symbolic[1] and mapping(self._document, "resources"):
                yield from self._copies_of(symbol, entry, self._scope)[int(symbolic[2] or 0) :][:1]
            elif f"/{kind}/" in target or "/" not in target:
                name = target.rpartition(f"/{kind}/")[2]
                copies = self._copies_of(symbol, entry, self._scope)
                yield from (copy for copy in copies if str(copy.name).lower() == name)


def _declarations(parent: Resource) -> Iterator[tuple[str, Resource]]:
    """Yield each resource with its symbolic name. Before language version 2.0, the end of its type serves as one."""
    listed = ((text(one, "type").rpartition("/")[2], one) for one in entries(parent, "resources"))
    for symbol, entry in (*listed, *mapping(parent, "resources").items()):
        if isinstance(entry, Mapping):
            yield symbol, entry


def _is_module(entry: Resource) -> bool:
    return text(entry, "type").lower() == DEPLOYMENTS.lower()


def _child(parent: str, kind: str, child: object) -> object:
    name = text(child, "name")
    rest = dict.fromkeys(("etag", "type", "properties"), UNKNOWN)
    return {"id": f"{parent}/{kind}/{name}", "name": name, **rest} if name else UNKNOWN
