"""The resources of a template, with copies, children and their order."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, replace
from graphlib import CycleError, TopologicalSorter
from typing import TYPE_CHECKING, Any

from providers.arm_templates.errors import TemplateError
from providers.arm_templates.evaluation import (
    MAX_COPIES,
    Scope,
    evaluate,
    invalid_template,
    iterations,
    resource_id,
)
from providers.arm_templates.scope import scope_id
from providers.arm_templates.values import UNKNOWN, as_text, lowered
from providers.emulator.deployments.template_declarations import condition_of, declared_scope
from providers.emulator.http.errors import ArmError

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

KIND = "Microsoft.Resources/deployments"
_GROUP = "microsoft.resources/resourcegroups"

_SECTIONS = [
    "$schema",
    "contentversion",
    "languageversion",
    "apiprofile",
    "metadata",
    "definitions",
    "parameters",
    "variables",
    "functions",
    "resources",
    "outputs",
]
_BODY = [
    "location",
    "extendedLocation",
    "tags",
    "sku",
    "zones",
    "placement",
    "identity",
    "plan",
    "kind",
    "managedBy",
    "scale",
    "properties",
]
_MEMBERS = {
    *(name.lower() for name in _BODY),
    *[
        "type",
        "name",
        "apiversion",
        "dependson",
        "copy",
        "condition",
        "existing",
        "resources",
        "scope",
    ],
    *["resourcegroup", "subscriptionid", "comments", "metadata", "id", "etag"],
}


class NotYetKnownError(ArmError):
    """Which resources a nested template has depends on a value that only its deployment will know."""

    def __init__(self) -> None:
        super().__init__(400, "InvalidTemplate", "A name, count or condition is not known yet.")


@dataclass(frozen=True, slots=True)
class TemplateResource:
    """A resource of a template.

    Attributes:
        body: The resource's JSON with unevaluated expressions; its own names are in lower case.
        scope: The context for these expressions.
        aliases: What ``dependsOn`` and ``reference`` can call it, in lower case.
        declared_dependencies: ``dependsOn`` as in the template, the parent, and the previous batch of its loop.
        depends_on: Keys of the template's resources that must be finished first.
        is_existing: It is only read.
        is_skipped: Its condition is false.
    """

    id: str
    kind: str
    name: str
    api_version: str
    body: Mapping[str, Any]
    scope: Scope
    location: str
    symbol: str = ""
    aliases: tuple[str, ...] = ()
    declared_dependencies: tuple[str, ...] = ()
    depends_on: tuple[str, ...] = ()
    is_existing: bool = False
    is_skipped: bool = False

    @property
    def key(self) -> str:
        """What identifies it in its template. Several symbolic names can mean the same existing resource."""
        return (self.symbol or self.id).lower()

    @property
    def is_deployment(self) -> bool:
        """Whether it is a nested deployment."""
        return self.kind.lower() == KIND.lower() and not self.is_existing

    @property
    def document(self) -> dict[str, Any]:
        """The request body. Raises ``TemplateError`` if an expression cannot be evaluated."""
        body = {name: self.body[name.lower()] for name in _BODY if name.lower() in self.body}
        properties = lowered(body.get("properties")) if self.is_deployment else {}
        options = lowered(properties.get("expressionevaluationoptions"))
        # The expressions of a nested template belong to it only if its scope is "inner".
        is_inner = str(options.get("scope", "inner" if self.symbol else "")).lower() == "inner"
        kept = {}
        if is_inner and isinstance(properties.get("template"), Mapping):
            kept = {"template": properties.pop("template")}
            body["properties"] = properties
        found = {name: evaluate(value, self.scope) for name, value in body.items()}
        return found | {"properties": lowered(found["properties"]) | kept} if kept else found


@dataclass(frozen=True, slots=True)
class Template:
    """A template with its parameters.

    Attributes:
        resources: Those whose condition is not false.
        names: All resources by their aliases. A loop without iterations has an empty list.
    """

    source: Mapping[str, object]
    resources: tuple[TemplateResource, ...]
    scope: Scope
    names: Mapping[str, list[TemplateResource]]

    def find(self, name: str) -> list[TemplateResource] | None:
        """The resources that an entry of ``dependsOn`` or a reference means; None if the template has none."""
        return self.names.get(name.lower().strip("/"))


def parse_template(
    template: Mapping[str, object], parameters: Mapping[str, object], scope: Scope
) -> Template:
    """Expand a template and check that the expressions of its resources can be evaluated.

    Raises ``TemplateError``.
    """
    _check_sections(template)
    early = declared_scope(template, parameters, scope)
    loops: list[str] = []
    found = []
    for wanted in _expanded(lowered(template)["resources"], early, loops, parent=None):
        late = replace(wanted.scope, reference=scope.reference, action=scope.action)
        found.append(replace(wanted, scope=late))
        if len(found) > MAX_COPIES:
            raise invalid_template(
                f"The template has more resources than the limit of {MAX_COPIES}"
            )
    names: defaultdict[str, list[TemplateResource]] = defaultdict(list, {one: [] for one in loops})
    for wanted in found:
        for alias in wanted.aliases:
            names[alias].append(wanted)
    late = replace(early, reference=scope.reference, action=scope.action)
    parsed = Template(template, (), late, dict(names))
    resources = tuple(
        replace(wanted, depends_on=_needed(wanted, parsed))
        for wanted in found
        if not wanted.is_skipped
    )
    _check_ids(resources)
    _check_order(resources)
    return replace(parsed, resources=resources)


def _check_sections(template: Mapping[str, object]) -> None:
    parts = lowered(template)
    for name in ("$schema", "contentVersion", "resources"):
        if parts.get(name.lower()) is None:
            raise invalid_template(f"Required property '{name}' not found in the template")
    for name, value in template.items():
        if name.lower() in {"extensions", "imports"} and value:
            raise invalid_template(f"The template has '{name}', which are not emulated")
        if name.lower() not in {*_SECTIONS, "extensions", "imports"}:
            raise invalid_template(f"Could not find member '{name}' on object of type 'Template'")
    if isinstance(parts["resources"], Mapping) and "languageversion" not in parts:
        raise invalid_template("Resources with symbolic names need the languageVersion '2.0'")


def _entries(resources: object) -> Iterator[tuple[str, dict[str, Any]]]:
    if not isinstance(resources, Mapping | list):
        raise invalid_template("The 'resources' must be an array or an object")
    named = resources.items() if isinstance(resources, Mapping) else (("", r) for r in resources)
    for symbol, entry in named:
        if not isinstance(entry, Mapping):
            raise invalid_template("Each of the 'resources' must be an object")
        if other := next((name for name in entry if name.lower() not in _MEMBERS), None):
            raise invalid_template(
                f"Could not find member '{other}' on object of type 'TemplateResource'"
            )
        yield symbol, lowered(entry)


def _expanded(
    resources: object, scope: Scope, loops: list[str], *, parent: TemplateResource | None
) -> Iterator[TemplateResource]:
    """Yield resources and their children, and add the names of their loops to ``loops``."""
    for symbol, entry in _entries(resources):
        if entry.get("copy") is None:
            made = [_resource(entry, scope, parent, symbol)]
        elif parent is not None:
            raise invalid_template(
                f"A child of '{parent.name}' has a copy loop. Copying nested resources is not supported; "
                "declare it at the top level"
            )
        else:
            names = [str(lowered(entry["copy"]).get("name", "")), symbol, symbol and f"{symbol}[*]"]
            aliases = [name.lower() for name in names if name]
            loops += aliases
            made = _copies(entry, scope, symbol, aliases)
        for wanted in made:
            yield wanted
            yield from _expanded(entry.get("resources") or [], wanted.scope, loops, parent=wanted)


def _copies(
    entry: Mapping[str, Any], scope: Scope, symbol: str, aliases: list[str]
) -> list[TemplateResource]:
    loop = lowered(entry["copy"])
    scopes = iterations(loop, scope, is_default=True)
    if scopes is None:
        raise NotYetKnownError
    mode, size = _word(loop, "mode", scope).lower(), evaluate(loop.get("batchsize", 1), scope)
    if mode not in {"", "serial", "parallel"} or not isinstance(size, int) or size < 1:
        raise invalid_template(
            f"The copy loop '{loop.get('name')}' has an invalid mode or batchSize"
        )
    made: list[TemplateResource] = []
    before: list[str] = []
    for index, one in enumerate(scopes):
        if mode == "serial" and index % size == 0:
            before = [other.key for other in made[-size:] if not other.is_skipped] or before
        wanted = _resource(entry, one, None, symbol and f"{symbol}[{index}]")
        needs = (*wanted.declared_dependencies, *before)
        made.append(
            replace(wanted, aliases=(*wanted.aliases, *aliases), declared_dependencies=needs)
        )
    return made


def _word(entry: Mapping[str, object], name: str, scope: Scope) -> str:
    value = evaluate(entry.get(name), scope)
    if value is UNKNOWN:
        raise NotYetKnownError
    if isinstance(value, list | Mapping):
        raise invalid_template(f"The '{name}' of a template resource must be a string")
    return as_text(value)


def _resource(
    entry: Mapping[str, Any], scope: Scope, parent: TemplateResource | None, symbol: str
) -> TemplateResource:
    condition = condition_of(entry, scope)
    if condition is UNKNOWN:
        raise NotYetKnownError
    try:
        wanted = _identified(entry, scope, parent, symbol)
    except ArmError, TemplateError:
        if condition:
            raise
        # The name of a resource that is not deployed often comes from an empty parameter.
        wanted = TemplateResource("", "", "", "", entry, scope, "", symbol, (symbol.lower(),))
    if not condition:
        return replace(wanted, is_skipped=True)
    if not wanted.api_version:
        raise invalid_template(f"The template resource '{wanted.name}' has no apiVersion")
    needs = evaluate(entry.get("dependson") or [], scope)
    if not isinstance(needs, list):
        raise invalid_template(f"The 'dependsOn' of '{wanted.name}' must be an array")
    if UNKNOWN in needs:
        raise NotYetKnownError
    location = evaluate(entry.get("location"), scope)
    return replace(
        wanted,
        location=location if isinstance(location, str) else scope.location,
        declared_dependencies=(*map(str, needs), *([parent.key] if parent and parent.key else [])),
    )


def _identified(
    entry: Mapping[str, Any], scope: Scope, parent: TemplateResource | None, symbol: str
) -> TemplateResource:
    kind, name = _word(entry, "type", scope).strip("/"), _word(entry, "name", scope)
    own_name = name
    # Recorded: a child can also have its full type and name.
    if parent is not None and "." not in kind.partition("/")[0]:
        kind, name = f"{parent.kind}/{kind}", f"{parent.name}/{name}"
    spelled = resource_id(_base(entry, kind, scope), kind, name)
    is_group = kind.lower() == _GROUP
    found = (
        scope_id(_word(entry, "subscriptionid", scope) or scope.subscription, name)
        if is_group
        else spelled
    )
    below = spelled.partition("/providers/")[2]
    forms: tuple[str, ...] = (found, spelled, below, below.partition("/")[2], f"{kind}/{name}")
    forms += (symbol,) if symbol else (name, own_name)
    return TemplateResource(
        id=found,
        kind=kind,
        name=name,
        api_version=_word(entry, "apiversion", scope),
        body=entry,
        scope=scope,
        location=scope.location,
        symbol=symbol,
        aliases=tuple(dict.fromkeys(form.lower().strip("/") for form in forms if form)),
        is_existing=entry.get("existing") is True,
    )


def _base(entry: Mapping[str, Any], kind: str, scope: Scope) -> str:
    """The id of the subscription, group or resource that a resource is in."""
    subscription, group = (
        _word(entry, "subscriptionid", scope),
        _word(entry, "resourcegroup", scope),
    )
    base = scope_id(
        subscription or scope.subscription, group or ("" if subscription else scope.group)
    )
    can_leave = kind.lower() == KIND.lower() or entry.get("existing") is True
    if not can_leave and base.lower() != scope.group_scope.lower():
        raise invalid_template(
            f"A resource of the type '{kind}' cannot be deployed to another scope; use a nested deployment"
        )
    if kind.lower() == _GROUP and scope.group and not can_leave:
        raise invalid_template("A resource group can only be deployed to a subscription")
    extended = _word(entry, "scope", scope)
    if not extended:
        return base
    if extended.startswith(("/subscriptions/", "/providers/")) or extended == "/":
        return extended.rstrip("/")
    return f"{base}/providers/{extended.strip('/')}"


def _needed(wanted: TemplateResource, template: Template) -> tuple[str, ...]:
    """The resources that one depends on, or refers to in its properties."""
    needs: list[TemplateResource] = []
    for dependency in wanted.declared_dependencies:
        matching = template.find(dependency)
        if matching is None:
            raise invalid_template(f"The resource '{dependency}' is not defined in the template")
        # A name can also be that of the resource itself, such as a NIC that is called like its VM.
        needs += [one for one in matching if one.key != wanted.key] or matching

    def refer(target: str) -> object:
        needs.extend(template.find(target) or ())
        return UNKNOWN

    watching = replace(
        wanted.scope,
        reference=lambda target, *_: refer(target),
        action=lambda _, target, *__: refer(target),
    )
    _ = replace(wanted, scope=watching).document
    return tuple(dict.fromkeys(one.key for one in needs if not one.is_skipped))


def _check_ids(resources: Iterable[TemplateResource]) -> None:
    seen: set[str] = set()
    for wanted in resources:
        if wanted.is_existing:
            continue
        if wanted.id.lower() in seen:
            raise invalid_template(
                f"The resource '{wanted.id}' is defined multiple times in a template"
            )
        seen.add(wanted.id.lower())


def _check_order(resources: Iterable[TemplateResource]) -> None:
    try:
        TopologicalSorter({wanted.key: wanted.depends_on for wanted in resources}).prepare()
    except CycleError as error:
        raise invalid_template(
            f"Circular dependency detected on resource: '{error.args[1][0]}'"
        ) from error
