"""The serial log of a VM with boot diagnostics. The emulator serves it in place of Azure's storage account."""

from __future__ import annotations

from typing import TYPE_CHECKING
from urllib.parse import urlencode

from providers.documents import mapping_in
from providers.emulator.compute import vms
from providers.emulator.http.errors import (
    ArmError,
)
from providers.emulator.http.messages import Reply, timestamp
from providers.emulator.http.resource_rules import not_emulated
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_lookup import GROUP
from providers.emulator.scale_sets import uniform_vms
from providers.simulated.world import error_texts

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.simulated.world.records import InstanceRecord

_PATH = "/evenkeel/bootdiagnostics"


def retrieve(emulator: Emulator, request: Request) -> Reply:
    """Show the URLs of the serial log and the screenshot."""
    is_member = "member" in request.params
    vm = (
        uniform_vms.numbered_vm(emulator, request) if is_member else vms.existing(emulator, request)
    )
    if not _is_enabled(vm):
        raise error_texts.not_allowed(f"Boot diagnostics is not enabled for VM '{vm.name}'.")
    url, query = f"{request.origin}{_PATH}", urlencode({"vm": vm.id})
    return Reply(
        200,
        {
            "consoleScreenshotBlobUri": f"{url}/screenshot.bmp?{query}",
            "serialConsoleLogBlobUri": f"{url}/serialconsole.log?{query}",
        },
        indented=True,
    )


def serial_log(emulator: Emulator, request: Request) -> Reply:
    """A log with the VM's creation, operations and failure, and the time of each."""
    vm = emulator.world.vms.get(request.query.get("vm", "").lower())
    if vm is None or not _is_enabled(vm):
        raise ArmError(404, "BlobNotFound", "The specified blob does not exist.")
    events = [(vm.created_at, "create"), *((one.at, one.operation) for one in vm.operations)]
    if vm.problem is not None:
        events.append((vm.problem.at, f"{vm.problem.code}: {vm.problem.message}"))
    lines = [f"{timestamp(emulator.region.clock.at(at))} {text}\n" for at, text in sorted(events)]
    text = f"Serial log of {vm.name}, written by the emulator\n{''.join(lines)}"
    return Reply(200, text, {"Content-Type": "text/plain; charset=utf-8"})


def screenshot(_emulator: Emulator, _request: Request) -> Reply:
    """Refuse the request for a screenshot."""
    raise not_emulated("screenshots of VMs, only the serial log")


def _is_enabled(vm: InstanceRecord) -> bool:
    settings = mapping_in(mapping_in(vm.document, "diagnosticsProfile"), "bootDiagnostics")
    return settings.get("enabled") is True


_COMPUTE = f"{GROUP}/providers/Microsoft.Compute"

# In Azure these URLs are signed, and clients send no token to them.
ROUTES = (
    *(
        Route("POST", f"{_COMPUTE}/{vm}/retrieveBootDiagnosticsData", retrieve)
        for vm in (
            "virtualMachines/{name}",
            "virtualMachineScaleSets/{name}/virtualMachines/{member}",
        )
    ),
    Route("GET", f"{_PATH}/serialconsole.log", serial_log, anonymous=True),
    Route("GET", f"{_PATH}/screenshot.bmp", screenshot, anonymous=True),
)
