"""Extensions of VMs: which one is installed next, which are in progress, and what is reported about failures."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controller.core import guard
from controller.core.lifecycle.extensions import (
    ExtensionProgress,
    ExtensionState,
    extension_progress,
    failure_of,
    template_extensions,
)
from controller.core.model.availability import Phase, classify
from controller.core.model.observed import Member, Memory
from controller.core.model.reasons import Prevented, Reason
from controller.core.model.steps import Delete, Install, Plan, Victim
from controller.core.plan import plan
from controller.core.status import status
from providers.base import (
    Extension,
    Failure,
    Lock,
    LockLevel,
    PowerState,
    ProvisioningState,
)
from tests.harness.builders import (
    NOW,
    REF,
    TEMPLATE,
    a_fleet,
    a_member,
    a_pool,
    observed,
    with_extensions,
)

TEMPLATE_WITH_EXTENSIONS = with_extensions(TEMPLATE, "agent", "probe")
POOL = a_pool(1, template=TEMPLATE_WITH_EXTENSIONS)
FLEET = a_fleet(pools=(POOL,))
DONE = ProvisioningState.SUCCEEDED
AGENT, PROBE = Extension("agent", DONE), Extension("probe", DONE)
FAILED = Extension("agent", ProvisioningState.FAILED, Failure("ExitCode", "it said 1"))


def with_installed(*extensions: Extension, **over: Any) -> Member:
    """A VM with these extensions."""
    return a_member(1, extensions=extensions, **over)


def planned(*members: Member, **over: Any) -> Plan:
    """A plan for a fleet with as many replicas as there are VMs."""
    pool = replace(POOL, replicas=len(members))
    return plan(a_fleet(pools=(pool,)), observed(members, **over), Memory(), NOW)


@pytest.mark.parametrize(
    ("present", "state", "extension"),
    [
        ((), ExtensionState.DUE, "agent"),
        ((PROBE,), ExtensionState.DUE, "agent"),
        ((AGENT,), ExtensionState.DUE, "probe"),
        ((replace(AGENT, name="AGENT"),), ExtensionState.DUE, "probe"),
        ((Extension("agent"),), ExtensionState.DUE, "probe"),
        ((AGENT, PROBE), ExtensionState.COMPLETE, ""),
        ((Extension("agent"), Extension("probe")), ExtensionState.COMPLETE, ""),
        ((FAILED,), ExtensionState.FAILED, "agent"),
        ((replace(FAILED, state=ProvisioningState.CANCELED),), ExtensionState.FAILED, "agent"),
        ((AGENT, replace(FAILED, name="probe")), ExtensionState.FAILED, "probe"),
    ],
)
def test_first_missing_extension_is_next(
    present: tuple[Extension, ...], state: ExtensionState, extension: str
) -> None:
    """The first extension that is not installed decides. Names ignore case, and one without a state counts as installed."""
    progress = extension_progress(POOL, with_installed(*present))
    assert (progress.state, progress.extension) == (state, extension)


@pytest.mark.parametrize(
    "state", [ProvisioningState.CREATING, ProvisioningState.UPDATING, ProvisioningState.DELETING]
)
def test_running_installation_is_awaited(state: ProvisioningState) -> None:
    """While an extension is being installed, no other follows, and the next pass is soon."""
    made = planned(
        with_installed(Extension("agent", state), provisioning_state=ProvisioningState.UPDATING)
    )
    assert (made.steps, made.installing) == ((), ("web-000001",))
    assert made.notes == ("extensions are being installed on 1 VM",)
    assert made.next_pass_seconds == 15


@pytest.mark.parametrize("state", [ProvisioningState.CREATING, ProvisioningState.UPDATING])
def test_extension_state_counts(state: ProvisioningState) -> None:
    """An extension that is being installed counts as such, even if its VM is shown as provisioned."""
    progress = extension_progress(POOL, with_installed(Extension("agent", state)))
    assert progress == ExtensionProgress(ExtensionState.IN_PROGRESS, "agent", 0)


def test_installed_extensions_are_counted() -> None:
    """The progress has the number of installed extensions."""
    assert extension_progress(POOL, with_installed(AGENT, PROBE)) == ExtensionProgress(
        ExtensionState.COMPLETE, installed=2
    )
    assert extension_progress(POOL, with_installed(AGENT)) == ExtensionProgress(
        ExtensionState.DUE, "probe", 1
    )


@pytest.mark.parametrize(
    ("shown", "code", "message"),
    [
        ((AGENT, FAILED), "ExitCode", "extension agent: it said 1"),
        (
            (Extension("probe", ProvisioningState.CANCELED), FAILED),
            "VMExtensionProvisioningError",
            "extension probe: Azure gives no reason",
        ),
    ],
)
def test_first_failure_is_reported(shown: tuple[Extension, ...], code: str, message: str) -> None:
    """Of several failed extensions the first is reported by name, with Azure's message if there is one."""
    assert failure_of(with_installed(*shown).instance) == Failure(code, message)


def test_no_failure_is_none() -> None:
    """A VM whose extensions are installed, unknown or missing has no failure."""
    assert {failure_of(with_installed(*shown).instance) for shown in ((), (AGENT, PROBE))} == {None}
    assert failure_of(a_member(1, extensions=None).instance) is None


def test_unknown_state_while_updating() -> None:
    """An extension without a state counts as in progress while its VM is being updated."""
    busy = with_installed(AGENT, Extension("probe"), provisioning_state=ProvisioningState.UPDATING)
    assert extension_progress(POOL, busy).state is ExtensionState.IN_PROGRESS
    assert planned(busy).installing == ("web-000001",)


def test_installation_step() -> None:
    """Each step has the VM, the extension and the reason. Each VM gets one extension at a time."""
    other = a_member(2, "2", extensions=())
    made = planned(with_installed(AGENT), other)
    assert made.steps == (
        Install(
            "web-000001",
            "probe",
            Reason.EXTENSION_MISSING,
            "probe is missing (extension 2 of 2 in the template)",
        ),
        Install(
            "web-000002",
            "agent",
            Reason.EXTENSION_MISSING,
            "agent is missing (extension 1 of 2 in the template)",
        ),
    )
    assert made.unchanged == 0


@pytest.mark.parametrize(
    "change",
    [
        {"extensions": None},
        {"provisioning_state": ProvisioningState.CREATING},
        {"provisioning_state": ProvisioningState.FAILED},
        {"power_state": PowerState.STOPPED},
        {"power_state": PowerState.UNKNOWN},
        {"owned": False},
    ],
)
def test_unsuitable_vms_get_no_extension(change: dict[str, Any]) -> None:
    """No extension is installed on VMs that are not running, not managed, or whose extensions are unknown."""
    made = planned(a_member(1, **({"extensions": ()} | change)))
    assert made.installs == ()


def test_outdated_vms_get_no_extension() -> None:
    """A VM with an earlier template gets no extension."""
    old = replace(with_installed(), fingerprint="v1:old")
    assert extension_progress(POOL, old).state is ExtensionState.UNKNOWN


def test_deleted_vms_get_no_extension() -> None:
    """A VM that the plan deletes gets no extension."""
    fleet = a_fleet(pools=(replace(POOL, replicas=1),))
    seen = observed([with_installed(), a_member(2, "1", extensions=())])
    made = plan(fleet, seen, Memory(), NOW)
    assert [step.instance for step in made.installs] == [
        name for name in ("web-000001", "web-000002") if name not in made.victims
    ]


def test_failed_extension_is_only_reported() -> None:
    """A VM with a failed extension is degraded. The failure is reported, and nothing is planned."""
    made = planned(with_installed(FAILED))
    assert classify(with_installed(FAILED).instance, NOW) is Phase.DEGRADED
    assert (made.steps, made.blocked) == ((), ())
    assert made.notes[0] == (
        "web-000001 is running, but its last operation or an extension failed; Evenkeel does not replace it"
    )
    assert made.notes[1] == (
        "web-000001: extension agent failed (ExitCode); to have it installed again, "
        "remove it from the VM"
    )
    found = status.compute_status(FLEET, observed([with_installed(FAILED)]), made)
    assert (found.observed, found.ready, found.summary) == (1, 0, "Stalled")


def test_stopped_vm_lacks_extensions() -> None:
    """A stopped VM that lacks extensions is reported, and the fleet does not wait for it."""
    made = planned(with_installed(power_state=PowerState.DEALLOCATED))
    assert made.installing == ()
    assert made.notes[-1] == (
        "web-000001 lacks extensions, which can be installed only on running VMs"
    )


@pytest.mark.parametrize(
    ("scope", "words"),
    [
        (
            REF.instance_id("web-000001"),
            "ReadOnly lock on the VM prevents the installation of agent",
        ),
        (
            REF.resource_group_id,
            "ReadOnly lock on the resource group web-rg prevents the installation of agent",
        ),
    ],
)
def test_read_only_lock_blocks(scope: str, words: str) -> None:
    """A ReadOnly lock blocks the installation, and the reason names the lock."""
    made = planned(with_installed(), locks=(Lock(LockLevel.READ_ONLY, scope),))
    assert made.steps == ()
    (blocked,) = made.blocked
    assert (blocked.reason, blocked.detail, blocked.instance) == (
        Prevented.LOCKED,
        words,
        "web-000001",
    )


def test_other_locks_do_not_block() -> None:
    """CanNotDelete locks and unreadable locks do not block an installation."""
    lock = Lock(LockLevel.CAN_NOT_DELETE, REF.instance_id("web-000001"))
    assert len(planned(with_installed(), locks=(lock,)).installs) == 1
    assert len(planned(with_installed(), locks=None).installs) == 1


def test_hash_includes_extension_states() -> None:
    """The hash of a plan changes when an extension is installed or fails."""
    hashes = {
        planned(with_installed(*some)).hash for some in ((), (AGENT,), (AGENT, PROBE), (FAILED,))
    }
    assert len(hashes) == 4


def test_plan_hides_extension_settings() -> None:
    """The plan contains only the name of an extension, not its settings."""
    assert "level" in str(template_extensions(POOL))
    assert "'level'" not in repr(planned(with_installed()))


@pytest.mark.parametrize(
    ("step", "member", "rule"),
    [
        ({"extension": "other"}, with_installed(), "is not in the spec"),
        (
            {"instance": "web-000009"},
            with_installed(),
            "was not observed or is not managed by this fleet",
        ),
        ({}, with_installed(AGENT), "already has it"),
        ({}, a_member(1, extensions=None), "whose extensions are unknown"),
        ({}, with_installed(provisioning_state=ProvisioningState.UPDATING), "which is Updating"),
    ],
)
def test_guard_rejects_unfounded_installation(
    step: dict[str, Any], member: Member, rule: str
) -> None:
    """The guard rejects an installation that does not match the observation."""
    made = planned(with_installed())
    bad = replace(made, steps=(replace(made.installs[0], **step),))
    (violation,) = guard.check(FLEET, observed([member]), bad, NOW)
    assert violation.endswith(rule)


def test_guard_rejects_two_installations() -> None:
    """The guard rejects two extensions for one VM, and one for a VM that is deleted."""
    made = planned(with_installed())
    twice = replace(made, steps=made.steps * 2)
    assert guard.check(FLEET, observed([with_installed()]), twice, NOW) == (
        "2 extensions would be installed on web-000001 at once",
    )
    deletion = Delete(Reason.FAILED_CREATE, (Victim("web-000001", "because"),), inferred=False)
    with_deletion = replace(made, steps=(deletion, *made.steps))
    assert (
        "extension agent would be installed on web-000001, which is about to be deleted"
        in guard.check(FLEET, observed([with_installed()]), with_deletion, NOW)
    )


def test_guard_checks_each_installation() -> None:
    """The guard reports all invalid installations, not only the first."""
    made = planned(with_installed())
    unseen = replace(made.installs[0], instance="web-000009")
    wrong = replace(made.installs[0], extension="other")
    bad = replace(made, steps=(unseen, wrong))
    assert guard.check(FLEET, observed([with_installed()]), bad, NOW) == (
        "extension agent would be installed on web-000009, which was not observed or is not managed by this fleet",
        "extension other would be installed on web-000001 but is not in the spec",
    )
