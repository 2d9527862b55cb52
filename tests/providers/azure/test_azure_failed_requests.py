"""Every call with every kind of failure: the right error class, and no change is sent twice."""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from typing import Any

import pytest
from aiohttp import ClientConnectorError, ClientOSError, ServerDisconnectedError
from aiohttp.client_reqrep import ConnectionKey
from azure.core.exceptions import (
    ServiceRequestError,
    ServiceRequestTimeoutError,
    ServiceResponseError,
    ServiceResponseTimeoutError,
)

from providers.azure.provider import AzureProvider
from providers.base import (
    InstallExtension,
    OrphanQuery,
    SingleDelete,
    TagChange,
)
from providers.errors import (
    Conflict,
    Forbidden,
    NotFound,
    OutcomeUnknown,
    ProviderError,
    Rejected,
    Throttled,
    Transient,
)
from tests.harness.fakes.fake_arm import Reply, Responder, SentRequest, an_error, azure_setup
from tests.providers.azure.arm_documents import a_vm, arm_with
from tests.providers.region_setup import REF, ZONAL, a_request, run

pytestmark = pytest.mark.slow

Call = Callable[[AzureProvider], Coroutine[Any, Any, object]]

NIC = f"{REF.resource_group_id}/providers/Microsoft.Network/networkInterfaces/web-000001-nic"

READS: dict[str, Call] = {
    "list orphans": lambda provider: provider.observe(REF, (), OrphanQuery("web-")),
    "read an orphan": lambda provider: provider.observe(
        REF, (), OrphanQuery(named={NIC: "web-000001"})
    ),
    "observe": lambda provider: provider.observe(REF),
    "observe by name": lambda provider: provider.observe(REF, ["web-000001"]),
}
MUTATIONS: dict[str, Call] = {
    "create set": lambda provider: provider.put_group(REF, ZONAL, etag=None),
    "change set": lambda provider: provider.put_group(REF, ZONAL, etag='"7"'),
    "create": lambda provider: provider.create(REF, a_request()),
    "delete": lambda provider: provider.delete(REF, ["web-000001", "web-000002"]),
    "delete one": lambda provider: provider.operate(REF, "web-000001", SingleDelete()),
    "tag": lambda provider: provider.operate(REF, "web-000001", TagChange({"a": "b"})),
    "install": lambda provider: provider.operate(REF, "web-000001", InstallExtension("agent", {})),
    "delete an orphan": lambda provider: provider.sweep(REF, NIC, SingleDelete()),
    "tag an orphan": lambda provider: provider.sweep(REF, NIC, TagChange({"a": "b"})),
    "delete set": lambda provider: provider.delete_group(REF),
}

KEY = ConnectionKey(
    host="management.azure.com",
    port=443,
    is_ssl=True,
    ssl=True,
    proxy=None,
    proxy_auth=None,
    proxy_headers_hash=None,
)
NO_CONNECTION = ClientConnectorError(KEY, OSError(111, "Connection refused"))
RETRY_AFTER = {"Retry-After": "1"}

# The failure, the error of a read, the error of a change.
FAULTS: dict[str, tuple[Reply | Exception, type[ProviderError], type[ProviderError]]] = {
    "refused": (ServiceRequestError(NO_CONNECTION, error=NO_CONNECTION), Transient, Transient),
    "timeout before": (ServiceRequestTimeoutError("connect"), Transient, Transient),
    "timeout after": (ServiceResponseTimeoutError("read"), Transient, OutcomeUnknown),
    "disconnected": (
        ServiceRequestError("closed", error=ServerDisconnectedError()),
        Transient,
        OutcomeUnknown,
    ),
    "reset": (
        ServiceRequestError("reset", error=ClientOSError(104, "reset")),
        Transient,
        OutcomeUnknown,
    ),
    "broken answer": (ServiceResponseError("bad"), Transient, OutcomeUnknown),
    "own timeout": (TimeoutError(), Transient, OutcomeUnknown),
    "torn refusal": (Reply(500, {}, cut_off=True), Transient, OutcomeUnknown),
    "redirect": (Reply(307, None, {"Location": "https://evil.example/"}), Rejected, Rejected),
    "401": (an_error(401, "InvalidAuthenticationToken"), Forbidden, Forbidden),
    "403": (an_error(403, "AuthorizationFailed"), Forbidden, Forbidden),
    "408": (Reply(408, None, RETRY_AFTER), Transient, OutcomeUnknown),
    "409": (an_error(409, "Conflict"), Conflict, Conflict),
    "412": (an_error(412, "PreconditionFailed"), Conflict, Conflict),
    "429": (Reply(429, None, RETRY_AFTER), Throttled, Throttled),
    "500": (Reply(500, None, RETRY_AFTER), Transient, OutcomeUnknown),
    "502": (Reply(502, b"<html>"), Transient, OutcomeUnknown),
    "503": (Reply(503, b"", RETRY_AFTER), Transient, OutcomeUnknown),
    "504": (an_error(504, "GatewayTimeout"), Transient, OutcomeUnknown),
    "524 of a proxy": (Reply(524, b"<html>"), Transient, OutcomeUnknown),
    "502 in Latin-1": (Reply(502, b'{"message": "ung\xfcltig"}'), Transient, OutcomeUnknown),
    "429 without a number": (Reply(429, None, {"Retry-After": "NaN"}), Throttled, Throttled),
}


def failing_arm(fault: Reply | Exception, methods: set[str]) -> Responder:
    """An ARM where requests with these methods fail. Lists of VMs are empty, so that a scale set can be deleted."""
    arm, empty = arm_with(a_vm()), arm_with()

    def answer(sent: SentRequest) -> Reply | Exception:
        if sent.method in methods:
            return fault
        return empty(sent) if "$filter" in sent.query else arm(sent)

    return answer


@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("call", READS)
def test_failed_reads_are_not_repeated(call: str, fault: str) -> None:
    """A failed read raises the right error and is not repeated."""
    failure, expected, _ = FAULTS[fault]
    setup = azure_setup(failing_arm(failure, {"GET"}))
    with pytest.raises(expected) as refusal:
        run(READS[call](setup.provider))
    assert type(refusal.value) is expected
    paths = [sent.path for sent in setup.transport.sent]
    assert len(paths) == len(set(paths))


@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("call", MUTATIONS)
def test_failed_changes_are_sent_once(call: str, fault: str) -> None:
    """A failed change raises the right error and is sent only once."""
    failure, _, expected = FAULTS[fault]
    setup = azure_setup(failing_arm(failure, {"PUT", "PATCH", "POST", "DELETE"}))
    with pytest.raises(expected) as refusal:
        run(MUTATIONS[call](setup.provider))
    assert type(refusal.value) is expected
    assert [sent.method != "GET" for sent in setup.transport.sent].count(True) == 1
    assert setup.clock.slept == []


@pytest.mark.parametrize("call", ["create", "delete", "delete one"])
def test_accepted_response_needs_no_body(call: str) -> None:
    """A 2xx response counts as accepted even if its body is lost."""
    setup = azure_setup(failing_arm(Reply(202, {}, cut_off=True), {"PUT", "POST", "DELETE"}))
    run(MUTATIONS[call](setup.provider))
    assert [sent.method != "GET" for sent in setup.transport.sent].count(True) == 1


@pytest.mark.parametrize(
    "reply", [Reply(200, b"<html>"), Reply(201, {}), Reply(200, {}, cut_off=True)]
)
def test_unreadable_response_is_an_unknown_outcome(reply: Reply) -> None:
    """If neither the response to a write of the scale set nor the scale set can be read, the outcome is unknown."""
    setup = azure_setup(failing_arm(reply, {"PUT", "GET"}))
    with pytest.raises(OutcomeUnknown):
        run(setup.provider.put_group(REF, ZONAL, etag=None))


def test_missing_vm_is_not_found() -> None:
    """An operation on a VM that does not exist raises NotFound."""
    setup = azure_setup(failing_arm(an_error(404, "ResourceNotFound"), {"PUT"}))
    with pytest.raises(NotFound):
        run(setup.provider.operate(REF, "web-000001", InstallExtension("agent", {})))


def test_provider_registers_nothing() -> None:
    """An unregistered resource provider is an error; it is not registered automatically."""
    setup = azure_setup(failing_arm(an_error(409, "MissingSubscriptionRegistration"), {"PUT"}))
    with pytest.raises(Forbidden):
        run(setup.provider.create(REF, a_request()))
    assert setup.request_lines == ["PUT virtualMachines/web-000001"]


def test_connection_closes_and_reopens() -> None:
    """Closing the provider closes the transport; the next call opens a new one."""
    setup = azure_setup(arm_with(a_vm()))
    run(setup.provider.observe(REF))
    run(setup.provider.close())
    run(setup.provider.close())
    assert setup.transport.closed == 1
    assert len(run(setup.provider.observe(REF)).instances) == 1
