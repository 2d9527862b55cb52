"""What the product shows of a state, read back from each of its surfaces."""

from __future__ import annotations

import re
from dataclasses import replace
from datetime import timedelta
from typing import Any

from controller.cli.handlers.fetch_items import ViewResult
from controller.cli.handlers.pass_results import exit_code
from controller.cli.handlers.print_items import tsv_lines
from controller.cli.handlers.top import Sample, changes
from controller.cli.options.wait_conditions import parse_goal
from controller.cli.output.describe_text import describe_text
from controller.cli.output.explain_text import explain_fleet_text
from controller.cli.output.plan_markdown import plan_markdown
from controller.cli.output.plan_text import plan_text
from controller.cli.output.screen import Screen
from controller.core.acceptance.accepted_specs import AcceptedSpec, key_of
from controller.core.later_steps import with_later_steps
from controller.core.model import tags
from controller.core.model.snapshots import read_member
from controller.core.rollout.rollout_notes import describe_all
from controller.core.status.conditions import conditions_after
from controller.engine.daemon.pass_facts import facts_of
from controller.engine.daemon.state_store import FleetState, StateSnapshot
from controller.engine.pass_report import PassReport
from controller.engine.setup.replay import replay
from controller.formats.documents.plan_document import plan_document
from controller.formats.views.observed_fleet import ObservedFleet
from controller.formats.views.plan_rows import PlanView
from controller.formats.views.tables import TSV_KEYS, table, with_all_keys
from controller.spec.values import DeletionPolicy, Fleet, Spot, Update
from controller.web.api import fleet_details, fleet_item, fleet_view_of, instance_items
from controller.web.gauges import MetricsSnapshot, StateCollector
from controller.web.pages import Pages
from providers.base import Health, Instance, PowerState, Priority, ProvisioningState
from tests.harness.builders import D2S, NOW, REF, TEMPLATE, a_fleet, a_pool, observed
from tests.harness.recount.raw_states import RawPool, RawState, RawVm
from tests.harness.recount.recount import Numbers

_AZURE: dict[str, dict[str, Any]] = {
    "running": {},
    "stopped": {"power_state": PowerState.STOPPED},
    "deallocated": {"power_state": PowerState.DEALLOCATED},
    "unhealthy": {"health": Health.UNHEALTHY},
    "half broken": {"provisioning_state": ProvisioningState.FAILED},
    "broken": {
        "provisioning_state": ProvisioningState.FAILED,
        "power_state": PowerState.STOPPED,
    },
    "creating": {
        "provisioning_state": ProvisioningState.CREATING,
        "power_state": PowerState.UNKNOWN,
        "created_at": NOW - timedelta(minutes=1),
    },
    "deleting": {"provisioning_state": ProvisioningState.DELETING},
    "without power state": {"power_state": PowerState.UNKNOWN},
}
_PAGES = Pages()
_SCREEN, _WIDE = Screen(), Screen(width=200)


def surfaces(state: RawState) -> dict[str, Numbers]:
    """Return the numbers that each surface shows for a state."""
    fleet, report = one_pass(state)
    return {**_of_commands(fleet, report), **_of_daemon(fleet, report)}


def one_pass(state: RawState) -> tuple[Fleet, PassReport]:
    """Return the fleet of a state, and the report of a pass over it."""
    fleet = a_fleet(
        pools=tuple(_pool(one) for one in state.pools),
        tags={"team": "a"},
        suspended=state.suspended,
        absent=state.ends,
        update=Update(rolling=state.rolling),
        deletion_policy=DeletionPolicy.DELETE,
    )
    seen = observed([read_member(REF, _instance(vm)) for vm in state.vms])
    if state.elsewhere and seen.scale_set:
        seen = replace(seen, scale_set=replace(seen.scale_set, location="northeurope"))
    (report,) = replay([fleet], {fleet.name: seen})
    assert report.plan is not None
    plan = with_later_steps(fleet, seen, report.memory, report.plan)
    return fleet, replace(report, plan=plan)


def _pool(pool: RawPool) -> Any:
    return a_pool(pool.replicas, name=pool.name, spot=Spot() if pool.spot else None)


def _instance(vm: RawVm) -> Instance:
    name = f"web-{vm.serial:06d}"
    own = {tags.OWNER: tags.owner_mark(REF)} if vm.managed else {tags.OWNER: tags.RELEASED}
    if vm.adopted:
        own[tags.ADOPTED] = name
    else:
        own[tags.SERIAL] = str(vm.serial)
        own[tags.TEMPLATE] = "v1:older" if vm.older_template else TEMPLATE.fingerprint
    if vm.held:
        own[tags.HOLD] = "owner=ana"
    if vm.pool:
        own[tags.POOL] = vm.pool
    instance = Instance(
        name=name,
        zone=vm.zone,
        fault_domain=None,
        size=D2S,
        priority=Priority.SPOT if vm.spot else Priority.REGULAR,
        provisioning_state=ProvisioningState.SUCCEEDED,
        power_state=PowerState.RUNNING,
        created_at=NOW - timedelta(days=1),
        tags={"team": vm.team, **own},
    )
    return replace(instance, **_AZURE[vm.condition])


def _of_commands(fleet: Fleet, report: PassReport) -> dict[str, Numbers]:
    plan, seen = report.plan, report.observed
    assert plan is not None
    assert seen is not None
    view = PlanView(plan, ObservedFleet(fleet, seen))
    text = plan_text([view], _SCREEN)
    markdown = plan_markdown([view], command="evenkeel reconcile PATH")
    summary: Any = plan_document([plan], {})["summary"]
    counts = re.search(r"(\d+) desired, (\d+) current", text)
    planned = re.search(r"(\d+) to add, (\d+) to change, (\d+) to destroy", text)
    assert counts
    assert planned
    add, change, destroy = map(int, planned.groups())
    blocked = any(one.until is None for one in plan.blocked) or fleet.suspended
    settled = {} if blocked else {"balance": add - destroy}
    changing = bool(add or change or destroy)
    code = int(exit_code([report], broken=False, detailed=True))
    return {
        "plan as text": {
            "desired": int(counts[1]),
            "current": int(counts[2]),
            **settled,
            **_drawn(r"^    zone (\d)  \S* +(\d+)", text),
            **({"matches": "True"} if "The fleet matches its spec" in text else {}),
        },
        "plan as Markdown": {"changes": _changes(markdown)},
        "plan as JSON": {
            "changes": (
                summary["create"] + summary["replace"],
                summary["change"],
                summary["delete"],
            ),
        },
        "changes": {"changes": (add, change, destroy)},
        "exit status": {"pending": code != 0},
        "pending": {"pending": changing or bool(plan.obstacles)},
        "reconcile --until-converged": {"converged": report.converged},
    }


def _drawn(pattern: str, text: str) -> Numbers:
    """Return the numbers in the picture of the zones; empty if there is no picture."""
    zones = dict(re.findall(pattern, text, re.MULTILINE))
    return {"zones": "/".join(zones[zone] for zone in sorted(zones))} if zones else {}


def _changes(markdown: str) -> tuple[int, int, int]:
    if "### No changes." in markdown or "### Nothing planned." in markdown:
        return 0, 0, 0
    found = re.search(r"(\d+) to add, (\d+) to change, (\d+) to destroy", markdown)
    assert found
    add, change, destroy = map(int, found.groups())
    return add, change, destroy


def _of_daemon(fleet: Fleet, report: PassReport) -> dict[str, Numbers]:
    accepted = AcceptedSpec(key_of(fleet), fleet.name, "/specs", fleet, None, "git:1", NOW)
    history = conditions_after(None, facts_of(report, fleet.spec_digest), NOW)
    state = FleetState(accepted, accepted.name, report, report, history, next_pass_at=NOW)
    view = StateSnapshot(1, NOW, accepted=True, fleets=(state,))
    item: Any = fleet_item(state)
    details: Any = fleet_details(state, view)
    row = dict(zip(*table("fleets", [item], NOW), strict=True))
    page = _PAGES.index(view, NOW)
    return {
        "get -o json": {
            **{key: item[key] for key in ("desired", "current", "ready", "updated", "spot")},
            "zones": item["spread"],
            "is ready": item["status"] == "Ready",
        },
        "get": {
            "desired": int(row["DESIRED"]),
            "ready": int(row["READY"]),
            "updated": int(row["UPDATED"]),
            "zones": row["SPREAD"],
            "is ready": row["STATUS"].split()[0] == "Ready",
        },
        "describe": {
            "desired": details["status"]["desired"],
            "current": details["status"]["observed"],
            "ready": details["status"]["ready"],
            "updated": details["status"]["updated"],
            "sla": details["status"]["sla"]["percent"],
        },
        **_of_texts(state, item),
        **_of_vms(state, view),
        "conditions": _conditions(item["conditions"], suspended=fleet.suspended),
        "wait": {"is ready": parse_goal("condition=Ready").met(item)},
        "metrics": _metrics(view),
        "page": _page(page, suspended=fleet.suspended),
    }


def _of_texts(state: FleetState, item: Any) -> dict[str, Numbers]:
    """Return the numbers in ``describe``, ``explain``, ``top`` and TSV, and the number that rollouts report."""
    view = fleet_view_of(state)
    assert view is not None
    (line,) = changes([Sample(ViewResult((item,), NOW))])
    in_top = re.search(r"(\d+)/(\d+) ready", line)
    assert in_top
    columns = tsv_lines([with_all_keys("fleets", item)])[0].split("\t")
    rollouts = view.plan.rollouts
    return {
        "describe as text": _counts(describe_text(view, _WIDE)),
        "explain": _counts(explain_fleet_text(view, _WIDE)),
        "top": {"ready": int(in_top[1]), "desired": int(in_top[2])},
        "get -o tsv": dict(
            zip(("ready", "desired", "updated"), map(int, columns[1:4]), strict=True)
        ),
        "notes of rollouts": {
            "shown as updated": [
                *map(int, re.findall(r"(\d+) of \d+ VMs? \w+ up to date", describe_all(view.plan)))
            ]
        },
        "rollout": {"updated": sum(one.updated for one in rollouts)} if rollouts else {},
    }


def _counts(text: str) -> Numbers:
    found = re.search(r"(\d+) desired, (\d+) current, (\d+) ready, (\d+) up to date", text)
    assert found
    return dict(
        zip(("desired", "current", "ready", "updated"), map(int, found.groups()), strict=True)
    )


def _of_vms(state: FleetState, view: StateSnapshot) -> dict[str, Numbers]:
    """Return which VMs each surface shows as ready, and the state that it shows of each."""
    items: Any = instance_items(state)
    header, *rows = table("instances", items, NOW)
    states = {row[0]: row[header.index("STATE")] for row in rows}
    managed = {item["name"] for item in items if item["owned"]}
    lines = [
        line.split("\t") for line in tsv_lines([with_all_keys("instances", one) for one in items])
    ]
    page = _PAGES.fleet(view, NOW, state.name)
    return {
        "get vms -o json": {
            "ready VMs": sorted(item["name"] for item in items if item["ready"]),
            "keys without a column": {key for item in items for key in item}
            - {*TSV_KEYS["instances"]},
        },
        "get vms": {
            "states": states,
            "ready VMs": sorted(name for name in managed if states[name] == "Running"),
        },
        "get vms -o tsv": {
            "TSV widths": len(set(map(len, lines))),
            "ready VMs": sorted(line[0] for line in lines if line[25] == "True"),
        },
        "rollouts on the page": {
            "shown as updated": [*map(int, re.findall(r"<b>(\d+) of \d+</b> up to date", page))]
        },
        "page of the fleet": {
            **_counts(page),
            "states": dict(re.findall(r'>(web-\d+)</a></th><td data-label="State">([^<]+)', page)),
        },
    }


def _conditions(rows: Any, *, suspended: bool) -> Numbers:
    found = {one["type"]: one for one in rows}
    ready = found["Ready"]
    reason = {} if suspended else {"has a reason": "; " in ready["message"]}
    return {"matches": ready["status"], "stalled": found["Stalled"]["status"] == "True", **reason}


def _metrics(view: StateSnapshot) -> Numbers:
    samples = [
        sample
        for family in StateCollector(lambda: MetricsSnapshot(view, 0, 0)).collect()
        for sample in family.samples
    ]
    found = {one.name.removeprefix("evenkeel_fleet_"): one.value for one in samples}
    conditions = {
        one.labels["type"]: one.value for one in samples if one.name == "evenkeel_fleet_condition"
    }
    return {
        "desired": found["desired_instances"],
        "current": found["observed_instances"],
        "ready": found["ready_instances"],
        "missing": found["missing_instances"],
        "instances": sum(one.value for one in samples if one.name == "evenkeel_fleet_instances"),
        "is ready": conditions.get("Ready") == 1,
        "stalled": conditions["Stalled"] == 1,
    }


def _page(page: str, *, suspended: bool) -> Numbers:
    found = re.search(r"<b>(\d+)</b>(?: of| ready,) <b>(\d+)</b>", page)
    assert found
    numbers: Numbers = {"ready": int(found[1]), "desired": int(found[2])}
    numbers |= _drawn(r"zone (\d): <b>(\d+)</b>", page)
    return numbers if suspended else numbers | {"is ready": "The fleet matches its spec" in page}
