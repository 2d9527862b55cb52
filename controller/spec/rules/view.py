"""Input and output of the rules."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from controller.spec.error_codes import Code
    from controller.spec.model.autoscale import Autoscale
    from controller.spec.model.capacity import Pool, Size, SizeRequirements, Spot
    from controller.spec.model.fleet import FleetDocument, Spec
    from controller.spec.model.template import Template
    from controller.spec.yaml.nodes import Path

SPEC: Path = ("spec",)
PLACEMENT: Path = ("spec", "placement")


@dataclass(frozen=True, slots=True)
class Finding:
    """A violated rule. ``also`` are other fields it depends on; ``at_key`` reports it at the key, not the value.

    ``see`` is a field that it conflicts with, whose line is named in a note.
    """

    code: Code
    path: Path
    message: str
    remedy: str = ""
    notes: tuple[str, ...] = ()
    severity: Severity = Severity.ERROR
    also: tuple[Path, ...] = ()
    at_key: bool = False
    see: Path = ()


@dataclass(frozen=True, slots=True)
class PoolView:
    """A pool, or a fleet without ``pools``. ``path`` is the mapping that has its fields.

    With ``autoscale``, ``replicas`` is the highest number of VMs. It includes the ``spare`` ones.
    """

    path: Path
    name: str
    replicas: int
    sizes: tuple[Size, ...]
    spot: Spot | None
    template: Template | None
    autoscale: Autoscale | None = None
    requirements: SizeRequirements | None = None
    """What the spec has in place of ``sizes``."""
    spare: int = 0

    def at(self, *steps: str | int) -> Path:
        """Return the path of a field of this pool."""
        return (*self.path, *steps)


def pools_of(document: FleetDocument) -> tuple[PoolView, ...]:
    """Return the pools of a fleet. A fleet without ``pools`` is one pool with an empty name."""
    spec = document.spec
    if spec.pools is None:
        return (_view(SPEC, "", spec, spec),)
    return tuple(
        _view(("spec", "pools", index), pool.name, pool, spec)
        for index, pool in enumerate(spec.pools)
    )


def _view(path: Path, name: str, pool: Pool | Spec, spec: Spec) -> PoolView:
    replicas = pool.autoscale.max_replicas if pool.autoscale else pool.replicas or 0
    others = len(set(spec.placement.zones or ())) - 1
    # The other zones together hold the replicas, and one more zone holds as many as the fullest of them.
    spare = -(-replicas // others) if spec.spare and others > 0 and not pool.autoscale else 0
    return PoolView(
        path,
        name,
        replicas + spare,
        pool.sizes if isinstance(pool.sizes, tuple) else (),
        pool.spot,
        pool.template,
        pool.autoscale,
        None if isinstance(pool.sizes, tuple) else pool.sizes,
        spare,
    )


def templates_of(document: FleetDocument) -> Iterator[tuple[Path, Template]]:
    """Yield each template with its path."""
    for pool in pools_of(document):
        if pool.template is not None:
            yield pool.at("template"), pool.template


def duplicates(values: Iterable[str | int]) -> Iterator[tuple[int, str | int]]:
    """Yield each entry that is already in the list, with its index. Case is ignored."""
    seen: set[str] = set()
    for index, value in enumerate(values):
        folded = str(value).lower()
        if folded in seen:
            yield index, value
        seen.add(folded)
