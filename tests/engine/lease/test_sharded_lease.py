"""Shard leases: several processes with one lease store, on a virtual clock."""

from __future__ import annotations

import asyncio
import random

import pytest

from controller.engine.lease.claims import CLAIMS
from controller.engine.lease.command_lease import CommandShardLease
from controller.engine.lease.sharded_lease import REMOVE_AFTER_LEASES
from controller.engine.lease.shards import SHARDS, priority, shard_of
from providers.errors import OutcomeUnknown, ProviderError
from providers.simulated.leases import LeaseTable
from providers.simulated.world.clock import VirtualClock
from tests.engine.lease.lease_processes import KEYS, TIMES, World, a_holder
from tests.harness.thorough import one_in

pytestmark = pytest.mark.slow

ALL = set(range(SHARDS))
TAKEOVER_SECONDS = 60
REBALANCED = TIMES.min_uptime_seconds + 2 * TIMES.poll_seconds + 2


def world(seed: int = 1) -> World:
    print(f"seed {seed}")
    return World(random.Random(seed))


def share_of(name: str, *names: str) -> set[int]:
    return {shard for shard in ALL if max(names, key=lambda one: priority(shard, one)) == name}


def test_single_daemon_acquires_all() -> None:
    """The first process has every shard after its first rebalancing, and names itself as the holder."""

    async def story() -> None:
        here = world()
        ann = here.join("ann")
        assert ann.fleet_lease.pass_refusal(KEYS[0]) is not None
        await here.step()
        assert ann.shards == ALL
        assert ann.fleet_lease.holder_of(KEYS[0]) == a_holder("ann").words
        assert ann.fleet_lease.changes == 1
        assert await ann.fleet_lease.changed(0) == 1

    asyncio.run(story())


@pytest.mark.slow
def test_new_process_gets_its_share() -> None:
    """A second process is refused at first and gets its share after the minimum uptime; then no shard moves."""

    async def story() -> None:
        here = world()
        ann = here.join("ann")
        await here.run(10)
        ben = here.join("ben")
        await here.run(10)
        assert (ann.shards, ben.shards) == (ALL, set())
        refusal = ben.fleet_lease.pass_refusal(KEYS[3])
        assert refusal == f"{a_holder('ann').words} holds the lease on this fleet (shards/03)"
        await here.run(REBALANCED)
        assert ben.shards == share_of("ben", "ann", "ben")
        assert ann.shards == ALL - ben.shards
        changes = (ann.fleet_lease.changes, ben.fleet_lease.changes)
        await here.run(600)
        assert (ann.fleet_lease.changes, ben.fleet_lease.changes) == changes

    asyncio.run(story())


@pytest.mark.slow
@pytest.mark.parametrize("seed", one_in(3, range(3)))
def test_crashed_daemon_is_replaced_within_a_minute(seed: int) -> None:
    """When one of two or three processes crashes, the others have all its shards within a minute."""

    async def story() -> None:
        here = world(seed)
        processes = [here.join(name) for name in ("ann", "ben", "cat")[: 2 + seed % 2]]
        await here.run(2 * REBALANCED + here.rng.randrange(30))
        crashed = here.rng.choice(processes)
        crashed.running = False
        waited = 0.0
        rest = [process for process in processes if process is not crashed]
        while set().union(*(process.shards for process in rest)) != ALL:
            await here.run(1)
            waited += 1
        print(f"taken over after {waited} s")
        assert waited < TAKEOVER_SECONDS

    asyncio.run(story())


@pytest.mark.parametrize("seed", range(4))
def test_lost_answers_do_not_delay_takeover(seed: int) -> None:
    """If the first requests of a takeover get no answer, the next ones succeed before a lease would expire."""

    async def story() -> None:
        here = world(seed)
        here.join("ann")
        await here.run(TIMES.renew_seconds)
        ben = here.join("ben")
        await here.run(5)
        here.processes[0].running = False
        waited = 0
        while not here.lose_answers("acquire", "ann"):
            await here.run(1)
            waited += 1
        await here.run(2 * TIMES.poll_seconds)
        here.lost = ""
        while ben.shards != ALL:
            await here.run(1)
            waited += 1
        assert waited < TAKEOVER_SECONDS

    asyncio.run(story())


def test_claim_without_answers_is_released() -> None:
    """A command whose requests get no answer releases the leases that it may have."""

    async def story() -> None:
        here = world()
        here.lost = "acquire"
        command = a_command(here)
        with pytest.raises(OutcomeUnknown):
            await command.claim(KEYS)
        assert here.claims() == {}

    asyncio.run(story())


def test_paused_process_may_not_write() -> None:
    """A process that was paused for ninety seconds may change nothing afterwards, even before its first request."""

    async def story() -> None:
        here = world()
        ann, ben = here.join("ann"), here.join("ben")
        await here.run(REBALANCED)
        ann.running = False
        before = ann.shards
        assert before
        await here.run(90)
        ann.running = True
        assert ann.shards == set()
        assert ann.fleet_lease.write_refusal(KEYS[min(before)], 0.0) is not None
        assert ben.shards == ALL
        await here.run(REBALANCED)
        assert ann.shards == before

    asyncio.run(story())


def test_handover_waits_for_the_pass() -> None:
    """A shard with a running pass is handed over when the pass has ended; no other pass starts."""

    async def story() -> None:
        here = world()
        ann = here.join("ann")
        await here.run(5)
        shard = min(share_of("ben", "ann", "ben"))
        key = KEYS[shard]
        with ann.fleet_lease.working_on(key):
            ben = here.join("ben")
            await here.run(REBALANCED)
            assert ben.shards == share_of("ben", "ann", "ben") - {shard}
            assert "being handed over" in (ann.fleet_lease.pass_refusal(key) or "")
            assert ann.fleet_lease.write_refusal(key, TIMES.mutation_seconds) is None
        await here.run(2 * TIMES.poll_seconds)
        assert shard in ben.shards

    asyncio.run(story())


def test_handover_has_a_time_limit() -> None:
    """A pass that does not end may no longer write; the shard moves when its last change must be over."""

    async def story() -> None:
        here = world()
        ann = here.join("ann")
        await here.run(5)
        shard = min(share_of("ben", "ann", "ben"))
        key = KEYS[shard]
        with ann.fleet_lease.working_on(key):
            ben = here.join("ben")
            await here.run(REBALANCED + TIMES.drain_seconds)
            assert "had to be handed over" in (ann.fleet_lease.write_refusal(key, 0.0) or "")
            assert shard not in ben.shards
            await here.run(TIMES.mutation_seconds + 2 * TIMES.poll_seconds)
            assert shard in ben.shards

    asyncio.run(story())


def test_released_shards_move_at_once() -> None:
    """Other processes acquire released shards at once, without waiting for leases to expire."""

    async def story() -> None:
        here = world()
        ann, ben = here.join("ann"), here.join("ben")
        await here.run(REBALANCED)
        ann.running = False
        await ann.fleet_lease.release()
        assert ann.shards == set()
        await here.run(2 * TIMES.poll_seconds)
        assert ben.shards == ALL
        assert {process for process, _ in here.claims()} == {"ben"}

    asyncio.run(story())


@pytest.mark.slow
def test_crash_loop_gets_no_shards() -> None:
    """A process that crashes and restarts every twenty seconds never gets a shard that another one holds."""

    async def story() -> None:
        here = world()
        ann = here.join("ann")
        await here.run(5)
        for number in range(20):
            short = here.join(f"short-{number}")
            await here.run(20)
            short.running = False
            assert ann.shards == ALL

    asyncio.run(story())


@pytest.mark.slow
def test_claims_of_ended_processes_are_removed() -> None:
    """The claims of an ended process are removed after a while; those of a running one stay."""

    async def story() -> None:
        here = world()
        here.join("ann")
        crashed = here.leases("ben")
        await crashed.acquire(f"{CLAIMS}07/ben-1", frozenset({"unknown"}))
        await here.run((REMOVE_AFTER_LEASES + 3) * TIMES.lease_seconds)
        claims = [one for one in here.table.records() if one.name.startswith(CLAIMS)]
        assert {one.holder.id for one in claims if one.holder} == {"ann"}

    asyncio.run(story())


def test_takeover_needs_no_right_to_delete() -> None:
    """A crashed process is also replaced if the store refuses to remove its claims."""

    class WithoutDeletion(LeaseTable):
        """A store that removes nothing."""

        def forget(self, name: str) -> None:
            """Keep the lease."""

    async def story() -> None:
        here = world()
        here.table = WithoutDeletion(here.clock)
        ann, ben = here.join("ann"), here.join("ben")
        await here.run(10)
        assert ann.shards | ben.shards == ALL
        ann.running = False
        await here.run(TAKEOVER_SECONDS)
        assert ben.shards == ALL

    asyncio.run(story())


def test_two_failed_renewals_are_harmless() -> None:
    """After two failed renewals there is still time for a change and for a third attempt."""

    async def story() -> None:
        here = world()
        ann = here.join("ann")
        await here.run(2 * TIMES.renew_seconds)
        here.storm = 2.0
        here.rng = AlwaysFailing()
        await here.run(3)
        assert ann.shards == ALL
        assert any("could not be renewed" in line for line in here.problems)
        await here.run(TIMES.lease_seconds)
        assert ann.shards == set()
        here.storm, here.rng = 0.0, random.Random(1)
        await here.run(TIMES.lease_seconds)
        assert ann.shards == ALL

    asyncio.run(story())


class AlwaysFailing(random.Random):
    """Random numbers with which every request to the store fails at once."""

    def random(self) -> float:
        return 0.0

    def choice(self, seq: object) -> object:  # type: ignore[override]  # the first of anything
        return seq[0]  # type: ignore[index]  # a sequence


@pytest.mark.slow
@pytest.mark.parametrize("seed", one_in(2, range(2)))
def test_store_failures_never_allow_two_writers(seed: int) -> None:
    """With slow, lost and failed requests and crashes, no process writes without its lease."""
    asyncio.run(check_storm(world(seed)))


@pytest.mark.slow
def test_many_store_failures() -> None:
    """The same for two more seeds, with ``make thorough`` for thirty."""
    for seed in one_in(15, range(6, 36)):
        asyncio.run(check_storm(world(seed)))


async def check_storm(here: World) -> None:
    """Pause and continue three processes at random while requests fail; then let them recover."""
    here.storm = 0.3
    for name in ("ann", "ben", "cat"):
        here.join(name)
    for _ in range(12):
        process = here.rng.choice(here.processes)
        process.running = not process.running
        await here.run(here.rng.randrange(5, 120))
    await recover(here)


async def recover(here: World) -> None:
    """Without failures, each shard returns to the process that it is assigned to."""
    here.storm = 0.0
    for process in here.processes:
        process.running = True
    await here.run(2 * REBALANCED + TIMES.lease_seconds)
    names = [process.name for process in here.processes]
    for process in here.processes:
        assert process.shards == share_of(process.name, *names)


def test_unexpected_error_does_not_end_renewals() -> None:
    """An unexpected exception is reported, and the leases are still maintained until the daemon stops."""

    async def story() -> None:
        here = world()
        ann = here.join("ann")
        stop = asyncio.Event()
        wrong = iter([True])

        def step() -> None:
            if next(wrong, False):
                raise ValueError("a mistake")
            stop.set()

        async def once() -> None:
            step()

        await ann.fleet_lease._repeat(stop, stop, once, float)
        assert here.problems == ["maintaining the leases failed: ValueError: a mistake"]
        await ann.fleet_lease.maintain(stop)
        assert ann.shards == set()

    asyncio.run(story())


def a_command(here: World, name: str = "cli") -> CommandShardLease:
    return CommandShardLease(here.leases(name, "reconcile"))


def test_command_acquires_only_its_shards() -> None:
    """A command acquires the shards of its own fleets; a daemon gets the others, and these afterwards."""

    async def story() -> None:
        here = world()
        command = a_command(here)
        assert await command.claim([KEYS[2], KEYS[5], KEYS[2]]) is None
        assert command.pass_refusal(KEYS[2]) is None
        assert command.pass_refusal(KEYS[3]) is not None
        ann = here.join("ann")
        await here.run(TIMES.poll_seconds + 2)
        assert ann.shards == ALL - {2, 5}
        assert "evenkeel reconcile" in (ann.fleet_lease.holder_of(KEYS[5]) or "")
        await command.release()
        await here.run(2 * TIMES.poll_seconds)
        assert ann.shards == ALL

    asyncio.run(story())


def test_command_names_the_holder() -> None:
    """If another process has one of its fleets, a command acquires none and names that process."""

    async def story() -> None:
        here = world()
        first = a_command(here, "first")
        assert await first.claim([KEYS[2]]) is None
        second = a_command(here, "second")
        refusal = await second.claim([KEYS[2], KEYS[5]])
        assert refusal == f"{a_holder('first', 'reconcile').words} holds the lease (shards/02)"
        assert {process for process, _ in here.claims()} == {"first"}
        assert second.pass_refusal(KEYS[5]) is not None

    asyncio.run(story())


def test_failing_store_stops_a_command() -> None:
    """If the lease store fails, a command holds nothing and gets the error of the store."""

    async def story() -> None:
        here = world()
        here.storm, here.rng = 2.0, AlwaysFailing()
        command = a_command(here)
        with pytest.raises(ProviderError):
            await command.claim(KEYS)
        assert all(command.pass_refusal(key) for key in KEYS)

    asyncio.run(story())


def test_command_renews_its_lease() -> None:
    """A command renews its leases while it runs; after a pause that was too long it may never write again."""

    async def story() -> None:
        here = world()
        command = a_command(here)
        assert await command.claim([KEYS[2]]) is None
        stop = asyncio.Event()

        class EndingClock(VirtualClock):
            """A clock that stops the command after a number of waits."""

            waits = 200

            async def sleep(self, seconds: float) -> None:
                await super().sleep(seconds)
                self.waits -= 1
                if not self.waits:
                    stop.set()

        ending = EndingClock(here.clock.start, here.clock.elapsed)
        command.leases.clock = here.table.clock = ending
        await command.maintain(stop)
        assert ending.elapsed >= 200
        assert command.pass_refusal(KEYS[2]) is None
        ending.advance(90)
        assert command.write_refusal(KEYS[2], 0.0) is not None
        await command.leases.renew_due()
        assert command.write_refusal(KEYS[2], 0.0) is not None

    asyncio.run(story())


def test_refusal_tells_the_remaining_time() -> None:
    """If the lease is shorter than a change may take, nothing is sent, and the refusal says how long it lasts."""

    async def story() -> None:
        here = world()
        ann = here.join("ann")
        await here.step()
        here.clock.advance(30)
        refusal = ann.fleet_lease.write_refusal(KEYS[0], TIMES.mutation_seconds)
        assert refusal is not None
        assert "12.0 more seconds" in refusal
        assert ann.fleet_lease.write_refusal(KEYS[0], 11.9) is None

    asyncio.run(story())


def test_lease_outlasts_a_change() -> None:
    """Just before a renewal, and even after two failed ones, the lease is long enough for a whole change."""
    at_worst = TIMES.renew_seconds + 2 * TIMES.retry_seconds
    left = TIMES.lease_seconds - TIMES.margin_seconds - at_worst
    assert left > TIMES.mutation_seconds
    assert TIMES.lease_seconds + 2 * TIMES.poll_seconds < TAKEOVER_SECONDS
    assert shard_of(KEYS[7]) == 7
