"""Rules for ``dataCollectionRules`` and ``backup``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity
from controller.spec.error_codes import Code
from controller.spec.rules.view import SPEC, Finding, duplicates, pools_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.fleet import FleetDocument


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield an error for a rule that is listed twice, and a warning for backups of VMs that come and go."""
    spec, pools = document.spec, pools_of(document)
    for index, _ in duplicates(spec.data_collection_rules):
        yield Finding(
            Code.DUPLICATE_ENTRY,
            (*SPEC, "dataCollectionRules", index),
            "duplicate entry in `dataCollectionRules`",
            "remove one of the entries",
        )
    causes = {
        "`spot`": any(pool.spot for pool in pools),
        "`autoscale`": any(pool.autoscale for pool in pools),
        "`update`": spec.update is not None and spec.update.type == "RollingUpdate",
    }
    if spec.backup and any(causes.values()):
        named = " and ".join(name for name, is_set in causes.items() if is_set)
        yield Finding(
            Code.BACKUPS_PILE_UP,
            (*SPEC, "backup"),
            f"VMs are deleted regularly because of {named}, and each leaves backups in the vault, which Azure bills",
            "delete the backups of deleted VMs from time to time; Evenkeel never does",
            severity=Severity.WARNING,
            at_key=True,
        )
