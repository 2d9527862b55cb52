"""Checks the metrics that specs name against those that the operator has defined."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from controller.engine.metric_sources.definition import SourceKind
from controller.sources.allowed_groups import refuse
from controller.spec.diagnostic import Diagnostic, Severity
from controller.spec.error_codes import Code

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

    from controller.engine.metric_sources.definition import MetricDefinition
    from controller.spec.compile import SpecSet
    from controller.spec.values import Autoscale, Fleet

    _Defined = Mapping[str, MetricDefinition]


def check_metrics(specs: SpecSet, defined: _Defined) -> SpecSet:
    """Turn specs into invalid ones if they name a metric that they may not use, or could never grow from 0."""
    refused = {
        fleet.source: found
        for fleet in specs.fleets_by_scale_set
        if (found := list(dict.fromkeys(_errors(fleet, defined))))
    }
    return refuse(specs, refused) if refused else specs


def refusal(fleet: Fleet, name: str, defined: _Defined) -> str | None:
    """Return why a fleet cannot use a metric, or None."""
    if name not in defined:
        return "it is not defined in the config file"
    return (
        None if defined[name].allows(fleet) else "the config file allows it only for other fleets"
    )


def idle_refusal(fleet: Fleet, name: str, defined: _Defined) -> str | None:
    """Return why a fleet cannot use a metric for ``scaleIn.idleFirst``, or None."""
    if why := refusal(fleet, name, defined):
        return why
    return None if defined[name].per_member else "it has no `perMember`, so no value for each VM"


def metric_warnings(fleets: Iterable[Fleet], defined: _Defined | None) -> list[str]:
    """Return what is doubtful about the metrics of valid specs. ``defined`` None: the config file has no metrics."""
    found: list[str] = []
    users: defaultdict[tuple[str, str], list[Fleet]] = defaultdict(list)
    for fleet in fleets:
        names = dict.fromkeys(one.name for rules in _rules_of(fleet) for one in rules.metrics)
        names |= dict.fromkeys(filter(None, [fleet.scale_in.idle_metric]))
        if names and defined is None:
            found.append(
                f"fleet {fleet.title}: its metrics ({', '.join(names)}) were not checked; "
                "name the operator's config file with --config"
            )
        found += _without_history(fleet, defined or {})
        for name in names:
            users[fleet.name, name].append(fleet)
    return found + [
        f"{len(several)} fleets are called {fleet}, and metric {name} gives them the same value; "
        "use {set} instead of {fleet} in its definition"
        for (fleet, name), several in users.items()
        if len(several) > 1 and _goes_by_name((defined or {}).get(name))
    ]


def has_history(definition: MetricDefinition) -> bool:
    """Whether the totals of past weeks can be read. For an average, the number of members at that time is unknown."""
    is_stored = definition.kind in {SourceKind.PROMETHEUS, SourceKind.AZURE_MONITOR}
    return is_stored and not definition.is_average


def _rules_of(fleet: Fleet) -> Iterator[Autoscale]:
    return (pool.autoscale for pool in fleet.pools if pool.autoscale)


def _goes_by_name(definition: MetricDefinition | None) -> bool:
    if definition is None or definition.per_member:
        return False
    return "fleet" in definition.placeholders and "set" not in definition.placeholders


def _without_history(fleet: Fleet, defined: _Defined) -> list[str]:
    names = (one.name for rules in _rules_of(fleet) if rules.learn_weeks for one in rules.metrics)
    return [
        f"fleet {fleet.title}: learnWeeks has no effect on metric {name}; "
        "files, programs and averages have no history"
        for name in dict.fromkeys(names)
        if name in defined and not has_history(defined[name])
    ]


def _errors(fleet: Fleet, defined: _Defined) -> Iterator[Diagnostic]:
    if (idle := fleet.scale_in.idle_metric) and (why := idle_refusal(fleet, idle, defined)):
        usable = {name: one for name, one in defined.items() if one.per_member}
        message = f"`idleFirst` cannot use the metric `{idle}`: {why}"
        yield _error(fleet, Code.METRIC, message, _allowed(fleet, usable))
    for rules in _rules_of(fleet):
        refused = {
            one.name: why for one in rules.metrics if (why := refusal(fleet, one.name, defined))
        }
        for name, why in refused.items():
            message = f"this spec cannot use the metric `{name}`: {why}"
            yield _error(fleet, Code.METRIC, message, _allowed(fleet, defined))
        if refused or rules.min_replicas or rules.schedules or not rules.metrics:
            continue
        if not any(defined[one.name].is_total for one in rules.metrics):
            message = "with `minReplicas: 0` this fleet would never grow again: its metrics are measured on its VMs"
            remedy = "add a metric that is a total, such as the length of a queue, or set `minReplicas: 1`"
            yield _error(fleet, Code.AUTOSCALE, message, remedy)


def _allowed(fleet: Fleet, defined: _Defined) -> str:
    names = [f"`{name}`" for name, one in defined.items() if one.allows(fleet)]
    if names:
        return f"allowed metrics: {', '.join(names)}"
    return "no metric is allowed; the operator defines them below `metrics` in the config file"


def _error(fleet: Fleet, code: Code, message: str, remedy: str) -> Diagnostic:
    file, _, line = fleet.source.rpartition(":")
    return Diagnostic(code, Severity.ERROR, message, file, int(line), 1, 1, help=remedy)
