"""Contents of spec sources, and a history of readings, for tests of which specs are accepted."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Any

from controller.core.acceptance.acceptance import (
    AcceptedSpec,
    AcceptedSpecs,
    BrokenClaim,
    FreezeReason,
    SourceContent,
    SourceContents,
    SourceError,
    accept,
    key_of,
)
from controller.spec.values import DeletionPolicy, Fleet
from providers.base import ScaleSetRef
from tests.harness.builders import NOW, SUBSCRIPTION, a_fleet

ROOT, OTHER = "/specs", "/other"


def fleet_named(
    name: str, replicas: int = 6, *, scale_set: str | None = None, **over: Any
) -> Fleet:
    """A fleet with its own scale set. Its digest depends on its name, replicas and state."""
    ref = ScaleSetRef(SUBSCRIPTION, "rg", scale_set or name, "westeurope")
    return a_fleet(
        replicas, name=name, ref=ref, spec_digest=f"{name} {replicas} {sorted(over)}", **over
    )


def absent_fleet(name: str, replicas: int = 6, *, deletes: bool = True) -> Fleet:
    """A fleet with ``state: Absent``."""
    policy = DeletionPolicy.DELETE if deletes else DeletionPolicy.RETAIN
    return fleet_named(name, replicas, absent=True, deletion_policy=policy)


def invalid_spec(name: str | None = None, *, key: str | None = None) -> BrokenClaim:
    """An invalid spec. Without name and key it is unknown to which fleet it belongs."""
    return BrokenClaim(key, name, f"/specs/{name or 'x'}.yaml:1", "unknown field `replica`")


def key(scale_set: str) -> str:
    """The key of the fleet with this scale set."""
    return key_of(fleet_named(scale_set))


def content(
    *fleets: Fleet, revision: str = "content:1", root: str = ROOT, **over: Any
) -> SourceContent:
    """A source with these fleets."""
    return replace(SourceContent(root, revision, fleets), **over)


def failure(root: str = ROOT, *, transient: bool = False) -> SourceContent:
    """A source that cannot be read."""
    return SourceContent(root, error=SourceError("SourceMissing", f"there is no {root}", transient))


class SpecHistory:
    """Accepts one reading of the sources after another, one minute apart by default."""

    def __init__(self) -> None:
        self.accepted = AcceptedSpecs()
        self.now: datetime = NOW

    def read(
        self,
        *readings: SourceContent,
        approvals: Iterable[str] = (),
        seconds: float = 60,
        empty: Iterable[str] = (),
    ) -> AcceptedSpecs:
        self.now += timedelta(seconds=seconds)
        reading = SourceContents(readings, frozenset(approvals), frozenset(map(key, empty)))
        self.accepted = accept(self.accepted, reading, self.now)
        return self.accepted

    def spec(self, scale_set: str) -> AcceptedSpec:
        found = self.accepted.accepted_spec(key(scale_set))
        assert found is not None, f"nothing is known of {scale_set}"
        return found

    def reason(self, scale_set: str) -> FreezeReason | None:
        freeze = self.spec(scale_set).freeze
        return freeze.reason if freeze else None

    def detail(self, scale_set: str) -> str:
        """The explanation of a freeze, as users see it."""
        freeze = self.spec(scale_set).freeze
        assert freeze is not None
        return freeze.detail

    def token(self, scale_set: str) -> str:
        freeze = self.spec(scale_set).freeze
        assert freeze is not None
        assert freeze.token is not None
        return freeze.token

    def replicas(self, scale_set: str) -> int | None:
        fleet = self.spec(scale_set).fleet
        return fleet.replicas if fleet else None

    @property
    def active(self) -> list[str]:
        return [one.name for one in self.accepted.specs if one.freeze is None]
