"""Warnings of sizes, images, headroom and certificates, in whole passes."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field, replace
from datetime import UTC, date, datetime, timedelta
from typing import TYPE_CHECKING, Any

import pytest
from cryptography import x509

from controller.core.model.hooks import HookResult
from controller.core.status.alerts import Kind, find_alerts
from controller.core.status.conditions import PassFacts, StopCause, conditions_after
from controller.engine.hooks.hook_definition import HookDefinition
from controller.engine.observe.certificate_files import expiry
from controller.engine.observe.lookups import Lookups
from controller.engine.reconciler import apply_plan, run_pass
from providers.catalog import Catalog, NetworkFacts, SubnetFacts
from providers.early_warnings import CapacityReservation, ImageFacts
from providers.emulator.certificate import make_certificates
from providers.errors import Transient
from providers.middleware import Middleware
from providers.simulated.world.scenario import ImageChange, NotOffered
from tests.harness.builders import NOW, SUBSCRIPTION
from tests.harness.fakes.scripted_hooks import ScriptedHooks
from tests.harness.running_fleet import NEW, OLD, RunningFleet, quick, template, vm

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from providers.base import Document, ScaleSetRef

pytestmark = pytest.mark.slow

UBUNTU = "image Canonical:ubuntu-24_04-lts:server"
GROUP = f"/subscriptions/{SUBSCRIPTION}/resourceGroups/web-rg/providers/Microsoft.Compute/capacityReservationGroups/spare"
SURGE = {"maxSurge": 2}


@dataclass(eq=False)
class Announcing(Middleware):
    """A cloud with announced dates, reservations and a small subnet, which counts the lookups of images."""

    facts: ImageFacts | Exception | None = None
    reserved: list[CapacityReservation] = field(default_factory=list)
    lookups: int = 0
    free: Callable[[], int] | None = None
    is_catalog_down: bool = False

    async def catalog(self, *asked: Any) -> Catalog:
        found = await super().catalog(*asked)
        if self.is_catalog_down:
            return replace(found, unread=("the quotas",), network=found.network and NetworkFacts())
        if self.free is None or found.network is None:
            return found
        subnet = SubnetFacts(nat_gateway=True, free_addresses=self.free())
        return replace(found, network=NetworkFacts(dict.fromkeys(found.network.subnets, subnet)))

    async def image_facts(self, ref: ScaleSetRef, image: Document) -> ImageFacts | None:
        self.lookups += 1
        await asyncio.sleep(0)
        if isinstance(self.facts, Exception):
            raise self.facts
        return self.facts or await super().image_facts(ref, image)

    async def capacity_reservations(self, *_asked: object) -> list[CapacityReservation]:
        return self.reserved


def warned_fleet(lookups: Lookups | None = None, **spec: Any) -> RunningFleet:
    """A converged fleet whose next passes give warnings."""
    running = RunningFleet(**spec)
    running.provider = Announcing(running.provider)
    running.services = replace(running.services, lookups=lookups or Lookups())
    return running


def warnings(running: RunningFleet, minutes: float = 0) -> list[str]:
    """The warnings of a pass after this time."""
    running.skip(minutes)
    notes = running.one_pass().plan.notes
    return [one.removeprefix("warning: ") for one in notes if one.startswith("warning: ")]


def extra_conditions(running: RunningFleet) -> list[tuple[str, str, str]]:
    """The conditions of the last pass that not every fleet has."""
    return [(one.type, one.status, one.reason) for one in running.last.status.conditions[8:]]


def minutes_until(day: date) -> float:
    """The time from the start of a region until noon of a day."""
    return (day - NOW.date()) / timedelta(minutes=1)


def test_size_retires() -> None:
    """A year before its size retires, a fleet gets a warning and a notification, and its plan stays the same."""
    running = warned_fleet(sizes=["Standard_F2s_v2"])
    assert warnings(running, minutes_until(date(2027, 11, 14))) == []
    assert extra_conditions(running) == []
    before = running.plan
    words = "size Standard_F2s_v2 retires on 2028-11-15; Standard_D2lds_v5 fits instead"
    assert warnings(running, 24 * 60) == [words]
    assert extra_conditions(running) == [("Retiring", "True", "SizeRetiring")]
    assert (running.plan.hash, running.last.converged) == (before.hash, True)
    (alert,), _ = find_alerts(running.last.status.conditions, running.plan, None)
    assert alert.kind is Kind.RETIRING

    running.scenario(not_offered=(NotOffered(size="Standard_D2lds_v5", zones=("2",)),))
    assert warnings(running) == [words.replace("D2lds", "D2ls")]
    running.edit(sizes=["Standard_D2ls_v5"])
    assert warnings(running) == [
        "size Standard_F2s_v2 retires on 2028-11-15; replace the 3 VMs of that size"
    ]


def test_image_is_deleted() -> None:
    """An idle fleet notices within an hour that its image is gone, and within ten minutes that it is back."""
    running = warned_fleet()
    assert warnings(running) == []
    deleted = ImageChange(version=OLD, delete=True)
    running.scenario(images=(deleted,))
    assert (warnings(running, 59), running.provider.lookups) == ([], 1)
    (words,) = warnings(running, 1)
    assert words.startswith(f"{UBUNTU}:1.0.0 is deleted")
    assert extra_conditions(running) == [("ImageMissing", "True", "ImageMissing")]
    assert (running.last.converged, running.requests) == (True, [])
    running.scenario(images=())
    assert (warnings(running, 10), extra_conditions(running)) == ([], [])


def test_earlier_image() -> None:
    """The image of the earlier template is missed during a rollout, and no longer after it."""
    running = warned_fleet(update=quick(maxSurge=3))
    running.scenario(images=(ImageChange(version=OLD, delete=True),))
    running.edit(NEW)
    (words,) = warnings(running)
    assert words.endswith("no VM can be created from the earlier template")
    running.settle("Done")
    assert warnings(running) == []


@pytest.mark.parametrize(
    ("kind", "words"),
    [("deprecated_on", "will be deprecated"), ("end_of_life", "reaches its end of life")],
)
def test_image_dates(kind: str, words: str) -> None:
    """An announced date is a warning from 90 days before it."""
    running = warned_fleet()
    running.provider.facts = ImageFacts(exists=True, **{kind: NOW.date() + timedelta(days=91)})
    assert warnings(running) == []
    (found,) = warnings(running, 24 * 60)
    assert found.startswith(f"{UBUNTU}:1.0.0 {words} on 2027-02-20;")
    assert extra_conditions(running) == [("Retiring", "True", "ImageRetiring")]


def test_failed_reads() -> None:
    """A failed lookup or observation fails no pass, and neither begins nor ends a warning."""
    running = warned_fleet()
    running.provider.facts = failure = Transient("InternalServerError", "try again")
    assert (warnings(running), running.last.converged) == ([], True)
    assert extra_conditions(running) == [
        (one, "Unknown", "NotRead") for one in ("Retiring", "ImageMissing")
    ]
    running.provider.facts = ImageFacts(exists=False)
    found = warnings(running, 10)
    running.provider.facts = failure
    assert warnings(running, 10) == found != []

    history = conditions_after(None, PassFacts(status=running.last.status), NOW)
    for why in (StopCause("Unreachable", "no answer", lasting=False), StopCause("Forbidden", "")):
        later = conditions_after(history, PassFacts(not_observed=why), NOW + timedelta(hours=1))
        assert later.condition("ImageMissing") == history.condition("ImageMissing")


def test_lookups_are_shared() -> None:
    """Passes that run at the same time look an image up once."""
    running = warned_fleet()

    async def passes() -> None:
        asked = (running.fleet, running.provider, running.region.clock)
        await asyncio.gather(
            *(run_pass(*asked, dry_run=True, services=running.services) for _ in range(3))
        )

    asyncio.run(passes())
    assert running.provider.lookups == 1


def test_quota_for_a_surge() -> None:
    """A quota without room for the surge is a warning, unless another size has room or the spec has no updates."""
    running = warned_fleet(update=SURGE)
    running.scenario(quotas={"standardDSv5Family": 10})
    assert warnings(running) == []
    running.scenario(quotas={"standardDSv5Family": 9})
    (words,) = warnings(running)
    assert words == (
        "the surge of an update needs 5 VMs, but there is room for only 4: "
        "quota standardDSv5Family has 3 of 9 vCPUs left; request more"
    )
    assert extra_conditions(running) == [("HeadroomLow", "True", "Quota")]
    running.edit(update=None)
    assert warnings(running) == []
    running.edit(update=SURGE, sizes=["Standard_D2s_v5", "Standard_D2as_v5"])
    assert warnings(running) == []


def test_schedule_months_ahead() -> None:
    """A schedule whose VMs do not fit into the quota is a warning months before, and only one on its last day."""
    running = warned_fleet()
    running.scenario(quotas={"standardDSv5Family": 20})
    sale = {
        "name": "sale",
        "minReplicas": 30,
        "date": "2027-03-01",
        "readyAt": "08:00",
        "until": "20:00",
    }
    running.edit(
        replicas=None, autoscale={"minReplicas": 3, "maxReplicas": 30, "schedules": [sale]}
    )
    (words,) = warnings(running)
    assert words.startswith('schedule "sale" needs 30 VMs, but there is room for only 10:')
    (words,) = warnings(running, minutes_until(date(2027, 2, 28)))
    assert words.startswith('schedule "sale" needs 30 VMs at 2027-03-01 08:00 UTC')
    assert extra_conditions(running) == [("HeadroomLow", "True", "Quota")]
    assert warnings(running, 48 * 60) == []


def test_addresses_for_a_surge() -> None:
    """A subnet without addresses for the surge is a warning, which ends as soon as the fleet is smaller."""
    running = warned_fleet(update=SURGE)
    running.provider.free = lambda: 4 - len(running.vms)
    (words,) = warnings(running)
    assert words.endswith("room for only 4: subnet web has 1 free addresses")
    running.edit(replicas=2)
    running.converge()
    assert warnings(running) == []


def test_failed_reads_of_headroom() -> None:
    """A subnet that cannot be read keeps its warning, and a quota that cannot be read is not reported as sufficient."""
    running = warned_fleet(update=SURGE, replicas=1)
    running.provider.is_catalog_down = True
    assert warnings(running) == []
    assert extra_conditions(running) == [("HeadroomLow", "Unknown", "NotRead")]
    running.provider.is_catalog_down, running.provider.free = False, lambda: 0
    (words,) = warnings(running, 60)
    running.provider.is_catalog_down = True
    assert warnings(running, 60) == [words]


def test_headroom_while_requests_are_sent() -> None:
    """A pass that sends requests keeps the last warning, and says that headroom is unknown if it has never checked it."""
    running = warned_fleet(update=SURGE)
    running.provider.free = lambda: 4 - len(running.vms)
    before = warnings(running)
    running.region.delete_one(running.fleet.ref, vm(1))
    running.skip(5)
    assert (warnings(running), len(running.last.outcomes) > 0) == (before, True)
    assert extra_conditions(running) == [("HeadroomLow", "True", "SubnetFull")]
    running.edit(replicas=4)
    assert (warnings(running), len(running.last.outcomes) > 0) == ([], True)
    assert extra_conditions(running) == [("HeadroomLow", "Unknown", "NotRead")]


def test_quota_that_cannot_be_read() -> None:
    """A warning about the quota stays while the quota cannot be read."""
    running = warned_fleet(update=SURGE)
    running.scenario(quotas={"standardDSv5Family": 9})
    (words,) = warnings(running)
    running.provider.is_catalog_down = True
    assert words in warnings(running)
    assert extra_conditions(running) == [("HeadroomLow", "True", "Quota")]


def test_plan_after_hooks() -> None:
    """The plan that a daemon makes again with the answers of hooks has the warnings of the first."""
    running = warned_fleet(drain={"hooks": ["jobs"], "timeoutMinutes": 30})
    hooks = ScriptedHooks(running.region.clock, {"jobs": HookResult.PENDING})
    running.services = replace(running.services, hooks=hooks)
    running.provider.facts = ImageFacts(exists=False)
    running.edit(replicas=2)
    running.until(lambda: running.plan.hook_calls)
    running.skip(5)
    asked = (running.provider, running.region.clock)
    first = asyncio.run(run_pass(running.fleet, *asked, dry_run=True, services=running.services))
    second = asyncio.run(apply_plan(running.fleet, first, *asked, services=running.services))
    assert second.plan is not first.plan
    assert [one.type for one in second.status.conditions[8:]] == ["ImageMissing"]
    assert second.plan.notes[-1] == first.plan.notes[-1]


def test_reservation_for_a_surge() -> None:
    """Reservations count only for the fleet's sizes and zones, and without the VMs of others."""
    running = warned_fleet(update=SURGE, template=template(capacityReservationGroup=GROUP))
    own = frozenset(running.fleet.ref.instance_id(name).lower() for name in running.vms)
    running.provider.reserved = [
        CapacityReservation("Standard_D2s_v5", "1", 5, own | {"/other"}),
        CapacityReservation("Standard_D2s_v5", None, 9),
        CapacityReservation("Standard_E2s_v5", "2", 9),
    ]
    (words,) = warnings(running)
    assert "needs 5 VMs, but capacity reservation group spare has room for 4" in words
    running.provider.reserved = [
        *running.provider.reserved,
        CapacityReservation("standard_d2s_v5", "3", 1),
    ]
    assert warnings(running, 10) == []


def test_certificates(tmp_path: Path) -> None:
    """The client certificate and the CA of a hook are warnings for 30 days before they expire; a broken file is none."""
    file, _ = make_certificates(tmp_path, "127.0.0.1", datetime(2026, 11, 1, tzinfo=UTC))
    last = x509.load_pem_x509_certificate(file.read_bytes()).not_valid_after_utc.date()
    (tmp_path / "broken.pem").write_text("-----BEGIN CERTIFICATE-----MIIB-----END CERTIFICATE-----")
    hooks = {
        name: HookDefinition(url="https://127.0.0.1", directory=tmp_path, ca_file=ca_file)
        for name, ca_file in {"own": str(file), "unused": str(file), "bad": "broken.pem"}.items()
    }
    lookups = Lookups({"AZURE_CLIENT_CERTIFICATE_PATH": str(file)}, hooks)
    running = warned_fleet(lookups, drain={"hooks": ["own", "bad"], "timeoutMinutes": 5})
    assert warnings(running, minutes_until(last - timedelta(days=31))) == []
    assert warnings(running, 24 * 60) == [
        f"the certificate in AZURE_CLIENT_CERTIFICATE_PATH expires on {last}; renew it",
        f"the CA certificate of hook own expires on {last}; renew it",
    ]


@pytest.mark.parametrize("is_bundle", [False, True])
def test_commented_out_certificate_hides_no_expiry(tmp_path: Path, *, is_bundle: bool) -> None:
    """A file in which a certificate is commented out, as OpenSSL allows, still has its expiry."""
    file, _ = make_certificates(tmp_path, "127.0.0.1", datetime(2026, 11, 1, tzinfo=UTC))
    pem = file.read_bytes()
    last = x509.load_pem_x509_certificate(pem).not_valid_after_utc.date()
    file.write_bytes(pem + b"".join(b"# " + line for line in pem.splitlines(keepends=True)))
    assert expiry(file, is_bundle=is_bundle) == last
