"""Rules across fields, and rules based on facts about sizes and regions.

Each rule gets a document whose fields are valid on their own; invalid fields have been removed.
Findings that depend on a removed field are dropped by ``controller.spec.validate``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.rules import (
    data_loss,
    disks,
    features,
    fleet,
    guest,
    maintenance,
    network,
    overlay,
    placement,
    quorum,
    sizes,
    spot,
    update,
    windows,
    without_effect,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.fleet import FleetDocument
    from controller.spec.rules.view import Finding

_MODULES = (
    fleet,
    placement,
    quorum,
    features,
    sizes,
    spot,
    disks,
    network,
    guest,
    overlay,
    update,
    windows,
    maintenance,
    data_loss,
    without_effect,
)


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the findings of all rules."""
    for module in _MODULES:
        yield from module.findings(document)
