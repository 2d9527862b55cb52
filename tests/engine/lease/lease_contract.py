"""Tests that every lease store has to pass: the numbered guarantees of ``providers.leases``, and more.

The test module of a store derives a class from ``LeaseContract`` and gives it a fixture ``place``.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import TYPE_CHECKING, Protocol

import pytest

from providers.errors import LeaseHeld, LeaseLost
from providers.leases import Holder, LeaseRecord

if TYPE_CHECKING:
    from collections.abc import Coroutine
    from typing import Any

    from providers.leases import LeaseStore

SECONDS = 15
"""The shortest lease that Azure allows."""

NAME = "shards/07"
ANN = Holder(
    "ann",
    "host-1",
    11,
    "run",
    "2026-11-21T12:00:00Z",
    address="http://[::1]:80",
    secret="#%+=?",  # noqa: S106 -- a test
)
BEN = Holder("ben", "hôst 2", 22, "reconcile", "2026-11-21T12:00:01Z")
A = "00000000-0000-4000-8000-00000000000a"
B = "00000000-0000-4000-8000-00000000000b"


class Place(Protocol):
    """A lease store under test, and its clock."""

    store: LeaseStore

    async def advance(self, seconds: float) -> None:
        """Let time pass for the store."""
        ...


class LeaseContract:
    """The guarantees, in their order."""

    def run(self, place: Place, story: Coroutine[Any, Any, None]) -> None:
        """Run a story, and close the store in the same event loop."""

        async def run_and_close() -> None:
            try:
                await story
            finally:
                await place.store.close()

        asyncio.run(run_and_close())

    def test_lease_has_one_holder(self, place: Place) -> None:
        """Guarantee 1: while a lease runs, no other process can acquire it, and the store shows its holder."""

        async def story() -> None:
            await place.store.acquire(NAME, ANN, token=A, seconds=SECONDS)
            with pytest.raises(LeaseHeld):
                await place.store.acquire(NAME, BEN, token=B, seconds=SECONDS)
            assert await place.store.list_leases() == [LeaseRecord(NAME, ANN, held=True)]

        self.run(place, story())

    def test_one_of_many_requests_wins(self, place: Place) -> None:
        """Guarantee 1: of ten simultaneous requests for a new name, one gets the lease."""

        async def story() -> None:
            tokens = [f"00000000-0000-4000-8000-0000000000{number:02d}" for number in range(10)]
            asked = (
                place.store.acquire(NAME, ANN, token=token, seconds=SECONDS) for token in tokens
            )
            answers = await asyncio.gather(*asked, return_exceptions=True)
            assert [type(one) for one in answers if one is not None] == [LeaseHeld] * 9, answers

        self.run(place, story())

    def test_requests_can_be_repeated(self, place: Place) -> None:
        """Guarantee 3: acquiring and renewing with the token that has the lease always succeeds."""

        async def story() -> None:
            for _ in range(3):
                await place.store.acquire(NAME, ANN, token=A, seconds=SECONDS)
                await place.store.renew(NAME, token=A)
            (record,) = await place.store.list_leases()
            assert record.held

        self.run(place, story())

    def test_released_lease_is_free(self, place: Place) -> None:
        """A released lease can be acquired at once; releasing with another token changes nothing."""

        async def story() -> None:
            await place.store.acquire(NAME, ANN, token=A, seconds=SECONDS)
            await place.store.release(NAME, token=B)
            assert (await place.store.list_leases())[0].held
            await place.store.release(NAME, token=A)
            assert await place.store.list_leases() == [LeaseRecord(NAME, ANN, held=False)]
            await place.store.acquire(NAME, BEN, token=B, seconds=SECONDS)
            await place.store.release(NAME, token=A)
            assert await place.store.list_leases() == [LeaseRecord(NAME, BEN, held=True)]

        self.run(place, story())

    def test_renewing_a_lost_lease_fails(self, place: Place) -> None:
        """Guarantee 4: renewing a lease that another token has, or that never existed, raises ``LeaseLost``."""

        async def story() -> None:
            with pytest.raises(LeaseLost):
                await place.store.renew(NAME, token=A)
            await place.store.acquire(NAME, ANN, token=A, seconds=SECONDS)
            await place.store.release(NAME, token=A)
            with pytest.raises(LeaseLost):
                await place.store.renew(NAME, token=A)
            await place.store.acquire(NAME, BEN, token=B, seconds=SECONDS)
            with pytest.raises(LeaseLost):
                await place.store.renew(NAME, token=A)

        self.run(place, story())

    def test_claims_are_listed_at_once(self, place: Place) -> None:
        """Guarantee 5: a list shows the claims of each lease that was acquired before it."""

        async def story() -> None:
            claims = frozenset({"aZ-_0001", "aZ-_0002"})
            await place.store.acquire(NAME, replace(ANN, claims=claims), token=A, seconds=SECONDS)
            (record,) = await place.store.list_leases()
            assert record.holder == replace(ANN, claims=claims)

        self.run(place, story())

    def test_leases_are_listed_by_name(self, place: Place) -> None:
        """Every lease that was ever acquired is listed, sorted by name."""

        async def story() -> None:
            for name in ("shards/10", "members/ben", "shards/09"):
                await place.store.acquire(name, BEN, token=B, seconds=SECONDS)
            seen = [record.name for record in await place.store.list_leases()]
            assert seen == ["members/ben", "shards/09", "shards/10"]

        self.run(place, story())

    def test_only_free_names_are_removed(self, place: Place) -> None:
        """Guarantee 6: a name is removed only while no process holds it, and then cannot be renewed."""

        async def story() -> None:
            await place.store.acquire(NAME, ANN, token=A, seconds=SECONDS)
            await place.store.forget(NAME)
            assert (await place.store.list_leases())[0].held
            await place.store.release(NAME, token=A)
            await place.store.forget(NAME)
            await place.store.forget(NAME)
            assert list(await place.store.list_leases()) == []
            with pytest.raises(LeaseLost):
                await place.store.renew(NAME, token=A)

        self.run(place, story())

    @pytest.mark.slow
    def test_lease_expires(self, place: Place) -> None:
        """Guarantees 2 and 4: a lease that is not renewed expires, is listed as free, and can be acquired."""

        async def story() -> None:
            await place.store.acquire(NAME, ANN, token=A, seconds=SECONDS)
            await place.advance(8)
            await place.store.renew(NAME, token=A)
            await place.advance(SECONDS - 3)
            with pytest.raises(LeaseHeld):
                await place.store.acquire(NAME, BEN, token=B, seconds=SECONDS)
            await place.advance(4)
            assert await place.store.list_leases() == [LeaseRecord(NAME, ANN, held=False)]
            await place.store.acquire(NAME, BEN, token=B, seconds=SECONDS)
            with pytest.raises(LeaseLost):
                await place.store.renew(NAME, token=A)

        self.run(place, story())
