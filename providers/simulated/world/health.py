"""The health of the application on a VM. It depends only on the scenario, the time and the VM's past operations."""

from __future__ import annotations

import base64
import json
from dataclasses import replace
from typing import TYPE_CHECKING

from providers.base import Health, PowerOperation
from providers.documents import mapping_in
from providers.simulated.world import error_texts, extensions, images
from providers.simulated.world.lifecycle import INSTALL_PATCHES, NEW_HOST, Phase
from providers.simulated.world.records import PlannedFailure
from providers.simulated.world.scenario import Cure, TemplateOutcome

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from providers.simulated.world.records import InstanceRecord
    from providers.simulated.world.scenario import BadTemplate, HealthFault, Scenario

_BOOTS = frozenset({*PowerOperation, INSTALL_PATCHES})
"""After each of these operations, a VM that runs again has booted."""

_CURES: Mapping[Cure | None, frozenset[str]] = {
    None: frozenset(),
    Cure.RESTART: _BOOTS,
    Cure.REDEPLOY: NEW_HOST,
    Cure.REIMAGE: frozenset({PowerOperation.REIMAGE}),
}


def of(record: InstanceRecord, scenario: Scenario, now: float) -> Health:
    """What the application on a running VM reports, whether or not an extension shows it."""
    if now < record.created_at + scenario.startup:
        return Health.INITIALIZING
    if any(_affects(fault, record, now) for fault in scenario.unhealthy):
        return Health.UNHEALTHY
    for bad in _bad_templates(record, scenario, now):
        is_late = bad.outcome is TemplateOutcome.BECOMES_UNHEALTHY
        if not is_late or now >= _configured_at(record) + bad.after:
            return Health.UNHEALTHY
    return record.health


def with_custom_data(
    record: InstanceRecord, document: Mapping[str, object], scenario: Scenario
) -> InstanceRecord:
    """Note which bad templates match the custom data of a new VM, because that is not stored."""
    if not scenario.bad_templates:
        return record
    text = _decoded(mapping_in(document, "osProfile").get("customData"))
    found = (one.contains for one in scenario.bad_templates)
    return replace(record, custom_data_contains=tuple(one for one in found if one and one in text))


def provisioning_failure(
    record: InstanceRecord, scenario: Scenario, now: float
) -> PlannedFailure | None:
    """How the creation of a VM fails because of its template, or None."""
    outcomes = {bad.outcome for bad in _bad_templates(record, scenario, now)}
    if TemplateOutcome.PROVISIONING_FAILS not in outcomes:
        return None
    problem = error_texts.os_provisioning_failed(record.name)
    return PlannedFailure(Phase.PROVISIONING_OS, Phase.DEGRADED, problem)


def _affects(fault: HealthFault, record: InstanceRecord, now: float) -> bool:
    named = fault.instance is None or fault.instance.casefold() == record.name.casefold()
    if not (named and fault.zone in {None, record.zone} and fault.since <= now < fault.until):
        return False
    done = [one.operation for one in record.operations if one.at >= fault.since]
    if fault.after_restart:
        if not done:
            return False
        done = done[1:]
    return _CURES[fault.cured_by].isdisjoint(done)


def _bad_templates(record: InstanceRecord, scenario: Scenario, now: float) -> Iterator[BadTemplate]:
    for bad in scenario.bad_templates:
        if (
            bad.since <= now < bad.until
            and (bad.image is None or bad.image.lower() in _image_names(record))
            and (bad.contains is None or _contains(record, bad.contains, now))
        ):
            yield bad


def _image_names(record: InstanceRecord) -> set[str]:
    image = images.image_of(record.document)
    if image is None:
        return set()
    name, version = image.name, record.image_version
    versioned = (version, f"{name}:{version}", f"{name}/versions/{version}") if version else ()
    return {one.lower() for one in (name, *versioned)}


def _contains(record: InstanceRecord, text: str, now: float) -> bool:
    installed = [[one.name, one.properties] for one in extensions.present(record, now)]
    return (
        text in record.custom_data_contains
        or text in _decoded(record.document.get("userData"))
        or text in json.dumps([record.size, dict(record.document), installed], ensure_ascii=False)
    )


def _configured_at(record: InstanceRecord) -> float:
    """When the VM was created or last changed in place."""
    changes = (one.due for one in record.extensions if one.again)
    return max(record.created_at, record.updating_until, *changes)


def _decoded(payload: object) -> str:
    try:
        return base64.b64decode(str(payload or "")).decode(errors="replace")
    except ValueError:
        return ""
