"""A fleet in a simulated region whose passes are recorded in an audit trail, by one process after the other."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from controller.core.audit.deletions import NO_SIGHTING
from controller.engine.audit.auditor import Auditor
from controller.engine.audit.deletion_lookup import look_up
from controller.engine.reconciler import run_pass
from controller.engine.system.host import Host
from controller.formats.views.deletion_facts import facts
from providers.base import ScaleSetSnapshot
from providers.middleware import Call, Middleware
from tests.engine.audit.trails import a_trail, bodies
from tests.engine.reconcile_setup import A_WHILE, a_provider, run, web
from tests.harness.builders import REF

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable
    from pathlib import Path

    from controller.core.audit.deletions import Deletion, Sighting
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet
    from providers.base import Provider


async def _run_now[T](call: Callable[[], T], /) -> T:
    return call()


HOST = Host(run_in_thread=_run_now, run_until_done=_run_now)
"""Runs blocking calls without threads."""


@dataclass(eq=False)
class ShortLists(Middleware):
    """Leaves one VM out of each list, without any sign of it."""

    hidden: str

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        found = await call_next()
        if call is Call.LIST and isinstance(found, ScaleSetSnapshot):
            kept = tuple(one for one in found.instances if one.name != self.hidden)
            return replace(found, instances=kept, orphans=None)
        return found


class Audited:
    """``options`` are those of the trail. ``provider`` can be replaced."""

    def __init__(self, directory: Path, fleet: Fleet | None = None, **options: Any) -> None:
        self.path = directory / "audit.jsonl"
        self.fleet = fleet or web(3)
        simulated = a_provider()
        self.region = simulated.region
        self.provider: Provider = simulated
        self.is_simulated = True
        self._options = options
        self.auditor: Auditor | None = None
        self.last: PassReport | None = None

    def restart(self) -> None:
        """End the process. The next pass is the first of a new one."""
        if self.auditor is not None:
            self.auditor.trail.close()
        self.auditor = self.last = None

    def scenario(self, **settings: Any) -> None:
        """Change the scenario of the region."""
        self.region.use(replace(self.region.scenario, **settings))

    def one_pass(self, seconds: float = A_WHILE) -> PassReport:
        """Make a pass, and let time go by."""
        clock = self.region.clock
        if self.auditor is None:
            trail = a_trail(self.path, host=HOST, **self._options)
            trail.now = lambda: clock.now
            self.auditor = Auditor(trail, "ana@bastion", self.is_simulated, host=HOST)
        memory, number = (self.last.memory, self.last.number + 1) if self.last else (None, 1)
        self.last = run(
            run_pass(
                self.fleet,
                self.provider,
                clock,
                memory=memory,
                number=number,
                wrap_provider=self.auditor,
            )
        )
        assert self.last.incident is None, self.last.incident.trace
        clock.advance(seconds)
        return self.last

    def converge(self, fleet: Fleet | None = None) -> Audited:
        """Make passes until the fleet matches its spec, which ``fleet`` replaces."""
        self.fleet = fleet or self.fleet
        assert any(self.one_pass().converged for _ in range(30))
        return self

    def delete_outside(self, name: str) -> None:
        """Delete a VM as a person does in the portal, and wait until it is gone."""
        self.region.delete_one(REF, name)
        self.region.clock.advance(A_WHILE)

    def answer(self, name: str, sighting: Sighting = NO_SIGHTING) -> Deletion | None:
        """What the trail says about the deletion of a VM."""
        return next(iter(look_up(self.path, "web", name, sighting)), None)

    def lines(self, name: str) -> dict[str, str]:
        """The lines of the answer by label."""
        found = self.answer(name)
        assert found is not None
        return dict(facts(found))

    def records(self, kind: str) -> list[dict[str, Any]]:
        """The records of one kind in the newest file."""
        return [one for one in bodies(self.path) if one["kind"] == kind]
