"""The fields for workers: each mistake gives one message that says what to do."""

from __future__ import annotations

import pytest

from controller.engine.metric_sources.definition import MetricDefinition, SourceKind
from controller.engine.metric_sources.spec_check import check_metrics
from controller.spec.compile import SpecSet
from tests.spec.spec_texts import compiled, edited

KEEP = "scaleIn: {how: Deallocate}"
IDLE = ("replicas: 6", "scaleIn: {idleFirst: jobs}", "drain: {hooks: [a], timeoutMinutes: 5}")


def spec(*lines: str) -> SpecSet:
    return compiled(edited(("replicas: 6", "\n  ".join(lines))))


def night(fields: str, most: int = 6) -> str:
    schedule = f"{{name: night, until: '07:00', {fields}}}"
    return f"autoscale: {{minReplicas: 6, maxReplicas: {most}, schedules: [{schedule}]}}"


@pytest.mark.parametrize(
    ("lines", "words"),
    [
        (IDLE[:2], "`idleFirst` requires `drain`"),
        ((*IDLE, "quorum: {}"), "cannot be combined with `quorum`"),
        (("replicas: 6", "scaleIn: {quietSeconds: 60}"), "no effect without `idleFirst`"),
        (("replicas: 6", "goneHooks: [a, a]"), "listed twice"),
        (("replicas: 6", KEEP), "requires `autoscale`"),
        ((night("from: '19:00', running: 0"),), "requires `scaleIn.how: Deallocate`"),
        ((night("from: '19:00', running: 0", 101), KEEP), "at most 100"),
        ((night("from: '19:00', running: 6"), KEEP), "has no effect"),
        ((night("readyAt: '19:00', running: 0"), KEEP), "cannot be combined with `running`"),
        ((night("running: 0"), KEEP), "missing required field `from`"),
        ((night("readyAt: '19:00'"),), "missing required field `minReplicas`"),
    ],
)
def test_one_message(lines: tuple[str, ...], words: str) -> None:
    """A wrong combination is named, with a remedy."""
    (found,) = (one for one in spec(*lines).diagnostics if words in one.message)
    assert found.help


def test_metric_needs_a_value_for_each_vm() -> None:
    """A total cannot say which VM is idle."""
    specs = spec(*IDLE)
    (error,) = check_metrics(specs, {"jobs": MetricDefinition(SourceKind.FILE)}).errors
    assert "it has no `perMember`" in error.message
    each = MetricDefinition(SourceKind.FILE, per_member="members")
    assert not check_metrics(specs, {"jobs": each}).errors
