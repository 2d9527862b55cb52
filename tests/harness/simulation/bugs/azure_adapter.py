"""Planted bugs in the Azure adapter."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from providers.azure.http.responses import Answer
from providers.azure.reading import COMPUTE_API, Reader
from providers.azure.views import Vm, VmPage, decode
from providers.azure.writing import Writer
from providers.errors import OutcomeUnknown, ProviderError
from tests.harness.simulation.bugs.bug import Bug, Search
from tests.harness.simulation.options import Fault

_INSTANCE = Reader.instance


async def _error_means_absent(self: Reader, name: str) -> Vm | None:
    try:
        return await _INSTANCE(self, name)
    except ProviderError:
        return None


async def _incomplete_list(self: Reader, query: dict[str, str]) -> tuple[Vm, ...]:
    path = f"{self.ref.resource_group_id}/providers/Microsoft.Compute/virtualMachines"
    chosen = {"$filter": f"'virtualMachineScaleSet/id' eq '{self.ref.id}'"}
    rows: list[Vm] = []
    following: tuple[str, dict[str, str] | None] | None = (
        path,
        {"api-version": COMPUTE_API} | chosen | query,
    )
    while following is not None:
        try:
            page = decode((await self._get(*following)).body, VmPage)
        except ProviderError:
            break
        rows += page.value
        following = (page.next_link, None) if page.next_link else None
    return tuple(rows)


_SEND = Writer._send


async def _send_again(self: Writer, *arguments: Any, **options: Any) -> Answer:
    try:
        return await _SEND(self, *arguments, **options)
    except OutcomeUnknown:
        await self.delete_one("none")
        raise


def _search(**faults: float) -> Search:
    return Search({Fault(name): odds for name, odds in faults.items()}, {"arm": True})


BUGS: Mapping[str, Bug] = {
    "failed-read-means-missing": Bug(
        "a list without its failed pages is used, and a VM whose read fails counts as missing",
        ((Reader, "_list", _incomplete_list), (Reader, "instance", _error_means_absent)),
        _search(gateway=0.1),
    ),
    "second-request-after-no-answer": Bug(
        "if no answer comes, another request is sent for the same change",
        ((Writer, "_send", _send_again),),
        _search(unheard=0.2),
    ),
}
"""Bugs by name."""
