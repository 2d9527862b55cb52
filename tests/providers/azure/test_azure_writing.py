"""The requests that change resources."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import pytest

from providers.azure.provider import AzureProvider
from providers.base import Priority, SingleDelete, TagChange
from providers.errors import Conflict, NotFound, OutcomeUnknown, Rejected, Transient
from tests.harness.fakes.fake_arm import AzureSetup, Reply, SentRequest, an_error, azure_setup
from tests.providers.azure.arm_documents import a_scale_set, a_vm, arm_with, not_found
from tests.providers.region_setup import REF, ZONAL, a_request, a_spot_request, run


def sent_change(setup: AzureSetup) -> SentRequest:
    """Return the only change that was sent."""
    (sent,) = [each for each in setup.transport.sent if each.method != "GET"]
    return sent


def creation_body(request: Any) -> Any:
    """Return the body of the PUT that creates an instance."""
    setup = azure_setup(arm_with())
    run(setup.provider.create(REF, request))
    return sent_change(setup).body


def test_creation_is_create_only() -> None:
    """A creation is one PUT with If-None-Match: * and the fixed api-version."""
    setup = azure_setup(arm_with())
    run(setup.provider.create(REF, a_request()))
    sent = sent_change(setup)
    assert sent.request_line == "PUT virtualMachines/web-000001"
    assert (sent.headers["If-None-Match"], sent.query["api-version"]) == ("*", "2024-07-01")


def test_new_instance_is_in_its_scale_set() -> None:
    """The body has scale set, zone, size and priority besides the template's properties."""
    body = creation_body(a_request(zone="2", tags={"a": "b"}))
    properties = body["properties"]
    assert (body["location"], body["zones"], body["tags"]) == ("westeurope", ["2"], {"a": "b"})
    assert properties["virtualMachineScaleSet"] == {"id": REF.id}
    assert properties["hardwareProfile"] == {"vmSize": "Standard_D2s_v5"}
    assert properties["priority"] == "Regular"
    assert properties["storageProfile"]["osDisk"]["deleteOption"] == "Delete"


def test_spot_settings_are_sent() -> None:
    """A Spot VM has an eviction policy and a maximum price; a Regular one has neither."""
    spot = creation_body(a_spot_request(eviction_policy="Delete", max_price=0.25))["properties"]
    assert (spot["priority"], spot["evictionPolicy"]) == ("Spot", "Delete")
    assert spot["billingProfile"] == {"maxPrice": 0.25}
    regular = creation_body(a_request(eviction_policy="Delete", max_price=0.25))["properties"]
    assert {"evictionPolicy", "billingProfile"}.isdisjoint(regular)


def test_fault_domain_replaces_zone() -> None:
    """A VM of a regional scale set has a fault domain and no zone."""
    body = creation_body(a_request(zone=None, fault_domain=2))
    assert body["properties"]["platformFaultDomain"] == 2
    assert "zones" not in body


def test_purchase_plan_is_outside_properties() -> None:
    """The purchase plan is outside the properties; extensions are not part of the request."""
    document = {"plan": {"name": "p"}, "extensions": [{"name": "e"}], "licenseType": "None"}
    body = creation_body(a_request(document=document))
    assert body["plan"] == {"name": "p"}
    assert {"plan", "extensions"}.isdisjoint(body["properties"])
    assert body["properties"]["licenseType"] == "None"


def test_identities_are_user_assigned() -> None:
    """Identities are sent as user-assigned identities."""
    body = creation_body(a_request(identity_ids=("/subscriptions/s/id-1",)))
    assert body["identity"] == {
        "type": "UserAssigned",
        "userAssignedIdentities": {"/subscriptions/s/id-1": {}},
    }


def test_new_scale_set_has_no_profile() -> None:
    """A new scale set is Flexible, without a single placement group, VM profile or capacity."""
    setup = azure_setup(arm_with())
    group = run(setup.provider.put_group(REF, ZONAL, etag=None))
    sent = sent_change(setup)
    assert sent.headers["If-None-Match"] == "*"
    assert sent.body == {
        "location": "westeurope",
        "tags": {},
        "zones": ["1", "2", "3"],
        "properties": {
            "orchestrationMode": "Flexible",
            "platformFaultDomainCount": 1,
            "singlePlacementGroup": False,
        },
    }
    assert (group.etag, group.zones) == ('"7"', ("1", "2", "3"))


@pytest.mark.parametrize("etag", ['"7"', "7"])
def test_scale_set_changes_need_an_etag(etag: str) -> None:
    """An existing scale set is changed by a PATCH of tags and zones, with the etag that was read, in quotes."""
    setup = azure_setup(arm_with())
    run(setup.provider.put_group(REF, ZONAL, etag=etag))
    sent = sent_change(setup)
    assert (sent.method, sent.headers["If-Match"]) == ("PATCH", '"7"')
    assert sent.body == {"tags": {}, "zones": ["1", "2", "3"]}


@pytest.mark.parametrize("etag", [None, '"7"'])
def test_failed_precondition_conflicts(etag: str | None) -> None:
    """A 412 response to a write of the scale set is a Conflict."""
    setup = azure_setup(lambda _sent: an_error(412, "PreconditionFailed", "Etag does not match."))
    with pytest.raises(Conflict):
        run(setup.provider.put_group(REF, ZONAL, etag=etag))


def test_batch_deletion_names_instances() -> None:
    """A batch deletion is one POST with exactly these names, without force."""
    setup = azure_setup(arm_with())
    run(setup.provider.delete(REF, ["web-000001", "web-000002"]))
    sent = sent_change(setup)
    assert sent.request_line == "POST virtualMachineScaleSets/web/delete"
    assert sent.body == {"instanceIds": ["web-000001", "web-000002"]}
    assert sent.query["forceDeletion"] == "false"


@pytest.mark.parametrize("names", [[], [""], [" \n"], ["*"], ["web-000001", "*"]])
def test_deletion_with_wildcard_is_refused(names: list[str]) -> None:
    """A deletion without names or with a wildcard is refused before anything is sent."""
    setup = azure_setup(arm_with())
    with pytest.raises(Rejected):
        run(setup.provider.delete(REF, names))
    assert setup.request_lines == []


def test_names_lose_line_breaks() -> None:
    """A line break after a name is removed; with it Azure would silently delete nothing."""
    setup = azure_setup(arm_with())
    run(setup.provider.delete(REF, ["web-000001\n"]))
    assert sent_change(setup).body == {"instanceIds": ["web-000001"]}


def test_single_deletion_is_delete() -> None:
    """A single deletion is a DELETE of the VM, without force."""
    setup = azure_setup(arm_with())
    run(setup.provider.operate(REF, "web-000001", SingleDelete()))
    sent = sent_change(setup)
    assert (sent.request_line, sent.query["forceDeletion"]) == (
        "DELETE virtualMachines/web-000001",
        "false",
    )


@pytest.mark.parametrize("reply", [Reply(204), Reply(202), not_found()])
def test_deleting_a_missing_vm_succeeds(reply: Reply) -> None:
    """Deleting a VM that does not exist succeeds."""
    setup = azure_setup(lambda _sent: reply)
    run(setup.provider.operate(REF, "web-000001", SingleDelete()))
    assert setup.request_lines == ["DELETE virtualMachines/web-000001"]


def test_tag_change_keeps_others() -> None:
    """A tag change sends all tags with the current etag, because a PATCH replaces them."""
    setup = azure_setup(arm_with(a_vm() | {"tags": {"keep": "1", "old": "2"}}))
    change = TagChange({"old": None, "new": "3"})
    run(setup.provider.operate(REF, "web-000001", change))
    sent = sent_change(setup)
    assert (sent.method, sent.headers["If-Match"]) == ("PATCH", '"3"')
    assert sent.body == {"tags": {"keep": "1", "new": "3"}}


def test_tagging_a_missing_vm_fails() -> None:
    """Tagging a VM that does not exist raises NotFound."""
    setup = azure_setup(arm_with())
    with pytest.raises(NotFound):
        run(setup.provider.operate(REF, "web-000001", TagChange({"a": "b"})))
    assert {sent.method for sent in setup.transport.sent} == {"GET"}


def test_scale_set_with_instances_is_kept() -> None:
    """For a scale set with instances, no deletion is sent."""
    setup = azure_setup(arm_with(a_vm()))
    with pytest.raises(Rejected):
        run(setup.provider.delete_group(REF))
    assert {sent.method for sent in setup.transport.sent} == {"GET"}


def test_empty_scale_set_is_deleted() -> None:
    """An empty scale set is deleted by one DELETE without force."""
    setup = azure_setup(arm_with())
    run(setup.provider.delete_group(REF))
    sent = sent_change(setup)
    assert sent.request_line == "DELETE virtualMachineScaleSets/web"
    assert sent.query["forceDeletion"] == "false"


def test_write_returns_the_scale_set() -> None:
    """A write returns the scale set from the response."""
    shown = a_scale_set() | {"zones": None, "etag": None}
    shown["properties"] = shown["properties"] | {"platformFaultDomainCount": 3}
    setup = azure_setup(lambda _sent: Reply(201, shown, {"ETag": '"9"'}))
    group = run(setup.provider.put_group(REF, ZONAL, etag=None))
    assert (group.etag, group.zones, group.fault_domain_count) == ('"9"', (), 3)


@pytest.mark.parametrize(
    "reply", [Reply(202), Reply(204), Reply(200, a_scale_set(etag=None)), Reply(200, b"<html>")]
)
def test_write_answered_without_a_scale_set(reply: Reply) -> None:
    """If the response does not show the scale set and its etag, they are read."""
    arm = arm_with()
    setup = azure_setup(lambda sent: reply if sent.method == "PATCH" else arm(sent))
    request = replace(ZONAL, tags={"evenkeel-serials": "1/1"})
    assert run(setup.provider.put_group(REF, request, etag='"6"')).etag == '"7"'
    with pytest.raises(OutcomeUnknown, match="does not show the accepted change"):
        run(setup.provider.put_group(REF, replace(ZONAL, tags={"new": "1"}), etag='"7"'))


@pytest.mark.parametrize(
    "change",
    [
        lambda provider: provider.put_group(REF, ZONAL, etag=""),
        lambda provider: provider.operate(REF, "web-000001", TagChange({"a": "b"})),
    ],
)
def test_nothing_is_changed_without_an_etag(change: Callable[[AzureProvider], Any]) -> None:
    """Without an etag, tags are not written, because a change by others could be overwritten."""
    setup = azure_setup(arm_with(a_vm() | {"etag": None}))
    with pytest.raises(Transient, match="no etag"):
        run(change(setup.provider))
    assert {sent.method for sent in setup.transport.sent} <= {"GET"}


def test_requests_identify_their_sender() -> None:
    """Each request has the correlation id of the run, its own request id, and Evenkeel's user agent."""
    setup = azure_setup(arm_with())
    run(setup.provider.create(REF, a_request()))
    headers = sent_change(setup).headers
    assert headers["x-ms-correlation-request-id"] == "c-1"
    assert headers["x-ms-client-request-id"]
    assert headers["User-Agent"].startswith("evenkeel")


def test_read_only_provider_changes_nothing() -> None:
    """A read-only provider refuses every change before it is sent."""
    setup = azure_setup(arm_with(), read_only=True)
    with pytest.raises(Rejected, match="this run is read-only"):
        run(setup.provider.create(REF, a_request(priority=Priority.REGULAR)))
    with pytest.raises(Rejected):
        run(setup.provider.delete(REF, ["web-000001"]))
    assert setup.request_lines == []


def test_names_are_quoted() -> None:
    """Characters of a name that have a meaning in URLs cannot lead a deletion to another resource."""
    setup = azure_setup(arm_with())
    run(setup.provider.operate(replace(REF, resource_group="Größe (1)"), "a#b?c", SingleDelete()))
    path = sent_change(setup).path
    assert "/resourceGroups/Gr%C3%B6%C3%9Fe%20%281%29/" in path
    assert path.endswith("/virtualMachines/a%23b%3Fc")
