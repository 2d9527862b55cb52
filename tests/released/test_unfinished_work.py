"""The current program carries on the work that a release has begun."""

from __future__ import annotations

import pytest

from tests.released.probes import unfinished
from tests.released.releases import Release

pytestmark = pytest.mark.slow


def test_rollout_is_completed_or_undone(release: Release) -> None:
    """A rollout goes on from its step, and `undo` returns to the stored earlier template."""
    assert release.broken(unfinished.unfinished_rollout) == []


def test_drain_keeps_its_deadline(release: Release) -> None:
    """The hook of a drain is called with the same id and deadline, and the drained VM is deleted."""
    assert release.broken(unfinished.unfinished_drain) == []


def test_slots_keep_their_disks(release: Release) -> None:
    """A slot whose VM was deleted gets a new one with its disk, NIC, zone and host name."""
    assert release.broken(unfinished.unfinished_slots) == []


def test_warm_vms_are_started(release: Release) -> None:
    """A scale-out starts the VMs of a warm pool and creates none."""
    assert release.broken(unfinished.unfinished_warm_pool) == []


def test_override_lasts_until_its_end(release: Release) -> None:
    """An override has the same count, owner, reason and end, after which the fleet shrinks."""
    assert release.broken(unfinished.unfinished_override) == []


def test_quarantine_lasts_until_its_end(release: Release) -> None:
    """A VM stays in quarantine, and is deleted when its time is over."""
    assert release.broken(unfinished.unfinished_quarantine) == []


def test_migration_is_completed_or_undone(release: Release) -> None:
    """A migration goes on, and going back starts the old VMs that it has deallocated."""
    assert release.broken(unfinished.unfinished_migration) == []


@pytest.mark.slow
def test_wave_waits_for_the_bake_time(release: Release) -> None:
    """A later wave begins only after the bake time of the earlier one."""
    assert release.broken(unfinished.unfinished_waves) == []


def test_evidence_of_changes_is_kept(release: Release) -> None:
    """A trail goes on with its bundles, and explains the VMs that were deleted since its last record."""
    assert release.broken(unfinished.evidence_of_changes) == []
