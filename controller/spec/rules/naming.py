"""Rules for `template.naming`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.error_codes import Code
from controller.spec.rules.view import SPEC, Finding, pools_of
from controller.spec.values import FLEET, SERIAL, SLOT, Naming

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.fleet import FleetDocument
    from controller.spec.model.template import Template
    from controller.spec.rules.view import PoolView

_MAX_PREFIX = 36
"""As long as the name of a fleet: the names of disks, NICs and addresses need the rest."""
_MAX_HOST = {"Linux": 63, "Windows": 15}
_NAME = ("metadata", "name")


def naming_of(document: FleetDocument) -> Naming | None:
    """Return the names of a fleet, which are those of its first pool; None if they are the usual ones."""
    spec = document.spec
    template = spec.pools[0].template if spec.pools else spec.template
    return _resolved(template, document.metadata.name)


def _resolved(template: Template | None, fleet: str) -> Naming | None:
    if template is None or template.naming is None:
        return None
    prefix = template.naming.vm.removesuffix(f"-{SERIAL}").replace(FLEET, fleet)
    host = (template.naming.host or "").replace(FLEET, fleet)
    return Naming(prefix, host) if host or prefix != fleet else None


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the findings for the names of each pool."""
    first = naming_of(document)
    for pool in pools_of(document):
        naming = _resolved(pool.template, document.metadata.name)
        if naming != first:
            yield Finding(
                Code.RESOURCE_NAME,
                pool.at("template", "naming"),
                "`naming` differs from that of the first pool",
                "write the same in all pools: they share the serial numbers, and VMs can move between them",
                also=((*SPEC, "pools", 0),),
            )
        elif naming is not None:
            yield from _vm(pool, naming)
            yield from _host(document, pool, naming)


def _vm(pool: PoolView, naming: Naming) -> Iterator[Finding]:
    if len(naming.prefix) > _MAX_PREFIX:
        yield Finding(
            Code.RESOURCE_NAME,
            pool.at("template", "naming", "vm"),
            f"VM names would begin with `{naming.prefix}`, which is longer than {_MAX_PREFIX} characters",
            "shorten the pattern",
            also=(_NAME,),
        )


def _host(document: FleetDocument, pool: PoolView, naming: Naming) -> Iterator[Finding]:
    if not naming.host or pool.template is None:
        return
    path, identity = pool.at("template", "naming", "host"), document.spec.identity
    is_kept = identity is not None and "hostName" in identity.keep
    if is_kept != (SLOT in naming.host):
        yield Finding(
            Code.RESOURCE_NAME,
            path,
            f"the host name has `{SLOT}` if, and only if, `identity.keep` has `hostName`",
            f"write `{SLOT if is_kept else SERIAL}`",
            also=((*SPEC, "identity"),),
        )
    system = pool.template.os
    host = naming.host_name(1, f"{pool.name}/{pool.replicas}".lstrip("/"))
    if len(host) > _MAX_HOST[system]:
        yield Finding(
            Code.RESOURCE_NAME,
            path,
            f"the host name `{host}` is longer than the {_MAX_HOST[system]} characters that {system} allows",
            "shorten the pattern",
            also=(_NAME,),
        )
