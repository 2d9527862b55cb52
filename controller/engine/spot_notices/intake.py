"""Accepts the notice of a VM that has proved its identity, and makes its fleet due."""

from __future__ import annotations

from dataclasses import dataclass
from http import HTTPStatus
from typing import TYPE_CHECKING

from controller.core.disruption.spot_notices import refusal
from controller.core.requeue.schedule import Urgency
from controller.engine.daemon.work_queue import Batch
from controller.engine.spot_notices.attestation import ProofError, read_authorities, verify

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime
    from pathlib import Path

    from controller.core.model.observed import Member
    from controller.core.model.spot_notices import NoticeType
    from controller.engine.daemon.service import Service
    from controller.engine.spot_notices.attestation import Attested
    from controller.engine.spot_notices.inbox import Inbox
    from controller.engine.spot_notices.nonces import Nonces
    from controller.spec.values import Fleet


class RefusedError(Exception):
    """A notice is not accepted. The text is for its sender."""

    def __init__(self, status: HTTPStatus, why: str) -> None:
        super().__init__(why)
        self.status = status


@dataclass(frozen=True, slots=True)
class Trust:
    """Who may sign. The file is read for each notice, so that it can be renewed. ``now`` is the real time."""

    authorities: Path
    domain: str
    now: Callable[[], datetime]


@dataclass(frozen=True, slots=True)
class Intake:
    """The way of notices into one daemon. It sends no request to Azure."""

    service: Service
    inbox: Inbox
    nonces: Nonces
    trust: Trust

    def accept(self, kind: NoticeType, signature: str) -> tuple[str, str, bool]:
        """Return the fleet and the VM of a notice, and whether it is new. Raises ``RefusedError``."""
        attested = self._proof(kind, signature)
        key, fleet, member = self._sender(attested)
        if why := refusal(fleet, member):
            raise RefusedError(HTTPStatus.CONFLICT, why)
        is_new = self.inbox.add(fleet, attested.vm_id, kind)
        if is_new:
            self.service.daemon.queue.add(key, Urgency.CHANGE, batch=Batch(1))
        return fleet.title, member.name, is_new

    def _proof(self, kind: NoticeType, signature: str) -> Attested:
        try:
            authorities = read_authorities(self.trust.authorities)
        except (OSError, ValueError) as error:
            why = "the daemon cannot read the certificates of --notice-ca"
            raise RefusedError(HTTPStatus.SERVICE_UNAVAILABLE, why) from error
        try:
            attested = verify(signature, authorities, self.trust.domain, self.trust.now())
        except ProofError as error:
            raise RefusedError(HTTPStatus.FORBIDDEN, str(error)) from error
        if not self.nonces.is_valid(attested.nonce, kind):
            why = (
                "this daemon has not given the nonce for this type in the last minute. If that lasts, the metadata "
                "service returns a cached document: stop other programs in the VM from asking for one. "
                "Until then, VMs are replaced after their eviction"
            )
            raise RefusedError(HTTPStatus.FORBIDDEN, why)
        return attested

    def _sender(self, attested: Attested) -> tuple[str, Fleet, Member]:
        for state in self.service.store.view().fleets:
            fleet, report = state.accepted_spec.fleet, state.last_plan_report
            if fleet is None or report is None or report.observed is None:
                continue
            if fleet.ref.subscription.lower() != attested.subscription:
                continue
            for member in report.observed.members:
                if member.instance.unique_id == attested.vm_id and member.owned:
                    return state.key, fleet, member
        raise RefusedError(HTTPStatus.NOT_FOUND, "this daemon manages no Spot VM with this vmId")
