"""Plans, ``describe``, ``explain``, events, metrics and the page say the same about rollouts and the work on VMs."""

from __future__ import annotations

import json
import re
from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.cli.output.describe_text import describe_text
from controller.cli.output.explain_text import explain_fleet_text, explain_instance_text
from controller.cli.output.plan_markdown import plan_markdown
from controller.cli.output.plan_text import plan_text
from controller.cli.output.progress import activity
from controller.cli.output.screen import Screen
from controller.core.disruption import disruption_records
from controller.core.disruption.causes import CAUSES
from controller.core.model import tags
from controller.core.model.disruptions import Stage
from controller.core.model.hooks import HookResult
from controller.core.model.reasons import Reason
from controller.core.model.spot_notices import Notices, NoticeType
from controller.core.plan import observe_context
from controller.core.rollout.control import Command, after_command
from controller.engine.daemon.pass_events import events_of
from controller.engine.setup.replay import replay
from controller.formats.documents.observation import observation_document, read_observation
from controller.formats.documents.plan_document import plan_document
from controller.formats.views.fleet_view import fleet_facts
from controller.web.api import instance_items
from controller.web.pages import Pages
from providers.base import PowerOperation
from providers.simulated.world.scenario import BadTemplate
from tests.engine.reconcile_setup import run
from tests.web.lifecycle_setup import Lifecycle
from tests.web.test_metrics import metrics_of, value

if TYPE_CHECKING:
    from collections.abc import Callable

pytestmark = pytest.mark.slow

WIDE = Screen(colour=False, unicode=True, width=400)
DRAIN = {"hooks": ["consul"], "timeoutMinutes": 5}
ONE_DISK = {"dataDisks": [{"lun": 0, "sizeGiB": 32, "deleteOption": "Delete"}]}


def page_of(life: Lifecycle) -> str:
    """The text of the fleet's page."""
    html = Pages().fleet(life.store.view(), life.region.clock.now, "web")
    return " ".join(re.sub(r"<[^>]+>", "", html).split())


def json_plan(life: Lifecycle) -> Any:
    return json.loads(json.dumps(plan_document([life.forecast.plan], {}, [life.fleet])))["fleets"][
        0
    ]


def converge(life: Lifecycle) -> None:
    life.until(lambda _: life.reports[-1].converged)


def one_pass(life: Lifecycle) -> None:
    life.until(lambda _: True)


def control(life: Lifecycle, command: Command) -> None:
    observed = life.view.observed_fleet.observed
    context = observe_context(life.fleet, observed, life.reports[-1].memory, observed.observed_at)
    life.set_tags({tags.ROLLOUT: after_command(context, command)})


def ask(life: Lifecycle) -> None:
    member = life.view.observed_fleet.observed.owned[0]
    life.set_tags(
        {tags.LEAVING: disruption_records.format_records(disruption_records.request((), [member]))}
    )


def break_template(life: Lifecycle) -> None:
    life.region.add(BadTemplate(image="2.0.0"))
    life.edit("2.0.0")


def stop(life: Lifecycle) -> None:
    run(life.provider.operate(life.fleet.ref, "web-000001", PowerOperation.POWER_OFF))


SPOT = {"baseRegular": 0, "regularPercentageAboveBase": 0, "evictionPolicy": "Delete"}


def report_eviction(life: Lifecycle) -> None:
    notices = Notices({life.region.vm("web-000001").unique_id: NoticeType.PREEMPT}, 10)
    life._services = replace(life._services, notices=lambda _: notices)


STORIES: dict[Reason, tuple[dict[str, Any], Callable[[Lifecycle], object]]] = {
    Reason.ASKED: ({}, ask),
    Reason.UNHEALTHY: ({"repair": {}}, lambda life: life.region.make_unhealthy("web-000001")),
    Reason.STOPPED: ({"repair": {}}, stop),
    Reason.FAILED: ({"update": {}}, break_template),
    Reason.MAINTENANCE: ({"update": {}}, lambda life: life.region.offer_maintenance("web-000001")),
    Reason.OPERATION: (
        {},
        lambda life: life.edit(operations=[{"id": "a", "do": "Restart", "members": "all"}]),
    ),
    Reason.DRIFTED: ({"update": {}}, lambda life: life.edit("2.0.0")),
    Reason.EXPIRED: (
        {"update": {"expireAfterDays": 1}},
        lambda life: run(life.region.clock.sleep(90_000)),
    ),
    Reason.MISPLACED: (
        {"rebalance": {}},
        lambda life: life.edit(placement={"zones": ["1", "2", "3"], "exclude": ["3"]}),
    ),
    Reason.EVICTION_NOTICE: ({"spot": SPOT}, report_eviction),
    Reason.SPOT_RETURN: ({"rebalance": {}}, lambda life: life.edit(spot=SPOT)),
}
"""For each reason: the fields of the spec, and what happens to the converged fleet."""


@pytest.mark.parametrize("reason", [cause.reason for cause in CAUSES])
def test_l33_each_reason_is_shown(reason: Reason) -> None:
    """Each reason of the table is named by the plan in all formats, an event, a metric and the page."""
    spec, happen = STORIES[reason]
    life = Lifecycle(**spec)
    happen(life)
    begun = (Stage.MARKED, Stage.IN_PROGRESS)
    life.until(
        lambda plan: any(one.reason is reason and one.stage in begun for one in plan.disruptions)
    )
    entries = json_plan(life)["disruptions"]
    [entry] = [one for one in entries if one["stage"] in begun and one["reason"] == reason]
    assert reason in plan_text([life.forecast], WIDE)
    assert f"| {reason} |" in plan_markdown([life.forecast])
    assert any(kind == "Marked" and f"{reason}: " in words for kind, _, words in life.events)
    labels = {
        "reason": reason,
        "stage": entry["stage"],
        "waits": (entry["waits"] or {}).get("reason", ""),
    }
    assert value(metrics_of(life), "evenkeel_fleet_disruptions", fleet="web", **labels) == 1
    assert reason in page_of(life)


def test_plan_names_disks_and_hooks() -> None:
    """The first plan after an edit says what changes, which data disks are deleted, and which hooks are called."""
    update = {"dataDisks": "Discard", "steps": [{"members": 1, "bakeMinutes": 1, "gate": "smoke"}]}
    life = Lifecycle(update=update, drain=DRAIN, template=ONE_DISK)
    life.edit("2.0.0")
    one_pass(life)
    for text in (plan_text([life.forecast], WIDE), plan_markdown([life.forecast])):
        assert "Plan: 3 to add, 0 to change, 3 to destroy." in text
        assert "the rollout changes image.version 1.0.0" in text
        assert "deletes 3 data disks and the data on them: LUN 0 of web-000001" in text
        assert "hook consul is called in later passes to drain VMs" in text
        assert "RolloutStep: each belongs to a later step" in text
    assert json_plan(life)["laterHooks"] == [
        {"hook": "consul", "phase": "Drain"},
        {"hook": "smoke", "phase": "Gate"},
    ]


def test_updates_in_place_are_counted() -> None:
    """VMs that later passes update in place count as changed, and no output calls that a replacement or an installation."""
    life = Lifecycle(update={})
    life.edit(template={"health": {"protocol": "http", "port": 81, "path": "/"}})
    one_pass(life)
    summary = "Plan: 0 to add, 3 to change, 0 to destroy.\n3 in later passes.\n"
    assert plan_text([life.forecast], WIDE).endswith(summary)
    assert "will update it in place" in explain_instance_text(life.view, "web-000003", WIDE)
    life.until(lambda plan: plan.operations)
    assert plan_text([life.forecast], WIDE).endswith(summary.replace("3 in", "2 in"))
    progress = activity(life.reports[-1], life.view.plan, life.fleet)
    assert progress == "updating 1 VM in place; 0 of 3 up to date"


def test_drained_vm_is_out_of_service() -> None:
    """While a hook drains a VM, all outputs show it as out of service, and say once what it waits for."""
    life = Lifecycle({"consul": [HookResult.PENDING]}, update={}, drain=DRAIN)
    life.edit("2.0.0")
    life.until(lambda plan: plan.hook_calls)
    text = describe_text(life.view, WIDE)
    assert re.search(r"web-000001 .* Running,OutOfService", text)
    assert re.search(r"zone \d  RD", text)
    assert text.count("hook consul is not done") == 1
    assert "Running,OutOfService" in explain_instance_text(life.view, "web-000001", WIDE)
    assert [one["name"] for one in instance_items(life.state) if "outOfService" in one] == [
        "web-000001"
    ]
    assert json_plan(life)["hookCalls"][0]["instance"] == "web-000001"
    page = page_of(life)
    assert "1 of 3 up to date" in page
    assert "1 new, serving↓ 1 draining or out of service○ 2 old" in page
    assert "Step 1: 1 VM · now (bake 5 min)" in page

    observed = life.view.observed_fleet.observed
    saved = json.dumps(observation_document(observed.observed_at, {"web": observed}))
    read = read_observation(saved, "saved", [life.fleet])
    assert read["web"].backend_pools == observed.backend_pools != {}
    [replayed] = replay([life.fleet], read)
    assert replayed.plan is not None
    assert replayed.plan.notes[-1].startswith("a saved observation has no earlier templates")
    assert not any("is not stored" in note for note in replayed.plan.notes)


def test_saved_observation_has_no_template() -> None:
    """A saved observation keeps missing images, and contains neither earlier templates nor their user data."""
    life = Lifecycle(update={}, template={"userData": {"inline": "first-secret"}})
    life.edit(template={"userData": {"inline": "second"}})
    one_pass(life)
    observed = replace(life.view.observed_fleet.observed, missing_images=frozenset({"{}"}))
    [earlier] = {one.template.document["userData"] for one in observed.owned if one.template}
    saved = json.dumps(observation_document(observed.observed_at, {"web": observed}))
    assert str(earlier) not in saved
    assert read_observation(saved, "saved", [life.fleet])["web"].missing_images == {"{}"}


def test_each_event_occurs_once() -> None:
    """A rollout with a pause and a hook that fails twice reports each event once; a new process repeats none."""
    answers = [HookResult.FAILED, HookResult.FAILED, HookResult.DONE]
    life = Lifecycle({"consul": answers}, update={}, drain=DRAIN, replicas=2)
    life.edit("2.0.0")
    life.until(lambda plan: plan.traffic)
    repeated = {one.reason for one in events_of(life.reports[-1])}
    assert repeated == {"TrafficStopped"}
    for command in (Command.PAUSE, Command.RESUME):
        control(life, command)
        one_pass(life)
    converge(life)
    of_fleet = [kind for kind, subject, _ in life.events if subject == "web"]
    assert of_fleet == ["RolloutStarted", "RolloutPaused", "RolloutResumed", "RolloutDone"]
    for name in ("web-000001", "web-000002"):
        kinds = [kind for kind, subject, _ in life.events if subject == name]
        assert kinds == ["Marked", "Draining", "TrafficStopped", "HookFailed", "Replaced"]


def test_restart_is_not_an_extension() -> None:
    """Events and the progress call a restart a restart."""
    life = Lifecycle(drain={"timeoutMinutes": 1})
    life.edit(operations=[{"id": "a", "do": "Restart", "members": ["web-000001"]}])
    life.until(lambda plan: plan.operations)
    assert activity(life.reports[-1], life.view.plan, life.fleet) == "restarting 1 VM"
    life.until(lambda plan: plan.traffic)
    assert [(kind, words) for kind, _, words in life.events[-2:]] == [
        ("OperationRequested", "requested to restart (Operation)"),
        ("TrafficRestored", "gets connections again from backend pool web"),
    ]


def test_l53_outputs_after_a_rollback() -> None:
    """After a rollback all outputs say so, none says that the fleet matches its spec, and no VM counts as updated."""
    life = Lifecycle(update={})
    break_template(life)
    life.until(lambda _: life.reports[-1].needs_person)
    plans = (plan_text([life.forecast], WIDE), plan_markdown([life.forecast]))
    progress = activity(life.reports[-1], life.view.plan, life.fleet)
    texts = (describe_text(life.view, WIDE), explain_fleet_text(life.view, WIDE), progress, *plans)
    for text in texts:
        assert text.count("because new VMs failed") == 1
        assert "matches its spec" not in text
    assert "Rolled back: new VMs failed3 of 3 on the earlier template" in page_of(life)
    assert fleet_facts(life.view).updated == 0
    assert Counter(kind for kind, _, _ in life.events)["RolledBack"] == 1
    labels = {"fleet": "web", "pool": "", "state": "RolledBack", "cause": "Failed"}
    assert value(metrics_of(life), "evenkeel_rollout_state", **labels) == 1


def test_rollback_names_its_template() -> None:
    """The plan says that a VM of a rollback gets the earlier template, and no note says later that it has the new one."""
    life = Lifecycle(update={"steps": []}, replicas=2)
    life.edit("2.0.0")
    converge(life)
    control(life, Command.UNDO)
    life.until(lambda plan: plan.rollouts[0].is_rolled_back and plan.creates)
    [created] = [one for one in json_plan(life)["steps"] if one["verb"] == "create"]
    assert created["earlierTemplate"] == life.view.plan.rollouts[0].source
    assert "it gets the last proven template" in plan_text([life.forecast], WIDE)
    first = len(life.reports)
    life.until(lambda _: life.reports[-1].needs_person)
    notes = " ".join(note for one in life.reports[first:] if one.plan for note in one.plan.notes)
    assert "has the earlier template, and it is unknown" in notes
    assert "has the new template" not in notes


def test_surge_does_not_count_as_skew() -> None:
    """No note and no condition reports a skew that ends when the replaced VM is deleted."""
    life = Lifecycle(update={"maxSurge": 2, "steps": []}, replicas=6)
    first = len(life.reports)
    life.edit("2.0.0")
    converge(life)
    reports = [(one.plan, one.status) for one in life.reports[first:] if one.plan and one.status]
    assert max(plan.spread.skew_before for plan, _ in reports) == 2
    assert not [note for plan, _ in reports for note in plan.notes if "skew" in note]
    assert "SkewExceeded" not in {one.reason for _, status in reports for one in status.conditions}


def test_lost_tags_are_explained() -> None:
    """If the tags of the scale set were removed, ``explain`` and one event say so."""
    life = Lifecycle(update={})
    assert "lost the tags" not in explain_fleet_text(life.view, WIDE)
    life.set_tags({}, keeps_others=False)
    one_pass(life)
    assert "lost the tags" in explain_fleet_text(life.view, WIDE)
    converge(life)
    assert [kind for kind, _, _ in life.events] == ["TagsLost"]


def test_finished_restart_is_in_the_past() -> None:
    """While a VM may recover after a restart, no output says that it is still being restarted."""
    life = Lifecycle(repair={})
    life.region.make_unhealthy("web-000001")
    life.until(lambda plan: any("it may still recover" in note for note in plan.notes))
    assert any(note.startswith("web-000001 was restarted; ") for note in life.view.plan.notes)
    assert activity(life.reports[-1], life.view.plan, life.fleet) == "web-000001 is unhealthy"
