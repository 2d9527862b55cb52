"""The tag names and values of a subscription: those in use, and those that clients have predefined."""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.emulator.http.emulator import GROUP
from providers.emulator.http.errors import (
    ArmError,
)
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_lookup import SUBSCRIPTION
from providers.emulator.resources.lists import documents_below, tags_of

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request


def list_all(emulator: Emulator, request: Request) -> Reply:
    """List the names and values, with the number of resources that have each."""
    found = _counts(emulator, request)
    return Reply(200, {"value": [_name(request, name, values) for name, values in found.items()]})


def put(emulator: Emulator, request: Request) -> Reply:
    """Predefine a name or a value: 201, or 200 if it exists."""
    name, value = request.params["tag"], request.params.get("value")
    found, defined = _counts(emulator, request), _defined(emulator, request)
    if value is not None and name not in found:
        text = f"The predefined tag name '{name}' could not be found."
        raise ArmError(404, "PredefinedTagNameNotFound", text, gateway=True)
    status = 200 if name in found and (value is None or value in found[name]) else 201
    values = {**mapping_in(defined, name), **({} if value is None else {value: True})}
    emulator.documents.put(_key(request), {"names": defined | {name: values}})
    counts = found.get(name, Counter())
    return Reply(
        status,
        _name(request, name, counts)
        if value is None
        else _value(request, name, value, counts[value]),
    )


def delete(emulator: Emulator, request: Request) -> Reply:
    """Delete a predefined name or value. Azure refuses that while a resource has it, and for a name with values."""
    name, value = request.params["tag"], request.params.get("value")
    counts, defined = _counts(emulator, request).get(name), _defined(emulator, request)
    if counts is None or (value is not None and value not in counts):
        return Reply(204)
    if counts if value is None else counts[value]:
        text = f"The tag '{name}' cannot be deleted because it has values or is in use. Remove those first."
        raise ArmError(400, "TagInUse", text, gateway=True)
    if value is None:
        del defined[name]
    else:
        defined[name] = {one: True for one in mapping_in(defined, name) if one != value}
    emulator.documents.put(_key(request), {"names": defined})
    return Reply(200)


def _counts(emulator: Emulator, request: Request) -> dict[str, Counter[str]]:
    scope, defined = SUBSCRIPTION.format(**request.params), _defined(emulator, request)
    found = defaultdict(
        Counter, {name: Counter(dict.fromkeys(mapping_in(defined, name), 0)) for name in defined}
    )
    documents = (*documents_below(emulator, scope), *emulator.documents.inside(scope, GROUP))
    for tags in (tags_of(emulator, scope), *(mapping_in(one, "tags") for one in documents)):
        for name, value in tags.items():
            found[name][str(value)] += 1
    return dict(found)


def _defined(emulator: Emulator, request: Request) -> dict[str, object]:
    return dict(mapping_in(emulator.documents.get(_key(request)) or {}, "names"))


def _key(request: Request) -> str:
    return f"{SUBSCRIPTION.format(**request.params)}/evenkeel/tagNames"


def _name(request: Request, name: str, values: Counter[str]) -> dict[str, object]:
    return {
        "id": f"{SUBSCRIPTION.format(**request.params)}/tagNames/{name}",
        "tagName": name,
        "count": {"type": "Total", "value": values.total()},
        "values": [_value(request, name, value, count) for value, count in values.items()],
    }


def _value(request: Request, name: str, value: str, count: int) -> dict[str, object]:
    return {
        "id": f"{SUBSCRIPTION.format(**request.params)}/tagNames/{name}/tagValues/{value}",
        "tagValue": value,
        "count": {"type": "Total", "value": count},
    }


_NAMES = f"{SUBSCRIPTION}/tagNames"

ROUTES = (
    Route("GET", _NAMES, list_all),
    *(
        Route(method, path, handler)
        for method, handler in (("PUT", put), ("DELETE", delete))
        for path in (f"{_NAMES}/{{tag}}", f"{_NAMES}/{{tag}}/tagValues/{{value}}")
    ),
)
