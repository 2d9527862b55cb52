"""Events that must happen in some lifecycle worlds. Otherwise an invariant holds only because nothing tests it."""

from __future__ import annotations

from tests.harness.simulation.lifecycle.drawing import FAULTS
from tests.harness.simulation.lifecycle.settings import Event
from tests.harness.simulation.options import Fault

ENOUGH_SEEDS = 2000

_REPLACED = ("Asked", "Drifted", "Expired", "Failed", "Misplaced", "ScaleIn", "Unhealthy")
_ROLLOUTS = ("Rolling", "Done", "RolledBack", "Paused Asked", "Paused Failed")

EXPECTED = frozenset(
    {
        *(f"fault {one}" for one in FAULTS if one is not Fault.CRASH_LEASE),
        *(f"event {one}" for one in Event),
        *(f"Replace as {one}" for one in _REPLACED),
        *(f"rollout {one}" for one in _ROLLOUTS),
        *(f"{one} as Operation" for one in ("Restart", "Redeploy", "InstallPatches")),
        *(f"{one} as Unhealthy" for one in ("Restart", "Redeploy")),
        *(f"Drain as {one}" for one in ("Asked", "Drifted", "ScaleIn")),
        *(f"hook {one} Done" for one in ("Drain", "Cancel", "Gate")),
        "PerformMaintenance as Maintenance",
        "Start as Stopped",
        "Update as Drifted",
        "traffic restored",
        "calm checked",
    }
)
