"""Read files of limited size."""

from __future__ import annotations

from typing import BinaryIO

_CHUNK_BYTES = 16 * 1024


def read_at_most(stream: BinaryIO, most: int) -> bytes | None:
    """Read a stream to its end; None if it exceeds ``most`` bytes.

    It is read in small chunks to avoid fragmentation of the heap. A single read would first
    allocate memory for the maximum and then shrink it, and a process that repeats this for hundreds
    of small files grows forever.
    """
    content = bytearray()
    while len(content) <= most and (chunk := stream.read(_CHUNK_BYTES)):
        content += chunk
    return bytes(content) if len(content) <= most else None
