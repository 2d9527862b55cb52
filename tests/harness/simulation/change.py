"""Data for the invariants: a change that was sent, and what its process had observed."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from providers.base import ScaleSetRef, SingleDelete

if TYPE_CHECKING:
    from tests.harness.simulation.audit_evidence import Intent


@dataclass(eq=False, slots=True)
class Change:
    """One change, from its request to its arrival in the region.

    ``wanted`` are the VMs of each pool. ``active``, ``running``, ``true_counts`` and the ``pools`` of the VMs are those of the time when the
    process decided to send it. A request may arrive minutes later, when other VMs run and the process has started another pass.
    """

    verb: str
    ref: ScaleSetRef
    names: tuple[str, ...]
    etag: str | None = None
    request: object = None
    intent: Intent | None = None
    wanted: dict[str, int] = field(default_factory=dict)
    pools: dict[str, str] = field(default_factory=dict)
    fenced_at: float = 0.0
    active: frozenset[str] = frozenset()
    running: frozenset[str] = frozenset()
    kept_drained: frozenset[str] = frozenset()
    """The VMs that a person has drained: they got no connections then, nor would they if they stayed."""
    true_counts: tuple[tuple[int, int], ...] = ()

    @property
    def deletes(self) -> bool:
        """Whether the change deletes VMs."""
        return self.verb == "delete" or (
            self.verb == "operate" and isinstance(self.request, SingleDelete)
        )


@dataclass(slots=True)
class FleetView:
    """What one process has observed of one fleet, and when.

    ``read_by_name`` is the time of each VM's last read by name, and whether the VM was ours. ``true_counts`` are the
    running and the existing VMs at each observation of the pass; empty if observations can be outdated. ``freeze`` is
    the time and reason of the last reported freeze; the reason is empty if the fleet is not frozen. ``pass_ended_at``
    is the end of the previous pass.
    """

    read_by_name: dict[str, tuple[float, bool]] = field(default_factory=dict)
    locks_at: float = -1.0
    locks_known: bool = False
    counted_at: float = -1e9
    counted: frozenset[str] = frozenset()
    pass_started_at: float = 0.0
    true_counts: list[tuple[int, int]] = field(default_factory=list)
    freeze: tuple[float, str] = (float("inf"), "")
    pass_ended_at: float = 0.0
