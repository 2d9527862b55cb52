"""The requests of ``reconcile --until-converged``: what it reads only once, and when it reads everything again."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from controller.core.model.tags import MANAGER, SERIALS
from controller.engine.converge import EndReason, converge
from controller.engine.execute.manager_record import end_command
from controller.engine.observe.lookups import Lookups
from controller.engine.services import Services
from controller.spec.compile import compile_specs
from controller.spec.values import Controller
from controller.spec.yaml.source import SourceFile
from providers.azure.http.pipeline import ConnectionOptions
from providers.azure.http.rate_limits import Rates
from providers.base import LockLevel, ScaleSetRequest
from providers.simulated.region import SimulatedRegion
from providers.simulated.world.scenario import CreationFault, CreationOutcome
from tests.harness.builders import REF, a_fleet
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.harness.fakes.fake_arm import an_error
from tests.harness.simulation.approval_tokens import tokens_for
from tests.harness.source_files import ROOT
from tests.harness.virtual_time import LoopClock, run_in_time_of
from tests.providers.region_setup import START

if TYPE_CHECKING:
    from collections.abc import Callable

    from controller.engine.converge import Convergence
    from controller.engine.pass_report import PassReport
    from tests.harness.fakes.fake_arm import Reply, SentRequest

pytestmark = pytest.mark.slow

LIST, SET, LOCKS, TAGS = "GET virtualMachines", "GET web", "GET locks", "PATCH web"


class Command:
    """Runs the command against an emulated ARM. With ``one_check``, VMs run when they are first listed, as on a fast emulator."""

    def __init__(self, *, one_check: bool = True) -> None:
        self.region = SimulatedRegion.fresh(START, seed=7)
        self.clock = LoopClock(self.region.clock)
        rates = Rates(self.clock, published_limits=False)
        self.options = ConnectionOptions(rates, self.clock, early_sizes=True)
        self.cloud = EmulatedCloud(self.region, throttle=False, options=self.options)
        self.one_check = one_check
        self.fleet = a_fleet()

    def run(
        self, replicas: int, after_first: Callable[[], object] = lambda: None
    ) -> tuple[Convergence, list[str]]:
        """Return the result and the requests. ``after_first`` is what others do after the first pass."""
        pools = (replace(self.fleet.pools[0], replicas=replicas),)
        own = Controller("one", "one", is_converging=True)
        fleet = replace(self.fleet, pools=pools, controller=own)
        fleet = replace(fleet, approval=tokens_for(self.region, fleet))
        provider, sent = self.cloud.provider, self.cloud.transport.sent
        # At the longest suggested wait, the scale set is checked late enough for one check, too.
        services = Services(suggested_wait=lambda: 16 if self.one_check else 10, lookups=Lookups())

        def on_pass(report: PassReport) -> None:
            if report.number == 1:
                after_first()
                self.region.clock.advance(60 if self.one_check else 0)

        async def work() -> Convergence:
            ended = await converge(
                [fleet],
                provider,
                self.clock,
                timeout_seconds=900,
                on_pass=on_pass,
                services=services,
            )
            await end_command([fleet], ended.reports, provider, None)
            return ended

        sent.clear()
        ended = run_in_time_of(self.region.clock, work())
        return ended, [f"{one.method} {one.path.rpartition('/')[2]}" for one in sent]

    @property
    def tags(self) -> dict[str, str]:
        """The tags of the scale set."""
        return dict(self.region.world.sets[REF.id.lower()].tags)

    def add_tag(self) -> None:
        """Tag the scale set, as a person might."""
        found = self.region.observe(REF).scale_set
        assert found is not None
        request = ScaleSetRequest(found.zones, found.fault_domain_count, self.tags | {"a": "b"})
        self.region.put_set(REF, request, etag=found.etag)


def after(requests: list[str], last: str) -> list[str]:
    return requests[requests.index(last) + 1 :]


@pytest.mark.slow
def test_requests_for_a_new_fleet() -> None:
    """Fifty VMs of the benchmark's spec cost eleven more requests, and leave neither open numbers nor the command's record."""
    text = (ROOT / "specs" / "web.yaml").read_text(encoding="utf-8")
    text = re.sub(r"(?m)^  spot:\n(    .*\n)+|^    health:.*\n", "", text)
    command = Command()
    (command.fleet,) = compile_specs([SourceFile("web.yaml", text.encode())]).fleets
    ended, requests = command.run(50)
    assert ended.end is EndReason.CONVERGED
    assert [one for one in requests if not one.startswith("PUT web-")] == [
        *(SET, LOCKS, "GET usages", "GET web", "GET shop", "GET skus"),
        *("PUT web", SET, "GET versions", LIST, TAGS),
    ]
    assert len(requests) == 61
    assert (command.tags[SERIALS], MANAGER in command.tags) == ("51/51", False)


def test_waiting_costs_one_list() -> None:
    """While VMs start, each check is one list, and the record stays until the scale set was read at the end."""
    command = Command(one_check=False)
    ended, requests = command.run(3)
    assert ended.end is EndReason.CONVERGED
    assert after(requests, "PUT web-000003") == [
        LIST,
        TAGS,
        LIST,
        LIST,
        LIST,
        SET,
        SET,
        LOCKS,
        TAGS,
    ]
    assert MANAGER not in command.tags


def test_changed_scale_set_is_read_again() -> None:
    """A tag that someone adds while VMs start is kept: the update with the old etag fails, and a whole pass follows."""
    command = Command()
    ended, requests = command.run(2, command.add_tag)
    assert ended.end is EndReason.CONVERGED
    assert after(requests, "PUT web-000002") == [LIST, TAGS, LIST, SET, LOCKS, "GET usages", TAGS]
    assert (command.tags["a"], command.tags[SERIALS]) == ("b", "3/3")


def test_nothing_is_sent_after_earlier_reads() -> None:
    """A VM that is lost while the command waits is not replaced under a lock that was added meanwhile."""
    command = Command()
    command.run(2)

    def lose_and_lock() -> None:
        command.region.delete_one(REF, "web-000001")
        command.region.clock.advance(60)
        command.region.add_lock(LockLevel.READ_ONLY, REF.resource_group_id)

    ended, requests = command.run(3, lose_and_lock)
    assert ended.end is EndReason.BLOCKED
    assert [one for one in requests if one.startswith("PUT")] == ["PUT web-000003"]


def test_wrong_answer_about_the_scale_set() -> None:
    """If Azure once denies that the scale set exists, its creation is refused, and no VM is added."""
    command = Command()
    command.run(2)
    answer = command.cloud.transport.answer
    wrong = [an_error(404, "ResourceNotFound")]

    def denying(sent: SentRequest) -> Reply | Exception:
        return wrong.pop() if wrong and sent.path == REF.id else answer(sent)

    command.cloud.transport.answer = denying
    ended, requests = command.run(2)
    assert ended.end is EndReason.CONVERGED
    assert [one for one in requests if not one.startswith("GET")] == ["PUT web"]
    assert (len(command.region.listed(REF)), command.tags[SERIALS]) == (2, "3/3")


def test_scale_in_ends_with_its_last_update() -> None:
    """After a deletion, the update of the tags is the last request."""
    command = Command()
    command.run(8)
    ended, requests = command.run(2)
    assert ended.end is EndReason.CONVERGED
    assert after(requests, "POST delete").count(LIST) == 1
    assert after(requests, "POST delete").count(TAGS) == 1
    assert (requests[-1], MANAGER in command.tags) == (TAGS, False)


def test_long_wait_reads_everything_again() -> None:
    """Locks and scale set are read again when their last read is two minutes old."""
    command = Command(one_check=False)
    command.region.use(
        replace(command.region.scenario, creations=(CreationFault(CreationOutcome.STUCK),))
    )
    _, requests = command.run(1)
    assert 5 <= requests.count(LOCKS) <= requests.count(LIST) // 5


def test_age_counts_when_the_pass_begins() -> None:
    """A pass that is delayed, for example by another fleet, does not use the locks that were read long before."""
    command = Command()
    _, requests = command.run(2, lambda: command.region.clock.advance(120))
    assert after(requests, "PUT web-000002")[:3] == [LIST, SET, LOCKS]
