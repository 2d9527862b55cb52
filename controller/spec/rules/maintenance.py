"""Rules for ``drain``, ``repair``, ``rebalance`` and ``operations``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity
from controller.spec.error_codes import Code
from controller.spec.rules.placement import domains
from controller.spec.rules.update import is_zero
from controller.spec.rules.view import (
    PLACEMENT,
    SPEC,
    Finding,
    duplicates,
    pools_of,
    templates_of,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.fleet import FleetDocument, Spec
    from controller.spec.model.maintenance import Drain, Rebalance, Repair
    from controller.spec.yaml.nodes import Path

_ACTIONS = ("Restart", "Redeploy", "Replace")
_POOLS = ((*SPEC, "template"), (*SPEC, "spot"), (*SPEC, "pools"))


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the findings for these blocks."""
    spec = document.spec
    if spec.drain:
        yield from _drain(document, spec.drain)
    if spec.repair:
        yield from _repair(document, spec.repair)
        yield from _keep_failed(spec) if spec.repair.keep_failed else ()
    if spec.rebalance:
        yield from _rebalance(document, spec.rebalance)
    yield from _duplicates(spec)
    for index, operation in enumerate(spec.operations):
        if operation.members == ("all",):
            yield Finding(
                Code.WRONG_TYPE,
                (*SPEC, "operations", index, "members"),
                "in a list, `all` would be the name of a VM",
                "write `members: all`, without brackets",
            )


def _drain(document: FleetDocument, drain: Drain) -> Iterator[Finding]:
    if drain.hooks and "timeout_minutes" not in drain.model_fields_set:
        yield Finding(
            Code.MISSING_FIELD,
            (*SPEC, "drain", "timeoutMinutes"),
            "`drain` with `hooks` requires `timeoutMinutes`",
            "add `timeoutMinutes:` with the longest time that the work on a VM may need to finish",
        )
    if not drain.hooks and not any(
        interface.load_balancer_backend_pools
        for _path, template in templates_of(document)
        for interface in (template.network, *template.nics)
    ):
        yield _no_effect(
            "drain",
            "`drain` only waits: it has no hooks, and the VMs are in no load balancer pool",
            "add `hooks` or `template.network.loadBalancerBackendPools`, or remove `drain`",
            _POOLS,
        )


def _repair(document: FleetDocument, repair: Repair) -> Iterator[Finding]:
    actions = list(repair.actions or ())
    ordered = [action for action in _ACTIONS if action in actions]
    if actions != ordered and len(actions) == len(ordered):
        yield Finding(
            Code.REPAIR_ORDER,
            (*SPEC, "repair", "actions"),
            "the actions must be in the order Restart, Redeploy, Replace",
            f"write `[{', '.join(ordered)}]`",
        )
    for path, template in templates_of(document):
        if template.health is None:
            yield _no_effect(
                "repair",
                "`repair` has no effect on running VMs without `template.health`, because nothing reports that they are unhealthy",
                "add `health` to the template",
                ((*path, "health"),),
            )
            return


def _keep_failed(spec: Spec) -> Iterator[Finding]:
    path = (*SPEC, "repair", "keepFailed")
    if spec.drain is None:
        message = "`keepFailed` requires `drain`: a kept VM that recovers would get traffic again"
        yield Finding(Code.MISSING_FIELD, path, message, "add `drain: {}` to the spec", at_key=True)
    conflicts = {
        "quorum": (spec.quorum, "a kept VM could still vote"),
        "identity": (spec.identity, "the next VM needs the disks and the address of its slot"),
    }
    for name, (block, why) in conflicts.items():
        if block is not None:
            message = f"`keepFailed` cannot be combined with `{name}`: {why}"
            yield Finding(Code.FIELDS_EXCLUDE, path, message, "remove `keepFailed`", at_key=True)


def _rebalance(document: FleetDocument, rebalance: Rebalance) -> Iterator[Finding]:
    spec = document.spec
    if spec.update and is_zero(spec.update.max_surge):
        yield Finding(
            Code.UPDATE,
            (*SPEC, "update", "maxSurge"),
            "`rebalance` always creates the new VM first, but no additional VM is allowed",
            "increase `maxSurge`, or remove `rebalance`",
        )
    returns = rebalance.return_to_spot and any(pool.spot for pool in pools_of(document))
    if not returns and len(domains(spec.placement)) < 2:
        yield _no_effect(
            "rebalance",
            "`rebalance` has no effect: there is no other zone or fault domain to move VMs to, and none returns to Spot",
            "remove it, or use several `zones`",
            (PLACEMENT, *_POOLS),
        )


def _duplicates(spec: Spec) -> Iterator[Finding]:
    lists: dict[Path, tuple[str, ...]] = {
        (*SPEC, "drain", "hooks"): spec.drain.hooks if spec.drain else (),
        (*SPEC, "repair", "actions"): (spec.repair.actions or ()) if spec.repair else (),
    }
    for index, operation in enumerate(spec.operations):
        if isinstance(operation.members, tuple):
            lists[*SPEC, "operations", index, "members"] = operation.members
    for path, values in lists.items():
        for index, value in duplicates(values):
            message = f"`{value}` is listed twice in `{path[-1]}`"
            yield Finding(
                Code.DUPLICATE_ENTRY, (*path, index), message, "remove one of the entries"
            )
    for index, value in duplicates(operation.id for operation in spec.operations):
        message = f"two operations have the id `{value}`"
        path = (*SPEC, "operations", index, "id")
        yield Finding(Code.DUPLICATE_ENTRY, path, message, "give each operation its own id")


def _no_effect(block: str, message: str, remedy: str, also: tuple[Path, ...]) -> Finding:
    return Finding(
        Code.NO_EFFECT,
        (*SPEC, block),
        message,
        remedy,
        severity=Severity.WARNING,
        also=also,
        at_key=True,
    )
