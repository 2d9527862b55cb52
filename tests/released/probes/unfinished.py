"""Work that a release has begun: how the current program sees it, and what comes of carrying it on."""

from __future__ import annotations

import hashlib
import json
import shutil
import zipfile
from typing import TYPE_CHECKING, Any

from tests.released.json_types import types_of
from tests.released.probes import summaries
from tests.released.unfinished_work import Work

if TYPE_CHECKING:
    from pathlib import Path


def unfinished_rollout(release: Path) -> dict[str, Any]:
    """Complete a rollout; and undo it, which needs the stored earlier template."""
    work = _work(release, "rollout")
    undone = _copy(work)
    return {
        "stored": _situation(work),
        "status": types_of(work.read("rollout", "status", "web")),
        "completed": _converged(work),
        "undo": undone.run("rollout", "undo", "web"),
        "undone": _converged(undone),
    }


def unfinished_drain(release: Path) -> dict[str, Any]:
    """Complete a drain whose hook is never done: the hook gets the same id and deadline as before."""
    work = _work(release, "drain")
    stored, completed = _situation(work), _converged(work)
    request = work.folder / "request.json"
    return {
        "stored": stored,
        "completed": completed,
        "hook request": json.loads(request.read_text()) if request.exists() else None,
    }


def unfinished_slots(release: Path) -> dict[str, Any]:
    """Complete the rollout of a fleet with slots: new VMs get the disks, NICs and host names of the old ones."""
    work = _work(release, "slots")
    return {
        "stored": _situation(work),
        "completed": _converged(work),
        "slots": {vm["tags"]["evenkeel-slot"]: _slot(vm) for vm in work.observed()["instances"]},
    }


def _slot(vm: Any) -> dict[str, Any]:
    document = vm["document"]
    return {
        "zone": vm["zone"],
        "host name": document["osProfile"]["computerName"],
        "disks": [disk["managedDisk"]["id"] for disk in document["storageProfile"]["dataDisks"]],
        "NICs": [nic["id"] for nic in document["networkProfile"]["networkInterfaces"]],
    }


def unfinished_warm_pool(release: Path) -> dict[str, Any]:
    """Complete the start of a warm VM, and start the other one with a further scale-out."""
    work = _work(release, "warm_pool")
    return {
        "stored": _situation(work),
        "completed": _converged(work),
        "scale": work.run("scale", "web", "--min", "4", "--for", "1d"),
        "scaled out": _converged(work),
    }


def unfinished_override(release: Path) -> dict[str, Any]:
    """Reach the count of an override, and return to that of the spec after its end."""
    work = _work(release, "override")
    facts = {"stored": _situation(work), "before its end": _converged(work)}
    work.wait(900)
    return {**facts, "after its end": _converged(work)}


def unfinished_quarantine(release: Path) -> dict[str, Any]:
    """Keep a VM in quarantine until its time is over, and then delete it."""
    work = _work(release, "quarantine")
    facts = {"stored": _situation(work), "before its end": _converged(work)}
    work.wait(600)
    return {**facts, "after its end": _converged(work)}


def unfinished_migration(release: Path) -> dict[str, Any]:
    """Complete a migration; and go back, which needs the record of the old VMs that it has deallocated."""
    work = _work(release, "migration")
    back = _copy(work)
    spec = back.folder / "specs/web.yaml"
    spec.write_text(f"{spec.read_text()}  migration: Back\n")
    return {
        "stored": _situation(work),
        "completed": _converged(work) | {"migration": _migration(work.plan()["fleets"][0])},
        "undone": _converged(back) | {"migration": _migration(back.plan()["fleets"][0])},
    }


def unfinished_waves(release: Path) -> dict[str, Any]:
    """Keep the second wave waiting until the bake time of the first is over, and then roll it out."""
    work = _work(release, "waves")
    facts = {"stored": _situation(work), "in the bake time": _converged(work, "--timeout", "180")}
    work.wait(3600)
    return {**facts, "after the bake time": _converged(work)}


def evidence_of_changes(release: Path) -> dict[str, Any]:
    """Continue a trail with bundles and known VMs, after a scale-in has deleted one VM and somebody else another."""
    work = _work(release, "evidence")
    stored = _bundles(work)
    work.wait(600)
    completed = _converged(work)
    bundles = _bundles(work)
    return {
        "completed": completed,
        "trail is whole": work.read("audit", "verify", "audit.jsonl")["whole"],
        "intact bundles": {"at least": [name for name in stored if bundles.get(name)]},
        "deletions": {name: _deletions(work, name) for name in ("web-000001", "web-000003")},
        "next bundle": _documents(work.folder / next(new for new in bundles if new not in stored)),
    }


def _bundles(work: Work) -> dict[str, bool]:
    """For each bundle that the trail names, whether its file has the recorded digest."""
    changes = work.read("audit", "show", "audit.jsonl")["changes"]
    return {
        bundle["file"]: _digest(work.folder / bundle["file"]) == bundle["sha256"]
        for bundle in (change.get("evidence") for change in changes)
        if bundle
    }


def _digest(path: Path) -> str | None:
    return hashlib.sha256(path.read_bytes()).hexdigest() if path.exists() else None


def _documents(bundle: Path) -> dict[str, Any]:
    with zipfile.ZipFile(bundle) as files:
        return {name: types_of(json.loads(files.read(name))) for name in files.namelist()}


def _deletions(work: Work, name: str) -> dict[str, Any]:
    """What ``explain`` says about each deletion of a VM, with the bundles of its creation and deletion."""
    return {
        str(number): _picked(deletion, "state", "cause", "reason", "lastSeenAt")
        | {key: (deletion[key] or {}).get("evidence") for key in ("creation", "request")}
        for number, deletion in enumerate(work.read("explain", f"web/{name}")["deletions"], 1)
    }


def _work(release: Path, name: str) -> Work:
    return Work(release / "stored/unfinished" / name)


def _copy(work: Work) -> Work:
    return Work(shutil.copytree(work.folder, work.folder.with_suffix(".copy")))


def _situation(work: Work) -> dict[str, Any]:
    """What the program makes of the stored files before it changes anything."""
    fleets, plan = work.read("get", "fleets"), work.plan()
    return {
        "fleets": summaries.fleets(fleets),
        "counts": {fleet["name"]: _counts(fleet) for fleet in fleets["items"]},
        "instances": {name: _instance(item) for name, item in work.instances().items()},
        "plan": summaries.plans(plan),
        "rollouts": {fleet["fleet"]: _rollouts(fleet) for fleet in plan["fleets"]},
        "migrations": {fleet["fleet"]: _migration(fleet) for fleet in plan["fleets"]},
        "documents": {"get fleets": types_of(fleets), "plan": types_of(plan)},
    }


def _converged(work: Work, *options: str) -> dict[str, Any]:
    """Reconcile as far as possible; return the exit code and the VMs that exist then."""
    code = work.converge(*options)
    instances = work.instances()
    fleets = work.read("observe", "specs")["fleets"].values()
    images = {vm["name"]: vm["imageVersion"] for fleet in fleets for vm in fleet["instances"]}
    return {
        "exit code": code,
        "names": sorted(instances),
        "instances": {
            name: _picked(item, *_INSTANCE) | {"image": images[name]}
            for name, item in instances.items()
        },
    }


_INSTANCE = ("state", "slot", "warm", "quarantined", "outOfService")


def _instance(item: Any) -> dict[str, Any]:
    disruption = item.get("disruption") or {}
    return _picked(item, *_INSTANCE, "updated") | {
        "disruption": _picked(disruption, "action", "reason", "stage"),
        "waits": _picked(disruption.get("waits") or {}, "reason", "until"),
    }


def _counts(fleet: Any) -> dict[str, Any]:
    pools = fleet.get("scaling", [])
    return {pool["pool"] or "": _picked(pool, "count", "since", "override") for pool in pools}


def _rollouts(plan: Any) -> dict[str, Any]:
    keys = ("state", "step", "updated", "outdated", "until", "source", "target")
    return {pool["pool"]: _picked(pool, *keys) for pool in plan.get("rollouts", [])}


def _migration(plan: Any) -> dict[str, Any]:
    return _picked(plan.get("migration") or {}, "state", "old", "new")


def _picked(document: Any, *keys: str) -> dict[str, Any]:
    """Some keys of a document; a missing one has the value None, so that it is compared too."""
    return {key: document.get(key) for key in keys}
