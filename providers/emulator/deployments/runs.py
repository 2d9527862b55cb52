"""Running deployments: which resources are requested, created or failed.

A deployment continues with each request to the emulator: when the resources that others depend on are created, the
next ones are requested through the same routes that clients use. Templates may contain passwords, so they are only
kept in memory; deployments of an earlier process are shown as canceled.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, cast

from providers.arm_templates.errors import TemplateError
from providers.documents import mapping_in
from providers.emulator.deployments import views
from providers.emulator.deployments.complete_mode import Removal, unlisted
from providers.emulator.deployments.preparation import COMPLETE, Preparation
from providers.emulator.deployments.references import Sender, body_of
from providers.emulator.deployments.template_declarations import output_values
from providers.emulator.deployments.views import ACCEPTED, ENDED, IN_PROGRESS
from providers.emulator.http.errors import ArmError, arm_error_of
from providers.emulator.http.operations import CANCELED, FAILED, RUNNING, SUCCEEDED

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from providers.emulator.deployments.preparation import Prepared
    from providers.emulator.deployments.template_resources import TemplateResource
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Reply, Request

# ARM retries temporary errors. How often and how long is assumed.
_RETRIED = frozenset({429, 500, 502, 503, 504})
_RETRY_SECONDS = 10.0
_LONGEST_SECONDS = 600.0
# The deletions of the mode Complete are read with requests that count against the rate limits.
_REMOVAL_SECONDS = 5.0


@dataclass(slots=True)
class ResourceStep:
    """A resource of a deployment. ``operation`` is the operation of its PUT request, ``status`` the HTTP status."""

    wanted: TemplateResource
    state: str = ""
    started: float | None = None
    ended: float = 0.0
    operation: str = ""
    status: int = 0
    error: Mapping[str, object] | None = None
    not_before: float = 0.0
    nested: Deployment | None = None


@dataclass(slots=True)
class Deployment:
    """A deployment. Times are seconds since the region's start."""

    prepared: Prepared
    operation: str
    sender: Sender
    started: float
    parts: list[ResourceStep] = field(default_factory=list)
    state: str = ACCEPTED
    ended: float | None = None
    error: Mapping[str, object] | None = None
    outputs: Mapping[str, object] | None = None
    canceled: bool = False
    removal: Removal | None = None
    not_before: float = 0.0

    @property
    def id(self) -> str:
        """Its ARM id."""
        return self.prepared.id

    def resource_ids(self) -> list[str]:
        """Ids of the resources that it and its nested deployments deploy."""
        own = [part.wanted for part in self.parts if not part.wanted.is_existing]
        inner = [one for part in self.parts if part.nested for one in part.nested.resource_ids()]
        return sorted({*(one.id for one in own if not one.is_deployment), *inner}, key=str.lower)


class RunningDeployments:
    """The deployments that were started by this process."""

    def __init__(self, emulator: Emulator, answer: Callable[[Emulator, Request], Reply]) -> None:
        self._emulator = emulator
        self._answer = answer
        self._all: dict[str, Deployment] = {}
        self._active: list[Deployment] = []
        self._busy = False

    @property
    def is_active(self) -> bool:
        """Whether a deployment is running."""
        return bool(self._active)

    def sender(self, origin: str) -> Sender:
        """What sends the requests of a deployment."""
        return Sender(self._emulator, self._answer, origin)

    def preparation(self, origin: str) -> Preparation:
        """What checks a deployment."""
        return Preparation(self.sender(origin), self._outputs_of)

    def _outputs_of(self, deployment_id: str) -> object:
        run = self.get(deployment_id)
        return {} if run is None else run.outputs or {}

    def begin(self, run: Deployment) -> None:
        """Start a deployment, which replaces one with the same name."""
        run.prepared.references.is_live = True
        self._all[run.id.lower()] = run
        self._active.append(run)
        views.store(self._emulator, run)

    def get(self, deployment_id: str) -> Deployment | None:
        """A deployment that was started by this process, or None."""
        return self._all.get(deployment_id.lower())

    def delete(self, deployment_id: str) -> None:
        """Remove a deployment."""
        self._all.pop(deployment_id.lower(), None)

    def run_due_steps(self) -> None:
        """Continue all running deployments as far as possible."""
        if self._busy:
            return
        self._busy = True
        try:
            while self._active:
                # A nested deployment is added during this loop, and one that ends lets its parent continue.
                for run in self._active:
                    self._advance(run)
                before = len(self._active)
                self._active = [run for run in self._active if run.state not in ENDED]
                if len(self._active) == before:
                    break
        finally:
            self._busy = False

    def _advance(self, run: Deployment) -> None:
        if run.canceled or not views.exists(self._emulator, run.id):
            for nested in (part.nested for part in run.parts if part.nested):
                nested.canceled = True
            self._end(run, CANCELED)
            return
        run.state = IN_PROGRESS
        try:
            if not self._continue_steps(run):
                self._conclude(run)
        except Exception:
            # Otherwise an error of the emulator would recur with every later request.
            why = "The emulator failed during this deployment. Please report the template."
            self._end(run, FAILED, {"code": "InternalServerError", "message": why})
            raise

    def _continue_steps(self, run: Deployment) -> bool:
        """Continue each resource whose dependencies exist, and return whether one has not ended."""
        while True:
            done = {part.wanted.key for part in run.parts if part.state == SUCCEEDED}
            due = [
                part
                for part in run.parts
                if part.state not in ENDED and done.issuperset(part.wanted.depends_on)
            ]
            moved = [self._check(run, part) if part.state else self._put(run, part) for part in due]
            if not any(moved):
                return bool(due)

    def _put(self, run: Deployment, part: ResourceStep) -> bool:
        now, wanted = self._emulator.now, part.wanted
        if part.not_before > now:
            return False
        part.started = now if part.started is None else part.started
        try:
            method, body = ("GET", None) if wanted.is_existing else ("PUT", wanted.document)
            reply = run.sender.send(method, wanted.id, wanted.api_version, body)
            part.status, found, headers = reply.status, body_of(reply), reply.headers
        except (ArmError, TemplateError) as error:
            refusal = arm_error_of(error, self._emulator.region.clock.now)
            part.status, found, headers = refusal.status, refusal.body(), {}
        if part.status in _RETRIED and now - part.started < _LONGEST_SECONDS:
            part.not_before = now + _RETRY_SECONDS
            return False
        if part.status >= 400:
            return self._finish(part, FAILED, mapping_in(found, "error"))
        url = headers.get("Azure-AsyncOperation", "")
        state = mapping_in(found, "properties").get("provisioningState", SUCCEEDED)
        if wanted.is_existing or (not url and part.status != 202 and state == SUCCEEDED):
            return self._finish(part, SUCCEEDED)
        part.operation = url.partition("?")[0].rpartition("/")[2]
        part.nested = self.get(wanted.id) if wanted.is_deployment else None
        part.state = RUNNING
        return True

    def _check(self, run: Deployment, part: ResourceStep) -> bool:
        if part.nested is not None:
            state, error = part.nested.state, part.nested.error
        elif (operation := self._emulator.operations.get(part.operation)) is not None:
            state, error = operation.status, {"code": operation.code, "message": operation.message}
        else:
            reply = run.sender.send("GET", part.wanted.id, part.wanted.api_version)
            properties = mapping_in(body_of(reply), "properties")
            state, error = str(properties.get("provisioningState", SUCCEEDED)), None
            if reply.status >= 400:
                state = RUNNING if reply.status in _RETRIED else FAILED
                error = mapping_in(body_of(reply), "error")
        if state not in ENDED:
            return False
        if state == SUCCEEDED:
            return self._finish(part, SUCCEEDED)
        why = f"The resource operation completed with terminal provisioning state '{state}'."
        return self._finish(
            part, FAILED, error or {"code": "ResourceDeploymentFailure", "message": why}
        )

    def _finish(
        self, part: ResourceStep, state: str, error: Mapping[str, object] | None = None
    ) -> bool:
        part.state = state
        part.ended = self._emulator.now
        part.error = error
        return True

    def _conclude(self, run: Deployment) -> None:
        errors = [part.error for part in run.parts if part.error is not None]
        if errors:
            self._end(run, FAILED, _failure(run, errors))
            return
        try:
            if run.outputs is None:
                template = run.prepared.template
                run.outputs = output_values(template.source, template.scope)
            if run.prepared.mode != COMPLETE or self._has_removed(run):
                left = list(run.removal.errors.values()) if run.removal else []
                self._end(run, FAILED if left else SUCCEEDED, _failure(run, left) if left else None)
        except (ArmError, TemplateError) as error:
            refusal = arm_error_of(error, self._emulator.region.clock.now)
            if refusal.status not in _RETRIED:
                self._end(run, FAILED, _output_failure(refusal))

    def _has_removed(self, run: Deployment) -> bool:
        if run.not_before > self._emulator.now:
            return False
        run.not_before = self._emulator.now + _REMOVAL_SECONDS
        if run.removal is None:
            group_id = run.prepared.template.scope.group_scope
            run.removal = Removal(run.sender, unlisted(run.sender, group_id, run.resource_ids()))
        return run.removal.advance()

    def _end(self, run: Deployment, state: str, error: Mapping[str, object] | None = None) -> None:
        run.state, run.ended, run.error = state, self._emulator.now, error
        # It is gone if its resource group was deleted.
        if views.exists(self._emulator, run.id):
            views.store(self._emulator, run)


def _failure(run: Deployment, errors: list[Mapping[str, object]]) -> Mapping[str, object]:
    return {
        "code": "DeploymentFailed",
        "target": run.id,
        "message": "At least one resource deployment operation failed. Please list deployment operations "
        "for details. Please see https://aka.ms/arm-deployment-operations for usage details.",
        "details": [
            {
                name: error[name]
                for name in ("code", "target", "message", "details")
                if error.get(name)
            }
            for error in errors
        ],
    }


def _output_failure(refusal: ArmError) -> Mapping[str, object]:
    return {
        "code": "DeploymentOutputEvaluationFailed",
        "message": "Unable to evaluate template outputs. Please see error details and deployment operations.",
        "details": [refusal.body()["error"]],
    }


def deployments_of(emulator: Emulator) -> RunningDeployments:
    """The deployments of an emulator, with their full type."""
    return cast("RunningDeployments", emulator.deployments)
