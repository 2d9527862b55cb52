"""The price file, in the forms in which people save it."""

from __future__ import annotations

import json
from decimal import Decimal
from typing import TYPE_CHECKING

import pytest

from controller.cli.options.prices import load_prices
from controller.cli.output.exit_codes import CommandError
from controller.formats.views.cost import money, source_sentence
from providers.base import Priority
from tests.features.companions.price_list import OTHERS, PAGES, WANTED, page, row

if TYPE_CHECKING:
    from pathlib import Path

ROWS = OTHERS + WANTED
FORMS = {
    "one response": json.dumps(page(ROWS)).encode(),
    "curl in a loop": "".join(map(json.dumps, PAGES)).encode(),
    "jq --slurp": json.dumps(PAGES, indent=2).encode(),
    "jq -c .Items[]": "\n".join(map(json.dumps, ROWS)).encode(),
    "PowerShell": json.dumps(ROWS, indent=4).replace("\n", "\r\n").encode("utf-16"),
}


@pytest.mark.parametrize("form", FORMS)
def test_only_prices_that_apply_count(tmp_path: Path, form: str) -> None:
    """C1: Each form gives the present pay-as-you-go prices, without low priority, Dev/Test and reservations."""
    (tmp_path / "p.json").write_bytes(FORMS[form])
    prices = load_prices(tmp_path / "p.json")
    here = {
        vm: float(price) for (region, vm), price in prices.table.items() if region == "westeurope"
    }
    assert here == {
        ("standard_d2s_v5", Priority.REGULAR, False): 0.115,
        ("standard_d2s_v5", Priority.SPOT, False): 0.0213,
        ("standard_d2s_v5", Priority.REGULAR, True): 0.207,
        ("standard_d4s_v5", Priority.REGULAR, False): 0.23,
    }
    assert not prices.is_partial


def test_directory_of_pages(tmp_path: Path) -> None:
    """C2: A directory has one page in each file, and it is said if the last ones are missing."""
    (tmp_path / "1.json").write_text(json.dumps(PAGES[0]))
    first = load_prices(tmp_path)
    assert "lacks the last pages" in source_sentence(first, first.read_at)
    (tmp_path / "2.json").write_text(json.dumps(PAGES[1]))
    whole = load_prices(tmp_path)
    assert whole.hourly("WestEurope", "Standard_D4s_v5", Priority.REGULAR) == Decimal("0.23")
    assert not whole.is_partial


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("", "no pay-as-you-go price"),
        ('{"Error": {"Code": "BadRequest"}}', "no pay-as-you-go price"),
        (json.dumps([row("D2s_v5", float("nan")), row("D2s_v5", -1)]), "no pay-as-you-go price"),
        (json.dumps(PAGES)[:900], "not JSON, or was cut off (line 1"),
        ("<html>Too many requests</html>", "not JSON"),
        ("[" * 100_000, "not a response"),
        (json.dumps([*WANTED, row("D8s_v5", 70, currencyCode="JPY")]), "currencies: JPY, USD"),
    ],
    ids=range(7),
)
def test_unusable_file_is_explained(tmp_path: Path, text: str, why: str) -> None:
    """C2: A file that cannot be used is an error with its name and the reason."""
    (tmp_path / "p.json").write_text(text)
    with pytest.raises(CommandError) as raised:
        load_prices(tmp_path / "p.json")
    assert "p.json cannot be used" in raised.value.message
    assert why in raised.value.message


def test_amounts_keep_their_digits() -> None:
    """Small amounts have up to four decimals, large ones two."""
    shown = [money(Decimal(one), "EUR") for one in ("0", "0.0213", "0.115", "1.5", "12345.678")]
    assert shown == ["0.00 EUR", "0.0213 EUR", "0.115 EUR", "1.50 EUR", "12,345.68 EUR"]
