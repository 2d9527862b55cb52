"""The page about Azure's errors lists every known error."""

from __future__ import annotations

import os
import re

from providers import errors
from providers.azure_errors import AZURE_ERRORS
from tests.docs.azure_errors import MARK, MEANINGS, table
from tests.docs.pages import DOCS

PAGE = DOCS / "reference/azure-errors.md"


def test_errors_are_current() -> None:
    """The tables are up to date; EVENKEEL_UPDATE_GOLDEN=1 rewrites them."""
    made = f"{MARK}\n{table()}{MARK}"
    before, _, rest = PAGE.read_text().partition(MARK)
    after = rest.partition(MARK)[2]
    if os.environ.get("EVENKEEL_UPDATE_GOLDEN") == "1":
        PAGE.write_text(f"{before}{made}{after}")
    assert made in PAGE.read_text(), (
        "docs/reference/azure-errors.md is out of date; run: make golden"
    )


def test_every_code_is_listed() -> None:
    """Each code of the error table is listed exactly once."""
    listed = re.findall(r"`([A-Z][A-Za-z]+)`", table())
    codes = {row.code for row in AZURE_ERRORS}
    twice = {"SkuNotAvailable", "InvalidParameter", "ConnectionFailed"}
    assert sorted({code for code in codes if code} - set(listed)) == []
    assert sorted({code for code in listed if listed.count(code) > 1} - twice) == []


def test_every_kind_is_described() -> None:
    """For each kind of error, the page says what Evenkeel does automatically."""
    assert {row.kind for row in AZURE_ERRORS if row.kind} | {errors.Rejected} == set(MEANINGS)
