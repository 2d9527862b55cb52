"""What the audit trail keeps beside a change: its evidence, its correlation id, the author of the spec, and drift."""

from __future__ import annotations

import hashlib
import json
import zipfile
from dataclasses import replace
from pathlib import Path

import pytest

from controller.core.model.observed import Memory
from controller.core.plan import plan
from controller.engine.audit.evidence_store import EvidenceStore
from controller.engine.audit.spec_edits import last_edit
from controller.formats.documents.observation import read_observation
from providers.simulated.world.scenario import CreationFault, CreationOutcome, ExtensionFault
from tests.cli.command_line import Shell
from tests.engine.audit.history_setup import Audited
from tests.engine.reconcile_setup import DOCUMENT, web
from tests.harness.builders import NOW, a_fleet, members_in, observed
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.sources.source_setup import Repository, run, spec

pytestmark = pytest.mark.slow

HEADER = "x-ms-correlation-request-id"


def files_of(directory: Path, intent: dict[str, dict[str, str]]) -> dict[str, str]:
    """The texts in the bundle of an intent, after its digest was checked."""
    file = directory / intent["evidence"]["file"]
    assert hashlib.sha256(file.read_bytes()).hexdigest() == intent["evidence"]["sha256"]
    with zipfile.ZipFile(file) as bundle:
        return {name: bundle.read(name).decode() for name in bundle.namelist()}


def test_each_change_has_a_bundle(tmp_path: Path) -> None:
    """The bundle of a deletion has what the pass saw before it, and planning with that gives the same victim."""
    setup = Audited(tmp_path).converge().converge(web(2))
    changes = [one for one in setup.records("intent") if one["call"] in {"create", "delete"}]
    assert all(files_of(tmp_path, one) for one in changes)
    files = files_of(tmp_path, changes[-1])
    names = ("manifest", "spec", "observation", "locks", "plan", "versions")
    assert files.keys() == {f"{name}.json" for name in names}
    assert json.loads(files["manifest.json"])["plan"] == changes[-1]["plan"]
    assert json.loads(files["spec.json"])["web"]["pools"][0]["replicas"] == 2
    seen = read_observation(files["observation.json"], "bundle", [setup.fleet])["web"]
    again = plan(setup.fleet, seen, Memory(), seen.observed_at)
    assert list(again.victims) == changes[-1]["targets"]
    before = set((tmp_path / "audit.jsonl.evidence").iterdir())
    setup.one_pass()
    assert set((tmp_path / "audit.jsonl.evidence").iterdir()) == before


def test_bundle_has_no_secrets(tmp_path: Path) -> None:
    """Custom data, user data and the settings of extensions are in no file of a bundle."""
    settings = {"settings": {"run": "canary-3"}, "protectedSettings": {"a": "canary-4"}}
    document = {
        **DOCUMENT,
        "osProfile": {"customData": "canary-1"},
        "userData": "canary-2",
        "extensions": [{"name": "agent", "properties": settings}],
    }
    [pool] = web(3).pools
    fleet = a_fleet(pools=(replace(pool, template=replace(pool.template, document=document)),))
    seen = observed(members_in({"1": 1}, document={"userData": "canary-5"}))
    store = EvidenceStore(tmp_path / "audit.jsonl", lambda _: 2**40)
    kept = store.keep(fleet, seen, plan(fleet, seen, Memory(), NOW))
    files = files_of(tmp_path, {"evidence": {key: str(value) for key, value in kept.items()}})
    assert "agent" in files["spec.json"]
    assert "canary" not in "".join(files.values())


def test_bundles_are_limited(tmp_path: Path) -> None:
    """At the size limit the oldest bundles are deleted, and on a full disk none is written."""
    fleet, trail = a_fleet(1), tmp_path / "audit.jsonl"
    names = []
    for minute in range(6):
        seen = observed((), observed_at=NOW.replace(minute=minute))
        made = plan(fleet, seen, Memory(), NOW)
        names.append(EvidenceStore(trail, lambda _: 2**40, 10_000).keep(fleet, seen, made)["file"])
    kept = sorted(tmp_path.glob("audit.jsonl.evidence/*"))
    assert 0 < sum(one.stat().st_size for one in kept) <= 10_000
    assert [str(one.relative_to(tmp_path)) for one in kept] == names[-len(kept) :] != names
    assert EvidenceStore(trail, lambda _: 0).keep(fleet, seen, made).keys() == {"error"}


def on_emulator(setup: Audited) -> EmulatedCloud:
    """Let a fleet use the Azure provider with an emulator."""
    cloud = EmulatedCloud(setup.region, throttle=False)
    setup.provider, setup.is_simulated = cloud.provider, False
    return cloud


def sent_id(cloud: EmulatedCloud, end: str) -> str:
    """The correlation id of the PUT request for a resource."""
    [sent] = (
        one
        for one in cloud.transport.sent
        if one.request_line.startswith("PUT") and one.request_line.endswith(end)
    )
    return sent.headers[HEADER]


def test_failed_creation_keeps_its_id(tmp_path: Path) -> None:
    """After a failed VM was deleted, its answer has Azure's code, message, time and the id that its creation was sent with."""
    setup = Audited(tmp_path, web(2))
    cloud = on_emulator(setup)
    setup.scenario(
        creations=(CreationFault(CreationOutcome.ALLOCATION_FAILED, instance="web-000001"),)
    )
    lines = setup.converge().lines("web-000001")
    assert lines["why"].startswith("FailedCreate")
    assert "AllocationFailed: Allocation failed" in lines["failure"]
    assert lines["failure"].endswith(f" UTC, correlation id {sent_id(cloud, '/web-000001')})")
    ids = [one["correlationId"] for one in setup.records("intent")]
    assert len(set(ids)) == len(ids)


def test_failed_extension_keeps_its_id(tmp_path: Path) -> None:
    """Also after a restart, a VM with a failed extension has the id of its installation, and is recorded once."""
    setup = Audited(tmp_path, web(1, extensions=("agent",)))
    cloud = on_emulator(setup)
    setup.scenario(extensions=(ExtensionFault("agent"),))
    for _ in range(6):
        setup.restart()
        status = setup.one_pass().status
    assert status is not None
    [problem] = status.problems
    assert problem.correlation_id == sent_id(cloud, "/extensions/agent")
    shown = Shell(tmp_path).run("audit", "show", "audit.jsonl", "--instance", "web-000001")
    assert shown.out.count("web-000001 failed: VMExtensionProvisioningError") == 1
    assert shown.out.count(problem.correlation_id) == 2


def test_author_is_that_of_the_file(tmp_path: Path) -> None:
    """The author is who last changed this spec. It is unknown with local changes, in a shallow clone, and without git."""
    repository = Repository(tmp_path / "origin")
    repository.commit(web=3)
    repository.git("commit", "--quiet", "--amend", "--no-edit", "--author=Ana <ana@example.com>")
    own, newest = repository.git("rev-parse", "HEAD"), repository.commit(db=1)
    source = f"{repository.path}/specs/web.yaml:1"
    found = last_edit(source, f"git:{newest} with changes", "web")
    assert (found["commit"], found["author"]) == (own, "Ana <ana@example.com>")
    run("git", "clone", "--quiet", "--depth=1", repository.path.as_uri(), str(tmp_path / "clone"))
    assert "shallow" in str(
        last_edit(f"{tmp_path}/clone/specs/web.yaml:1", f"git:{newest}", "web")["unknown"]
    )
    assert last_edit(source, f"link:{newest}@0123", "web")["commit"] == own
    (repository.path / "specs/web.yaml").write_text("edited")
    assert "not committed" in str(last_edit(source, f"git:{newest} with changes", "web")["unknown"])
    assert "not read from git" in str(last_edit(source, "content:0123", "web")["unknown"])


def test_author_has_changed_the_spec(tmp_path: Path) -> None:
    """Later commits of a build number, a comment or another fleet in the same file do not make their authors the cause."""
    repository = Repository(tmp_path)
    repository.commit(web=6)
    own, file = repository.commit(web=3), tmp_path / "specs/web.yaml"
    built = file.read_text().replace("metadata:\n", 'metadata:\n  annotations: {build: "7"}\n')
    for text in (built, f"# note\n{built}", f"{built}---\n{spec('db')}"):
        file.write_text(text)
        newest = repository.commit()
    found = [last_edit(f"{file}:1", f"git:{newest}", name)["commit"] for name in ("web", "db")]
    assert found == [own, newest]


def test_unreadable_repository_is_named(tmp_path: Path) -> None:
    """If git refuses a repository, the answer has its reason, and does not say that no commit has the file."""
    commit = Repository(tmp_path).commit(web=3)
    (tmp_path / ".git/config").write_text("[core]\nrepositoryformatversion = 99\n")
    found = last_edit(f"{tmp_path}/specs/web.yaml:1", f"link:{commit}@0123", "web")
    assert str(found["unknown"]).startswith("git cannot read the repository: ")


def test_drift_is_counted_over_time(tmp_path: Path) -> None:
    """``audit drift`` has a row for each change of the number of VMs that differ from their template, by field."""
    setup = Audited(tmp_path).converge()
    [pool] = setup.fleet.pools
    setup.fleet = replace(
        setup.fleet,
        pools=(replace(pool, sizes=(replace(pool.sizes[0], name="Standard_D2as_v5"),)),),
    )
    for name in ("web-000001", "web-000002", "web-000003"):
        setup.one_pass()
        setup.one_pass()
        setup.delete_outside(name)
    setup.converge()
    shell = Shell(tmp_path)
    rows = shell.run("audit", "drift", "audit.jsonl", "-o", "json").document["drift"]
    assert [one["instances"] for one in rows] == [3, 2, 1, 0]
    assert rows[0]["fields"] == [{"path": "hardwareProfile.vmSize", "instances": 3}]
    assert "hardwareProfile.vmSize=2" in shell.run("audit", "drift", "audit.jsonl").out
    assert shell.run("audit", "drift", "audit.jsonl", "--fleet", "db").out == "no drift recorded\n"
