"""Rules for ``migrateFrom`` and ``migration``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity
from controller.spec.error_codes import Code
from controller.spec.rules.view import SPEC, Finding, pools_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.fleet import FleetDocument

_FROM = (*SPEC, "migrateFrom")
_ID_PARTS = 9


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the findings for the fields of a migration."""
    spec = document.spec
    if spec.migrate_from is None:
        if spec.migration is not None:
            words, remedy = (
                "`migration` needs `migrateFrom`",
                "add the id of the old set, or remove `migration`",
            )
            yield Finding(Code.MIGRATION, (*SPEC, "migration"), words, remedy, also=(_FROM,))
        return
    yield from _source(document, spec.migrate_from)
    others = {
        "autoscale": any(pool.autoscale for pool in pools_of(document))
        and "its metrics would not cover the old VMs",
        "quorum": spec.quorum and "Evenkeel cannot tell which old VMs vote",
        "identity": spec.identity and "the disks and addresses of old VMs are not taken over",
    }
    for field, why in others.items():
        if why:
            remedy = f"add `{field}` when the migration is complete and `migrateFrom` is removed"
            yield Finding(
                Code.MIGRATION, _FROM, f"`migrateFrom` cannot be used with `{field}`: {why}", remedy
            )
    if spec.update is None and any(
        pool.template and not pool.template.health for pool in pools_of(document)
    ):
        words = (
            "the template has no `health`, so an old VM is deallocated as soon as a new one runs"
        )
        yield Finding(
            Code.NO_HEALTH, _FROM, words, "add `template.health`", severity=Severity.WARNING
        )


def _source(document: FleetDocument, source: str) -> Iterator[Finding]:
    azure, parts = document.spec.azure, source.lower().split("/")
    own = [
        azure.resource_group.lower(),
        "virtualmachinescalesets",
        (azure.scale_set or document.metadata.name).lower(),
    ]
    if len(parts) != _ID_PARTS or (parts[3], parts[5], parts[6]) != (
        "resourcegroups",
        "providers",
        "microsoft.compute",
    ):
        words = "`migrateFrom` is not the id of a set of Microsoft.Compute in a resource group"
        yield Finding(
            Code.MIGRATION,
            _FROM,
            words,
            "copy the `id` that `az vmss show` or `az vm availability-set show` prints",
        )
    elif parts[2] != azure.subscription.lower():
        words = "the old set is in another subscription than the fleet"
        yield Finding(
            Code.MIGRATION,
            _FROM,
            words,
            "create the fleet in the subscription of the old set",
            also=((*SPEC, "azure"),),
        )
    elif [parts[4], *parts[7:]] == own:
        words = "the fleet's scale set would be the old set itself, which Azure cannot convert"
        yield Finding(
            Code.MIGRATION,
            _FROM,
            words,
            "set another name in `azure.scaleSet`",
            also=((*SPEC, "azure"),),
        )
