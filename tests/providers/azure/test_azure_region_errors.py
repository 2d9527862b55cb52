"""Errors of the simulated region keep their meaning when they are sent through ARM's HTTP format."""

from __future__ import annotations

import json
from datetime import timedelta

import pytest

from providers.azure.http.errors import error_of
from providers.azure.http.responses import Answer
from providers.emulator.http.errors import arm_error_of
from providers.errors import OutcomeUnknown, ProviderError, QuotaExceeded
from providers.simulated.world import error_texts
from providers.simulated.world.quota import Shortage
from tests.providers.region_setup import REF, START

ERRORS: dict[str, ProviderError] = {
    "fault domain count": error_texts.fault_domain_count(5, 3),
    "zones with fault domains": error_texts.zones_with_fault_domains(),
    "placement group": error_texts.single_placement_group(),
    "set has members": error_texts.set_has_members(),
    "no outbound": error_texts.no_outbound(),
    "required": error_texts.required("platformFaultDomainCount"),
    "property fixed": error_texts.property_fixed("properties.osProfile"),
    "location unknown": error_texts.location_unknown("mars", "virtualMachines", ["westeurope"]),
    "location fixed": error_texts.location_fixed(REF, "northeurope"),
    "zones unsupported": error_texts.zones_unsupported("westus", "virtualMachines"),
    "size unknown": error_texts.size_unknown("Standard_X1"),
    "size not for Flexible": error_texts.size_not_for_flexible("Standard_M8ms", "web"),
    "spot rule": error_texts.spot_rule("MaxPriceValueInvalid", "Not a price."),
    "SKU not available": error_texts.sku_not_available("Standard_D2s_v5", "westeurope"),
    "locked": error_texts.scope_locked(REF.id, "delete", [REF.resource_group_id]),
    "exists": error_texts.exists(REF.instance_id("web-000001")),
    "etag mismatch": error_texts.etag_mismatch('"1"', '"2"'),
    "concurrent request": error_texts.concurrent_request(),
    "marked for deletion": error_texts.marked_for_deletion("Update VM", "web-000001"),
    "another operation": error_texts.another_operation("start", "web-000001"),
    "set missing": error_texts.set_missing(REF.id),
    "VM missing": error_texts.resource_missing("virtualMachines", "web-000001", "web-rg"),
    "group missing": error_texts.group_missing("web-rg"),
    "reference missing": error_texts.reference_missing("/x", "/y"),
    "NIC reserved": error_texts.nic_reserved("/x"),
    "NIC in use": error_texts.resource_in_use("/x", "/y"),
    "throttled": error_texts.throttled(START + timedelta(seconds=7)),
    "no answer": error_texts.no_answer(),
    "forbidden": error_texts.forbidden("create"),
}


def error_over_http(error: ProviderError) -> ProviderError:
    """Return the provider's error for a change that the region refuses with this error."""
    refusal = arm_error_of(error, START)
    seconds = refusal.retry_after
    headers = {} if seconds is None else {"retry-after": str(seconds)}
    answer = Answer(refusal.status, headers, json.dumps(refusal.body()).encode())
    return error_of(answer, mutation=True, now=START)


@pytest.mark.parametrize("name", ERRORS)
def test_errors_keep_their_meaning(name: str) -> None:
    """Class and message stay the same."""
    expected, received = ERRORS[name], error_over_http(ERRORS[name])
    assert type(received) is type(expected)
    assert received.message == expected.message


@pytest.mark.parametrize("quota", ["cores", "lowPriorityCores", "standardDSv5Family"])
def test_quota_keeps_its_name(quota: str) -> None:
    """The quota's name can be read from Azure's message."""
    expected = error_texts.quota_exceeded(
        Shortage(quota, limit=10, used=8, required=4), "westeurope"
    )
    received = error_over_http(expected)
    assert isinstance(received, QuotaExceeded)
    assert received.quota == quota


@pytest.mark.parametrize("error", [error_texts.transient(), error_texts.server_error()])
def test_server_errors_are_unknown_outcomes(error: ProviderError) -> None:
    """After a 5xx response to a change the outcome is unknown, though the region knows that nothing changed."""
    assert type(error_over_http(error)) is OutcomeUnknown
