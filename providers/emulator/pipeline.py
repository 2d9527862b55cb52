"""Processes a request in ARM's order: token, api-version, rate limits, handler, common headers."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from providers import regions
from providers.emulator.http.envelope import common_headers, error_reply, with_common_headers
from providers.emulator.http.errors import ArmError, arm_error_of
from providers.emulator.http.routes import segments
from providers.emulator.http.versions import COMPUTE_VERSIONS
from providers.emulator.resources import empty_lists, group_deletions, groups
from providers.emulator.unhelpful import answer_unhelpfully
from providers.errors import ProviderError

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Reply, Request
    from providers.emulator.http.routes import Route

_COMPUTE_TYPES = frozenset({"virtualmachines", "virtualmachinescalesets"})


def answer(emulator: Emulator, request: Request) -> Reply:
    """Answer a request. Errors are converted to answers, never raised."""
    emulator.world.run_due_events()
    group_deletions.continue_all(emulator)
    emulator.deployments.run_due_steps()
    common = common_headers(emulator, request)
    try:
        reply = _handle(emulator, request, common)
    except ProviderError as error:
        reply = error_reply(emulator, arm_error_of(error, emulator.region.clock.now))
    return with_common_headers(reply, common, tagged=_has_etag_header(request))


def _has_etag_header(request: Request) -> bool:
    # Recorded: answers with an instance view and answers of Microsoft.Network to changes have no ETag header.
    namespace, _ = _last_provider(request.path)
    written = request.method != "GET" and namespace.lower() == "microsoft.network"
    return not written and "$expand" not in request.query


def _handle(emulator: Emulator, request: Request, common: dict[str, str]) -> Reply:
    request.check_text()
    found = emulator.router.find(request.method, request.path)
    if found is not None and found[0].anonymous:
        return found[0].handler(emulator, replace(request, params=found[1]))
    _check_token(emulator, request, common)
    _check_version(emulator, request)
    found = found or empty_lists.find(request.method, request.path)
    if found is None:
        raise _unknown(emulator, request)
    route, params = found
    request = replace(request, params=params)
    subscription = params.get("subscription", emulator.settings.subscription)
    _check_subscription(emulator, params)
    if request.method in {"PUT", "PATCH"} and emulator.deleting_groups:
        groups.check_not_deleting(emulator, f"/{'/'.join(segments(request.path))}")
    if route.pattern.startswith("/providers/Microsoft.ResourceGraph/"):
        common |= emulator.throttle.charge_graph()
    else:
        common |= emulator.throttle.charge_arm(request.method, subscription)
    reply = _handle_within_limits(emulator, request, route, common)
    groups.check_listed_group(emulator, request, reply)
    return reply


def _handle_within_limits(
    emulator: Emulator, request: Request, route: Route, common: dict[str, str]
) -> Reply:
    params = request.params
    scope = (
        params.get("subscription", "").lower(),
        params.get("location", emulator.settings.location).lower(),
    )
    # Each VM of a scale set has limits of its own, as recorded answers show.
    resource = "/".join(params.get(part, "") for part in ("group", "name", "member")).lower()
    resource = params.get("operation", resource)
    emulator.throttle.check(route.policies, scope, resource)
    try:
        reply = _call_handler(emulator, request, route)
    except ProviderError as error:
        refusal = arm_error_of(error, emulator.region.clock.now)
        if not refusal.gateway:
            common |= emulator.throttle.charge_compute(route.policies, scope, resource, None)
        raise refusal from error
    if not reply.by_arm:
        common |= emulator.throttle.charge_compute(route.policies, scope, resource, reply.charge)
    return reply


def _call_handler(emulator: Emulator, request: Request, route: Route) -> Reply:
    is_unhelpful = emulator.settings.unhelpful
    handler = partial(answer_unhelpfully, route=route) if is_unhelpful else route.handler
    if route.call is None:
        return handler(emulator, request)
    named = request.params.get("name")
    ids = request.document().get("instanceIds") if request.method == "POST" else None
    listed = ids if isinstance(ids, list) else []
    names = [*([named] if named is not None else []), *map(str, listed)]
    return emulator.region.attempt(route.call, names, lambda: handler(emulator, request))


def _check_token(emulator: Emulator, request: Request, common: dict[str, str]) -> None:
    if request.headers.get("authorization", "").lower().startswith("bearer "):
        return
    authority = f"{request.origin}/{emulator.settings.tenant}"
    common["WWW-Authenticate"] = (
        f'Bearer authorization_uri="{authority}", error="invalid_token", error_description="The '
        "authentication failed because of missing 'Authorization' header.\""
    )
    raise ArmError(
        401,
        "AuthenticationFailed",
        "Authentication failed. The 'Authorization' header is missing.",
        gateway=True,
    )


def _check_version(emulator: Emulator, request: Request) -> None:
    version = request.api_version
    if not version:
        raise ArmError(
            400,
            "MissingApiVersionParameter",
            "The api-version query parameter (?api-version=) is required for all requests.",
            gateway=True,
        )
    kind = _compute_type(request.path)
    if kind is None or COMPUTE_VERSIONS[-1] <= version[:10] <= COMPUTE_VERSIONS[0]:
        return
    raise ArmError(
        400,
        "NoRegisteredProviderFound",
        f"No registered resource provider found for location '{emulator.settings.location}' and API version "
        f"'{version}' for type '{kind}'. The supported api-versions are '{', '.join(COMPUTE_VERSIONS)}'. "
        f"The supported locations are '{', '.join(regions.known_locations())}'.",
        gateway=True,
    )


def _compute_type(path: str) -> str | None:
    # The last provider in the path counts: a lock on a VM belongs to Microsoft.Authorization.
    namespace, rest = _last_provider(path)
    is_known = bool(rest) and rest[0].lower() in _COMPUTE_TYPES
    # Microsoft.Network answers for the NICs and addresses below a scale set, in its own versions.
    is_known &= not {"networkinterfaces", "publicipaddresses"} & {
        part.lower() for part in rest[2::2]
    }
    return rest[0] if is_known and namespace.lower() == "microsoft.compute" else None


def _last_provider(path: str) -> tuple[str, tuple[str, ...]]:
    parts = segments(path)
    lowered = [part.lower() for part in parts]
    if "providers" not in lowered[:-1]:
        return "", ()
    start = len(lowered) - 1 - lowered[::-1].index("providers")
    return parts[start + 1], parts[start + 2 :]


def _check_subscription(emulator: Emulator, params: dict[str, str]) -> None:
    # Unless the region is strict, every subscription exists.
    subscription = params.get("subscription", emulator.settings.subscription)
    expected = emulator.settings.subscription
    if emulator.region.scenario.strict and subscription.lower() != expected.lower():
        text = f"The subscription '{subscription}' could not be found."
        raise ArmError(404, "SubscriptionNotFound", text, gateway=True)


def _unknown(emulator: Emulator, request: Request) -> ArmError:
    namespace, rest = _last_provider(request.path)
    if not namespace:
        text = f"No registered resource provider was found for the path '{request.path}'. The emulator does not support it."
        return ArmError(404, "NotFound", text, gateway=True)
    kind = "/".join(rest[::2])
    why = f"The emulator does not support {namespace}/{kind}."
    if namespace.lower() not in emulator.router.namespaces:
        text = f"The resource namespace '{namespace}' is invalid. {why}"
        return ArmError(404, "InvalidResourceNamespace", text, gateway=True)
    return ArmError(
        404,
        "InvalidResourceType",
        f"The resource type '{kind}' could not be found in the namespace '{namespace}' for api version "
        f"'{request.api_version}'. {why}",
        gateway=True,
    )
