"""Rules for rolling updates and repair: they must be able to proceed, and must not delete data by surprise."""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING

from controller.spec.diagnostics.codes import Code
from controller.spec.diagnostics.diagnostic import Severity
from controller.spec.rules.view import SPEC, Finding, pools_of, templates_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.fleet import FleetDocument
    from controller.spec.model.update import Update
    from controller.spec.yaml.nodes import Path

_NONE = frozenset({0, "0%"})


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the findings for ``update`` and ``repair``."""
    update, repair = document.spec.update, document.spec.repair
    is_rolling = update is not None and update.type == "RollingUpdate"
    if (
        update
        and is_rolling
        and update.max_surge in _NONE
        and (update.max_unavailable or 0) in _NONE
    ):
        yield Finding(
            Code.UPDATE,
            (*SPEC, "update", "maxSurge"),
            "no VM can be replaced: neither an additional nor a missing VM is allowed",
            "increase `maxSurge` or `maxUnavailable`",
        )
    elif update:
        yield from _ignored_surge(document, update)
        yield from _ignored_steps(update)
    for path, template in templates_of(document) if repair else ():
        if template.health is None:
            yield Finding(
                Code.NO_EFFECT,
                (*SPEC, "repair"),
                "`repair` has no effect on VMs without `template.health`, because nothing reports that they are unhealthy",
                "add `health` to the template",
                severity=Severity.WARNING,
                also=((*path, "health"),),
                at_key=True,
            )
    if not (is_rolling or repair) or (update and update.data_disks == "Discard"):
        return
    cause = "an update" if is_rolling else "the replacement of an unhealthy VM"
    # Without the type, a new `update` would also turn on rollouts, which delete the disks of healthy VMs.
    allowing = "dataDisks: Discard" if is_rolling else "type: OnDelete, dataDisks: Discard"
    for path, template in templates_of(document):
        for index, disk in enumerate(template.data_disks):
            if disk.delete_option == "Delete":
                yield Finding(
                    Code.UPDATE,
                    (*path, "dataDisks", index),
                    f"{cause} would delete this data disk together with its VM",
                    f"write `deleteOption: Detach`, or allow it with `update: {{{allowing}}}`",
                    also=((*SPEC, "update"), (*SPEC, "repair")),
                )


def _ignored_surge(document: FleetDocument, update: Update) -> Iterator[Finding]:
    missing = update.max_unavailable or 0
    smallest = min((pool.replicas for pool in pools_of(document) if pool.replicas), default=100)
    count = missing if isinstance(missing, int) else smallest * _number(missing) // 100
    if update.max_surge in _NONE and not count:
        yield _no_effect(
            ("maxSurge",),
            "`maxUnavailable` allows less than one missing VM, so one additional VM is created for a replacement",
            "to delete old VMs first, write `maxUnavailable: 1`",
        )


def _ignored_steps(update: Update) -> Iterator[Finding]:
    if update.type == "OnDelete":
        if update.steps and "steps" in update.model_fields_set:
            message = "`steps` has no effect with `type: OnDelete`"
            yield _no_effect(("steps",), message, "remove it")
        return
    totals = [step.members for step in update.steps]
    if totals and totals[0] in _NONE:
        message = "the first step replaces one VM even if `members` is 0"
        remedy = "write 1; to delay a rollout, use `evenkeel rollout pause`"
        yield _no_effect(("steps", 0, "members"), message, remedy)
    for index, (before, total) in enumerate(pairwise(totals), start=1):
        if type(before) is type(total) and _number(total) <= _number(before):
            yield _no_effect(
                ("steps", index, "members"),
                "this step replaces no VM, because `members` includes the VMs of earlier steps",
                f"write more than {before}",
            )


def _number(share: int | str) -> int:
    return int(str(share).removesuffix("%"))


def _no_effect(path: Path, message: str, remedy: str) -> Finding:
    block = (*SPEC, "update")
    return Finding(
        Code.NO_EFFECT, (*block, *path), message, remedy, severity=Severity.WARNING, also=(block,)
    )
