"""The documents of deployments and their operations, as recorded for ``az vmss create``."""

from __future__ import annotations

from hashlib import blake2b
from http import HTTPStatus
from typing import TYPE_CHECKING

from providers.arm_templates.parameter_types import Types
from providers.emulator.deployments.template_declarations import section
from providers.emulator.deployments.template_resources import KIND
from providers.emulator.http.messages import timestamp
from providers.emulator.http.operations import CANCELED, FAILED, RUNNING, SUCCEEDED
from providers.emulator.network.documents import guid

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

    from providers.emulator.deployments.runs import Deployment, ResourceStep
    from providers.emulator.deployments.template_resources import Template, TemplateResource
    from providers.emulator.http.emulator import Emulator

ACCEPTED = "Accepted"
IN_PROGRESS = "Running"
ENDED = frozenset({SUCCEEDED, FAILED, CANCELED})


def store(emulator: Emulator, run: Deployment) -> None:
    """Save what a deployment shows, which has no secrets, with the region."""
    # Without ``type``, because deployments do not appear in lists of resources.
    note = {
        "shown": deployment_document(emulator, run),
        "operations": operation_documents(emulator, run),
    }
    emulator.documents.put(run.id, note)


def exists(emulator: Emulator, deployment_id: str) -> bool:
    """Whether a deployment exists, without the cost of copying its document."""
    return deployment_id.lower() in emulator.world.documents


def stored(emulator: Emulator, deployment_id: str) -> dict[str, object] | None:
    """What was saved of a deployment; None if it does not exist."""
    found = emulator.documents.get(deployment_id)
    return found if found is not None and "shown" in found else None


def deployment_document(emulator: Emulator, run: Deployment) -> dict[str, object]:
    """The document of a deployment."""
    template = run.prepared.template
    properties: dict[str, object] = {
        "templateHash": template_hash(template.source),
        "parameters": _typed(template, "parameters", template.scope.parameters),
        "mode": run.prepared.mode,
        "provisioningState": run.state,
        **_times(emulator, run.started, run.ended),
        "correlationId": guid(run.operation),
        "providers": _providers(one for one in template.resources if not one.is_existing),
        "dependencies": _dependencies(template.resources),
    }
    if run.error is not None:
        properties["error"] = dict(run.error)
    if run.state == SUCCEEDED:
        if run.outputs:
            outputs = _typed(template, "outputs", run.outputs)
            properties["outputs"] = {_camel(name): one for name, one in outputs.items()}
        properties["outputResources"] = [{"id": one} for one in run.resource_ids()]
    name = run.id.rpartition("/")[2]
    return {
        "id": run.id,
        "name": name,
        "type": KIND,
        **run.prepared.shown,
        "properties": properties,
    }


def operation_documents(emulator: Emulator, run: Deployment) -> list[dict[str, object]]:
    """The operations of a deployment: one for each resource that was requested, and one for the outputs."""
    found: list[dict[str, object]] = []
    for key, properties in _operations(emulator, run):
        name = guid(f"{run.operation}:{key}").replace("-", "").upper()[:16]
        tracked = properties | {"trackingId": guid(f"{run.operation}:{key}:tracking")}
        found.append(
            {"id": f"{run.id}/operations/{name}", "operationId": name, "properties": tracked}
        )
    return found


def _operations(emulator: Emulator, run: Deployment) -> Iterator[tuple[str, dict[str, object]]]:
    yield from ((part.wanted.key, _step(emulator, part)) for part in run.parts if part.state)
    times = _times(emulator, run.started if run.ended is None else run.ended, run.ended)
    for target in [*run.removal.deleted, *run.removal.errors] if run.removal else ():
        error = run.removal.errors.get(target) if run.removal else None
        kind, _, name = target.partition("/providers/")[2].rpartition("/")
        resource = {"id": target, "resourceType": kind, "resourceName": name}
        outcome = _outcome("Delete", FAILED if error else SUCCEEDED, 409 if error else 200, error)
        yield target, outcome | times | {"targetResource": resource}
    if run.state == SUCCEEDED and run.outputs:
        yield "outputs", _outcome("EvaluateDeploymentOutput", SUCCEEDED, 200, None) | times


def _step(emulator: Emulator, part: ResourceStep) -> dict[str, object]:
    state = IN_PROGRESS if part.state == RUNNING else part.state
    # Recorded: an operation that has ended shows the status of its last request.
    status = part.status
    if part.operation and state in ENDED:
        status = 200 if state == SUCCEEDED else 409
    return {
        **_outcome("Read" if part.wanted.is_existing else "Create", state, status, part.error),
        **_times(emulator, part.started or 0.0, part.ended if state in ENDED else None),
        "targetResource": _target(part.wanted),
    }


def _outcome(
    kind: str, state: str, status: int, error: Mapping[str, object] | None
) -> dict[str, object]:
    return {
        "provisioningOperation": kind,
        "provisioningState": state,
        "statusCode": HTTPStatus(status).phrase.replace(" ", ""),
        **({} if error is None else {"statusMessage": {"status": FAILED, "error": dict(error)}}),
    }


def _times(emulator: Emulator, started: float, ended: float | None) -> dict[str, object]:
    last = emulator.now if ended is None else ended
    return {
        "timestamp": timestamp(emulator.region.clock.at(last)).replace("+00:00", "Z"),
        "duration": f"PT{last - started:.7f}S",
    }


def _target(wanted: TemplateResource) -> dict[str, object]:
    symbol = {"symbolicName": wanted.symbol} if wanted.symbol else {}
    return {"id": wanted.id, "resourceType": wanted.kind, "resourceName": wanted.name, **symbol}


def template_hash(source: Mapping[str, object]) -> str:
    """A number that depends only on a template."""
    return str(int.from_bytes(blake2b(repr(source).encode(), digest_size=8).digest()))


def _typed(template: Template, name: str, values: Mapping[str, object]) -> dict[str, object]:
    types, declared = Types(template.source), section(template.source, name)
    return {key: types.shown(declared[key], values[key]) for key in declared if key in values}


def _camel(name: str) -> str:
    """Convert the name of an output as Azure does: ``VMSS`` becomes ``vmss``."""
    capitals = next((at for at, letter in enumerate(name) if not letter.isupper()), len(name))
    lower = capitals if capitals in {1, len(name)} else max(1, capitals - 1)
    return name[:lower].lower() + name[lower:] if capitals else name


def _providers(resources: Iterable[TemplateResource]) -> list[dict[str, object]]:
    found: dict[str, dict[str, dict[str, None]]] = {}
    for wanted in resources:
        namespace, _, kind = wanted.kind.partition("/")
        found.setdefault(namespace, {}).setdefault(kind, {})[wanted.location] = None
    return [
        {
            "namespace": namespace,
            "resourceTypes": [
                {"resourceType": kind, "locations": list(locations)}
                for kind, locations in kinds.items()
            ],
        }
        for namespace, kinds in found.items()
    ]


def _dependencies(resources: tuple[TemplateResource, ...]) -> list[dict[str, object]]:
    targets = {wanted.key: _target(wanted) for wanted in resources}
    return [
        {"dependsOn": [targets[key] for key in wanted.depends_on], **_target(wanted)}
        for wanted in resources
        if wanted.depends_on
    ]
