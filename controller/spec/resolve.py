"""Convert a valid document to the values that the rest of the controller uses."""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import UTC, date, timedelta
from typing import TYPE_CHECKING

from controller.spec import values
from controller.spec import values as autoscale_values
from controller.spec.azure.local_disks import keeps_data_on_host
from controller.spec.azure.vm import vm_properties
from controller.spec.digest import fingerprints, sha256
from controller.spec.missing import still_missing
from controller.spec.model.fleet import APPROVE, PAUSE_REASON, PAUSED_BY
from controller.spec.model.names import parse_time
from controller.spec.model.windows import (
    DAYS,
    END_OF_DAY,
    is_date,
    local_time,
    time_of_day,
    time_zone,
)
from controller.spec.rules.fleet import is_managed_image
from controller.spec.rules.naming import naming_of
from controller.spec.rules.view import PoolView, pools_of
from controller.spec.size_selection import select
from controller.spec.values import FollowedImage, Identity, KeepFailed
from providers.base import ScaleSetRef
from providers.sizes import size_name

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.spec.model import control
    from controller.spec.model.autoscale import Autoscale, Schedule
    from controller.spec.model.control import Limits, Protection, Suspension
    from controller.spec.model.fleet import AzurePlace, FleetDocument
    from controller.spec.model.maintenance import Drain, Operation, Rebalance, Repair
    from controller.spec.model.placement import Placement
    from controller.spec.model.update import Update
    from controller.spec.model.windows import Window, Windows
    from controller.spec.yaml.nodes import Path
    from providers.base import Document, Json

MAX_SPREADING_COUNT = 1
"""Azure represents max spreading, and every zonal scale set, by a fault domain count of 1."""

_STABILIZATION_MINUTES = {"LookAhead": 15, "HPA": 5}


@dataclass(frozen=True, slots=True)
class Origin:
    """Origin of a document: ``place`` is ``file:line``, ``raw`` is the document as written."""

    place: str
    raw: Document


def resolve(document: FleetDocument, origin: Origin, payloads: Mapping[Path, str]) -> values.Fleet:
    """Build the fleet with all defaults filled in. ``payloads`` has base64 content by path."""
    spec = document.spec
    views = pools_of(document)
    pools = tuple(_pool(document, view, payloads) for view in views)
    ref = scale_set_ref(spec.azure, document.metadata.name)
    fleet = values.Fleet(
        name=document.metadata.name,
        ref=ref,
        placement=_placement(spec.placement),
        pools=pools,
        spec_digest=spec_digest(origin.raw, ref, payloads),
        labels=document.metadata.labels,
        tags=spec.tags,
        scale_in=values.ScaleIn(
            order=values.VictimOrder(spec.scale_in.order),
            age=values.VictimAge(spec.scale_in.age) if spec.scale_in.age else None,
            remove=spec.scale_in.remove,
            idle_metric=spec.scale_in.idle_first or "",
            quiet_seconds=spec.scale_in.quiet_seconds,
            deallocates=spec.scale_in.how == "Deallocate",
        ),
        naming=naming_of(document),
        gone_hooks=spec.gone_hooks,
        holds=_holds(spec.protection),
        adopt=spec.adopt,
        replaces_adopted=spec.adoption_policy == "Replace",
        migration=None
        if spec.migrate_from is None
        else values.Migration(spec.migrate_from, values.Direction(spec.migration or "Forward")),
        data_collection_rules=spec.data_collection_rules,
        backup_policy=f"{spec.backup.vault}/backupPolicies/{spec.backup.policy}"
        if spec.backup
        else "",
        limits=_limits(spec.limits),
        quorum=None
        if spec.quorum is None
        else values.Quorum(spec.quorum.voters, spec.quorum.zone_loss_safe, spec.quorum.admit or ""),
        deletion=values.DeletionMode(spec.deletion),
        deletion_policy=values.DeletionPolicy(spec.deletion_policy),
        managed_image=any(
            view.template is not None and is_managed_image(view.template.image.id) for view in views
        ),
        approval=document.metadata.annotations.get(APPROVE),
        source=origin.place,
        deletion_hold_minutes=spec.deletion_hold_minutes,
        suspended=spec.suspend is True,
        paused_by=document.metadata.annotations.get(PAUSED_BY, ""),
        pause_reason=document.metadata.annotations.get(PAUSE_REASON, ""),
        suspensions=() if isinstance(spec.suspend, bool) else _suspensions(spec.suspend),
        absent=spec.state == "Absent",
        manage_locks=spec.protection.manage_locks,
        repair=None if spec.repair is None else _repair(spec.repair, pools),
        drain=None if spec.drain is None else _drain(spec.drain),
        rebalance=None if spec.rebalance is None else _rebalance(spec.rebalance),
        operations=tuple(map(_operation, spec.operations)),
        update=values.Update() if spec.update is None else _update(spec.update),
    )
    return fleet if spec.identity is None else _with_identity(fleet, spec.identity)


def _with_identity(fleet: values.Fleet, block: control.SlotIdentity) -> values.Fleet:
    """A slot has one VM, so the old one is deleted first. Lost zones get no new VMs."""
    identity = Identity(
        keeps_disks="dataDisks" in block.keep,
        keeps_address="address" in block.keep,
        keeps_host_name="hostName" in block.keep,
        copies_disks=block.other_zone == "Snapshot",
        lost_zones=frozenset(block.lost_zones),
        start_empty=frozenset(block.start_empty),
    )
    given, where = fleet.update.max_unavailable, fleet.placement
    missing = given if given and given.number else values.Share(1)
    return replace(
        fleet,
        identity=identity,
        update=replace(fleet.update, max_surge=values.Share(0), max_unavailable=missing),
        placement=replace(where, excluded=where.excluded | identity.lost_zones),
    )


def scale_set_ref(azure: AzurePlace, fleet: str) -> ScaleSetRef:
    """Return the scale set of a fleet. It has the name of the fleet unless the spec sets another one."""
    return ScaleSetRef(
        subscription=azure.subscription,
        resource_group=azure.resource_group,
        name=azure.scale_set or fleet,
        location=azure.location,
    )


def spec_digest(raw: Document, ref: ScaleSetRef, payloads: Mapping[Path, str]) -> str:
    """Return the digest that an approval covers: the scale set and its spec, without the approval itself.

    The content of referenced files is included, so that a changed file requires a new approval.
    """
    metadata = dict(_mapping(raw.get("metadata")))
    annotations = {
        name: value
        for name, value in _mapping(metadata.get("annotations")).items()
        if name != APPROVE
    }
    metadata.pop("annotations", None)
    if annotations:
        metadata["annotations"] = annotations
    files = {"/".join(map(str, path)): sha256(text) for path, text in payloads.items()}
    return sha256(
        {"id": ref.id.lower(), "metadata": metadata, "spec": raw.get("spec"), "files": files}
    )


def _mapping(value: Json) -> dict[str, Json]:
    return value if isinstance(value, dict) else {}


def _placement(placement: Placement) -> values.Placement:
    count = placement.fault_domains
    return values.Placement(
        zones=placement.zones or (),
        fault_domains=count if isinstance(count, int) else MAX_SPREADING_COUNT,
        max_skew=placement.max_skew,
        when_unsatisfiable=values.WhenUnsatisfiable(placement.when_unsatisfiable),
        excluded=frozenset(placement.exclude),
        weights=placement.weights,
        max_per_domain=placement.max_per_zone,
        max_percent_per_domain=placement.max_percent_per_zone,
        min_domains=placement.min_domains,
    )


def _pool(document: FleetDocument, view: PoolView, payloads: Mapping[Path, str]) -> values.Pool:
    spec = document.spec
    allocation = (
        spec.size_allocation
        if spec.pools is None
        else next(pool.size_allocation for pool in spec.pools if pool.name == view.name)
    )
    return values.Pool(
        name=view.name,
        replicas=view.autoscale.min_replicas if view.autoscale else view.replicas,
        sizes=tuple(
            values.SizeChoice(
                name=size_name(size.name),
                rank=index if size.rank is None else size.rank,
                weight=size.weight,
            )
            for index, size in enumerate(view.sizes)
        )
        or tuple(values.SizeChoice(name, rank) for rank, name in enumerate(select(view))),
        has_selected_sizes=view.requirements is not None,
        template=_template(view, payloads),
        subnets=(view.template and view.template.network.subnets) or (),
        nat_rules=_nat_rules(document, view),
        missing=_missing(view),
        spot=_spot(view),
        size_allocation=values.SizeAllocation(allocation or "Ranked"),
        autoscale=resolve_autoscale(view.autoscale) if view.autoscale else None,
        spare=view.spare,
    )


def _template(view: PoolView, payloads: Mapping[Path, str]) -> values.Template:
    if view.template is None:
        raise ValueError(f"pool {view.name!r} has no template: the document was not validated")
    document = vm_properties(
        view.template,
        user_data=payloads.get(view.at("template", "userData")),
        custom_data=payloads.get(view.at("template", "customData")),
    )
    current, exact, earlier = fingerprints(document)
    return values.Template(
        document=document,
        fingerprint=current,
        exact_fingerprint=exact,
        earlier_fingerprints=earlier,
        os=view.template.os,
        identity_ids=view.template.identity.user_assigned,
    )


def _nat_rules(document: FleetDocument, view: PoolView) -> tuple[tuple[str, ...], ...]:
    """Only the NICs of slots can join rules. Elsewhere the field is ignored with a warning."""
    identity, template = document.spec.identity, view.template
    if not (template and identity and "address" in identity.keep):
        return ()
    rules = tuple(nic.inbound_nat_rules for nic in (template.network, *template.nics))
    return rules if any(rules) else ()


def _missing(view: PoolView) -> tuple[str, ...]:
    if view.template is None or not view.template.missing:
        return ()
    written = view.template.model_dump(by_alias=True, exclude_unset=True)
    return still_missing(view.template.missing, written)


def _spot(view: PoolView) -> values.Spot | None:
    spot = view.spot
    if spot is None:
        return None
    return values.Spot(
        base_regular=spot.base_regular,
        regular_percentage_above_base=spot.regular_percentage_above_base,
        eviction_policy=values.EvictionPolicy(spot.eviction_policy),
        max_price=spot.max_price,
        fallback_to_regular=spot.fallback_to_regular,
    )


def _update(update: Update) -> values.Update:
    missing, image = update.max_unavailable, update.image
    return values.Update(
        max_surge=_share(update.max_surge),
        max_unavailable=None if missing is None else _share(missing),
        steps=tuple(
            values.UpdateStep(_share(step.members), step.bake_minutes, step.gate or "")
            for step in update.steps
        ),
        rolling=update.type == "RollingUpdate",
        is_given=True,
        windows=None if update.windows is None else _windows(update.windows),
        progress_deadline_minutes=update.progress_deadline_minutes,
        on_failure=values.OnFailure(update.on_failure),
        expire_after_days=update.expire_after_days,
        per_hour=update.per_hour,
        replace=values.ReplacePolicy(update.replace),
        backend_health=update.backend_health,
        image=FollowedImage(image.min_age_days, frozenset(image.skip))
        if image and image.follow
        else None,
        discards_data_disks=update.data_disks == "Discard",
    )


def _windows(windows: Windows) -> values.Windows:
    return values.Windows(
        allow=tuple(map(_window, windows.allow or ())), deny=tuple(map(_window, windows.deny))
    )


def _window(window: Window) -> values.WeeklyWindow | values.Period:
    zone = time_zone(window.time_zone)
    start, end = window.start or "00:00", window.until or END_OF_DAY
    if is_date(start):
        return values.Period(
            local_time(start, is_end=False).replace(tzinfo=zone).astimezone(UTC),
            local_time(end, is_end=True).replace(tzinfo=zone).astimezone(UTC),
        )
    days = frozenset(map(DAYS.index, window.days or DAYS))
    return values.WeeklyWindow(days, time_of_day(start), time_of_day(end), zone)


def _repair(repair: Repair, pools: Sequence[values.Pool]) -> values.Repair:
    redeploy_erases = any(
        keeps_data_on_host(pool.template.document, (size.name for size in pool.sizes))
        for pool in pools
    )
    default = ("Restart", "Replace") if redeploy_erases else ("Restart", "Redeploy", "Replace")
    kept = repair.keep_failed
    return values.Repair(
        repair.grace_minutes,
        tuple(map(values.Action, repair.actions or default)),
        keep_failed=KeepFailed(kept.members, kept.hours) if kept else None,
        grows=repair.zone_loss == "Grow",
    )


def _drain(drain: Drain) -> values.Drain:
    return values.Drain(drain.timeout_minutes, drain.hooks, waits=drain.on_failure == "Wait")


def _rebalance(rebalance: Rebalance) -> values.Rebalance:
    return values.Rebalance(rebalance.cooldown_minutes, rebalance.return_to_spot)


def _operation(operation: Operation) -> values.FleetOperation:
    members = operation.members if isinstance(operation.members, tuple) else None
    return values.FleetOperation(operation.id, values.Action(operation.do), members)


def _share(share: int | str) -> values.Share:
    if isinstance(share, int):
        return values.Share(share)
    return values.Share(int(share.removesuffix("%")), is_percentage=True)


def _holds(protection: Protection) -> dict[str, values.Hold]:
    return {
        entry.name: values.Hold(
            owner=entry.owner,
            reason=entry.reason,
            until=parse_time(entry.until) if entry.until is not None else None,
        )
        for entry in protection.instances
    }


def _suspensions(entries: Sequence[Suspension]) -> tuple[values.Suspension, ...]:
    return tuple(
        values.Suspension(
            process=values.Process(entry.process),
            owner=entry.owner,
            reason=entry.reason,
            until=parse_time(entry.until),
        )
        for entry in entries
    )


def _limits(limits: Limits) -> values.Limits:
    return values.Limits(
        max_delete=limits.max_delete,
        overshoot=limits.overshoot,
        max_hourly_cost=limits.max_hourly_cost,
        unhealthy_percent=limits.unhealthy_percent,
        overrides=tuple(
            values.Override(
                guard=entry.guard,
                owner=entry.owner,
                until=parse_time(entry.until),
                reason=entry.reason,
            )
            for entry in limits.overrides
        ),
    )


def resolve_autoscale(block: Autoscale) -> autoscale_values.Autoscale:
    """Return the values of a block, with all defaults filled in."""
    minutes = block.stabilization_minutes or _STABILIZATION_MINUTES[block.algorithm]
    return autoscale_values.Autoscale(
        min_replicas=block.min_replicas,
        max_replicas=block.max_replicas,
        metrics=tuple(
            autoscale_values.MetricTarget(one.name, float(one.target_per_member))
            for one in block.metrics
        ),
        schedules=tuple(
            _schedule(one, block.time_zone) for one in block.schedules if one.running is None
        ),
        off_hours=tuple(
            _schedule(one, block.time_zone) for one in block.schedules if one.running is not None
        ),
        stabilization=timedelta(minutes=minutes),
        fallback_replicas=block.fallback_replicas,
        learn_weeks=block.learn_weeks,
        algorithm=autoscale_values.Algorithm(block.algorithm),
        warm_members=block.warm.members if block.warm else 0,
        zone=time_zone(block.time_zone),
    )


def _schedule(schedule: Schedule, default_zone: str) -> autoscale_values.Schedule:
    return autoscale_values.Schedule(
        name=schedule.name,
        min_replicas=schedule.min_replicas or schedule.running or 0,
        ready_at=time_of_day(schedule.ready_at or schedule.start or ""),
        until=time_of_day(schedule.until),
        zone=time_zone(schedule.time_zone or default_zone),
        days=frozenset(map(DAYS.index, schedule.days or DAYS)),
        on=date.fromisoformat(schedule.date) if schedule.date else None,
    )
