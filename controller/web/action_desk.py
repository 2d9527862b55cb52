"""What the page and the JSON API share for actions: who asks, whether that person may, and the plans that wait for a confirmation.

A plan that was shown has a random ticket, which no other site can read. It stands for one person, one action and one plan, and
is valid once.
"""

from __future__ import annotations

from contextlib import contextmanager
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from aiohttp import web

from controller.engine.actions.proposals import PlanChangedError
from controller.engine.actions.requests import ActionError, BusyError, read_request
from controller.engine.system.passwords import new_password
from controller.web.identity import (
    NotAllowedError,
    OtherTeamError,
    TokenFileError,
    from_other_site,
    token_digest,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from controller.engine.actions.daemon_actions import DaemonActions
    from controller.engine.actions.proposals import Confirmed, Proposal
    from controller.engine.actions.requests import ActionRequest, Person
    from controller.engine.actions.table import ActionName
    from controller.engine.daemon.state_store import FleetState
    from controller.web.identity import Access

TICKET_SECONDS = 600.0
MAX_TICKETS = 256
"""Plans that wait for confirmation. At this limit, a new one replaces the oldest."""
MAX_BODY_BYTES = 8 * 1024

NO_TOKENS = "the daemon cannot use its file of tokens; its log says why"


@dataclass(frozen=True, slots=True)
class ActionSetup:
    """What the daemon does for actions, and for whom. ``log`` gets the facts of each one, and of each refused sender."""

    actions: DaemonActions
    access: Access
    log: Callable[..., None]


@dataclass(frozen=True, slots=True)
class Visit:
    """A request for an action on a fleet. ``token`` None: a confirmation counts as sent with the token of its plan."""

    http: web.Request
    state: FleetState
    action: ActionName
    token: str | None
    channel: str


@dataclass(frozen=True, slots=True)
class Outcome:
    """A proposal that ``is_done``, or else waits for its ``ticket``; that is empty if there is nothing to confirm.

    ``has_changed``: the plan that was confirmed was not carried out, and this is the new one.
    """

    proposal: Proposal
    ticket: str = ""
    is_done: bool = False
    has_changed: bool = False


@dataclass(frozen=True, slots=True)
class _Ticket:
    """A plan that was shown. ``token`` is the digest of the token that asked for it."""

    request: ActionRequest
    confirmed: Confirmed
    token: bytes
    ends: float


class ActionDesk:
    """Its methods raise ``NotAllowedError``, ``TokenFileError`` and ``ActionError``."""

    def __init__(self, setup: ActionSetup) -> None:
        self._actions, self.access, self._log = setup.actions, setup.access, setup.log
        self.deps = setup.actions.deps
        self._tickets: dict[str, _Ticket] = {}

    def is_from_other_site(self, request: web.Request) -> bool:
        """Whether a browser has sent a request for another site. That is logged."""
        if is_foreign := from_other_site(request.headers):
            self._log(warning=True, peer=request.remote, refused="cross-site request")
        return is_foreign

    def named_by_proxy(self, request: web.Request) -> Person | None:
        """Return the user whom a trusted proxy names."""
        header = self.access.header
        values = request.headers.getall(header, []) if header else []
        return self.access.named_by_proxy(request.remote, values)

    async def propose(self, visit: Visit, parameters: Mapping[str, object]) -> Outcome:
        """Return the plan of an action with its ticket."""
        token = token_digest(visit.token or "")
        with self._logged(visit):
            person = self._authorized(visit, token)
        request = read_request(visit.action, visit.state.key, person, parameters)
        proposal = await self._actions.propose(replace(request, channel=visit.channel))
        return Outcome(proposal, self._issue(proposal, token))

    async def confirm(self, visit: Visit, key: str) -> Outcome:
        """Carry out the plan of a ticket, if the person still may and the plan still holds."""
        ticket = self._tickets.pop(key, None)
        if ticket is None or ticket.ends <= self.deps.monotonic_clock.elapsed:
            raise ActionError(
                "this confirmation was used before, has expired, or was issued by another daemon",
                hint="show the plan again",
            )
        asked = ticket.request
        token = ticket.token if visit.token is None else token_digest(visit.token)
        with self._logged(visit):
            sent = (self._authorized(visit, token), visit.state.key, visit.action)
            if sent != (asked.person, asked.key, asked.action):
                raise NotAllowedError("this confirmation is for another person or action")
        try:
            done = await self._actions.carry_out(asked, ticket.confirmed)
        except PlanChangedError as changed:
            return Outcome(changed.proposal, self._issue(changed.proposal, token), has_changed=True)
        except BusyError:
            self._tickets[key] = ticket
            raise
        if done.is_needed:
            by, peer = asked.person.name, visit.http.remote
            self._log(fleet=visit.state.label, by=by, what=done.what, peer=peer)
        return Outcome(done, is_done=done.is_needed)

    def _authorized(self, visit: Visit, token: bytes) -> Person:
        """Return the sender. The labels are those of the spec in force, so an edit that is not accepted gives no rights."""
        person = self.named_by_proxy(visit.http) or self.access.owner_of(token)
        state = self.deps.store.fleet(visit.state.key)
        fleet = state.accepted_spec.fleet if state else None
        if not person.may_change(fleet.labels if fleet else None):
            selectors = " or ".join(map(str, person.selectors))
            raise OtherTeamError(
                f"{person.name} may act only on fleets with the labels {selectors}, and {visit.state.label} is not one of them"
            )
        return person

    @contextmanager
    def _logged(self, visit: Visit) -> Iterator[None]:
        try:
            yield
        except (NotAllowedError, TokenFileError) as error:
            self._log(warning=True, peer=visit.http.remote, refused=str(error))
            raise

    def _issue(self, proposal: Proposal, token: bytes) -> str:
        if proposal.by_hand or not proposal.is_needed:
            return ""
        key, now = token_digest(new_password()).hex(), self.deps.monotonic_clock.elapsed
        ends = now + TICKET_SECONDS
        self._tickets[key] = _Ticket(proposal.request, proposal.confirmed, token, ends)
        if len(self._tickets) > MAX_TICKETS:
            del self._tickets[next(iter(self._tickets))]
        return key


async def read_body(request: web.Request, content_type: str) -> str:
    """Return a small body of this type. Raises an HTTP error for any other."""
    if request.content_type != content_type or "Content-Encoding" in request.headers:
        raise web.HTTPUnsupportedMediaType(text=f"send the body as {content_type}\n")
    body = b""
    while chunk := await request.content.read(MAX_BODY_BYTES):
        body += chunk
        if len(body) > MAX_BODY_BYTES:
            raise web.HTTPRequestEntityTooLarge(MAX_BODY_BYTES, len(body))
    return body.decode("utf-8", "replace")
