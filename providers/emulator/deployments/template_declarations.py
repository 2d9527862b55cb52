"""The parameters, variables, functions and outputs of a template."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

from providers.arm_templates.evaluation import Scope, evaluate, invalid_template, loop_values
from providers.arm_templates.parameter_types import Types
from providers.arm_templates.values import UNKNOWN, lowered

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

# Azure's limits.
_MOST = {"parameters": 256, "variables": 512, "outputs": 64}


class _OnDemand(Mapping[str, object]):
    """Parameters or variables. Each is evaluated when it is first used, because they can refer to each other."""

    def __init__(self, kind: str) -> None:
        self._kind = kind
        self._recipes: dict[str, Callable[[], object]] = {}
        self._values: dict[str, object] = {}
        self._begun: list[str] = []

    def define(self, name: str, recipe: Callable[[], object]) -> None:
        self._recipes[name] = recipe

    def __getitem__(self, name: str) -> object:
        if name in self._values:
            return self._values[name]
        if name in self._begun:
            circle = self._begun[self._begun.index(name) :]
            raise invalid_template(f"The template {self._kind} {circle} refer to each other")
        self._begun.append(name)
        self._values[name] = self._recipes[name]()
        self._begun.pop()
        return self._values[name]

    def __contains__(self, name: object) -> bool:
        return name in self._recipes

    def __iter__(self) -> Iterator[str]:
        return iter(self._recipes)

    def __len__(self) -> int:
        return len(self._recipes)


def section(template: Mapping[str, object], name: str) -> Mapping[str, Any]:
    """The parameters, variables or outputs of a template. Raises ``TemplateError`` if they are no object."""
    found = lowered(template).get(name) or {}
    if not isinstance(found, Mapping):
        raise invalid_template(f"The template's '{name}' must be an object")
    if len(found) > _MOST[name]:
        raise invalid_template(f"The template has {len(found)} {name}, the limit is {_MOST[name]}")
    return found


def declared_scope(
    template: Mapping[str, object], given: Mapping[str, object], outer: Scope
) -> Scope:
    """The scope with a template's parameters, variables and functions. Raises ``TemplateError``.

    ``reference`` and the ``list`` functions are refused in it: their values are not known before the deployment.
    """
    parameters, variables = _OnDemand("parameters"), _OnDemand("variables")
    functions: dict[str, Callable[..., object]] = {}
    for_defaults = replace(
        outer,
        parameters=parameters,
        functions=functions,
        reference=lambda *_: _too_early("reference"),
        action=lambda name, *_: _too_early(name),
    )
    scope = replace(for_defaults, variables=variables, now=None, new_guid=None)
    types = Types(template)
    for name, declaration in _functions(template):
        functions[name.lower()] = partial(_call, name, declaration, scope, types)
    declared = section(template, "parameters")
    values = _given_values(declared, given)
    for name, declaration in declared.items():
        parameters.define(name, partial(_parameter, name, declaration, values, for_defaults, types))
    for name, value in section(template, "variables").items():
        if name.lower() == "copy" and isinstance(value, list):
            for loop in value:
                variables.define(str(lowered(loop).get("name")), partial(loop_values, loop, scope))
        else:
            variables.define(name, partial(evaluate, value, scope))
    return replace(scope, parameters=dict(parameters), variables=dict(variables))


def _too_early(name: str) -> object:
    raise invalid_template(
        f"The template function '{name}' is not expected at this location. It can only be used in the "
        "properties of a resource and in outputs"
    )


def _given_values(declared: Mapping[str, object], given: Mapping[str, object]) -> dict[str, object]:
    names = lowered(declared)
    if others := [name for name in given if name.lower() not in names]:
        raise invalid_template(
            "The following parameters were supplied, but do not correspond to any parameters defined in "
            f"the template: '{', '.join(others)}'. The parameters defined in the template are: "
            f"'{', '.join(declared) or 'none'}'"
        )
    for name, entry in given.items():
        if "reference" in lowered(entry):
            raise invalid_template(
                f"The parameter '{name}' refers to a key vault, which is not emulated; give its value"
            )
        if entry is not UNKNOWN and not isinstance(entry, Mapping):
            raise invalid_template(f"The parameter '{name}' must be an object with a 'value'")
    return {
        name: entry if entry is UNKNOWN else lowered(entry).get("value")
        for name, entry in lowered(given).items()
    }


def _parameter(
    name: str, declaration: object, given: Mapping[str, object], scope: Scope, types: Types
) -> object:
    rules = types.resolved(declaration)
    if not isinstance(declaration, Mapping) or not {"type", "$ref"} & lowered(declaration).keys():
        raise invalid_template(f"The template parameter '{name}' has no type")
    value = given.get(name.lower())
    if value is None and "defaultvalue" in rules:
        value = evaluate(rules["defaultvalue"], scope)
    elif name.lower() not in given and not rules.get("nullable"):
        raise invalid_template(f"The value for the template parameter '{name}' is not provided")
    # Azure accepts null as a default. az sends it for parameters that it does not use.
    if value is not None or ("defaultvalue" not in rules and "type" in rules):
        types.check(declaration, value, f"parameter '{name}'")
    return value


def _functions(template: Mapping[str, object]) -> Iterator[tuple[str, Mapping[str, Any]]]:
    namespaces = lowered(template).get("functions") or []
    if not isinstance(namespaces, list):
        raise invalid_template("The template's 'functions' must be an array")
    for namespace in map(lowered, namespaces):
        for name, declaration in lowered(namespace.get("members")).items():
            yield f"{namespace.get('namespace')}.{name}", lowered(declaration)


def _call(
    name: str, declaration: Mapping[str, Any], scope: Scope, types: Types, *given: object
) -> object:
    """Call a function of the template. It sees its own parameters, not those of the template."""
    scope.budget.spend()
    declared = declaration.get("parameters") or []
    if len(declared) != len(given):
        raise ValueError(f"it takes {len(declared)} arguments, not {len(given)}")
    arguments = {}
    for parameter, value in zip(declared, given, strict=True):
        key = str(lowered(parameter).get("name"))
        types.check(parameter, value, f"function '{name}', parameter '{key}',")
        arguments[key] = value
    output = lowered(declaration.get("output"))
    try:
        result = evaluate(output.get("value"), replace(scope, parameters=arguments))
    except RecursionError as error:
        raise invalid_template(f"The function '{name}' calls itself too often") from error
    types.check(output, result, f"function '{name}', output,")
    return result


def output_values(template: Mapping[str, object], scope: Scope) -> dict[str, object]:
    """The outputs whose condition is not false. Raises ``TemplateError`` if one cannot be evaluated."""
    found: dict[str, object] = {}
    types = Types(template)
    for name, declaration in section(template, "outputs").items():
        parts = lowered(declaration)
        if not {"value", "copy"} & parts.keys():
            raise invalid_template(f"The template output '{name}' has no value")
        if condition_of(parts, scope) is not True:
            continue
        if "copy" in parts:
            found[name] = loop_values(parts["copy"], scope, is_default=True)
        else:
            found[name] = evaluate(parts["value"], scope)
        if found[name] is not None:
            types.check(declaration, found[name], f"output '{name}'")
    return found


def condition_of(parts: Mapping[str, object], scope: Scope) -> object:
    """The condition of a resource or output: true, false or ``UNKNOWN``."""
    value = evaluate(parts.get("condition", True), scope)
    if isinstance(value, str):
        value = {"true": True, "false": False}.get(value.lower())
    if value is not UNKNOWN and not isinstance(value, bool):
        raise invalid_template(f"The condition '{parts['condition']}' is neither true nor false")
    return value
