"""Predicts the changes of a deployment. Source: Microsoft's "ARM template deployment what-if operation".

Only the properties that the template names are compared, so there is less noise than in Azure's answer.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from providers.arm_templates.parameter_types import Types
from providers.arm_templates.values import UNKNOWN, as_string, lowered
from providers.emulator.deployments.complete_mode import top_level, unlisted
from providers.emulator.deployments.preparation import COMPLETE
from providers.emulator.deployments.template_declarations import section

if TYPE_CHECKING:
    from collections.abc import Iterator

    from providers.emulator.deployments.preparation import Contents, Prepared
    from providers.emulator.deployments.references import Sender
    from providers.emulator.deployments.template_resources import TemplateResource

_HIDDEN = "*******"
_NOT_KNOWN = "[reference(...)]"
# Azure accepts these and never returns them.
_WRITE_ONLY = frozenset({"adminpassword", "customdata", "userdata", "protectedsettings"})
_SUMMARY = ("id", "name", "type", "location", "tags")


def predict(
    sender: Sender, prepared: Prepared, contents: Contents, *, ids_only: bool
) -> dict[str, object]:
    """The properties of a what-if result. Raises ``ArmError`` if a resource cannot be read."""
    secrets = [text for text in _secrets(contents) if text]
    deployed = [(one, body) for one, body in contents.resources if not one.is_deployment]
    changes = [_change(sender, one, _masked(body, secrets)) for one, body in deployed]
    changes += _others(sender, prepared, [one.id for one, _ in deployed])
    if ids_only:
        renamed = {"Modify": "Deploy", "NoChange": "Deploy"}
        changes = [
            {
                "resourceId": one["resourceId"],
                "changeType": renamed.get(one["changeType"], one["changeType"]),
            }
            for one in changes
        ]
    why = "The resources of this nested deployment depend on values that are only known when it is deployed."
    diagnostics = [
        {
            "level": "Warning",
            "code": "NestedDeploymentShortCircuited",
            "message": why,
            "target": one,
        }
        for one in contents.undecided
    ]
    return {"changes": changes, **({"diagnostics": diagnostics} if diagnostics else {})}


def _others(sender: Sender, prepared: Prepared, ids: list[str]) -> Iterator[dict[str, Any]]:
    scope = prepared.template.scope
    if not scope.group:
        return
    removed = unlisted(sender, scope.group_scope, ids) if prepared.mode == COMPLETE else []
    deleted, own = {top_level(one["id"]) for one in removed}, {one.lower() for one in ids}
    for listed in sender.resources_in(scope.group_scope):
        key, summary = (
            listed["id"].lower(),
            {name: listed[name] for name in _SUMMARY if name in listed},
        )
        if key in deleted:
            yield {"resourceId": listed["id"], "changeType": "Delete", "before": summary}
        elif key not in own:
            yield {
                "resourceId": listed["id"],
                "changeType": "Ignore",
                "before": summary,
                "after": summary,
            }


def _change(sender: Sender, wanted: TemplateResource, body: Mapping[str, Any]) -> dict[str, Any]:
    names = {"id": wanted.id, "name": wanted.name.rpartition("/")[2], "type": wanted.kind}
    after = {"apiVersion": wanted.api_version, **names, **body}
    found = sender.read(wanted.id, wanted.api_version)
    if found is None:
        return {"resourceId": wanted.id, "changeType": "Create", "after": after}
    # A PUT replaces all tags. Children and extensions have no location of their own.
    compared: dict[str, Any] = {"tags": {}} | {
        name: one for name, one in body.items() if name in found or name != "location"
    }
    delta = list(_differences("", found, compared))
    return {
        "resourceId": wanted.id,
        "changeType": "Modify" if delta else "NoChange",
        "before": {"apiVersion": wanted.api_version, **found},
        "after": after,
        "delta": delta,
    }


def _differences(path: str, before: object, after: object) -> Iterator[dict[str, object]]:
    if path == "tags" and isinstance(after, Mapping):
        yield from _tag_differences(before if isinstance(before, Mapping) else {}, after)
    elif isinstance(after, Mapping) and (isinstance(before, Mapping) or not after):
        old = lowered(before)
        for name, value in after.items():
            if name.lower() not in _WRITE_ONLY:
                yield from _differences(f"{path}.{name}".lstrip("."), old.get(name.lower()), value)
    elif isinstance(after, list) and (isinstance(before, list) or not after):
        children = list(_item_differences(before if isinstance(before, list) else [], after))
        if children:
            yield {"path": path, "propertyChangeType": "Array", "children": children}
    elif before is None or _plain(before) != _plain(after):
        yield from [_property(path, before, after)] if after != _HIDDEN else ()


def _tag_differences(
    before: Mapping[str, object], after: Mapping[str, object]
) -> Iterator[dict[str, object]]:
    for name in {**before, **after}:
        old, new = before.get(name), after.get(name)
        if old != (new if new is None else as_string(new)) and new != _HIDDEN:
            yield _property(f"tags.{name}", old, new)


def _item_differences(before: list[object], after: list[object]) -> Iterator[dict[str, object]]:
    # Items with a name, such as subnets and rules, are matched by it.
    is_named = all("name" in lowered(one) for one in (*before, *after))
    old, new = (
        {
            _plain(lowered(one)["name"]) if is_named else at: (at, one)
            for at, one in enumerate(items)
        }
        for items in (before, after)
    )
    for key, (at, one) in new.items():
        if key not in old:
            yield _property(str(at), None, one)
        elif not isinstance(one, Mapping):
            yield from _differences(str(at), old[key][1], one)
        elif children := list(_differences("", old[key][1], one)):
            yield {"path": str(at), "propertyChangeType": "Modify", "children": children}
    yield from (_property(str(at), one, None) for key, (at, one) in old.items() if key not in new)


def _property(path: str, before: object, after: object) -> dict[str, object]:
    kind = "Create" if before is None else "Delete" if after is None else "Modify"
    return {"path": path, "propertyChangeType": kind, "before": before, "after": after}


def _plain(value: object) -> str:
    """A value without what Azure ignores: ``West Europe`` is ``westeurope``, and "1" is 1."""
    return as_string(value).lower().replace(" ", "")


def _secrets(contents: Contents) -> Iterator[str]:
    for template in contents.templates:
        types = Types(template.source)
        for name, declaration in section(template.source, "parameters").items():
            if "value" not in types.shown(declaration, None):
                yield from _texts(template.scope.parameters[name])


def _texts(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, Mapping | list):
        for inner in value.values() if isinstance(value, Mapping) else value:
            yield from _texts(inner)


def _masked(value: object, secrets: list[str]) -> Any:
    """A value without secrets, nulls and unknown parts."""
    if isinstance(value, Mapping):
        return {
            name: _HIDDEN if name.lower() in _WRITE_ONLY else _masked(inner, secrets)
            for name, inner in value.items()
            if inner is not None
        }
    if isinstance(value, list):
        return [_masked(inner, secrets) for inner in value]
    if isinstance(value, str) and any(secret in value for secret in secrets):
        return _HIDDEN
    return _NOT_KNOWN if value is UNKNOWN else value
