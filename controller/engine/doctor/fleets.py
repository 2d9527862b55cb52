"""Checks each fleet: a pass that only plans, its network, sizes, quota and images."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.doctor import capacity
from controller.core.doctor.checks import Topic
from controller.core.early_warnings.images import image_name
from controller.core.model.phrases import counted
from controller.core.model.suggestions import suggest, with_names
from controller.core.placement import network_preflight
from controller.core.placement.offerings import QuotaBudget
from controller.engine.doctor.remedies import remedy_of
from controller.formats.views.remedies import PREVENTED
from providers.documents import mapping_in
from providers.errors import ProviderError
from providers.middleware import Middleware

if TYPE_CHECKING:
    from controller.core.doctor.checks import Check
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet
    from providers.base import Document, Provider


class Fleets:
    """Checks fleets one after the other. Those in one region share its quota."""

    def __init__(self, provider: Provider) -> None:
        self._provider = Middleware(provider)
        self._quotas: dict[tuple[str, str], QuotaBudget] = {}

    async def read(self, fleet: Fleet, report: PassReport) -> list[Check]:
        """Check a fleet for which a pass has just been planned."""
        found = [_of_pass(report)]
        if fleet.absent:
            return found
        found += await self._capacity(fleet, report)
        profiles = (mapping_in(one.template.document, "storageProfile") for one in fleet.pools)
        references = (mapping_in(one, "imageReference") for one in profiles)
        images = {image_name(one): one for one in references if one}
        return found + [await self._image(fleet, name, one) for name, one in images.items()]

    async def _capacity(self, fleet: Fleet, report: PassReport) -> list[Check]:
        ref, question = fleet.ref, network_preflight.question_of(fleet.pools)
        try:
            catalog = await self._provider.catalog(ref.subscription, ref.location, question)
        except ProviderError as error:
            remedy = remedy_of(error, "check spec.azure")
            names = ("network", "sizes", "quota")
            return [Topic(name, fleet.title).unknown(str(error), remedy) for name in names]
        region = ref.subscription.lower(), ref.location.lower()
        shared = self._quotas.setdefault(region, QuotaBudget(catalog))
        planned = (report.observed, report.plan) if report.observed and report.plan else None
        return list(capacity.Capacity(fleet, catalog, planned, PREVENTED).checks(shared))

    async def _image(self, fleet: Fleet, name: str, reference: Document) -> Check:
        topic = Topic("image", fleet.title)
        try:
            exists = await self._provider.image_exists(fleet.ref, reference)
        except ProviderError as error:
            return topic.unknown(f"{name}: {error}", remedy_of(error, "check template.image"))
        if exists is None:
            return topic.unknown(f"{name} could not be read")
        if exists:
            return topic.ok(name)
        return topic.failed(
            f"{name} does not exist in {fleet.ref.location}, or can no longer be used",
            "correct template.image, or replicate the version to the region",
        )


def _of_pass(report: PassReport) -> Check:
    topic, plan = Topic("plan", report.fleet), report.plan
    if report.error_messages or plan is None:
        remedy = f"{suggest('plan')} shows the details"
        remedy = remedy_of(report.error, remedy) if report.error else remedy
        return topic.failed("; ".join(report.error_messages), remedy)
    if problems := plan.companions.problems:
        return topic.failed("; ".join(problems), "correct the rule or vault, or its id in the spec")
    if other := next((one for one in plan.obstacles if one.reason not in capacity.REPORTED), None):
        remedy = with_names(PREVENTED[other.reason], report.fleet, other.instance)
        return topic.warning(f"{other.reason}: {other.detail}", remedy)
    return topic.ok(f"the fleet can be read and planned; it has {counted(plan.observed, 'VM')}")
