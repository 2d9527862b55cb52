"""Checks with a dry run that an imported spec only adopts VMs."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.observed import Memory
from controller.core.model.phrases import some
from controller.core.model.reasons import Reason
from controller.core.plan import plan
from controller.engine.observe.fleet import observe_fleet
from controller.importing.valid_spec import finish

if TYPE_CHECKING:
    from controller.engine.system.clock import Clock
    from controller.importing.valid_spec import Draft, ImportedSpec
    from providers.base import Provider


async def checked(draft: Draft, provider: Provider, clock: Clock) -> ImportedSpec:
    """Finish a draft. It is suspended if its plan has other steps than adoptions. Raises ``ProviderError``."""
    imported = finish(draft)
    seen = await observe_fleet(imported.fleet, provider, clock, memory=Memory())
    planned = plan(imported.fleet, seen.observed, seen.memory, clock.now)
    others = sorted({str(one.reason) for one in planned.steps if one.reason is not Reason.ADOPT})
    if others:
        draft.suspend(
            f"its plan would do more than adopt VMs ({some(others)}). Import again, or look at the dry run of a copy "
            "without `suspend`"
        )
    if planned.drift:
        fields = sorted({field.path for one in planned.drift for field in one.fields})
        draft.warnings.append(
            f"Different from the template: {some([one.instance for one in planned.drift])}"
            f"{f' ({some(fields)})' if fields else ''}. Evenkeel does not change such VMs, and reports that the "
            "fleet does not match its spec until they are changed, or replaced with `adoptionPolicy: Replace` and `update`"
        )
    return finish(draft) if others or planned.drift else imported
