"""Host names of Windows VMs, which are shorter than VM names."""

import hashlib

from controller.core.model.serials import serial_of

_DIGITS = "0123456789abcdefghijklmnopqrstuvwxyz"
_WINDOWS_PREFIX = 8


def windows_computer_name(instance: str) -> str:
    """At most 15 characters, as Windows wants it: ``web-000041`` becomes ``web-15``.

    The name of the fleet, a hyphen, and the serial number in base 36. Of a fleet name above eight characters,
    the first four and a digest are used, so that ``payments-eu`` and ``payments-us`` differ.
    """
    fleet = instance.rpartition("-")[0]
    if len(fleet) > _WINDOWS_PREFIX:
        digest = int.from_bytes(hashlib.sha256(fleet.encode()).digest()[:4])
        fleet = f"{fleet[:4]}{_base36(digest).zfill(4)[-4:]}"
    return f"{fleet}-{_base36(serial_of(instance) or 0)}"


def _base36(number: int) -> str:
    digits = ""
    while number or not digits:
        number, digit = divmod(number, len(_DIGITS))
        digits = _DIGITS[digit] + digits
    return digits
