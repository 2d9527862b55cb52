"""The evidence bundle of one pass: what a change was based on."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from datetime import datetime
from functools import cache
from typing import TYPE_CHECKING

from controller.formats.bundle import bundle_files
from controller.formats.documents.observation import observation_document
from controller.formats.documents.plan_document import plan_document
from controller.formats.redact import ByName
from controller.formats.text import time_text
from controller.spec.values import Pool
from controller.spec.yaml.secrets import MASK

if TYPE_CHECKING:
    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet
    from providers.base import Document, Json

FORMAT_VERSION = "1.0"
_MASKED = frozenset({"settings", "approval"})
"""Settings of extensions can contain scripts with secrets. Redaction finds the keys of other secrets."""


def change_bundle(
    fleet: Fleet, observed: Observed, plan: Plan, versions: Document
) -> dict[str, bytes]:
    """Return the files of the bundle by name, without secrets. ``spec`` has the validated spec with its defaults."""
    locks: Json = None
    if observed.locks is not None:
        locks = [{"level": str(one.level), "scope": one.scope} for one in observed.locks]
    documents: dict[str, Document] = {
        "spec": ByName({fleet.title: _plain(dataclasses.replace(fleet, controller=None))}),
        "observation": observation_document(
            observed.observed_at, {fleet.title: observed}, specs=[fleet]
        ),
        "locks": ByName({fleet.title: locks}),
        "plan": plan_document([plan], {}),
        "versions": versions,
    }
    about: Document = {
        "formatVersion": FORMAT_VERSION,
        "observedAt": time_text(observed.observed_at),
        "scaleSet": fleet.ref.id,
        "plan": plan.hash,
    }
    return bundle_files(documents, about)


def _plain(value: object) -> Json:
    if value is None or isinstance(value, bool | int | float):
        return value
    if isinstance(value, str):
        return str(value)
    if dataclasses.is_dataclass(value):
        fields = {
            _camel_case(one.name): getattr(value, one.name) for one in dataclasses.fields(value)
        }
        value = fields | _count_keys(value) if isinstance(value, Pool) else fields
    if isinstance(value, Mapping):
        return {
            str(key): MASK if key in _MASKED and part else _plain(part)
            for key, part in value.items()
        }
    if isinstance(value, set | frozenset):
        return sorted(map(str, value))
    if isinstance(value, list | tuple):
        return [_plain(part) for part in value]
    return time_text(value) if isinstance(value, datetime) else str(value)


def _count_keys(pool: Pool) -> dict[str, int | None]:
    """Return the keys in which version 0.2.0 has described the count of a pool."""
    wanted = pool.wanted
    is_scaled = pool.autoscale is not None or wanted.override is not None
    return {
        "replicas": pool.count,
        "specReplicas": pool.replicas if is_scaled else None,
        "scaledFrom": wanted.left if is_scaled else 0,
        "withheld": wanted.total - pool.count,
    }


@cache
def _camel_case(name: str) -> str:
    first, *others = name.split("_")
    return first + "".join(one.capitalize() for one in others)
