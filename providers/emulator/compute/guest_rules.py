"""Rules for the ``osProfile`` of a new VM or scale set.

Sources: the description of ``OSProfile`` in Compute's API documents; the texts are those of "Error messages".
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from providers import limits
from providers.documents import mapping_in, mappings_in
from providers.emulator.http.errors import required
from providers.emulator.http.resource_rules import invalid

if TYPE_CHECKING:
    from collections.abc import Mapping

_FORBIDDEN_PASSWORDS = frozenset(
    {
        "abc@123",
        "P@$$w0rd",
        "P@ssw0rd",
        "P@ssword123",
        "Pa$$word",
        "pass@word1",
        "Password!",
        "Password1",
        "Password22",
        "iloveyou!",
    }
)
_CHARACTER_CLASSES = (r"[a-z]", r"[A-Z]", r"\d", r"[\W_]")
_NOT_IN_USER_NAMES = '\\/"[]:|<>+=;,?*@'
_NOT_IN_HOST_NAMES = "`~!@#$%^&*()=+_[]{}\\|;:'\",<>/?"
_PUBLIC_KEY = re.compile(r"\s*((ssh|ecdsa)-\S+\s+\S|-{4,5} ?BEGIN)")
_BASE64 = re.compile(r"[A-Za-z0-9+/\s]*={0,2}\s*")
_MAX_BASE64 = limits.MAX_CUSTOM_DATA_BYTES // 3 * 4


def check_os_profile(profile: Mapping[str, object], *, windows: bool) -> None:
    """Raise ``ArmError`` (400) if Azure would not provision a guest with this profile."""
    user = str(profile.get("adminUsername") or "")
    _check_user(user, windows=windows)
    if profile.get("computerName"):
        _check_computer_name(str(profile["computerName"]), windows=windows)
    linux = mapping_in(profile, "linuxConfiguration")
    keys = mappings_in(mapping_in(linux, "ssh"), "publicKeys")
    for key in keys:
        _check_key(key, user)
    if profile.get("adminPassword"):
        _check_password(str(profile["adminPassword"]), windows=windows)
        if linux.get("disablePasswordAuthentication") and not keys:
            text = "Authentication using either SSH or by user name and password must be enabled in Linux profile."
            raise invalid("linuxConfiguration", text)
    elif not (keys or linux.get("disablePasswordAuthentication")):
        # Azure also refuses most Linux images without a key. Specs without one are valid, so the emulator accepts them.
        raise required("adminPassword")
    data = str(profile.get("customData") or "")
    if len(data) > _MAX_BASE64 or not _BASE64.fullmatch(data) or len("".join(data.split())) % 4:
        text = f"Custom data in OSProfile must be in Base64 encoding and with a maximum length of {_MAX_BASE64} characters."
        raise invalid("customData", text)


def _check_user(user: str, *, windows: bool) -> None:
    if not user:
        raise required("adminUsername")
    if user.lower() in limits.RESERVED_USER_NAMES:
        raise invalid("adminUsername", "The Admin Username specified is not allowed.")
    system, longest = ("Windows", limits.MAX_WINDOWS_USER_NAME) if windows else ("Linux", 64)
    if len(user) > longest or user.endswith(".") or set(user) & set(_NOT_IN_USER_NAMES):
        raise invalid(
            "adminUsername",
            f"{system} admin user name cannot be more than {longest} characters long, end with a period(.), or "
            f"contain the following characters: {' '.join(_NOT_IN_USER_NAMES)}.",
        )


def _check_computer_name(name: str, *, windows: bool) -> None:
    has_forbidden = bool(set(name) & set(_NOT_IN_HOST_NAMES))
    forbidden = f"contain the following characters: {' '.join(_NOT_IN_HOST_NAMES)}."
    longest = limits.MAX_WINDOWS_COMPUTER_NAME
    if windows and (has_forbidden or len(name) > longest or name.isdigit()):
        text = f"Windows computer name cannot be more than {longest} characters long, be entirely numeric, or"
        raise invalid("computerName", f"{text} {forbidden}")
    # Linux VMs with an underscore in their name are common, and Azure creates them.
    if len(name) > 64 or set(name) & set(_NOT_IN_HOST_NAMES) - {"_"}:
        text = "Linux host name cannot exceed 64 characters in length or"
        raise invalid("computerName", f"{text} {forbidden}")


def _check_password(password: str, *, windows: bool) -> None:
    shortest, longest = (8, 123) if windows else (6, 72)
    classes = sum(re.search(one, password) is not None for one in _CHARACTER_CLASSES)
    if not shortest <= len(password) <= longest or classes < 3 or not password.isprintable():
        raise invalid(
            "adminPassword",
            f"The supplied password must be between {shortest}-{longest} characters long and must satisfy at least "
            "3 of password complexity requirements from the following:\r\n1) Contains an uppercase character\r\n"
            "2) Contains a lowercase character\r\n3) Contains a numeric digit\r\n4) Contains a special character"
            "\r\n5) Control characters are not allowed",
        )
    if password in _FORBIDDEN_PASSWORDS:
        raise invalid("adminPassword", "The Admin password specified is not allowed.")


def _check_key(key: Mapping[str, object], user: str) -> None:
    target = "linuxConfiguration.ssh.publicKeys"
    if not _PUBLIC_KEY.match(str(key.get("keyData"))):
        raise invalid(f"{target}.keyData", f"The value of parameter {target}.keyData is invalid.")
    path = f"/home/{user}/.ssh/authorized_keys"
    if key.get("path") not in (None, path):
        raise invalid(
            f"{target}.path",
            f"Destination path for SSH public keys is currently limited to its default value {path} due to a known "
            "issue in Linux provisioning agent.",
        )
