"""Each example spec gets the same plan, however it is typed and saved."""

from __future__ import annotations

from dataclasses import replace
from random import Random

import pytest

from controller.core.model.observed import Memory
from controller.core.model.steps import Plan
from controller.core.plan import plan
from controller.spec.yaml.nodes import to_python
from controller.spec.yaml.syntax import compose
from tests.harness.builders import NOW, observed
from tests.harness.source_files import ROOT
from tests.harness.thorough import one_in
from tests.spec.other_spellings import written_again
from tests.spec.spec_texts import compiled

SPELLINGS = 100


def plan_of(content: str | bytes) -> Plan:
    """Return the plan that creates the fleet of a valid spec."""
    specs = compiled(content)
    assert [f"{one.message} {one.source_line}" for one in specs.diagnostics] == []
    return replace(plan(specs.fleets[0], observed(exists=False), Memory(), NOW), hash="")


@pytest.mark.slow
@pytest.mark.parametrize("name", ["web", "workers", "quorum"])
def test_hundred_spellings_have_one_plan(name: str) -> None:
    """A hundred other spellings of an example give no diagnostics and the same plan."""
    text = (ROOT / "specs" / f"{name}.yaml").read_text()
    text = text.replace("labels: {", "labels: {symbol: 🛒, ")
    root = compose(text).documents[0].root
    assert root is not None
    expected = plan_of(text)
    assert expected.steps
    for seed in one_in(5, range(SPELLINGS)):
        content = written_again(to_python(root), Random(f"{name} {seed}"))
        assert plan_of(content) == expected, f"seed {seed}"
