"""The history of deleted VMs moves with the lease, and outlives the daemon that has deleted them."""

from __future__ import annotations

import asyncio
from datetime import timedelta
from pathlib import PurePath
from typing import TYPE_CHECKING, Any

import pytest

from controller.cli.options.definitions import DEFAULT_STATE
from controller.core.audit.records import Entry
from controller.core.audit.shared_records import MAX_VMS, RETENTION, retained
from controller.engine.audit.history_sharing import MAX_DELAY_SECONDS
from controller.engine.audit.history_store import HistoryStore
from controller.engine.audit.trail_search import search_trail
from controller.engine.observe.document_files import DocumentFiles
from controller.engine.setup.leases import STORAGE_KEY, LeaseSettings, documents_beside_leases
from controller.formats.text import time_text
from providers.middleware import Call
from tests.cli.command_line import Shell
from tests.engine.daemon.daemon_setup import RecordingProvider
from tests.harness.builders import NOW
from tests.harness.fakes.azurite import KEY, Azurite
from tests.web.replica_setup import TAKEOVER_SECONDS, run_cluster

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable
    from pathlib import Path

    from providers.middleware import Change
    from tests.web.replica_setup import Cluster, Replica


A_WHILE = 240


async def ready(cluster: Cluster, name: str, **options: Any) -> Replica:
    """Start a daemon, and wait until it has found ``web`` to match its spec."""
    one = await cluster.start(name, **options)
    await one.setup.until(lambda: one.setup.converged("web"))
    return one


async def deletions(one: Replica) -> list[tuple[str, str, str | None]]:
    """Return state, cause and reason of the deleted ones among the first three VMs."""
    paths = (f"/api/v1/fleets/web/explain?instance=web-00000{number}" for number in (1, 2, 3))
    found = [row for path in paths for row in (await one.json(path)).get("deletions", ())]
    return [(row["state"], row["cause"], row["reason"]) for row in found]


@pytest.mark.slow
def test_reason_outlives_replica_and_spec(tmp_path: Path) -> None:
    """The next daemon explains a scale-in and lists it, and so does one without a spec of the fleet."""

    async def story(cluster: Cluster) -> None:
        first = await ready(cluster, "ann")
        cluster.spec("web", 2)
        await cluster.host.sleep(A_WHILE)
        await first.stop()
        second = await ready(cluster, "ben")
        assert await deletions(second) == [("Deleted", "Evenkeel", "ScaleIn")]
        assert "Process: ann" in (await second.get("/fleets/web")).text
        (tmp_path / "none").mkdir()
        assert await deletions(await cluster.start("cid", specs="none")) == await deletions(second)

    run_cluster(tmp_path, story, web=3)


@pytest.mark.slow
def test_crash_with_the_request(tmp_path: Path) -> None:
    """The reason is known also if the daemon has ended before Azure answered its request."""
    sent, end = asyncio.Event(), asyncio.Event()

    class EndsWithDeletion(RecordingProvider):
        async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
            result = await super().on_change(change, call_next)
            if change.call is Call.DELETE:
                sent.set()
                await end.wait()
            return result

    async def story(cluster: Cluster) -> None:
        first = await ready(cluster, "ann", around=EndsWithDeletion)
        cluster.spec("web", 2)
        await sent.wait()
        await first.disconnect()
        first.lease.leases.drop(next(name for name in first.lease.leases.names if "claims" in name))
        second = await ready(cluster, "ben")
        assert await deletions(second) == [("Deleted", "ProbablyEvenkeel", "ScaleIn")]
        end.set()

    run_cluster(tmp_path, story, web=3)


@pytest.mark.slow
@pytest.mark.parametrize(("is_old", "cause"), [(False, "Evenkeel"), (True, "PossiblyOtherProcess")])
def test_scale_in_of_a_peer(tmp_path: Path, cause: str, *, is_old: bool) -> None:
    """A daemon that gets a fleet back does not call its peer's scale-in a deletion outside Evenkeel."""

    async def story(cluster: Cluster) -> None:
        first = await ready(cluster, "ann")
        first.is_cut = True
        second = await ready(cluster, "ben", is_old=is_old)
        cluster.spec("web", 2)
        await cluster.host.sleep(A_WHILE)
        await second.stop()
        first.is_cut = False
        await cluster.host.sleep(TAKEOVER_SECONDS)
        assert [row[:2] for row in await deletions(first)] == [("Deleted", cause)]
        assert "outside" not in (await first.get("/api/v1/events")).page

    run_cluster(tmp_path, story, web=3)


@pytest.mark.slow
def test_deletion_between_two_holders(tmp_path: Path) -> None:
    """A VM that a person deletes while no daemon runs is reported by the next one, which has a new state directory."""

    async def story(cluster: Cluster) -> None:
        first = await ready(cluster, "ann")
        await first.stop()
        cluster.provider.region.delete_one(
            first.setup.state("web").accepted_spec.fleet.ref, "web-000002"
        )
        cluster.provider.region.clock.advance(A_WHILE)
        assert await deletions(await ready(cluster, "ben")) == [("Deleted", "Outside", None)]

    run_cluster(tmp_path, story, web=3)


@pytest.mark.slow
def test_damaged_history(tmp_path: Path) -> None:
    """A damaged history stops no deletion, is named in answers, and is written again once it has been removed."""

    async def story(cluster: Cluster) -> None:
        first = await ready(cluster, "ann")
        cluster.spec("web", 2)
        await cluster.host.sleep(A_WHILE)
        [blob] = (tmp_path / "blobs").rglob("*.deletions.json")
        blob.write_text("{")
        cluster.spec("web", 1)
        await cluster.host.sleep(A_WHILE)
        assert len((await first.json("/api/v1/instances"))["items"]) == 1
        assert str(first.setup.lines.lines).count("restore or delete it") == 1
        unknown = await first.get("/api/v1/fleets/web/explain?instance=web-000009")
        assert (unknown.status, "restore or delete it" in unknown.page) == (503, True)
        blob.unlink()
        await cluster.host.sleep(A_WHILE)
        await first.stop()
        assert await deletions(await ready(cluster, "ben")) == [("Deleted", "Evenkeel", "ScaleIn")]

    run_cluster(tmp_path, story, web=3)


@pytest.mark.slow
def test_hanging_history_delays_a_pass_once(tmp_path: Path) -> None:
    """VMs that are deleted one by one do not each wait for a store that hangs."""
    sent: list[float] = []

    async def story(cluster: Cluster) -> None:
        class Hanging(DocumentFiles):
            async def write_document(self, name: str, content: bytes) -> None:
                if name.endswith(".deletions.json"):
                    await cluster.host.sleep(2 * MAX_DELAY_SECONDS)
                await super().write_document(name, content)

        class Timed(RecordingProvider):
            async def on_change[T](
                self, change: Change, call_next: Callable[[], Awaitable[T]]
            ) -> T:
                if change.call is Call.OPERATE:
                    sent.append(cluster.host.elapsed)
                return await super().on_change(change, call_next)

        cluster.documents = Hanging(tmp_path / "blobs")
        await ready(cluster, "ann", around=Timed)
        spec = tmp_path / "specs" / "web.yaml"
        spec.write_text(spec.read_text().replace("replicas: 5", "replicas: 3\n  deletion: Single"))
        cluster.rescan()
        await cluster.host.sleep(A_WHILE)

    run_cluster(tmp_path, story, web=5)
    first, second = sent
    assert second - first < MAX_DELAY_SECONDS


@pytest.mark.slow
def test_explain_without_a_daemon(tmp_path: Path, azurite: Azurite) -> None:
    """With ``EVENKEEL_LEASE`` and no trail, ``explain`` answers from the blobs, also when the spec is gone."""
    shell, variables = (
        Shell(tmp_path),
        {"EVENKEEL_LEASE": azurite.container("history"), STORAGE_KEY: KEY},
    )
    shell.converged(replicas=1)
    shell.run("reconcile", shell.spec(replicas=0), "--until-converged", "--audit", "trail")
    entries = search_trail(tmp_path / "trail", ["web-000001"]).entries
    blobs = documents_beside_leases(
        LeaseSettings(variables["EVENKEEL_LEASE"], "", environment=variables)
    )
    store = HistoryStore(blobs, f"simulated {PurePath(DEFAULT_STATE).name}")

    async def share() -> None:
        await store.add_records(
            entries[0].text("scaleSet"), "web", {"web-000001": entries}, entries[0].at
        )
        await blobs.close()

    asyncio.run(share())
    assert shell.run("explain", "web/web-000001").code == 1
    assert "ScaleIn" in shell.run("explain", "web/web-000001", env=variables).out
    (tmp_path / "specs" / "web.yaml").unlink()
    assert "ScaleIn" in shell.run("explain", "web/web-000001", env=variables).out


def test_retention() -> None:
    """Records are kept for 90 days after the last one about their VM, and for the latest thousand VMs."""

    def aged(*ages: timedelta) -> list[Entry]:
        return [Entry(1, {"at": time_text(NOW - age)}) for age in ages]

    too_old = RETENTION + timedelta(seconds=1)
    assert [*retained({"old": aged(too_old), "kept": aged(too_old, RETENTION)}, NOW)] == ["kept"]
    many = {str(age): aged(timedelta(minutes=age)) for age in range(MAX_VMS + 1)}
    assert many.keys() - retained(many, NOW).keys() == {str(MAX_VMS)}
