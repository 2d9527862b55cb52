"""Run commands of VMs and of the VMs of Uniform scale sets. Nothing is executed: the scenario gives the output.

The forms of the output are those of Microsoft's pages on action and managed run commands.
"""

from __future__ import annotations

import re
from dataclasses import replace
from typing import TYPE_CHECKING

from providers.base import PowerState
from providers.documents import mapping_in
from providers.emulator.compute import vms
from providers.emulator.compute.vm_disks import is_windows
from providers.emulator.http.async_answers import accepted
from providers.emulator.http.errors import (
    entity_missing,
    required,
)
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_handlers import routes_of, start_operation
from providers.emulator.http.stored_kinds import Kind
from providers.emulator.http.stored_lookup import COMPUTE_LOCATION, GROUP
from providers.emulator.scale_sets import uniform_vms
from providers.simulated.world import error_texts, locks
from providers.simulated.world.lifecycle import AZURE_STATES
from providers.simulated.world.scenario import Call, CommandOutput

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.emulator.http.stored_kinds import Change
    from providers.simulated.world.records import InstanceRecord

_SECONDS = 20.0
# Azure returns the last 4,096 bytes of each stream.
_OUTPUT_BYTES = 4096
_SECRETS = ("protectedParameters", "runAsPassword")
_COMMANDS = {
    "RunShellScript": ("Linux", "Executes a Linux shell script"),
    "ifconfig": ("Linux", "List network configuration"),
    "RunPowerShellScript": ("Windows", "Executes a PowerShell script"),
    "IPConfig": ("Windows", "List IP configuration"),
    "DisableNLA": ("Windows", "Disable Network Level Authentication"),
    "DisableWindowsUpdate": ("Windows", "Disable Windows Update Automatic Updates"),
    "EnableAdminAccount": ("Windows", "Enable administrator account"),
    "EnableEMS": ("Windows", "Enable EMS"),
    "EnableRemotePS": ("Windows", "Enable remote PowerShell"),
    "EnableWindowsUpdate": ("Windows", "Enable Windows Update Automatic Updates"),
    "RDPSettings": ("Windows", "Verify RDP Listener Settings"),
    "ResetRDPCert": ("Windows", "Restore RDP Authentication mode to defaults"),
    "SetRDPPort": ("Windows", "Set Remote Desktop port"),
}


def invoke(emulator: Emulator, request: Request) -> Reply:
    """Start a command (202). Its operation succeeds whatever the exit code, as in Azure."""
    is_member = "member" in request.params
    vm = (
        uniform_vms.numbered_vm(emulator, request) if is_member else vms.existing(emulator, request)
    )
    locks.check_write(emulator.world.locks(), request.path)
    body = request.document()
    if not body.get("commandId"):
        raise required("commandId")
    command = _known(str(body["commandId"]))
    if _COMMANDS[command][0] != ("Windows" if is_windows(vm.document) else "Linux"):
        raise entity_missing()
    check_running(vm)
    lines = body.get("script")
    output = _output(
        emulator, vm, "\n".join(map(str, lines)) if isinstance(lines, list) else command
    )
    target = {"id": vm.id, "location": vm.ref.location}
    operation = start_operation(
        emulator, request, target, _SECONDS, {"value": _statuses(vm, output)}
    )
    return accepted(emulator, request, operation, status=202)


def check_running(vm: InstanceRecord) -> None:
    """Raise Azure's error unless a VM runs."""
    if AZURE_STATES[vm.life.phase][1] is not PowerState.RUNNING:
        raise error_texts.not_allowed(
            "The operation requires the VM to be running (or set to run)."
        )


def _output(emulator: Emulator, vm: InstanceRecord, script: str) -> CommandOutput:
    for one in emulator.region.scenario.run_commands:
        if one.contains in script and (one.instance or vm.name).lower() == vm.name.lower():
            return replace(one, stdout=_end_of(one.stdout), stderr=_end_of(one.stderr))
    return CommandOutput()


def _end_of(text: str) -> str:
    return text.encode(errors="replace")[-_OUTPUT_BYTES:].decode(errors="ignore")


def _statuses(vm: InstanceRecord, output: CommandOutput) -> list[dict[str, str]]:
    messages = {
        "ProvisioningState": f"Enable succeeded: \n[stdout]\n{output.stdout}\n[stderr]\n{output.stderr}"
    }
    if is_windows(vm.document):
        messages = {
            "ComponentStatus/StdOut": output.stdout,
            "ComponentStatus/StdErr": output.stderr,
        }
    return [
        {
            "code": f"{code}/succeeded",
            "level": "Info",
            "displayStatus": "Provisioning succeeded",
            "message": text,
        }
        for code, text in messages.items()
    ]


def _vm_of(emulator: Emulator, command_id: str) -> InstanceRecord:
    parent = command_id.lower().rsplit("/", 2)[0]
    key = re.sub(
        r"/virtualmachinescalesets/([^/]+)/virtualmachines/", r"/virtualmachines/\1_", parent
    )
    vm = emulator.world.vms.get(key)
    if vm is None:
        raise entity_missing()
    return vm


def _managed(emulator: Emulator, change: Change) -> Mapping[str, object]:
    check_running(_vm_of(emulator, change.id))
    if not mapping_in(change.properties, "source"):
        raise required("source")
    if emulator.documents.get(change.parent_id) is None:
        # Without a document between them, the command would not be deleted with its scale set.
        emulator.documents.put(change.parent_id, {})
    public = {
        name: value
        for name, value in change.properties.items()
        if name not in {*_SECRETS, "instanceView"}
    }
    return {
        "asyncExecution": False,
        "timeoutInSeconds": 0,
        "treatFailureAsDeploymentFailure": False,
        **public,
    }


def _execution(
    emulator: Emulator, request: Request, command: Mapping[str, object]
) -> Mapping[str, object]:
    if request.query.get("$expand", "").lower() != "instanceview":
        return {}
    properties = mapping_in(command, "properties")
    if properties.get("provisioningState") != "Succeeded":
        return {"instanceView": {"executionState": "Running", "exitCode": 0}}
    script = "\n".join(map(str, mapping_in(properties, "source").values()))
    output = _output(emulator, _vm_of(emulator, str(command["id"])), script)
    view = {
        "executionState": "Failed" if output.exit_code else "Succeeded",
        "executionMessage": "Execution failed" if output.exit_code else "Execution completed",
        "exitCode": output.exit_code,
        "output": output.stdout,
        "error": output.stderr,
    }
    return {"instanceView": view}


def available(_emulator: Emulator, request: Request) -> Reply:
    """List the commands that Azure offers, or show one, without its script and parameters."""
    if "command" in request.params:
        return Reply(
            200, _described(_known(request.params["command"])) | {"script": [], "parameters": []}
        )
    return Reply(200, {"value": [_described(name) for name in _COMMANDS]})


def _known(command: str) -> str:
    found = next((name for name in _COMMANDS if name.lower() == command.lower()), None)
    if found is None:
        raise entity_missing()
    return found


def _described(command: str) -> dict[str, object]:
    os_type, label = _COMMANDS[command]
    return {
        "$schema": "http://schema.management.azure.com/schemas/2016-11-17/runcommands.json",
        "id": command,
        "osType": os_type,
        "label": label,
        "description": label,
    }


_COMPUTE = f"{GROUP}/providers/Microsoft.Compute"

ROUTES = (
    Route(
        "POST",
        f"{_COMPUTE}/virtualMachines/{{name}}/runCommand",
        invoke,
        ("UpdateVM",),
        call=Call.OPERATE,
    ),
    Route(
        "POST",
        f"{_COMPUTE}/virtualMachineScaleSets/{{name}}/virtualMachines/{{member}}/runCommand",
        invoke,
        ("VMScaleSetActions",),
        call=Call.OPERATE,
    ),
    Route("GET", f"{COMPUTE_LOCATION}/runCommands", available),
    Route("GET", f"{COMPUTE_LOCATION}/runCommands/{{command}}", available),
    *(
        route
        for parent in ("virtualMachines", "virtualMachineScaleSets/virtualMachines")
        for route in routes_of(
            Kind(f"Microsoft.Compute/{parent}/runCommands", _managed, _execution, seconds=_SECONDS)
        )
    ),
)
