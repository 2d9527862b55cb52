"""Azure's errors are shown with a cause and a remedy."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest

from controller.formats.views.error_explanations import explain_failure
from providers.azure_errors import explained_error
from providers.errors import Forbidden, ProviderError
from providers.simulated.world import error_texts
from providers.simulated.world.scenario import Allocation

_LATER = datetime(2026, 11, 21, 12, tzinfo=UTC)

# The four most frequent errors of Flexible scale sets, and others with a known remedy.
_EXPLAINED = [
    (error_texts.fault_domain_count(5, 3), "placement.faultDomains"),
    (error_texts.zones_with_fault_domains(), "not both"),
    (error_texts.set_has_members(), "scale the fleet to 0"),
    (error_texts.single_placement_group(), "always sends false"),
    (error_texts.no_outbound(), "NAT gateway"),
    (error_texts.scope_locked("/x", "delete", ["/x"]), "lock's owner"),
    (Forbidden("AuthorizationFailed", "may not write"), "assign the role"),
    (
        Forbidden(
            "AuthorizationFailed",
            "may not perform action 'Microsoft.Compute/virtualMachineScaleSets/delete/action' over x",
        ),
        "assign the role",
    ),
    (
        Forbidden(
            "AuthorizationFailed",
            "may not perform action 'Microsoft.Compute/virtualMachineScaleSets/delete' over x",
        ),
        "delete the scale set yourself",
    ),
    (error_texts.nic_reserved("/x"), "next pass"),
]


@pytest.mark.parametrize(("error", "remedy"), _EXPLAINED, ids=lambda value: str(value)[:40])
def test_error_has_a_remedy(error: ProviderError, remedy: str) -> None:
    """Azure's own words come first, then the cause and the remedy."""
    words, cause, advice = explain_failure(error.code, error.message)
    assert words == f"{error.code}: {error.message}"
    assert cause.startswith("cause: ")
    assert remedy in advice


@pytest.mark.parametrize("code", list(Allocation))
def test_capacity_errors_have_a_remedy(code: Allocation) -> None:
    """Each error code for missing capacity has a remedy."""
    assert explained_error(code.value) is not None


@pytest.mark.parametrize(
    ("code", "text"),
    [
        (
            "OperationNotAllowed",
            "It results in exceeding approved standardDSv5Family Cores quota.",
        ),
        ("QuotaExceeded", "anything"),
    ],
)
def test_quota_errors(code: str, text: str) -> None:
    """Quota errors are recognized by their code or text."""
    known = explained_error(code, text)
    assert known is not None
    assert "quota" in known.remedy


def test_unknown_error() -> None:
    """An unknown error is shown in Azure's words on one line."""
    assert explain_failure("Novel", "first\n  second") == ("Novel: first second",)


def test_throttling_needs_no_remedy() -> None:
    """Throttling has no remedy, because it ends automatically."""
    error = error_texts.throttled(_LATER)
    assert len(explain_failure(error.code, error.message)) == 1
