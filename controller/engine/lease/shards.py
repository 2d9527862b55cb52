"""Assignment of fleets to shards, and of shards to processes, by rendezvous hashing.

Every process computes the same order of processes for a shard. When a process starts or ends, only its own
fleets move. Processes of different versions have to agree on the hashes, so they never change.
"""

from __future__ import annotations

import hashlib
from functools import lru_cache

SHARDS = 16
"""Number of shards. All fleets of a process in one shard share two leases, so that renewals stay cheap.

Each lease costs one renewal every fifteen seconds, about two dollars a month for all of them.
"""

_REPORTER = "reporter of "


def reporter_key(key: str) -> str:
    """Return what daemons claim for a fleet without a valid spec. That chooses one to report it, and blocks no process that has a spec."""
    return f"{_REPORTER}{key}"


@lru_cache(maxsize=4096)
def shard_of(key: str) -> int:
    """Return the shard of a fleet, which is also that of its ``reporter_key``."""
    return int.from_bytes(_hash(f"fleet {key.removeprefix(_REPORTER)}")[:8], "big") % SHARDS


def shard_name(shard: int) -> str:
    """Return the name of a shard's lease."""
    return f"shards/{shard:02d}"


def priority(shard: int, process: str) -> tuple[bytes, str]:
    """Return the priority of a process for the fleets of a shard. Of the processes that know a fleet, the highest gets it."""
    return _hash(f"shard {shard} {process}"), process


# The same few values are hashed every few seconds.
@lru_cache(maxsize=4096)
def _hash(text: str) -> bytes:
    return hashlib.sha256(text.encode()).digest()
