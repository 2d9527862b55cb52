"""What a user can do when a change is blocked or a fleet is frozen. docs/reference/reasons.md shows both tables."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.acceptance.accepted_specs import FreezeReason
from controller.core.model.reasons import Prevented
from controller.core.model.suggestions import FLEET, VM, suggest, with_names
from controller.core.status.remedies import rollout_remedy
from controller.core.status.spec_match import AVAILABILITY_UNKNOWN, DRAINED
from controller.core.status.stalled import ROLLOUT_STUCK

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.model.steps import Plan
    from controller.core.status.status import Status

PREVENTED: Mapping[Prevented, str] = {
    Prevented.LOCKED: "remove the lock, if you may",
    Prevented.LOCKS_UNREADABLE: "allow the identity to read locks; if Azure fails, wait",
    Prevented.HELD: "ask the owner of the hold, or wait until it ends",
    Prevented.PROTECTED: "remove the protection policy from the VM",
    Prevented.QUORUM: "wait until the voters are healthy",
    Prevented.AVAILABILITY: "wait until the new VMs serve; if none can be created, look for the reason",
    Prevented.OPEN_SERIAL: "wait; this resolves automatically",
    Prevented.NO_CAPACITY: "add sizes or zones, or wait",
    Prevented.NOT_OFFERED: "use other sizes or zones",
    Prevented.QUOTA: "request more quota, or add a size of another family",
    Prevented.SPREAD: "wait for capacity, raise the limit, or use `Relax`",
    Prevented.PROMISE: "wait for capacity, add sizes, or add the zone to `placement.exclude`",
    Prevented.DOMAIN_CAP: "raise the limit, or lower `replicas`",
    Prevented.SET_LIMIT: "split the fleet",
    Prevented.COST_LIMIT: "raise the limit, use fewer or cheaper VMs, or supply what is unknown",
    Prevented.OVERSHOOT: "remove what keeps these VMs, such as a lock",
    Prevented.MELTDOWN: "remove the common cause, or lift the guard with `limits.overrides`",
    Prevented.MAX_DELETE: "wait for the next pass; if `maxDelete` is 0, raise it",
    Prevented.APPROVAL: "review the plan, then approve it",
    Prevented.NOT_OURS: "add the VM to `adopt`, or leave it unmanaged",
    Prevented.UNKNOWN_MEMBER: "add the VMs to `adopt`, or release them",
    Prevented.UNIFORM_SET: "use another `scaleSet` for the fleet",
    Prevented.NAMING: "undo the edit of `template.naming`, or create a new fleet",
    Prevented.OTHER_CONTROLLER: "stop the other controller, use its spec, or approve the takeover",
    Prevented.TEMPLATE_INCOMPLETE: "add the field to the template, or remove its entry from `template.missing`",
    Prevented.NO_OUTBOUND: "give the VMs outbound access in one of the four ways listed in the plan",
    Prevented.NETWORK_MISSING: "create the resource, or use another one",
    Prevented.BASIC_LOAD_BALANCER: "upgrade the load balancer to Standard, or use another one",
    Prevented.NO_NAT_PORT: "widen the port range of the inbound NAT rule",
    Prevented.SUBNET_FULL: "enlarge the subnet, or use another one",
    Prevented.SUSPENDED: "ask the owner of the suspension, or wait until it ends",
    Prevented.TOMBSTONE_HOLD: "wait, or cancel the deletion with `state: Present`",
    Prevented.STUCK: "look for the cause in Azure's activity log",
    Prevented.PROBING: "wait until the test VM succeeds, or use other sizes or zones",
    Prevented.POWER_UNKNOWN: "wait until Azure reports power states again; check for an outage of the zone",
    Prevented.BUDGET: "wait, or raise `maxSurge` or `maxUnavailable`",
    Prevented.PER_HOUR: "wait, or raise `update.perHour`",
    Prevented.WINDOW: "wait for the next window, or change `update.windows`",
    Prevented.WAVE: f"wait, repair the fleets of the earlier wave, or start it with {suggest('rollout promote', FLEET)}",
    Prevented.FLEETS_ROLLING: f"wait, raise `maxFleetsRolling`, or start it with {suggest('rollout promote', FLEET)}",
    Prevented.PAUSED: f"continue with {suggest('rollout resume', FLEET)}, or edit the template",
    Prevented.ROLLOUT_STEP: "wait for the bake time and the gate",
    Prevented.PATCHES_FAILED: "find the cause in Azure Update Manager; then change the id of the operation, or replace the VM",
    Prevented.NOT_SERVING: "repair or replace the VM that does not serve, or correct the probe",
    Prevented.NEEDS_REPLACEMENT: "allow replacements with `update.replace`, undo the edit, or restore the stored templates if these are missing",
    Prevented.TEMPLATE_UNKNOWN: "make the stored templates readable, edit the template, or wait for the wave; in place of a reimage, replace the VM",
    Prevented.ZONE_SUSPECT: "check for an outage of the zone",
    Prevented.OTHER_ZONE: "wait; one zone or fault domain is changed at a time",
    Prevented.GRACE_PERIOD: f"wait, or replace the VM with {suggest('replace', FLEET, VM)}",
    Prevented.COOLDOWN: "wait",
    Prevented.SWITCHED_OFF: f"use {suggest('start', FLEET, VM)}, or {suggest('drain --cancel', FLEET, VM)}",
    Prevented.DRAINING: "wait for the hooks and the drain timeout",
    Prevented.DRAIN_STUCK: "let the VM's work end, repair or define the hook, or resolve the error of the backend pool, such as a missing permission",
    Prevented.IN_PROGRESS: "wait until the VM serves again",
    Prevented.REFUSED: "remove the cause that Azure names, such as a missing right or a lock",
    Prevented.REPAIR_FAILED: f"repair the VM yourself, or replace it with {suggest('replace', FLEET, VM)}",
    Prevented.NO_PROGRESS: "find out why the new VMs fail, and edit the spec; or wait",
    Prevented.DEADLOCK: "raise `maxSurge` or `maxUnavailable`, or replace a VM that the message names",
    Prevented.REPLACEMENT_STUCK: f"repair the new VM, or withdraw the request with {suggest('replace --cancel', FLEET, VM)}",
    Prevented.NOT_ADMITTED: "wait for the `admit` hook; if it keeps refusing, see its message",
    Prevented.BUSY: "wait until a VM is idle, or name one in `scaleIn.remove`",
    Prevented.IDLE_UNKNOWN: (
        "run the daemon, and make the metric of `idleFirst` report the VM, "
        f"or give up its job: {suggest('deallocate --force', FLEET, VM)}"
    ),
    Prevented.CANNOT_DEALLOCATE: "name the VM in `scaleIn.remove` to delete it",
    Prevented.CLEANUP: "wait for the `goneHooks`; if one keeps failing, see its message",
    Prevented.SLOT: "restore, detach or move the disk that the message names, free the slot, or relax the placement",
    Prevented.IDENTITY: "undo the edit, or first scale the fleet to 0 with the earlier spec",
    Prevented.NO_CONSENT: "ask the owner of the old set to add the tag that the message names",
    Prevented.OLD_SET: "change the old set as the message says, or remove `migrateFrom`",
    Prevented.DATA_DISKS: "save the data, then set `update.dataDisks` to `Discard`",
}
"""The remedy for each reason that blocks a change."""

FROZEN: Mapping[FreezeReason, str] = {
    FreezeReason.NOT_READ_YET: "wait",
    FreezeReason.SOURCE_UNREADABLE: "check the mount, the permissions and git locks, as the message says",
    FreezeReason.REVISION_NOT_DESCENDANT: "commit on top of the accepted revision, or approve the change",
    FreezeReason.CLAIMED_TWICE: "keep the spec in only one of the sources, or give the new fleet another name",
    FreezeReason.SPEC_BROKEN: f"correct the spec; {suggest('validate')} shows the errors",
    FreezeReason.SPEC_VANISHED: "restore the spec or the path; to delete the fleet, restore its spec with `state: Absent`",
    FreezeReason.SOURCE_INCOMPLETE: "correct the file that cannot be read",
    FreezeReason.NAME_MOVED: "restore the id, choose another name, or approve the change",
}
"""The remedy for each reason that freezes a fleet."""

_OTHERS = {
    DRAINED: f"put the VMs back into service with {suggest('drain --cancel', FLEET, VM)}",
    AVAILABILITY_UNKNOWN: "check the VMs and the source that does not confirm them; Evenkeel repairs none of them",
    "ImageMissing": "edit the template, so that it names an image that works",
}


def fleet_remedy(fleet: str, plan: Plan, status: Status | None, reason: str, message: str) -> str:
    """Return the remedy for what stalls or blocks a fleet.

    It is empty if none is known, and if the message is about a VM that has a remedy of its own.
    """
    stuck = next((one for one in plan.rollouts if one.stuck), None)
    if reason == ROLLOUT_STUCK and stuck is not None:
        return rollout_remedy(fleet, stuck)
    problems = status.problems if status else ()
    if reason != "ImageMissing" and any(
        one.needs_person and one.instance in message for one in problems
    ):
        return ""
    text = PREVENTED[Prevented(reason)] if reason in set(Prevented) else _OTHERS.get(reason, "")
    vm = next((one.instance for one in plan.obstacles if one.reason == reason), None)
    return with_names(text, fleet, vm)
