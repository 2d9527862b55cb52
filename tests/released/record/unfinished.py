"""Records regions in which work has begun and is not finished. The spec in each folder is that of the moment of recording."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING

from tests.released.probes.emulator import OPTIONS, send_requests
from tests.released.record.region_files import edit, keep_only
from tests.released.running import first_line, started
from tests.released.unfinished_work import Work

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path


def record_all(folder: Path) -> None:
    """Record each kind of work in the folder with its name."""
    for record in _KINDS:
        work = Work(folder / record.__name__)
        keep_only(work.folder, "specs", "config.yaml", "scenario.yaml", "requests.jsonl")
        record(work)


def rollout(work: Work) -> None:
    """One of three VMs has the new image, and the earlier template is stored."""
    _converge_before_edit(work, "version: 1.0.0", "version: 2.0.0")
    _reconcile_until(work, lambda: _image_versions(work) == ["1.0.0", "1.0.0", "2.0.0"])
    assert work.read("rollout", "status", "web")["pools"][0]["state"] == "Rolling"
    assert list(work.folder.glob("state/templates/web-*.json"))


def drain(work: Work) -> None:
    """A scale-in has drained a VM for half of the timeout, and the hook is not done."""
    _converge_before_edit(work, "replicas: 3", "replicas: 2")
    request = work.folder / "request.json"
    _reconcile_until(work, request.exists)
    request.unlink()
    work.wait(120)
    assert re.fullmatch(r"\d+i@\w+( <\d+)?", _tag(work, "leaving"))
    assert _states(work) == ["Running"] * 3


def slots(work: Work) -> None:
    """A rollout has deleted the VM of one of two slots, whose disk and NIC wait for the next VM."""
    _converge_before_edit(work, "version: 1.0.0", "version: 2.0.0")
    _reconcile_until(work, lambda: _states(work) == ["Deleting", "Running"])
    work.wait(120)
    assert _image_versions(work) == ["1.0.0"]
    assert _tag(work, "slots") == "1-2:0"


def warm_pool(work: Work) -> None:
    """A scale-out is starting one of two warm VMs."""
    assert work.converge() == 0
    assert work.run("scale", "web", "--min", "3", "--for", "1d", "--owner", "ana") == 0
    _reconcile_until(work, lambda: "+" in _tag(work, "warm"))
    warm = [item["state"] for item in work.instances().values() if item.get("warm")]
    assert sorted(warm) == ["Running", "Stopped"]


def override(work: Work) -> None:
    """An override has raised three VMs to four for ten minutes, and the fourth is being created."""
    assert work.converge() == 0
    override = ("--replicas", "4", "--for", "10m", "--owner", "ana", "--reason", "load test; 1")
    assert work.run("scale", "web", *override) == 0
    _reconcile_until(work, lambda: _states(work) == ["Creating", "Running", "Running", "Running"])
    assert "!4;" in _tag(work, "replicas")


def quarantine(work: Work) -> None:
    """One of three VMs is in quarantine for ten minutes, and its successor is being created."""
    assert work.converge() == 0
    assert work.run("quarantine", "web/web-000002", "--for", "10m", "--reason", "memory leak") == 0
    _reconcile_until(work, lambda: "Creating" in _states(work))
    assert len(_states(work)) == 4
    assert work.instances()["web-000002"]["quarantined"]


def migration(work: Work) -> None:
    """Of three VMs of a Uniform scale set, one is replaced and one is being drained."""
    with started(work.folder, *OPTIONS, "region.json") as process:
        answers = send_requests(json.loads(first_line(process))["url"], work.folder)
    assert all(answer.status < 300 for answer in answers.values())
    _reconcile_until(work, lambda: _states(work) == ["Running", "Running"])
    _reconcile_until(work, lambda: "@" in _tag(work, "migration"))
    progress = work.plan()["fleets"][0]["migration"]
    assert (progress["old"]["on"], progress["new"]["serving"]) == (2, 2)


def waves(work: Work) -> None:
    """The first wave has the new image and is in its bake time, and the second waits for it."""
    _converge_before_edit(work, "version: 1.0.0", "version: 2.0.0")
    assert work.converge() == 1
    assert _image_versions(work, "dev") == ["2.0.0"]
    assert _image_versions(work, "prod") == ["1.0.0"]
    assert work.read("rollout", "status", "prod")["pools"][0]["state"] == "Waiting"


def evidence(work: Work) -> None:
    """A scale-in is deleting a VM: the trail has the request and its bundle, and does not know yet that the VM is gone."""
    _converge_before_edit(work, "replicas: 3", "replicas: 2", "--scenario", "scenario.yaml")
    _reconcile_until(work, lambda: "Deleting" in _states(work))
    last = work.read("audit", "show", "audit.jsonl")["changes"][-1]
    assert last["call"] == "delete"
    assert (work.folder / last["evidence"]["file"]).exists()
    assert list(work.folder.glob("audit.jsonl.vms/*.json"))


_KINDS = (rollout, drain, slots, warm_pool, override, quarantine, migration, waves, evidence)


def _converge_before_edit(work: Work, before: str, after: str, *options: str) -> None:
    """Create the fleets as their specs were before an edit, and make that edit."""
    specs = list(work.folder.glob("specs/*.yaml"))
    for spec in specs:
        edit(spec, after, before)
    assert work.converge(*options) == 0
    for spec in specs:
        edit(spec, before, after)


def _reconcile_until(work: Work, condition: Callable[[], bool]) -> None:
    """Make a pass every 20 seconds of the region, until a condition is true after one."""
    for _ in range(60):
        assert work.run("reconcile", "specs") == 0
        if condition():
            return
        work.wait(20)
    raise AssertionError(f"{work.folder.name} did not reach the state that is to be recorded")


def _tag(work: Work, name: str) -> str:
    return str(work.observed()["group"]["tags"].get(f"evenkeel-{name}", ""))


def _states(work: Work) -> list[str]:
    return sorted(instance["state"] for instance in work.instances().values())


def _image_versions(work: Work, fleet: str = "web") -> list[str]:
    return sorted(instance["imageVersion"] for instance in work.observed(fleet)["instances"])
