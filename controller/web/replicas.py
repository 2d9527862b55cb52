"""Which of the daemons that share leases answers for a fleet, and requests to it.

Only the holder of a fleet's lease observes it. It publishes an address and a secret with the lease. The others send
requests to no other address, and the secret shows the holder that they can read the lease store.
"""

from __future__ import annotations

import hmac
from dataclasses import dataclass
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from aiohttp import (
    ClientConnectorError,
    ClientError,
    ClientSession,
    ClientTimeout,
    ConnectionTimeoutError,
)

from controller.engine.lease.sharded_lease import DAEMON
from controller.web.allowed_hosts import is_loopback

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from aiohttp import web

    from controller.engine.daemon.state_store import FleetState
    from controller.engine.lease.sharded_lease import DaemonShardLease
    from providers.leases import Holder

SECRET, ANSWERED = "Evenkeel-Secret", "Evenkeel-Answered"
"""Headers: the secret of the daemon that a request is for, and the mark with which only that daemon answers."""

CONNECT_SECONDS = 2.0
READ_SECONDS = 4.0
"""Time for the answer to a read. Commands wait for ten seconds."""


class NoAnswerError(Exception):
    """No daemon answers for a fleet. The message says why. ``may_have_arrived``: the request was sent."""

    def __init__(self, why: str, *, may_have_arrived: bool = False) -> None:
        super().__init__(why)
        self.may_have_arrived = may_have_arrived


@dataclass(frozen=True, slots=True)
class MissingFleet:
    """A fleet of which an answer knows only the spec, or an outdated observation."""

    label: str
    key: str
    why: str

    def document(self) -> dict[str, str]:
        """Return its entry under the key ``missing`` or ``outdated`` of an answer."""
        return {"fleet": self.label, "scaleSet": self.key, "why": self.why}


@dataclass(frozen=True, slots=True)
class Question:
    """A request to another daemon. ``target`` is its path and query."""

    method: str
    target: str
    body: bytes
    headers: Iterable[tuple[str, str]] = ()
    seconds: float = READ_SECONDS


@dataclass(frozen=True, slots=True)
class Answer:
    """The response of another daemon. Its body is still compressed."""

    status: int
    headers: Mapping[str, str]
    body: bytes


class Replicas:
    """The daemons that share ``lease``. Without it, this process answers for all fleets."""

    def __init__(self, lease: DaemonShardLease | None = None) -> None:
        self._lease = lease

    @property
    def are_shared(self) -> bool:
        """Whether other daemons can have fleets."""
        return self._lease is not None

    def holder(self, state: FleetState) -> Holder | None:
        """Return the daemon that answers for a fleet; None for this one. Raises ``NoAnswerError``.

        Without the lease, this one answers only if it knows of no other process that has had the fleet since its last pass.
        """
        lease, key = self._lease, state.key
        if lease is None or _is_current(state, lease):
            return None
        has_lease = lease.tenure(key) > 0
        if not has_lease and (other := lease.other_holder(key)):
            if problem := _address_problem(other, lease.leases.holder):
                raise NoAnswerError(f"{other.words} holds the lease, but {problem}")
            return other
        is_held_by_version_one = not has_lease and lease.holder_of(key) is not None
        has_moved = is_held_by_version_one or lease.claims.was_claimed_since(key, state.tenure)
        if has_moved and (why := self.why_outdated(state)):
            raise NoAnswerError(why)
        return None

    def why_outdated(self, state: FleetState) -> str:
        """Return why this process has no current observation of a fleet; empty if its lease gives no reason."""
        lease = self._lease
        # Without a valid spec, its errors are all that can be known, and each daemon knows them.
        if lease is None or _is_current(state, lease) or state.accepted_spec.fleet is None:
            return ""
        if lease.tenure(state.key):
            return f"{lease.leases.holder.words} has got the lease, but has made no pass yet"
        return lease.problem or lease.pass_refusal(state.key) or "no process holds the lease"

    def keys_elsewhere(self, states: Iterable[FleetState]) -> list[str]:
        """Return the keys of the fleets that this process has not observed under a lease that it still has."""
        lease = self._lease
        return [one.key for one in states if lease and not _is_current(one, lease)]

    def check_is_here(self, state: FleetState | None) -> FleetState:
        """Return a fleet for which another daemon asks. Raises ``NoAnswerError``: no request is passed on twice."""
        if state is None or self.holder(state) is not None:
            raise NoAnswerError("the lease has just been handed over")
        return state

    def is_from_replica(self, request: web.Request) -> bool:
        """Whether a request has the secret of this process."""
        own = self._lease.leases.holder.secret if self._lease else ""
        given = request.headers.get(SECRET, "").encode(errors="replace")
        return bool(own) and hmac.compare_digest(given, own.encode())


ALONE = Replicas()


def _is_current(state: FleetState, lease: DaemonShardLease) -> bool:
    return 0 < state.tenure == lease.tenure(state.key)


def _address_problem(other: Holder, own: Holder) -> str:
    if other.role != DAEMON:
        return "is not a daemon"
    if not other.address:
        return "publishes no address, like version 0.2; ask that daemon itself"
    try:
        host = urlsplit(other.address).hostname or ""
    except ValueError:
        return "its address is not a URL"
    if is_loopback(host) and other.host != own.host:
        return f"can be reached only on its own host ({other.address}); change its --listen"
    return ""


async def ask(holder: Holder, question: Question) -> Answer:
    """Send one request to the address of a holder, without proxies, redirects or retries. Raises ``NoAnswerError``."""
    who = f"{holder.words} holds the lease, but"
    timeout = ClientTimeout(total=question.seconds, connect=CONNECT_SECONDS)
    try:
        # A connection of its own: one that was kept may have been closed, which would leave an action in doubt.
        async with (
            ClientSession(timeout=timeout) as session,
            session.request(
                question.method,
                holder.address + question.target,
                data=question.body or None,
                headers=[*question.headers, (SECRET, holder.secret)],
                skip_auto_headers=("Accept-Encoding", "Content-Type"),
                allow_redirects=False,
                auto_decompress=False,
            ) as response,
        ):
            if ANSWERED not in response.headers:
                raise NoAnswerError(f"{who} another program answers at {holder.address}")
            return Answer(response.status, response.headers, await response.read())
    except (ClientConnectorError, ConnectionTimeoutError, ValueError) as error:
        raise NoAnswerError(f"{who} cannot be reached at {holder.address}") from error
    except (ClientError, TimeoutError) as error:
        why = f"{who} has not answered at {holder.address}"
        raise NoAnswerError(why, may_have_arrived=True) from error
