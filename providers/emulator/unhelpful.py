"""The least helpful answers that Azure's documents and its users' reports allow, where no recording shows the real one.

docs/reference/azure.md lists these open questions. A refusal comes before the usual handler, so it changes nothing.
"""

from __future__ import annotations

import re
from dataclasses import replace
from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.compute.reservations import USERS
from providers.emulator.http.errors import ArmError
from providers.emulator.http.ids import set_ref
from providers.emulator.http.messages import Reply
from providers.emulator.network.documents import ADDRESSES
from providers.emulator.resources.data_collection import RULE_ASSOCIATIONS_ACTION
from providers.emulator.scale_sets.set_bodies import model_of
from providers.emulator.scale_sets.sets import existing_set
from providers.emulator.scale_sets.uniform_vms import not_a_number

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.emulator.http.routes import Handler, Route
    from providers.emulator.scale_sets.set_bodies import SetModel

type _Answer = Callable[[Emulator, Request, Handler], Reply]

BACKEND_HEALTH_SECONDS = 90.0
"""Recorded: 12 seconds for an empty gateway. For load balancers, Microsoft speaks of minutes."""

_BRIEF_VIEW = ("statuses", "platformFaultDomain")
_PLACEMENTS = {"proximityPlacementGroup": "proximity placement group", "hostGroup": "host group"}


def answer_unhelpfully(emulator: Emulator, request: Request, route: Route) -> Reply:
    """Answer like the route's handler, unless the request touches an open question."""
    for method, ending, unhelpful in _ANSWERS:
        if method == route.method and re.search(f"{ending}$", route.pattern):
            return unhelpful(emulator, request, route.handler)
    return route.handler(emulator, request)


def _brief_views(emulator: Emulator, request: Request, usual: Handler) -> Reply:
    def shortened(properties: Mapping[str, object]) -> Mapping[str, object]:
        view = mapping_in(properties, "instanceView")
        brief = {name: view[name] for name in _BRIEF_VIEW if name in view}
        return {**properties, "instanceView": brief} if view else properties

    return _with_properties(usual(emulator, request), shortened)


def _only_by_number(emulator: Emulator, request: Request, usual: Handler) -> Reply:
    if not model_of(emulator, existing_set(emulator, request)).profile:
        raise not_a_number()
    return usual(emulator, request)


def _no_pools_of_nics(emulator: Emulator, request: Request, usual: Handler) -> Reply:
    addresses = mappings_in(mapping_in(request.document(), "properties"), ADDRESSES)
    if any("networkInterfaceIPConfiguration" in mapping_in(one, "properties") for one in addresses):
        text = (
            f"The operation on {request.path} is not allowed since it adds/modifies/deletes backend address pool "
            "members that are specified with a network interface IP configuration."
        )
        raise ArmError(400, "ModificationOfNICIpConfigBackendPoolNotSupported", text)
    return usual(emulator, request)


def _no_series(emulator: Emulator, request: Request, usual: Handler) -> Reply:
    model = _model_by_id(emulator, request.params["scope"])
    if model is None or model.profile:
        return usual(emulator, request)
    reply = usual(emulator, request)
    return _with_rows(reply, lambda metric: {**metric, "timeseries": []})


def _other_permission(_emulator: Emulator, request: Request, _usual: Handler) -> Reply:
    text = (
        f"The client does not have authorization to perform action '{RULE_ASSOCIATIONS_ACTION}' "
        f"over scope '{request.path}' or the scope is invalid."
    )
    raise ArmError(403, "AuthorizationFailed", text, gateway=True)


def _placed_like_its_set(emulator: Emulator, request: Request, usual: Handler) -> Reply:
    vm = mapping_in(request.document(), "properties")
    model = _model_by_id(emulator, str(mapping_in(vm, "virtualMachineScaleSet").get("id")))
    for name, words in _PLACEMENTS.items():
        if model is not None and vm.get(name) and not model.properties.get(name):
            text = f"The {words} of the VM must be that of its Virtual Machine Scale Set."
            raise ArmError(400, "BadRequest", text, target=name)
    return usual(emulator, request)


def _without_users(emulator: Emulator, request: Request, usual: Handler) -> Reply:
    return _with_properties(
        usual(emulator, request),
        lambda properties: {name: one for name, one in properties.items() if name != USERS},
    )


def _slow_health(emulator: Emulator, request: Request, usual: Handler) -> Reply:
    reply, due = usual(emulator, request), emulator.now + BACKEND_HEALTH_SECONDS
    return replace(reply, headers={"Location": f"{reply.headers['Location']}&due={due:.0f}"})


def _health_when_due(emulator: Emulator, request: Request, usual: Handler) -> Reply:
    due = request.query.get("due", "")
    if due.isdecimal() and emulator.now < float(due):
        return Reply(202, headers={"Retry-After": emulator.retry_after(10)})
    return usual(emulator, request)


def _model_by_id(emulator: Emulator, set_id: str) -> SetModel | None:
    ref = set_ref(set_id, "")
    record = None if ref is None else emulator.world.sets.get(ref.id.lower())
    return None if record is None else model_of(emulator, record)


def _with_properties(
    reply: Reply, change: Callable[[Mapping[str, object]], Mapping[str, object]]
) -> Reply:
    return _with_rows(
        reply, lambda row: {**row, "properties": change(mapping_in(row, "properties"))}
    )


def _with_rows(
    reply: Reply, change: Callable[[Mapping[str, object]], Mapping[str, object]]
) -> Reply:
    if not isinstance(reply.body, dict):
        return reply
    rows = [change(row) for row in mappings_in(reply.body, "value")]
    return replace(reply, body={**reply.body, "value": rows})


_ANSWERS: tuple[tuple[str, str, _Answer], ...] = (
    ("GET", r"Microsoft\.Compute/virtualMachines", _brief_views),
    ("GET", r"/virtualMachines/\{member\}", _only_by_number),
    ("PUT", r"/virtualMachines/\{member\}", _only_by_number),
    ("POST", r"/virtualMachineScaleSets/\{name\}/delete", _only_by_number),
    ("PUT", r"/backendAddressPools/\{child\}", _no_pools_of_nics),
    ("GET", r"Microsoft\.Insights/metrics", _no_series),
    ("GET", r"/dataCollectionRules/\{rule\}/associations", _other_permission),
    ("PUT", r"Microsoft\.Compute/virtualMachines/\{name\}", _placed_like_its_set),
    ("GET", r"/capacityReservations", _without_users),
    ("POST", r"/(health|backendhealth)", _slow_health),
    ("GET", r"/operationResults/backendHealth", _health_when_due),
)
"""Method, end of the route's pattern, and the answer."""
