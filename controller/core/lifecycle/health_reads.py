"""Which VMs are read by name because Azure's list may lack their health, extension states and maintenance offers."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.lifecycle.extensions import has_health_extension, shows_health_extension
from controller.core.model.tags import created_from
from providers.base import Health, PowerState

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence
    from datetime import datetime

    from controller.core.model.observed import Member, Memory, Observed
    from controller.spec.values import Fleet

READS_PER_PASS = 25
"""How many VMs a pass reads again although their last read is recent and showed nothing wrong."""
MAX_AGE = timedelta(minutes=5)
"""How long such a read is used. A plan that takes VMs out of service reads all VMs by name in any case."""
_READS_PER_PAGE = 5
"""Azure allows five times as many reads as lists of VMs."""


def unreported(fleet: Fleet, observed: Observed) -> list[str]:
    """Return the running VMs of which the list may omit something that the fleet needs."""
    probing = [pool.template for pool in fleet.pools if has_health_extension(pool.template)]

    def may_report(member: Member) -> bool:
        shown = member.instance.extensions
        # A list may lack the extensions too, and an adopted VM may have the extension under another name.
        is_current = any(created_from(template, member.fingerprint) for template in probing)
        is_unsure = shown is None or (member.set_up and is_current)
        is_named_so = any("health" in extension.name.lower() for extension in shown or ())
        has_it = any(shows_health_extension(template, member.instance) for template in probing)
        return is_unsure or is_named_so or has_it

    def lacks_report(member: Member) -> bool:
        instance = member.instance
        # With ``update``, a fleet acts on maintenance offers.
        if instance.is_brief and (instance.extensions or fleet.update.is_given):
            return True
        return bool(probing) and instance.health is Health.UNKNOWN and may_report(member)

    return [
        member.name
        for member in observed.managed
        if lacks_report(member) and member.instance.power_state is PowerState.RUNNING
    ]


def names_to_read(names: Sequence[str], memory: Memory, now: datetime) -> list[str]:
    """Return those of the ``unreported`` VMs that have no recent read, and those whose read is the oldest."""
    recent = {name: at for name, _, at in memory.health_reports if abs(now - at) < MAX_AGE}
    oldest = sorted((name for name in names if name in recent), key=recent.__getitem__)
    return [*(name for name in names if name not in recent), *oldest[:READS_PER_PASS]]


def as_pages(memory: Memory, observed_at: datetime) -> int:
    """Return what the reads of an observation weigh in the read budget, which counts the pages of lists."""
    return sum(at == observed_at for _, _, at in memory.health_reports) // _READS_PER_PAGE


def with_reports(
    observed: Observed, memory: Memory, names: Sequence[str], read: Collection[str]
) -> tuple[Observed, Memory]:
    """Give the ``unreported`` VMs that were not ``read`` their last report, and remember the new reports."""
    if not names:
        return observed, replace(memory, health_reports=()) if memory.health_reports else memory
    fresh, skipped = set(names).intersection(read), set(names).difference(read)
    kept = [report for report in memory.health_reports if report[0] in skipped]
    health = {name: reported for name, reported, _ in kept}
    members = tuple(
        replace(member, instance=replace(member.instance, health=health[member.name]))
        if member.name in health
        else member
        for member in observed.members
    )
    # A VM that shows a failure or a maintenance offer is read in each pass.
    new = [
        (member.name, member.instance.health, observed.observed_at)
        for member in members
        if member.name in fresh and member.is_normal and not member.instance.maintenance_until
    ]
    return replace(observed, members=members), replace(memory, health_reports=(*kept, *new))
