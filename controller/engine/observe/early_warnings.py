"""Makes the checks for early warnings, with the lookups that they need."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import with_counts
from controller.core.early_warnings import findings, headroom, images
from controller.core.early_warnings.certificates import certificate_findings
from controller.core.early_warnings.sizes import retiring_sizes
from controller.core.model.existing_set import as_it_exists
from controller.core.placement.network_preflight import needs_of
from controller.engine.hooks.hook_definition import hooks_of
from providers.base import NetworkQuestion
from providers.early_warnings import ExpiryReader, ImageFacts
lazy from controller.engine.observe.certificate_files import expiry

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator
    from datetime import date, datetime

    from controller.core.early_warnings.findings import Finding
    from controller.core.model.observed import Forecast, Observed
    from controller.engine.observe.lookups import Lookups
    from controller.spec.values import Fleet
    from providers.base import Document, NetworkFacts, Provider, ScaleSetRef


_CLIENT_CERTIFICATE = "AZURE_CLIENT_CERTIFICATE_PATH"


async def find_warnings(
    fleet: Fleet,
    provider: Provider,
    lookups: Lookups,
    observed: Observed,
    *,
    forecast: Forecast | None = None,
    is_changed: bool = False,
) -> list[Finding]:
    """Return the warnings of a fleet. ``is_changed``: requests were sent after the observation, which new answers would not fit."""
    if fleet.absent:
        return []
    fleet = with_counts(as_it_exists(fleet, observed.scale_set), observed)
    check = _Check(fleet, observed, provider, lookups, is_changed)
    found = [*check.sizes(), *await check.images(), *await check.certificates()]
    for need in headroom.needs(fleet, observed, forecast):
        found += check.quota(need)
        found += await check.addresses(need)
        found += await check.reservations(need)
    return [*found, *headroom.forecast_findings(fleet, forecast, observed.observed_at)]


async def look_up_image(
    ref: ScaleSetRef, image: Document, provider: Provider, lookups: Lookups, now: datetime
) -> ImageFacts | None:
    """Return what is known about an image in the region of a scale set; None if the lookup has failed."""
    if not isinstance(provider, ExpiryReader):
        return ImageFacts(None)
    key = (
        "image",
        ref.subscription.lower(),
        ref.location.lower(),
        images.image_name(image).lower(),
    )
    read = partial(provider.image_facts, ref, image)
    return await lookups.get(key, now, read, lambda one: one.exists is False)


@dataclass(frozen=True, slots=True)
class _Check:
    fleet: Fleet
    observed: Observed
    provider: Provider
    lookups: Lookups
    is_changed: bool

    @property
    def now(self) -> datetime:
        return self.observed.observed_at

    def sizes(self) -> Iterator[Finding]:
        catalog = self.observed.catalog
        if catalog is None or not catalog.sizes:
            yield findings.unknown(findings.RETIRING, "the VM sizes")
        else:
            members = self.observed.managed
            yield from retiring_sizes(self.fleet, catalog.sizes, self.now.date(), members)

    async def images(self) -> list[Finding]:
        found: list[Finding] = []
        for use in images.needed_images(self.fleet, self.observed):
            if use.is_replaced:
                continue
            facts = await look_up_image(
                self.fleet.ref, use.image, self.provider, self.lookups, self.now
            )
            found += images.image_findings(use, facts, self.now.date())
        return found

    async def certificates(self) -> list[Finding]:
        environment, hooks = self.lookups.environment, self.lookups.hooks
        found: list[Finding] = []
        if path := environment.get(_CLIENT_CERTIFICATE):
            found += await self._certificate(
                f"the certificate in {_CLIENT_CERTIFICATE}", Path(path)
            )
        for name in hooks_of(self.fleet) if hooks else ():
            if (hook := hooks.get(name)) and hook.ca_file:
                words, file = f"the CA certificate of hook {name}", hook.directory / hook.ca_file
                found += await self._certificate(words, file, is_bundle=True)
        return found

    async def _certificate(
        self, name: str, path: Path, *, is_bundle: bool = False
    ) -> list[Finding]:
        def check(day: date | None) -> list[Finding]:
            return list(certificate_findings(name, day, self.now.date()))

        async def read() -> date | None:
            return expiry(path, is_bundle=is_bundle)

        key = ("certificate", path, is_bundle)
        return check(await self.lookups.get(key, self.now, read, lambda day: bool(check(day))))

    def quota(self, need: headroom.Need) -> list[Finding]:
        zones = self.fleet.placement.zones
        found = list(headroom.quota_findings(need, self.observed.catalog, zones))
        is_known = all(one.is_known for one in found)
        return self._or_last(need, "the quota", found if is_known else None) or found

    async def addresses(self, need: headroom.Need) -> list[Finding]:
        ref, needs = self.fleet.ref, needs_of(need.pool)
        subnets = tuple(dict.fromkeys((*needs.subnets, *need.pool.subnets)))
        # Whether a later subnet can be used may depend on the outbound rule of a load balancer.
        pools = needs.backend_pools if need.pool.subnets[1:] else ()

        async def read() -> NetworkFacts | None:
            question = NetworkQuestion(subnets, pools)
            found = (await self.provider.catalog(ref.subscription, ref.location, question)).network
            # A subnet whose read has failed is left out of the answer.
            known = {*found.subnets, *found.missing} if found else set()
            return found if all(one.lower() in known for one in subnets) else None

        check = partial(headroom.address_findings, need)
        key = ("subnets", subnets, pools)
        return await self._confirmed(need, key, read, check) if subnets else []

    async def reservations(self, need: headroom.Need) -> list[Finding]:
        group = headroom.reservation_group(need.pool)
        if not group or not isinstance(self.provider, ExpiryReader):
            return []
        read = partial(self.provider.capacity_reservations, self.fleet.ref, group)
        check = partial(headroom.reservation_findings, need, self.fleet, self.observed)
        return await self._confirmed(need, ("reservations", group.lower()), read, check)

    async def _confirmed[T](
        self,
        need: headroom.Need,
        key: tuple[object, ...],
        read: Callable[[], Awaitable[T | None]],
        check: Callable[[T], Iterator[Finding]],
    ) -> list[Finding]:
        """Return the findings of a check, or its last ones if it cannot be made in this pass."""
        found = None if self.is_changed else await self._checked(key, read, check)
        return self._or_last(need, f"the {key[0]}", found)

    def _or_last(
        self, need: headroom.Need, what: str, found: list[Finding] | None
    ) -> list[Finding]:
        key = (what, self.fleet.ref.id, self.fleet.spec_digest, need.pool.name, need.cause)
        last = self.lookups.latest(key, self.now, found)
        return [findings.unknown(findings.HEADROOM_LOW, what)] if last is None else last

    async def _checked[T](
        self,
        key: tuple[object, ...],
        read: Callable[[], Awaitable[T | None]],
        check: Callable[[T], Iterator[Finding]],
    ) -> list[Finding] | None:
        """A shared answer may be from before the fleet shrank, so a shortage counts only if it was read with its present VMs."""
        shared = await self.lookups.get(key, self.now, read)
        if shared is None or not any(check(shared)):
            return []
        names = hash(frozenset(one.name for one in self.observed.managed))
        own = await self.lookups.get((key, names), self.now, read, lambda one: any(check(one)))
        return None if own is None else list(check(own))
