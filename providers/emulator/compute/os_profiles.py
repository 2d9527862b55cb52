"""The ``osProfile`` of a VM or scale set profile as Compute shows it: with defaults, without secrets."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.simulated.world.documents import copy_document

if TYPE_CHECKING:
    from collections.abc import Mapping

_PATCHES = {"patchMode": "ImageDefault", "assessmentMode": "ImageDefault"}
_SECRETS = ("adminPassword", "customData")


def os_profile(requested: Mapping[str, object], *, windows: bool) -> dict[str, object]:
    """An ``osProfile`` with Azure's defaults: for Linux as recorded, for Windows as documented."""
    profile = copy_document(requested)
    for secret in _SECRETS:
        profile.pop(secret, None)
    if windows:
        profile["windowsConfiguration"] = _windows(mapping_in(requested, "windowsConfiguration"))
    else:
        profile["linuxConfiguration"] = _linux(mapping_in(requested, "linuxConfiguration"))
    defaults = {
        "secrets": [],
        "allowExtensionOperations": True,
        "requireGuestProvisionSignal": True,
    }
    return defaults | profile


def _windows(configuration: Mapping[str, object]) -> dict[str, object]:
    patches = {
        **_PATCHES,
        "patchMode": "AutomaticByOS",
        **mapping_in(configuration, "patchSettings"),
    }
    defaults = {"provisionVMAgent": True, "enableAutomaticUpdates": True}
    return {**defaults, **configuration, "patchSettings": patches}


def _linux(configuration: Mapping[str, object]) -> dict[str, object]:
    patches = {**_PATCHES, **mapping_in(configuration, "patchSettings")}
    defaults = {
        "disablePasswordAuthentication": False,
        "provisionVMAgent": True,
    }
    return {**defaults, **configuration, "patchSettings": patches}
