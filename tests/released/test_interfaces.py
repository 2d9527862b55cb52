"""Programs and scripts that were written for a release work with the current program."""

from __future__ import annotations

import pytest

from tests.released.all_probes import PROBES
from tests.released.probes import (
    checkout,
    command_line,
    emulator,
    exit_codes,
    python_names,
    regions,
    spec_files,
)
from tests.released.releases import Release


@pytest.mark.slow
def test_commands_take_their_options(release: Release) -> None:
    """Commands have the same arguments, options and choices, and require nothing new."""
    assert release.broken(command_line.commands) == []


def test_defaults_are_unchanged(release: Release) -> None:
    """Every setting has the same default."""
    assert release.broken(command_line.default_settings) == []


def test_environment_variables_are_used(release: Release) -> None:
    """Every environment variable sets an option."""
    assert release.broken(command_line.environment_variables) == []


@pytest.mark.slow
def test_exit_codes_are_unchanged(release: Release) -> None:
    """Commands end with the same exit codes."""
    assert release.broken(exit_codes.exit_codes) == []


@pytest.mark.slow
def test_exit_codes_of_processes(release: Release) -> None:
    """A signal, a closed pipe and a region file in use lead to the same exit codes."""
    assert release.broken(exit_codes.exit_codes_of_processes) == []


@pytest.mark.slow
def test_spec_fields_are_accepted(release: Release) -> None:
    """A spec may have the same fields and words, and needs no new ones."""
    assert release.broken(spec_files.spec_schema) == []


@pytest.mark.slow
def test_evidence_has_its_documents(release: Release) -> None:
    """A bundle of evidence has the same files, keys and types."""
    assert release.broken(regions.evidence_bundle) == []


@pytest.mark.slow
def test_emulator_answers_alike(release: Release) -> None:
    """The emulator answers a client's requests with the same status, keys and types."""
    assert release.broken(emulator.emulator_requests) == []


def test_python_names_are_found(release: Release) -> None:
    """Modules, classes and methods that README and docs named can be imported."""
    assert release.broken(python_names.python_names) == []


def test_checkout_files_have_their_parameters(release: Release) -> None:
    """The GitHub action, the pre-commit hook and the Bicep file take the same parameters."""
    assert release.broken(checkout.checkout_files) == []


def test_every_fact_is_compared(release: Release) -> None:
    """Each recorded fact has a probe."""
    assert {*release.expected} <= {probe.__name__ for probe in PROBES}
