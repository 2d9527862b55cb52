"""The tokens of approvals. Each is valid once.

A token is computed from the scale set, the cause, the numbers of VMs to be left, the direction of a migration and a counter
of approvals, so that labels or a reordered spec do not change it. That of an adoption also depends on the VMs that it adds,
and those of a migrating fleet on the old set and its size.
The scale set's tag ``evenkeel-approved`` has the counter and records each used approval before the first VM is deleted.
The deletion may then continue for a day, in as many passes as needed.

The counter of a new scale set starts at a number that depends on its creation time. So a token that was used for a deleted
scale set is not valid for the next one with the same name. After a loss of the tags it starts anew in the same way.
"""

from __future__ import annotations

import hashlib
import json
import re
from dataclasses import dataclass, field, replace
from datetime import timedelta
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import most_replicas
from controller.core.autoscale.replicas import basis_of
from controller.core.migration.state import needs_old_set, read_state
from controller.core.model.steps import Approval
from controller.core.model.tags import APPROVED, FIRST_COUNT, SURPLUS, number_of, parse_time
from controller.core.protection.limits import approval_token
from controller.spec.values import Direction

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from datetime import datetime

    from controller.core.model.observed import Member, Observed
    from controller.spec.values import Fleet

VALID_FOR = timedelta(days=1)
"""How long a deletion may continue after its approval was first used."""
_NUMBERS = 2**25
"""The counter is used modulo this, so that a token can be recognized without the scale set."""
_TOKEN = re.compile(r"[0-9a-f]{12}")
_TOKENS = 16**12
_STEP = 0x9E3779B97F4B
"""Difference between the tokens of successive approvals. It is odd, so ``is_token_of`` can compute the number from a
token: the daemon checks each token against each fleet whenever it reads the specs."""
_STEP_INVERSE = pow(_STEP, -1, _TOKENS)
_KEPT = 12
"""Used tokens in ``evenkeel-approved``: as many as fit into a value."""


class Cause(StrEnum):
    """What is approved.

    Deletions on request, for adopted VMs or for other rules of ``autoscale``, managing a fleet in place of another controller, or a second fleet.
    """

    REQUESTED = "Requested"
    ADOPTION = "Adoption"
    AUTOSCALE = "Autoscale"
    POOL_REMOVED = "PoolRemoved"
    TAKEOVER = "Takeover"
    SECOND_FLEET = "SecondFleet"


_DELETIONS = (Cause.REQUESTED, Cause.ADOPTION, Cause.AUTOSCALE, Cause.POOL_REMOVED)


@dataclass(frozen=True, slots=True)
class UsedApprovals:
    """The counter of approvals of a scale set, and the last used tokens, the latest first.

    ``since`` is when the latest was first used; None if its deletion is complete.
    ``members`` are the present VMs and ``old_set`` is the number for the old VMs of a migration. These two are not stored.
    """

    count: int = 0
    tokens: tuple[str, ...] = ()
    since: datetime | None = None
    members: Sequence[Member] = field(default=(), repr=False, compare=False)
    old_set: int = 0

    def number_for(self, fleet: Fleet, cause: Cause) -> int:
        """Return the number from which the next token for this cause is computed."""
        adopted = _adopted_number(fleet, self.members) if cause is Cause.ADOPTION else 0
        return self.count + self.old_set + adopted

    @property
    def accepts_token_of_text(self) -> bool:
        """Whether the scale set may be older than the counter, so that a token of version 0.1.0 is for it."""
        return self.count < FIRST_COUNT

    def in_use(self, now: datetime) -> str:
        """Return the token under which a deletion may continue; empty if there is none."""
        is_valid = self.since is not None and now - self.since <= VALID_FOR
        return self.tokens[0] if is_valid and self.tokens else ""


def read_approvals(fleet: Fleet, observed: Observed) -> UsedApprovals:
    """Return what the tokens of a fleet depend on beside its spec."""
    used = parse(approved_tag(observed).get(APPROVED))
    migration = fleet.migration if needs_old_set(fleet, observed) else None
    record = read_state(fleet, migration, observed, 0).record if migration else None
    old_set = old_set_number(record.source, record.old) if record else 0
    return replace(used, members=observed.members, old_set=old_set)


def old_set_number(source: str, size: int) -> int:
    """Return a number for the old VMs of a migration. The spec cannot tell how many there are."""
    return number_of(f"{source} {size}")


def _adopted_number(fleet: Fleet, members: Sequence[Member]) -> int:
    """Return a number for the VMs that adoptions have added. The spec cannot tell: a name may have no VM yet, or be removed."""
    named = {name.lower() for name in fleet.adopt}
    marked = {vm.name.lower() for vm in members if vm.adopted or SURPLUS in vm.instance.tags}
    existing = {vm.name.lower() for vm in members}
    return number_of(" ".join(sorted(marked | (named & existing))))


def approved_tag(observed: Observed) -> dict[str, str]:
    """Return the tag ``evenkeel-approved``, if the scale set has it or has lost it."""
    found = observed.scale_set.tags if observed.scale_set else {}
    if APPROVED in found:
        return {APPROVED: found[APPROVED]}
    count = 0 if observed.serials else count_after_loss(observed.owned)
    return {APPROVED: format_used(UsedApprovals(count))} if count else {}


def count_after_loss(owned: Iterable[Member]) -> int:
    """Return what stands in for a lost counter, which depends on the newest VM that Evenkeel has created; 0 if there is none.

    At a fixed number, a token that was used after an earlier loss would be valid again. With the present time, the token that
    a plan shows would not be valid any more when the tags are written.
    """
    newest = max(
        (f"{vm.instance.created_at} {vm.name}" for vm in owned if not vm.adopted), default=""
    )
    return number_of(newest) if newest else 0


def parse(value: str | None) -> UsedApprovals:
    """Parse ``count;time;tokens``. An invalid value counts as no approval, so that a new one is needed."""
    count, _, rest = (value or "").partition(";")
    since, _, tokens = rest.partition(";")
    if not (count.isascii() and count.isdigit()):
        return UsedApprovals()
    return UsedApprovals(int(count), tuple(filter(None, tokens.split(","))), parse_time(since))


def format_used(used: UsedApprovals) -> str:
    """Return the value of the tag ``evenkeel-approved``."""
    since = used.since.isoformat(timespec="seconds") if used.since else ""
    return f"{used.count};{since};{','.join(used.tokens[:_KEPT])}"


def deletion_token(fleet: Fleet, count: int = 0, cause: Cause = Cause.REQUESTED) -> str:
    """Return the token that approves a large deletion while the scale set's counter is at ``count``."""
    return token_in_direction(fleet, count, cause, _direction(fleet))


def token_in_direction(fleet: Fleet, count: int, cause: Cause, direction: Direction | None) -> str:
    """Return the ``deletion_token`` of a spec whose migration has this direction, or that has none."""
    number = _first_token(fleet, cause, direction) + count % _NUMBERS * _STEP
    return f"{number % _TOKENS:012x}"


def deletion_tokens(fleet: Fleet, count: int, members: Sequence[Member] = ()) -> frozenset[str]:
    """Return the tokens of all deletions that could be approved now."""
    used = UsedApprovals(count, members=members)
    return frozenset(
        deletion_token(fleet, used.number_for(fleet, cause), cause) for cause in _DELETIONS
    )


def is_still_awaited(
    fleet: Fleet, token: str, used: UsedApprovals, causes: tuple[Cause, ...] = _DELETIONS
) -> bool:
    """Whether the token of a recorded wait is unused and for the present numbers. No change of a migration ends a wait."""
    return token not in used.tokens and any(
        _is_for(fleet, token, causes, direction) for direction in (None, *Direction)
    )


def takeover_token(fleet: Fleet, record: str) -> str:
    """Return the token that lets this spec replace that of the controller with this ``record``."""
    return deletion_token(fleet, number_of(record), Cause.TAKEOVER)


def second_fleet_token(fleet: Fleet, former: str) -> str:
    """Return the token that allows this fleet beside the ``former`` scale set, whose VMs stay."""
    return deletion_token(fleet, number_of(former.lower()), Cause.SECOND_FLEET)


def is_token_of(fleet: Fleet, token: str) -> bool:
    """Whether a token is for something that this spec asks for. Only the scale set shows whether it is still valid."""
    return token == approval_token(fleet) or _is_for(fleet, token, Cause, _direction(fleet))


def _is_for(fleet: Fleet, token: str, causes: Iterable[Cause], direction: Direction | None) -> bool:
    """Whether a token is that of this spec for one of the causes, with any number."""
    if _TOKEN.fullmatch(token) is None:
        return False
    number = int(token, 16)
    return any(
        (number - _first_token(fleet, cause, direction)) * _STEP_INVERSE % _TOKENS < _NUMBERS
        for cause in causes
    )


def _direction(fleet: Fleet) -> Direction | None:
    return fleet.migration.direction if fleet.migration else None


def _first_token(fleet: Fleet, cause: Cause, direction: Direction | None) -> int:
    wanted: list[object] = [
        fleet.absent,
        sorted((pool.name, most_replicas(pool)) for pool in fleet.pools),
    ]
    if cause is Cause.ADOPTION:
        wanted.append(sorted(name.lower() for name in fleet.adopt))
    # An adoption hides an edit of the rules, so its approval must not outlast one.
    if cause in {Cause.AUTOSCALE, Cause.ADOPTION}:
        rules = ((pool.name, basis_of(pool.autoscale)) for pool in fleet.pools if pool.autoscale)
        wanted.append(sorted(rules))
    # With the same replicas, a migration deallocates old VMs, and its way back deletes new ones.
    if direction and cause in _DELETIONS and not fleet.absent:
        wanted.append(direction)
    text = json.dumps([fleet.ref.id.lower(), cause, wanted, 0])
    return int(hashlib.sha256(text.encode()).hexdigest()[:12], 16)


def is_given(fleet: Fleet, used: UsedApprovals, now: datetime) -> bool:
    """Whether the spec has a valid approval for a deletion."""
    return any(approval_for(fleet, cause, "", used, now).given for cause in _DELETIONS)


def _goes_on(fleet: Fleet, used: UsedApprovals, cause: Cause) -> bool:
    """Whether the token that was used last is for this cause, this spec and the present old set."""
    # Its number may have changed, as when an adopted VM has gone. Beside an old set, that cannot be told from a change of that set.
    if not used.old_set:
        return _is_for(fleet, used.tokens[0], (cause,), _direction(fleet))
    # Using an approval raises the counter.
    return used.tokens[0] == deletion_token(fleet, used.number_for(fleet, cause) - 1, cause)


def approval_for(
    fleet: Fleet, cause: Cause, why: str, used: UsedApprovals, now: datetime
) -> Approval:
    """Return the approval of a deletion with its token, and whether it is given."""
    # Specs may have a token of version 0.1.0, which is that of their text.
    of_text = approval_token(fleet) if used.accepts_token_of_text else ""
    token = deletion_token(fleet, used.number_for(fleet, cause), cause)
    # When the VMs are adopted, or the rules accepted, the rest of the deletion is an ordinary one.
    causes = (cause, Cause.ADOPTION, Cause.AUTOSCALE) if cause is Cause.REQUESTED else (cause,)
    in_use = used.in_use(now)
    if in_use and (in_use == of_text or any(_goes_on(fleet, used, other) for other in causes)):
        return Approval(in_use, why, given=True)
    given = set((fleet.approval or "").split())
    if of_text and of_text in given and of_text not in used.tokens:
        return Approval(of_text, why, given=True)
    return Approval(token, why, given=token in given)
