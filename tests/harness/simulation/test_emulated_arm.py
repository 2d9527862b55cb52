"""Runs in which processes use the Azure adapter, its SDK and an emulated ARM."""

from __future__ import annotations

import subprocess
import sys
from collections import Counter

import pytest

from tests.harness.simulation.bugs.scripts import quiet_options
from tests.harness.simulation.options import ARM_FAULTS, Fault
from tests.harness.simulation.world import failure_report, simulate
from tests.harness.source_files import ROOT

_FAULTS = {**dict.fromkeys(ARM_FAULTS, 0.03), Fault.NO_RESOURCES: 1.0, Fault.EDIT: 30.0}
_FAULTS |= {Fault.ORPHANS: 30.0}


@pytest.mark.slow
def test_faulty_answers_violate_no_invariant() -> None:
    """Late, cut, empty, damaged, lost and repeated answers violate no invariant, and every kind of them happens."""
    seen: Counter[str] = Counter()
    for seed in range(10):
        result = simulate(seed, quiet_options(600.0, seed=seed, arm=True, faults=_FAULTS))
        assert result.ok, failure_report(result)
        seen += result.record.sometimes
        if seen["applied without response"] and all(seen[f"fault {kind}"] for kind in ARM_FAULTS):
            break
    assert [kind for kind in ARM_FAULTS if not seen[f"fault {kind}"]] == []
    assert seen["applied without response"]


def test_sdk_log_is_not_printed() -> None:
    """The SDK's own log of errors is not printed, because Evenkeel reports the error."""
    words = (
        "import logging, providers.azure; logging.getLogger('azure.core').error('with a traceback')"
    )
    run = subprocess.run(  # noqa: S603 -- our own interpreter
        [sys.executable, "-c", words], cwd=ROOT, capture_output=True, text=True, check=True
    )
    assert run.stderr == ""
