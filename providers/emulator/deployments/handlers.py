"""Microsoft.Resources/deployments, in a resource group or a subscription."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import TYPE_CHECKING
from urllib.parse import quote

from providers.arm_templates.values import lowered
from providers.documents import mapping_in, mappings_in
from providers.emulator.deployments.export import export_group
from providers.emulator.deployments.preflight import check_preflight
from providers.emulator.deployments.preparation import deployment_id_in, request_body
from providers.emulator.deployments.runs import Deployment, ResourceStep, deployments_of
from providers.emulator.deployments.template_resources import KIND
from providers.emulator.deployments.views import (
    ENDED,
    deployment_document,
    exists,
    operation_documents,
    stored,
)
from providers.emulator.deployments.what_if import predict
from providers.emulator.http.errors import ArmError, invalid_query_value
from providers.emulator.http.ids import check_group, check_writable
from providers.emulator.http.messages import Reply
from providers.emulator.http.operations import CANCELED, SUCCEEDED
from providers.emulator.http.paging import paged
from providers.emulator.http.routes import Route
from providers.simulated.world import locks

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.deployments.preparation import Contents, Prepared
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

# Delay between status requests. Most resources of a template are created faster.
_POLL_SECONDS = 5.0
_STATE_FILTER = re.compile(r"\s*provisioningState\s+eq\s+'(\w+)'\s*", re.IGNORECASE)


def put(emulator: Emulator, request: Request) -> Reply:
    """Start a deployment (201, or 200 if its name exists).

    Raises ``ArmError``: 400 if the template is invalid or not emulated, or if Compute would refuse part of it; 409
    while a deployment with this name is running.
    """
    prepared, _ = _checked(emulator, request, request_body(request.content))
    locks.check_write(emulator.world.locks(), prepared.id)
    if "group" in request.params:
        check_writable(emulator, request, emulator.settings.location)
    if _is_running(emulator, prepared.id):
        text = f"Unable to edit or replace deployment '{request.params['name']}': the previous deployment is still active."
        raise ArmError(409, "DeploymentActive", text, gateway=True)
    code = 200 if exists(emulator, prepared.id) else 201
    run = _new_deployment(emulator, request, prepared)
    deployments_of(emulator).begin(run)
    headers = {
        "Azure-AsyncOperation": f"{request.origin}{quote(run.id)}/operationStatuses/{run.operation}"
        f"?api-version={request.api_version}",
        "Retry-After": emulator.retry_after(_POLL_SECONDS),
    }
    return Reply(code, deployment_document(emulator, run), headers)


def validate(emulator: Emulator, request: Request) -> Reply:
    """Validate a template (200), or return why it is refused (400)."""
    prepared, contents = _checked(emulator, request, request_body(request.content))
    run = replace(_new_deployment(emulator, request, prepared), state=SUCCEEDED)
    body = deployment_document(emulator, run)
    properties = dict(mapping_in(body, "properties"))
    del properties["outputResources"]
    properties["validatedResources"] = [{"id": wanted.id} for wanted, _ in contents.resources]
    return Reply(200, body | {"properties": properties})


def what_if(emulator: Emulator, request: Request) -> Reply:
    """Predict the changes of a deployment, and make none."""
    body = request_body(request.content)
    prepared, contents = _checked(emulator, request, body)
    settings = lowered(lowered(lowered(body).get("properties")).get("whatifsettings"))
    ids_only = str(settings.get("resultformat")).lower() == "resourceidonly"
    sender = deployments_of(emulator).sender(request.origin)
    properties = predict(sender, prepared, contents, ids_only=ids_only)
    return Reply(200, {"status": SUCCEEDED, "properties": properties})


def get(emulator: Emulator, request: Request) -> Reply:
    """Show a deployment with its state and, when it has succeeded, its outputs."""
    return Reply(200, _shown(emulator, _existing(emulator, request)))


def head(emulator: Emulator, request: Request) -> Reply:
    """Check whether a deployment exists: 204 or 404, without a body."""
    return Reply(204 if exists(emulator, _id(emulator, request)) else 404)


def list_all(emulator: Emulator, request: Request) -> Reply:
    """List the deployments of a resource group or subscription, or those in one state."""
    prefix, condition = _id(emulator, request).lower(), request.query.get("$filter", "")
    wanted = _STATE_FILTER.fullmatch(condition)
    if condition and wanted is None:
        raise invalid_query_value("$filter", condition)
    keys = [key for key in emulator.world.documents if key.startswith(prefix)]
    found = {key: _shown(emulator, key) for key in keys}
    if wanted is not None:
        keys = [key for key in keys if _state(found[key]).lower() == wanted[1].lower()]
    return paged(emulator, request, keys, found.__getitem__)


def delete(emulator: Emulator, request: Request) -> Reply:
    """Delete a deployment (204) but not its resources. 409 while it is running."""
    deployment_id = _id(emulator, request)
    if _is_running(emulator, deployment_id):
        text = f"The deployment '{request.params['name']}' is running and cannot be deleted."
        raise ArmError(409, "DeploymentBeingActive", text, gateway=True)
    locks.check_delete(emulator.world.locks(), deployment_id)
    deployments_of(emulator).delete(deployment_id)
    emulator.documents.delete(deployment_id)
    return Reply(204)


def cancel(emulator: Emulator, request: Request) -> Reply:
    """Cancel a deployment (204). Resources whose creation has started are still created. 409 if it has ended."""
    run = deployments_of(emulator).get(_existing(emulator, request))
    if run is None or run.state in ENDED:
        text = f"Unable to cancel inactive deployment '{request.params['name']}'."
        raise ArmError(409, "DeploymentCannotBeCancelled", text, gateway=True)
    run.canceled = True
    deployments_of(emulator).run_due_steps()
    return Reply(204)


def export(emulator: Emulator, request: Request) -> Reply:
    """Return the template of a deployment. 404 if an earlier process ran it."""
    run = deployments_of(emulator).get(_existing(emulator, request))
    if run is None:
        text = "The emulator does not save templates, and was restarted after this deployment."
        raise ArmError(404, "TemplateNotFound", text, gateway=True)
    return Reply(200, {"template": run.prepared.template.source})


def operations(emulator: Emulator, request: Request) -> Reply:
    """List the operations of a deployment."""
    return Reply(200, {"value": _operations(emulator, request)})


def operation(emulator: Emulator, request: Request) -> Reply:
    """Show one operation of a deployment."""
    wanted = request.params["operation"]
    for row in _operations(emulator, request):
        if row["operationId"] == wanted.upper():
            return Reply(200, row)
    text = f"Deployment operation '{wanted}' could not be found."
    raise ArmError(404, "DeploymentOperationNotFound", text, gateway=True)


def status(emulator: Emulator, request: Request) -> Reply:
    """The status of a deployment: Accepted, Running, Succeeded, Failed with an error, or Canceled."""
    deployment_id = _existing(emulator, request)
    if _is_running(emulator, deployment_id):
        return Reply(
            200, {"status": "Running"}, {"Retry-After": emulator.retry_after(_POLL_SECONDS)}
        )
    document = _shown(emulator, deployment_id)
    error = mapping_in(mapping_in(document, "properties"), "error")
    return Reply(200, {"status": _state(document), **({"error": error} if error else {})})


def _checked(
    emulator: Emulator, request: Request, body: Mapping[str, object]
) -> tuple[Prepared, Contents]:
    preparation = deployments_of(emulator).preparation(request.origin)
    prepared = preparation.prepare(_id(emulator, request), body)
    contents = preparation.contents(prepared)
    check_preflight(emulator, contents.resources)
    return prepared, contents


def _new_deployment(emulator: Emulator, request: Request, prepared: Prepared) -> Deployment:
    # Recorded: the id of a deployment's operation has 20 digits.
    number = int(emulator.new_guid().replace("-", "")[:15], 16)
    return Deployment(
        prepared=prepared,
        operation=f"{number % 10**17:020d}",
        sender=deployments_of(emulator).sender(request.origin),
        started=emulator.now,
        parts=[ResourceStep(wanted) for wanted in prepared.template.resources],
    )


def _is_running(emulator: Emulator, deployment_id: str) -> bool:
    run = deployments_of(emulator).get(deployment_id)
    return run is not None and run.state not in ENDED


def _state(document: Mapping[str, object]) -> str:
    return str(mapping_in(document, "properties").get("provisioningState"))


def _shown(emulator: Emulator, deployment_id: str) -> Mapping[str, object]:
    run = deployments_of(emulator).get(deployment_id)
    if run is not None and run.state not in ENDED:
        return deployment_document(emulator, run)
    kept = mapping_in(stored(emulator, deployment_id) or {}, "shown")
    if _state(kept) in ENDED:
        return kept
    return {**kept, "properties": {**mapping_in(kept, "properties"), "provisioningState": CANCELED}}


def _operations(emulator: Emulator, request: Request) -> list[Mapping[str, object]]:
    deployment_id = _existing(emulator, request)
    run = deployments_of(emulator).get(deployment_id)
    if run is not None:
        return list(operation_documents(emulator, run))
    return mappings_in(stored(emulator, deployment_id) or {}, "operations")


def _existing(emulator: Emulator, request: Request) -> str:
    """The id of the request's deployment. Raises ``ArmError`` (404) if it does not exist."""
    deployment_id = _id(emulator, request)
    if not exists(emulator, deployment_id):
        text = f"Deployment '{request.params['name']}' could not be found."
        raise ArmError(404, "DeploymentNotFound", text, gateway=True)
    return deployment_id


def _id(emulator: Emulator, request: Request) -> str:
    if "group" in request.params:
        check_group(emulator, request)
    return deployment_id_in(request.params)


def _routes(scope: str) -> tuple[Route, ...]:
    one = f"{scope}/providers/{KIND}/{{name}}"
    return (
        Route("PUT", one, put),
        Route("GET", one, get),
        Route("HEAD", one, head),
        Route("DELETE", one, delete),
        Route("GET", f"{scope}/providers/{KIND}", list_all),
        Route("POST", f"{one}/validate", validate),
        Route("POST", f"{one}/whatIf", what_if),
        Route("POST", f"{one}/cancel", cancel),
        Route("POST", f"{one}/exportTemplate", export),
        Route("GET", f"{one}/operations", operations),
        Route("GET", f"{one}/operations/{{operation}}", operation),
        Route("GET", f"{one}/operationStatuses/{{operation}}", status),
    )


_SUBSCRIPTION = "/subscriptions/{subscription}"
_GROUP = f"{_SUBSCRIPTION}/resourceGroups/{{group}}"

ROUTES = (
    *_routes(_GROUP),
    *_routes(_SUBSCRIPTION),
    # The SDKs read the operations of a group's deployment without the provider in the path.
    Route("GET", f"{_GROUP}/deployments/{{name}}/operations", operations),
    Route("GET", f"{_GROUP}/deployments/{{name}}/operations/{{operation}}", operation),
    Route("POST", f"{_GROUP}/exportTemplate", export_group),
)
