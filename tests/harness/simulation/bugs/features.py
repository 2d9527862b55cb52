"""Bugs in single features, such as workers, slots and cost limits, and towards what others have added."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from controller.core import plan
from controller.core.autoscale import decide, demand
from controller.core.cleanup import owned_by_deleted
from controller.core.companions import data_collection
from controller.core.cost import affordable
from controller.core.cost.allowance import Allowance
from controller.core.disruption import drain, outdated, rebalance
from controller.core.gate.old_set import OldSetGate
from controller.core.lifecycle import gone_hooks
from controller.core.model import interventions
from controller.core.rollout import member_tags, wave_turn
from controller.core.stateful import documents, scaling
from controller.engine.execute import scale_set_writes
from tests.harness.simulation.bugs.bug import Bug, nothing, runs_with
from tests.harness.simulation.bugs.planning import NO_GUARD
from tests.harness.simulation.options import Event

if TYPE_CHECKING:
    from collections.abc import Mapping

_attachment, _write_tags = documents._attachment, scale_set_writes._write_tags
_above_replicas, _minimum = scaling._above_replicas, decide._minimum
_note_deletions, _observe_context = owned_by_deleted.note_deletions, plan.observe_context


def _deleted_with_vm(wanted: Any, disk_id: str) -> Any:
    return _attachment(wanted, disk_id) | {"deleteOption": "Delete"}


def _lowest_slots(context: Any, pool: Any, members: Any) -> Any:
    every = _above_replicas(context, pool.limited_to(0), members)
    every.sort(key=lambda found: found[0])
    return every[: len(_above_replicas(context, pool, members))]


async def _write_own_tags(work: Any, scale_set: Any, wanted: Mapping[str, str]) -> Any:
    own = {name: value for name, value in wanted.items() if name.startswith("evenkeel")}
    return await _write_tags(work, scale_set, own)


def _without_fallback(rules: Any, *others: Any) -> Any:
    return _minimum(replace(rules, fallback_replicas=None), *others)


def _note_all_resources(memory: Any, members: Any) -> Any:
    owning_all = (
        replace(vm, instance=replace(vm.instance, owned_resources=vm.instance.resources))
        for vm in members
    )
    return _note_deletions(memory, owning_all)


def _with_rollouts(fleet: Any, *others: Any) -> Any:
    return _observe_context(replace(fleet, update=replace(fleet.update, rolling=True)), *others)


def _returning_to_spot(find: Any) -> Any:
    def with_return(context: Any, *others: Any) -> Any:
        rules = context.fleet.rebalance and replace(context.fleet.rebalance, return_to_spot=True)
        return find(replace(context, fleet=replace(context.fleet, rebalance=rules)), *others)

    return with_return


_NO_COST_LIMIT = (
    (affordable, "with_affordable_counts", lambda context: context),
    (Allowance, "refusal", nothing),
    NO_GUARD,
)

BUGS: Mapping[str, Bug] = {
    "jobs-ignored": Bug(
        "a worker is replaced while it has a job",
        ((drain, "must_be_idle", lambda *_: False), NO_GUARD),
        runs_with(Event.GOOD_IMAGE, having="workers", replicas=3),
        breaks=("I40",),
    ),
    "slot-disks-deleted-with-vm": Bug(
        "the disks of a slot are attached so that Azure deletes them with the VM",
        ((documents, "_attachment", _deleted_with_vm),),
        runs_with(having="slots"),
        breaks=("I41",),
    ),
    "lowest-slots-emptied": Bug(
        "a scale-in empties the lowest slots",
        ((scaling, "_above_replicas", _lowest_slots), NO_GUARD),
        runs_with(Event.GOOD_IMAGE, Event.SCALE, having="slots", replicas=3),
        breaks=("I10",),
    ),
    "cost-limit-ignored": Bug(
        "a new fleet gets all its VMs, whatever they cost",
        _NO_COST_LIMIT,
        runs_with(Event.GOOD_IMAGE, having="cost = -1", replicas=3),
        breaks=("I42",),
    ),
    "cost-limit-ignored-by-autoscaler": Bug(
        "a fleet grows with its load, whatever that costs",
        _NO_COST_LIMIT,
        runs_with(Event.LOAD, having="cost = 0"),
        breaks=("I42",),
    ),
    "waves-ignored": Bug(
        "a rollout does not wait for the earlier wave",
        ((wave_turn, "_obstacle", lambda *_: (None, None)),),
        runs_with(Event.BAD_IMAGE, having="waves"),
        breaks=("I43",),
    ),
    "foreign-tags-dropped": Bug(
        "an update of the scale set keeps only the tags of Evenkeel",
        ((scale_set_writes, "_write_tags", _write_own_tags),),
        runs_with(Event.GOOD_IMAGE, Event.NEIGHBOUR),
        breaks=("I44",),
    ),
    "fallback-ignored": Bug(
        "a pool keeps its count while its metric is missing",
        ((decide, "_minimum", _without_fallback),),
        runs_with(having="fallback = 2"),
        breaks=("I45",),
    ),
    "past-weeks-ignored": Bug(
        "a pool does not prepare for the load of past weeks",
        ((demand, "learned_demand", nothing),),
        runs_with(having="past_load = 5"),
        breaks=("I45",),
    ),
    "gone-hooks-skipped": Bug(
        "no hook is told that a VM is gone",
        ((gone_hooks, "missing_names", lambda *_: frozenset()),),
        runs_with(Event.GOOD_IMAGE, having="gone_hooks"),
        breaks=("I40",),
    ),
    "replace-never-ignored": Bug(
        "a rollout replaces VMs although the spec forbids that",
        ((outdated, "ReplacePolicy", SimpleNamespace(NEVER=None)), NO_GUARD),
        runs_with(Event.GOOD_IMAGE, having="never_replaces"),
        breaks=("I28",),
    ),
    "associations-skipped": Bug(
        "new VMs are not associated with the data collection rule",
        ((data_collection, "_add", nothing),),
        runs_with(Event.GOOD_IMAGE, having="monitored"),
        breaks=("I22",),
    ),
    "on-delete-ignored": Bug(
        "a new template is rolled out although the spec leaves that to people",
        ((plan, "observe_context", _with_rollouts), NO_GUARD),
        runs_with(Event.GOOD_IMAGE, having="on_delete"),
        breaks=("I28",),
    ),
    "return-to-spot-forced": Bug(
        "Regular VMs are replaced by Spot VMs although the spec turns that off",
        (
            (rebalance, "_regular_surplus", _returning_to_spot(rebalance._regular_surplus)),
            (rebalance, "_is_surplus", _returning_to_spot(rebalance._is_surplus)),
            NO_GUARD,
        ),
        runs_with(Event.NO_SPOT, having="stays_regular", replicas=3),
        breaks=("I28",),
    ),
    "kept-disks-swept": Bug(
        "the cleanup ignores the delete options of disks",
        (
            (owned_by_deleted, "note_deletions", _note_all_resources),
            (owned_by_deleted, "after_observation", lambda memory, _: memory),
        ),
        runs_with(Event.GOOD_IMAGE, having="kept disk"),
        breaks=("I22",),
    ),
    "tags-not-applied": Bug(
        "running VMs keep their tags after an edit",
        ((member_tags, "differing_tags", lambda *_: {}),),
        runs_with(Event.OPERATION, having="'tags = "),
        breaks=("I35",),
    ),
    "pause-tag-ignored": Bug(
        "only the spec pauses a fleet",
        (
            (interventions, "_pause_in", nothing),
            (interventions, "without_ended", lambda _, tags: tags),
        ),
        runs_with(Event.GOOD_IMAGE, having="pause_tags"),
        breaks=("I4",),
    ),
    "old-vms-go-first": Bug(
        "a migration switches old VMs off before new ones serve",
        ((OldSetGate, "admit", lambda *_: True), NO_GUARD),
        runs_with(Event.GOOD_IMAGE, Event.NO_HEALTH_REPORT, having="migration", replicas=3),
        breaks=("I27",),
    ),
}
