"""Rules for ``identity``: what slots cannot keep, and what does not work with one VM for each slot."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity
from controller.spec.error_codes import Code
from controller.spec.rules.naming import naming_of
from controller.spec.rules.view import PLACEMENT, SPEC, Finding, pools_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.control import SlotIdentity
    from controller.spec.model.fleet import FleetDocument, Spec
    from controller.spec.model.template import Template
    from controller.spec.rules.view import PoolView
    from controller.spec.yaml.nodes import Path

_IDENTITY: Path = (*SPEC, "identity")
_KEEP: Path = (*_IDENTITY, "keep")
_ONLY_INCREMENTAL = frozenset({"PremiumV2_LRS", "UltraSSD_LRS"})
_MAX_WINDOWS_NAME = 15
_MAX_PREFIX = 55
"""Azure allows 80 characters in the name of a disk, and ``-slot1000-lun63-copy9999`` is added."""


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the findings for a spec with ``identity``."""
    spec, identity = document.spec, document.spec.identity
    if identity is None:
        return
    yield from _other_blocks(spec)
    yield from _lost_zones(spec, identity)
    yield from _empty_slots(document, identity)
    for pool in pools_of(document):
        yield from _names(document, identity, pool)
        if pool.autoscale and pool.autoscale.warm:
            words = "a warm VM would need a slot, and a slot has only one VM"
            yield _error(pool.at("autoscale", "warm"), words, "remove `warm` or `identity`")
        if pool.template is not None:
            yield from _disks(identity, pool, pool.template)
            yield from _network(identity, pool, pool.template)


def _error(path: Path, message: str, remedy: str) -> Finding:
    return Finding(Code.IDENTITY, path, message, remedy, also=(_KEEP,))


def _other_blocks(spec: Spec) -> Iterator[Finding]:
    if spec.rebalance is not None:
        words = "`rebalance` creates the new VM first, and with `identity` a slot has only one VM"
        yield _error((*SPEC, "rebalance"), words, "remove `rebalance`")
    if spec.scale_in.remove:
        words = "with `identity`, a scale-in removes the highest slots"
        remedy = "remove the list; the command `replace` gives a slot a new VM"
        yield _error((*SPEC, "scaleIn", "remove"), words, remedy)
    if (
        spec.update
        and "max_surge" in spec.update.model_fields_set
        and spec.update.max_surge not in {0, "0%"}
    ):
        words = "with `identity`, the old VM is deleted first, so there are no additional VMs"
        remedy = "remove `maxSurge`; `maxUnavailable` sets how many VMs are replaced at a time"
        path = (*SPEC, "update", "maxSurge")
        yield Finding(Code.NO_EFFECT, path, words, remedy, severity=Severity.WARNING)


def _lost_zones(spec: Spec, identity: SlotIdentity) -> Iterator[Finding]:
    zones, path = spec.placement.zones or (), (*_IDENTITY, "lostZones")
    for index, zone in enumerate(identity.lost_zones):
        if zone not in zones:
            words = f"zone {zone} is not in `placement.zones`"
            remedy = (
                "name one of those zones; keep a lost zone in that list until its VMs have moved"
            )
            yield Finding(Code.IDENTITY, (*path, index), words, remedy, also=(PLACEMENT,))
    if (
        zones
        and identity.lost_zones
        and set(zones) <= {*identity.lost_zones, *spec.placement.exclude}
    ):
        words = "all zones are lost or excluded"
        yield Finding(
            Code.IDENTITY, path, words, "add a zone to `placement.zones`", also=(PLACEMENT,)
        )


def _empty_slots(document: FleetDocument, identity: SlotIdentity) -> Iterator[Finding]:
    pools = [pool.name for pool in pools_of(document)]
    for index, key in enumerate(identity.start_empty):
        pool, _, number = str(key).rpartition("/")
        if pool not in pools or not (number.isascii() and number.isdecimal() and number[0] != "0"):
            example = f"{pools[0]}/2" if pools and pools[0] else "2"
            yield Finding(
                Code.IDENTITY,
                (*_IDENTITY, "startEmpty", index),
                "the fleet has no such slot",
                f"write a slot as `get instances` shows it, such as `{example}`",
                also=((*SPEC, "pools"),),
            )


def _names(document: FleetDocument, identity: SlotIdentity, pool: PoolView) -> Iterator[Finding]:
    fleet = document.metadata.name
    prefix = "-".join(filter(None, (document.spec.azure.scale_set or fleet, pool.name)))
    if len(prefix) > _MAX_PREFIX:
        words = f"the names of disks and NICs would begin with `{prefix}`, which is longer than {_MAX_PREFIX} characters"
        yield _error(_IDENTITY, words, "shorten the name of the scale set or of the pool")
    naming = naming_of(document)
    if naming and naming.host:
        return
    host = "-".join(
        filter(None, (naming.prefix if naming else fleet, pool.name, str(pool.replicas)))
    )
    is_windows = pool.template is not None and pool.template.os == "Windows"
    if is_windows and "hostName" in identity.keep and len(host) > _MAX_WINDOWS_NAME:
        words = f"the host name `{host}` is longer than the {_MAX_WINDOWS_NAME} characters that Windows allows"
        yield _error(_IDENTITY, words, "shorten the names, or leave `hostName` out of `keep`")


def _disks(identity: SlotIdentity, pool: PoolView, template: Template) -> Iterator[Finding]:
    keeps = "dataDisks" in identity.keep
    if "address" not in identity.keep and not (keeps and template.data_disks):
        words = "a slot needs a data disk or an address: only these keep Azure from creating a second VM in it"
        yield _error(
            _KEEP, words, "keep `address`, or keep `dataDisks` and add one to the template"
        )
    if not keeps:
        return
    storage = template.overlay.get("storageProfile")
    if isinstance(storage, dict) and "dataDisks" in storage:
        path = pool.at("template", "overlay", "storageProfile", "dataDisks")
        yield _error(
            path, "`identity` cannot keep the disks of an overlay", "use `template.dataDisks`"
        )
    for index, disk in enumerate(template.data_disks):
        path = pool.at("template", "dataDisks", index)
        if disk.storage_account_type is None:
            words = (
                "a disk that is kept has no default type, because later VMs may have other sizes"
            )
            yield _error(path, words, "add `storageAccountType`, such as `Premium_LRS`")
        if disk.create_option == "FromImage":
            words = "a disk that is kept is created before its VM, so it cannot come from the image"
            yield _error((*path, "createOption"), words, "use `Empty`, or `Copy` with a snapshot")
        if identity.other_zone == "Snapshot" and disk.storage_account_type in _ONLY_INCREMENTAL:
            words = f"`otherZone: Snapshot` needs full snapshots, which {disk.storage_account_type} does not have"
            yield _error(
                (*path, "storageAccountType"), words, "use another type, or remove `otherZone`"
            )


def _network(identity: SlotIdentity, pool: PoolView, template: Template) -> Iterator[Finding]:
    if "address" not in identity.keep:
        return
    without = "or leave `address` out of `identity.keep`"
    if "networkProfile" in template.overlay:
        words = "`identity` cannot keep the NICs of an overlay"
        path = pool.at("template", "overlay", "networkProfile")
        yield _error(path, words, f"use `template.network`, {without}")
    paths = [("network",), *(("nics", index) for index in range(len(template.nics)))]
    for where, interface in zip(paths, (template.network, *template.nics), strict=True):
        if interface.public_ip is not None:
            words = "`identity` keeps private addresses only"
            path = pool.at("template", *where, "publicIp")
            yield _error(path, words, f"use a load balancer or NAT gateway, {without}")
