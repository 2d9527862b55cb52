"""The template functions ``guid`` and ``uniqueString``, which hash their arguments, joined by hyphens."""

from __future__ import annotations

import base64
import struct
from typing import TYPE_CHECKING
from uuid import UUID, uuid5

from providers.arm_templates.values import as_text

if TYPE_CHECKING:
    from collections.abc import Callable

# From the reference of ``guid``.
_NAMESPACE = UUID("11fb06fb-712d-4ddd-98c7-e71bbd588830")
_WORD = 0xFFFFFFFF
_C1, _C2 = 0x239B961B, 0xAB0E9789


def _joined(first: object, *others: object) -> str:
    return "-".join(map(as_text, (first, *others)))


def _unique_string(*given: object) -> str:
    """Hash with MurmurHash3 in two lanes of 32 bits. Microsoft's azapi provider has the algorithm and examples."""
    data = _joined(*given).encode()
    whole = len(data) // 8 * 8
    low = high = 0
    for first, second in struct.iter_unpack("<II", data[:whole]):
        low = (
            (_rotated(low ^ _scrambled(first, _C1, 15, _C2), 19) + high) * 5 + 0x561CCD1B
        ) & _WORD
        high = (
            (_rotated(high ^ _scrambled(second, _C2, 17, _C1), 13) + low) * 5 + 0x0BCAA747
        ) & _WORD
    first, second = struct.unpack("<II", data[whole:].ljust(8, b"\0"))
    low ^= _scrambled(first, _C1, 15, _C2) ^ len(data)
    high ^= _scrambled(second, _C2, 17, _C1) ^ len(data)
    low, high = _added(*map(_mixed, _added(low, high)))
    return base64.b32encode(struct.pack(">II", high, low)).decode()[:13].lower()


def _rotated(word: int, bits: int) -> int:
    return (word << bits | word >> 32 - bits) & _WORD


def _scrambled(word: int, before: int, bits: int, after: int) -> int:
    return _rotated(word * before & _WORD, bits) * after & _WORD


def _added(low: int, high: int) -> tuple[int, int]:
    return (low + high) & _WORD, (low + 2 * high) & _WORD


def _mixed(word: int) -> int:
    word = (word ^ word >> 16) * 0x85EBCA6B & _WORD
    word = (word ^ word >> 13) * 0xC2B2AE35 & _WORD
    return word ^ word >> 16


FUNCTIONS: dict[str, Callable[..., object]] = {
    "guid": lambda *given: str(uuid5(_NAMESPACE, _joined(*given))),
    "uniqueString": _unique_string,
}
