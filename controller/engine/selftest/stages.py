"""Takes small fleets through the stages. Each edits a spec, lets the reconciler converge, and checks what Azure shows then.

Two series run at the same time: the fleet ``WEB``, and the fleets with one VM.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Protocol

from controller.engine.converge import EndReason, converge
from controller.engine.execute.outcome import Verb
from controller.engine.selftest import questions
from controller.engine.selftest.cleanup import clean_up
from controller.engine.selftest.report import Finding, Question, Report, Stage
from controller.engine.selftest.scratch import (
    NEAR,
    PROXIMITY_GROUP,
    RESERVATION_GROUP,
    RESERVED,
    SLOT,
    SSH_PORT,
    WEB,
    WEB_VMS,
    SelftestError,
)
from controller.engine.setup.services import simulation_services
from controller.formats.views.error_explanations import explain_failure
from providers.base import Health
from providers.errors import ProviderError, Rejected
from providers.managed_locks import locked_instance

if TYPE_CHECKING:
    from collections.abc import Awaitable, Iterator

    from controller.engine.pass_report import PassReport
    from controller.engine.selftest.resources import Resources
    from controller.engine.selftest.scratch import Scratch
    from controller.engine.services import Services
    from controller.spec.values import Fleet
    from providers.base import Document, Instance, Json, Provider

STAGE_SECONDS = 900.0

_HEALTH: Document = {"protocol": "tcp", "port": SSH_PORT}
_UPDATE: Document = {"steps": [{"members": "100%", "bakeMinutes": 0}]}
_EDIT: Document = {"inline": "#cloud-config\n"}
"""Custom data cannot be changed in place, so this replaces VMs."""


class Listener(Protocol):
    """Shows the progress of a run."""

    def say(self, words: str) -> None:
        """Something has begun."""
        ...

    def passed(self, fleet: Fleet, report: PassReport) -> None:
        """The reconciler has made a pass."""
        ...

    def found(self, subject: Stage | Question, report: Report) -> None:
        """A stage has ended, or a question has its answer."""
        ...


@dataclass(slots=True)
class _Edits:
    """The present spec of a fleet, and the passes since its last edit."""

    fields: Document = field(default_factory=dict)
    passes: list[PassReport] = field(default_factory=list)

    @property
    def vms(self) -> list[Instance]:
        observed = self.passes[-1].observed
        return [member.instance for member in observed.members] if observed else []

    def refusals(self, verb: Verb) -> Iterator[ProviderError]:
        outcomes = (one for report in self.passes for one in report.outcomes if one.verb is verb)
        return (one.error for one in outcomes if isinstance(one.error, Rejected))


class Selftest:
    """One run."""

    def __init__(
        self,
        scratch: Scratch,
        provider: Provider,
        resources: Resources,
        services: Services,
        listener: Listener,
    ) -> None:
        self.report = Report()
        self._scratch = scratch
        self._provider = provider
        self._resources = resources
        self._clock = resources.clock
        # Hooks answer done, and templates stay in memory: a run uses nothing of the operator's.
        own = simulation_services(resources.clock)
        self._services = replace(services, hooks=own.hooks, templates=own.templates)
        self._listener = listener
        self._fleets = {name: _Edits() for name in (WEB, SLOT, NEAR, RESERVED)}

    async def run(self, metadata: str = "") -> None:
        """Go through all stages but the cleanup. What fails is in the report.

        ``metadata`` is the address at which VMs reach the metadata service; empty if it is not to be asked.
        """
        if await self._find(Stage.NETWORK, self._create_network()):
            async with asyncio.TaskGroup() as series:
                series.create_task(self._with_web(metadata))
                series.create_task(self._with_single_vms())

    async def clean_up(self) -> bool:
        """Delete what the run has created. Return whether all of it is gone."""

        async def deleted() -> Finding:
            await clean_up(self._scratch, self._provider, self._resources, self._listener.say)
            return _passed("all that the run has created is deleted")

        return await self._find(Stage.CLEANUP, deleted())

    async def _with_web(self, metadata: str) -> None:
        scratch, provider, resources = self._scratch, self._provider, self._resources
        await self._find(Question.ASSOCIATIONS, questions.read_permissions(resources))
        if not await self._find(Stage.CREATION, self._create()):
            return
        vms = self._fleets[WEB].vms
        await self._find(Stage.HEALTH, self._check_health())
        await self._find(Question.LIST, questions.read_list_contents(scratch, provider))
        name = vms[-1].name
        await self._find(Question.PROTECTION, questions.read_protection(scratch, resources, name))
        await self._find(Question.NONCE, questions.read_nonces(scratch, resources, name, metadata))
        health = questions.read_backend_health(scratch, provider, self._clock, vms)
        await self._find(Question.BACKEND_HEALTH, health)
        is_locked = await self._find(Stage.LOCK, self._lock(name))
        if await self._find(Stage.DELETION, self._scale_in(name if is_locked else None)):
            await self._find(Stage.ROLLOUT, self._roll_out())
            await self._find(Stage.DRAIN, self._check_drain())
        await self._find(Question.METRIC, questions.read_metric(scratch, provider, self._clock))

    async def _with_single_vms(self) -> None:
        await self._find(Stage.SLOT, self._replace_in_slot())
        await self._find(Question.PROXIMITY, self._create_near())
        await self._find(Question.RESERVATIONS, self._create_reserved())

    async def _create_network(self) -> Finding:
        self._listener.say("creating the network")
        for resource, body in self._scratch.network():
            await self._resources.create(resource, body)
        return _passed("a virtual network, a NAT gateway and a load balancer")

    async def _create(self) -> Finding:
        template = self._scratch.template(is_balanced=True, health=_HEALTH)
        web = await self._apply(WEB, replicas=WEB_VMS, template=template, update=_UPDATE)
        zones = sorted({vm.zone for vm in web.vms if vm.zone})
        _expect(len(web.vms) == WEB_VMS, f"{len(web.vms)} of {WEB_VMS} VMs exist")
        _expect(zones == list(self._scratch.zones), f"the VMs are only in zones {zones}")
        where = f"zones {', '.join(zones)}" if zones else "a region without zones"
        return _passed(f"{WEB_VMS} VMs in {where}")

    async def _check_health(self) -> Finding:
        names = [vm.name for vm in self._fleets[WEB].vms]
        found = (await self._provider.observe(self._scratch.ref(WEB), names)).instances
        healthy = sum(vm.health is Health.HEALTHY for vm in found)
        return Finding(
            healthy == WEB_VMS, f"{healthy} of {WEB_VMS} VMs report that they are healthy"
        )

    async def _lock(self, name: str) -> Finding:
        hold = {"name": name, "owner": "selftest", "reason": "must survive the scale-in"}
        await self._apply(WEB, protection={"instances": [hold], "manageLocks": True})
        _expect(name in await self._locked_vms(), f"Azure shows no lock on {name}")
        return _passed(f"{name} has a CanNotDelete lock")

    async def _scale_in(self, locked: str | None) -> Finding:
        # A lock that cannot be created would keep the fleet from converging.
        protection = self._fleets[WEB].fields["protection"] if locked else {}
        web = await self._apply(WEB, replicas=1, protection=protection)
        left = [vm.name for vm in web.vms]
        _expect(len(left) == 1 and locked in {None, *left}, f"the scale-in has left {left}")
        is_batch = not any(report.memory.is_batch_refused for report in web.passes)
        how = "with one request" if is_batch else "one by one, after Azure refused the batch"
        words = f"{WEB_VMS - 1} VMs were deleted {how}"
        self._note(Question.BATCH, Finding(is_batch, words))
        return _passed(f"{words}; the locked one has stayed" if locked else words)

    async def _roll_out(self) -> Finding:
        (old,) = self._fleets[WEB].vms
        template = self._scratch.template(is_balanced=True, health=_HEALTH, customData=_EDIT)
        drain: Document = {"hooks": ["selftest"], "timeoutMinutes": 5}
        web = await self._apply(WEB, template=template, drain=drain, protection={})
        names = [vm.name for vm in web.vms]
        _expect(len(names) == 1 and old.name not in names, f"the rollout has left {names}")
        _expect(not await self._locked_vms(), "the lock has outlived its protection")
        return _passed(f"{names[0]} has replaced {old.name}")

    async def _check_drain(self) -> Finding:
        web = self._fleets[WEB]
        observations = (report.observed for report in web.passes if report.observed)
        pools = (pool for observed in observations for pool in observed.backend_pools.values())
        if any(False in pool.enabled.values() for pool in pools):
            self._note(Question.ADMIN_STATE, _passed("the pool has shown the state Down"))
            return _passed("the old VM got no new connections before its deletion")
        refusal = next(web.refusals(Verb.TRAFFIC), None)
        _expect(refusal is not None, "the backend pool has never shown the old VM as drained")
        self._note(Question.ADMIN_STATE, Finding(is_good=False, detail=str(refusal)))
        is_called = any(report.memory.hook_answers for report in web.passes)
        return Finding(is_called, "only by its hook, because Azure refuses the admin state")

    async def _replace_in_slot(self) -> Finding:
        disks: Json = [{"lun": 0, "sizeGiB": 4, "storageAccountType": "StandardSSD_LRS"}]
        template = self._scratch.template(dataDisks=disks)
        slot = await self._apply(SLOT, replicas=1, template=template, identity={}, update=_UPDATE)
        (old,) = slot.vms
        await self._apply(SLOT, template={**template, "customData": _EDIT})
        (new,) = slot.vms
        kept = set(map(str.lower, old.resources)) - set(map(str.lower, old.owned_resources))
        has_them = bool(kept) and kept <= set(map(str.lower, new.resources))
        _expect(new.name != old.name and has_them, f"{new.name} lacks the disk or NIC of its slot")
        return _passed(f"{new.name} has the disk and the NIC of {old.name}")

    async def _create_near(self) -> Finding:
        await self._empty(SLOT)
        group = self._scratch.id(PROXIMITY_GROUP)
        await self._resources.create(group, self._scratch.body({}))
        template = self._scratch.template(proximityPlacementGroup=group)
        try:
            await self._apply(NEAR, replicas=1, template=template)
        except SelftestError:
            if refusal := next(self._fleets[NEAR].refusals(Verb.CREATE), None):
                return Finding(is_good=False, detail=str(refusal))
            raise
        return _passed("the VM runs; a host group is not tried, because hosts are expensive")

    async def _create_reserved(self) -> Finding:
        await self._empty(NEAR)
        scratch, resources = self._scratch, self._resources
        for resource, body in scratch.reservations():
            await resources.create(resource, body)
        template = scratch.template(capacityReservationGroup=scratch.id(RESERVATION_GROUP))
        (vm,) = (await self._apply(RESERVED, replicas=1, template=template)).vms
        return await questions.read_reservation_list(scratch, resources, vm.name)

    async def _empty(self, name: str) -> None:
        """Delete the VM of a fleet, so that the next fleet has its quota."""
        if self._fleets[name].passes and self._fleets[name].vms:
            await self._apply(name, replicas=0)

    async def _locked_vms(self) -> list[str]:
        ref = self._scratch.ref(WEB)
        locks = (await self._provider.observe(ref, ())).locks or ()
        return [name for lock in locks if (name := locked_instance(ref, lock))]

    async def _apply(self, name: str, **changes: Json) -> _Edits:
        """Edit fields of a spec, and make passes until the fleet matches it. Raises ``SelftestError``."""
        edits = self._fleets[name]
        edits.fields, edits.passes = {**edits.fields, **changes}, []
        fleet = self._scratch.fleet(name, edits.fields)
        end = await self._converge(fleet, edits)
        plan = edits.passes[-1].plan
        if plan and plan.approval and plan.awaits_approval:
            end = await self._converge(replace(fleet, approval=plan.approval.token), edits)
        _expect(end is EndReason.CONVERGED, _why_not_converged(edits.passes))
        return edits

    async def _converge(self, fleet: Fleet, edits: _Edits) -> EndReason:
        def note(report: PassReport) -> None:
            edits.passes.append(report)
            self.report.fallbacks += report.fallbacks
            self._listener.passed(fleet, report)

        ended = await converge(
            [fleet],
            self._provider,
            self._clock,
            timeout_seconds=STAGE_SECONDS,
            on_pass=note,
            services=self._services,
        )
        return ended.end

    async def _find(self, subject: Stage | Question, work: Awaitable[Finding]) -> bool:
        """Note the finding of some work. After an error, a stage has failed and a question is still open."""
        undecided = False if isinstance(subject, Stage) else None
        try:
            finding = await work
        except ProviderError as error:
            finding = Finding(undecided, _explained(error))
        except SelftestError as error:
            finding = Finding(undecided, str(error))
        self._note(subject, finding)
        return bool(finding.is_good)

    def _note(self, subject: Stage | Question, finding: Finding) -> None:
        self.report.findings[subject] = finding
        self._listener.found(subject, self.report)


def _passed(detail: str) -> Finding:
    return Finding(is_good=True, detail=detail)


def _expect(is_true: bool, otherwise: str) -> None:
    if not is_true:
        raise SelftestError(otherwise)


def _explained(error: ProviderError) -> str:
    return "; ".join(explain_failure(error.code, error.message))


def _why_not_converged(passes: list[PassReport]) -> str:
    """Return the last error of these passes, or else what the last one waits for."""
    for report in reversed(passes):
        errors = (report.error, *(one.error for one in report.outcomes if one.is_reported))
        if error := next(filter(None, errors), None):
            return _explained(error)
        if report.error_messages:
            return report.error_messages[0]
    plan, status = passes[-1].plan, passes[-1].status
    blocked = [one.detail for one in plan.obstacles] if plan else []
    mismatches = [one.message for one in status.mismatches] if status else []
    return "; ".join(blocked or mismatches) or f"not done after {STAGE_SECONDS / 60:.0f} minutes"
