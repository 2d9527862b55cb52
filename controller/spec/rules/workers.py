"""Rules for ``scaleIn.idleFirst``, ``scaleIn.how``, ``goneHooks`` and the two kinds of schedules."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity
from controller.spec.error_codes import Code
from controller.spec.rules.view import SPEC, Finding, duplicates, pools_of, templates_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.autoscale import Schedule
    from controller.spec.model.fleet import FleetDocument, Spec
    from controller.spec.yaml.nodes import Path

MAX_KEPT = 100
"""The tags of a scale set can list this many deallocated VMs."""

_IDLE: Path = (*SPEC, "scaleIn", "idleFirst")
_HOW: Path = (*SPEC, "scaleIn", "how")


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the findings for these fields."""
    spec = document.spec
    yield from _idle(document)
    if spec.scale_in.how == "Deallocate":
        yield from _deallocate(document)
    for index, name in duplicates(spec.gone_hooks):
        message, path = f"`{name}` is listed twice in `goneHooks`", (*SPEC, "goneHooks", index)
        yield Finding(Code.DUPLICATE_ENTRY, path, message, "remove one of the entries")
    for pool in pools_of(document):
        for index, one in enumerate(pool.autoscale.schedules if pool.autoscale else ()):
            path = pool.at("autoscale", "schedules", index)
            yield from _fields(one, path)
            if one.running is not None:
                yield from _running(spec, one.running, pool.replicas, (*path, "running"))


def _idle(document: FleetDocument) -> Iterator[Finding]:
    spec = document.spec
    if spec.scale_in.idle_first is None:
        if "quiet_seconds" in spec.scale_in.model_fields_set:
            yield Finding(
                Code.NO_EFFECT,
                (*SPEC, "scaleIn", "quietSeconds"),
                "`quietSeconds` has no effect without `idleFirst`",
                "add `idleFirst` with the name of a metric, or remove it",
                severity=Severity.WARNING,
                also=(_IDLE,),
            )
        return
    is_balanced = all(
        any(one.load_balancer_backend_pools for one in (template.network, *template.nics))
        for _path, template in templates_of(document)
    )
    if spec.drain is None or not (spec.drain.hooks or is_balanced):
        yield Finding(
            Code.MISSING_FIELD,
            _IDLE,
            "`idleFirst` requires `drain` with a hook or a load balancer: an idle VM can get a job until it is closed for new work",
            "add `drain: {hooks: [NAME], timeoutMinutes: 60}`, with a hook that stops the VM from taking jobs",
            also=((*SPEC, "drain"), (*SPEC, "template"), (*SPEC, "pools")),
            at_key=True,
        )
    yield from _excluded(spec, _IDLE, "`idleFirst`")


def _excluded(spec: Spec, path: Path, subject: str) -> Iterator[Finding]:
    reasons = {
        "quorum": spec.quorum and "the majority decides which voter may leave",
        "identity": spec.identity and "a scale-in empties the highest slots, and keeps their disks",
    }
    for name in filter(reasons.get, reasons):
        message = f"{subject} cannot be combined with `{name}`: {reasons[name]}"
        yield Finding(Code.FIELDS_EXCLUDE, path, message, "remove one of them", see=(*SPEC, name))


def _deallocate(document: FleetDocument) -> Iterator[Finding]:
    pools = pools_of(document)
    yield from _excluded(document.spec, _HOW, "`how: Deallocate`")
    for pool in pools:
        if pool.autoscale is None:
            number = pool.replicas or 1
            yield Finding(
                Code.AUTOSCALE,
                _HOW,
                "`how: Deallocate` requires `autoscale`"
                + (f", which pool `{pool.name}` lacks" if pool.name else ""),
                f"replace `replicas` by `autoscale: {{minReplicas: {number}, maxReplicas: {number}}}`, and add schedules or metrics",
                also=(pool.at("autoscale"),),
            )
        if pool.template and pool.template.os_disk.ephemeral is not None:
            yield Finding(
                Code.FIELDS_EXCLUDE,
                _HOW,
                "a VM with an ephemeral OS disk cannot be deallocated",
                "remove `how`, or `template.osDisk.ephemeral`",
                see=pool.at("template", "osDisk", "ephemeral"),
            )
    if (total := sum(pool.replicas for pool in pools if pool.autoscale)) > MAX_KEPT:
        yield Finding(
            Code.AUTOSCALE,
            _HOW,
            f"the fleet can have {total} VMs, but with `how: Deallocate` at most {MAX_KEPT}, because they are listed in tags",
            "lower `maxReplicas`, or split the fleet",
        )


def _fields(schedule: Schedule, path: Path) -> Iterator[Finding]:
    """A schedule has ``readyAt`` and ``minReplicas``, or ``from`` and ``running``."""
    raising = {"readyAt": schedule.ready_at, "minReplicas": schedule.min_replicas}
    limiting = {"from": schedule.start, "running": schedule.running}
    is_limit = schedule.running is not None or (
        schedule.start is not None and schedule.min_replicas is None
    )
    own, other = (limiting, raising) if is_limit else (raising, limiting)
    also = tuple((*path, name) for name in (*own, *other))
    remedy = "write `readyAt` and `minReplicas` for a higher minimum, or `from` and `running` for fewer VMs"
    wrong = [name for name, value in other.items() if value is not None]
    for name in wrong:
        message = f"`{name}` cannot be combined with `{'running' if is_limit else 'minReplicas'}`"
        yield Finding(Code.SCHEDULE, (*path, name), message, remedy, also=also, at_key=True)
    for name in (name for name, value in own.items() if value is None and not wrong):
        message = f"missing required field `{name}` in schedule `{schedule.name}`"
        yield Finding(Code.MISSING_FIELD, (*path, name), message, remedy, also=also)


def _running(spec: Spec, running: int, most: int, path: Path) -> Iterator[Finding]:
    if spec.scale_in.how != "Deallocate":
        yield Finding(
            Code.SCHEDULE,
            path,
            "`running` requires `scaleIn.how: Deallocate`; otherwise the VMs would be deleted with their disks",
            "add `scaleIn: {how: Deallocate}`; to delete VMs, lower `minReplicas` and schedule the working hours",
            also=(_HOW,),
        )
    elif running >= most:
        message = f"`running` has no effect, because `maxReplicas` is {most}"
        yield Finding(
            Code.NO_EFFECT, path, message, f"write less than {most}", severity=Severity.WARNING
        )
