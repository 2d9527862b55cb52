"""The text of ``describe``: all sections of one fleet. A message that is printed in one section is only referred to in others."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.cli.config.loaded_fleets import paths_to_reconcile
from controller.cli.output.columns import pad, print_columns
from controller.cli.output.history_text import problem_lines
from controller.cli.output.plan_text import approval_lines, disruption_lines, instance_lines
from controller.cli.output.screen import Paint
from controller.cli.output.suggested_command import suggested_command
from controller.cli.output.zone_picture import current_rows, draw
from controller.core.model.conditions import ConditionStatus
from controller.core.model.events import EventReason
from controller.core.protection.suspension import describe_pause
from controller.core.rollout.rollout_notes import describe_all
from controller.core.status.observed_events import failure_text, observed_events
from controller.formats.views import cost as costs
from controller.formats.views.age import age
from controller.formats.views.error_explanations import explain_failure
from controller.formats.views.fleet_view import fleet_facts
from controller.formats.views.phrases import counted
from controller.formats.views.plan_rows import (
    PlanView,
    blocked_sentences,
    has_later_changes,
    rows_of,
    spread_sentence,
)
from controller.formats.views.remedies import fleet_remedy
from controller.formats.views.scaling_sentences import headline, sentences, warnings
from controller.formats.views.tables import table
from controller.spec.values import Autoscale

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.cli.output.screen import Screen
    from controller.core.model.conditions import Condition
    from controller.core.model.prices import PlanCost
    from controller.formats.views.fleet_view import FleetView
    from controller.spec.values import Fleet, Pool, WantedCount
    from providers.base import Instance

MAX_INSTANCES = 20
"""More instances are only counted; ``get instances`` lists them all."""

MAX_DELETIONS = 5
"""Deleted VMs among the events; ``get events`` lists more."""

type Section = tuple[str, list[str]]
"""A heading and the lines below it."""


def describe_text(fleet_view: FleetView, screen: Screen) -> str:
    """Return all sections of a fleet."""
    file = fleet_view.observed_fleet.fleet.source.rpartition(":")[0]
    sections = sections_of(
        fleet_view,
        screen,
        all_instances=suggested_command("get", "vms", fleet_view.plan.fleet),
        command=suggested_command("reconcile", *paths_to_reconcile(file)),
    )
    events: Section = ("Events", _events(fleet_view, screen))
    return page(fleet_view.plan.fleet, [*sections, events], screen)


def page(name: str, sections: Sequence[Section], screen: Screen, *, notice: str = "") -> str:
    """Join sections, with an important notice at the top."""
    blocks = [
        "\n".join([screen.paint(f"{title}:", Paint.STRONG), *lines]) for title, lines in sections
    ]
    return f"Name: {name}\n\n{notice}" + "\n\n".join(blocks) + "\n"


def sections_of(
    fleet_view: FleetView,
    screen: Screen,
    *,
    all_instances: str,
    frozen: str = "",
    command: str = "",
) -> tuple[Section, ...]:
    """Return all sections except events.

    ``all_instances`` is the command that lists them. ``frozen`` is the reason why the daemon does not change the fleet, if
    it was printed above. ``command`` can approve a plan with ``--approve``.
    """
    plan = fleet_view.plan
    printed = {frozen: "see above"} | {one.detail: "see Blocked" for one in plan.blocked}
    if plan.approval and not plan.approval.given:
        printed[plan.approval.why] = "see Blocked"
    if fleet_view.observed_fleet.fleet.suspended and not frozen:
        printed[describe_pause(fleet_view.observed_fleet.fleet)] = "see Blocked"
    work = disruption_lines(PlanView(plan, fleet_view.observed_fleet), screen)
    now = fleet_view.observed_fleet.observed.observed_at
    problems = problem_lines(fleet_view.status.problems, now, screen)
    scaling = scaling_lines(fleet_view, screen, "  ")
    return (
        ("Spec", _spec(fleet_view.observed_fleet.fleet, fleet_view.plan.counts, screen)),
        ("Status", _status(fleet_view, screen, frozen=bool(frozen))),
        *([(f"Scaling{fleet_view.last_seen}", scaling)] if scaling else []),
        *([(f"Problems{fleet_view.last_seen}", problems)] if problems else []),
        ("Conditions", condition_lines(_conditions(fleet_view), screen, printed)),
        (
            "SLA",
            [screen.wrap(fleet_view.status.sla.words + fleet_view.last_seen, "    ", first="  ")],
        ),
        ("Blocked", _blocked(fleet_view, screen, command, frozen=bool(frozen))),
        ("Plan", _plan(fleet_view, screen, printed)),
        *([("Work on VMs", work)] if work else []),
        *([("Cost", _cost(plan.cost, screen))] if plan.cost else []),
        ("VMs", _instances(fleet_view, screen, all_instances)),
    )


def scaling_lines(fleet_view: FleetView, screen: Screen, indent: str = "") -> list[str]:
    """Say why each pool with ``autoscale`` or an override has its count."""
    lines = []
    for one in fleet_view.scaling:
        inner = indent + ("  " if one.pool else "")
        lines.append(screen.wrap(headline(one), f"{indent}  ", first=indent))
        lines += [screen.wrap(text, f"{inner}  ", first=inner) for text in sentences(one)]
        lines += [screen.wrap(text, f"{inner}  ", first=f"{inner}! ") for text in warnings(one)]
    return lines


def _cost(cost: PlanCost, screen: Screen) -> list[str]:
    sentences = (*costs.cost_sentences(cost), *costs.total_sentences([cost]))
    return [screen.wrap(one, "    ", first="  ") for one in sentences]


def condition_lines(
    conditions: Sequence[Condition], screen: Screen, printed: Mapping[str, str]
) -> list[str]:
    """Return conditions as a table. ``printed`` has texts from elsewhere, and what to print instead of them."""
    rows = [("TYPE", "STATUS", "REASON", "MESSAGE")]
    rows += [(one.type, one.status, one.reason, refer(one.message, printed)) for one in conditions]
    return (
        _indented(
            print_columns(
                rows, width=screen.table_width - 2, fold=True, invocation=screen.invocation
            )
        )
        if conditions
        else []
    )


def refer(message: str, printed: Mapping[str, str]) -> str:
    """Return the message, or the reference to a text that contains it already."""
    return next((place for text, place in printed.items() if text and text in message), message)


def pairs(lines: Sequence[tuple[str, str]], screen: Screen) -> list[str]:
    """Return aligned lines of a label and a value; empty values are left out."""
    shown = [(label, value) for label, value in lines if value]
    width = max((len(label) for label, _ in shown), default=0) + 1
    indent = " " * (width + 4)
    return [
        screen.wrap(value, indent, first=f"  {pad(label + ':', width)}  ") for label, value in shown
    ]


def placement_words(fleet: Fleet) -> str:
    """Describe the placement in the spec."""
    placement = fleet.placement
    if placement.zones:
        domains = f"zones {', '.join(placement.zones)}"
    elif placement.fault_domains > 1:
        domains = f"{placement.fault_domains} fault domains"
    else:
        return "fault domains chosen by Azure (maximum spreading)"
    without = f" without {', '.join(sorted(placement.excluded))}" if placement.excluded else ""
    return f"{domains}{without}; maxSkew {placement.max_skew}, {placement.when_unsatisfiable}"


def _spec(fleet: Fleet, counts: Mapping[str, WantedCount], screen: Screen) -> list[str]:
    ref = fleet.ref
    lines = [
        ("source", fleet.source),
        ("scale set", f"{ref.resource_group}/{ref.name} in {ref.location}"),
        ("subscription", ref.subscription),
        ("replicas", _replicas(fleet.pools)),
        *(
            (f"count of {name}" if name else "count", _stages(wanted))
            for name, wanted in counts.items()
        ),
        ("placement", placement_words(fleet)),
    ]
    for pool in fleet.pools:
        label = f"pool {pool.name}" if pool.name else "sizes"
        lines.append((label, _pool_words(pool)))
        lines.append(("Spot" if not pool.name else "", _spot_words(pool)))
    return pairs(lines, screen)


def _replicas(pools: Sequence[Pool]) -> str:
    """Return the number in the spec, or the range that ``autoscale`` allows."""
    rules = [one.autoscale or Autoscale.fixed(one.replicas) for one in pools]
    least, most = sum(one.min_replicas for one in rules), sum(one.max_replicas for one in rules)
    if spare := sum(one.spare for one in pools):
        return f"{most - spare} and {spare} spare"
    return str(most) if least == most else f"{least} to {most}"


def _stages(wanted: WantedCount) -> str:
    """Name the stages that have changed the number of VMs of a pool; empty if none has."""
    stages = (
        (wanted.override, "by an override"),
        (wanted.total, "with spare VMs"),
        (wanted.share, "for now in the migration"),
        (wanted.affordable, "within the cost limit"),
    )
    last, changes = wanted.written, []
    for number, words in stages:
        if number is not None and number != last:
            last = number
            changes.append(f"{number} {words}")
    return ", ".join((str(wanted.written), *changes)) if changes else ""


def _pool_words(pool: Pool) -> str:
    sizes = ", ".join(choice.name for choice in pool.sizes)
    return f"{_replicas([pool])} replicas of {sizes}" if pool.name else sizes


def _spot_words(pool: Pool) -> str:
    spot = pool.spot
    if spot is None:
        return ""
    return (
        f"the first {spot.base_regular} Regular, of the others {spot.regular_percentage_above_base} % "
        f"Regular; eviction policy {spot.eviction_policy}"
    )


def _conditions(fleet_view: FleetView) -> Sequence[Condition]:
    """Return the conditions without the progress of rollouts, which is a note of the plan."""
    rollout = describe_all(fleet_view.plan)
    if not rollout:
        return fleet_view.conditions
    return [
        replace(one, message=one.message.replace(rollout, "rollout: see Plan"))
        for one in fleet_view.conditions
    ]


def _status(fleet_view: FleetView, screen: Screen, *, frozen: bool) -> list[str]:
    suspended = " (suspended)" if fleet_view.observed_fleet.fleet.suspended else ""
    lines = pairs(
        [
            ("status", "Frozen" if frozen else fleet_view.summary + suspended),
            ("VMs", fleet_facts(fleet_view).words + fleet_view.last_seen),
            ("to do", "" if frozen else _remedy(fleet_view)),
            ("spread", spread_sentence(fleet_view.plan.spread)),
        ],
        screen,
    )
    return lines + draw(current_rows(fleet_view.plan, fleet_view.observed_fleet), screen)


def _remedy(fleet_view: FleetView) -> str:
    """Return what ends a stall, unless the section Problems says that."""
    stalled = next(one for one in fleet_view.conditions if one.type == "Stalled")
    if stalled.status is not ConditionStatus.TRUE:
        return ""
    plan, status = fleet_view.plan, fleet_view.status
    remedy = fleet_remedy(plan.fleet, plan, status, stalled.reason, stalled.message)
    return "" if any(one.remedy == remedy for one in status.problems) else remedy


def _blocked(fleet_view: FleetView, screen: Screen, command: str, *, frozen: bool) -> list[str]:
    plan = fleet_view.plan
    texts = ["all changes, because the fleet is frozen (see above)"] if frozen else []
    if fleet_view.observed_fleet.fleet.suspended and not frozen:
        texts = [f"all changes, because {describe_pause(fleet_view.observed_fleet.fleet)}"]
    lines = [screen.wrap(one, "    ", first="  ! ") for one in texts + blocked_sentences(plan)]
    if plan.approval and not plan.approval.given:
        view = PlanView(plan, fleet_view.observed_fleet)
        approval = approval_lines(plan.approval, view, screen, command)
        lines += approval if lines else approval[1:]
    return lines or ["  none"]


def _plan(fleet_view: FleetView, screen: Screen, printed: Mapping[str, str]) -> list[str]:
    view = PlanView(fleet_view.plan, fleet_view.observed_fleet)
    lines = instance_lines(rows_of(view), screen)
    notes = [
        screen.wrap(note, "        ", first="  Note: ")
        for note in view.notes
        if note not in printed
    ]
    when = " in this pass" if has_later_changes(fleet_view.plan) else ""
    return (lines or [f"  no changes{when}"]) + notes


def _instances(fleet_view: FleetView, screen: Screen, all_instances: str) -> list[str]:
    found = fleet_view.instances
    now = fleet_view.observed_fleet.observed.observed_at
    rows = table("instances", (one.document() for one in found[:MAX_INSTANCES]), now)
    lines = _indented(print_columns(rows, gap="  ")) if found else []
    if len(found) > MAX_INSTANCES:
        rest = counted(len(found) - MAX_INSTANCES, "more VM")
        lines.append(f"  and {rest}: {all_instances}")
    for one in found:
        if one.failure:
            error, *advice = explain_failure(one.failure.code, one.failure.message)
            lines += [screen.wrap(f"{one.name} failed: {error}", "    ", first="  ")]
            lines += [screen.wrap(text, "      ", first="    ") for text in advice]
    return lines or ["  none"]


def _events(fleet_view: FleetView, screen: Screen) -> list[str]:
    observed, plan = fleet_view.observed_fleet.observed, fleet_view.plan
    # Creations and blocked changes are in the sections Instances and Blocked.
    elsewhere = {EventReason.CREATED, *(one.reason for one in plan.blocked)}
    events = [one for one in observed_events(observed, plan) if one.reason not in elsewhere]
    events[:0] = fleet_view.deletions[-MAX_DELETIONS:]
    printed = dict.fromkeys(map(failure_text, _instances_in(fleet_view)), "see VMs")
    rows = [("LAST SEEN", "TYPE", "REASON", "OBJECT", "MESSAGE")]
    rows += [
        (
            age(one.at or observed.observed_at, observed.observed_at),
            one.type,
            str(one.reason),
            one.subject,
            refer(one.message, printed),
        )
        for one in events
    ]
    lines = _indented(
        print_columns(
            rows, gap="  ", width=screen.table_width - 2, fold=True, invocation=screen.invocation
        )
    )
    return lines if events else ["  none"]


def _instances_in(fleet_view: FleetView) -> list[Instance]:
    return [member.instance for member in fleet_view.observed_fleet.observed.members]


def _indented(lines: Sequence[str]) -> list[str]:
    return [f"  {line}" for line in lines]
