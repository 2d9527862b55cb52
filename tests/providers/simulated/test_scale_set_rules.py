"""Scale sets that Azure refuses, with its messages, and changes of the etag."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from providers.base import ProvisioningState, ScaleSetRequest
from providers.errors import Conflict, NotFound, ProviderError, Rejected
from providers.simulated.world.scale_sets import check_single_placement_group
from tests.providers.region_setup import (
    FIXED_SPREAD,
    MAX_SPREAD,
    REF,
    ZONAL,
    a_region,
    a_request,
    an_empty_region,
)

if TYPE_CHECKING:
    from providers.base import ScaleSet, ScaleSetRef
    from providers.simulated.region import SimulatedRegion

WEST_US = replace(REF, location="westus")
UK = replace(REF, location="uksouth")
MARS = replace(REF, location="mars")

REFUSALS = [
    (
        UK,
        ScaleSetRequest((), 3, {}),
        "InvalidParameter: The specified fault domain count 3 must fall in the range 1 to 2.",
    ),
    (
        REF,
        ScaleSetRequest((), 5, {}),
        "InvalidParameter: The specified fault domain count 5 must fall in the range 1 to 3.",
    ),
    (
        REF,
        ScaleSetRequest((), 0, {}),
        "InvalidParameter: The specified fault domain count 0 must fall in the range 1 to 3.",
    ),
    (
        REF,
        ScaleSetRequest(("1",), 2, {}),
        (
            "InvalidParameter: Specifying Availability Zones is not allowed when Virtual Machine Scale Set has "
            "platformFaultDomainCount higher than 1 with OrchestrationMode: 'Flexible'."
        ),
    ),
    (
        WEST_US,
        ScaleSetRequest(("1",), 1, {}),
        (
            "ResourceTypeNotSupportAvailabilityZones: The resource type "
            "'Microsoft.Compute/virtualMachineScaleSets' does not support availability zones at location 'westus'."
        ),
    ),
    (
        REF,
        ScaleSetRequest(("1", "4"), 1, {}),
        "InvalidParameter: The zones 4 are not valid at location 'westeurope'. Valid zones are: 1, 2, 3.",
    ),
    (
        REF,
        ScaleSetRequest((), 1, {"x": "y" * 257}),
        "InvalidParameter: The tag 'x' is too long: names have at most 512 characters, values at most 256.",
    ),
]


def read_scale_set(region: SimulatedRegion) -> ScaleSet:
    """Return the scale set ``web``; fail if it does not exist."""
    scale_set = region.observe(REF).scale_set
    assert scale_set is not None
    return scale_set


@pytest.mark.parametrize(("ref", "request_", "text"), REFUSALS)
def test_scale_set_refused(ref: ScaleSetRef, request_: ScaleSetRequest, text: str) -> None:
    """A scale set that Flexible orchestration does not allow is refused with Azure's message."""
    with pytest.raises(Rejected) as refusal:
        an_empty_region().put_set(ref, request_, etag=None)
    assert str(refusal.value) == text


def test_unknown_location_lists_known() -> None:
    """An unknown location is refused with the list of known ones."""
    with pytest.raises(Rejected, match=r"'mars' is not available .* 'australiacentral,"):
        an_empty_region().put_set(MARS, MAX_SPREAD, etag=None)


def test_single_placement_group_text() -> None:
    """A single placement group is refused with Azure's message."""
    check_single_placement_group(value=False)
    with pytest.raises(Rejected) as refusal:
        check_single_placement_group(value=True)
    assert str(refusal.value) == (
        "InvalidParameter: The value 'True' of parameter 'singlePlacementGroup' is not allowed. "
        "Allowed values are: False."
    )


def test_delete_with_instances_text() -> None:
    """A scale set with instances cannot be deleted."""
    with pytest.raises(Rejected) as refusal:
        a_region(instances=1).delete_set(REF)
    assert str(refusal.value) == (
        "OperationNotAllowed: Deletion of Virtual Machine Scale Set is not allowed as it contains one or "
        "more VMs. Please delete or detach the VM(s) before deleting the Virtual Machine Scale Set."
    )


def test_scale_set_creation_takes_time() -> None:
    """A new scale set is Creating, and Succeeded a few seconds later with another etag."""
    region = an_empty_region()
    created = region.put_set(REF, FIXED_SPREAD, etag=None)
    region.clock.advance(5)
    assert (created.etag, created.provisioning_state) == ('"1"', ProvisioningState.CREATING)
    completed = read_scale_set(region)
    assert (completed.etag, completed.provisioning_state) == ('"2"', ProvisioningState.SUCCEEDED)


def test_write_needs_current_etag() -> None:
    """A write needs the current etag and changes it."""
    region = a_region()
    first = read_scale_set(region).etag
    second = region.put_set(REF, replace(ZONAL, tags={"a": "1"}), etag=first)
    assert (second.tags, second.etag) == ({"a": "1"}, '"3"')
    with pytest.raises(Conflict) as refusal:
        region.put_set(REF, ZONAL, etag=first)
    assert str(refusal.value) == (
        'PreconditionFailed: Etag provided in if-match header "2" does not match etag "3" of resource.'
    )


def test_batch_deletion_changes_etag() -> None:
    """The start and the end of a batch deletion change the etag."""
    region = a_region(instances=2)
    etags = [read_scale_set(region).etag]
    region.delete_members(REF, ["web-000001", "web-000002"])
    etags.append(read_scale_set(region).etag)
    region.clock.advance(70)
    etags.append(read_scale_set(region).etag)
    assert etags == ['"2"', '"3"', '"4"']


@pytest.mark.parametrize(
    ("request_", "error"),
    [
        (
            ScaleSetRequest(("1",), 1, {}),
            "PropertyChangeNotAllowed: Changing property 'zones' is not allowed.",
        ),
        (
            ScaleSetRequest((), 1, {}),
            "PropertyChangeNotAllowed: Changing property 'zones' is not allowed.",
        ),
        (
            ScaleSetRequest((), 2, {}),
            "PropertyChangeNotAllowed: Changing property 'platformFaultDomainCount' is not allowed.",
        ),
    ],
)
def test_placement_is_fixed(request_: ScaleSetRequest, error: str) -> None:
    """Zones cannot be removed, and the fault domain count cannot be changed."""
    region = a_region()
    with pytest.raises(Rejected) as refusal:
        region.put_set(REF, request_, etag=read_scale_set(region).etag)
    assert str(refusal.value) == error


def test_zones_may_be_added() -> None:
    """Zones can be added to a zonal scale set."""
    region = a_region(ScaleSetRequest(("1",), 1, {}))
    scale_set = region.put_set(REF, ZONAL, etag=read_scale_set(region).etag)
    assert scale_set.zones == ("1", "2", "3")


def test_other_location_refused() -> None:
    """The location of a scale set cannot be changed."""
    with pytest.raises(Rejected, match="already exists in location 'westeurope'"):
        a_region().put_set(UK, ZONAL, etag=None)


def test_write_needs_a_scale_set() -> None:
    """A write with an etag to a missing scale set raises NotFound."""
    with pytest.raises(NotFound):
        an_empty_region().put_set(REF, ZONAL, etag='"1"')


def test_deleted_scale_set_refuses_instances() -> None:
    """A scale set that is being deleted accepts no new instances."""
    region = a_region()
    region.delete_set(REF)
    with pytest.raises(Conflict):
        region.create(REF, a_request())


def test_delete_missing_scale_set() -> None:
    """Deleting a missing scale set succeeds."""
    region = an_empty_region()
    region.delete_set(REF)
    assert region.observe(REF).scale_set is None


def test_refusals_are_provider_errors() -> None:
    """Every refusal is a ProviderError with Azure's code."""
    assert issubclass(Rejected, ProviderError)
    with pytest.raises(ProviderError) as refusal:
        an_empty_region().put_set(UK, FIXED_SPREAD, etag=None)
    assert refusal.value.code == "InvalidParameter"
