"""What a pass uses besides the cloud: the operator's hooks and metrics, and the store of earlier templates."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from datetime import datetime

    from controller.core.model.hooks import HookAnswer, HookCall
    from controller.core.model.metric_samples import Series
    from controller.core.model.prices import Prices
    from controller.core.model.spot_notices import Notices
    from controller.engine.audit.history_store import HistoryStore
    from controller.engine.observe.cost import CostKeeper
    from controller.engine.observe.lookups import Lookups
    from controller.engine.observe.waves import WaveReader
    from controller.spec.values import Fleet, Pool, PoolVersion
    from providers.base import ScaleSetRef

type KnownVersions = dict[tuple[str, str, str], tuple[tuple[str, ...] | None, datetime]]
"""The versions of each image by subscription, region and image, and when they were read."""


class HookRunner(Protocol):
    """Calls hooks."""

    async def call(self, fleet: Fleet, calls: Sequence[HookCall]) -> tuple[HookAnswer, ...]:
        """Make the calls in parallel, and return the answers. Any but an ``Admit`` call may be postponed, and has none. Raises nothing."""
        ...


class TemplateStore(Protocol):
    """Keeps the templates and sizes that the pools of a fleet had before, for rollbacks. They may contain secrets."""

    async def read(self, ref: ScaleSetRef) -> tuple[PoolVersion, ...]:
        """Return what was written last; nothing if nothing was. Raises ``ProviderError`` if that is unknown."""
        ...

    async def write(self, ref: ScaleSetRef, versions: Sequence[PoolVersion]) -> None:
        """Replace what is stored, as a whole or not at all. Raises ``ProviderError``."""
        ...


class SampleSource(Protocol):
    """Has the latest values of metrics."""

    def samples(self, fleet: Fleet, pool: Pool, /) -> Mapping[str, Series]:
        """Return what has been read for a pool, by the name of the metric. It reads nothing, and raises nothing."""
        ...


class NoSamples:
    """The source of a daemon without metrics, whose fleets can still follow schedules."""

    def samples(self, _fleet: Fleet, _pool: Pool, /) -> Mapping[str, Series]:
        """Return no metric."""
        return {}


def _no_suggestion() -> None:
    return None


@dataclass(frozen=True, slots=True)
class Services:
    """Without ``hooks``, none is called. Without ``templates``, only this process remembers earlier ones.

    Only a daemon has ``samples``. Without them, pools with ``autoscale`` keep the count in ``evenkeel-replicas``.
    ``suggested_wait`` returns the ``Retry-After`` of the last change that the cloud has accepted, if it sends one.
    Without ``costs``, there are no budgets and no paid sizes.
    Without ``waves``, fleets roll out independently. Without ``image_versions``, each pass reads those that it needs.
    Only processes with leases in Blob Storage have a ``history`` that they share.
    Without ``lookups``, passes give no early warnings.
    ``new_fallbacks`` describes each fallback that the provider has used, once in a process.
    """

    hooks: HookRunner | None = None
    templates: TemplateStore | None = None
    samples: SampleSource | None = None
    prices: Prices | None = None
    suggested_wait: Callable[[], float | None] = _no_suggestion
    waves: WaveReader | None = None
    costs: CostKeeper | None = None
    notices: Callable[[Fleet], Notices | None] | None = None
    image_versions: KnownVersions | None = None
    lookups: Lookups | None = None
    history: HistoryStore | None = None
    new_fallbacks: Callable[[], tuple[str, ...]] = tuple


NO_SERVICES = Services()

if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
