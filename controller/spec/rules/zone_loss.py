"""Rules for ``spare`` and ``repair.zoneLoss``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity
from controller.spec.error_codes import Code
from controller.spec.rules.view import PLACEMENT, SPEC, Finding, pools_of

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from controller.spec.model.fleet import FleetDocument, Spec
    from controller.spec.yaml.nodes import Path

_SPARE: Path = (*SPEC, "spare")
_GROW: Path = (*SPEC, "repair", "zoneLoss")
_EITHER = "remove one of them"


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the findings for these fields."""
    spec = document.spec
    if spec.spare:
        yield from _zones(spec, _SPARE, "`spare: Zone`")
        yield from _spare(document)
    if spec.repair and spec.repair.zone_loss == "Grow":
        yield from _zones(spec, _GROW, "`zoneLoss: Grow`")
        yield from _grow(document)


def _zones(spec: Spec, path: Path, subject: str) -> Iterator[Finding]:
    if len(set(spec.placement.zones or ())) <= 1:
        yield Finding(
            Code.MISSING_FIELD,
            path,
            f"{subject} requires at least two zones",
            'add `placement: {zones: ["1", "2", "3"]}`, or remove it',
            also=(PLACEMENT,),
        )


def _spare(document: FleetDocument) -> Iterator[Finding]:
    spec = document.spec
    conflicts: dict[Path, tuple[str, str]] = {}
    if spec.quorum:
        remedy = "remove `spare`; `quorum.zoneLossSafe: Require` checks that a majority is left"
        conflicts[*SPEC, "quorum"] = ("more voters need a larger majority", remedy)
    if spec.identity:
        conflicts[*SPEC, "identity"] = ("no VM can do the work of another slot", _EITHER)
    if spec.placement.weights:
        conflicts[*PLACEMENT, "weights"] = ("it assumes an even spread", _EITHER)
    for pool in pools_of(document):
        if pool.autoscale:
            remedy = "remove `spare`, and lower the targets of the metrics: by a third with three zones, by half with two"
            conflicts[pool.at("autoscale")] = (
                "the load would be spread over the spare VMs",
                remedy,
            )
    yield from _conflicts(_SPARE, "`spare: Zone`", conflicts)
    if spec.placement.exclude:
        yield Finding(
            Code.NO_EFFECT,
            _SPARE,
            "while a zone is excluded, `spare: Zone` does not cover the loss of another one",
            "if the zone is excluded for good, remove it from `zones` and from `exclude`",
            severity=Severity.WARNING,
            see=(*PLACEMENT, "exclude"),
        )


def _grow(document: FleetDocument) -> Iterator[Finding]:
    spec = document.spec
    conflicts: dict[Path, tuple[str, str]] = {}
    if spec.quorum:
        conflicts[*SPEC, "quorum"] = ("only one voter may change at a time", _EITHER)
    if spec.identity:
        remedy = "remove `zoneLoss`; `identity.lostZones` moves the slots of a lost zone"
        conflicts[*SPEC, "identity"] = ("a slot has only one VM", remedy)
    if spec.migrate_from:
        remedy = "add `zoneLoss` when the migration is complete"
        conflicts[*SPEC, "migrateFrom"] = ("the migration sets the number of VMs", remedy)
    kept = "deallocated VMs of the lost zone would be started"
    if spec.scale_in.how == "Deallocate":
        conflicts[*SPEC, "scaleIn", "how"] = (kept, _EITHER)
    for pool in pools_of(document):
        if pool.autoscale and pool.autoscale.warm:
            conflicts[pool.at("autoscale", "warm")] = (kept, _EITHER)
    yield from _conflicts(_GROW, "`zoneLoss: Grow`", conflicts)


def _conflicts(
    path: Path, subject: str, conflicts: Mapping[Path, tuple[str, str]]
) -> Iterator[Finding]:
    for other, (why, remedy) in conflicts.items():
        name = "scaleIn.how: Deallocate" if other[-1] == "how" else other[-1]
        message = f"{subject} cannot be combined with `{name}`: {why}"
        yield Finding(Code.FIELDS_EXCLUDE, path, message, remedy, see=other)
