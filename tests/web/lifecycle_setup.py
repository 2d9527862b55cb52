"""A fleet whose spec is edited while a daemon's state store records each pass over it."""

from __future__ import annotations

import io
import json
from datetime import timedelta
from typing import TYPE_CHECKING, Any

from controller.core.acceptance.accepted_specs import key_of
from controller.core.later_steps import with_later_steps
from controller.engine.daemon.pass_log import PassLog
from controller.engine.daemon.recorder import EventRecorder
from controller.engine.observe.template_stores import MemoryTemplateStore
from controller.engine.reconciler import run_pass
from controller.engine.services import Services
from controller.formats.views.plan_rows import PlanView
from controller.spec.compile import compile_specs
from controller.spec.yaml.source import SourceFile
from controller.web.api import fleet_view_of
from providers.base import ScaleSetRequest
from tests.deploy.yaml_files import documents
from tests.engine.reconcile_setup import a_provider, run
from tests.harness.fakes.scripted_hooks import ScriptedHooks
from tests.harness.source_files import ROOT
from tests.web.state_setup import StateSetup

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from controller.core.model.steps import Plan
    from controller.engine.daemon.state_store import FleetState
    from controller.engine.pass_report import PassReport
    from controller.formats.views.fleet_view import FleetView

_WEB = json.dumps(documents(ROOT / "specs" / "web.yaml")[0])


class Lifecycle(StateSetup):
    """The fleet ``web`` with three Regular VMs of image version 1.0.0, converged. ``spec`` replaces fields of its spec."""

    def __init__(self, hooks: dict[str, Any] | None = None, **spec: Any) -> None:
        super().__init__(a_provider().region)
        self.region = self.provider.region
        self.log = io.StringIO()
        self.reports: list[PassReport] = []
        self.recorder = EventRecorder(
            self.store, self.region.clock, PassLog("json", stream=self.log)
        )
        self._services = Services(
            ScriptedHooks(self.region.clock, hooks or {}), MemoryTemplateStore()
        )
        self._document = json.loads(_WEB)
        del self._document["spec"]["spot"]
        self.edit("1.0.0", **{"replicas": 3, **spec})
        self.until(lambda _: self.reports[-1].converged)

    def edit(self, image: str = "", template: dict[str, Any] | None = None, **spec: Any) -> None:
        """Change the version of the image, fields of the template, and fields of the spec."""
        found = self._document["spec"]
        found.update(spec)
        found["template"].update(template or {})
        found["template"]["image"]["version"] = image or found["template"]["image"]["version"]
        compiled = compile_specs([SourceFile("web.yaml", json.dumps(self._document).encode())])
        assert compiled.fleets, compiled.diagnostics
        [self.fleet] = compiled.fleets
        self.add(self.fleet)

    def set_tags(self, tags: dict[str, str], *, keeps_others: bool = True) -> None:
        """Write tags of the scale set, as a command or a script does."""
        found = run(self.provider.observe(self.fleet.ref)).scale_set
        assert found is not None
        written = {**found.tags, **tags} if keeps_others else tags
        request = ScaleSetRequest(found.zones, found.fault_domain_count, written)
        run(self.provider.put_group(self.fleet.ref, request, etag=found.etag))

    def until(self, is_reached: Callable[[Plan], object], minutes: int = 180) -> None:
        """Make passes until the plan of one fulfils a condition, which must happen within the time."""
        run(self._until(is_reached, self.region.clock.now + timedelta(minutes=minutes)))

    async def _until(self, is_reached: Callable[[Plan], object], end: datetime) -> None:
        clock = self.region.clock
        while clock.now < end:
            last = self.reports[-1] if self.reports else None
            await clock.sleep(min(120, last.next_pass_seconds) if last else 0)
            memory = last.memory if last else None
            report = await run_pass(
                self.fleet, self.provider, clock, memory=memory, services=self._services
            )
            assert report.plan is not None, report.error_messages
            self.reports.append(report)
            self._store_report(self.fleet, report)
            if is_reached(report.plan):
                return
        raise AssertionError(f"not reached: {self.view.plan.notes}")

    @property
    def state(self) -> FleetState:
        """What the daemon knows of the fleet."""
        state = self.store.fleet(key_of(self.fleet))
        assert state is not None
        return state

    @property
    def view(self) -> FleetView:
        """The last observation with its plan and status."""
        view = fleet_view_of(self.state)
        assert view is not None
        return view

    @property
    def forecast(self) -> PlanView:
        """The last plan with its later passes, as a dry run prints it."""
        view, memory = self.view, self.reports[-1].memory
        seen = view.observed_fleet
        return PlanView(with_later_steps(self.fleet, seen.observed, memory, view.plan), seen)

    @property
    def events(self) -> list[tuple[str, str, str]]:
        """Reason, object and message of the logged events of rollouts and of the work on VMs, in their order."""
        lines = map(json.loads, self.log.getvalue().splitlines())
        found = (one for one in lines if one["event"] == "lifecycle")
        return [(one["reason"], one["object"], one["message"]) for one in found]
