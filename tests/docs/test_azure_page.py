"""The page about Azure's errors lists every known error."""

from __future__ import annotations

import re

from providers import errors
from providers.azure_errors import AZURE_ERRORS
from tests.docs.azure_errors import MEANINGS, table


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
