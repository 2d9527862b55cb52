"""All probes: functions that collect facts about the current program from a copy of a release's folder."""

from __future__ import annotations

from typing import TYPE_CHECKING

from tests.released.probes import (
    checkout,
    command_line,
    completion,
    daemons,
    emulator,
    exit_codes,
    leases,
    python_names,
    regions,
    spec_files,
    trails,
    unfinished,
)

if TYPE_CHECKING:
    from tests.released.releases import Probe

PROBES: tuple[Probe, ...] = (
    regions.region_file,
    regions.observation_and_plan,
    regions.approval_in_spec,
    regions.interrupted_command,
    regions.evidence_bundle,
    regions.scenarios,
    trails.audit_trails,
    unfinished.unfinished_rollout,
    unfinished.unfinished_drain,
    unfinished.unfinished_slots,
    unfinished.unfinished_warm_pool,
    unfinished.unfinished_override,
    unfinished.unfinished_quarantine,
    unfinished.unfinished_migration,
    unfinished.unfinished_waves,
    unfinished.evidence_of_changes,
    spec_files.spec_files,
    spec_files.spec_schema,
    command_line.commands,
    command_line.default_settings,
    command_line.config_file,
    command_line.environment_variables,
    completion.completion_scripts,
    exit_codes.exit_codes,
    exit_codes.exit_codes_of_processes,
    daemons.state_directory,
    daemons.approved_revision,
    emulator.emulator_region,
    emulator.emulator_requests,
    leases.leases,
    python_names.python_names,
    checkout.checkout_files,
)
