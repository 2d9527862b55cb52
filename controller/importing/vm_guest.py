"""Converts the operating system of a VM, its login and its patching to fields of a template."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from controller.importing.inventory import at, present, text, unless
from controller.importing.supplied_values import set_options
from providers.arm_templates.values import Unknown

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.importing.inventory import Fields
    from controller.importing.source import Source

_NAMES_OF = {
    "Windows": re.compile(r"windows|-ws20\d\d|\bwin-?(?:1[01]|20\d\d)\b"),
    "Linux": re.compile(r"linux|ubuntu|canonical|debian|redhat|rhel|centos|suse|sles|mariner|flatcar"),
}  # fmt: skip
"""What the names of images, licenses and extensions contain."""


def guest_fields(model: Source, extensions: Sequence[Source]) -> Fields:
    """Return ``os``, the login, ``patching`` and ``timeZone``. Data for the first boot is only reported."""
    system = _system(model, extensions)
    profile = model["osProfile"]
    guest = profile["windowsConfiguration" if system == "Windows" else "linuxConfiguration"]
    if data := profile["customData"]:
        words = (
            "the source has custom data. It was not copied, because it may contain secrets. Save it as a "
            "file beside the spec, without the base64 encoding, and name that file in `customData`"
        )
        data.report("customData", words, "customData")
    if data := model["userData"]:
        words = "user data is set and was not copied, because it may contain secrets; name its file in `userData`"
        data.report("userData", words, "userData")
    return present(
        os=unless(system, "Linux"),
        **_login(profile, guest, system),
        patching=_patching(guest, system),
        timeZone=guest.text("timeZone"),
    )


def _system(model: Source, extensions: Sequence[Source]) -> str:
    """Return the operating system; empty if the source does not show it. Templates often leave it to the image."""
    kind = model["storageProfile.osDisk.osType"]
    image = ("publisher", "offer", "sku")
    names = [
        *(text(model.value, f"storageProfile.imageReference.{part}") for part in image),
        *(text(one.value, "properties.type") for one in extensions),
        text(model.value, "licenseType"),
    ]
    signs = (
        [one for one in _NAMES_OF if one.lower() == str(kind.value).lower()],
        [one for one in _NAMES_OF if isinstance(at(model.value, f"osProfile.{one}Configuration"), dict)],
        [one for one, pattern in _NAMES_OF.items() if pattern.search(" ".join(names).lower())],
    )  # fmt: skip
    kind.skip("")
    system = next((found[0] for found in signs if len(found) == 1), "")
    if not system:
        option = f", or give it with `{set_options([kind.value])}`" if isinstance(kind.value, Unknown) else ""  # fmt: skip
        words = f"the operating system is unknown; write `os: Linux` or `os: Windows`{option}"
        kind.report("os", words, "os")
    return system


def _login(profile: Source, guest: Source, system: str) -> Fields:
    user, password = profile.text("adminUsername"), profile["adminPassword"]
    if not profile["adminUsername"]:
        words = "the name of the administrator is unknown; write it as `adminUsername`"
        profile["adminUsername"].report("adminUsername", words, "adminUsername")
    keys = guest.entries("ssh.publicKeys")
    for key in keys:
        if not user or text(key.value, "path") == f"/home/{user}/.ssh/authorized_keys":
            key.skip("path")
    if system == "Windows":
        words = "the password is not imported; each new VM gets a random one that is not stored"
        password.report("adminUsername", words)
    elif system and profile and not guest.flag("disablePasswordAuthentication"):
        words = "login by password is enabled; new VMs accept only SSH keys"
        password.report("sshPublicKeys", words, "" if keys else "sshPublicKeys")
    elif system:
        password.skip("")
    texts = (key.text("keyData").strip() for key in keys)
    return present(adminUsername=user, sshPublicKeys=list(dict.fromkeys(filter(None, texts))))


def _patching(guest: Source, system: str) -> Fields:
    settings = guest["patchSettings"]
    is_off = guest.flag("enableAutomaticUpdates") is False
    mode = settings.text("patchMode") or ("Manual" if is_off else "")
    if is_off and mode != "Manual":
        words = f"Windows' own automatic updates are off; with the patch mode {mode}, new VMs have them on"
        guest["enableAutomaticUpdates"].report("patching", words)
    fields = present(
        mode=unless(mode, "AutomaticByOS" if system == "Windows" else "ImageDefault"),
        assessment=unless(settings.text("assessmentMode"), "ImageDefault"),
    )
    if mode != "AutomaticByPlatform":
        return fields
    bypass = "bypassPlatformSafetyChecksOnUserSchedule"
    return fields | present(
        reboot=settings.text("automaticByPlatformSettings.rebootSetting"),
        hotpatching=settings.flag("enableHotpatching") or None,
        **{bypass: settings.flag(f"automaticByPlatformSettings.{bypass}") or None},
    )
