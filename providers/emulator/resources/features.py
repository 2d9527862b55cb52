"""Microsoft.Features: preview features can be registered. That changes nothing else in the emulator."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_lookup import SUBSCRIPTION

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

_TYPE = "Microsoft.Features/providers/features"
_KNOWN = (
    "Microsoft.Compute/EncryptionAtHost",
    "Microsoft.Compute/UseStandardSecurityType",
    "Microsoft.Network/AllowBringYourOwnPublicIpAddress",
)


def list_all(emulator: Emulator, request: Request) -> Reply:
    """List some common features and those that were registered, of one resource provider or of all."""
    states = _states(emulator, request)
    start = f"{request.params['namespace']}/".lower() if "namespace" in request.params else ""
    rows = [
        _shown(request, name, state)
        for name, state in states.items()
        if name.lower().startswith(start)
    ]
    return Reply(200, {"value": rows})


def feature(state: str | None, emulator: Emulator, request: Request) -> Reply:
    """Show a feature, after changing its state unless that is None. Every feature exists."""
    states, wanted = _states(emulator, request), "{namespace}/{feature}".format(**request.params)
    name = next((one for one in states if one.lower() == wanted.lower()), wanted)
    if state is not None:
        emulator.documents.put(_key(request), states | {name: state})
    return Reply(200, _shown(request, name, state or states.get(name, "NotRegistered")))


def _states(emulator: Emulator, request: Request) -> dict[str, object]:
    return {
        **dict.fromkeys(_KNOWN, "NotRegistered"),
        **(emulator.documents.get(_key(request)) or {}),
    }


def _key(request: Request) -> str:
    return f"{SUBSCRIPTION.format(**request.params)}/evenkeel/features"


def _shown(request: Request, name: str, state: object) -> dict[str, object]:
    namespace, _, own = name.partition("/")
    return {
        "properties": {"state": state},
        "id": f"{_FEATURES.format(**request.params)}/providers/{namespace}/features/{own}",
        "type": _TYPE,
        "name": name,
    }


_FEATURES = f"{SUBSCRIPTION}/providers/Microsoft.Features"
_OF_PROVIDER = f"{_FEATURES}/providers/{{namespace}}/features"

ROUTES = (
    Route("GET", f"{_FEATURES}/features", list_all),
    Route("GET", _OF_PROVIDER, list_all),
    Route("GET", f"{_OF_PROVIDER}/{{feature}}", partial(feature, None)),
    Route("POST", f"{_OF_PROVIDER}/{{feature}}/register", partial(feature, "Registered")),
    Route("POST", f"{_OF_PROVIDER}/{{feature}}/unregister", partial(feature, "Unregistered")),
)
