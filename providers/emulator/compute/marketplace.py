"""Lists of the marketplace's publishers, offers, SKUs and extensions. They contain only the most used ones.

The images are az's aliases and their successors. The extensions are those of Microsoft's documentation; their build
numbers are not current.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from providers.emulator.http.errors import (
    ArmError,
)
from providers.emulator.http.ids import known_region
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_lookup import COMPUTE_LOCATION

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

IMAGES: Mapping[str, Mapping[str, tuple[str, ...]]] = {
    "Canonical": {
        "0001-com-ubuntu-server-focal": ("20_04-lts", "20_04-lts-arm64", "20_04-lts-gen2"),
        "0001-com-ubuntu-server-jammy": ("22_04-lts", "22_04-lts-arm64", "22_04-lts-gen2"),
        "ubuntu-22_04-lts": ("minimal", "server", "server-arm64", "server-gen1"),
        "ubuntu-24_04-lts": ("minimal", "server", "server-arm64", "server-gen1", "ubuntu-pro"),
        "UbuntuServer": ("16.04-LTS", "18.04-LTS", "18_04-lts-gen2"),
    },
    "Debian": {
        "debian-11": ("11", "11-backports-gen2", "11-gen2"),
        "debian-12": ("12", "12-arm64", "12-gen2"),
    },
    "kinvolk": {"flatcar-container-linux-free": ("stable", "stable-gen2")},
    "MicrosoftCBLMariner": {"azure-linux-3": ("azure-linux-3", "azure-linux-3-gen2")},
    "MicrosoftWindowsDesktop": {"windows-11": ("win11-23h2-pro", "win11-24h2-pro")},
    "MicrosoftWindowsServer": {
        "WindowsServer": (
            "2016-Datacenter",
            "2019-Datacenter",
            "2019-datacenter-gensecond",
            "2022-Datacenter",
            "2022-datacenter-azure-edition",
            "2022-datacenter-azure-edition-core",
            "2022-datacenter-g2",
            "2025-datacenter-azure-edition",
            "2025-datacenter-g2",
        )
    },
    "OpenLogic": {"CentOS": ("7_9-gen2", "8_5-gen2")},
    "RedHat": {"RHEL": ("8-lvm-gen2", "9-lvm-gen2")},
    "SUSE": {"openSUSE-leap-15-4": ("gen2",), "sles-15-sp5": ("gen1", "gen2")},
}

EXTENSIONS: Mapping[str, Mapping[str, tuple[str, ...]]] = {
    "Microsoft.Azure.ActiveDirectory": {
        "AADLoginForWindows": ("2.2.0.0",),
        "AADSSHLoginForLinux": ("1.0.0.0",),
    },
    "Microsoft.Azure.Diagnostics": {
        "IaaSDiagnostics": ("1.21.0.1",),
        "LinuxDiagnostic": ("3.0.141", "4.1.12"),
    },
    "Microsoft.Azure.Extensions": {
        "CustomScript": ("2.0.7", "2.1.10"),
        "DockerExtension": ("1.2.2",),
    },
    "Microsoft.Azure.KeyVault": {
        "KeyVaultForLinux": ("2.0.0.0", "3.0.0.0"),
        "KeyVaultForWindows": ("3.0.0.0",),
    },
    "Microsoft.Azure.Monitor": {
        "AzureMonitorLinuxAgent": ("1.33.1",),
        "AzureMonitorWindowsAgent": ("1.30.0.0",),
    },
    "Microsoft.Azure.Monitoring.DependencyAgent": {
        "DependencyAgentLinux": ("9.10.0.0",),
        "DependencyAgentWindows": ("9.10.0.0",),
    },
    "Microsoft.Azure.NetworkWatcher": {
        "NetworkWatcherAgentLinux": ("1.4.0.0",),
        "NetworkWatcherAgentWindows": ("1.4.0.0",),
    },
    "Microsoft.Azure.Security": {
        "AzureDiskEncryption": ("2.2.0.0",),
        "AzureDiskEncryptionForLinux": ("1.1.0.0",),
    },
    "Microsoft.Azure.Security.LinuxAttestation": {"GuestAttestation": ("1.0.0.0",)},
    "Microsoft.Azure.Security.WindowsAttestation": {"GuestAttestation": ("1.0.0.0",)},
    "Microsoft.Compute": {
        "BGInfo": ("2.1",),
        "CustomScriptExtension": ("1.9.5", "1.10.15"),
        "JsonADDomainExtension": ("1.3.6",),
        "VMAccessAgent": ("2.4.8",),
    },
    "Microsoft.EnterpriseCloud.Monitoring": {
        "MicrosoftMonitoringAgent": ("1.0.0.0",),
        "OmsAgentForLinux": ("1.19.0",),
    },
    "Microsoft.HpcCompute": {
        "NvidiaGpuDriverLinux": ("1.10.0.0",),
        "NvidiaGpuDriverWindows": ("1.6.0.0",),
    },
    "Microsoft.ManagedServices": {
        "ApplicationHealthLinux": ("1.0.0", "2.0.0"),
        "ApplicationHealthWindows": ("1.0.0", "2.0.0"),
    },
    "Microsoft.OSTCExtensions": {
        "CustomScriptForLinux": ("1.5.5",),
        "VMAccessForLinux": ("1.4.7.1", "1.5.11"),
    },
    "Microsoft.Powershell": {"DSC": ("2.83.0.0",)},
}


def publishers(_emulator: Emulator, request: Request) -> Reply:
    """List the publishers of images and extensions."""
    return _rows(request, sorted({*IMAGES, *EXTENSIONS}, key=str.lower))


def list_below(
    table: Mapping[str, Mapping[str, tuple[str, ...]]], _emulator: Emulator, request: Request
) -> Reply:
    """List the offers or extensions of a publisher, the SKUs of an offer, or the versions of an extension."""
    publisher = _spelled({*IMAGES, *EXTENSIONS}, request.params["publisher"])
    offers = table.get(publisher, {})
    if "offer" not in request.params:
        return _rows(request, offers)
    return _rows(request, offers[_spelled(offers, request.params["offer"])])


def extension(_emulator: Emulator, request: Request) -> Reply:
    """Show a version of an extension."""
    publisher = _spelled(EXTENSIONS, request.params["publisher"])
    name = _spelled(EXTENSIONS[publisher], request.params["offer"])
    version = _spelled(EXTENSIONS[publisher][name], request.params["version"])
    is_linux = "Linux" in publisher + name or publisher == "Microsoft.Azure.Extensions"
    properties = {
        "operatingSystem": "Linux" if is_linux else "Windows",
        "computeRole": "IaaS",
        "vmScaleSetEnabled": False,
        "supportsMultipleExtensions": False,
    }
    body = {"location": request.params["location"], "name": version, "id": request.path}
    return Reply(200, {"properties": properties, **body}, indented=True)


def _spelled(names: Iterable[str], wanted: str) -> str:
    found = next((name for name in names if name.lower() == wanted.lower()), None)
    if found is None:
        text = f"Artifact: '{wanted}' was not found. The emulator lists only the most used images and extensions."
        raise ArmError(404, "NotFound", text)
    return found


def _rows(request: Request, names: Iterable[str]) -> Reply:
    location = known_region(request.params["location"], "locations/publishers").location
    rows = [{"location": location, "name": name, "id": f"{request.path}/{name}"} for name in names]
    return Reply(200, rows, indented=True)


_ARTIFACTS = f"{COMPUTE_LOCATION}/publishers/{{publisher}}/artifacttypes"
_OFFERS, _TYPES = f"{_ARTIFACTS}/vmimage/offers", f"{_ARTIFACTS}/vmextension/types"

ROUTES = (
    Route("GET", f"{COMPUTE_LOCATION}/publishers", publishers),
    Route("GET", _OFFERS, partial(list_below, IMAGES)),
    Route("GET", f"{_OFFERS}/{{offer}}/skus", partial(list_below, IMAGES)),
    Route("GET", _TYPES, partial(list_below, EXTENSIONS)),
    Route("GET", f"{_TYPES}/{{offer}}/versions", partial(list_below, EXTENSIONS)),
    Route("GET", f"{_TYPES}/{{offer}}/versions/{{version}}", extension),
)
