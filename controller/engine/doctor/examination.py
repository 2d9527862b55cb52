"""Makes the checks that need the provider, in the order in which their failures should be corrected."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.doctor.checks import Topic
from controller.core.doctor.usage import Usage
from controller.engine.doctor.account import Account, has_access, read_access
from controller.engine.doctor.fleets import Fleets
from controller.engine.doctor.metrics import Metrics, monitored_resources
from controller.engine.doctor.remedies import remedy_of
from controller.engine.reconciler import reconcile_once
from controller.engine.setup.compose import CompositionError
from controller.engine.setup.leases import read_leases
from controller.spec.used_groups import used_resources
from providers.account import AccountReader
from providers.errors import ProviderError

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.core.doctor.checks import Check
    from controller.engine.metric_sources.definition import MetricDefinition
    from controller.engine.setup.compose import Composition
    from controller.engine.setup.leases import LeaseSettings
    from controller.spec.values import Fleet

NOT_CHECKED = (
    "its permissions, groups, network, sizes, quota and images, because Azure cannot be read"
)
_LEASE_REMEDY = "create the container, and assign the role Storage Blob Data Contributor on it; deploy/azure/main.bicep does both with leaseAccountName"


async def examine(
    fleets: Sequence[Fleet],
    composition: Composition,
    metrics: Mapping[str, MetricDefinition],
    environment: Mapping[str, str],
    *,
    is_emulator: bool,
) -> list[Check]:
    """Check the account, the fleets and their metrics."""
    provider, clock = composition.provider, composition.clock
    found, reachable = await _read_account(fleets, composition, metrics, is_emulator=is_emulator)
    found += [
        Topic("plan", one.title).unknown(NOT_CHECKED) for one in fleets if one not in reachable
    ]
    reports = await reconcile_once(
        reachable, provider, clock, dry_run=True, services=composition.services
    )
    by_title, each = {report.fleet: report for report in reports}, Fleets(provider)
    for fleet in reachable:
        found += await each.read(fleet, by_title[fleet.title])
    return found + await Metrics(metrics, environment, composition, by_title).read(fleets)


async def _read_account(
    fleets: Sequence[Fleet],
    composition: Composition,
    metrics: Mapping[str, MetricDefinition],
    *,
    is_emulator: bool,
) -> tuple[list[Check], list[Fleet]]:
    """Return the checks of the subscriptions, and the fleets in those that can be read."""
    provider = composition.provider
    if not isinstance(provider, AccountReader):
        words = "the provider is a simulated region, so nothing of Azure is checked"
        return [Topic("credential").warning(words, "add --provider azure")], list(fleets)
    access = {
        name: await read_access(provider, name, None if is_emulator else composition.clock)
        for name in dict.fromkeys(one.ref.subscription.lower() for one in fleets)
    }
    reachable = [one for one in fleets if has_access(access[one.ref.subscription.lower()])]
    used = [Usage(one, used_resources(one), monitored_resources(one, metrics)) for one in reachable]
    found = list(dict.fromkeys(check for checks in access.values() for check in checks))
    return found + await Account(provider, used).read(), reachable


async def read_lease_container(settings: LeaseSettings) -> Check:
    """Check that the container of the leases can be listed."""
    if not settings.is_leased:
        return Topic("lease").skipped(
            "no container is set; only processes on several hosts need one"
        )
    topic = Topic("lease", settings.lease)
    try:
        await read_leases(settings)
    except CompositionError as error:
        return topic.failed(str(error), "correct --lease or the AZURE_* variables")
    except ProviderError as error:
        return topic.failed(str(error), remedy_of(error, _LEASE_REMEDY))
    return topic.ok("the container can be listed; writing was not tried")
