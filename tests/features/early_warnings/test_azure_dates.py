"""How the provider for Azure reads the dates of sizes and images, and capacity reservations."""

from __future__ import annotations

from datetime import date
from typing import Any

import pytest

from providers.early_warnings import CapacityReservation, ImageFacts
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.harness.fakes.fake_arm import Reply, azure_setup
from tests.providers.lifecycle_contract import with_version
from tests.providers.region_setup import IMAGES, REF, run

pytestmark = pytest.mark.slow


def facts_of(image: Any, **answers: Any) -> ImageFacts | None:
    """Look an image up. Answers are by the last part of the path, with ``_`` for dots."""

    def answer(sent: Any) -> Reply:
        found = answers.get(sent.path.rpartition("/")[2].replace(".", "_"), answers.get("other"))
        return found if isinstance(found, Reply) else Reply(200, found)

    return run(azure_setup(answer).provider.image_facts(REF, image))


@pytest.mark.parametrize(
    ("text", "day"),
    [("11/15/2028", date(2028, 11, 15)), ("15/11/2028", None), ("1/1/0001", None), ("", None)],
)
def test_retirement_date(text: str, day: date | None) -> None:
    """The date of a size is read from its capabilities; an impossible one is ignored."""
    capabilities = [{"name": "RetirementDateUtc", "value": text}]
    size = {"resourceType": "virtualMachines", "name": "Standard_F2", "capabilities": capabilities}
    setup = azure_setup(lambda sent: Reply(200, {"value": [size] * sent.path.endswith("skus")}))
    catalog = run(setup.provider.catalog(REF.subscription, REF.location))
    assert catalog.sizes["Standard_F2"].retires_on == day


def test_emulator() -> None:
    """The emulator announces retirements, and has its marketplace images."""
    provider = EmulatedCloud().provider
    sizes = run(provider.catalog(REF.subscription, REF.location)).sizes
    assert sizes["Standard_DS2_v2"].retires_on == date(2028, 5, 1)
    assert run(provider.image_facts(REF, IMAGES["marketplace"])) == ImageFacts(exists=True)


def test_latest_in_the_marketplace() -> None:
    """`latest` has the date of the version with the highest number, from the list or else from that version."""
    status = {
        "imageState": "ScheduledForDeprecation",
        "scheduledDeprecationTime": "2027-01-12T00:00:00+00:00",
    }
    newest = {"1_10_0": {"properties": {"imageDeprecationStatus": status}}}
    latest = with_version(IMAGES["marketplace"], "latest")
    listed: list[dict[str, Any]] = [{"name": "1.9.0"}, {"name": "1.10.0"}]
    assert facts_of(latest, versions=listed, other={}, **newest) == ImageFacts(
        exists=True, deprecated_on=date(2027, 1, 12)
    )
    expanded = [listed[0], listed[1] | newest["1_10_0"]]
    assert facts_of(latest, versions=expanded).deprecated_on == date(2027, 1, 12)
    assert facts_of(latest, versions=[]) == ImageFacts(exists=False)


def test_end_of_life_in_a_gallery() -> None:
    """A version ends on its own date or that of its image, whichever is first; `latest` on that of the image."""
    image = {"properties": {"endOfLifeDate": "2027-06-01T00:00:00+00:00"}}
    version = {"properties": {"publishingProfile": {"endOfLifeDate": "2027-02-01T00:00:00+00:00"}}}
    answers = {"other": image, "1_0_0": version, "versions": {"value": [version]}}
    assert facts_of(with_version(IMAGES["gallery"], "1.0.0"), **answers).end_of_life == date(
        2027, 2, 1
    )
    assert facts_of(IMAGES["gallery"], **answers) == ImageFacts(
        exists=True, end_of_life=date(2027, 6, 1)
    )


@pytest.mark.parametrize(
    ("status", "code", "expected"),
    [
        (404, "ResourceNotFound", ImageFacts(exists=False)),
        (404, "InvalidResourceType", ImageFacts(None)),
        (403, "AuthorizationFailed", ImageFacts(None)),
        (429, "TooManyRequests", None),
        (500, "InternalServerError", None),
    ],
)
def test_errors(status: int, code: str, expected: ImageFacts | None) -> None:
    """An image is missing only if Azure says so."""
    reply = Reply(status, {"error": {"code": code, "message": "no"}})
    assert facts_of(IMAGES["gallery"], other=reply) == expected


def test_reservations() -> None:
    """Reservations have a size, a zone and their VMs; a row without a capacity makes the list unknown."""
    used = {"virtualMachinesAssociated": [{"id": "/VM"}]}
    row = {"sku": {"name": "Standard_D2s_v5", "capacity": 4}, "zones": ["1"], "properties": used}
    group = f"{REF.resource_group_id}/providers/Microsoft.Compute/capacityReservationGroups/spare"

    def read(*rows: Any) -> Any:
        provider = azure_setup(lambda _sent: Reply(200, {"value": rows})).provider
        return run(provider.capacity_reservations(REF, group))

    assert read(row) == [CapacityReservation("Standard_D2s_v5", "1", 4, frozenset({"/vm"}))]
    assert read(row, {"sku": {"name": "Standard_D2s_v5"}}) is None
