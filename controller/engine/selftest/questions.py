"""Asks Azure those open questions that need no change of a fleet. Functions raise ``ProviderError`` or ``SelftestError``."""

from __future__ import annotations

import shlex
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.engine.selftest.report import Finding
from controller.engine.selftest.scratch import RESERVED, WEB, SelftestError
from providers.base import Health
from providers.documents import mapping_in, mappings_in
from providers.errors import Rejected, Transient
from providers.middleware import Middleware
from providers.monitoring import Aggregation, MetricQuestion

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.engine.selftest.resources import Resources
    from controller.engine.selftest.scratch import Scratch
    from controller.engine.system.clock import DaemonClock
    from providers.base import Instance, Provider

_PROMPT_SECONDS = 20
_PERMISSIONS = "/providers/Microsoft.Authorization/providerOperations/Microsoft.Insights"
_IMPLIED_PERMISSION = "microsoft.insights/datacollectionrules/associations/read"

NONCE_SCRIPT = """\
import base64, json, sys, urllib.request
direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
for nonce in ("1111111111", "2222222222"):
    url = f"{sys.argv[1]}/metadata/attested/document?api-version=2020-09-01&nonce={nonce}"
    answer = direct.open(urllib.request.Request(url, headers={"Metadata": "true"}), timeout=20)
    is_signed = nonce.encode() in base64.b64decode(json.load(answer)["signature"])
    print("signed" if is_signed else "cached")
"""
"""Runs in a VM, with the address of the metadata service. It prints nothing of the documents."""


async def read_list_contents(scratch: Scratch, provider: Provider) -> Finding:
    """Look for the health and the extension states of healthy VMs in the list."""
    listed = (await provider.observe(scratch.ref(WEB))).instances
    whole = [
        instance
        for instance in listed
        if instance.health is not Health.UNKNOWN
        and all(extension.state for extension in instance.extensions or ())
    ]
    return Finding(bool(whole), f"it shows them for {len(whole)} of {len(listed)} VMs")


async def read_protection(scratch: Scratch, resources: Resources, name: str) -> Finding:
    """Read a VM at the path that shows its protection."""
    try:
        found = await resources.read(f"{scratch.ref(WEB).id}/virtualMachines/{name}")
    except Rejected as error:
        return Finding(is_good=False, detail=str(error))
    return Finding(found is not None, f"Azure {'shows' if found else 'does not find'} the VM there")


async def read_metric(scratch: Scratch, provider: Provider, clock: DaemonClock) -> Finding:
    """Read the metric of the last hour."""
    start, end = clock.now - timedelta(hours=1), clock.now
    question = MetricQuestion(
        scratch.ref(WEB).id, "Percentage CPU", Aggregation.AVERAGE, start, end, split_by="VMName"
    )
    try:
        series = await Middleware(provider).metric(scratch.location, question)
    except Rejected as error:
        return Finding(is_good=False, detail=str(error))
    count = sum(bool(one.label and one.values) for one in series)
    return Finding(count > 0, f"{count} VMs have values")


async def read_permissions(resources: Resources) -> Finding:
    """Look whether Azure has a permission for that list alone. The caller's own role would not show it."""
    service = await resources.read(_PERMISSIONS, "resourceTypes") or {}
    names = {
        str(operation.get("name")).lower()
        for kind in (service, *mappings_in(service, "resourceTypes"))
        for operation in mappings_in(kind, "operations")
    }
    if not names:
        raise SelftestError("Azure lists no permissions of Microsoft.Insights")
    if _IMPLIED_PERMISSION in names:
        return Finding(is_good=False, detail="Azure defines dataCollectionRules/associations/read")
    return Finding(is_good=True, detail="Azure defines no permission for that list alone")


async def read_nonces(scratch: Scratch, resources: Resources, name: str, metadata: str) -> Finding:
    """Have a VM ask the metadata service at this address to sign two nonces."""
    if not metadata:
        return Finding(detail="add --metadata with the address of the metadata service")
    command = f"{scratch.ref(WEB).instance_id(name)}/runCommands/nonce"
    script = shlex.join(("python3", "-c", NONCE_SCRIPT, metadata))
    await resources.create(command, scratch.body({"source": {"script": script}}))
    ended = await resources.read(command, "instanceView") or {}
    view = mapping_in(mapping_in(ended, "properties"), "instanceView")
    match str(view.get("output")).split():
        case ["signed", "signed"]:
            return Finding(is_good=True, detail="it has signed two different nonces")
        case ["signed" | "cached", "signed" | "cached"]:
            return Finding(is_good=False, detail="it has returned a document with another nonce")
    raise SelftestError(f"the VM got no documents: {str(view.get('error') or 'no output')[-200:]}")


async def read_reservation_list(scratch: Scratch, resources: Resources, name: str) -> Finding:
    """Look for the VM of a reservation in the list."""
    rows = await resources.read_list(scratch.reservation.rpartition("/")[0])
    named = {
        str(vm.get("id")).lower()
        for row in rows
        for vm in mappings_in(mapping_in(row, "properties"), "virtualMachinesAssociated")
    }
    is_named = scratch.ref(RESERVED).instance_id(name).lower() in named
    return Finding(is_named, f"it {'names' if is_named else 'does not name'} the VM")


async def read_backend_health(
    scratch: Scratch, provider: Provider, clock: DaemonClock, instances: Sequence[Instance]
) -> Finding:
    """Measure how long the health of the backend pool takes."""
    started = clock.elapsed
    try:
        await Middleware(provider).backend_health(scratch.ref(WEB), scratch.pool, instances)
    except Transient as error:
        if error.code != "Pending":
            raise
        return Finding(is_good=False, detail=f"no result after {clock.elapsed - started:.0f} s")
    seconds = clock.elapsed - started
    return Finding(seconds <= _PROMPT_SECONDS, f"it took {seconds:.0f} s")
