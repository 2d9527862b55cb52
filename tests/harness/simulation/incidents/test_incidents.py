"""Public incidents: Evenkeel's guards prevent the damage, and without the guard an invariant is violated.

docs/development/testing.md lists the incidents and the guards.
"""

from __future__ import annotations

from dataclasses import replace

import pytest

from tests.harness.simulation.bugs.bug import apply_bug
from tests.harness.simulation.incidents.reproduce import reproduce
from tests.harness.simulation.planted import BUGS, detect, planted
from tests.harness.simulation.world import failure_report, simulate


def test_empty_deletion_list() -> None:
    """Google: a decommissioning job was restarted with an empty list of machines, and erased the disks of all.

    Here all VMs to delete get a lock after the plan was made. A deletion without names is never sent.
    """
    result = reproduce("empty-batch-sent", seed=4)
    assert result.guarded.sometimes["not sent: delete"]
    assert "names no VM" in result.found.what


@pytest.mark.slow
def test_incomplete_vm_list() -> None:
    """Reddit: an autoscaler was started by mistake, read half of a directory during its migration, and deleted servers.

    Here lists show half of the VMs while processes restart. Missing VMs are read by name, and none is replaced.
    """
    result = reproduce("half-list-used", seed=1)
    assert result.guarded.sometimes["fault short-list"]
    assert result.found.what.startswith("I1 ")


@pytest.mark.slow
def test_outdated_plan() -> None:
    """AWS: a slow worker checked only once that its plan was current, and overwrote a newer plan with it.

    Here processes are paused during a pass until others have their leases. The lease is checked again before each
    change.
    """
    result = reproduce("lease-not-checked")
    assert result.guarded.sometimes["fault pause"]
    assert result.found.what.startswith("I6 ")


def test_unreadable_source() -> None:
    """Argo CD: a repository could not be fetched, counted as one without applications, and all applications were deleted.

    Here the source cannot be read for some minutes. Its fleets are frozen.
    """
    result = reproduce("unreadable-source-is-empty")
    assert result.guarded.sometimes["freeze SourceUnreadable"]
    assert result.found.what.startswith(("I10 ", "I27 "))


def test_all_fleets_shrink() -> None:
    """Skyscanner: a change without effect at the root of the templates deleted every service in every region.

    Here one commit shrinks all fleets, each by less than would need an approval. All of them wait for an approval.
    """
    result = reproduce("removals-not-added-up")
    assert result.guarded.sometimes["approval awaited"]
    assert result.found.what.startswith("I9 ")


def test_old_commit() -> None:
    """Spotify: clusters were deleted because of a wrong browser tab, an old state file and an old merge.

    Here an old commit replaces the current one by a forced push. Its fleets are frozen until the change is approved.
    """
    result = reproduce("old-commit-used")
    assert result.guarded.sometimes["freeze RevisionNotDescendant"]
    assert result.found.what.startswith("I17 ")


def test_foreign_vm_with_our_name() -> None:
    """Atlassian: a deletion got the ids of sites instead of apps, and 883 sites were deleted in 23 minutes.

    Here a foreign VM has a name like ours. Its owner tag decides: it is not deleted, and none of our VMs is deleted
    instead.
    """
    result = reproduce("foreign-vm-counts-as-ours")
    assert result.guarded.sometimes["applied delete"]
    assert result.found.what.startswith(("I3 ", "I10 ", "I27 "))


def test_scale_set_with_vms_is_not_deleted() -> None:
    """Azure DevOps: a call was renamed in a migration to another SDK, and a server was deleted with all its databases.

    Here a fleet is deleted. Its scale set is deleted only when it is empty.
    """
    result = reproduce("set-deleted-before-vms")
    assert result.guarded.sometimes["applied delete"]
    assert result.guarded.sometimes["prevented TombstoneHold"]
    assert result.found.what.startswith("I4 ")


@pytest.mark.slow
def test_all_creations_hang() -> None:
    """Azure: on a leap day no new VM started. Repair automation blamed the hosts, and moved VMs to healthy ones.

    Here every new VM hangs. One in ten is replaced at a time, and running VMs are not touched.
    """
    result = reproduce("inferred-without-bound-unguarded")
    assert result.guarded.sometimes["prevented MaxDelete"]
    assert result.found.what.startswith("I9 ")


def test_omitted_deletion_policy() -> None:
    """UniSuper: an omitted parameter limited a private cloud to one year, after which it was deleted.

    Here a spec with ``state: Absent`` omits ``deletionPolicy``. The VMs are kept.
    """
    result = reproduce("delete-by-default")
    assert not result.guarded.sometimes["applied delete"]
    assert result.found.what.startswith("I4 ")


def test_deletions_are_spread() -> None:
    """Google: maintenance stopped the control planes of several locations at the same time, each for a valid reason.

    Here a fleet shrinks to a third. The deletions are spread over all zones.
    """
    result = reproduce("one-zone-emptied")
    assert result.guarded.sometimes["applied delete"]
    assert result.found.what.startswith("spread ")


def test_crashing_spec() -> None:
    """Google: a policy with empty fields was replicated worldwide in seconds, and every server crashed on it.

    Here the reader crashes on one file. The fleets of that source are frozen, and the daemon continues.
    """
    bug = BUGS["reader-crash-not-handled"]
    reading, _error_handling = bug.patches
    with apply_bug(replace(bug, patches=(reading,))):
        guarded = simulate(0, bug.search.options_of(0), bug.script)
    assert guarded.ok, failure_report(guarded)
    assert guarded.record.sometimes["freeze SourceUnreadable"]
    found = detect("reader-crash-not-handled", 0)
    assert found is not None
    assert found.what.startswith("I19 ")


def test_typo_in_replicas() -> None:
    """AWS S3: a typing error in a command removed far more servers than intended.

    Here the spec says 1 instead of 15 replicas. Nothing is deleted before an approval.
    """
    result = reproduce("approval-never-needed")
    assert result.guarded.sometimes["approval awaited"]
    assert result.found.what.startswith("I9 ")


def test_bug_in_planner() -> None:
    """Meta: an audit tool should have blocked a command that disconnected the network, but it had a bug.

    Here the planner deletes one VM too many, and the guard rejects the whole plan. A VM is deleted only if both have
    a bug.
    """
    name = "one-member-too-few"
    options = BUGS["one-member-too-few-unguarded"].search.options_of(0)
    with planted(name):
        guarded = simulate(0, options, BUGS["one-member-too-few-unguarded"].script)
    assert {violation.invariant for violation in guarded.record.violations} == {"I9"}
    assert "the guard rejected" in guarded.record.violations[0].words
    assert not guarded.record.sometimes["applied delete"]
    result = reproduce("one-member-too-few-unguarded")
    assert result.found.what.startswith(("I10 ", "I27 "))


def test_phantom_drift() -> None:
    """Karpenter: after an upgrade, nodes counted as outdated although nothing had changed, and were replaced.

    Here an edit changes only an annotation. No VM drifts, and nothing is changed.
    """
    result = reproduce("template-includes-revision")
    assert result.found.what.startswith("I16 ")
