"""Access to the recordings and OpenAPI documents for tests."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from tests.harness.conformance.known_differences import PAGE, counted
from tests.harness.conformance.recordings import VARIABLE, corpus

CHECKOUT = "EVENKEEL_ARM_SPECS"


def the_corpus(what: str, count: int | None = None) -> Path:
    """Return the directory. If it is missing, skip the test, or fail with EVENKEEL_REQUIRE_ALL=1.

    ``what`` is the row in the page's tables with the number of cases, which the message reports. Cases that the
    page does not list give their ``count``.
    """
    found = corpus()
    if found is not None:
        return found
    count = count or counted(PAGE, what)
    text = f"{count:,} conformance cases were left out ({what}): {VARIABLE} names no folder with recordings"
    if os.environ.get("EVENKEEL_REQUIRE_ALL") == "1":
        pytest.fail(text)
    pytest.skip(text)


def the_checkout() -> Path:
    """Return the checkout of azure-rest-api-specs. No run requires it: a new kind of request fails another test until it is used."""
    if not os.environ.get(CHECKOUT):
        pytest.skip(f"the adapter's requests were not validated again: {CHECKOUT} is not set")
    return Path(os.environ[CHECKOUT])
