"""A plan points out an edit that changes several disruptive things at once."""

from __future__ import annotations

from typing import Any

import pytest

from tests.web.lifecycle_setup import Lifecycle

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("edit", "wanted"),
    [
        ({"image": "2.0.0"}, ""),
        ({"image": "2.0.0", "replicas": 4}, ""),
        ({"image": "2.0.0", "sizes": ["Standard_D4s_v5"]}, "image, sizes"),
        ({"image": "2.0.0", "replicas": 2}, "image, fewer VMs"),
        ({"image": "2.0.0", "template": {"osDisk": {"sizeGiB": 128}}}, "image, OS disk"),
        ({"image": "2.0.0", "placement": {"zones": ["1", "2"]}, "rebalance": {}}, "image, zones"),
    ],
)
def test_several_changes_are_noted(edit: dict[str, Any], wanted: str) -> None:
    """The first plan after an edit has a note if it disrupts VMs for two reasons; more VMs are no disruption."""
    setup = Lifecycle(update={})
    setup.edit(**edit)
    setup.until(lambda _: True)
    notes = [one.partition(". ")[0] for one in setup.view.plan.notes if "at once:" in one]
    assert notes == [f"2 disruptive changes are made at once: {wanted}"] * bool(wanted)
