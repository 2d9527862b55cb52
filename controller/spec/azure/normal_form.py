"""One spelling for the template documents that give the same VM. It is only compared, and never sent to Azure.

The spelling is the usual one, that of Azure's documentation, so that most documents stay as they are. Fingerprints are
computed from it: a change of the result needs a new entry in ``FINGERPRINT_VERSIONS``.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from providers.base import Json

SETTINGS = "settings"
"""Only the extension knows what its settings mean."""

_UNORDERED = frozenset(
    {
        "publicKeys",
        "dataDisks",
        "loadBalancerBackendAddressPools",
        "applicationGatewayBackendAddressPools",
        "applicationSecurityGroups",
        "provisionAfterExtensions",
    }
)
_DEFAULTS: Mapping[str, tuple[Json, ...]] = {
    "patchMode": ("ImageDefault", "AutomaticByOS"),
    "assessmentMode": ("ImageDefault",),
    "enableHotpatching": (False,),
    "rebootSetting": ("IfRequired",),
    "bypassPlatformSafetyChecksOnUserSchedule": (False,),
    "encryptionAtHost": (False,),
    "automaticByPlatformSettings": ({},),
    "patchSettings": ({},),
    "securityProfile": ({},),
}
"""Values that mean the same as an absent property. Linux and Windows each accept only their own default patch mode."""
_PORTS = {"http": 80, "https": 443}
_HEALTH = ("ApplicationHealthLinux", "ApplicationHealthWindows")
_EXTENSION_TYPES = (
    *_HEALTH,
    "CustomScript",
    "CustomScriptExtension",
    "AzureMonitorLinuxAgent",
    "AzureMonitorWindowsAgent",
    "AADSSHLoginForLinux",
    "AADLoginForWindows",
    "DependencyAgentLinux",
    "DependencyAgentWindows",
    "KeyVaultForLinux",
    "KeyVaultForWindows",
    "NetworkWatcherAgentLinux",
    "NetworkWatcherAgentWindows",
    "NvidiaGpuDriverLinux",
    "NvidiaGpuDriverWindows",
    "GuestAttestation",
    "JsonADDomainExtension",
    "DSC",
)
_TYPES = {name.lower(): name for name in _EXTENSION_TYPES}
_LICENSES = {name.upper(): name for name in ("Windows_Server", "Windows_Client", "None")}
_GALLERY_PARTS = {
    name.lower(): name for name in ("CommunityGalleries", "SharedGalleries", "Images", "Versions")
}


def normal_form(value: Json, key: str = "") -> Json:
    """Return a template document, or the value of its property ``key``, in the usual spelling."""
    if isinstance(value, str):
        return _text(key, value)
    if isinstance(value, (list, tuple)):
        rows = [normal_form(one) for one in value]
        return sorted(rows, key=_rank) if key in _UNORDERED else rows
    if key == SETTINGS or not isinstance(value, (dict, Mapping)):
        return value
    found = {name: normal_form(one, name) for name, one in value.items()}
    if "typeHandlerVersion" in found:
        found = _extension(found)
    if _DEFAULTS.keys().isdisjoint(found):
        return found
    return {name: one for name, one in found.items() if one not in _DEFAULTS.get(name, ())}


def _text(key: str, text: str) -> str:
    if key == "version" and text.lower() == "latest":
        return "latest"
    if key == "licenseType":
        return _LICENSES.get(text.upper(), text.upper())
    if key in {"sharedGalleryImageId", "communityGalleryImageId"}:
        return "/".join(_GALLERY_PARTS.get(part, part) for part in text.lower().split("/"))
    return text


def _extension(properties: dict[str, Json]) -> dict[str, Json]:
    kind = str(properties.get("type")).lower()
    found = {**properties, "type": _TYPES.get(kind, kind)}
    settings = found.get(SETTINGS)
    if found["type"] in _HEALTH and isinstance(settings, Mapping):
        default = ("port", _PORTS.get(str(settings.get("protocol"))))
        found[SETTINGS] = dict(one for one in settings.items() if one != default)
    return found


def _rank(row: Json) -> tuple[int, list[str]]:
    """Order disks by LUN, SSH keys without their comments, and ids regardless of case."""
    if not isinstance(row, Mapping):
        return 0, [str(row)]
    lun = row.get("lun")
    words = str(row.get("keyData") or str(row.get("id")).lower()).split()
    return lun if isinstance(lun, int) else 0, words[:2]
