"""Simulated failures of requests over HTTP: status, error code and whether the request took effect."""

from __future__ import annotations

import pytest

from providers.emulator.http.errors import arm_error_of
from providers.errors import ProviderError
from providers.simulated.world import error_texts
from providers.simulated.world.scenario import Call, CallFailure, CallFault
from tests.harness.fakes.arm_clients import (
    SCALE_SET,
    VM,
    VMS,
    a_client,
    a_client_with_scale_set,
    a_scale_set,
    a_vm,
)
from tests.providers.region_setup import START


@pytest.mark.parametrize(
    ("failure", "status", "code", "cause"),
    [
        (CallFailure.TRANSIENT, 503, "ServiceUnavailable", None),
        (CallFailure.SERVER_ERROR, 500, "InternalServerError", None),
        (CallFailure.FORBIDDEN, 403, "AuthorizationFailed", "gateway"),
        (CallFailure.OUTCOME_UNKNOWN, 504, "GatewayTimeout", "service"),
        (CallFailure.THROTTLED, 429, "OperationNotAllowed", None),
    ],
)
def test_faults_of_creations(
    failure: CallFailure, status: int, code: str, cause: str | None
) -> None:
    """Each failure has its status, code and cause, changes nothing, and does not affect the next request."""
    client = a_client_with_scale_set(failures=(CallFault(Call.CREATE, failure),))
    refused = client.send("PUT", VM, a_vm())
    assert (refused.status, refused.code) == (status, code)
    assert refused.headers.get("x-ms-failure-cause") == cause
    assert client.get(VM).status == 404
    assert client.send("PUT", VM, a_vm()).status == 201


def test_timeout_after_execution() -> None:
    """A creation that ended with 504 may have succeeded; repeating it returns 200."""
    fault = CallFault(Call.CREATE, CallFailure.OUTCOME_UNKNOWN, applied=True)
    client = a_client_with_scale_set(failures=(fault,))
    refused = client.send("PUT", VM, a_vm())
    assert refused.status == 504
    assert refused.message == (
        "The gateway did not receive a response from 'Microsoft.Compute' within the specified time period."
    )
    assert client.send("PUT", VM, a_vm()).status == 200


def test_throttled_by_fault() -> None:
    """A simulated throttling has the configured Retry-After."""
    fault = CallFault(Call.CREATE, CallFailure.THROTTLED, retry_after=17)
    refused = a_client_with_scale_set(failures=(fault,)).send("PUT", VM, a_vm())
    assert refused.headers["retry-after"] == "17"
    assert refused.json["error"]["details"][0]["code"] == "TooManyRequests"


def test_faults_affect_batches_by_name() -> None:
    """A failure for one instance affects only batch deletions that include it."""
    fault = CallFault(Call.DELETE, CallFailure.TRANSIENT, instance="web-000002")
    client = a_client_with_scale_set(instances=2, failures=(fault,))
    batches = [
        client.send("POST", f"{SCALE_SET}/delete", {"instanceIds": [name]}).status
        for name in ("web-000001", "web-000002", "web-000002")
    ]
    assert batches == [202, 503, 202]


@pytest.mark.parametrize(
    ("call", "method", "path", "body"),
    [
        (Call.PUT_GROUP, "PUT", SCALE_SET, a_scale_set()),
        (Call.DELETE_GROUP, "DELETE", SCALE_SET, None),
        (Call.OPERATE, "POST", f"{VM}/restart", None),
        (Call.OBSERVE, "GET", VMS, None),
        (Call.CATALOG, "GET", "/subscriptions/s/providers/Microsoft.Compute/skus", None),
    ],
)
def test_every_call_can_fail(call: Call, method: str, path: str, body: object) -> None:
    """Failures can be simulated for every kind of call."""
    client = a_client(failures=(CallFault(call, CallFailure.TRANSIENT),))
    assert client.send(method, path, body).status == 503


@pytest.mark.parametrize(
    ("error", "status", "target"),
    [
        (error_texts.nic_reserved(VM), 400, None),
        (error_texts.concurrent_request(), 409, None),
        (error_texts.no_outbound(), 400, None),
        (error_texts.required("zones"), 400, "zones"),
        (error_texts.set_missing(SCALE_SET), 400, None),
        (error_texts.reference_missing("/x", VM), 400, None),
    ],
)
def test_statuses_of_errors(error: ProviderError, status: int, target: str | None) -> None:
    """The region's errors have the HTTP status that is documented or recorded for their code."""
    refusal = arm_error_of(error, START)
    assert (refusal.status, refusal.target) == (status, target)
