"""Rules for VM sizes: names, families, and what the template requires."""

from __future__ import annotations

from dataclasses import replace
from difflib import get_close_matches
from functools import lru_cache
from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity
from controller.spec.error_codes import Code
from controller.spec.rules.view import PLACEMENT, Finding, PoolView, duplicates, pools_of
from controller.spec.yaml.nodes import format_path
from providers.limits import size_limits
from providers.sizes import bundled_sizes, parse_size, size_facts

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.capacity import Size
    from controller.spec.model.fleet import FleetDocument
    from controller.spec.model.template import Template
    from controller.spec.yaml.nodes import Path
    from providers.base import SizeFacts
    from providers.limits import SizeLimits

SPECIALTY_SERIES = frozenset("GHLMN")
"""Series without memory-preserving maintenance, which Azure supports only without fixed fault domains."""
ACCEPTED = "A, B, D, E and F"
MAX_SUGGESTED = 3
"""Number of malformed names per document for which a similar size is suggested. Each search takes 3 ms of CPU."""


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the findings for the sizes of each pool."""
    malformed = 0
    specialty = _specialty_refusal(document)
    for pool in pools_of(document):
        valid: list[SizeFacts] = []
        for index, size in enumerate(pool.sizes):
            facts = size_facts(size.name)
            if specialty is not None and _is_specialty(size.name, facts):
                yield replace(specialty, path=pool.at("sizes", index, "name"))
                continue
            finding = _name(pool, index, size, facts, suggest=malformed < MAX_SUGGESTED)
            if finding is not None:
                malformed += finding.code is Code.SIZE_MALFORMED
                yield finding
            elif facts is not None:
                valid.append(facts)
                yield from _features(pool, index, facts)
        yield from _size_list(pool, valid)


def _name(
    pool: PoolView, index: int, size: Size, facts: SizeFacts | None, *, suggest: bool
) -> Finding | None:
    path = pool.at("sizes", index, "name")
    parsed = parse_size(size.name)
    if parsed is None:
        nearest = _nearest(size.name) if suggest else ""
        return Finding(
            Code.SIZE_MALFORMED,
            path,
            f"`{size.name}` is not a valid VM size",
            f"did you mean `{nearest}`?" if nearest else "sizes have names like `Standard_D2s_v5`",
        )
    if facts is None:
        return Finding(
            Code.SIZE_UNKNOWN,
            path,
            f"the bundled catalog does not contain the VM size `{size.name}`",
            "check the name; the provider will reject it if it does not exist",
            severity=Severity.WARNING,
        )
    return None


def _is_specialty(name: str, facts: SizeFacts | None) -> bool:
    parsed = parse_size(name)
    is_series = parsed is not None and parsed.series.upper() in SPECIALTY_SERIES
    return is_series or (facts is not None and not facts.memory_preserving)


def _specialty_refusal(document: FleetDocument) -> Finding | None:
    """Return why sizes without memory-preserving maintenance cannot be used; None if they can."""
    note = "Sizes of the families G, H, L, M and N have no memory-preserving maintenance."
    if "SpecialtySizes" not in document.spec.azure.allow:
        return Finding(
            Code.SPECIALTY_SIZE,
            (),
            "VM sizes of the families G, H, L, M and N are not allowed by default",
            f"use a size of the families {ACCEPTED}, or add `SpecialtySizes` to `spec.azure.allow`",
            (note,),
            also=(("spec", "azure", "allow"),),
        )
    if isinstance(document.spec.placement.fault_domains, int):
        return Finding(
            Code.SPECIALTY_SIZE,
            (),
            "Azure does not support this VM size with a fixed number of fault domains",
            "use `zones`, or `faultDomains: max`",
            (note,),
            also=(PLACEMENT,),
        )
    return None


@lru_cache(maxsize=1024)
def _nearest(name: str) -> str:
    """Return the known size with the most similar name; empty if there is none.

    ``Standard_`` is ignored. That gives more weight to the differences and reduces the time to a
    third.
    """
    known = {_without_prefix(one): one for one in bundled_sizes()}
    similar = get_close_matches(_without_prefix(name), known, n=1, cutoff=0.7)
    facts = size_facts(known[similar[0]]) if similar else None
    return facts.name if facts is not None else ""


def _without_prefix(name: str) -> str:
    folded = name.lower()
    return folded.partition("_")[2] if folded.startswith("stand") else folded


def fits(pool: PoolView, facts: SizeFacts) -> bool:
    """Whether a size has all that the template and the Spot settings of a pool require."""
    return not any(_features(pool, 0, facts))


def _features(pool: PoolView, index: int, facts: SizeFacts) -> Iterator[Finding]:
    path = pool.at("sizes", index, "name")
    if pool.spot is not None and not facts.spot:
        yield Finding(
            Code.SIZE_NOT_SPOT,
            path,
            f"Azure does not offer {facts.name} as Spot",
            "remove the size, or remove `spot`",
            also=(pool.at("spot"),),
        )
    if pool.template is None:
        return
    for missing, needed in _needs(pool.template, facts):
        yield Finding(
            Code.SIZE_LACKS_FEATURE,
            path,
            f"{facts.name} does not support {missing}, which `{format_path(needed)}` requires",
            "use another size, or change the template",
            also=(pool.at("template", *needed),),
        )
    limits = size_limits(facts)
    for message, needed in _exceeded(pool.template, limits) if limits is not None else ():
        yield Finding(
            Code.SIZE_LACKS_FEATURE,
            path,
            f"{facts.name} {message}",
            "use another size, or change the template",
            also=(pool.at("template", *needed),),
        )


def _needs(template: Template, facts: SizeFacts) -> Iterator[tuple[str, Path]]:
    """Yield the first requirement of each kind that the size does not meet, with its path."""
    if not facts.accelerated_networking:
        asked: list[Path] = [("network",)] if template.network.accelerated_networking else []
        asked += [
            ("nics", index) for index, nic in enumerate(template.nics) if nic.accelerated_networking
        ]
        for place in asked[:1]:
            yield "accelerated networking", (*place, "acceleratedNetworking")
    if not facts.premium_storage:
        kinds: dict[Path, str | None] = {("osDisk",): template.os_disk.storage_account_type}
        kinds |= {
            ("dataDisks", index): disk.storage_account_type
            for index, disk in enumerate(template.data_disks)
        }
        premium = [place for place, kind in kinds.items() if (kind or "").startswith("Premium")]
        for place in premium[:1]:
            yield "premium storage", (*place, "storageAccountType")


def _exceeded(template: Template, limits: SizeLimits) -> Iterator[tuple[str, Path]]:
    """Yield what the template needs more of than the size has, with its path."""
    disks, interfaces = len(template.data_disks), 1 + len(template.nics)
    if disks > limits.data_disks:
        yield (
            f"supports {limits.data_disks} data disks, but the template has {disks}",
            ("dataDisks",),
        )
    if interfaces > limits.interfaces:
        message = (
            f"supports {limits.interfaces} network interfaces, but the template has {interfaces}"
        )
        yield message, ("nics",)
    ephemeral = template.os_disk.ephemeral
    if ephemeral is None:
        return
    rooms = {
        "CacheDisk": limits.cache_gib,
        "ResourceDisk": limits.temporary_gib,
        "NvmeDisk": limits.nvme_gib,
    }
    room = rooms[ephemeral.placement] if ephemeral.placement else max(rooms.values())
    where = f" on `{ephemeral.placement}`" if ephemeral.placement else ""
    if room < (template.os_disk.size_gib or 1):
        has = f"has only {room:,} GiB" if room else "has no local storage"
        yield f"{has}{where} for an ephemeral OS disk", ("osDisk",)


def _size_list(pool: PoolView, valid: list[SizeFacts]) -> Iterator[Finding]:
    names = [size.name for size in pool.sizes]
    for index, name in duplicates(names):
        yield Finding(
            Code.DUPLICATE_ENTRY,
            pool.at("sizes", index, "name"),
            f"`{name}` is listed twice in `sizes`",
            "remove one of the entries",
        )
    ranked = [size.rank is not None for size in pool.sizes]
    if any(ranked) and not all(ranked):
        yield Finding(
            Code.RANKS_MIXED,
            pool.at("sizes", ranked.index(False)),
            "other sizes have a `rank`, but this one does not",
            "set `rank` for all sizes, or for none",
        )
    architectures = {facts.architecture for facts in valid}
    if len(architectures) > 1:
        different = next(facts for facts in valid if facts.architecture != valid[0].architecture)
        index = [name.lower() for name in names].index(different.name.lower())
        yield Finding(
            Code.SIZES_DIFFER,
            pool.at("sizes", index, "name"),
            f"{different.name} is {different.architecture} and {valid[0].name} is "
            f"{valid[0].architecture}, so they cannot use the same image",
            "create a pool for each architecture, with its own image",
        )
