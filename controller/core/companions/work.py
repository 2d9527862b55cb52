"""What the decisions about rules and vaults work with, and what they add to a plan."""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING

from controller.core.model.availability import LEAVING, Phase, classify

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.model.companions import CompanionMemory, CompanionStep, Listing
    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet

_FOR_NEW_VMS = frozenset({"AssociationMissing", "BackupMissing"})
"""The reasons of the steps that a frozen fleet still takes, because it grows."""


@dataclass
class Work:
    """One fleet with its plan so far.

    ``usable`` are the rules and vaults that fit into ``evenkeel-companions``, ``finished`` those to remove from it.
    """

    fleet: Fleet
    observed: Observed
    memory: CompanionMemory
    plan: Plan
    now: datetime
    usable: list[str]
    steps: list[CompanionStep] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)
    finished: set[str] = field(default_factory=set)
    records: dict[str, str] = field(default_factory=dict)
    is_pending: bool = False
    failed: dict[tuple[str, str], list[str]] = field(default_factory=dict)

    @property
    def members(self) -> list[Member]:
        """The VMs outside the warm pool that Evenkeel has created, that are up, and that stay."""
        return [
            one
            for one in self.observed.owned
            if not (one.adopted or self.is_leaving(one))
            and classify(one.instance, self.now) is not Phase.CREATING
        ]

    @cached_property
    def victims(self) -> frozenset[str]:
        """The VMs that the plan deletes."""
        return frozenset(self.plan.victims)

    def is_leaving(self, member: Member) -> bool:
        """Whether a VM has failed, or is deleted now."""
        return member.name in self.victims or classify(member.instance, self.now) in LEAVING

    def vm_id(self, name: str) -> str:
        """Return the ARM id of a VM in lower case."""
        return self.fleet.ref.instance_id(name).lower()

    def listing(self, resource: str, noun: str, *, is_wanted: bool) -> Listing | None:
        """Return what was read of a rule or vault; None if that is unknown, or it does not exist."""
        found = self.memory.listings.get(resource.lower())
        if found is None or not found.error:
            return found
        if found.is_missing and not is_wanted:
            self.finished.add(resource.lower())
        else:
            self.problems.append(
                f"{noun} {name_of(resource)} cannot be read, so nothing is changed in it: {found.error}"
            )
        return None

    def add(self, step: CompanionStep, noun: str) -> None:
        """Add a step, unless the last request for its VM has not ended, or has just failed."""
        change = step.change
        if self.fleet.is_frozen and step.reason not in _FOR_NEW_VMS:
            return
        attempt = self.memory.attempts.get((change.resource.lower(), change.instance.lower()))
        if error := attempt.error if attempt else self._failed_job(step):
            subject = f"{noun} {name_of(change.resource)}"
            self.failed.setdefault((subject, error), []).append(change.instance)
        # The deletion of a fleet does not wait, so the VM gets no later chance.
        is_last_chance = change.instance in self.victims
        if (
            attempt is None
            or self.now >= attempt.until
            or (is_last_chance and attempt.change != change)
        ):
            self.steps.append(step)
        elif not attempt.error:
            self.is_pending = True

    def _failed_job(self, step: CompanionStep) -> str:
        """Return why the request of an earlier process has failed; empty if the vault shows none."""
        listing = self.memory.listings.get(step.change.resource.lower())
        jobs = listing.vault.failed_jobs if listing and listing.vault else {}
        return jobs.get(step.change.instance.lower(), "")


def name_of(resource: str) -> str:
    """Return the last part of an ARM id."""
    return resource.rpartition("/")[2]
