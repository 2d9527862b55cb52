"""The plan document: the planned changes of each fleet with their reasons.

Some keys occur only if they have a value: ``pool``, ``runnerUp``, ``replaces``, ``substituteFor``, ``retry``, ``earlierTemplate`` and
``imageVersion`` of a step, ``disruptions``, ``hookCalls`` and ``laterHooks`` of a fleet, ``operation`` and
``extension`` of a step with the verb ``operate``, ``later`` (the creations and deletions of later passes) and ``released``
(the fleet is no longer managed) of a fleet, ``rollouts`` if the spec wants them, ``replacing`` (VMs that are being replaced) with
``toReplace`` (those whose replacement was requested and has not begun), and ``sweep`` in the summary. ``errors`` has each fleet without a plan.
The verb ``markSet`` marks the scale set for deletion, or with ``tombstone`` false removes the mark.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, assert_never

from controller.core.model.disruptions import Migrate
from controller.core.model.steps import (
    Create,
    Delete,
    DeleteSet,
    EnsureSet,
    Install,
    MarkSet,
    Operate,
    Prepare,
    SetLock,
    Sweep,
    Tag,
    Traffic,
)
from controller.formats.documents.companion_entries import companion_entry
from controller.formats.documents.old_set_entries import migrate_entry, progress_entry
from controller.formats.documents.reading import FORMAT_VERSION
from controller.formats.text import time_text
from controller.formats.views import cost as costs
from controller.formats.views.disruption_entries import lifecycle_entries
from controller.formats.views.disruption_rows import later_hooks
from controller.formats.views.plan_rows import totals_of
from controller.spec.used_groups import own_group, used_groups

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from controller.core.model.reasons import Blocked
    from controller.core.model.steps import (
        Approval,
        MemberDrift,
        Plan,
        Reservation,
        SpreadReport,
        Step,
    )
    from controller.spec.values import Fleet
    from providers.base import Json


def plan_document(
    plans: Sequence[Plan], errors: Mapping[str, str], fleets: Iterable[Fleet] = ()
) -> dict[str, Json]:
    """Return the document for these plans. ``errors`` has the reason for each fleet without a plan.

    Those of ``fleets`` also have their scale set, and the resources of other groups that they use.
    """
    specs = {fleet.title: fleet for fleet in fleets}
    return {
        "formatVersion": FORMAT_VERSION,
        "errored": bool(errors),
        "fleets": [fleet_entry(plan) | _from_spec(specs.get(plan.fleet), plan) for plan in plans],
        "errors": [{"fleet": fleet, "error": why} for fleet, why in errors.items()],
        "summary": _summary_entry(plans),
    }


def _from_spec(fleet: Fleet | None, plan: Plan) -> dict[str, Json]:
    if fleet is None:
        return {}
    hooks: list[Json] = [
        {"hook": hook, "phase": str(phase)} for hook, phase in later_hooks(fleet, plan)
    ]
    return _place_entry(fleet) | ({"laterHooks": hooks} if hooks else {})


def _place_entry(fleet: Fleet) -> dict[str, Json]:
    own = own_group(fleet)
    uses: list[Json] = [
        {"subscription": one.subscription, "resourceGroup": one.name, "resources": list(resources)}
        for one, resources in used_groups(fleet).items()
        if one != own
    ]
    return {"scaleSet": fleet.ref.id, "uses": uses}


def step_entry(step: Step) -> dict[str, Json]:
    """Return one step."""
    match step:
        case EnsureSet() | MarkSet() | DeleteSet():
            return _set_entry(step)
        case Create():
            return _create_entry(step)
        case Delete():
            return _delete_entry(step)
        case Tag():
            return _tag_entry(step)
        case SetLock() | Install() | Operate() | Traffic() | Migrate():
            return _change_entry(step)
        case Sweep() | Prepare():
            return _sweep_entry(step) if isinstance(step, Sweep) else _prepare_entry(step)
        case _:
            assert_never(step)


def _summary_entry(plans: Sequence[Plan]) -> dict[str, Json]:
    """Return the counts over all plans. A creation that replaces a VM counts only as ``replace``.

    They include later passes. ``delete`` includes deleted scale sets and orphaned resources.
    """
    totals = totals_of(plans)
    entry: dict[str, Json] = {
        "create": totals.create - totals.replace,
        "delete": totals.delete,
        "replace": totals.replace,
        "change": totals.change,
        "unchanged": totals.unchanged,
        "blocked": totals.blocked,
    }
    if priced := [plan.cost for plan in plans if plan.cost]:
        entry["cost"] = costs.total_entry(priced)
    return entry | ({"sweep": totals.swept} if totals.swept else {})


def fleet_entry(plan: Plan) -> dict[str, Json]:
    """Return the plan of one fleet."""
    entry: dict[str, Json] = {
        "fleet": plan.fleet,
        "desired": plan.desired,
        "observed": plan.observed,
        "hash": plan.hash,
        "steps": [step_entry(step) for step in plan.steps],
        "blocked": [_blocked_entry(blocked) for blocked in plan.blocked],
        "approval": None,
        "spread": _spread_entry(plan.spread),
        "notes": list(plan.notes),
        "lookAgainSeconds": plan.next_pass_seconds,
        "unchanged": plan.unchanged,
        "drift": [_drift_entry(drift) for drift in plan.drift],
        "reservation": _reservation_entry(plan.reservation),
    }
    if plan.later:
        entry["later"] = [step_entry(step) for step in plan.later]
    entry |= lifecycle_entries(plan)
    if plan.replacing or plan.to_replace:
        entry["replacing"] = list(plan.replacing)
        entry["toReplace"] = list(plan.to_replace)
    if plan.companions.steps:
        entry["companions"] = [companion_entry(step) for step in plan.companions.steps]
    if plan.cost:
        entry["cost"] = costs.cost_entry(plan.cost)
    if plan.migration:
        entry["migration"] = progress_entry(plan.migration)
    if plan.released:
        entry["released"] = True
    if plan.approval:
        # Scripts treat `approval` as pending. An approval that was given has its own key.
        entry["approved" if plan.approval.given else "approval"] = _approval_entry(plan.approval)
    return entry


def _change_entry(step: SetLock | Install | Operate | Traffic | Migrate) -> dict[str, Json]:
    if isinstance(step, SetLock):
        about = {"instance": step.instance, "reason": str(step.reason), "why": step.why}
        return {"verb": str(step.request), **about}
    if isinstance(step, Migrate):
        return migrate_entry(step)
    if isinstance(step, Install):
        return _install_entry(step)
    what: dict[str, Json] = (
        {"verb": "operate", "action": str(step.action), "request": step.what}
        if isinstance(step, Operate)
        else {"verb": "traffic", "stops": step.stops, "backendPools": list(step.backend_pools)}
    )
    return {**what, "instance": step.instance, "reason": str(step.reason), "why": step.why}


def _prepare_entry(step: Prepare) -> dict[str, Json]:
    return {
        "verb": "prepare",
        "resource": step.resource,
        "slot": step.slot,
        "request": step.what,
        "reason": str(step.reason),
        "why": step.why,
    }


def _ensure_entry(step: EnsureSet) -> dict[str, Json]:
    return {
        "verb": "ensureSet",
        "zones": list(step.zones),
        "faultDomainCount": step.fault_domain_count,
        "reason": str(step.reason),
        "why": step.why,
    }


def _create_entry(step: Create) -> dict[str, Json]:
    entry: dict[str, Json] = {
        "verb": "create",
        "instance": step.instance,
        "zone": step.zone,
        "faultDomain": step.fault_domain,
        "size": step.size,
        "priority": str(step.priority),
        "reason": str(step.reason),
        "why": step.why,
    }
    extras: dict[str, Json] = {
        "pool": step.pool,
        "runnerUp": step.runner_up,
        "replaces": step.predecessor,
        "substituteFor": step.stands_in_for,
        "retry": step.retry,
        "earlierTemplate": step.version,
        "imageVersion": step.image_version,
        "subnet": step.subnet,
        "slot": step.slot,
        "attached": list(step.attached),
    }
    return entry | {key: value for key, value in extras.items() if value}


def _delete_entry(step: Delete) -> dict[str, Json]:
    entry: dict[str, Json] = {
        "verb": "delete",
        "instances": [victim.instance for victim in step.victims],
        "reason": str(step.reason),
        "why": {victim.instance: victim.why for victim in step.victims},
        "inferred": step.inferred,
    }
    runners_up = {victim.instance: victim.runner_up for victim in step.victims if victim.runner_up}
    return entry | ({"runnerUp": runners_up} if runners_up else {})


def _tag_entry(step: Tag) -> dict[str, Json]:
    return {
        "verb": "tag",
        "instance": step.instance,
        "tags": dict(step.tags),
        "reason": str(step.reason),
        "why": step.why,
    }


def _set_entry(step: EnsureSet | MarkSet | DeleteSet) -> dict[str, Json]:
    if isinstance(step, EnsureSet):
        return _ensure_entry(step)
    about = {"reason": str(step.reason), "why": step.why}
    if isinstance(step, DeleteSet):
        return {"verb": "deleteSet", **about}
    return {"verb": "markSet", "tombstone": step.marked, **about}


def _install_entry(step: Install) -> dict[str, Json]:
    return {
        "verb": "operate",
        "operation": "installExtension",
        "instance": step.instance,
        "extension": step.extension,
        "reason": str(step.reason),
        "why": step.why,
    }


def _sweep_entry(step: Sweep) -> dict[str, Json]:
    return {
        "verb": "sweep",
        "action": "unmark" if step.unmarks else "mark" if step.marks else "delete",
        "resource": step.leftover,
        "instance": step.instance,
        "reason": str(step.reason),
        "why": step.why,
    }


def _blocked_entry(blocked: Blocked) -> dict[str, Json]:
    return {
        "instance": blocked.instance,
        "reason": str(blocked.reason),
        "detail": blocked.detail,
        "until": time_text(blocked.until) if blocked.until else None,
    }


def _approval_entry(approval: Approval) -> dict[str, Json]:
    return {"token": approval.token, "why": approval.why}


def _spread_entry(spread: SpreadReport) -> dict[str, Json]:
    return {
        "domain": spread.domain,
        "before": dict(spread.before),
        "after": dict(spread.after),
        "skewBefore": spread.skew_before,
        "skewAfter": spread.skew_after,
        "reachableSkew": spread.reachable_skew,
        "wantedSkew": spread.wanted_skew,
        "outside": dict(spread.outside),
    }


def _drift_entry(drift: MemberDrift) -> dict[str, Json]:
    return {
        "instance": drift.instance,
        "fingerprint": drift.fingerprint,
        "fields": [
            {"path": field.path, "wanted": field.wanted, "found": field.found}
            for field in drift.fields
        ],
    }


def _reservation_entry(reservation: Reservation) -> dict[str, Json]:
    return {
        "floor": reservation.floor,
        "next": reservation.next,
        "floorTo": reservation.floor_to,
        "reserveTo": reservation.reserve_to,
        "retried": reservation.retried,
    }
