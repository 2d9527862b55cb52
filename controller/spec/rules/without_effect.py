"""Warnings about fields that have no effect because of the rest of the spec."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity
from controller.spec.error_codes import Code
from controller.spec.model.fleet import PAUSE_REASON, PAUSED_BY
from controller.spec.rules.placement import domains
from controller.spec.rules.view import PLACEMENT, SPEC, Finding, pools_of, templates_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.fleet import FleetDocument, Spec
    from controller.spec.model.placement import Placement
    from controller.spec.rules.view import PoolView
    from controller.spec.yaml.nodes import Path


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield a warning for each field without effect."""
    spec = document.spec
    allocations = {pool.name: pool.size_allocation for pool in spec.pools or ()}
    for pool in pools_of(document):
        yield from _size_weights(pool, allocations.get(pool.name, spec.size_allocation))
    placement = spec.placement
    if placement.max_skew > 1 and not domains(placement):
        yield _no_effect(
            (*PLACEMENT, "maxSkew"),
            "`maxSkew` has no effect with `faultDomains: max`, because Azure spreads the VMs",
            "remove it, or use `zones`",
        )
    yield from _placement_weights(placement)
    yield from _suspended_replacements(spec)
    yield from _adoption_policy(spec)
    yield from _ended_pause(document)
    if spec.deletion_policy == "Retain" and "deletion_hold_minutes" in spec.model_fields_set:
        yield _no_effect(
            (*SPEC, "deletionHoldMinutes"),
            "`deletionHoldMinutes` has no effect with `deletionPolicy: Retain`",
            "remove it, or write `deletionPolicy: Delete`",
        )
    for path, template in templates_of(document):
        license_type = template.license_type or template.os
        if license_type.startswith("Windows") != (template.os == "Windows"):
            yield _no_effect(
                (*path, "licenseType"),
                f"`licenseType: {license_type}` has no effect on {template.os}",
                "remove it, or correct `os`",
            )
        diagnostics = template.boot_diagnostics
        if diagnostics.storage_uri is not None and not diagnostics.enabled:
            yield _no_effect(
                (*path, "bootDiagnostics", "storageUri"),
                "`storageUri` has no effect, because boot diagnostics are disabled",
                "remove it, or write `enabled: true`",
            )


def _ended_pause(document: FleetDocument) -> Iterator[Finding]:
    left = [name for name in (PAUSED_BY, PAUSE_REASON) if name in document.metadata.annotations]
    if left and document.spec.suspend is not True:
        yield _no_effect(
            ("metadata", "annotations", left[0]),
            f"`{left[0]}` has no effect without `suspend: true`, and would be shown for the next pause",
            f"remove {' and '.join(f'`{name}`' for name in left)}",
        )


def _placement_weights(placement: Placement) -> Iterator[Finding]:
    used = [name for name in domains(placement) if name not in placement.exclude]
    if placement.weights and len({placement.weights.get(name, 1) for name in used}) == 1:
        yield _no_effect(
            (*PLACEMENT, "weights"),
            "`weights` has no effect, because all zones or fault domains that are used have the same weight",
            "remove it, or give one of them another weight",
        )


def _size_weights(pool: PoolView, allocation: str | None) -> Iterator[Finding]:
    weighted = [index for index, size in enumerate(pool.sizes) if size.weight != 1]
    if weighted and allocation != "CapacitySpread":
        yield _no_effect(
            pool.at("sizes", weighted[0], "weight"),
            "`weight` has an effect only with `sizeAllocation: CapacitySpread`; now the first size that is "
            "available is used",
            "add `sizeAllocation: CapacitySpread`, or remove the weights",
        )


def _replaces_outdated(spec: Spec) -> bool:
    update = spec.update
    return bool(update and (update.type == "RollingUpdate" or update.expire_after_days))


def _adoption_policy(spec: Spec) -> Iterator[Finding]:
    replaces = _replaces_outdated(spec) or spec.repair or spec.rebalance
    if spec.adoption_policy == "Replace" and not replaces:
        yield _no_effect(
            (*SPEC, "adoptionPolicy"),
            "`adoptionPolicy: Replace` has no effect without rollouts, `repair` or `rebalance`",
            "add `update: {}` to replace the adopted VMs that differ from the template",
            also=((*SPEC, "update"), (*SPEC, "repair"), (*SPEC, "rebalance")),
        )


def _suspended_replacements(spec: Spec) -> Iterator[Finding]:
    """Without the block that turns a process on, there is nothing to suspend."""
    fields = {
        "drift": "" if _replaces_outdated(spec) else "update",
        "repair": "" if spec.repair else "repair",
        "rebalance": "" if spec.rebalance else "rebalance",
        "maintenance": "" if spec.has_lifecycle else "update",
    }
    for index, entry in enumerate(() if isinstance(spec.suspend, bool) else spec.suspend):
        missing = fields.get(entry.process)
        if missing:
            yield _no_effect(
                (*SPEC, "suspend", index, "process"),
                f"suspending `{entry.process}` has no effect without `spec.{missing}`",
                f"remove the entry, or add `{missing}: {{}}`",
                also=((*SPEC, missing), (*SPEC, "operations")),
            )


def _no_effect(path: Path, message: str, remedy: str, also: tuple[Path, ...] = ()) -> Finding:
    return Finding(Code.NO_EFFECT, path, message, remedy, severity=Severity.WARNING, also=also)
