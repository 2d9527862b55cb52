"""Rules for ``autoscale``: its numbers must fit each other and the rest of the spec."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity
from controller.spec.error_codes import Code
from controller.spec.rules.view import SPEC, Finding, duplicates, pools_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.autoscale import Autoscale
    from controller.spec.model.fleet import FleetDocument
    from controller.spec.rules.view import PoolView
    from controller.spec.yaml.nodes import Path

MAX_SCALED_POOLS = 12


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the findings for the number of members of each pool."""
    spec = document.spec
    yield from _number_of_pools(document)
    fixed = [pool.replicas for pool in spec.pools] if spec.pools else [spec.replicas]
    for pool, replicas in zip(pools_of(document), fixed, strict=True):
        block, path = pool.autoscale, pool.at("autoscale")
        if block is None:
            if spec.pools and replicas is None:
                yield _without_number(pool)
            continue
        if replicas is not None:
            yield _with_replicas(pool)
        if spec.quorum is not None:
            yield _with_quorum(path)
        yield from _limits(block, path)
        yield from _lists(block, path)
        yield from _without_effect(block, path)
        yield from _warm(block, pool)


def _number_of_pools(document: FleetDocument) -> Iterator[Finding]:
    scaled = [pool for pool in pools_of(document) if pool.autoscale is not None]
    if len(scaled) > MAX_SCALED_POOLS:
        yield Finding(
            Code.AUTOSCALE,
            scaled[MAX_SCALED_POOLS].at("autoscale"),
            f"at most {MAX_SCALED_POOLS} pools can have `autoscale`, because their counts are stored in tags",
            "move some pools into another fleet",
            at_key=True,
        )


def _without_number(pool: PoolView) -> Finding:
    return Finding(
        Code.MISSING_FIELD,
        pool.at("replicas"),
        f"missing required field `replicas` in `spec.pools[{pool.path[-1]}]`",
        "add `replicas:`, or `autoscale:`",
        also=(pool.at("autoscale"),),
    )


def _with_replicas(pool: PoolView) -> Finding:
    return Finding(
        Code.FIELDS_EXCLUDE,
        pool.at("autoscale"),
        "`autoscale` cannot be combined with `replicas`",
        "remove `replicas`: the fleet keeps its VMs, and scales from their number",
        at_key=True,
        see=pool.at("replicas"),
    )


def _with_quorum(path: Path) -> Finding:
    return Finding(
        Code.FIELDS_EXCLUDE,
        path,
        "`autoscale` cannot be combined with `quorum`: the size of a voting group decides its majority",
        "use `replicas` for the voters, and put the other VMs into a fleet of their own",
        at_key=True,
        see=(*SPEC, "quorum"),
    )


def _limits(block: Autoscale, path: Path) -> Iterator[Finding]:
    minimums: dict[Path, int | None] = {
        ("minReplicas",): block.min_replicas,
        ("fallbackReplicas",): block.fallback_replicas,
    }
    for index, schedule in enumerate(block.schedules):
        minimums["schedules", index, "minReplicas"] = schedule.min_replicas
    for below, number in minimums.items():
        if number is not None and number > block.max_replicas:
            yield Finding(
                Code.AUTOSCALE,
                (*path, *below),
                f"`{below[-1]}` is {number}, but `maxReplicas` is only {block.max_replicas}",
                f"write {block.max_replicas} or less, or raise `maxReplicas`",
                see=(*path, "maxReplicas"),
            )
    raises = any(one.running is None for one in block.schedules)
    if block.min_replicas == 0 and not block.metrics and not raises:
        message = "with `minReplicas: 0` and neither `metrics` nor `schedules`, all VMs are deleted and none is created"
        remedy = "add `metrics` or `schedules`; for a fleet without VMs, write `replicas: 0`"
        if block.schedules:
            message = "with `minReplicas: 0`, no VM would ever run: schedules with `running` only limit the count"
            remedy = "set `minReplicas` to the number of VMs that run at other times"
        yield Finding(
            Code.AUTOSCALE,
            (*path, "minReplicas"),
            message,
            remedy,
            also=((*path, "metrics"), (*path, "schedules")),
        )


def _lists(block: Autoscale, path: Path) -> Iterator[Finding]:
    for field, entries in (("metrics", block.metrics), ("schedules", block.schedules)):
        for index, name in duplicates(one.name for one in entries):
            message = f"`{name}` is listed twice in `{field}`"
            remedy = "remove one of the entries" if field == "metrics" else "rename one of them"
            yield Finding(Code.DUPLICATE_ENTRY, (*path, field, index, "name"), message, remedy)
    for index, schedule in enumerate(block.schedules):
        if schedule.days and schedule.date:
            yield Finding(
                Code.SCHEDULE,
                (*path, "schedules", index, "days"),
                "`days` cannot be combined with `date`",
                "keep `days` for a weekly schedule, or `date` for a single day",
                at_key=True,
            )


def _without_effect(block: Autoscale, path: Path) -> Iterator[Finding]:
    for below, message, remedy in _unused(block):
        also = ((*path, "metrics"), (*path, "schedules"))
        yield Finding(
            Code.NO_EFFECT, (*path, *below), message, remedy, severity=Severity.WARNING, also=also
        )


def _unused(block: Autoscale) -> Iterator[tuple[Path, str, str]]:
    """Yield each field without effect, why, and what to do."""
    least = block.min_replicas
    if not block.metrics:
        needing = {"fallbackReplicas": block.fallback_replicas, "learnWeeks": block.learn_weeks}
        for name in filter(needing.get, needing):
            yield (name,), f"`{name}` has no effect without `metrics`", "remove it"
        if not block.schedules and least:
            message = (
                f"without `metrics` and `schedules`, the fleet shrinks to {least} and stays there"
            )
            yield ("minReplicas",), message, "add `metrics` or `schedules`, or use `replicas`"
    for index, schedule in enumerate(block.schedules):
        if schedule.min_replicas is not None and schedule.min_replicas <= least:
            message = f"`{schedule.name}` has no effect, because the minimum is always {least}"
            remedy = f"write more than {least}; a schedule can only raise the minimum"
            yield ("schedules", index, "minReplicas"), message, remedy


def _warm(block: Autoscale, pool: PoolView) -> Iterator[Finding]:
    template = pool.template
    if block.warm and block.warm.members and template and template.os_disk.ephemeral is not None:
        yield Finding(
            Code.AUTOSCALE,
            pool.at("autoscale", "warm"),
            "VMs of a warm pool are deallocated, which is not possible with an ephemeral OS disk",
            "remove `warm`, or `template.osDisk.ephemeral`",
            at_key=True,
            see=pool.at("template", "osDisk", "ephemeral"),
        )
