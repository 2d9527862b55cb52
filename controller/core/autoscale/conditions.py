"""The conditions ``ScalingActive`` and ``ScalingLimited``, as in Kubernetes. Only fleets with ``autoscale`` have them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.conditions import ACTIVE, LIMITED, Condition, ConditionStatus
from controller.core.model.phrases import of_pool

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.autoscale.decision import Decision
    from controller.spec.values import Fleet

NOT_DECIDED = "NotDecided"


def scaling_conditions(
    fleet: Fleet | None, decisions: Mapping[str, Decision], why: str
) -> tuple[Condition, ...]:
    """Return the conditions after these decisions, by pool name. ``why`` explains it if there are none."""
    pools = [one.name for one in fleet.pools if one.autoscale] if fleet else []
    if not pools:
        return ()
    own = {name: decisions[name] for name in pools if name in decisions}
    if not own:
        unknown = ConditionStatus.UNKNOWN
        return tuple(Condition(name, unknown, NOT_DECIDED, why) for name in (ACTIVE, LIMITED))
    return _active(own), _limited(own)


def _active(decisions: Mapping[str, Decision]) -> Condition:
    missing = [(pool, need) for pool, one in decisions.items() for need in one.missing]
    if not missing:
        names = ", ".join(
            dict.fromkeys(need.name for one in decisions.values() for need in one.needs)
        )
        if names:
            return Condition(ACTIVE, ConditionStatus.TRUE, "MetricsRead", f"following {names}")
        return Condition(ACTIVE, ConditionStatus.TRUE, "NoMetrics", "the spec names no metric")
    words = "; ".join(
        of_pool(pool, f"{one.name} is missing: {one.missing}") for pool, one in missing
    )
    if all(one.is_pending for _, one in missing):
        return Condition(ACTIVE, ConditionStatus.UNKNOWN, "MetricPending", words)
    return Condition(ACTIVE, ConditionStatus.FALSE, "MetricMissing", words)


def _limited(decisions: Mapping[str, Decision]) -> Condition:
    limited = [
        of_pool(pool, f"{one.wanted} VMs are needed, but maxReplicas is {one.count}")
        for pool, one in decisions.items()
        if one.is_limited
    ]
    if limited:
        return Condition(LIMITED, ConditionStatus.TRUE, "TooManyReplicas", "; ".join(limited))
    return Condition(LIMITED, ConditionStatus.FALSE, "WithinRange", "maxReplicas is sufficient")
