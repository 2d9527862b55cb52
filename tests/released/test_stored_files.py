"""What users of a release have stored is read whole by the current program."""

from __future__ import annotations

import pytest

from tests.released.probes import (
    command_line,
    completion,
    daemons,
    emulator,
    leases,
    regions,
    spec_files,
    trails,
)
from tests.released.releases import Release

pytestmark = pytest.mark.slow


def test_region_file_is_read(release: Release) -> None:
    """A file of a simulated region gives the same fleets, VMs, events, locks and tags."""
    assert release.broken(regions.region_file) == []


def test_observation_and_plan_are_read(release: Release) -> None:
    """A saved observation leads to the same plan, and a saved plan is applied."""
    assert release.broken(regions.observation_and_plan) == []


def test_approval_in_spec_is_valid(release: Release) -> None:
    """A token in a spec still approves the deletion that it was given for."""
    assert release.broken(regions.approval_in_spec) == []


def test_interrupted_command_is_finished(release: Release) -> None:
    """A fleet whose command was killed gets its missing VMs, and no VM twice."""
    assert release.broken(regions.interrupted_command) == []


def test_scenarios_are_read(release: Release) -> None:
    """Scenario files can be simulated, with the same kind of report."""
    assert release.broken(regions.scenarios) == []


def test_audit_trails_are_whole(release: Release) -> None:
    """Audit trails are verified with the same result and show the same changes."""
    assert release.broken(trails.audit_trails) == []


def test_specs_are_judged_alike(release: Release) -> None:
    """Valid specs are valid, and invalid ones have the same error codes."""
    assert release.broken(spec_files.spec_files) == []


def test_config_file_is_read(release: Release) -> None:
    """Every key of a config file sets what it did."""
    assert release.broken(command_line.config_file) == []


def test_saved_completion_script_works(release: Release) -> None:
    """A completion script that was saved for bash completes options."""
    assert release.broken(completion.completion_scripts) == []


@pytest.mark.slow
def test_state_directory_is_read(release: Release) -> None:
    """A daemon continues from a state directory, with the last valid specs of broken and missing files, and serves the same routes and metrics."""
    assert release.broken(daemons.state_directory) == []


@pytest.mark.slow
def test_approved_revision_is_accepted(release: Release) -> None:
    """A daemon remembers the last commit, refuses an older one, and accepts it with the stored token."""
    assert release.broken(daemons.approved_revision) == []


@pytest.mark.slow
def test_emulator_region_is_read(release: Release) -> None:
    """The emulator serves the resources of its region file, and the controller observes them over ARM."""
    assert release.broken(emulator.emulator_region) == []


@pytest.mark.slow
def test_held_leases_are_respected(release: Release) -> None:
    """A lease that a process of the release holds keeps the current program from the fleet."""
    assert release.broken(leases.leases) == []
